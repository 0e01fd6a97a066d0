//! The seats of sessions in the rooms of other servers and components, and the notice of a gap. Since feature level 16.
//!
//! If stanzas of a room may be lost, the home leaves the room in the session's name, and tells the client with status 333
//! (XEP-0045 §11.1). The leave must be real, because some clients rejoin only if their self-ping fails (XEP-0410).
//!
//! A client reads the archive from the last message that it has. So it gets no further message until it has rejoined.

use std::slice::from_ref;

use conclave_xmpp::jid::is_same_domain;
use conclave_xmpp::{
    BareJid, Element, Encoded, Feature, Jid, MessageKind, Presence, PresenceKind, Session, Stanza, StanzaName, StanzaWriter, ns,
};

use crate::remote::has_status;
use crate::{Content, Decision, Delivery, SessionState};

/// The addresses of a session's seats together. Its directed presences to remote rooms have the same limit.
const SEATS_BYTES_MAX: usize = 64 * 1024;

/// How often a room may change a seat after the client's join or change of nick. Each change logs the session's whole state.
const CHANGES_MAX: u32 = 8;

/// A room that still talks after this time has missed the leave, or its answer to the new join is lost.
const ANSWER_MS_MAX: u64 = 30_000;

const LEAVE_ID: &str = "leave-after-gap";

/// A session's seat in a remote room.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SeatAbroad {
    /// The room and the nick.
    pub occupant: Jid,
    /// What the client believes.
    pub stage: SeatStage,
    /// The shard clock when the stage began, in milliseconds.
    pub since: u64,
    /// How often the room has changed this record.
    pub changes: u32,
}

/// What a client believes of its seat.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SeatStage {
    /// The room has confirmed the join.
    Joined,
    /// The same, and its server repeats what a broken stream has lost. The seat needs no notices.
    Gapless,
    /// The room has removed or refused the session.
    Left,
    /// The client has got the notice of a gap.
    Notified,
    /// The client has sent a join after the notice.
    Rejoining,
}

/// Stanzas of a remote may be lost.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Gap {
    /// `None` stands for all domains.
    pub domain: Option<BareJid>,
    /// How long ago the gateway noticed it.
    pub age_ms: u64,
}

impl Gap {
    fn concerns(&self, seat: &SeatAbroad, now: u64) -> bool {
        let is_at_risk = match seat.stage {
            SeatStage::Joined => true,
            // The room's answer may be lost. A later join follows the notice of this very gap.
            SeatStage::Rejoining => seat.since.saturating_add(self.age_ms) < now,
            SeatStage::Gapless | SeatStage::Left | SeatStage::Notified => false,
        };
        is_at_risk && self.domain.as_ref().is_none_or(|domain| is_same_domain(domain.as_str(), seat.occupant.domain()))
    }
}

/// What a room's stanza says about the receiver's seat.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sign {
    Talk,
    OwnPresence,
    OwnLeave,
    OtherPresence,
    Refusal,
}

/// Whether this is the leave that goes with the notice of a gap. The client's new join is likely to follow.
pub fn is_leave_after_gap(stanza: &Stanza) -> bool {
    matches!(stanza, Stanza::Presence(presence) if presence.head.id.as_deref() == Some(LEAVE_ID))
}

/// Takes a stanza of a server that repeats unacknowledged stanzas. If it confirms a join, it gets a mark for the account's home.
pub fn mark_gapless(stanza: &mut Stanza) {
    if sign_of(stanza) == Some(Sign::OwnPresence)
        && let Stanza::Presence(presence) = stanza
    {
        presence.payloads.push(Element::new("repeats", ns::REPEATS));
    }
}

