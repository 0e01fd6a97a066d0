//! The members of a private group hear of its talk by a push or an activity notice, even if they have no seat in the room.

use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::urgency::Urgency;
use conclave_xmpp::{BareJid, StanzaName, StanzaWriter};

use crate::affiliation::Affiliation;
use crate::change::Change;
use crate::features::access::AbsenceTerms;
use crate::room::{Room, RoomState};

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

    /// The members that get activity notices: those who could read the talk in the archive, without a seat.
    pub fn members_to_notify(&self, terms: AbsenceTerms) -> Vec<&BareJid> {
        let Some(existing) = self.private_group().filter(|existing| existing.config.archiving) else { return Vec::new() };
        self.members_to_wake().filter(|member| terms.lets_read(existing, member)).collect()
    }

    fn private_group(&self) -> Option<&RoomState> {
        self.existing.as_deref().filter(|existing| existing.config.members_only && existing.affiliates.size() <= AFFILIATES_MAX)
    }
}
