//! Sends a request to the leader of meta, whichever node that is.

use std::collections::BTreeSet;
use std::time::Duration;

use conclave_meta::{MetaDone, MetaRequest, wire as codec};
use conclave_raft::{Leader, NodeId};
use tokio::time::{Instant, sleep, timeout_at};

use super::calls::{MetaClient, wire};
use super::decisions::{Outcome, decide};
use super::{Inner, MetaError};
use crate::peer_calls::{CallError, call};

/// The pause before a request to meta is retried. Most failures are due to an election, which takes about 20 ms or more.
const PAUSE: Duration = Duration::from_millis(20);

/// How long to wait for one node to answer a request to meta, before asking another node.
const ANSWER_MAX: Duration = Duration::from_secs(2);

/// Sends a request to the leader of meta, and returns when the outcome is applied on this node.
pub(super) async fn ask(inner: &Inner, request: &MetaRequest, limit: Duration) -> Result<MetaDone, MetaError> {
    let deadline = Instant::now() + limit;
    let (count, done) = decided(inner, request, limit).await?;
    let mut applied = inner.applied.clone();
    match timeout_at(deadline, applied.wait_for(|applied| *applied >= count)).await {
        Ok(Ok(_)) => Ok(done),
        Ok(Err(_)) => Err(MetaError::Stopped),
        Err(_) => Err(MetaError::Late { limit, why: "the change is committed, but this node has not applied it yet".to_owned() }),
    }
}

/// Sends a request to meta's leader, and waits until the outcome is committed. Returns `(count, outcome)`. A node sees the
/// outcome once it has applied `count` entries of meta's log.
pub(super) async fn decided(inner: &Inner, request: &MetaRequest, limit: Duration) -> Result<(u64, MetaDone), MetaError> {
    let deadline = Instant::now() + limit;
    let mut way = Way::default();
    let mut why = "no leader is known".to_owned();
    loop {
        let asked = way.next(inner);
        match timeout_at(deadline, attempt(inner, request, asked)).await {
            Ok(Outcome::Judged { applied, outcome }) => {
                return outcome.map(|done| (applied, done)).map_err(MetaError::Refused);
            }
            Ok(Outcome::NotLeader(leader)) => {
                if leader.is_some_and(|leader| inner.raft.channel(leader).is_none()) {
                    inner.named.send_replace(leader);
                }
                way.hint = leader.filter(|leader| Some(*leader) != asked);
            }
            Ok(Outcome::Unknown(text)) => {
                way.avoided.extend(asked);
                why = text;
            }
            Err(_) => {}
        }
        if Instant::now() + PAUSE >= deadline {
            let why = why.trim_end_matches('.').to_owned();
            return Err(MetaError::Late { limit, why });
        }
        sleep(PAUSE).await;
    }
}

/// Chooses the node to try next when looking for the leader of meta.
#[derive(Default)]
struct Way {
    /// The node that the last answer named as the leader.
    hint: Option<NodeId>,
    /// Nodes to skip, because they were already asked or did not answer. The set is cleared when no other node is left to ask.
    avoided: BTreeSet<NodeId>,
}

impl Way {
    /// Picks the node to ask: first `hint`, then the leader that Raft knows. Both may be stale, so the other peers follow in
    /// turn.
    fn next(&mut self, inner: &Inner) -> Option<NodeId> {
        let heard = match inner.meta_group.leader().now() {
            Leader::Us(_) => return Some(inner.raft.id()),
            Leader::Other(node) => Some(node),
            Leader::Nobody => None,
        };
        let peers = inner.raft.peers().into_iter().map(|peer| peer.node);
        let candidates = self.hint.take().into_iter().chain(heard).chain(peers);
        let next = candidates.into_iter().find(|node| !self.avoided.contains(node));
        match next {
            // Only the leader that Raft knows is asked repeatedly. Any other candidate is asked once: if it does not lead, its
            // answer names the leader.
            Some(node) if heard != Some(node) => drop(self.avoided.insert(node)),
            Some(_) => {}
            None => self.avoided.clear(),
        }
        next
    }
}

async fn attempt(inner: &Inner, request: &MetaRequest, asked: Option<NodeId>) -> Outcome {
    match asked {
        None => Outcome::NotLeader(None),
        Some(node) if node == inner.raft.id() => decide(inner, request).await,
        Some(node) => ask_peer(inner, request, node).await,
    }
}

async fn ask_peer(inner: &Inner, request: &MetaRequest, node: NodeId) -> Outcome {
    let request = wire::AskRequest { request: codec::encode_request(request) };
    match call(&inner.raft, node, ANSWER_MAX, async move |channel| MetaClient::new(channel).ask(request).await).await {
        Ok(reply) => read(reply),
        Err(CallError::UnknownPeer) => Outcome::Unknown(format!("node {node} is not a known peer")),
        Err(CallError::TimedOut) => Outcome::Unknown(format!("the request to node {node} timed out")),
        Err(CallError::Failed(status)) => Outcome::Unknown(status.message().to_owned()),
    }
}

fn read(reply: wire::AskReply) -> Outcome {
    use wire::ask_reply::Outcome::{Judged, NotLeader, Unknown};
    match reply.outcome {
        Some(Judged(wire::Judged { applied, outcome })) => match codec::decode_outcome(&outcome) {
            Ok(outcome) => Outcome::Judged { applied, outcome },
            Err(cause) => Outcome::Unknown(cause.to_string()),
        },
        Some(NotLeader(wire::NotLeader { leader })) => Outcome::NotLeader((leader != 0).then_some(NodeId(leader))),
        Some(Unknown(text)) => Outcome::Unknown(text),
        None => Outcome::NotLeader(None),
    }
}
