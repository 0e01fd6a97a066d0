//! The lines that a user says during a gap. A room that has removed the seat refuses them, because they arrive before the repair's
//! join. So the seat keeps each line until the room reflects it, and the repair sends the refused ones again. If the
//! session leaves before that, the account gets them back.

use std::sync::Arc;

use conclave_xmpp::{
    BareJid, Condition, Element, Encoded, Jid, Message, MessageKind, Presence, PresenceKind, Session, Stanza, StanzaName,
    StanzaWriter, ns,
};

use super::cursor::is_usable;
use super::repair::{self, RepairStep, condition_in};
use super::{SeatAbroad, SeatStage};
use crate::step::FIELD_BYTES;
use crate::{Content, Decision};

/// The kept lines of all rooms of a session together. They are part of its state, which must fit into a log entry.
const KEPT_BYTES_MAX: usize = 16 * 1024;

/// A room that has neither reflected nor refused a line after this time never will. It is twice the default of
/// `remote_patience_seconds`.
const KEPT_MS_MAX: u64 = 120_000;

/// An encrypted line can lack a body.
const WITHOUT_BODY: &str = "(a message that the server cannot read)";

/// A line of the user that the room has not reflected yet. Since feature level 21.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OwnMessage {
    /// The client's id of the message.
    pub id: Arc<str>,
    /// The message.
    pub stanza: Encoded,
    /// The shard clock when the home sent it, in milliseconds.
    pub sent: u64,
    /// Whether the room has refused it. The client has not got that error.
    pub is_refused: bool,
}

impl OwnMessage {
    /// The estimated size in the log.
    pub(super) fn bytes(&self) -> usize {
        FIELD_BYTES + self.id.len() + self.stanza.rest.len()
    }

    fn has_expired(&self, now: u64) -> bool {
        !self.is_refused && now >= self.sent.saturating_add(KEPT_MS_MAX)
    }

    fn body(&self, room: &BareJid) -> Option<String> {
        let stanza = Stanza::from_text(&self.stanza.for_receiver(room.as_str())).ok()?;
        stanza.payloads().iter().find(|payload| payload.is("body", ns::CLIENT)).map(Element::text)
    }
}

/// Keeps a message that the session sends, if it is a line for a remote room and fits.
pub(crate) fn note_said(decision: &mut Decision, session: &Session, to: &Jid, message: &Message, encoded: &Encoded) {
    let is_line = message.kind == MessageKind::Groupchat && message.is_talk() && to.resource().is_none();
    let Some(id) = message.head.id.as_deref().filter(|id| is_line && is_usable(id)) else { return };
    forget_expired(decision, session);

    let Some(state) = decision.state.get(session).and_then(|bound| bound.state.as_deref()) else { return };
    let Some(seat) = state.seat(to).filter(|seat| seat.stage == SeatStage::Joined) else { return };

    let line = OwnMessage { id: id.into(), stanza: encoded.clone(), sent: decision.at.clock, is_refused: false };
    let kept: usize = state.seats.iter().flat_map(|seat| &seat.own_lines).map(OwnMessage::bytes).sum();
    if kept + line.bytes() <= KEPT_BYTES_MAX {
        let mut seat = seat.clone();
        seat.own_lines.push(line);
        decision.replace_seat(session, seat);
    }
}

/// The client's own join or leave ends the repair that would send the refused lines again. The caller forgets the seat.
pub(crate) fn note_join_or_leave(decision: &mut Decision, session: &Session, to: &Jid, sent: &Presence) {
    let Some(mut seat) = decision.seat(session, to).cloned() else { return };
    let asks_to_join = to.resource().is_some() && sent.payloads.iter().any(|payload| payload.is("x", ns::MUC));

    match sent.kind {
        PresenceKind::Available if asks_to_join => send_refused(decision, session, &mut seat),
        PresenceKind::Unavailable => return_refused(decision, session, &seat),
        _ => {}
    }
}

