//! Starts a replica from its data on disk.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Instant;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::{InitializeError, RaftError};
use openraft::metrics::RaftServerMetrics;
use openraft::{Config, SnapshotPolicy};
use tokio::sync::{Mutex, Notify, Semaphore, watch};
use tokio_util::sync::CancellationToken;

use super::barrier::Barrier;
use super::codec;
use super::history::History;
use super::lazy::LazyFollowers;
use super::leases::Leases;
use super::log_store::GroupLog;
use super::machine::Machine;
use super::membership::follow_changes;
use super::network::Network;
use super::progress::Progress;
use super::proposal::IN_FLIGHT_BYTES_MAX;
use super::pulse;
use super::replica::Replica;
use super::snapshot::LastOutgoing;
use super::state_export::ForBackups;
use super::turn::GroupGuard;
use super::types::{Raft, SnapshotMeta};
use crate::node::{Inner, blocking};
use crate::opaque::Opaque;
use crate::open_error::advice;
use crate::state::Stored;
use crate::steps::Pair;
use crate::tasks;
use crate::{Applied, GroupId, GroupStartError, NodeId, RaftSettings, Step, recovery};

/// Starts the replica of a group and registers it, so that requests from peers reach it.
pub(crate) async fn start(
    node: &Opaque<Inner>,
    group: GroupId,
    guard: &GroupGuard,
) -> Result<(Arc<Replica>, Applied), GroupStartError> {
    if node.replicas.get(group).is_some() {
        return Err(GroupStartError::Running(group));
    }
    let failed = |reason: String| GroupStartError::Failed { group, reason };
    let log = GroupLog::new(node.disk.log.clone(), group.0);
    log.remember().await;
    let waiting = guard.interrupted.run_until_cancelled(state(node, group, &log));
    let Initial { position, history, pairs } =
        waiting.await.ok_or_else(|| failed("the replica was stopped during startup".to_owned()))??;
    let (steps, applied) = Applied::new();
    let index = position.last_log_id.as_ref().map(|id| id.index);
    // This neither waits nor fails: the channel is empty, and we hold its receiver.
    let _ = steps.send(Step::State { index, pairs }).await;
    let progress = Arc::new(Progress::new(&position, history));
    let (outgoing, started) = (LastOutgoing::default(), Arc::new(AtomicBool::new(false)));
    let (stop, saving) = (CancellationToken::new(), Arc::new(Mutex::new(())));
    let voted_before = log.has_voted().then(Instant::now);
    let forgotten_last = log.forgotten_last().map_err(|error| failed(error.to_string()))?;
    let machine = Machine {
        group: group.0,
        steps,
        position,
        progress: progress.clone(),
        log: log.clone(),
        store: node.disk.state.clone(),
        snapshots: node.settings.dir.clone(),
        outgoing: outgoing.clone(),
        saving: saving.clone(),
        stop: stop.clone(),
        checkpoint_entries: node.settings.sizes.checkpoint_entries,
        checkpoint_bytes: node.settings.sizes.checkpoint_bytes,
        unsaved_bytes: 0,
        started: started.clone(),
    };
    let leases = Arc::new(std::sync::Mutex::new(Leases::new(node.settings.timing)));
    let lazy = Arc::<LazyFollowers>::default();
    let network = Network {
        transport: node.transport.clone(),
        streams: node.streams.clone(),
        leases: leases.clone(),
        lazy: lazy.clone(),
        answer_times: node.answer_times.clone(),
        node: node.id,
        group: group.0,
        outgoing: outgoing.clone(),
        log: log.clone(),
        snapshot_queues: node.snapshot_queues.clone(),
        stop: stop.clone(),
    };
    let config = config(&node.settings).map_err(failed)?;
    let raft = Raft::build(node.id.0, config, network, log.clone(), machine).await.map_err(|fatal| failed(fatal.to_string()))?;
    started.store(true, Ordering::Release);
    let (role_changed, role_changes) = watch::channel(());
    let replica = Arc::new(Replica {
        node: node.id,
        group,
        barrier: Barrier::start(raft.clone(), leases.clone(), lazy.clone(), node.settings.timing),
        metrics: raft.metrics(),
        server: raft.server_metrics(),
        role_changes,
        leases,
        lazy,
        raft: Opaque::new(raft),
        timing: node.settings.timing,
        transport: node.transport.clone(),
        log,
        store: node.disk.state.clone(),
        progress,
        executed: applied.executed.clone(),
        applying: Default::default(),
        stalled: Default::default(),
        low_scored: node.low_scored.clone(),
        retention: Default::default(),
        outgoing,
        for_backups: ForBackups::default(),
        in_flight: Arc::new(Semaphore::new(IN_FLIGHT_BYTES_MAX)),
        leaving: AtomicUsize::new(0),
        leading_changed: Notify::new(),
        saving,
        voted_before,
        forgotten_last,
        installed: Default::default(),
        node_has_forked: node.has_forked.clone(),
        node_failure: node.failure.clone(),
        membership: Mutex::new(()),
        stop,
    });
    node.replicas.insert(replica.clone());
    replica.raft.run();
    tasks::spawn(replica.clone().checkpoints(node.began, node.settings.sizes.checkpoint_interval));
    tasks::spawn(follow_changes(replica.clone()));
    tasks::spawn(watch_core(role_changed, replica.clone()));
    if replica.voters() == [node.id] {
        // This node is the only voter, so it starts the election without waiting for a timeout.
        let _ = replica.raft.trigger().elect(false).await;
    }
    Ok((replica, applied))
}

