//! Removes a deleted account's affiliation, nick, seats and hats from a room. Another person may register the same name later,
//! and must not inherit them.

use conclave_xmpp::BareJid;

use crate::change::Change;
use crate::features::{affiliation_change, hats, invite_token, inviters, timed};
use crate::role::Role;
use crate::room::Room;

impl Room {
    /// The next change that removes a deleted account from the room; `None` when nothing is left. Successive changes (1) end its
    /// timed mute, (2) remove its affiliation or ban, its reserved nick and its seats, (3) remove its hats, (4) forget the
    /// invitations from and to it, and (5) revoke its invite tokens.
    pub fn forgetting(&self, account: &BareJid) -> Option<Change> {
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
                .or_else(|| invite_token::forgetting(existing, account));
        }
        Some(affiliation_change::revocation(&listed, "the account was deleted", roles))
    }
}
