//! A pulse is one message to a peer that replaces the heartbeats of all groups that this node leads. See [`super::leases`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::raft::AppendEntriesRequest;
use tokio::sync::oneshot;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

use super::calls::Replicas;
use super::replica::Replica;
use super::types::{Types, Vote, instant, is_majority};
use super::{codec, failover, lazy, leadership, transfer};
use crate::node::{Inner, held};
use crate::opaque::Opaque;
use crate::tasks;
use crate::wire::{self, to_leader::Answer};
use crate::{GroupId, NodeId};

/// How often a leader checks that its openraft task still responds, counted in pulses.
const CORE_ASKED_EVERY: u64 = 5;

/// A follower with more committed entries than this to execute says so to its leader. A busy one can be a whole batch behind.
const UNEXECUTED_MAX: u64 = 1024;

/// A failover takes less than this. After a longer silence, this node was suspended itself.
const FAILOVER_MAX: Duration = Duration::from_secs(3);

/// Entries stay in memory for this long, and at most twice as long. Lazy followers and failovers need them sooner.
const CACHE_AGE: Duration = Duration::from_secs(3);

/// The groups that one pulse covers. Each pair holds a group's local replica and that group's part of the message.
type Named = Vec<(Arc<Replica>, wire::Led)>;

/// Sends this node's pulses, and starts a failover in each group whose leader has stopped sending pulses.
pub(crate) async fn run(node: Opaque<Inner>) {
    let mut beats = interval(node.settings.timing.pulse());
    beats.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let mut count = 0;
    let mut evicted_at = Instant::now();

    while node.stop.run_until_cancelled(beats.tick()).await.is_some() {
        count += 1;
        let (now, mut pulses) = (Instant::now(), BTreeMap::<NodeId, Named>::new());
        for replica in node.replicas.all() {
            let missed = replica.leases().begins_to_miss(now);
            if let Some((vote, since)) = missed {
                tasks::spawn(fail_over(node.clone(), replica.clone(), vote, since));
            }

            check_quorum(&replica);
            lazy::on_pulse(&replica, &node.answer_times, now);
            if lead(&replica, now, &mut pulses) && count % CORE_ASKED_EVERY == 0 {
                ask_core(replica, now);
            }
        }
        for (peer, named) in pulses {
            let pulse = wire::Pulse { groups: named.iter().map(|(_, led)| *led).collect() };
            if let Some(answer) = node.streams.pulse(peer, pulse) {
                tasks::spawn(hear(peer, named, now, answer));
            }
        }

        if now >= evicted_at + CACHE_AGE {
            evicted_at = now;
            node.disk.log.evict_aged();
        }
    }
}

/// Replaces a silent leader, and records it if another one takes over. Without that, this node may be the one that is cut off.
async fn fail_over(node: Opaque<Inner>, replica: Arc<Replica>, vote: Vote, since: Instant) {
    let silent = NodeId(vote.leader_id.node_id);
    // The target of a transfer stops hearing its predecessor too.
    let has_handed_over = replica.vote() != vote;
    failover::on_silence(replica.clone(), vote, since).await;
    if has_handed_over {
        return;
    }

    let replaced = timeout(replica.timing.election_max, transfer::leader_other_than(&replica, silent)).await;
    if replaced.is_ok() && since.elapsed() < FAILOVER_MAX && !replica.transport.is_dead(silent) {
        held(&node.silent_leaders).insert(silent);
    }
}

/// Wakes the watchers of a leader that has lost its majority, and decides to which voters it falls silent.
///
/// openraft's `quorum_loss_probe_interval` cannot do this. Pulses bypass openraft, so it would take an idle leader for a lost one.
fn check_quorum(replica: &Replica) {
    let mut released = BTreeSet::new();
    if leadership::is_unconfirmed(replica) {
        replica.leading_changed.notify_waiters();
        released = connected_minority(replica);
    }
    replica.leases().released = released;
}

/// The voters that this node is connected to, itself included; empty if they are a majority. A voter that hears a leader votes
/// for no other node, and the other voters may need its vote.
fn connected_minority(replica: &Replica) -> BTreeSet<NodeId> {
    let members = replica.server.borrow_watched().membership_config.clone();
    let is_connected = |node: &u64| *node == replica.node.0 || replica.transport.is_connected(NodeId(*node));
    let connected: BTreeSet<u64> = members.voter_ids().filter(is_connected).collect();

    if members.get_joint_config().iter().all(|voters| is_majority(&connected, voters)) {
        return BTreeSet::new();
    }
    connected.into_iter().map(NodeId).collect()
}

/// If this replica leads, adds its group to the pulse for each follower, and triggers a heartbeat if a follower has no lease.
/// Returns whether it added the group.
fn lead(replica: &Arc<Replica>, now: Instant, pulses: &mut BTreeMap<NodeId, Named>) -> bool {
    let (vote, followers) = {
        let metrics = replica.metrics.borrow_watched();
        let vote = metrics.vote;
        if metrics.state != ServerState::Leader || !vote.is_committed() || vote.leader_id.node_id != replica.node.0 {
            return false;
        }
        let others = metrics.replication.iter().flatten().filter(|(node, _)| **node != replica.node.0);
        (vote, others.map(|(node, matched)| (NodeId(*node), metrics.cluster_committed.min(*matched))).collect::<Vec<_>>())
    };
    let hangs = replica.leases().core_asked.is_some_and(|asked| now > asked + replica.timing.election_max);
    if hangs || replica.is_leaving() || followers.is_empty() {
        return false;
    }
    // While a barrier is in progress, trigger a heartbeat with every pulse. openraft itself sends only one heartbeat per barrier,
    // and does not retry it.
    let mut needs_heartbeat = replica.leases().is_proving;
    for (peer, committed) in followers {
        if replica.leases().released.contains(&peer) {
            continue;
        }

        let holds = replica.leases().holds(peer, vote, now);
        needs_heartbeat |= !holds && !replica.transport.is_dead(peer) && !has_just_answered(replica, peer, now);
        let committed = committed.as_ref().map(codec::write_log_id);
        let led = wire::Led { group: replica.group.0, term: vote.leader_id.term, committed };
        pulses.entry(peer).or_default().push((replica.clone(), led));
    }
    if needs_heartbeat {
        heartbeat(replica);
    }
    true
}

