//! The seats of sessions in the rooms of other servers and components. Since feature level 16.
//!
//! If stanzas of a room may be lost, the home repairs the seat (`repair`), because few clients rejoin by themselves. Where it
//! cannot, it removes the session from the room (`removal`).

mod archive;
mod change;
mod cursor;
mod held_lines;
mod members;
mod notices;
mod own_lines;
mod rejoin;
mod removal;
mod repair;
mod requests;
mod timers;
pub(crate) mod views;
pub(crate) mod whispers;

use std::fmt;
use std::sync::Arc;

use conclave_xmpp::jid::is_same_domain;
use conclave_xmpp::{BareJid, Element, Jid, MessageKind, Presence, PresenceKind, Session, Stanza, ns};

use crate::remote::has_status;
use crate::{Decision, SessionState};
pub use change::SeatChange;
pub use cursor::{Cursor, moves_cursor};
pub use held_lines::HeldMessage;
pub use own_lines::OwnMessage;
pub(crate) use own_lines::{note_join_or_leave, note_said, return_refused};
pub use removal::is_leave_after_gap;
use removal::remove_from_room;
use repair::Repairing;
pub use repair::{Repair, RepairStep};
pub use views::{KnownOccupant, OwnPresence, RoomView, ViewChange};

/// The addresses and passwords of a session's seats together. Its directed presences to remote rooms have the same limit.
const SEATS_BYTES_MAX: usize = 64 * 1024;

/// With a cursor and a repair for each of this many seats, the session's state still fits into a log entry.
const SEATS_MAX: usize = 1500;

/// A seat keeps no longer password. Its repair then fails if it needs a join.
const PASSWORD_BYTES_MAX: usize = 1024;

/// How often a room may change a seat after the client's join or change of nick. Each change logs the session's whole state.
const CHANGES_MAX: u32 = 8;

/// A seat without repairs gets the notice of missing lines at most this often.
const NOTICE_EVERY_MS: u64 = 60_000;

/// A session's seat in a remote room.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SeatAbroad {
    /// The room and the nick.
    pub occupant: Jid,
    /// What the client believes.
    pub stage: SeatStage,
    /// The shard clock when the stage began, in milliseconds.
    pub since: u64,
    /// How often the room, or a notice of missing lines, has changed this record.
    pub changes: u32,
    /// The password of the client's join. Since feature level 21.
    pub password: Option<RoomPassword>,
    /// How far the client has read. Only a seat that is `Joined` has one. Since feature level 21.
    pub cursor: Option<Cursor>,
    /// The repair in progress. Only a seat that is `Joined` has one. Since feature level 21.
    pub repair: Option<Box<Repair>>,
    /// The user's lines that the room has not reflected yet, oldest first. Since feature level 21.
    pub own_lines: Vec<OwnMessage>,
    /// Whether the user knows that the client's list of occupants may be stale. Since feature level 22.
    pub has_stale_list: bool,
}

/// What a client believes of its seat.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SeatStage {
    /// The client has sent a join with a password. Other joins have no record yet. Since feature level 21.
    Joining,
    /// The room has confirmed the join.
    Joined,
    /// The same, and its server repeats what a broken stream has lost. The seat needs no repairs.
    Gapless,
    /// The room has removed or refused the session.
    Left,
    /// The client has got the notice of a gap.
    Notified,
    /// The client has sent a join after the notice.
    Rejoining,
}

/// The password of a remote room. `Debug` hides it.
#[derive(Clone, PartialEq, Eq)]
pub struct RoomPassword(pub Arc<str>);

impl fmt::Debug for RoomPassword {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RoomPassword(..)")
    }
}

/// What a decision has done to seats, for the metrics.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct SeatCounts {
    /// Repairs that have begun.
    pub repairs: u64,
    /// Repairs after which the user was told that messages may be missing.
    pub incomplete_repairs: u64,
    /// Notices with status 333.
    pub removals: u64,
}

impl std::ops::AddAssign for SeatCounts {
    fn add_assign(&mut self, other: SeatCounts) {
        self.repairs += other.repairs;
        self.incomplete_repairs += other.incomplete_repairs;
        self.removals += other.removals;
    }
}

