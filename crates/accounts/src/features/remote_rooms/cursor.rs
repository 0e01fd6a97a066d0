//! How far a client has read a remote room. The entry that delivers a line also moves the cursor.

use std::sync::Arc;

use conclave_xmpp::{Element, Jid, Session, Stanza, Timestamp, ns};

use super::archive::is_result_for_repair;
use super::{SEATS_MAX, SeatAbroad, SeatStage, is_line};
use crate::Decision;

/// A longer stanza id counts as none. UUIDs and hashes fit.
const ID_BYTES_MAX: usize = 64;

/// The estimated size of a cursor in the log, without its id.
const BYTES: usize = 12;

/// The place after the last line that a client has got.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Cursor {
    /// The room's id of that line (XEP-0359); `None` if the client has got no line with one.
    pub id: Option<Arc<str>>,
    /// The time that the client shows for the line. Without an id, the time of the join.
    pub time: Timestamp,
}

impl Cursor {
    pub(super) fn at(time: Timestamp) -> Cursor {
        Cursor { id: None, time }
    }

    /// The place after a line that the client gets `now`; `None` unless a query can go on from there.
    ///
    /// Some rooms give ids to chat states that they do not archive. The subject of a join can have the id from when it was set.
    pub(super) fn after(room: &Jid, line: &Stanza, now: Timestamp) -> Option<Cursor> {
        let id = stanza_id(room, line).filter(|_| is_surely_archived(line))?;
        let delay = line.payloads().iter().find(|payload| payload.is("delay", ns::DELAY));
        let time = delay.and_then(stamp_of).map_or(now, |stamp| stamp.min(now));

        Some(Cursor { id: Some(id.into()), time })
    }

    pub(super) fn bytes(&self) -> usize {
        BYTES + self.id.as_deref().map_or(0, str::len)
    }
}

pub(super) fn is_surely_archived(line: &Stanza) -> bool {
    let is_text = matches!(line, Stanza::Message(message) if message.is_talk() && !message.is_subject());
    is_text && !forbids_storing(line)
}

/// The id of an *aside*: a reaction, a marker, a subject, or any other line that may be archived but moves no cursor.
pub(super) fn aside_id<'a>(room: &Jid, line: &'a Stanza) -> Option<&'a str> {
    let has_chat_state = line.payloads().iter().any(|payload| payload.namespace() == ns::CHAT_STATES);
    let asks_for_storing = line.payloads().iter().any(|payload| payload.is("store", ns::HINTS));
    let may_be_archived = !forbids_storing(line) && (asks_for_storing || !has_chat_state);

    stanza_id(room, line).filter(|_| may_be_archived && !is_surely_archived(line))
}

fn forbids_storing(line: &Stanza) -> bool {
    line.payloads().iter().any(|payload| payload.is("no-store", ns::HINTS) || payload.is("no-permanent-store", ns::HINTS))
}

/// Whether this is a line of a room, live or from a repair's query. If one is lost, a later one would move the cursor past it.
pub fn moves_cursor(stanza: &Stanza) -> bool {
    is_line(stanza) || is_result_for_repair(stanza)
}

/// Moves the cursor past a line that the session is about to get.
pub(super) fn advance(decision: &mut Decision, session: &Session, from: &Jid, line: &Stanza) {
    let Some(state) = decision.state.get(session).and_then(|bound| bound.state.as_deref()) else { return };
    // A session from an earlier feature level can have more seats.
    if state.seats.len() > SEATS_MAX {
        return;
    }

    let Some(seat) = state.seat(from).filter(|seat| seat.stage == SeatStage::Joined) else { return };
    let cursor = Cursor::after(from, line, decision.at.now);
    if cursor.is_some() || (stanza_id(from, line).is_none() && shows_no_archive(seat, line)) {
        let moved = SeatAbroad { cursor, ..seat.clone() };
        decision.replace_seat(session, moved);
    }
}

/// Takes a line without an id. If no line since the join has had one, the room archives nothing, whatever it announces.
pub(super) fn shows_no_archive(seat: &SeatAbroad, line: &Stanza) -> bool {
    let has_body = line.payloads().iter().any(|payload| payload.is("body", ns::CLIENT));
    let is_history = line.payloads().iter().any(|payload| payload.is("delay", ns::DELAY));

    has_body && !is_history && seat.cursor.as_ref().is_some_and(|cursor| cursor.id.is_none())
}

/// The id that `room` has given a line. An id by anybody else could come from the line's author.
pub(super) fn stanza_id<'a>(room: &Jid, line: &'a Stanza) -> Option<&'a str> {
    id_among(room, line.payloads())
}

pub(super) fn id_among<'a>(room: &Jid, payloads: impl IntoIterator<Item = &'a Element>) -> Option<&'a str> {
    let element = payloads.into_iter().find(|payload| is_id_by(room, payload))?;
    element.attribute("id").filter(|id| is_usable(id))
}

pub(super) fn is_id_by(room: &Jid, payload: &Element) -> bool {
    let by = || payload.attribute("by").and_then(|by| Jid::parse_lenient(by).ok());
    payload.is("stanza-id", ns::STANZA_ID) && by().is_some_and(|by| by.is_same(&room.to_bare()))
}

pub(super) fn is_usable(id: &str) -> bool {
    (1..=ID_BYTES_MAX).contains(&id.len())
}

pub(super) fn stamp_of(delay: &Element) -> Option<Timestamp> {
    Timestamp::parse(delay.attribute("stamp")?)
}