impl Decision {
    /// Gives notices until the steps weigh `weight_max`. Returns their number.
    pub fn notify_of_gap(&mut self, gap: &Gap, weight_max: usize) -> u32 {
        let now = self.at.clock;
        let is_due = |seat: &&SeatAbroad| gap.concerns(seat, now);

        let mut count = 0;
        let before = self.state.clone();
        for bound in before.iter() {
            let Some(state) = bound.state.as_ref().filter(|state| state.seats.iter().any(|seat| is_due(&seat))) else { continue };
            let mut after = SessionState::clone(state);

            for seat in state.seats.iter().filter(is_due) {
                remove_from_room(self, &bound.session, &mut after, seat);
                count += 1;
                if self.weight() >= weight_max {
                    break;
                }
            }

            self.change_session(&bound.session, |state| *state = after);
            if self.weight() >= weight_max {
                break;
            }
        }
        count
    }
}

/// Follows a session's directed presence, before it enters [`SessionState::directed`].
pub(crate) fn note_sent(state: &mut SessionState, to: &Jid, sent: &Presence, now: u64) {
    let Some(place) = state.seats.iter().position(|seat| is_same_room(&seat.occupant, to)) else { return };
    let is_join = sent.payloads.iter().any(|payload| payload.is("x", ns::MUC));
    let seat = &mut state.seats[place];

    match (sent.kind, seat.stage) {
        (PresenceKind::Available, _) if to.resource().is_none() => {}
        (PresenceKind::Available, SeatStage::Notified | SeatStage::Rejoining) => {
            seat.stage = SeatStage::Rejoining;
            seat.since = now;
        }
        // A join catches up by itself, so a notice must not undo it. The room's answer brings the record back.
        (PresenceKind::Available, _) if is_join => drop(state.seats.remove(place)),
        (PresenceKind::Available, _) if !state.directed.contains(to) => seat.changes = 0,
        (PresenceKind::Unavailable, stage) if stage != SeatStage::Notified => drop(state.seats.remove(place)),
        _ => {}
    }
}

/// Follows a remote stanza to a session. Returns whether the client may get it.
pub(crate) fn note_received(decision: &mut Decision, from: &Jid, to: &Jid, stanza: &Stanza) -> bool {
    use SeatStage::{Gapless, Joined, Left, Notified, Rejoining};

    let Some(sign) = sign_of(stanza).filter(|_| decision.has(Feature::RemoteRooms)) else { return true };
    let Some(bound) = to.to_full().and_then(|to| decision.state.holder(&to)).cloned() else { return true };
    let Some(state) = bound.state.as_deref() else { return true };
    let session = &bound.session;
    let seated = if stanza.payloads().iter().any(|payload| payload.is("repeats", ns::REPEATS)) { Gapless } else { Joined };

    let Some(seat) = state.seats.iter().find(|seat| is_same_room(&seat.occupant, from)) else {
        let asked = state.directed.iter().rfind(|to| is_occupant_of(to, from));
        match (sign, asked) {
            (Sign::OwnPresence, Some(_)) => record(decision, session, from, seated, 0),
            // The room sends no status 110, or the session has joined below feature level 16.
            (Sign::Talk, Some(asked)) => record(decision, session, asked, Joined, 0),
            _ => {}
        }
        return true;
    };

    let may_change = seat.changes < CHANGES_MAX;
    let changes = seat.changes.saturating_add(1);
    let is_available = matches!(stanza, Stanza::Presence(presence) if presence.kind == PresenceKind::Available);
    match (seat.stage, sign) {
        (Notified | Rejoining, Sign::Talk) => {
            if decision.at.clock >= seat.since.saturating_add(ANSWER_MS_MAX) {
                let mut after = state.clone();
                remove_from_room(decision, session, &mut after, seat);
                decision.change_session(session, |state| *state = after);
            }
            return false;
        }
        // The room's answer to our leave would look like the end of the new join.
        (Notified, _) | (Rejoining, Sign::OwnLeave) => return false,
        // Prosody answers the leave of another device with the same nick by an own presence, which has ended `Rejoining`.
        (_, Sign::OwnLeave) if is_leave_after_gap(stanza) => return false,
        (Rejoining, Sign::Refusal) => record(decision, session, &seat.occupant, Left, changes),
        (Rejoining, _) if is_available && state.directed.contains(from) => record(decision, session, from, seated, changes),
        (Rejoining | Left, Sign::OwnPresence) => record(decision, session, from, seated, changes),
        (Joined, Sign::OwnPresence) if may_change && seat.occupant != *from => record(decision, session, from, seated, changes),
        (Joined, Sign::OwnLeave) if may_change => record(decision, session, &seat.occupant, Left, changes),
        _ => {}
    }
    true
}

