//! Decides whether to believe a directory that lacks people. A wrong filter or a half-filled replica looks like a mass dismissal.

use std::collections::BTreeSet;

use conclave_xmpp::BareJid;

/// A round accepts this many new leavers. It accepts more only if they are at most half of those that it has searched.
const PLAUSIBLE_LEAVERS: usize = 2;

/// The accounts that have gone missing among too many others.
#[derive(Default, Debug)]
pub struct Doubts(BTreeSet<BareJid>);

impl Doubts {
    /// Returns those of the `missing` accounts that have left. `searched` counts them too.
    ///
    /// An account stays doubted while it is missing, and counts for nothing meanwhile. So years of former staff shield no new leaver.
    pub fn sift(&mut self, searched: usize, missing: BTreeSet<BareJid>) -> BTreeSet<BareJid> {
        debug_assert!(missing.len() <= searched);
        self.0.retain(|doubted| missing.contains(doubted));

        let mut new = &missing - &self.0;
        if new.len() > PLAUSIBLE_LEAVERS.max(searched.saturating_sub(self.0.len()) / 2) {
            self.0.append(&mut new);
        }
        new
    }

    /// Returns the doubted accounts that are `in_use`, if they are a minority of those. They have left.
    ///
    /// A leader's first round cannot tell a new leaver from former staff in another way.
    pub fn release(&mut self, in_use: &BTreeSet<BareJid>) -> BTreeSet<BareJid> {
        let doubted = &self.0 & in_use;
        if 2 * doubted.len() >= in_use.len() {
            return BTreeSet::new();
        }

        self.0 = &self.0 - &doubted;
        doubted
    }

    /// The doubted accounts.
    pub fn accounts(&self) -> &BTreeSet<BareJid> {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn accounts(letters: &str) -> BTreeSet<BareJid> {
        letters.chars().map(|letter| BareJid::from_stored(&format!("{letter}@localhost"))).collect()
    }

    #[test]
    fn few_leavers_among_the_accounts_in_use_are_believed() {
        for (in_use, left) in [("", ""), ("a", ""), ("ax", ""), ("axy", "a")] {
            let mut doubts = Doubts(accounts("abcd"));
            assert_eq!(doubts.release(&accounts(in_use)), accounts(left), "{in_use}");
            assert_eq!(doubts.accounts().len(), 4 - left.len());
        }
    }

    #[test]
    fn many_leavers_at_once_are_doubted_and_shield_no_later_one() {
        let mut doubts = Doubts::default();
        for (searched, missing, left, doubted) in [
            (2, "ab", "ab", ""),
            (8, "abcd", "abcd", ""),
            (8, "abcde", "", "abcde"),
            (8, "abcdef", "f", "abcde"),
            (8, "abcdefgh", "", "abcdefgh"),
            (8, "ab", "", "ab"),
            (8, "abc", "c", "ab"),
            (8, "", "", ""),
        ] {
            assert_eq!(doubts.sift(searched, accounts(missing)), accounts(left), "{missing} of {searched}");
            assert_eq!(*doubts.accounts(), accounts(doubted), "{missing} of {searched}");
        }
    }
}
