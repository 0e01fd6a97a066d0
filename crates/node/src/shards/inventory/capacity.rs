//! How large the replicas of a node are, and how much more its disk can take.

use std::time::Duration;

use conclave_cluster::meta::{DiskBytes, NodeCapacity};
use conclave_cluster::wholeness::ReplicaReport;
use conclave_raft::RaftNode;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::{Inventories, InventoryClient, wire};
use crate::membership::raft_id;
use crate::storage::archives::archive_dir;
use crate::storage::files::Files;
use crate::storage::space::{bytes_below, state_bytes};

/// The timeout for a node's answer, for which it lists all segments of its archives.
const ANSWER_MAX: Duration = Duration::from_secs(3);

/// A state arrives as a snapshot file, and its installation needs up to twice as much again.
const STATE_COPIES: u64 = 3;

impl Inventories {
    /// `None` if the node is starting, or does not answer.
    pub(crate) async fn capacity_of(&self, raft: &RaftNode, node: u32) -> Option<NodeCapacity> {
        let reply = async {
            if raft_id(node) == raft.id() {
                return self.local_capacity().await;
            }
            let mut client = InventoryClient::new(raft.channel(raft_id(node))?);
            Some(client.capacity(wire::CapacityRequest {}).await.ok()?.into_inner())
        };
        let reply = timeout(ANSWER_MAX, reply).await.ok()??;

        let decode = |bytes: wire::DiskBytes| DiskBytes { total: bytes.total, files: bytes.files, archives: bytes.archives };
        let whole = reply.whole.into_iter().filter_map(|(shard, bytes)| Some((shard.try_into().ok()?, decode(bytes))));
        Some(NodeCapacity { spare: decode(reply.spare.unwrap_or_default()), whole: whole.collect() })
    }

    pub(super) async fn local_capacity(&self) -> Option<wire::NodeCapacity> {
        let files = self.files.files().ok()?.clone();
        let inventory = self.local(wire::ReportRequest::default()).await;
        let archive_room = self.archives.room().await?;
        spawn_blocking(move || measure(&files, &inventory, archive_room)).await.ok()
    }
}

fn measure(files: &Files, inventory: &wire::NodeInventory, archive_room: u64) -> wire::NodeCapacity {
    // All groups share one database, and a hash spreads rooms and accounts evenly over the shards.
    let groups = inventory.replicas.len() as u64 + 1;
    let state = STATE_COPIES * state_bytes(&files.dir) / groups;

    let shards = inventory.replicas.iter().filter_map(|replica| u16::try_from(replica.shard).ok());
    let whole = shards.filter(|shard| matches!(inventory.report(*shard), ReplicaReport::Loaded { is_fetching: false, .. }));
    let sizes = whole.map(|shard| {
        let uploads: u64 = files.store.blobs(shard).iter().map(|blob| blob.size).sum();
        let archive = bytes_below(&archive_dir(&files.dir, shard));
        (shard.into(), wire::DiskBytes { total: state + archive + uploads, files: uploads, archives: archive })
    });

    let spare = wire::DiskBytes { total: files.spare_bytes(), files: files.store.room(), archives: archive_room };
    wire::NodeCapacity { spare: Some(spare), whole: sizes.collect() }
}
