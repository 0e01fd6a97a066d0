//! Requests that wait for the home's node. A retraction waits for the message and its corrections from the archive, and the creation
//! of a room for the count of all rooms. The same session's later requests queue behind, to keep their order. Other sessions are not
//! delayed.

use std::collections::BTreeMap;

use conclave_muc::Context;
use conclave_muc::archive::{Lookup, Revision};
use conclave_xmpp::BareJid;

use super::answers::Asking;
use super::barrier::Unlogged;
use super::context::HomeContext;
use super::{HomeOutput, Parts};
use crate::delivery::request::{Request, RequestKind};
use crate::incarnation::Incarnation;
use crate::room_quota::{Claim, CountQuery, ReplicaCount, RoomCount};
use crate::shard::Shard;

/// The timeout of a retraction's archive lookup, in milliseconds. When it expires, the room looks for the message only in its
/// recent history. The edge's request timeout is longer, so the sender gets no error.
const LOOKUP_MS_MAX: u64 = 3_000;

/// An archive search for a retraction. It finds the retracted message and its corrections. The home's node runs the search.
#[derive(Clone, PartialEq, Debug)]
pub struct LookingUp {
    /// Identifies the message to find in the archive.
    pub lookup: Box<Lookup>,
    session: u64,
    number: u64,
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
    pub revisions: Option<Vec<Revision>>,
    pub counted: Option<(RoomCount, Claim)>,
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
}

impl Held {
    fn new(from: Incarnation, request: &Request, context: &Context) -> Held {
        Held { from, request: request.clone(), context: context.clone(), since: None, claim: None }
    }
}

impl Lookups {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl HomeContext<'_> {
    /// Schedules the archive lookup for a retraction. The lookup runs after all earlier proposals have committed, because one of
    /// them may be a correction of the retracted message.
    pub fn look_up(&mut self, lookup: Box<Lookup>, Asking { request, at }: Asking<'_>, context: &Context) {
        let session = request.session.id;
        let number = request.number;
        self.shared.lookups.0.insert(session, vec![Held::new(Incarnation::of(at), request, context)]);
        let unlogged = Unlogged { looking_up: Some(LookingUp { lookup, session, number }), ..Unlogged::default() };
        self.queue(unlogged);
    }

    /// Holds a creation until the rooms are counted. The node times out its own questions, so the home needs no timeout.
    pub fn count_rooms(&mut self, room: &BareJid, Asking { request, at }: Asking<'_>, context: &Context) {
        let session = request.session.id;
        let creator = request.session.jid.to_bare();
        let by_domain = context.service.domains.is_foreign(&creator);
        let claim = self.shard.quota.as_ref().map(|quota| quota.claim(self.shared.me.node, room.clone(), creator, by_domain));
        self.out.extend(claim.iter().map(|claim| HomeOutput::Count(Counting { query: claim.query.clone(), session })));
        self.shared.lookups.0.insert(session, vec![Held { claim, ..Held::new(Incarnation::of(at), request, context) }]);
    }

    /// Queues a request if its session is waiting, and returns whether it did. `EdgeEnds` concerns all sessions of an edge, so it is
    /// queued if any of them is waiting.
    pub fn holds_back(&mut self, from: Incarnation, request: &Request, context: &Context) -> bool {
        let queue = match request.kind {
            RequestKind::EdgeEnds => self.shared.lookups.0.values_mut().find(|held| held.iter().any(|held| held.from == from)),
            _ => self.shared.lookups.0.get_mut(&request.session.id),
        };
        let Some(held) = queue else { return false };

        if !held.iter().any(|held| {
            held.from == from && held.request.session.id == request.session.id && held.request.number == request.number
        }) {
            held.push(Held::new(from, request, context));
        }
        true
    }
}

impl Parts {
    /// Decides the creation that waited for the count `asked`. `answers` are those of the other nodes.
    pub fn counted(&mut self, home: &mut HomeContext, asked: &Counting, answers: Vec<ReplicaCount>, rooms_max: u64) {
        let Some(first) = home.shared.lookups.0.get_mut(&asked.session).and_then(|held| held.first_mut()) else { return };
        let Some(claim) = first.claim.take_if(|claim| claim.query == asked.query) else { return };
        let rooms = claim.count(answers);
        first.context.rooms_full = rooms.all >= rooms_max;
        self.go_on(home, asked.session, Found { revisions: None, counted: Some((rooms, claim)) });
    }

    /// Times out slow archive lookups. The retractions that waited for them are decided without the archive. `now` is the home's
    /// monotonic time in milliseconds.
    pub fn give_up_lookups(&mut self, home: &mut HomeContext, now: u64) {
        let is_late = |(session, held): (&u64, &mut Vec<Held>)| {
            let first = held.first_mut().filter(|first| first.claim.is_none())?;
            (now >= *first.since.get_or_insert(now) + LOOKUP_MS_MAX).then_some(*session)
        };

        for session in home.shared.lookups.0.iter_mut().filter_map(is_late).collect::<Vec<u64>>() {
            for Held { from, request, context, .. } in home.shared.lookups.0.remove(&session).unwrap_or_default() {
                // An earlier request of the queue may be waiting by now, or for `EdgeEnds` another session.
                if !home.holds_back(from, &request, &context) {
                    self.judge(home, from, &request, Found { revisions: Some(Vec::new()), counted: None }, &context);
                }
            }
        }
    }

    /// Decides the retraction that waited for the archive lookup `asked`. `revisions` is the lookup's result; it is empty if the
    /// archive could not be read.
    pub fn looked_up(&mut self, home: &mut HomeContext, asked: &LookingUp, revisions: Vec<Revision>) {
        let first = home.shared.lookups.0.get(&asked.session).and_then(|held| held.first());
        if first.is_some_and(|first| first.request.number == asked.number) {
            self.go_on(home, asked.session, Found { revisions: Some(revisions), counted: None });
        }
    }

    fn go_on(&mut self, home: &mut HomeContext, session: u64, found: Found) {
        let mut held = home.shared.lookups.0.remove(&session).into_iter().flatten();
        if let Some(Held { from, request, context, .. }) = held.next() {
            self.judge(home, from, &request, found, &context);
        }
        held.for_each(|Held { from, request, context, .. }| self.request(home, from, &request, &context));
    }
}

impl LookingUp {
    /// Refreshes the lookup's archive id from the room's committed state. When the lookup was requested, the archive's creation
    /// may have been uncommitted, and its id unknown.
    pub(super) fn of_committed(mut self, shard: &Shard) -> LookingUp {
        self.lookup.archive = shard.room(&self.lookup.room).and_then(|room| room.archive()).unwrap_or(self.lookup.archive);
        self
    }
}
