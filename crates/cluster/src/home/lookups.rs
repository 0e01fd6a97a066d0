//! Requests that wait for the home's node. A retraction waits for the message and its corrections from the archive, the creation
//! of a room for the count of all rooms, and a guarded request for the backend's verdict. Other sessions are not delayed.
//!
//! The same session's later requests queue behind, also those to other rooms: the detection of late retries needs each session's
//! requests in the log in their order.

use std::collections::BTreeMap;

use conclave_meta::Incarnation;
use conclave_muc::Context;
use conclave_muc::archive::{LookedUp, Lookup};
use conclave_muc::consent::{NoVerdict, Question, Verdict};
use conclave_xmpp::{BareJid, StanzaError};

use super::answers::Asking;
use super::barrier::Unlogged;
use super::context::HomeContext;
use super::rooms::trashed_messages::trashed_target;
use super::{Job, Parts};
use crate::delivery::request::{Request, RequestKind};
use crate::room_quota::{Claim, CountQuery, ReplicaCount, RoomCount};
use crate::shard::Shard;

/// The timeout of a retraction's archive lookup, in milliseconds. When it expires, the room looks for the message only in its
/// recent history. The edge's request timeout is longer, so the sender gets the room's own answer.
const LOOKUP_MS_MAX: u64 = 3_000;

/// An archive search for a retraction. It finds the retracted message and its corrections. The home's node runs the search.
#[derive(Clone, PartialEq, Debug)]
pub struct LookingUp {
    /// Identifies the message to find in the archive.
    pub lookup: Box<Lookup>,
    session: u64,
    number: u64,
    /// The id of the room, if it is in the trash.
    trashed: Option<u64>,
}

/// A count of rooms, for which a creation waits.
#[derive(Clone, PartialEq, Debug)]
pub struct Counting {
    /// The question for the other nodes.
    pub query: CountQuery,
    session: u64,
}

/// What a request has waited for.
#[derive(Default)]
pub(super) struct Found {
    pub revisions: Option<LookedUp>,
    pub counted: Option<(RoomCount, Claim)>,
    pub verdict: Option<Result<Verdict, NoVerdict>>,
}

/// Queues of requests, by session id. Each queue begins with the request that waits.
#[derive(Debug, Default)]
pub(super) struct Lookups(BTreeMap<u64, Vec<Held>>);

#[derive(Debug)]
struct Held {
    from: Incarnation,
    request: Request,
    context: Context,
    /// The start of the archive lookup's timeout, in monotonic milliseconds. `None` until a tick finds this request in the queue.
    since: Option<u64>,
    /// `Some` if the request waits for a count of rooms.
    claim: Option<Claim>,
    /// The yes of a request that went on to wait for the archive or for a count.
    verdict: Option<Verdict>,
}

impl Held {
    fn new(from: Incarnation, request: &Request, context: &Context) -> Held {
        Held { from, request: request.clone(), context: context.clone(), since: None, claim: None, verdict: None }
    }
}

impl Lookups {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Keeps the verdict of the request that was just decided, if that waits again.
    pub fn keep_verdict(&mut self, session: u64, verdict: Verdict) {
        if let Some(first) = self.0.get_mut(&session).and_then(|held| held.first_mut()) {
            first.verdict = Some(verdict);
        }
    }

    /// The session in whose queue a request must wait. `EdgeEnds` concerns all sessions of an edge.
    fn ahead_of(&self, from: Incarnation, request: &Request) -> Option<u64> {
        let queue = match request.kind {
            RequestKind::EdgeEnds => self.0.iter().find(|(_, held)| held.iter().any(|held| held.from == from)),
            _ => self.0.get_key_value(&request.session.id),
        };
        queue.map(|(session, _)| *session)
    }
}

impl HomeContext<'_> {
    /// Schedules the archive lookup for a retraction. The lookup runs after all earlier proposals have committed, because one of
    /// them may be a correction of the retracted message.
    pub fn look_up(&mut self, lookup: Box<Lookup>, Asking { request, at }: Asking<'_>, context: &Context) {
        let session = request.session.id;
        let number = request.number;
        self.shared.lookups.0.insert(session, vec![Held::new(Incarnation::of(at), request, context)]);
        let looking_up = LookingUp { lookup, session, number, trashed: trashed_target(request) };
        self.queue(Unlogged { looking_up: Some(looking_up), ..Unlogged::default() });
    }

    /// Holds a creation until the rooms are counted. The node times out its own questions, so the home needs no timeout.
    pub fn count_rooms(&mut self, room: &BareJid, Asking { request, at }: Asking<'_>, context: &Context) {
        let session = request.session.id;
        let creator = request.session.jid.to_bare();
        let by_domain = context.service.is_stranger(&creator);
        let claim = self.shard.quota.as_ref().map(|quota| quota.claim(self.shared.me.node, room.clone(), creator, by_domain));
        if let Some(claim) = &claim {
            self.start_job(Job::Count(Counting { query: claim.query.clone(), session }));
        }
        self.shared.lookups.0.insert(session, vec![Held { claim, ..Held::new(Incarnation::of(at), request, context) }]);
    }

    /// Holds a request until the backend has answered. What the request has found so far would be stale by then, so it is dropped.
    pub fn consult(
        &mut self,
        question: Question,
        Asking { request, at }: Asking<'_>,
        context: &Context,
    ) -> Result<(), StanzaError> {
        self.shared.consultations.add(question, &request.session, self.shared.epoch, context.clock)?;
        self.shared.lookups.0.insert(request.session.id, vec![Held::new(Incarnation::of(at), request, context)]);
        Ok(())
    }

    fn queue_behind(&mut self, session: u64, from: Incarnation, request: &Request, context: &Context) {
        // By its turn the home may have forgotten the answer, and would carry out what it has refused.
        if self.is_answered(from, request) {
            return;
        }

        let Some(queue) = self.shared.lookups.0.get_mut(&session) else { return };
        let has_same_sender = |held: &Held| held.from == from && held.request.session.id == request.session.id;
        if queue.iter().any(|held| has_same_sender(held) && held.request.number == request.number) {
            return;
        }

        // An edge retries a join whose refusal was lost. Behind the session's leave, that join could seat a ghost.
        let is_later_leave = |held: &Held| {
            let is_leave = matches!(held.request.kind, RequestKind::LeaveRooms(_));
            is_leave && has_same_sender(held) && held.request.number > request.number
        };
        let place = (1..queue.len()).find(|place| is_later_leave(&queue[*place])).unwrap_or(queue.len());
        queue.insert(place, Held::new(from, request, context));
    }
}

