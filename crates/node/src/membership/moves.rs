//! Plans the moves of replicas. While this node leads meta, it also marks absent nodes and begins the moves. The rules are in
//! `meta/src/`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use conclave_meta::{
    AbsenceTimers, MetaRequest, MovePlan, MoveReason, MoveRetries, NodeCapacity, Obstacle, PlannedMove, Topology,
};
use conclave_raft::Leader;
use futures_util::future::join_all;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};
use tracing::{debug, info, warn};

use crate::membership::Cluster;
use crate::telemetry::alarms::Alarm;
use crate::telemetry::metrics::Metrics;
use crate::ticks;

const LOOK: Duration = Duration::from_secs(1);

/// An obstacle raises the alarm once it has lasted this long. A failover or one late answer ends sooner.
const BLOCKED_MAX: Duration = Duration::from_secs(5);

/// The pause between plans once no node or placement has changed for as long, which can last for days. Each plan has all nodes
/// measure their data.
const WAITING_LOOK: Duration = Duration::from_secs(5);

/// The pause between plans while a node that has just registered cannot report yet.
const STARTING_LOOK: Duration = Duration::from_millis(100);

/// Where the planner gets the nodes' reports.
#[tonic::async_trait]
pub trait Capacities: Send + Sync {
    /// `None` if the node is starting, or does not answer.
    async fn capacity_of(&self, cluster: &Cluster, node: u32) -> Option<NodeCapacity>;
}

/// The moves that are left. Asks no node if there are none.
pub async fn plan(cluster: &Cluster, capacities: &impl Capacities) -> MovePlan {
    let meta = cluster.meta().borrow().clone();
    plan_for(meta.topology(), cluster, capacities).await
}

/// Like [`plan`], for a topology that need not be the present one.
pub async fn plan_for(topology: &Topology, cluster: &Cluster, capacities: &impl Capacities) -> MovePlan {
    plan_without(&BTreeSet::new(), topology, cluster, capacities).await
}

async fn plan_without(paused: &BTreeSet<u32>, topology: &Topology, cluster: &Cluster, capacities: &impl Capacities) -> MovePlan {
    if topology.plan_moves_unchecked().moves.is_empty() {
        return MovePlan::default();
    }

    let gray = &cluster.gray_nodes() | paused;
    let sound = topology.nodes().iter().filter(|(node, entry)| entry.runs() && !gray.contains(node));
    let sound: Vec<u32> = sound.map(|(node, _)| *node).collect();

    let ask = |node| async move { Some((node, capacities.capacity_of(cluster, node).await?)) };
    topology.plan_moves(&join_all(sound.into_iter().map(ask)).await.into_iter().flatten().collect())
}

/// Runs for as long as the node does.
pub async fn supervise(cluster: Cluster, capacities: impl Capacities, metrics: Arc<Metrics>) {
    let last_plan = watch::Sender::<MovePlan>::default();
    register_metrics(&metrics, &last_plan);

    let began = Instant::now();
    let mut places = cluster.places();
    let mut timers = AbsenceTimers::default();
    let mut retries = MoveRetries::default();
    let mut unblocked_at = began;
    let mut changed_at = began;

    loop {
        let mut obstacles = Vec::new();
        let mut pause = LOOK;
        if let Leader::Us(leadership) = cluster.meta_group().leader().now() {
            let due = timers.tick(cluster.meta().borrow().topology(), leadership.term(), began.elapsed());
            mark_absences(&cluster, due.requests).await;

            let meta = cluster.meta().borrow().clone();
            let plan = plan_without(&retries.paused(began.elapsed()), meta.topology(), &cluster, &capacities).await;
            if retries.pause_repeated(&plan, began.elapsed()) {
                continue;
            }
            begin_moves(&cluster, &plan, &mut retries).await;

            obstacles = plan.obstacles();
            obstacles.extend(several_down(&due.several_down));
            pause = pause_after(&plan, changed_at.elapsed());
            last_plan.send_replace(plan);
        } else {
            retries = MoveRetries::default();
            last_plan.send_replace(MovePlan::default());
        }

        if obstacles.is_empty() {
            unblocked_at = Instant::now();
        }
        let is_blocked = unblocked_at.elapsed() >= BLOCKED_MAX;
        metrics.alarms.set(Alarm::MovesBlocked, is_blocked.then(|| obstacles.join(". ")));

        tokio::select! {
            Ok(()) = places.changed() => changed_at = Instant::now(),
            () = sleep_until(ticks::next(pause)) => {}
        }
    }
}

fn register_metrics(metrics: &Metrics, last_plan: &watch::Sender<MovePlan>) {
    let plan = last_plan.subscribe();
    let blocked = move || Some(plan.borrow().blocked().values().flatten().collect::<BTreeSet<_>>().len() as u64);
    metrics.register_count("moves_blocked", "Shards whose needed move is blocked; 0 unless this node leads meta", blocked);

    let plan = last_plan.subscribe();
    let left = move || Some(plan.borrow().moves.iter().map(|planned| planned.bytes_left).sum());
    metrics.register_bytes("moves_left", "Size of the data that moves have yet to copy; 0 unless this node leads meta", left);
}

fn pause_after(plan: &MovePlan, unchanged_for: Duration) -> Duration {
    if !plan.moves.is_empty() && unchanged_for >= WAITING_LOOK {
        WAITING_LOOK
    } else if plan.moves.iter().filter_map(PlannedMove::obstacle).any(Obstacle::is_transient) {
        STARTING_LOOK
    } else {
        LOOK
    }
}

async fn mark_absences(cluster: &Cluster, requests: Vec<MetaRequest>) {
    for request in requests {
        if !is_confirmed(cluster, request.clone()).await {
            return;
        }
        if let MetaRequest::MarkAbsent { incarnation, is_absent: true } = request {
            let node = incarnation.node;
            warn!(name: "node_absent", node, "a node has been down for `repair_after_seconds`; replacing its replicas");
        }
    }
}

async fn begin_moves(cluster: &Cluster, plan: &MovePlan, retries: &mut MoveRetries) {
    for planned in plan.due() {
        if !is_confirmed(cluster, MetaRequest::Move(planned.request())).await {
            return;
        }
        retries.note_begun(planned.request());

        let PlannedMove { shard, from, to, reason, bytes, .. } = planned;
        if *reason == MoveReason::Withdrawn {
            let why = "a future voter is down, is being removed, or lacks the disk space";
            warn!(name: "move_withdrawn", shard, target = ?from, why, "the shard keeps its voters");
        } else {
            info!(name: "move_began", shard, ?from, ?to, reason = reason.name(), bytes, "moving replicas");
        }
    }
}

async fn is_confirmed(cluster: &Cluster, request: MetaRequest) -> bool {
    let outcome = cluster.ask(request.clone()).await;
    outcome.inspect_err(|error| debug!(?request, %error, "meta has not confirmed the request; planning again")).is_ok()
}

fn several_down(nodes: &[u32]) -> Option<String> {
    let nodes: Vec<String> = nodes.iter().map(u32::to_string).collect();
    (!nodes.is_empty())
        .then(|| format!("no repair begins, because several nodes are down ({}); restart them, or remove them", nodes.join(", ")))
}