/// Whether the peer answered within the heartbeat interval. A reply to an append counts as much as a reply to a heartbeat.
fn has_just_answered(replica: &Replica, peer: NodeId, now: Instant) -> bool {
    let acknowledged = replica.metrics.borrow_watched().heartbeat.as_ref().and_then(|all| *all.get(&peer.0)?);
    acknowledged.is_some_and(|at| now < instant(at) + replica.timing.heartbeat)
}

/// Checks that the replica's openraft task responds. If the task hangs, pulses omit the group, so that the followers elect
/// another leader.
fn ask_core(replica: Arc<Replica>, now: Instant) {
    if *replica.leases().core_asked.get_or_insert(now) == now {
        tasks::spawn(async move {
            if replica.raft.with_raft_state(|_| ()).await.is_ok() {
                replica.leases().core_asked = None;
            }
        });
    }
}

/// Triggers a heartbeat, unless openraft's queue is full. Waiting for the queue would delay the other groups.
fn heartbeat(replica: &Replica) {
    let _ = tokio::task::unconstrained(replica.raft.trigger().heartbeat()).now_or_never();
}

async fn hear(peer: NodeId, named: Named, asked: Instant, answer: oneshot::Receiver<Answer>) {
    let Ok(Answer::Promise(reply)) = answer.await else { return };
    named.first().inspect(|(replica, _)| replica.transport.observe(peer, reply.synced));
    let leased: BTreeSet<u32> = reply.groups.into_iter().collect();
    let applying: BTreeSet<u32> = reply.applying.into_iter().collect();
    for (replica, led) in named {
        if applying.contains(&led.group) {
            held(&replica.applying).insert(peer);
        } else {
            held(&replica.applying).remove(&peer);
        }

        if leased.contains(&led.group) {
            let members = replica.server.borrow_watched().membership_config.clone();
            replica.leases().got(peer, Vote::new_committed(led.term, replica.node.0), asked, members.get_joint_config());
        } else {
            replica.leases().declined(peer);
            heartbeat(&replica);
        }
    }
}

/// The groups of a pulse in which this node could not serve as leader yet, even if its log is complete.
pub(super) fn applying(replicas: &Replicas, pulse: &wire::Pulse) -> Vec<u32> {
    let is_applying = |led: &&wire::Led| {
        // A leader that lacks a link cannot serve the clients of the node at its other end.
        let linked = replicas.get(GroupId(led.group)).filter(|replica| !replica.transport.is_linking());
        let executed = linked.and_then(|replica| replica.executed.index());
        let committed = led.committed.map_or(0, |id| id.index);
        executed.is_none_or(|executed| executed + UNEXECUTED_MAX < committed)
    };
    pulse.groups.iter().filter(is_applying).map(|led| led.group).collect()
}

/// Handles a pulse: passes its new commit indexes to openraft, and returns the groups for which this node grants a lease.
pub(super) fn answer(replicas: &Replicas, from: NodeId, pulse: wire::Pulse) -> Vec<u32> {
    let grant = |led: wire::Led| {
        let (replica, vote) = (replicas.get(GroupId(led.group))?, Vote::new_committed(led.term, from.0));
        let committed = led.committed.as_ref().map(codec::read_log_id);
        if replica.vote() != vote {
            return None;
        }
        let is_news = replica.leases().grant(vote, committed, Instant::now())?;
        if is_news {
            let append = AppendEntriesRequest { vote, prev_log_id: committed, entries: Vec::new(), leader_commit: committed };
            tasks::spawn(async move { drop(replica.raft.append_entries(append).await) });
        }
        Some(led.group)
    };
    pulse.groups.into_iter().filter_map(grant).collect()
}

/// Triggers a heartbeat before an idle leader writes. openraft refuses writes unless a majority has recently acknowledged a
/// heartbeat. No round trip is needed: this node answers on behalf of each follower with a valid lease.
pub(super) async fn wake(replica: &Replica) {
    let pulse = replica.timing.pulse();
    let is_awake = |metrics: &openraft::RaftMetrics<Types>| {
        metrics.last_quorum_acked.is_some_and(|acknowledged| instant(acknowledged).elapsed() < 2 * pulse)
    };
    if is_awake(&replica.metrics.borrow_watched()) {
        return;
    }
    let vote = replica.vote();
    if replica.leases().is_supported(vote, Instant::now()) {
        let _ = replica.raft.trigger().heartbeat().await;
        let _ = timeout(replica.timing.lease(), replica.raft.metrics().wait_until(is_awake)).await;
    }
}

/// Switches openraft's election timer on or off. It is off in a leader, and in a follower that is receiving its leader's pulses.
pub(super) fn switch_election_timer(replica: &Replica) {
    let leases = replica.leases();
    let server = replica.server.borrow_watched();
    replica.raft.runtime_config().elect(server.state != ServerState::Leader && !leases.follows(server.vote));
}
