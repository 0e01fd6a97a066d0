//! The members of a private group hear of its talk by a push, even if their phones have left the room.

use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::urgency::Urgency;
use conclave_xmpp::{BareJid, StanzaName, StanzaWriter};

use crate::affiliation::Affiliation;
use crate::change::Change;
use crate::room::{Existing, Room};

/// A larger room is no private group, and one message would cause too many pushes.
const AFFILIATES_MAX: usize = 1000;

impl Room {
    /// Whether absent members must hear of this change.
    pub fn wakes_members(&self, change: &Change) -> bool {
        if self.private_group().is_none() {
            return false;
        }

        let content = match change {
            Change::Message(said) if said.historic => &said.content,
            Change::Announce(announcement) => &announcement.content,
            _ => return false,
        };
        Urgency::Message.is_of(&Outgoing::Stanza(StanzaWriter::new(StanzaName::Message).fragment(content).finish()))
    }

    /// The accounts that hear of talk. The home of each decides whether a phone of theirs is absent.
    pub fn members_to_wake(&self) -> impl Iterator<Item = &BareJid> {
        let affiliates = self.private_group().into_iter().flat_map(|existing| existing.affiliates.iter());
        affiliates
            .filter(|(jid, affiliate)| affiliate.affiliation >= Affiliation::Member && jid.local().is_some())
            .map(|(jid, _)| jid)
    }

    fn private_group(&self) -> Option<&Existing> {
        self.existing.as_deref().filter(|existing| existing.config.members_only && existing.affiliates.size() <= AFFILIATES_MAX)
    }
}
