//! How large the replicas of a node are, and how much more its disk can take.

use std::collections::BTreeMap;
use std::time::Duration;

use conclave_meta::wholeness::ReplicaReport;
use conclave_meta::{DiskBytes, NodeCapacity};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::{Inventories, InventoryClient, wire};
use crate::membership::moves::Capacities;
use crate::membership::{Cluster, raft_id};
use crate::peer_calls::call;
use crate::planted::{self, Bug};
use crate::storage::archives::archive_dir;
use crate::storage::files::Files;
use crate::storage::space::{bytes_below, state_bytes};

/// The timeout for a node's answer, for which it lists all segments of its archives.
const ANSWER_MAX: Duration = Duration::from_secs(3);

#[tonic::async_trait]
impl Capacities for Inventories {
    async fn capacity_of(&self, cluster: &Cluster, node: u32) -> Option<NodeCapacity> {
        if raft_id(node) == cluster.raft().id() {
            return timeout(ANSWER_MAX, self.local_capacity()).await.ok()?.map(decode);
        }

        let send = async |channel| InventoryClient::new(channel).capacity(wire::CapacityRequest {}).await;
        call(cluster.raft(), node, ANSWER_MAX, send).await.ok().map(decode)
    }
}

fn decode(reply: wire::NodeCapacity) -> NodeCapacity {
    let spare =
        if planted::is(Bug::CapacityIgnored) { DiskBytes::UNLIMITED } else { decode_bytes(reply.spare.unwrap_or_default()) };
    NodeCapacity { spare, whole: decode_sizes(reply.whole), partial: decode_sizes(reply.partial), is_idle: reply.is_idle }
}

fn decode_sizes(sizes: impl IntoIterator<Item = (u32, wire::DiskBytes)>) -> BTreeMap<u16, DiskBytes> {
    sizes.into_iter().filter_map(|(shard, bytes)| Some((shard.try_into().ok()?, decode_bytes(bytes)))).collect()
}

fn decode_bytes(wire::DiskBytes { total, files, archives }: wire::DiskBytes) -> DiskBytes {
    DiskBytes { total, files, archives }
}

impl Inventories {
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
    let state = state_bytes(&files.dir) / groups;

    let mut capacity = wire::NodeCapacity { is_idle: inventory.bytes_per_second == 0, ..Default::default() };
    for shard in inventory.replicas.iter().filter_map(|replica| u16::try_from(replica.shard).ok()) {
        let uploads = files.store.blobs(shard).iter().map(|blob| blob.size).sum();
        let size = DiskBytes::of_replica(state, bytes_below(&archive_dir(&files.dir, shard)), uploads);

        let is_whole = matches!(inventory.report(shard), ReplicaReport::Loaded { is_fetching: false, .. });
        let sizes = if is_whole { &mut capacity.whole } else { &mut capacity.partial };
        sizes.insert(shard.into(), wire::DiskBytes { total: size.total, files: size.files, archives: size.archives });
    }

    capacity.spare = Some(wire::DiskBytes { total: files.spare_bytes(), files: files.store.room(), archives: archive_room });
    capacity
}
