//! The questions that a home has for the backend: their limits, their turns and their timeouts. The requests themselves wait in
//! `lookups`. Nothing here is logged: after a failover the edges retry, and the next home asks again.

use std::collections::{BTreeMap, BTreeSet};

use conclave_muc::consent::{Assignment, Guard, NoVerdict, Question, Requested, Verdict};
use conclave_muc::{ClockTime, Context};
use conclave_xmpp::{BareJid, Session, StanzaError};

use super::context::HomeContext;
use super::{IN_FLIGHT_MAX, Job, Parts};
use crate::planted::{self, Bug};

/// How long after its arrival a request may wait for a verdict, in milliseconds. It is also the node's timeout of a question.
pub const VERDICT_MS_MAX: u64 = 2_000;

/// The same for a sent question whose verdict may be waived. Only the node's timeout waives it: if the time in the queue counted, a
/// flood would get messages past a sound backend. This covers both times, and ends before the edge gives up.
const WAIVER_MS_MAX: u64 = 2 * VERDICT_MS_MAX + 200;

/// How many sessions may wait for verdicts. Each takes a place of the home, and unguarded rooms keep the other half.
const SESSIONS_MAX: usize = IN_FLIGHT_MAX / 2;

/// How many of those may belong to one account, whose joins no rate limit of a room counts.
const ACCOUNT_SESSIONS_MAX: usize = 8;

/// How many questions the backend gets from one home at a time. Each may need a connection.
const OPEN_MAX: usize = 64;

/// A question for the home's node to send.
#[derive(Clone, PartialEq, Debug)]
pub struct Consulting {
    /// Comes back with the verdict.
    pub id: QuestionId,
    /// What to ask the backend.
    pub question: Question,
}

/// Ties a verdict to one question of one activation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct QuestionId {
    epoch: Option<u64>,
    number: u64,
    session: u64,
}

#[derive(Debug, Default)]
pub(super) struct Consultations {
    /// By session id.
    waiting: BTreeMap<u64, Waiting>,
    /// The questions that wait for their turn, by room and number.
    unsent: BTreeMap<(BareJid, u64), Box<Consulting>>,
    /// The room that had the last turn.
    last_room: Option<BareJid>,
    /// The questions that the node has not ended, even if their requests no longer wait.
    open: BTreeSet<QuestionId>,
    next_number: u64,
    /// The shard clock at the last verdict or tick.
    now: ClockTime,
}

#[derive(Debug)]
struct Waiting {
    id: QuestionId,
    account: BareJid,
    room: BareJid,
    arrived: ClockTime,
    is_message: bool,
    creates_room: bool,
}

impl Consultations {
    /// Queues the question of a session's request, or returns the error for that request.
    pub fn add(
        &mut self,
        question: Question,
        session: &Session,
        epoch: Option<u64>,
        arrived: ClockTime,
    ) -> Result<(), StanzaError> {
        debug_assert!(!self.has(session.id), "a session waits for two verdicts");
        if self.now >= arrived.plus(VERDICT_MS_MAX) {
            return Err(unanswered());
        }

        let account = session.jid.to_bare();
        let of_account = self.waiting.values().filter(|waiting| waiting.account == account);
        if self.waiting.len() >= SESSIONS_MAX || of_account.count() >= ACCOUNT_SESSIONS_MAX {
            return Err(StanzaError::wait("too many requests wait for approval; try again in a moment"));
        }

        let id = QuestionId { epoch, number: self.next_number, session: session.id };
        self.next_number += 1;

        let room = question.room.clone();
        let is_message = matches!(question.requested, Requested::Message { .. });
        let creates_room = question.creates_room();
        self.unsent.insert((room.clone(), id.number), Box::new(Consulting { id, question }));
        self.waiting.insert(session.id, Waiting { id, account, room, arrived, is_message, creates_room });
        Ok(())
    }

    /// Whether a session waits for a verdict.
    pub fn has(&self, session: u64) -> bool {
        self.waiting.contains_key(&session)
    }