/// Otherwise the lines for a silent room would use up the bytes of all rooms.
fn forget_expired(decision: &mut Decision, session: &Session) {
    let Some(state) = decision.state.get(session).and_then(|bound| bound.state.as_deref()) else { return };
    let now = decision.at.clock;

    let has_expired_lines = |seat: &&SeatAbroad| seat.own_lines.iter().any(|line| line.has_expired(now));
    let seats: Vec<SeatAbroad> = state.seats.iter().filter(has_expired_lines).cloned().collect();

    for mut seat in seats {
        seat.own_lines.retain(|line| !line.has_expired(now));
        decision.replace_seat(session, seat);
    }
}

/// Takes a room's stanza. Returns true if it refuses a kept line, which the home will send again.
pub(super) fn takes_answer(decision: &mut Decision, session: &Session, from: &Jid, stanza: &Stanza) -> bool {
    let Stanza::Message(message) = stanza else { return false };
    let Some(mut seat) = decision.seat(session, from).filter(|seat| !seat.own_lines.is_empty()).cloned() else { return false };

    let is_error = message.kind == MessageKind::Error;
    let is_answer = is_error || from.is_same(&seat.occupant);
    let place = seat.own_lines.iter().position(|line| is_answer && message.head.id.as_deref() == Some(&line.id));

    // XEP-0045 §7.4: that is the answer to a sender who is no occupant.
    let lacks_seat = is_error && condition_in(&message.payloads) == Some(Condition::NotAcceptable);
    if let Some(place) = place.filter(|_| lacks_seat) {
        seat.own_lines[place].is_refused = true;
        take_refusal(decision, session, seat);
        return true;
    }

    if let Some(place) = place {
        seat.own_lines.remove(place);
    }
    seat.own_lines.retain(|line| !line.has_expired(decision.at.clock));
    decision.replace_seat(session, seat);
    false
}

fn take_refusal(decision: &mut Decision, session: &Session, mut seat: SeatAbroad) {
    match seat.repair.as_ref().map(|repair| repair.step) {
        Some(RepairStep::Waiting | RepairStep::Ping | RepairStep::Discovery) => {}
        Some(RepairStep::Join) => send_refused(decision, session, &mut seat),
        Some(RepairStep::Features | RepairStep::Pause | RepairStep::Members | RepairStep::Archive) | None => {
            seat = repair::begin(decision, session, seat)
        }
    }
    decision.replace_seat(session, seat);
}

/// Sends the refused lines again, and forgets them. So the client gets the room's second answer. The caller logs the seat.
pub(super) fn send_refused(decision: &mut Decision, session: &Session, seat: &mut SeatAbroad) {
    let room = Jid::from(seat.occupant.to_bare());
    for line in seat.own_lines.extract_if(.., |line| line.is_refused) {
        decision.post(&session.jid, [room.clone()], &Content::Stanza(line.stanza));
    }
}

/// Returns the refused lines to the account, because the session gives up the seat. An error would find no session, so the server
/// writes a direct message, which can wait for the next login.
pub(crate) fn return_refused(decision: &mut Decision, session: &Session, seat: &SeatAbroad) {
    let room = seat.occupant.to_bare();
    let refused = seat.own_lines.iter().filter(|line| line.is_refused);
    let bodies: Vec<String> = refused.map(|line| line.body(&room).unwrap_or_else(|| WITHOUT_BODY.to_owned())).collect();
    if bodies.is_empty() {
        return;
    }

    let text = format!("The connection to {room} broke. The room has not got this from you:\n\n{}", bodies.join("\n\n"));
    let domain = BareJid::from_stored(session.jid.domain());
    let notice = StanzaWriter::new(StanzaName::Message)
        .attribute("from", domain.as_str())
        .attribute("id", &format!("notice-{:016x}", decision.random()))
        .attribute("type", "chat")
        .element(&Element::new("body", ns::CLIENT).with_text(&text));

    decision.post(&domain, [session.jid.to_bare().into()], &Content::Stanza(notice.finish()));
}
