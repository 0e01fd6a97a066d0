//! What an outage run adds to an ordinary one: the cluster's settings, the pinned clients, and the answers of `/readyz`.

use std::io::ErrorKind::ConnectionRefused;
use std::net::SocketAddr;
use std::thread::sleep;
use std::time::{Duration, Instant};

use conclave_cluster::shard::map::ShardMap;
use conclave_testkit::net;
use tokio::sync::watch;
use tokio::task::{block_in_place, spawn_blocking};

use super::{ARRIVED_MAX, HEALED_MAX, Order, upgrade};
use crate::arena::faults::{Class, failure_domain};
use crate::arena::{Arena, Ground};
use crate::judge::{Event, Phase};
use crate::traffic::pinned::{PinnedClients, Setup};
use crate::traffic::recorder::Recorder;

/// Leaves time for the adoption of a dead node's sessions, and ends before its late clients return.
const GRACE: Duration = Duration::from_secs(10);

/// The server's default. A gray node may count as dead until the cluster has recovered, and its clients must outlast that.
const GRACE_OF_GRAY_NODES: Duration = Duration::from_secs(30);

/// All clients return, so no grace period has to end after the fault. The occupant lists must be right after 5 s (I13).
pub(super) const PROVING_MIN: Duration = Duration::from_secs(6);

const REPAIR_AFTER_SECONDS: &str = "10";

/// How often each node is asked whether it is ready.
const READINESS_EVERY: Duration = Duration::from_millis(250);

/// A node that takes longer is not ready, as for the kubelet by default.
const READINESS_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) fn grace(class: Class) -> Duration {
    if class.is_gray() { GRACE_OF_GRAY_NODES } else { GRACE }
}

/// Gives the nodes zones or machines, if the order needs them.
pub(super) fn ground(order: &Order, ground: Ground) -> Ground {
    let variable = match order.outage() {
        Some(Class::ZoneLoss) => "CONCLAVE_ZONE",
        Some(Class::MachineLoss) => "CONCLAVE_MACHINE",
        _ => return ground,
    };
    let name = |node| format!("site-{}", failure_domain(node, order.nodes));
    (1..=order.nodes).fold(ground, |ground, node| ground.with_at(node, variable, &name(node)))
}

/// Returns when the outage can begin. Does nothing if the order has none.
pub(super) async fn prepare(
    order: &Order,
    arena: &Arena,
    recorder: &Recorder,
    phase: watch::Receiver<Phase>,
) -> Result<Option<PinnedClients>, String> {
    let Some(class) = order.outage() else { return Ok(None) };
    block_in_place(|| configure(class, arena))?;

    for node in arena.nodes() {
        let http = block_in_place(|| arena.http(node))?;
        let (recorder, phase) = (recorder.clone(), phase.clone());
        spawn_blocking(move || watch_readiness(node, http, &recorder, &phase));
    }

    let groups = block_in_place(|| upgrade::status(arena))?.groups;
    let setup = Setup {
        seed: order.seed,
        nodes: order.nodes,
        shards: ShardMap::new(groups.iter().filter_map(|group| group.shard).count() as u16),
        logs_in_anew: class == Class::DrainAndLogin,
        doors: arena.doors(),
        recorder: recorder.clone(),
        phase,
    };
    PinnedClients::begin(setup, ARRIVED_MAX).await.map(Some)
}

fn configure(class: Class, arena: &Arena) -> Result<(), String> {
    let (key, value) = match class {
        Class::SecondDeath => ("repair_after_seconds", REPAIR_AFTER_SECONDS),
        Class::TwoDeaths => ("shard_replicas", "5"),
        _ => return Ok(()),
    };
    arena.by_any(None, |node| arena.tell(node, &["settings", "set", key, value]))?;
    arena.await_whole(HEALED_MAX)
}

/// Records each change of a node's readiness, until the fault is over or the node has died.
fn watch_readiness(node: u32, http: SocketAddr, recorder: &Recorder, phase: &watch::Receiver<Phase>) {
    let mut was_ready = false;
    while phase.has_changed().is_ok() && *phase.borrow() < Phase::Heal {
        let asked = Instant::now();
        let response = net::try_get(http, "/readyz", Some(READINESS_TIMEOUT));
        let ready = response.as_ref().is_ok_and(|response| response.starts_with("HTTP/1.1 200"));
        if ready != was_ready {
            // A node that does not answer has been unready since the question.
            recorder.record_since((!ready).then_some(asked), "balancer", node, "", Event::Readiness { ready });
            was_ready = ready;
        }

        // Another process may get the port of a dead node.
        if response.is_err_and(|error| error.kind() == ConnectionRefused) {
            return;
        }
        sleep(READINESS_EVERY);
    }
}