fn sign_of(stanza: &Stanza) -> Option<Sign> {
    let presence = match stanza {
        Stanza::Presence(presence) => presence,
        Stanza::Message(message) => return (message.kind == MessageKind::Groupchat).then_some(Sign::Talk),
        Stanza::Iq(_) => return None,
    };

    Some(match presence.kind {
        PresenceKind::Error => Sign::Refusal,
        PresenceKind::Available if has_status(stanza, "110") => Sign::OwnPresence,
        // With status 303, the presence of the new nick follows.
        PresenceKind::Unavailable if has_status(stanza, "110") && !has_status(stanza, "303") => Sign::OwnLeave,
        PresenceKind::Available | PresenceKind::Unavailable => Sign::OtherPresence,
        _ => return None,
    })
}

/// Replaces the record for the room of `occupant`, if there is space. The records of former seats give way.
fn record(decision: &mut Decision, session: &Session, occupant: &Jid, stage: SeatStage, changes: u32) {
    let new = SeatAbroad { occupant: occupant.clone(), stage, since: decision.at.clock, changes };

    decision.change_session(session, |state| {
        state.seats.retain(|seat| !is_same_room(&seat.occupant, occupant));
        state.seats.push(new);

        if bytes(&state.seats) > SEATS_BYTES_MAX {
            state.seats.retain(|seat| seat.stage == SeatStage::Joined);
        }
        if bytes(&state.seats) > SEATS_BYTES_MAX {
            state.seats.pop();
        }
        debug_assert!(bytes(&state.seats) <= SEATS_BYTES_MAX, "the seats fitted before");
    });
}

pub(crate) fn bytes(seats: &[SeatAbroad]) -> usize {
    seats.iter().map(|seat| seat.occupant.as_str().len()).sum()
}

/// Sends the leave and the notice. The caller logs `state` in the same entry, so the leave precedes the client's next join.
fn remove_from_room(decision: &mut Decision, session: &Session, state: &mut SessionState, seat: &SeatAbroad) {
    let leave = unavailable(&session.jid).attribute("id", LEAVE_ID).finish();
    decision.post(&session.jid, [seat.occupant.clone()], &Content::Unavailable(leave));

    if seat.stage != SeatStage::Notified {
        decision.send(from_ref(session), Delivery::Session, &notice(&seat.occupant));
    }

    state.directed.retain(|to| !is_occupant_of(to, &seat.occupant));
    if let Some(kept) = state.seats.iter_mut().find(|kept| kept.occupant == seat.occupant) {
        kept.stage = SeatStage::Notified;
        kept.since = decision.at.clock;
        kept.changes = 0;
    }
}

fn notice(occupant: &Jid) -> Encoded {
    let item = Element::new("item", ns::MUC_USER).with("affiliation", "none").with("role", "none");
    let codes = ["110", "333"].map(|code| Element::new("status", ns::MUC_USER).with("code", code));
    let x = Element::new("x", ns::MUC_USER).with_child(item).with_children(codes);

    let why = Element::new("status", ns::CLIENT).with_text("The connection to the room's server broke; join again");
    unavailable(occupant).element(&why).element(&x).finish()
}

fn unavailable(from: &Jid) -> StanzaWriter {
    StanzaWriter::new(StanzaName::Presence).attribute("from", from.as_str()).attribute("type", "unavailable")
}

pub(crate) fn is_occupant_of(address: &Jid, room: &Jid) -> bool {
    address.resource().is_some() && is_same_room(address, room)
}

fn is_same_room(one: &Jid, other: &Jid) -> bool {
    one.local() == other.local() && is_same_domain(one.domain(), other.domain())
}
