//! Retractions wait while the home's owner finds the revisions of their message in the archive. The later requests of the same
//! session are queued, to keep their order. Other sessions go on.

use std::collections::BTreeMap;

use conclave_muc::Context;
use conclave_muc::archive::{Lookup, Revision};

use super::asking::Asking;
use super::{Home, Output};
use crate::delivery::request::{Ask, Request};
use crate::home::barrier::Soft;
use crate::incarnation::Incarnation;
use crate::shard::Shard;

/// Milliseconds after which a retraction goes by the room's history alone, because the disk is too slow. The edge waits longer, so
/// the sender gets no timeout.
const LOOKUP_MS_MAX: u64 = 3_000;

/// A lookup that the owner of the home is to make in the files of the archive.
#[derive(Clone, PartialEq, Debug)]
pub struct LookingUp {
    /// What is asked.
    pub lookup: Box<Lookup>,
    session: u64,
    number: u64,
}

/// The requests that wait, by session. The first of each needs the lookup.
#[derive(Debug, Default)]
pub(super) struct Lookups(BTreeMap<u64, Vec<Held>>);

#[derive(Debug)]
struct Held {
    from: Incarnation,
    request: Request,
    context: Context,
    /// The first tick that found the request here, by the home's own clock.
    since: Option<u64>,
}

impl Lookups {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Home {
    /// The lookup follows everything that was proposed before, so it finds a correction that is still in flight.
    pub(super) fn look_up(&mut self, lookup: Box<Lookup>, Asking { request, at }: Asking<'_>, context: &Context) {
        let (session, number) = (request.session.id, request.number);
        self.lookups.0.insert(
            session,
            vec![Held { from: Incarnation::of(at), request: request.clone(), context: context.clone(), since: None }],
        );
        let soft = Soft { looking_up: Some(LookingUp { lookup, session, number }), ..Soft::default() };
        self.barrier.push(soft, self.ahead.proposed());
    }

    /// Holds a request back if it has to follow a lookup, and returns whether it did. The end of an edge follows all its requests.
    pub(super) fn holds_back(&mut self, from: Incarnation, request: &Request, context: &Context) -> bool {
        let mut all = self.lookups.0.iter_mut();
        let follows = |(session, held): &(&u64, &mut Vec<Held>)| match request.ask {
            Ask::EdgeEnds => held.iter().any(|held| held.from == from),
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

    /// Times out slow lookups. The queued retractions then skip the archive. `now` is in milliseconds of the home's own clock.
    pub(super) fn give_up_lookups(&mut self, shard: &Shard, now: u64, out: &mut Vec<Output>) {
        let is_late = |(session, held): (&u64, &mut Vec<Held>)| {
            (now >= *held.first_mut()?.since.get_or_insert(now) + LOOKUP_MS_MAX).then_some(*session)
        };
        for session in self.lookups.0.iter_mut().filter_map(is_late).collect::<Vec<u64>>() {
            for Held { from, request, context, .. } in self.lookups.0.remove(&session).unwrap_or_default() {
                // The end of an edge may have to follow another lookup, too.
                if request.ask != Ask::EdgeEnds || !self.holds_back(from, &request, &context) {
                    self.judge(shard, from, (&request, Some(Vec::new())), &context, out);
                }
            }
        }
    }

    /// The revisions that the files have; none if they cannot be read.
    pub fn looked_up(&mut self, shard: &Shard, asked: &LookingUp, revisions: Vec<Revision>, out: &mut Vec<Output>) {
        let first = self.lookups.0.get(&asked.session).and_then(|held| held.first());
        if first.is_some_and(|first| first.request.number == asked.number) {
            self.go_on(shard, asked.session, revisions, out);
        }
    }

    fn go_on(&mut self, shard: &Shard, session: u64, revisions: Vec<Revision>, out: &mut Vec<Output>) {
        let mut held = self.lookups.0.remove(&session).into_iter().flatten();
        if let Some(Held { from, request, context, .. }) = held.next() {
            self.judge(shard, from, (&request, Some(revisions)), &context, out);
        }
        held.for_each(|Held { from, request, context, .. }| self.request(shard, from, &request, &context, out));
    }
}

impl LookingUp {
    /// The archive may have begun with an entry that was in flight when the room asked.
    pub(super) fn of_committed(mut self, shard: &Shard) -> LookingUp {
        self.lookup.archive = shard.room(&self.lookup.room).and_then(|room| room.archive()).unwrap_or(self.lookup.archive);
        self
    }
}
