//! The members of a private group hear of its talk by a push or an activity notice, even if they have no seat in the room.

use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::urgency::Urgency;
use conclave_xmpp::{BareJid, Fragment, StanzaName, StanzaWriter};

use crate::affiliation::Affiliation;
use crate::change::Change;
use crate::features::access::AbsenceSettings;
use crate::room::{Room, RoomState};

/// A larger room is no private group, and one message would cause too many pushes.
const AFFILIATES_MAX: usize = 1000;

/// The content of the message that a change adds to the room's history.
pub(super) fn talk_of(change: &Change) -> Option<&Fragment> {
    match change {
        Change::Message(said) if said.historic => Some(&said.content),
        Change::Announce(announcement) => Some(&announcement.content),
        _ => None,
    }
}

/// Whether that message has a text.
pub(super) fn is_talk(change: &Change) -> bool {
    let stanza = |content| Outgoing::Stanza(StanzaWriter::new(StanzaName::Message).fragment(content).finish());
    talk_of(change).is_some_and(|content| Urgency::Message.is_of(&stanza(content)))
}

impl Room {
    /// Whether absent members must hear of this change.
    pub fn wakes_members(&self, change: &Change) -> bool {
        self.private_group().is_some() && is_talk(change)
    }

    /// Whether this change alters the count or the preview of absent members. A retraction does, although it wakes nobody.
    pub fn notifies_members(&self, change: &Change) -> bool {
        let retracts = match change {
            Change::Message(said) => said.retracts.is_some(),
            _ => matches!(change, Change::Retract(_)),
        };
        self.private_group().is_some() && (retracts || is_talk(change))
    }

    /// The accounts that hear of talk. The home of each decides whether a phone of theirs is absent.
    pub fn members_to_wake(&self) -> impl Iterator<Item = &BareJid> {
        let affiliates = self.private_group().into_iter().flat_map(|existing| existing.affiliates.iter());
        affiliates
            .filter(|(jid, affiliate)| affiliate.affiliation >= Affiliation::Member && jid.local().is_some())
            .map(|(jid, _)| jid)
    }

    /// The members that get activity notices: those who could read the talk in the archive, without a seat.
    pub fn members_to_notify(&self, terms: AbsenceSettings) -> Vec<&BareJid> {
        let Some(existing) = self.private_group().filter(|existing| existing.config.archiving) else { return Vec::new() };
        self.members_to_wake().filter(|member| terms.lets_read(existing, member)).collect()
    }

    fn private_group(&self) -> Option<&RoomState> {
        self.existing.as_deref().filter(|existing| existing.config.members_only && existing.affiliates.size() <= AFFILIATES_MAX)
    }
}