/// Stanzas of a remote may be lost.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Gap {
    /// `None` stands for all domains.
    pub domain: Option<BareJid>,
    /// How long ago the gateway noticed it.
    pub age_ms: u64,
    /// Whether the gateway has refused lines, which no remote repeats. Since feature level 21.
    pub is_refusal: bool,
}

impl Gap {
    fn concerns(&self, seat: &SeatAbroad, now: u64) -> bool {
        let is_at_risk = match seat.stage {
            SeatStage::Joined => seat.repair.as_ref().is_none_or(|repair| repair.step != RepairStep::Waiting),
            // The room's answer may be lost. A later join follows the notice of this very gap.
            SeatStage::Rejoining => seat.since.saturating_add(self.age_ms) < now,
            SeatStage::Gapless => self.is_refusal && (seat.changes == 0 || now >= seat.since.saturating_add(NOTICE_EVERY_MS)),
            SeatStage::Joining | SeatStage::Left | SeatStage::Notified => false,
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

/// Takes a stanza of a server that repeats unacknowledged stanzas. A room's presence gets a mark, by which the gateway and the
/// account's home know that its seat needs no repairs.
pub fn mark_gapless(stanza: &mut Stanza) {
    if (sign_of(stanza) == Some(Sign::OwnPresence) || lists_occupant(stanza))
        && let Stanza::Presence(presence) = stanza
    {
        presence.payloads.push(Element::new("repeats", ns::REPEATS));
    }
}

/// Whether this is the presence of another occupant, for a seat that can be repaired. If one is lost, the repair would take that
/// occupant for gone.
pub fn lists_occupant(stanza: &Stanza) -> bool {
    let has = |name, namespace| stanza.payloads().iter().any(|payload| payload.is(name, namespace));
    sign_of(stanza) == Some(Sign::OtherPresence) && has("x", ns::MUC_USER) && !has("repeats", ns::REPEATS)
}

impl Decision {
    /// Begins repairs or gives notices, until the steps weigh `weight_max`. Returns the number of those seats.
    pub fn note_gap(&mut self, gap: &Gap, weight_max: usize) -> u32 {
        let now = self.at.clock;
        let is_due = |seat: &SeatAbroad| gap.concerns(seat, now);

        let mut count = 0;
        let before = self.state.clone();
        for bound in before.iter() {
            let Some(state) = bound.state.as_ref().filter(|state| state.seats.iter().any(is_due)) else { continue };
            let mut after = SessionState::clone(state);

            for (place, seat) in state.seats.iter().enumerate().filter(|(_, seat)| is_due(seat)) {
                if seat.stage == SeatStage::Joined && place < SEATS_MAX {
                    after.seats[place] = repair::begin(self, &bound.session, seat.clone());
                } else if seat.stage == SeatStage::Gapless {
                    notices::tell_of_missing_lines(self, &bound.session, seat);
                    let told = SeatAbroad { since: now, changes: seat.changes.max(1), ..seat.clone() };
                    after.seats.iter_mut().filter(|other| *other == seat).for_each(|other| *other = told.clone());
                } else {
                    remove_from_room(self, &bound.session, &mut after, seat);
                }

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

    fn seat(&self, session: &Session, room: &Jid) -> Option<&SeatAbroad> {
        self.state.get(session)?.state.as_deref()?.seat(room)
    }
}

impl SessionState {
    fn seat(&self, room: &Jid) -> Option<&SeatAbroad> {
        self.seats.iter().find(|seat| is_same_room(&seat.occupant, room))
    }

    /// The session's own address in a room, while its client believes that it is there.
    fn occupant_in(&self, room: &Jid) -> Option<&Jid> {
        self.seat(room).filter(|seat| matches!(seat.stage, SeatStage::Joined | SeatStage::Gapless)).map(|seat| &seat.occupant)
    }

    fn forget_seat(&mut self, room: &Jid) {
        self.seats.retain(|seat| !is_same_room(&seat.occupant, room));
        self.held_lines.retain(|line| !line.is_of(room));
        self.forget_view(room);
    }

    fn forget_view(&mut self, room: &Jid) {
        self.views.retain(|view| !is_same_room(&view.room, room));
    }
}

impl SeatAbroad {
    /// The part of its size that counts against [`SEATS_BYTES_MAX`].
    fn limited_bytes(&self) -> usize {
        self.occupant.as_str().len() + self.password.as_ref().map_or(0, |password| password.0.len())
    }

    /// The estimated size in the log.
    pub(crate) fn bytes(&self) -> usize {
        let cursor = self.cursor.as_ref().map_or(0, Cursor::bytes);
        let repair = self.repair.as_ref().map_or(0, |_| repair::BYTES);
        let own_lines: usize = self.own_lines.iter().map(OwnMessage::bytes).sum();

        self.limited_bytes() + cursor + repair + own_lines
    }
}

/// Follows a session's directed presence, before it enters [`SessionState::directed`].
pub(crate) fn note_sent(decision: &mut Decision, session: &Session, to: &Jid, sent: &Presence) {
    let now = decision.at.clock;
    let join = sent.payloads.iter().find(|payload| payload.is("x", ns::MUC));

    decision.change_session(session, |state| follow_client(state, to, sent.kind, join.is_some(), now));

    let is_remote_join = sent.kind == PresenceKind::Available && to.resource().is_some() && decision.at.directory.is_remote(to);
    let password = join.and_then(|join| join.child("password", ns::MUC)).map(Element::text);
    let Some(password) = password.filter(|password| (1..=PASSWORD_BYTES_MAX).contains(&password.len())) else { return };
    if !is_remote_join {
        return;
    }

    let known = decision.seat(session, to).cloned();
    let seat = known.unwrap_or_else(|| new_seat(decision, to, SeatStage::Joining));
    store(decision, session, SeatAbroad { password: Some(RoomPassword(password.into())), ..seat });
}

fn follow_client(state: &mut SessionState, to: &Jid, kind: PresenceKind, is_join: bool, now: u64) {
    let Some(seat) = state.seats.iter_mut().find(|seat| is_same_room(&seat.occupant, to)) else { return };

    match (kind, seat.stage) {
        (PresenceKind::Available, _) if to.resource().is_none() => {}
        (PresenceKind::Available, SeatStage::Notified | SeatStage::Rejoining) => {
            seat.stage = SeatStage::Rejoining;
            seat.since = now;
        }
        // A join catches up by itself, so it ends a repair, and no notice may undo it. The room's answer brings the record back.
        (PresenceKind::Available, _) if is_join => state.forget_seat(to),
        (PresenceKind::Available, _) if !state.directed.contains(to) => seat.changes = 0,
        (PresenceKind::Unavailable, stage) if stage != SeatStage::Notified => state.forget_seat(to),
        _ => {}
    }
}

/// Follows a remote stanza to a session. Returns whether the client may get it.
pub(crate) fn note_received(decision: &mut Decision, from: &Jid, to: &Jid, stanza: &Stanza) -> bool {
    let session = to.to_full().and_then(|to| decision.state.holder(&to)).map(|bound| bound.session.clone());
    let Some(session) = session else { return true };

    if own_lines::takes_answer(decision, &session, from, stanza) {
        return false;
    }
    if Repairing::of(decision, &session, from).is_some_and(|repairing| repairing.takes(from, stanza)) {
        return false;
    }
    if requests::is_late_answer(stanza) {
        return false;
    }

    if let Stanza::Message(message) = stanza {
        whispers::note_talk(decision, &session, from, message);
    }

    let Some(sign) = sign_of(stanza) else { return true };
    let is_shown = follow_room(decision, &session, from, stanza, sign);
    if is_shown && sign == Sign::Talk {
        cursor::advance(decision, &session, from, stanza);
    }
    if is_shown {
        views::note_shown(decision, &session, from, stanza);
    }
    is_shown
}

/// Returns whether the client may get the stanza.
fn follow_room(decision: &mut Decision, session: &Session, from: &Jid, stanza: &Stanza, sign: Sign) -> bool {
    use SeatStage::{Gapless, Joined, Joining, Left, Notified, Rejoining};

    let Some(state) = decision.state.get(session).and_then(|bound| bound.state.clone()) else { return true };
    let seated = if stanza.payloads().iter().any(|payload| payload.is("repeats", ns::REPEATS)) { Gapless } else { Joined };

    let Some(seat) = state.seat(from).filter(|seat| seat.stage != Joining) else {
        let asked = state.directed.iter().rfind(|to| is_occupant_of(to, from));
        match (sign, asked) {
            (Sign::OwnPresence, Some(_)) => record(decision, session, from, seated, 0),
            // The room sends no status 110, or the session has joined before feature level 16.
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
            removal::repeat_if_missed(decision, session, seat);
            return false;
        }
        // The room's answer to our leave would look like the end of the new join.
        (Notified, _) | (Rejoining, Sign::OwnLeave) => return false,
        // Prosody answers the leave of another device with the same nick by an own presence, which has ended `Rejoining`.
        (_, Sign::OwnLeave) if is_leave_after_gap(stanza) => return false,
        (Rejoining, Sign::Refusal) => record(decision, session, &seat.occupant, Left, changes),
        (Rejoining, _) if is_available && state.directed.contains(from) => record(decision, session, from, seated, changes),
        (Rejoining, Sign::OwnPresence) => record(decision, session, from, seated, changes),
        (Left, Sign::OwnPresence) if may_change => record(decision, session, from, seated, changes),
        (Joined, Sign::OwnPresence) if may_change && seat.occupant != *from => record(decision, session, from, Joined, changes),
        (Joined, Sign::OwnLeave) if repair::replaces_removal(decision, session, seat, stanza) => return false,
        // No limit applies, because a later repair must not undo a kick.
        (Joined, Sign::OwnLeave) => record(decision, session, &seat.occupant, Left, changes),
        // A user who is out needs no notice of missing lines.
        (Gapless, Sign::OwnLeave) => record(decision, session, &seat.occupant, Left, changes),
        _ => {}
    }
    true
}

fn is_line(stanza: &Stanza) -> bool {
    sign_of(stanza) == Some(Sign::Talk)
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

fn new_seat(decision: &Decision, occupant: &Jid, stage: SeatStage) -> SeatAbroad {
    let cursor = (stage == SeatStage::Joined).then(|| Cursor::at(decision.at.now));
    SeatAbroad {
        occupant: occupant.clone(),
        stage,
        since: decision.at.clock,
        changes: 0,
        password: None,
        cursor,
        repair: None,
        own_lines: Vec::new(),
        has_stale_list: false,
    }
}

/// Records what the room has said of the seat.
fn record(decision: &mut Decision, session: &Session, occupant: &Jid, stage: SeatStage, changes: u32) {
    let mut seat = SeatAbroad { changes, ..new_seat(decision, occupant, stage) };

    if let Some(former) = decision.seat(session, occupant).cloned() {
        seat.password = former.password;
        if former.stage == stage {
            seat.cursor = former.cursor;
            seat.repair = former.repair;
            seat.own_lines = former.own_lines;
            seat.has_stale_list = former.has_stale_list;
        }
    }
    store(decision, session, seat);
}

/// Replaces the record for the room of `seat`, if there is space. The records of former seats give way.
fn store(decision: &mut Decision, session: &Session, seat: SeatAbroad) {
    let room = seat.occupant.clone();
    let fits = |seats: &[SeatAbroad]| {
        seats.len() <= SEATS_MAX && seats.iter().map(SeatAbroad::limited_bytes).sum::<usize>() <= SEATS_BYTES_MAX
    };

    decision.change_session(session, |state| {
        if matches!(seat.stage, SeatStage::Gapless | SeatStage::Left) {
            state.forget_view(&room);
        }
        state.seats.retain(|other| !is_same_room(&other.occupant, &room));
        state.seats.push(seat);

        if !fits(&state.seats) {
            state.seats.retain(|seat| seat.stage == SeatStage::Joined);
        }
        if !fits(&state.seats) {
            state.forget_seat(&room);
        }
    });
}

pub(crate) fn is_occupant_of(address: &Jid, room: &Jid) -> bool {
    address.resource().is_some() && is_same_room(address, room)
}

fn is_same_room(one: &Jid, other: &Jid) -> bool {
    one.local() == other.local() && is_same_domain(one.domain(), other.domain())
}
