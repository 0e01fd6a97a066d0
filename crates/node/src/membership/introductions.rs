//! Learns of new nodes from peers.
//!
//! A node normally learns of new nodes from the leader of meta. But the leader itself may have joined while this node was down.
//! This node then does not know the leader, and refuses its connections.
//!
//! So when an unknown node connects or is named as the leader, this node asks its known peers about it. A valid certificate does
//! not prove membership, because removed nodes still have theirs.

use std::sync::Arc;
use std::time::Duration;

use conclave_meta::Acquaintance;
use conclave_raft::{PeerState, PeerStatus};
use tokio::time::sleep;
use tracing::info;

use super::calls::{MetaClient, wire};
use super::{Inner, number_of};
use crate::peer_calls::call;

/// The minimum pause between two rounds of asking the peers for their lists of nodes.
const PAUSE: Duration = Duration::from_secs(1);

const ANSWER_MAX: Duration = Duration::from_secs(1);

/// Asks the peers about an unknown node that tries to connect or is named as the leader of meta. If a peer lists that node, this
/// node accepts it from then on.
///
/// A new node always has a higher number than any in the local replica of meta. So lower numbers cause no query.
pub(super) async fn ask(inner: Arc<Inner>) {
    let (mut strangers, mut named) = (inner.raft.strangers(), inner.named.subscribe());
    loop {
        let heard = tokio::select! {
            changed = strangers.changed() => changed,
            changed = named.changed() => changed,
        };
        if heard.is_err() {
            return;
        }
        let unknown = [*strangers.borrow_and_update(), *named.borrow_and_update()];
        let last = inner.meta().topology().last_node();
        if unknown.into_iter().flatten().filter_map(number_of).any(|node| node > last) {
            ask_all(&inner).await;
            sleep(PAUSE).await;
        }
    }
}

async fn ask_all(inner: &Inner) {
    let (mut answers, meta) = (Vec::new(), inner.meta());
    // A removed node stays connected until it has learnt of its removal, but is no longer trusted.
    let is_asked = |peer: &PeerStatus| {
        peer.state == PeerState::Connected && number_of(peer.node).is_some_and(|node| !meta.topology().is_gone(node))
    };
    for peer in inner.raft.peers().into_iter().filter(is_asked) {
        let send = async |channel| MetaClient::new(channel).nodes(wire::NodesRequest::default()).await;
        // Skip a peer that does not answer. Other peers may list the same nodes, and the next call asks this peer again.
        if let Ok(reply) = call(&inner.raft, peer.node, ANSWER_MAX, send).await {
            answers.push(read(reply));
        }
    }
    let meta = inner.meta();
    inner.told.send_if_modified(|told| {
        let now = meta.topology().introduced(told, &answers);
        for (node, peer) in now.iter().filter(|(node, _)| !told.contains_key(node)) {
            info!(node, peer, "learned of a new node from a peer; it is not in this node's replica of meta yet");
        }
        std::mem::replace(told, now.clone()) != now
    });
}

/// Parses a peer's list of nodes. Skips nodes whose address is not of the form `host:port`.
fn read(reply: wire::NodesReply) -> Acquaintance {
    let nodes =
        reply.nodes.into_iter().filter(|said| conclave_config::is_host_and_port(&said.peer)).map(|said| (said.node, said.peer));
    Acquaintance { nodes: nodes.collect(), last_node: reply.last_node }
}
