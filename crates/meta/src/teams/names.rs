//! The full names of accounts, and the nicks that they give in the rooms of teams.
//!
//! A name is not in `Account`, because a change there ends reset links and console logins.

use std::collections::BTreeMap;
use std::ops::Bound;

use conclave_accounts::FullName;
use conclave_muc::assignable_nick;
use conclave_xmpp::{BareJid, Nick};
use rpds::{RedBlackTreeMapSync, RedBlackTreeSetSync};

use super::{TeamChange, Teams};
use crate::{Meta, MetaChange};

/// The new full name of each account; `None` removes the name.
pub type Renames = BTreeMap<BareJid, Option<FullName>>;

/// What meta stores of an account that has ever had a full name.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct NameRecord {
    /// `None` if it was removed.
    pub full_name: Option<FullName>,
    /// No other account has this nick. `None` if the name gives no valid, free nick.
    pub nick: Option<Nick>,
    /// The first revision of the teams that is sure to have this record. Homes find renamed accounts by it.
    pub revision: u64,
}

#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Names {
    pub by_account: RedBlackTreeMapSync<BareJid, NameRecord>,
    by_nick: RedBlackTreeMapSync<Nick, BareJid>,
    by_revision: RedBlackTreeSetSync<(u64, BareJid)>,
}

impl Names {
    pub fn set(&mut self, account: &BareJid, record: Option<&NameRecord>) {
        if let Some(former) = self.by_account.get(account) {
            self.by_revision.remove_mut(&(former.revision, account.clone()));
            if let Some(nick) = &former.nick {
                self.by_nick.remove_mut(nick);
            }
            self.by_account.remove_mut(account);
        }

        let Some(record) = record else { return };
        self.by_account.insert_mut(account.clone(), record.clone());
        self.by_revision.insert_mut((record.revision, account.clone()));
        if let Some(nick) = &record.nick {
            self.by_nick.insert_mut(nick.clone(), account.clone());
        }
    }
}

impl Teams {
    /// The full name of an account, which need not be in a team.
    pub fn full_name(&self, account: &BareJid) -> Option<&FullName> {
        self.name_record(account)?.full_name.as_ref()
    }

    /// The nick of an account in the rooms of its teams.
    pub fn nick(&self, account: &BareJid) -> Option<&Nick> {
        self.name_record(account)?.nick.as_ref()
    }

    /// The name of an account in the rosters of its teams. A namesake has its nick there, or people would write to the wrong one.
    pub fn contact_name(&self, account: &BareJid) -> Option<FullName> {
        let record = self.name_record(account)?;
        match &record.nick {
            Some(nick) if nick.as_str().ends_with(&namesake_suffix(account)) => Some(FullName::from_stored(nick.to_string())),
            // No nick may mix the directions of writing, so an Arabic namesake has none.
            None if record.full_name.as_ref().is_some_and(|name| self.is_anothers_nick(name)) => {
                Some(FullName::from_stored(format!("{}{}", record.full_name.as_ref()?, namesake_suffix(account))))
            }
            _ => record.full_name.clone(),
        }
    }

    fn is_anothers_nick(&self, name: &FullName) -> bool {
        assignable_nick(name.as_str()).is_some_and(|nick| self.names.by_nick.contains_key(&nick))
    }

    /// The records of names from `start` on, ascending by account.
    pub fn name_records(&self, start: Bound<BareJid>) -> impl Iterator<Item = (&BareJid, &NameRecord)> {
        self.names.by_account.range::<BareJid, _>((start, Bound::Unbounded))
    }

    /// Includes every member whose name or nick has changed since `former`.
    pub fn renamed_since<'a>(&'a self, former: &Teams) -> impl Iterator<Item = &'a BareJid> + use<'a> {
        let first = (former.revision.saturating_add(1), BareJid::from_stored(""));
        let later = self.names.by_revision.range(first..);
        later.take_while(move |(revision, _)| *revision <= self.revision).map(|(_, account)| account)
    }

    pub(crate) fn name_record(&self, account: &BareJid) -> Option<&NameRecord> {
        self.names.by_account.get(account)
    }
}

impl Meta {
    /// Skips deleted accounts, so that one of them does not fail a batch.
    pub(super) fn rename(&self, renames: &Renames) -> Vec<MetaChange> {
        let mut after = self.teams.clone();
        let mut changes = Vec::new();
        let mut concerns_member = false;

        for (account, name) in renames.iter().filter(|(account, _)| self.accounts().get(account).is_some()) {
            let Some(change) = self.name_change(&after, account, name.as_ref()) else { continue };
            after.apply(&change);
            changes.push(change);
            concerns_member |= after.of_account(account).next().is_some();
        }

        // Each revision costs an entry in every shard.
        if concerns_member { self.teams.with_revision(changes) } else { changes.into_iter().map(MetaChange::Team).collect() }
    }

    /// `None` if the account has this name and its nick already. `teams` has the earlier changes of the same entry.
    pub(crate) fn name_change(&self, teams: &Teams, account: &BareJid, name: Option<&FullName>) -> Option<TeamChange> {
        let nick = name.and_then(|name| self.free_nick(teams, account, name));
        if teams.full_name(account) == name && teams.nick(account) == nick.as_ref() {
            return None;
        }

        let record = NameRecord { full_name: name.cloned(), nick, revision: teams.next_revision() };
        Some(TeamChange::Name(account.clone(), Some(record)))
    }

    /// A room refuses the second person with a nick. So a namesake also gets the login name, and the first holder keeps the nick.
    fn free_nick(&self, teams: &Teams, account: &BareJid, name: &FullName) -> Option<Nick> {
        let is_free = |nick: &Nick| {
            let is_given = teams.names.by_nick.get(nick).is_some_and(|holder| holder != account);
            !is_given && !self.is_login_of_another(nick, account)
        };

        let candidates = [name.to_string(), format!("{name}{}", namesake_suffix(account))];
        candidates.iter().filter_map(|text| assignable_nick(text)).find(is_free)
    }

    /// Without a nick in the bookmark, clients join with the login name.
    fn is_login_of_another(&self, nick: &Nick, account: &BareJid) -> bool {
        let Ok(other) = BareJid::parse(&format!("{nick}@{}", account.domain())) else { return false };
        other != *account && other.local() == Some(nick.as_str()) && self.accounts().holder(&other).is_some()
    }
}

fn namesake_suffix(account: &BareJid) -> String {
    format!(" ({})", account.local().unwrap_or_default())
}
