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

/// The timeout of a lookup, in milliseconds. After it, the retraction uses only the room's history. The edge's timeout is longer,
/// so the sender gets no error.
const LOOKUP_MS_MAX: u64 = 3_000;

/// A lookup that the home's node must run on the archive files.
#[derive(Clone, PartialEq, Debug)]
pub struct LookingUp {
    /// What to look up.
    pub lookup: Box<Lookup>,
    session: u64,
    number: u64,
}

/// The queued requests, by session id. The first in each queue waits for the lookup.
#[derive(Debug, Default)]
pub(super) struct Lookups(BTreeMap<u64, Vec<Held>>);

#[derive(Debug)]
struct Held {
    from: Incarnation,
    request: Request,
    context: Context,
    /// The monotonic time of the first tick that saw the request; the timeout counts from there.
    since: Option<u64>,
}

impl Lookups {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Home {
    /// Queues the lookup behind all earlier proposals, so that it also finds a correction that is still in flight.
    pub(super) fn look_up(&mut self, lookup: Box<Lookup>, Asking { request, at }: Asking<'_>, context: &Context) {
        let (session, number) = (request.session.id, request.number);
        self.lookups.0.insert(
            session,
            vec![Held { from: Incarnation::of(at), request: request.clone(), context: context.clone(), since: None }],
        );
        let unlogged = Unlogged { looking_up: Some(LookingUp { lookup, session, number }), ..Unlogged::default() };
        self.barrier.push(unlogged, self.ahead.proposed());
    }

    /// Queues a request if its session is waiting for an archive lookup. Returns `true` if the request was queued. An `EdgeEnds`
    /// request waits behind the queued requests of all sessions of its edge.
    pub(super) fn holds_back(&mut self, from: Incarnation, request: &Request, context: &Context) -> bool {
        let mut all = self.lookups.0.iter_mut();
        let follows = |(session, held): &(&u64, &mut Vec<Held>)| match request.ask {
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

    /// Times out slow lookups. The queued retractions then skip the archive. `now` is the home's monotonic time in milliseconds.
    pub(super) fn give_up_lookups(&mut self, shard: &Shard, now: u64, out: &mut Vec<HomeOutput>) {
        let is_late = |(session, held): (&u64, &mut Vec<Held>)| {
            (now >= *held.first_mut()?.since.get_or_insert(now) + LOOKUP_MS_MAX).then_some(*session)
        };
        for session in self.lookups.0.iter_mut().filter_map(is_late).collect::<Vec<u64>>() {
            for Held { from, request, context, .. } in self.lookups.0.remove(&session).unwrap_or_default() {
                // Queue `EdgeEnds` again if another session of that edge is still waiting for an archive lookup.
                if request.ask != RequestKind::EdgeEnds || !self.holds_back(from, &request, &context) {
                    self.judge(shard, from, (&request, Some(Vec::new())), &context, out);
                }
            }
        }
    }

    /// Continues with the result of a lookup. `revisions` is empty if the archive could not be read.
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
    /// Takes the archive id from the committed room. The entry that created the archive may have been in flight when the room
    /// requested the lookup.
    pub(super) fn of_committed(mut self, shard: &Shard) -> LookingUp {
        self.lookup.archive = shard.room(&self.lookup.room).and_then(|room| room.archive()).unwrap_or(self.lookup.archive);
        self
    }
}
