//! The operator changes the backend's settings in meta, whose replicas lag, and waits for the shard as `settings set` does.

use std::collections::BTreeMap;
use std::task::Poll;

use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::RequestKind;
use conclave_muc::events::EventKinds;
use conclave_muc::{BackendSettings, RoomPrefixes};

use super::call::Call;
use super::{Context, GuardedRoom, Hazard};
use crate::judge::{BackendEvent, ChosenSettings};
use crate::simulation::SimulatedFault;

/// The settings change once in this many steps, whether or not the shard has the last ones.
const CHANGE_EVERY: usize = 200;

/// How long a replica of meta may get nothing, in milliseconds. That covers a failover.
const LAG_MS_MAX: u64 = 5000;

/// The longest pause between two questions to the home, in milliseconds.
const PAUSE_MS_MAX: u64 = 100;

#[derive(Default)]
pub(super) struct Operator {
    rooms: Vec<GuardedRoom>,
    /// All settings that meta has committed, the oldest first.
    versions: Vec<BackendSettings>,
    /// How many of them there were when the shard last confirmed the newest.
    confirmed: usize,
    /// Whether the newest ones have all events and guards for certain.
    is_complete: bool,
    /// By node.
    replicas: BTreeMap<u32, MetaReplica>,
    call: Option<Call>,
    next_call_at: u64,
}

#[derive(Default)]
struct MetaReplica {
    /// How many versions it has.
    applied: usize,
    lags_until: u64,
    /// The process that was told of them.
    process: Option<u64>,
}

impl Operator {
    pub fn new(rooms: Vec<GuardedRoom>) -> Operator {
        Operator { rooms, ..Operator::default() }
    }

    pub fn step(&mut self, context: &mut Context<'_>) {
        if self.versions.is_empty() {
            self.record_rooms(context);
        }

        let must_complete = !context.may_fail && !self.is_complete;
        if must_complete || context.fails_once_in(CHANGE_EVERY) {
            self.set(context);
        }

        for node in context.world.replica_nodes() {
            self.replicate(node, context);
        }
        self.wait_for_shard(context);
    }

    pub fn newest(&self) -> &BackendSettings {
        self.versions.last().expect("the first step sets them")
    }

    pub fn is_settled(&self) -> bool {
        self.is_complete && self.confirmed == self.versions.len()
    }

    fn record_rooms(&self, context: &mut Context<'_>) {
        let guarded_joins = self.rooms.iter().filter(|room| room.guard.joins).map(|room| room.jid.clone()).collect();
        let guarded_messages = self.rooms.iter().filter(|room| room.guard.messages).map(|room| room.jid.clone()).collect();
        context.record(BackendEvent::Configured { guarded_joins, guarded_messages });
    }

    fn set(&mut self, context: &mut Context<'_>) {
        let some_kinds = EventKinds(context.world.net.dice.below(EventKinds::ALL.0));
        let settings = BackendSettings {
            events: if context.fails_once_in(3) { some_kinds } else { EventKinds::ALL },
            guarded_joins: self.prefixes(|room| room.guard.joins && !context.fails_once_in(5)),
            guarded_messages: self.prefixes(|room| room.guard.messages && !context.fails_once_in(5)),
        };
        context.record(BackendEvent::Set { settings: ChosenSettings::of(&settings) });
        self.versions.push(settings);
        self.is_complete = !context.may_fail;

        for replica in self.replicas.values_mut() {
            replica.lags_until = if context.fails_once_in(2) { context.within(LAG_MS_MAX) } else { 0 };
        }
    }

    /// One prefix covers no room, and tells the versions apart.
    fn prefixes(&self, mut is_guarded: impl FnMut(&GuardedRoom) -> bool) -> RoomPrefixes {
        let mut prefixes = vec![format!("version{}", self.versions.len())];
        for room in self.rooms.iter().filter(|room| is_guarded(room)) {
            prefixes.extend(room.jid.split('@').next().map(str::to_owned));
        }
        RoomPrefixes::parse(&prefixes).expect("names are prefixes")
    }

    fn replicate(&mut self, node: u32, context: &mut Context<'_>) {
        let replica = self.replicas.entry(node).or_default();
        let applied = if context.world.now() < replica.lags_until { replica.applied } else { self.versions.len() };
        let process = context.process(node);

        if applied != replica.applied || process != replica.process {
            replica.applied = applied;
            replica.process = process;
            context.drive(node, |driver, at| driver.note_backend_settings(self.versions[applied - 1].clone(), at));
        }

        let serves = context.world.replica_task(node).is_some_and(|task| task.replica().serves().is_some());
        if serves && context.world.leader() == Some(node) && applied < self.confirmed {
            context.meet(Hazard::HomeWithOldSettings);
        }
    }

    fn wait_for_shard(&mut self, context: &mut Context<'_>) {
        if self.confirmed == self.versions.len() || context.world.now() < self.next_call_at {
            return;
        }

        let call = *self.call.get_or_insert_with(|| Call::begin(RequestKind::BackendSettings, context));
        let Poll::Ready(verdict) = call.poll(context) else { return };
        self.call = None;
        self.next_call_at = context.within(PAUSE_MS_MAX);

        if matches!(verdict, Some(HomeReply::BackendSettings(logged)) if *logged == *self.newest()) {
            self.confirmed = self.versions.len();
            context.record(BackendEvent::InForce { settings: ChosenSettings::of(self.newest()) });

            // Now the next home is most likely to have old settings.
            if context.fails_once_in(2) {
                context.world.strike(SimulatedFault::Move);
            }
        }
    }
}
