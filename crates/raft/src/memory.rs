//! Stores a record about each peer in this node's log, including how far the peer has synced its own log. With that record, this
//! node detects a peer that has lost data across a restart.

use prost::Message as _;

use crate::log::{Log, sync_signal};
use crate::transport::{Memory, Remembered};
use crate::{GroupId, Later, NodeId, wire};

/// The reserved group id under which the log stores a record about each peer, keyed by the peer's id.
pub(crate) const PEERS: u32 = GroupId::RESERVED;

/// Stores the transport's records about peers in the log.
pub(crate) struct PeerMemory(pub Log);

impl Memory for PeerMemory {
    fn recall(&self, node: NodeId) -> Option<Remembered> {
        let record = wire::Peer::decode(self.0.slot(PEERS, node.0)?).ok()?;
        Remembered::from_wire(&record)
    }

    fn remember(&self, node: NodeId, peer: Remembered) -> Later<'_, ()> {
        Box::pin(async move {
            let (done, synced) = sync_signal();
            self.0.room().await;
            match self.0.set(PEERS, node.0, peer.to_wire().encode_to_vec().into(), done) {
                Ok(()) => drop(synced.await),
                // The record is far below the log's size limit, so this happens only if the log is closed.
                Err(error) => {
                    tracing::error!(%node, error = %crate::fatal::explained(&error), "could not store a peer's identity")
                }
            }
        })
    }

    fn synced(&self) -> u64 {
        self.0.synced()
    }
}
