//! A retraction waits while the home's node looks up the message and its corrections in the archive. The same session's later
//! requests queue behind the retraction, to keep their order. Other sessions are not delayed.

use std::collections::BTreeMap;

use conclave_muc::Context;
use conclave_muc::archive::{Lookup, Revision};

use super::requests::Asking;
use super::{Home, HomeOutput};
use crate::delivery::request::{Request, RequestKind};
use crate::home::barrier::Unlogged;
use crate::incarnation::Incarnation;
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

/// Queues of requests, by session id. Each queue begins with a retraction that waits for an archive lookup.
#[derive(Debug, Default)]
pub(super) struct Lookups(BTreeMap<u64, Vec<Held>>);

#[derive(Debug)]
struct Held {
    from: Incarnation,
    request: Request,
    context: Context,
    /// The start of the archive lookup's timeout, in monotonic milliseconds. `None` until a tick finds this request in the queue.
    since: Option<u64>,
}

impl Lookups {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Home {
    /// Schedules the archive lookup for a retraction. The lookup runs after all earlier proposals have committed, because one of
    /// them may be a correction of the retracted message.
    pub(super) fn look_up(&mut self, lookup: Box<Lookup>, Asking { request, at }: Asking<'_>, context: &Context) {
        let (session, number) = (request.session.id, request.number);
        self.lookups.0.insert(
            session,
            vec![Held { from: Incarnation::of(at), request: request.clone(), context: context.clone(), since: None }],
        );
        let unlogged = Unlogged { looking_up: Some(LookingUp { lookup, session, number }), ..Unlogged::default() };
        self.barrier.push(unlogged, self.ahead.proposed());
    }

    /// Queues a request if its session is waiting for an archive lookup, and returns whether it did. `EdgeEnds` concerns all
    /// sessions of an edge, so it is queued if any of them is waiting.
    pub(super) fn holds_back(&mut self, from: Incarnation, request: &Request, context: &Context) -> bool {
        let mut all = self.lookups.0.iter_mut();
        let follows = |(session, held): &(&u64, &mut Vec<Held>)| match request.kind {
            RequestKind::EdgeEnds => held.iter().any(|held| held.from == from),
            _ => **session == request.session.id,
        };
        let Some((_, held)) = all.find(follows) else { return false };
        if !held.iter().any(|held| {
            held.from == from && held.request.session.id == request.session.id && held.request.number == request.number
        }) {
            held.push(Held { from, request: request.clone(), context: context.clone(), since: None });
        }
        true
    }

    /// Times out slow archive lookups. The retractions that waited for them are decided without the archive. `now` is the home's
    /// monotonic time in milliseconds.
    pub(super) fn give_up_lookups(&mut self, shard: &Shard, now: u64, out: &mut Vec<HomeOutput>) {
        let is_late = |(session, held): (&u64, &mut Vec<Held>)| {
            (now >= *held.first_mut()?.since.get_or_insert(now) + LOOKUP_MS_MAX).then_some(*session)
        };
        for session in self.lookups.0.iter_mut().filter_map(is_late).collect::<Vec<u64>>() {
            for Held { from, request, context, .. } in self.lookups.0.remove(&session).unwrap_or_default() {
                // `EdgeEnds` concerns all sessions of an edge. Queue it again if one of them is still waiting for an archive
                // lookup.
                if request.kind != RequestKind::EdgeEnds || !self.holds_back(from, &request, &context) {
                    self.judge(shard, from, (&request, Some(Vec::new())), &context, out);
                }
            }
        }
    }

    /// Decides the retraction that waited for the archive lookup `asked`. `revisions` is the lookup's result; it is empty if the
    /// archive could not be read.
    pub fn looked_up(&mut self, shard: &Shard, asked: &LookingUp, revisions: Vec<Revision>, out: &mut Vec<HomeOutput>) {
        let first = self.lookups.0.get(&asked.session).and_then(|held| held.first());
        if first.is_some_and(|first| first.request.number == asked.number) {
            self.go_on(shard, asked.session, revisions, out);
        }
    }

    fn go_on(&mut self, shard: &Shard, session: u64, revisions: Vec<Revision>, out: &mut Vec<HomeOutput>) {
        let mut held = self.lookups.0.remove(&session).into_iter().flatten();
        if let Some(Held { from, request, context, .. }) = held.next() {
            self.judge(shard, from, (&request, Some(revisions)), &context, out);
        }
        held.for_each(|Held { from, request, context, .. }| self.request(shard, from, &request, &context, out));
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
