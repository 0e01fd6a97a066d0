//! Non-groupchat messages to the room's bare JID: invitations, declines, voice requests, and answers to requests to join.

use conclave_xmpp::{Condition, Element, Message as MessageStanza, ns};

use crate::features::join_requests::answering;
use crate::features::{decline, mediated_invitation, voice_request};
use crate::refusal::Refusal;
use crate::request::RoomMessage;
use crate::room::Outcome;

pub(crate) fn decide(sent: &RoomMessage) -> Result<Outcome, Refusal> {
    let RoomMessage { room, stanza, request, .. } = *sent;
    let invites: Vec<&Element> = said(stanza, "invite").collect();
    if !invites.is_empty() {
        return mediated_invitation::decide(sent, &invites);
    }
    if let Some(declined) = said(stanza, "decline").next() {
        return decline::decide(sent, declined);
    }
    if let Some(form) = stanza.payloads.iter().find(|payload| payload.is("x", ns::DATA)) {
        return if answering::is_answer(form) { answering::decide_form(sent, form) } else { voice_request::decide(sent, form) };
    }
    room.must_be_occupant(&request.session)?;
    let text = "a message to the room must be of type groupchat, unless it is an invitation, a decline or a voice request";
    Err(Refusal::new(Condition::FeatureNotImplemented, text))
}

/// The children called `name` of the message's `muc#user` `<x/>`.
pub(crate) fn said<'a>(stanza: &'a MessageStanza, name: &'a str) -> impl Iterator<Item = &'a Element> {
    let user = stanza.payloads.iter().filter(|payload| payload.is("x", ns::MUC_USER));
    user.flat_map(Element::children).filter(move |child| child.is(name, ns::MUC_USER))
}