impl Parts {
    /// Queues a request if its session is waiting, and returns whether it did.
    ///
    /// A resumption and a stopping node must not depend on the backend, so the guarded requests ahead of them are refused.
    pub fn holds_back(&mut self, home: &mut HomeContext, from: Incarnation, request: &Request, context: &Context) -> bool {
        while let Some(session) = home.shared.lookups.ahead_of(from, request) {
            let is_urgent = matches!(request.kind, RequestKind::Resume(_) | RequestKind::EdgeEnds);
            if !(is_urgent && home.shared.consultations.has(session)) {
                home.queue_behind(session, from, request, context);
                return true;
            }
            self.go_on_after_question(home, session, Err(NoVerdict::NotAsked), context);
        }
        false
    }

    /// Ends a session's wait for the backend. Its requests are decided in the present `context`, but keep their times of arrival.
    pub fn go_on_after_question(
        &mut self,
        home: &mut HomeContext,
        session: u64,
        verdict: Result<Verdict, NoVerdict>,
        context: &Context,
    ) {
        home.shared.consultations.remove(session);
        for held in home.shared.lookups.0.get_mut(&session).into_iter().flatten() {
            held.context = Context { clock: held.context.clock, ..context.clone() };
        }
        self.go_on(home, session, Found { verdict: Some(verdict), ..Found::default() });
    }

    /// Decides the creation that waited for the count `asked`. `answers` are those of the other nodes.
    pub fn counted(&mut self, home: &mut HomeContext, asked: &Counting, answers: Vec<ReplicaCount>, rooms_max: u64) {
        let Some(first) = home.shared.lookups.0.get_mut(&asked.session).and_then(|held| held.first_mut()) else { return };
        let Some(claim) = first.claim.take_if(|claim| claim.query == asked.query) else { return };
        let rooms = claim.count(answers);
        first.context.rooms_full = rooms.all >= rooms_max;
        self.go_on(home, asked.session, Found { counted: Some((rooms, claim)), ..Found::default() });
    }

    /// Times out slow archive lookups. The retractions that waited for them are decided without the archive. `now` is the home's
    /// monotonic time in milliseconds.
    pub fn give_up_lookups(&mut self, home: &mut HomeContext, now: u64) {
        let is_late = |(session, held): (&u64, &mut Vec<Held>)| {
            let first = held.first_mut().filter(|first| first.claim.is_none() && !home.shared.consultations.has(*session))?;
            (now >= *first.since.get_or_insert(now) + LOOKUP_MS_MAX).then_some(*session)
        };

        for session in home.shared.lookups.0.iter_mut().filter_map(is_late).collect::<Vec<u64>>() {
            for Held { from, request, context, verdict, .. } in home.shared.lookups.0.remove(&session).unwrap_or_default() {
                // An earlier request of the queue may be waiting by now, or for `EdgeEnds` another session.
                if !self.holds_back(home, from, &request, &context) {
                    let found = Found { revisions: Some(LookedUp::Failed), counted: None, verdict: verdict.map(Ok) };
                    self.judge(home, from, &request, found, &context);
                }
            }
        }
    }

    /// Decides the retraction that waited for the archive lookup `asked`.
    pub fn looked_up(&mut self, home: &mut HomeContext, asked: &LookingUp, revisions: LookedUp) {
        let first = home.shared.lookups.0.get(&asked.session).and_then(|held| held.first());
        if first.is_some_and(|first| first.request.number == asked.number) && !home.shared.consultations.has(asked.session) {
            self.go_on(home, asked.session, Found { revisions: Some(revisions), ..Found::default() });
        }
    }

    fn go_on(&mut self, home: &mut HomeContext, session: u64, found: Found) {
        let mut held = home.shared.lookups.0.remove(&session).into_iter().flatten();
        if let Some(Held { from, request, context, verdict, .. }) = held.next() {
            let found = Found { verdict: found.verdict.or(verdict.map(Ok)), ..found };
            self.judge(home, from, &request, found, &context);
        }
        held.for_each(|Held { from, request, context, .. }| self.request(home, from, &request, &context));
    }
}

impl LookingUp {
    /// Refreshes the lookup's archive id from the room's committed state. When the lookup was requested, the archive's creation
    /// may have been uncommitted, and its id unknown.
    pub(super) fn of_committed(mut self, shard: &Shard) -> LookingUp {
        self.lookup.archive = shard.archive_read_by(&self.lookup.room, self.trashed).unwrap_or(self.lookup.archive);
        self
    }
}
