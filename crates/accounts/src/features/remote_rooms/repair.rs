//! The repair of a seat after a gap. The client notices nothing but late lines. Since feature level 21.
//!
//! ```text
//!                                     .- large room --.
//! Waiting -> Ping -+- result -> Features -+-> Join ---+-> Pause -> Members -> Archive -> the held lines and the leaves follow
//!                  `- error --> Discovery -'
//! ```
//!
//! A blind join would recreate a destroyed room. A request that fails for the moment leads back to `Waiting`.

use conclave_xmpp::{Condition, Element, Feature, Iq, IqKind, Jid, Session, Stanza, StanzaError, ns};

use super::cursor::Cursor;
use super::{
    CHANGES_MAX, SeatAbroad, SeatStage, Sign, archive, is_occupant_of, new_seat, notices, own_lines, removal, requests, sign_of,
    views,
};
use crate::remote::has_status;
use crate::sessions::relayed_abroad;
use crate::{Content, Decision};

/// The estimated size of a repair in the log.
pub(super) const BYTES: usize = 64;

/// How long a repair waits for an answer, or for the next line of a page.
const ANSWER_MS_MAX: u64 = 20_000;

/// The pause before a retry is a tenth of the repair's age, within these bounds.
const PAUSE_MS_MIN: u64 = 1000;
const PAUSE_MS_MAX: u64 = 300_000;

/// The longest pause while lines are held.
const HELD_PAUSE_MS_MAX: u64 = 5000;

/// The user hears of no failed request before this time. Most outages are shorter.
const UNTOLD_MS_MAX: u64 = 20_000;

/// Held lines wait no longer for a room that has fallen silent. The lines before them then count as missing.
const HELD_MS_MAX: u64 = 60_000;

/// A repair that has lasted a day ends with status 333.
const AGE_MS_MAX: u64 = 24 * 60 * 60 * 1000;

/// A repair ends without the archive after this many failures at a room that is in reach. Its held lines must not wait longer.
const FAILURES_MAX: u32 = 3;

/// A seat that has lasted this long gets a new budget of changes.
const STABLE_MS: u64 = 60 * 60 * 1000;

/// The progress of a repair. Times are those of the shard clock, in milliseconds.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Repair {
    /// What the home has asked the room.
    pub step: RepairStep,
    /// The unpredictable number in the id of that request.
    pub request: u64,
    /// The epoch of the home that sent it.
    pub epoch: u64,
    /// When the repair began.
    pub began: u64,
    /// When the pause ends, or the request times out.
    pub due: u64,
    /// The requests that have failed since the last progress, although the room was in reach.
    pub failures: u32,
    /// How many pages of the archive the home has asked for.
    pub pages: u32,
    /// How many lines the archive has given.
    pub lines: u32,
    /// The next line from the archive gets a later stamp than this, in microseconds since 1970.
    pub stamp_us: u64,
    /// Whether a live line has come since the last failure or gap.
    pub has_heard_room: bool,
    /// Whether a live line has had to be dropped since the last query of the archive.
    pub has_dropped: bool,
    /// How many of the room's held lines came before the first query. A gap may follow any of these, but none of the others.
    pub early_held: u32,
    /// Whether lines may be missing, whatever the archive gives.
    pub is_incomplete: bool,
    /// Whether the user knows that the room is out of reach.
    pub has_warned: bool,
    /// Whether the room has answered the last ping with a result. Since feature level 22, like the next fields.
    pub has_seat: bool,
    /// Whether the room's last stanza was the own presence of the join.
    pub awaits_subject: bool,
    /// Whether the room has listed all its occupants since the join.
    pub has_whole_list: bool,
    /// Whether an unchanged presence of another occupant has come since the join. Unlike a changed one, it is hardly a live one.
    pub has_relisted: bool,
    /// Whether the room, which has answered the ping, is a bridge.
    pub is_bridge: bool,
    /// Whether the archive has given a subject.
    pub has_read_subject: bool,
    /// How many lists of affiliations the room has given since the join.
    pub lists: u32,
    /// When the home began to hold lines that the user would miss.
    pub held_since: Option<u64>,
}