    pub fn remove(&mut self, session: u64) {
        if let Some(Waiting { room, id, .. }) = self.waiting.remove(&session) {
            self.unsent.remove(&(room, id.number));
        }
        debug_assert!(self.unsent.len() <= self.waiting.len(), "a question outlives its request");
    }

    /// Opens the oldest question of the next room, if there is a place for it.
    fn open_next(&mut self) -> Option<Box<Consulting>> {
        let first = self.unsent.keys().next().filter(|_| self.open.len() < OPEN_MAX)?;
        let later = self.last_room.take().and_then(|room| self.unsent.range((room, u64::MAX)..).next());
        let key = later.map_or(first, |(key, _)| key).clone();

        let consulting = self.unsent.remove(&key)?;
        self.last_room = Some(key.0);
        self.open.insert(consulting.id);
        Some(consulting)
    }

    fn may_waive(&self, waiting: &Waiting, context: &Context) -> bool {
        context.service.waives_verdicts && waiting.is_message && self.open.contains(&waiting.id)
    }

    fn is_late(&self, waiting: &Waiting, context: &Context) -> bool {
        let timeout = if self.may_waive(waiting, context) { WAIVER_MS_MAX } else { VERDICT_MS_MAX };
        self.now >= waiting.arrived.plus(timeout)
    }
}

impl HomeContext<'_> {
    /// What `room` guards at the place of the next entry.
    pub fn guard(&self, room: &BareJid) -> Guard {
        let settings = self.backend_settings();
        Guard { joins: settings.guarded_joins.covers(room), messages: settings.guarded_messages.covers(room), ..Guard::default() }
    }

    /// Call this at the end of each event that decides requests, so that no question waits for a tick.
    pub fn send_questions(&mut self) {
        while let Some(consulting) = self.shared.consultations.open_next() {
            self.start_job(Job::Consult(consulting));
        }
    }

    /// What the end of a question means for its request; `None` if that no longer waits.
    fn conclude(
        &mut self,
        id: QuestionId,
        answer: Result<Verdict, NoVerdict>,
        context: &Context,
    ) -> Option<Result<Verdict, NoVerdict>> {
        let consultations = &self.shared.consultations;
        let waiting = consultations.waiting.get(&id.session).filter(|waiting| waiting.id == id)?;
        if consultations.is_late(waiting, context) {
            return Some(timed_out());
        }

        if answer == Err(NoVerdict::Failed) && consultations.may_waive(waiting, context) {
            self.shared.refused.waived += 1;
            return Some(Ok(Verdict::Allow(Assignment::default())));
        }
        Some(answer.map(|verdict| verdict.covering_creation(waiting.creates_room)))
    }
}

impl Parts {
    /// Decides the request that waited for the question `id`.
    pub fn consulted(&mut self, home: &mut HomeContext, id: QuestionId, answer: Result<Verdict, NoVerdict>, context: &Context) {
        home.shared.consultations.now = context.clock;
        let concluded = home.conclude(id, answer, context);
        home.shared.consultations.open.remove(&id);

        if let Some(verdict) = concluded {
            self.go_on_after_question(home, id.session, verdict, context);
        }
    }

    /// Refuses the requests that have waited too long for their verdicts.
    pub fn expire_questions(&mut self, home: &mut HomeContext, context: &Context) {
        home.shared.consultations.now = context.clock;
        let consultations = &home.shared.consultations;
        let late = consultations.waiting.values().filter(|waiting| consultations.is_late(waiting, context));

        for id in late.map(|waiting| waiting.id).collect::<Vec<_>>() {
            if let Some(verdict) = home.conclude(id, Err(NoVerdict::NotAsked), context) {
                self.go_on_after_question(home, id.session, verdict, context);
            }
        }
    }
}

/// The error for a request that has got no verdict.
pub(super) fn unanswered() -> StanzaError {
    StanzaError::wait("the room could not get approval for this request; try again in a moment")
}

fn timed_out() -> Result<Verdict, NoVerdict> {
    if planted::is(Bug::AllowedAfterTimeout) { Ok(Verdict::Allow(Assignment::default())) } else { Err(NoVerdict::Failed) }
}
