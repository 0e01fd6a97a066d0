//! Failure detection: each node sends heartbeats to the leader of meta, and the leader ends the incarnation of a silent node.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use conclave_meta::{DeathCause, EndReason, Incarnation, LivenessLimits, Meta, MetaRequest};
use conclave_raft::{Leader, NodeId, PeerState};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout_at};
use tracing::{info, warn};

use super::calls::{MetaClient, wire};
use super::decisions::{Outcome, decide};
use super::{Inner, number_of, raft_id};
use crate::locks::Locked;
use crate::peer_calls::call;
use crate::ticks;

/// How often the leader of meta looks for nodes whose heartbeats have stopped.
const LOOK: Duration = Duration::from_millis(250);

const ANSWER_MAX: Duration = Duration::from_secs(1);

/// How much longer the leader waits for a silent node that others reach. A leader behind a cut link hands over within this time.
const CUT_OFF_MAX: Duration = Duration::from_secs(15);

/// Sends heartbeats to the leader of meta.
pub(super) async fn tell(inner: Arc<Inner>) {
    let mut timer = HeartbeatTimer::new(&inner);
    loop {
        timer.beat(&inner).await;
        let request = wire::AliveRequest { incarnation: inner.me.borrow().number };
        for node in possible_leaders(&inner) {
            let reply = call(&inner.raft, node, ANSWER_MAX, async move |channel| MetaClient::new(channel).alive(request).await);
            // Ignore a failure: Raft itself detects an unresponsive leader.
            inner.spawn(async move { drop(reply.await) });
        }
    }
}

/// A node that can call its peers, but takes no calls, serves its clients. It just does not hear of a new leader of meta.
fn possible_leaders(inner: &Inner) -> BTreeSet<NodeId> {
    let mut nodes: BTreeSet<NodeId> = inner.scoreboard.verdict.borrow().cut.iter().copied().map(raft_id).collect();
    if let Leader::Other(leader) = inner.meta_group.leader().now() {
        nodes.insert(leader);
    }
    nodes
}

struct HeartbeatTimer {
    meta: watch::Receiver<Arc<Meta>>,
    interval: Duration,
    last: Instant,
}

impl HeartbeatTimer {
    fn new(inner: &Inner) -> HeartbeatTimer {
        HeartbeatTimer { meta: inner.meta.clone(), interval: inner.timing().alive_interval(), last: Instant::now() }
    }

    /// Waits until the next heartbeat is due. Returns at once if the heartbeat interval changes.
    async fn beat(&mut self, inner: &Inner) {
        let due = self.last + self.interval;
        loop {
            match timeout_at(due, self.meta.changed()).await {
                Ok(Ok(())) => {
                    let interval = inner.timing().alive_interval();
                    if std::mem::replace(&mut self.interval, interval) != interval {
                        break;
                    }
                }
                // The meta task has ended, so the node is shutting down.
                Ok(Err(_)) => break sleep_until(due).await,
                Err(_) => break,
            }
        }
        self.last = Instant::now();
    }
}

/// While this node leads meta, ends the incarnations of nodes whose heartbeats have stopped.
pub(super) async fn watch(inner: Arc<Inner>) {
    let mut ticks = ticks::every(LOOK);
    loop {
        ticks.tick().await;
        let Leader::Us(leadership) = inner.meta_group.leader().now() else { continue };
        let dead = dead(&inner);
        let living = others_that_run(&inner.meta(), inner.node);
        let timing = inner.timing();
        let limits = LivenessLimits { silent: timing.silent_max, dead: timing.dead_max };
        let ended = inner.liveness.locked().look(leadership.term(), inner.now(), &living, &dead, limits);
        for (incarnation, why) in ended {
            if !is_only_cut_off(&inner, incarnation.node, why, limits) {
                end(&inner, incarnation, why).await;
            }
        }
    }
}

/// Whether other nodes still reach a silent node. The fault may then be the leader's, which is about to hand meta over.
fn is_only_cut_off(inner: &Inner, node: u32, why: DeathCause, limits: LivenessLimits) -> bool {
    let is_recent = matches!(why, DeathCause::Silent(silent) if silent < limits.silent + CUT_OFF_MAX);
    is_recent && inner.scoreboard.scores.locked().is_reached_by_others(node, limits.silent, ticks::elapsed())
}

async fn end(inner: &Inner, incarnation: Incarnation, why: DeathCause) {
    let Incarnation { node, number } = incarnation;
    match why {
        DeathCause::Dead => warn!(name: "node_dead", node, incarnation = number, "declaring a node dead: its process has exited"),
        DeathCause::Silent(silent) => {
            let silent = silent.as_millis();
            warn!(name: "node_dead", node, incarnation = number, "declaring a node dead: no heartbeat for {silent} ms");
        }
    }
    match decide(inner, &MetaRequest::End { incarnation, why: EndReason::Silent }).await {
        Outcome::Judged { .. } => {}
        // If this node still leads meta, it retries at the next tick. Otherwise the new leader detects the dead node.
        Outcome::NotLeader(_) | Outcome::Unknown(_) => {
            info!(node, "could not record in meta that the node is dead; retrying")
        }
    }
}

fn dead(inner: &Inner) -> Vec<u32> {
    let peers = inner.raft.peers().into_iter().filter(|peer| peer.state == PeerState::Dead);
    peers.filter_map(|peer| number_of(peer.node)).collect()
}

fn others_that_run(meta: &Meta, me: u32) -> Vec<Incarnation> {
    let all = meta.topology().nodes().iter().filter(|(node, entry)| **node != me && entry.runs());
    all.map(|(node, entry)| Incarnation { node: *node, number: entry.incarnation }).collect()
}
