//! A new home announces itself to the edges of all nodes. A frozen or unreachable home closes no stream, and an edge without a
//! replica sees no election.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use bytes::Bytes;
use conclave_cluster::edge::driver::NewHome;
use conclave_cluster::wire::delivery::Announcement;
use conclave_raft::RaftNode;
use tokio::sync::watch;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;

use super::bytes_codec::BytesCodec;
use crate::locks::Locked;
use crate::peer_calls::call;
use crate::tasks;

pub(super) const ANNOUNCE: &str = "/conclave.delivery.v1.Delivery/Announce";

/// The timeout of the call. By then the edge's connection to a silent home has timed out, and the edge searches by itself.
const ANNOUNCE_MAX: Duration = Duration::from_secs(4);

/// The newest announced home of each shard that has an edge on this node.
#[derive(Debug, Default)]
pub struct AnnouncedHomes(Mutex<BTreeMap<u16, watch::Sender<NewHome>>>);

impl AnnouncedHomes {
    pub fn watch(&self, shard: u16) -> watch::Receiver<NewHome> {
        self.0.locked().entry(shard).or_default().subscribe()
    }

    /// Passes the announcement of `node` to the shard's edge.
    pub fn note(&self, node: u32, Announcement { shard, epoch }: Announcement) {
        if let Some(newest) = self.0.locked().get(&shard).filter(|newest| newest.borrow().epoch < epoch) {
            newest.send_replace(NewHome { node, epoch });
        }
    }
}

/// Sends an announcement to other nodes, in the background.
pub fn announce(raft: &RaftNode, nodes: impl Iterator<Item = u32>, announcement: Announcement) {
    for node in nodes {
        let request = tonic::Request::new(Bytes::from(announcement.encode()));
        let send = async move |channel| Grpc::new(channel).unary(request, PathAndQuery::from_static(ANNOUNCE), BytesCodec).await;
        let reply = call(raft, node, ANNOUNCE_MAX, send);
        // A lost announcement only costs time.
        tasks::spawn(async move { drop(reply.await) });
    }
}
