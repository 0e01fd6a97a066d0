//! Removes a deleted account's affiliation, nick, seats and hats from a room. Another person may register the same name later,
//! and must not inherit them.

use conclave_xmpp::{BareJid, Jid};

use crate::change::Change;
use crate::features::{affiliation_change, hats, invite_token, inviters, join_requests, timed};
use crate::role::Role;
use crate::room::Room;

/// The assertion skips a room with more affiliates and occupants, because it visits them all.
const CHECKED_MAX: usize = 16;

impl Room {
    /// The next change that removes a deleted account from the room; `None` when nothing is left. Successive changes (1) end its
    /// timed mute, (2) remove its affiliation or ban, its reserved nick and its seats, (3) remove its hats, (4) forget the
    /// invitations from and to it, (5) revoke its invite tokens, and (6) drop its request to join.
    pub fn forgetting(&self, account: &BareJid) -> Option<Change> {
        let change = self.next_removal(account)?;
        debug_assert!(
            self.is_large() || self.known_accounts().iter().any(|known| known.local() == account.local()),
            "{account} is not listed as known"
        );
        Some(change)
    }

    /// All accounts for which [`Room::forgetting`] has a change, some of them more than once or in another spelling.
    pub fn known_accounts(&self) -> Vec<&Jid> {
        let Some(existing) = self.existing.as_deref() else { return Vec::new() };

        let mut known: Vec<&BareJid> = existing.affiliates.keys().collect();
        known.extend(existing.muted.keys());
        known.extend(existing.occupants.values().map(|occupant| &occupant.jid));
        known.extend(existing.hats.values().flat_map(|hat| &hat.wearers));
        known.extend(existing.invitations.values().flat_map(|invited| [&invited.inviter, &invited.invitee]));
        known.extend(existing.invite_tokens.iter().map(|token| &token.creator));
        known.extend(existing.join_requests.keys());
        known.into_iter().map(|account| &**account).collect()
    }

    fn is_large(&self) -> bool {
        self.existing.as_deref().is_some_and(|existing| existing.affiliates.size() + existing.occupants.size() > CHECKED_MAX)
    }

    fn next_removal(&self, account: &BareJid) -> Option<Change> {
        let existing = self.existing.as_deref()?;
        if existing.muted.contains_key(account) {
            return Some(timed::unmuted(existing, account));
        }
        let seated = existing.occupants.of_account(account);
        let roles: Vec<_> = seated.map(|occupant| (occupant.nick.clone(), Role::None)).collect();
        let listed = existing.as_listed(account);
        if roles.is_empty() && !existing.affiliates.contains_key(&listed) {
            return hats::forgetting(existing, account)
                .or_else(|| inviters::forgetting(existing, account))
                .or_else(|| invite_token::forgetting(existing, account))
                .or_else(|| join_requests::forgetting(existing, account));
        }
        Some(affiliation_change::revocation(&listed, "the account was deleted", roles))
    }
}