/// What a repair waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum RepairStep {
    /// Its turn, or the end of a pause.
    #[default]
    Waiting,
    /// Whether the room still has the seat (XEP-0410).
    Ping,
    /// Whether the room, which has the seat, also has an archive.
    Features,
    /// Whether the room, which has lost the seat, still exists.
    Discovery,
    /// The session's own presence.
    Join,
    /// The time that the archive takes to write the last missed line. Since feature level 22.
    Pause,
    /// A list of affiliations, if a member is gone. Since feature level 22.
    Members,
    /// A page of the archive.
    Archive,
}

/// A repair while one rule works on it. Each method that takes `self` logs the outcome.
pub(super) struct Repairing<'a> {
    pub decision: &'a mut Decision,
    pub session: &'a Session,
    /// The seat without its repair.
    pub seat: SeatAbroad,
    pub repair: Repair,
}

impl Repair {
    /// Whether it waits for no answer, and so needs a turn to go on.
    pub(super) fn is_idle(&self) -> bool {
        matches!(self.step, RepairStep::Waiting | RepairStep::Pause)
    }

    /// Whether the join is over, or was left out.
    pub(super) fn is_past_join(&self) -> bool {
        matches!(self.step, RepairStep::Pause | RepairStep::Members | RepairStep::Archive)
    }

    /// Counts the failure of the current request if the room is in reach. Returns whether it is.
    fn count_failure(&mut self) -> bool {
        let has_answered = match self.step {
            RepairStep::Features | RepairStep::Pause | RepairStep::Members | RepairStep::Archive => true,
            RepairStep::Join => self.has_seat,
            RepairStep::Waiting | RepairStep::Ping | RepairStep::Discovery => false,
        };
        let is_in_reach = std::mem::take(&mut self.has_heard_room) || has_answered;

        self.failures += u32::from(is_in_reach);
        is_in_reach
    }
}

/// Begins a repair, or takes it back to its start because an answer may be lost. Returns the seat as it is logged.
pub(super) fn begin(decision: &mut Decision, session: &Session, mut seat: SeatAbroad) -> SeatAbroad {
    let now = decision.at.clock;

    let repair = seat.repair.get_or_insert_with(|| {
        decision.seat_counts.repairs += 1;
        Box::new(Repair { began: now, ..Repair::default() })
    });
    // Gaps that never end must not silence the room.
    repair.count_failure();
    // The join may take a seat that this gap has cost, and the next ping would not show that loss.
    repair.is_incomplete |= repair.is_bridge && repair.step == RepairStep::Join;
    repair.step = RepairStep::Waiting;
    repair.due = now;
    repair.awaits_subject = false;
    repair.has_whole_list = false;

    decision.replace_seat(session, seat.clone());
    seat
}

/// Takes the room's removal of a joined seat. Returns true if a repair hides it from the client.
///
/// A room removes an occupant whose lines have bounced. It should say so with status 333. Without that, a removal counts if no
/// moderator has ordered it, and it names an error or comes during a repair.
pub(super) fn replaces_removal(decision: &mut Decision, session: &Session, seat: &SeatAbroad, removal: &Stanza) -> bool {
    let is_destroyed = removal.payloads().iter().any(|x| x.child("destroy", ns::MUC_USER).is_some());
    let is_ordered = is_destroyed || ["301", "307", "321", "322"].iter().any(|code| has_status(removal, code));
    let follows_bounce = seat.repair.is_some() || names_error(removal);
    let is_technical = has_status(removal, "333") || (follows_bounce && !is_ordered);

    let now = decision.at.clock;
    let changes = if now >= seat.since.saturating_add(STABLE_MS) { 0 } else { seat.changes };
    if !is_technical || changes >= CHANGES_MAX {
        if let Some(repairing) = Repairing::of(decision, session, &seat.occupant) {
            repairing.abandon();
        }
        return false;
    }

    begin(decision, session, SeatAbroad { since: now, changes: changes + 1, ..seat.clone() });
    true
}

