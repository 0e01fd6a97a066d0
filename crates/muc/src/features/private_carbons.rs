//! XEP-0280 §6.1: the devices that share a nick all get the private messages to it, so they need the answers too. Since feature
//! level 22.
//!
//! The room does not know which sessions have enabled carbons. It sends one to all, and their nodes drop the unwanted ones.

use conclave_xmpp::{Element, Encoded, Feature, Jid, Session, StanzaName, StanzaWriter, carbons, ns};

use crate::change::Private;
use crate::effect::{Audience, Effect, What};
use crate::occupant::Occupant;
use crate::request::RoomMessage;
use crate::room::Room;

/// The server of a remote user makes its own carbons.
pub(super) fn are_due(sent: &RoomMessage, sender: &Occupant) -> bool {
    let service = &sent.context.service;
    let has_devices_here = sender.seats.len() > 1 && !service.domains.is_remote(&sender.jid);
    has_devices_here && service.has(Feature::PrivateCarbons) && carbons::is_copied(sent.stanza)
}

/// The carbon of a message that `session` has sent.
pub(super) fn effect(room: &Room, private: &Private, sender: &Occupant, session: &Session) -> Option<Effect> {
    // All sessions of the nick get a message to it as the original.
    if !private.is_copied || private.to == private.from {
        return None;
    }

    let original = StanzaWriter::new(StanzaName::Message)
        .attribute("from", session.jid.as_str())
        .attribute_some("id", private.id.as_deref())
        .attribute_some("type", private.kind.as_str())
        .attribute_some("xml:lang", private.lang.as_deref())
        .fragment(&private.content)
        .element(&Element::new("x", ns::MUC_USER))
        .finish();
    let stanza = carbons::wrap(&original, &session.jid, &room.jid().with_nick(&private.to), &sender.jid);

    let others = sender.seats.iter().map(|seat| seat.session.clone()).filter(|other| other != session);
    let what = What::Relayed { stanza, sender: vec![sender.jid.clone().into()] };
    Some(Effect::Send { to: Audience::Sessions(others.collect()), what })
}

/// Whether a room's stanza with this [sender](What::sender) is a carbon. All its other stanzas are from the room or an occupant.
pub fn is_carbon(stanza: &Encoded, sender: &[Jid]) -> bool {
    matches!(sender, [account] if account.resource().is_none() && stanza.sender() == Some(account.as_str()))
}