/// Initialises a new group with these voters.
pub(crate) async fn create(replica: &Replica, voters: &[NodeId]) -> Result<(), GroupStartError> {
    let voters: BTreeSet<u64> = voters.iter().map(|voter| voter.0).collect();
    let failed = |reason: String| GroupStartError::Failed { group: replica.group, reason };
    match replica.raft.initialize(voters).await {
        // `initialize` returns before the group's first entry is on disk, so wait for the sync.
        Ok(()) => replica.log.on_disk().await.map_err(|error| failed(error.to_string())),
        Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Err(GroupStartError::Exists(replica.group)),
        Err(error) => Err(failed(error.to_string())),
    }
}

/// Deletes the stored data of a stopped group.
pub(crate) async fn forget(node: &Inner, group: GroupId) {
    match GroupLog::new(node.disk.log.clone(), group.0).forget().await {
        Ok(()) => node.disk.forget_state(group).await,
        Err(error) => {
            tracing::warn!(%group, %error, "could not delete this group's local data: its last log entry cannot be read")
        }
    }
}

#[derive(Default)]
struct Initial {
    position: SnapshotMeta,
    history: History,
    pairs: Vec<Pair>,
}

/// Loads the replica's initial state: its last checkpoint, or a peer's state if the checkpoint is lost.
async fn state(node: &Opaque<Inner>, group: GroupId, log: &GroupLog) -> Result<Initial, GroupStartError> {
    let failed = |reason: String| GroupStartError::Failed { group, reason };
    let purged = log.purged().map_err(|error| failed(error.to_string()))?;
    let mut stored = load(node, group).await?;
    if let Some(purged) = purged.filter(|purged| stored.as_ref().is_none_or(|stored| stored.index < purged.index)) {
        let progress = &node.snapshot_receiver.progress;
        let fetched = match node.transport.peers().is_empty() {
            true => None,
            false => recovery::fetch(&node.transport, &node.settings.dir, group, purged.index, progress).await,
        };
        let Some(file) = fetched else {
            let advice = advice(node.disk.alone(), &node.settings.accept_loss);
            return Err(GroupStartError::StateLost { group, purged: purged.index, advice });
        };
        let state = node.disk.state.clone();
        blocking(move || crate::disk::install(&state, file)).await.map_err(failed)?;
        stored = load(node, group).await?;
        progress.end(group);
    }
    let Some(stored) = stored else { return Ok(Initial::default()) };
    let history = codec::decode_history(stored.note.clone()).map_err(|error| failed(error.to_string()))?;
    let position = codec::decode_applied(stored.note).map_err(|error| failed(error.to_string()))?;
    if let Some(last) = &position.last_log_id {
        log.agree_with(last).await.map_err(|error| failed(error.to_string()))?;
    }
    Ok(Initial { position, history, pairs: stored.pairs })
}

async fn load(node: &Opaque<Inner>, group: GroupId) -> Result<Option<Stored>, GroupStartError> {
    let node = node.clone();
    blocking(move || node.disk.stored(group)).await.map_err(|reason| GroupStartError::Failed { group, reason })
}

fn config(settings: &RaftSettings) -> Result<Arc<Config>, String> {
    let millis = |duration: std::time::Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let config = Config {
        cluster_name: settings.identity.cluster.clone(),
        // openraft uses this value as both the interval and the timeout of heartbeats. The interval has no effect here, because
        // our pulses trigger the heartbeats. A heartbeat timeout makes a barrier fail, so choose the highest value that openraft
        // allows.
        heartbeat_interval: millis(settings.timing.election_min).saturating_sub(1),
        enable_tick: false,
        election_timeout_min: millis(settings.timing.election_min),
        election_timeout_max: millis(settings.timing.election_max),
        // A node that returns from a partition must not depose a working leader.
        enable_pre_vote: Some(true),
        // A restarted leader must win a new election. Otherwise it would keep its term, and so have the same `Leadership` value
        // as before the restart.
        enable_leader_restore: Some(false),
        // The replica triggers checkpoints itself, because openraft's policy cannot trigger them by elapsed time.
        snapshot_policy: SnapshotPolicy::Never,
        // The node also purges the log itself, because openraft's policy knows neither the age nor the size of entries.
        max_in_snapshot_log_to_keep: u64::MAX,
        // A long queue is safe here. An earlier step limits the total bytes of all proposals, which bounds the queue's memory.
        api_channel_size: Some(4096),
        ..Config::default()
    };
    config.validate().map(Arc::new).map_err(|error| error.to_string())
}

/// Switches the election timer and wakes the watchers whenever the replica's role changes. Reports a failure if openraft's task
/// ends unexpectedly.
async fn watch_core(role_changed: watch::Sender<()>, replica: Arc<Replica>) {
    // The channel closes when openraft's task ends, so this loop detects both events.
    let mut changes = replica.raft.server_metrics();
    let mut known = None;
    loop {
        let role = Some(RaftServerMetrics { last_leader_contact: None, ..changes.borrow_watched().clone() });
        if role != known {
            known = role;
            pulse::switch_election_timer(&replica);
            role_changed.send_replace(());
        }

        if !matches!(replica.stop.run_until_cancelled(changes.changed()).await, Some(Ok(()))) {
            break;
        }
    }
    if !replica.stop.is_cancelled() {
        let reason = replica.failure().unwrap_or_else(|| "its Raft task stopped".to_owned());
        replica.node_failure.send_replace(Some(format!("group {}: {reason}", replica.group)));
    }
}
