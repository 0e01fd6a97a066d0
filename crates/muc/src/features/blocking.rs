//! XEP-0191: the addresses by which a user can block an occupant. The room knows no blocklist, and only names the sender.
//!
//! A hidden real JID is not among them. A user could otherwise block one suspect after another, until the occupant falls silent.

use conclave_xmpp::{Jid, Nick};

use crate::role::Role;
use crate::room::Room;

impl Room {
    /// The addresses of an occupant that everybody in the room sees.
    pub fn public_addresses(&self, nick: &Nick) -> Vec<Jid> {
        self.addresses(nick, false)
    }

    /// The addresses of an occupant that the occupant `viewer` sees.
    pub(crate) fn addresses_seen_by(&self, nick: &Nick, viewer: &Nick) -> Vec<Jid> {
        let viewer = self.existing.as_deref().and_then(|existing| existing.occupants.get(viewer));
        self.addresses(nick, viewer.is_some_and(|viewer| viewer.role == Role::Moderator))
    }

    fn addresses(&self, nick: &Nick, is_for_moderator: bool) -> Vec<Jid> {
        let showing = self.existing.as_deref().filter(|existing| existing.config.non_anonymous || is_for_moderator);
        let real = showing.and_then(|existing| existing.occupants.get(nick)).map(|occupant| Jid::from(occupant.jid.clone()));
        real.into_iter().chain([self.jid().with_nick(nick).into()]).collect()
    }
}
