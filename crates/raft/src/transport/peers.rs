//! The peer table: the nodes that may connect to us, and their addresses.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};

use super::dialler::Dialler;
use super::hello::Absence;
use super::peer::Peer;
use super::{PeerStatus, Transport};
use crate::NodeId;

/// The table of all peers. Each peer has a task that keeps this node connected to it.
#[derive(Default)]
pub(super) struct Peers {
    table: RwLock<Table>,
}

#[derive(Default)]
struct Table {
    peers: BTreeMap<NodeId, Arc<Peer>>,
    /// The highest node id that the cluster had assigned when this table was set, if known.
    last: Option<NodeId>,
}

impl Peers {
    pub fn get(&self, node: NodeId) -> Option<Arc<Peer>> {
        self.find(node).ok()
    }

    /// Returns the peer, or the reason why the node is not in the table.
    pub fn find(&self, node: NodeId) -> Result<Arc<Peer>, Absence> {
        let table = self.read();
        match table.peers.get(&node) {
            Some(peer) => Ok(peer.clone()),
            None if Some(node) <= table.last => Err(Absence::Removed),
            None => Err(Absence::Unknown),
        }
    }

    fn read(&self) -> RwLockReadGuard<'_, Table> {
        self.table.read().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Transport {
    /// Replaces the allowed peers and their addresses (`host:port`). This node may be listed. If a peer is no longer listed, its
    /// connections in both directions are closed at once, and new ones are rejected. A new address causes a reconnect.
    ///
    /// `last` is the highest node id assigned so far, if known. An unlisted node with an id up to `last` must have been removed,
    /// and is told so when it connects.
    pub fn set_peers(&self, peers: BTreeMap<NodeId, String>, last: Option<NodeId>) {
        let mut table = self.peers.table.write().unwrap_or_else(PoisonError::into_inner);
        table.last = last;
        table.peers.retain(|node, peer| {
            let stays = peers.contains_key(node);
            if !stays {
                tracing::info!(%node, "no longer a peer; closing its connections");
                peer.revoked.cancel();
            }
            stays
        });
        for (node, address) in peers.into_iter().filter(|(node, _)| *node != self.local.node) {
            match table.peers.get(&node) {
                Some(peer) => {
                    peer.address.send_if_modified(|before| std::mem::replace(before, address.clone()) != address);
                }
                None => drop(table.peers.insert(node, self.start_dialling(node, address))),
            }
        }
    }

    fn start_dialling(&self, node: NodeId, address: String) -> Arc<Peer> {
        let (peer, events) = Peer::new(&self.local, node, address);
        let dialler = Dialler::new(self.local.clone(), peer.clone(), events);
        self.local.tasks.spawn_on(dialler.run(), &self.local.runtime);
        peer
    }

    /// The address of each peer, excluding this node.
    pub fn peers(&self) -> BTreeMap<NodeId, String> {
        self.peers.read().peers.iter().map(|(node, peer)| (*node, peer.address.borrow().clone())).collect()
    }

    /// The connection status of each peer.
    pub fn status(&self) -> Vec<PeerStatus> {
        self.peers.read().peers.values().map(|peer| peer.status()).collect()
    }
}
