//! A node that cannot reach a peer asks the others for its address. After a restart under Kubernetes, DNS keeps the old one for up to
//! 30 s, and two restarted nodes would not find each other.

use std::collections::HashMap;

use conclave_raft::{PeerStatus, RaftNode};

use crate::membership::{number_of, raft_id};

/// The question: the peers to which this node has no connection.
pub(super) fn unreached(raft: &RaftNode) -> Vec<u32> {
    let peers = raft.peers().into_iter();
    peers.filter(|peer| peer.connected_at.is_none()).filter_map(|peer| number_of(peer.node)).collect()
}

/// The answer: where this node is connected to the `wanted` peers.
pub(super) fn of(raft: &RaftNode, wanted: &[u32]) -> HashMap<u32, String> {
    let address = |peer: PeerStatus| {
        let node = number_of(peer.node).filter(|node| wanted.contains(node))?;
        Some((node, peer.connected_at?.to_string()))
    };
    raft.peers().into_iter().filter_map(address).collect()
}

/// Passes an answer to the transport.
pub(super) fn suggest(raft: &RaftNode, addresses: HashMap<u32, String>) {
    for (node, address) in addresses {
        if let Ok(address) = address.parse() {
            raft.suggest_address(raft_id(node), address);
        }
    }
}
