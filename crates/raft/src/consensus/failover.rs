//! Elections when a leader is proven dead, or has fallen silent.
//!
//! A follower neither votes nor campaigns while its leader may be alive. This normally delays an election by a second or more.
//! But a refused reconnect proves that the leader's process is gone. One of the remaining voters (the *survivors*) then campaigns
//! at once. Each other survivor may vote as soon as its own reconnect to the leader is refused.

use std::sync::Arc;
use std::time::Duration;

use openraft::raft::VoteRequest;
use tokio::time::Instant;

use super::replica::Replica;
use super::types::{LogId, Vote};
use super::{codec, pulse};
use crate::NodeId;

/// How long the chosen candidate has to win the election. After that, the remaining voters choose a candidate again.
const ROUND: Duration = Duration::from_millis(150);

/// How many times the voters choose a candidate. If none wins, they fall back to Raft's election timeouts.
const ROUNDS: usize = 5;

/// The timeout for asking another voter for its last log id, if a majority can do without that voter.
const ANSWER_MAX: Duration = Duration::from_millis(50);

/// How long a voter waits for proof of the leader's death before it answers a candidate. The proof is a refused reconnect. The
/// voter waits only if its connection to the leader is still up or has just broken.
pub(crate) const OWN_PROOF_MAX: Duration = Duration::from_millis(50);

/// Starts a failover if `dead` was the leader of this group. A leader stops relying on its prompt followers.
pub(crate) async fn on_death(replica: Arc<Replica>, dead: NodeId) {
    replica.lazy.hurry();

    if replica.heard_leader() != Some(dead) || !replica.voters().contains(&replica.node) {
        return;
    }
    for round in 0..ROUNDS {
        let first = first_in_line(&replica, dead, round).await;
        // Stop the failover if a new leader has been elected, or if the dead node has restarted.
        let led = replica.heard_leader().is_some_and(|leader| leader != dead);
        if led || !replica.transport.is_dead(dead) || replica.stop.is_cancelled() {
            return;
        }
        if first == replica.node {
            tracing::info!(group = %replica.group, %dead, "the leader is confirmed down; starting an election");
            let _ = replica.raft.trigger().elect(false).await;
        }
        tokio::time::sleep(ROUND).await;
    }
}

/// Starts a failover when the leader is silent. `vote` identifies the leader, and `since` is when the silence began.
///
/// All followers notice the silence at once, so they choose a single candidate to avoid a split vote. The candidate starts with a
/// pre-vote, because other nodes may still hear the leader.
pub(super) async fn on_silence(replica: Arc<Replica>, vote: Vote, since: Instant) {
    let timing = replica.timing;
    // Wait at least one pulse interval: if this node itself stalled, a pulse may be waiting in its socket.
    tokio::time::sleep_until((since + timing.election_max + timing.election_min).max(Instant::now() + timing.pulse())).await;
    let is_missed = || !replica.stop.is_cancelled() && replica.vote() == vote && replica.leases().misses(since);
    for round in 0..ROUNDS {
        if !is_missed() || !replica.voters().contains(&replica.node) {
            break;
        }
        if first_in_line(&replica, NodeId(vote.leader_id.node_id), round).await == replica.node && is_missed() {
            let _ = replica.raft.trigger().elect(true).await;
        }
        tokio::time::sleep(ROUND).await;
    }
    replica.leases().give_up(since);
    pulse::switch_election_timer(&replica);
}

/// Chooses one candidate among the surviving voters, because two would split the vote. The voter with the longest log is chosen,
/// since no other could win. The group id breaks ties, which spreads the dead node's groups over the survivors.
///
/// A voter may fail to report its last log id in time. Comparing logs could then make two voters choose themselves in every
/// round. So in that case the voters take turns by `round`.
async fn first_in_line(replica: &Replica, gone: NodeId, round: usize) -> NodeId {
    let survivors: Vec<NodeId> =
        replica.voters().into_iter().filter(|voter| *voter != gone && !replica.transport.is_dead(*voter)).collect();
    let turn = (replica.group.0 as usize + round) % survivors.len().max(1);

    // Taking turns may waste a round on a lazy follower. Waiting is cheaper if the election needs every survivor anyway.
    let needs_all = survivors.len() == replica.voters().len() / 2 + 1;
    let limit = if needs_all { ROUND } else { ANSWER_MAX };
    let asked = survivors.iter().enumerate().map(|(at, survivor)| async move {
        let last = if *survivor == replica.node { Some(replica.last()) } else { ask(replica, *survivor, limit).await };
        last.map(|last| (last, at == turn, *survivor))
    });
    let answers = futures_util::future::join_all(asked).await;
    if answers.iter().any(Option::is_none) {
        return survivors.get(turn).copied().unwrap_or(replica.node);
    }
    answers.into_iter().flatten().max().map_or(replica.node, |(_, _, first)| first)
}

/// Gets the last log id of the node `survivor` by sending it a dummy pre-vote. The outer `None` means that it did not answer.
async fn ask(replica: &Replica, survivor: NodeId, limit: Duration) -> Option<Option<LogId>> {
    let mut client = replica.transport.client(survivor)?;
    let vote = replica.vote();
    let request = VoteRequest::new(Vote::new(vote.leader_id.term + 1, replica.node.0), replica.last());
    let request = codec::write_vote_request(replica.group.0, &request);
    let reply = tokio::time::timeout(limit, client.pre_vote(request)).await.ok()?.ok()?.into_inner();
    let answers = !reply.unknown_group && reply.failed.is_empty();
    answers.then(|| reply.last.as_ref().map(codec::read_log_id))
}

/// Whether the group's leader has refused a connection from this node, which proves that the leader is dead. Waits briefly for a
/// reconnect that is in progress.
pub(crate) async fn leader_is_dead(replica: &Replica, candidate: NodeId) -> bool {
    let heard = replica.heard_leader();
    if !replica.timing.elect_on_death {
        return false;
    }
    if heard.is_some_and(|leader| leader == candidate || leader == replica.node) {
        return false;
    }
    // After a restart, this node may not know the leader. Then require proof of death for every voter except this node and the
    // candidate.
    let others = || replica.voters().into_iter().filter(|voter| *voter != candidate && *voter != replica.node);
    let suspects: Vec<NodeId> = heard.map_or_else(|| others().collect(), |leader| vec![leader]);
    let proofs = suspects.iter().map(|suspect| replica.transport.dies(*suspect, OWN_PROOF_MAX));
    let proven = futures_util::future::join_all(proofs).await;
    // A new leader may have appeared during the wait, and that leader is not proven dead.
    !proven.is_empty() && proven.into_iter().all(|dead| dead) && replica.heard_leader() == heard
}
