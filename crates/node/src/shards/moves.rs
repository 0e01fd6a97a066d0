//! While this node leads meta, marks absent nodes and begins the paced moves of replicas. The rules are in `cluster/src/meta/`.

use std::collections::BTreeMap;
use std::time::Duration;

use conclave_cluster::meta::{AbsenceTimers, Meta, MetaRequest, NodeCapacity, Obstacle};
use conclave_raft::Leader;
use conclave_xmpp::Feature;
use futures_util::future::join_all;
use tokio::time::{Instant, sleep_until};
use tracing::{debug, info, warn};

use super::inventory::Inventories;
use crate::membership::Cluster;
use crate::telemetry::alarms::{Alarm, Alarms};
use crate::ticks;

const LOOK: Duration = Duration::from_secs(1);

/// An obstacle raises the alarm once it has lasted this long. A failover or one late answer ends sooner.
const BLOCKED_MAX: Duration = Duration::from_secs(5);

/// The pause between plans once no move has begun for as long, which can last for days. Each plan has all
/// nodes measure their data.
const WAITING_LOOK: Duration = Duration::from_secs(5);

/// How the alarm explains [`Obstacle::NoSpace`]. `cluster remove` looks for this text.
pub const NO_SPACE: &str = "the nodes that could take them lack the disk space; enlarge their volumes, raise `archive_bytes_max` \
                            if it is set, or add a node";

/// Runs for as long as the node does.
pub async fn supervise(cluster: Cluster, inventories: Inventories, alarms: Alarms) {
    let began = Instant::now();
    let mut timers = AbsenceTimers::default();
    let mut unblocked_at = began;
    let mut waits_since = began;
    let mut pause = LOOK;

    loop {
        sleep_until(ticks::next(pause)).await;
        let meta = cluster.meta().borrow().clone();

        let outcome = match cluster.meta_group().map(|group| group.leader().now()) {
            Some(Leader::Us(leadership)) if meta.has(Feature::Repair) => {
                let due = timers.tick(&meta, leadership.term(), began.elapsed());
                ask_all(&cluster, due.requests).await;

                let mut outcome = begin_moves(&cluster, &inventories).await;
                outcome.obstacles.extend(several_down(&due.several_down));
                outcome
            }
            _ => Outcome::default(),
        };

        if outcome.obstacles.is_empty() {
            unblocked_at = Instant::now();
        }
        let is_blocked = unblocked_at.elapsed() >= BLOCKED_MAX;
        alarms.set(Alarm::MovesBlocked, is_blocked.then(|| outcome.obstacles.join(". ")));

        if !outcome.waits {
            waits_since = Instant::now();
        }
        pause = if waits_since.elapsed() >= WAITING_LOOK { WAITING_LOOK } else { LOOK };
    }
}

#[derive(Default)]
struct Outcome {
    /// Whether shards have yet to move, and none could begin.
    waits: bool,
    /// The sentences of the alarm.
    obstacles: Vec<String>,
}

async fn begin_moves(cluster: &Cluster, inventories: &Inventories) -> Outcome {
    let meta = cluster.meta().borrow().clone();
    if meta.shards_to_move().is_empty() {
        return Outcome::default();
    }

    let plan = meta.plan_moves(&capacities(cluster, &meta, inventories).await);
    let waits = plan.moves.is_empty();
    ask_all(cluster, plan.moves.into_iter().map(MetaRequest::Move).collect()).await;

    let mut counts = BTreeMap::<Obstacle, usize>::new();
    for obstacle in plan.blocked.values() {
        *counts.entry(*obstacle).or_default() += 1;
    }
    let obstacles = counts.into_iter().map(|(obstacle, shards)| explained(obstacle, shards)).collect();
    Outcome { waits, obstacles }
}

/// Asks the running nodes, except those with a bad link or disk.
async fn capacities(cluster: &Cluster, meta: &Meta, inventories: &Inventories) -> BTreeMap<u32, NodeCapacity> {
    let low_scored = cluster.low_scored().borrow().clone();
    let sound = meta.nodes().iter().filter(|(node, entry)| entry.runs() && !low_scored.contains(node));
    let sound: Vec<u32> = sound.map(|(node, _)| *node).collect();

    let ask = |node| async move { Some((node, inventories.capacity_of(cluster.raft(), node).await?)) };
    join_all(sound.into_iter().map(ask)).await.into_iter().flatten().collect()
}

async fn ask_all(cluster: &Cluster, requests: Vec<MetaRequest>) {
    for request in requests {
        match (cluster.ask(request.clone()).await, request) {
            (Err(error), request) => return debug!(?request, %error, "meta has not confirmed the request; planning again"),
            (Ok(_), MetaRequest::MarkAbsent { incarnation, is_absent: true }) => {
                let node = incarnation.node;
                warn!(name: "node_absent", node, "a node has been down for `repair_after_seconds`; replacing its replicas");
            }
            (Ok(_), MetaRequest::Move(planned)) => {
                info!(name: "move_began", shard = planned.shard, from = ?planned.from, to = ?planned.to, "moving replicas");
            }
            (Ok(_), _) => {}
        }
    }
}

fn several_down(nodes: &[u32]) -> Option<String> {
    let nodes: Vec<String> = nodes.iter().map(u32::to_string).collect();
    (!nodes.is_empty())
        .then(|| format!("no repair begins, because several nodes are down ({}); restart them, or remove them", nodes.join(", ")))
}

fn explained(obstacle: Obstacle, shards: usize) -> String {
    let why = match obstacle {
        Obstacle::NoMajority => "they have no running majority; restart their nodes",
        Obstacle::NoSource => "no running node has a whole copy; restart the missing node, or remove it if its disk is lost",
        Obstacle::NoNode => {
            "each sound node has a replica already, or is in the wrong zone; restart the missing node, or add one in its zone"
        }
        Obstacle::NoSpace => NO_SPACE,
    };
    format!("{shards} of the shards cannot get a new replica: {why}")
}