/// ejabberd and MongooseIM put the condition of the bounce into the status text, in any language. "gone" would be a mere word.
fn names_error(removal: &Stanza) -> bool {
    let Some(status) = removal.payloads().iter().find(|payload| payload.is("status", ns::CLIENT)) else { return false };

    let text = status.text();
    let mut words = text.split(|letter: char| !letter.is_ascii_lowercase() && letter != '-');
    words.any(|word| word.contains('-') && Condition::parse(word).is_some())
}

impl<'a> Repairing<'a> {
    /// `None` unless the session's seat in `room` is being repaired.
    pub fn of(decision: &'a mut Decision, session: &'a Session, room: &Jid) -> Option<Repairing<'a>> {
        let mut seat = decision.seat(session, room).filter(|seat| seat.repair.is_some())?.clone();
        let repair = *seat.repair.take()?;
        Some(Repairing { decision, session, seat, repair })
    }

    /// Takes a stanza of the room. Returns true if the client must not get it now.
    pub fn takes(mut self, from: &Jid, stanza: &Stanza) -> bool {
        let step = self.repair.step;
        let is_idle = self.repair.is_idle();
        let request = requests::id(self.repair.request);
        let is_awaited = |id: Option<&str>| !is_idle && id == Some(&request);

        if let Some(result) = archive::result_in(stanza).filter(|result| is_awaited(result.attribute("queryid"))) {
            if step == RepairStep::Archive && from.resource().is_none() {
                self.take_result(result);
            }
            return true;
        }

        let is_own = from.is_same(&self.seat.occupant);
        match (stanza, sign_of(stanza)) {
            (Stanza::Iq(iq), _) if !iq.is_request() && is_awaited(iq.head.id.as_deref()) => self.take_answer(iq),
            // The room passes our ping on to the client, which may be asleep.
            (Stanza::Iq(iq), _) if step == RepairStep::Ping && is_own && is_ping(iq) => {
                self.decision.post(&self.session.jid, [from.clone()], &Content::Stanza(iq.result(None)));
            }
            (_, Some(Sign::Talk)) => {
                self.hold(from, stanza);
                self.note_talk();
            }
            (_, Some(Sign::Refusal)) => return self.takes_refusal(stanza),
            (Stanza::Presence(presence), Some(Sign::OwnPresence | Sign::OtherPresence)) => {
                return self.takes_presence(from, stanza, presence);
            }
            _ => return false,
        }
        true
    }

    fn takes_refusal(self, refusal: &Stanza) -> bool {
        let id = refusal.head().id.as_deref();
        let has_our_id = id == Some(&requests::id(self.repair.request));

        // Prosody answers so if a client without a seat changes its presence.
        if !has_our_id && condition_in(refusal.payloads()) == Some(Condition::ItemNotFound) {
            return true;
        }
        // biboumi's refusals can lack the id.
        if self.repair.step != RepairStep::Join || !(has_our_id || id.is_none()) {
            return false;
        }

        if is_temporary(refusal.payloads()) {
            self.retry();
        } else {
            self.take_refused_join();
        }
        true
    }

    /// Acts on the end of the pause, or on the timeout of the request.
    pub fn take_turn(self) {
        if self.age() >= AGE_MS_MAX {
            self.give_up();
        } else if self.repair.step == RepairStep::Pause {
            self.ask_members();
        } else if self.repair.step == RepairStep::Members {
            self.ask_archive();
        } else if self.repair.step == RepairStep::Join && self.repair.has_seat {
            self.take_unanswered_join();
        } else if self.repair.step != RepairStep::Waiting {
            self.retry();
        } else if self.has_failed_too_often() {
            self.finish_incomplete();
        } else {
            self.ask(RepairStep::Ping);
        }
    }

    fn take_answer(mut self, answer: &Iq) {
        let is_result = answer.kind == IqKind::Result;
        let condition = condition_in(&answer.payloads);
        if self.repair.step == RepairStep::Ping {
            self.repair.has_seat = is_result && self.decision.has(Feature::RoomViews);
        }

        match self.repair.step {
            RepairStep::Ping if is_result => self.ask(RepairStep::Features),
            // biboumi says so of a seat that it has lost.
            RepairStep::Ping if condition == Some(Condition::RemoteServerNotFound) => self.ask(RepairStep::Discovery),
            RepairStep::Members => self.take_list(answer),
            _ if is_temporary(&answer.payloads) => self.retry(),
            RepairStep::Ping => self.ask(RepairStep::Discovery),
            RepairStep::Features => {
                self.repair.is_bridge = self.repair.has_seat && answer.payload().is_some_and(is_bridge);
                self.note_features(answer.payload());
                if self.has_list() { self.join_room() } else { self.pause() }
            }
            RepairStep::Discovery if matches!(condition, Some(Condition::ItemNotFound | Condition::Gone)) => self.give_up(),
            RepairStep::Discovery => {
                // A bridge hears nothing of the other network while it has no occupant, so its archive has the same gap.
                self.repair.is_incomplete |= answer.payload().is_some_and(is_bridge);
                self.note_features(answer.payload());
                self.join_room();
            }
            RepairStep::Archive if is_result => self.take_end_of_page(answer),
            RepairStep::Archive => self.take_refusal(condition),
            RepairStep::Waiting | RepairStep::Join | RepairStep::Pause => {}
        }
    }

    /// A room that talks is in reach again, so a long pause ends.
    fn note_talk(mut self) {
        self.repair.has_heard_room = true;
        if self.repair.held_since.is_none() && self.decision.has(Feature::RoomViews) && self.holds_news() {
            self.repair.held_since = Some(self.decision.at.clock);
        }

        if self.repair.step == RepairStep::Waiting {
            self.repair.due = self.repair.due.min(self.decision.at.clock + PAUSE_MS_MIN);
        }
        self.save();
    }

    pub fn ask(mut self, step: RepairStep) {
        // The user has blocked the room, and so has left it.
        if !self.has_joined() {
            own_lines::return_refused(self.decision, self.session, &self.seat);
            let left = new_seat(self.decision, &self.seat.occupant, SeatStage::Left);
            return self.decision.replace_seat(self.session, left);
        }

        self.repair.step = step;
        self.repair.request = self.decision.random();
        self.repair.epoch = self.decision.at.serial.epoch;
        self.await_answer();

        self.send_request();
        if matches!(step, RepairStep::Join | RepairStep::Features) {
            own_lines::send_refused(self.decision, self.session, &mut self.seat);
        }
        self.save();
    }

    pub fn await_answer(&mut self) {
        self.repair.due = self.decision.at.clock + ANSWER_MS_MAX;
    }

    /// The request has failed for the moment.
    pub fn retry(mut self) {
        let is_in_reach = self.repair.count_failure();
        if is_in_reach && self.has_failed_too_often() {
            return self.finish_incomplete();
        }

        if !is_in_reach && !self.repair.has_warned && self.age() >= UNTOLD_MS_MAX {
            self.repair.has_warned = true;
            self.tell_of_outage();
        }

        // The repair goes on, because the seat may be lost.
        let now = self.decision.at.clock;
        self.repair.held_since = self.repair.held_since.filter(|_| self.holds_news());
        if !is_in_reach && self.repair.held_since.is_some_and(|since| now >= since + HELD_MS_MAX) {
            self.skip_gap();
        }

        let pause_max = if self.repair.held_since.is_some() { HELD_PAUSE_MS_MAX } else { PAUSE_MS_MAX };
        self.repair.step = RepairStep::Waiting;
        self.repair.due = now + (self.age() / 10).clamp(PAUSE_MS_MIN, pause_max);
        self.save();
    }

    /// Ends the repair, and sends the held lines.
    pub fn finish(mut self) {
        self.tell_of_losses();
        self.release_all();
        self.tell_of_leaves();
        own_lines::send_refused(self.decision, self.session, &mut self.seat);
        self.decision.replace_seat(self.session, self.seat);
    }

    /// Ends the repair without the rest of the gap. A later repair must not fetch that rest, which would be out of order then.
    pub fn finish_incomplete(mut self) {
        self.repair.is_incomplete = true;
        self.seat.cursor = Some(Cursor::at(self.decision.at.now));
        self.finish();
    }

    /// Gives up the lines before the held ones, and sends these.
    fn skip_gap(&mut self) {
        notices::tell_of_missing_lines(self.decision, self.session, &self.seat);
        self.repair.is_incomplete = false;
        self.repair.held_since = None;

        self.seat.cursor = Some(Cursor::at(self.decision.at.now));
        self.release_all();
    }

    /// Ends the repair of a seat that is lost. The client still gets the lines that have come.
    fn abandon(mut self) {
        if !self.held_lines().is_empty() {
            self.skip_gap();
        }

        own_lines::send_refused(self.decision, self.session, &mut self.seat);
        self.decision.replace_seat(self.session, self.seat);
    }

    pub fn give_up(self) {
        let Repairing { decision, session, seat, repair } = self;

        Repairing { decision: &mut *decision, session, seat: seat.clone(), repair }.abandon();
        removal::remove(decision, session, &seat);
    }

    pub fn save(self) {
        self.decision.replace_seat(self.session, SeatAbroad { repair: Some(Box::new(self.repair)), ..self.seat });
    }

    /// Sends a stanza of the room to the client, unless the user blocks its author. A subject can come with the join and from the
    /// archive, and passes only if it is new.
    pub fn deliver(&mut self, from: &Jid, line: &Stanza) {
        let is_known = self.view().is_some_and(|view| view.has(from, line));
        views::note_shown(self.decision, self.session, from, line);

        if !is_known {
            self.send_to_client(from, line);
        }
    }

    pub fn send_to_client(&mut self, from: &Jid, line: &Stanza) {
        let encoded = relayed_abroad(from, line, &*self.decision.at.directory);
        // An error is for a room that the session has left, and such a room needs none.
        let _ = self.decision.deliver_to_session(from, &self.session.jid, line, &encoded);
    }

    pub fn cursor_id(&self) -> Option<&str> {
        self.seat.cursor.as_ref()?.id.as_deref()
    }

    fn has_joined(&self) -> bool {
        let is_seat = |to: &Jid| is_occupant_of(to, &self.seat.occupant);
        self.decision.state.get(self.session).is_some_and(|bound| bound.is(|state| state.directed.iter().any(is_seat)))
    }

    fn has_failed_too_often(&self) -> bool {
        self.repair.failures >= FAILURES_MAX && self.age() >= UNTOLD_MS_MAX
    }

    fn age(&self) -> u64 {
        self.decision.at.clock.saturating_sub(self.repair.began)
    }
}

fn error_in(payloads: &[Element]) -> Option<&Element> {
    payloads.iter().find(|payload| payload.is("error", ns::CLIENT))
}

pub(super) fn condition_in(payloads: &[Element]) -> Option<Condition> {
    error_in(payloads).map(StanzaError::condition_of)
}

/// Whether an error says that the remote is away or busy.
fn is_temporary(payloads: &[Element]) -> bool {
    use Condition::{InternalServerError, RemoteServerNotFound, RemoteServerTimeout};

    error_in(payloads).is_some_and(|error| {
        let is_away =
            matches!(StanzaError::condition_of(error), RemoteServerNotFound | RemoteServerTimeout | InternalServerError);
        is_away || error.attribute("type") == Some("wait")
    })
}

fn is_ping(iq: &Iq) -> bool {
    iq.kind == IqKind::Get && iq.payload().is_some_and(|payload| payload.is("ping", ns::PING))
}

/// A room of XMPP itself has the identity `conference` with the type `text` (XEP-0045 §6.4).
fn is_bridge(info: &Element) -> bool {
    info.children().any(|identity| identity.is("identity", ns::DISCO_INFO) && identity.attribute("type") != Some("text"))
}
