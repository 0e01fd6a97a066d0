//! Tells other nodes what the replicas here have and lack, and asks them the same: see `proto/inventory.proto`.
//!
//! A node's capacity says how large its replicas are, and how much more its disk can take.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use conclave_meta::wholeness::{GroupReplicas, ReplicaReport, Wholeness};
use conclave_meta::{DiskBytes, NodeCapacity};
use conclave_raft::{NodeId, RaftNode};
use futures_util::future::join_all;
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use tonic::{Request, Response, Status};

use crate::membership::moves::Capacities;
use crate::membership::{Cluster, ReplicaGuard, number_of, raft_id};
use crate::peer_calls::call;
use crate::planted::{self, Bug};
use crate::shards::shard_task::Replicas;
use crate::start_gate::starting;
use crate::storage::archives::{ArchiveState, Archives, archive_dir};
use crate::storage::files::{Files, FilesService, MissingFiles};
use crate::storage::inventory_wire as wire;
use crate::storage::scrub::{Handover, Holders, Scrubber, is_connected, is_down};
use crate::storage::space::{bytes_below, state_bytes};

use wire::inventory_client::InventoryClient;
pub use wire::inventory_server::InventoryServer;
pub use wire::{AwaitedReplica, Gaps, NodeInventory, ReplicaInventory, ReplicaScrub, ScrubReply, ScrubRequest, SnapshotProgress};

/// The timeout for a node's inventory. The status waits as long for a frozen node anyway.
const ANSWER_MAX: Duration = Duration::from_secs(1);

/// The timeout for a node's answer, for which it lists all segments of its archives.
const CAPACITY_ANSWER_MAX: Duration = Duration::from_secs(3);

/// The parts of a node that store the data of shards.
#[derive(Clone)]
pub struct Inventories {
    pub replicas: Arc<Replicas>,
    pub archives: Archives,
    pub files: FilesService,
    pub scrubber: Arc<Scrubber>,
}

impl Inventories {
    /// The inventory of any node, for one shard or for all.
    ///
    /// A node that does not answer gets an empty one, so none of its replicas counts as whole.
    pub async fn of(&self, raft: &RaftNode, node: u32, shard: Option<u16>) -> NodeInventory {
        let request = wire::ReportRequest { shard: shard.map(u32::from) };
        if raft_id(node) == raft.id() {
            return self.local(request).await;
        }

        let send = async move |channel| InventoryClient::new(channel).report(request).await;
        call(raft, node, ANSWER_MAX, send).await.unwrap_or_default()
    }

    /// From now on, voters leave and homes move only when the other replicas have their data.
    pub fn guard(self, cluster: &Cluster) {
        cluster.guard_replicas(Box::new(self));
    }

    async fn reports(&self, raft: &RaftNode, shard: u16, nodes: &[u32]) -> GroupReplicas {
        let report = |node| async move { (node, self.of(raft, node, Some(shard)).await.report(shard)) };
        let reports = join_all(nodes.iter().copied().map(report)).await;
        GroupReplicas { reports: reports.into_iter().collect(), ..GroupReplicas::default() }
    }

    async fn local(&self, request: wire::ReportRequest) -> NodeInventory {
        // Read the applied indexes first. Archives and files then know of every gap up to them.
        let mut figures = self.replicas.figures();
        figures.retain(|shard, figures| figures.applied > 0 && request.shard.is_none_or(|asked| asked == u32::from(*shard)));
        let files = self.files.missing().await;

        let replicas = figures.into_iter().filter_map(|(shard, figures)| {
            Some(ReplicaInventory {
                shard: shard.into(),
                applied: figures.applied,
                applied_earlier: self.replicas.applied_earlier(shard).min(figures.applied),
                gaps: gaps(self.archives.state(shard)?, files.get(&shard)?),
                verified_at_ms: self.scrubber.replica_verified_at_ms(shard),
                has_lost_files: files.get(&shard)?.lost > 0,
            })
        });
        NodeInventory {
            replicas: replicas.collect(),
            fetched_bytes: self.archives.refill.kept_bytes(),
            bytes_per_second: self.archives.refill.bytes_per_second(),
            failure: self.archives.fetch_failure(),
            leftovers: self.archives.leftovers().union(&self.files.leftovers()).copied().map(u32::from).collect(),
            snapshots: self.snapshots(),
            verified_at_ms: self.scrubber.verified_at_ms(),
            handover_steps: self.archives.refill.handover_steps(),
            awaited: self.scrubber.awaited(),
        }
    }

    /// A starting node reports none.
    fn snapshots(&self) -> Vec<SnapshotProgress> {
        let Ok(files) = self.files.files() else { return Vec::new() };
        let progress = files.cluster.raft().snapshot_progress();
        progress.into_iter().map(|(group, steps)| SnapshotProgress { group: group.0, steps }).collect()
    }
}

#[tonic::async_trait]
impl ReplicaGuard for Inventories {
    async fn may_remove(&self, raft: &RaftNode, shard: u16, old: NodeId, staying: &[NodeId]) -> bool {
        let Some(old) = number_of(old) else { return true };
        let Ok(files) = self.files.files() else { return false };
        let cluster = &files.cluster;

        let handover = Handover { shard, from: old };
        if is_down(cluster, old) {
            self.scrubber.forget(handover);
            return true;
        }

        // The scrubs begin only when the new replica is whole, so that they cover all that it has fetched.
        let staying: Vec<u32> = staying.iter().copied().filter_map(number_of).collect();
        let connected: Vec<u32> = staying.iter().copied().filter(|node| is_connected(cluster, *node)).collect();
        let asked = [&connected[..], &[old]].concat();
        let replicas = self.reports(raft, shard, &asked).await;

        // While `old` starts, it would tell the others that it has no archive.
        if let Some(silent) = asked.into_iter().find(|node| replicas.wholeness(*node) == Wholeness::Loading) {
            self.scrubber.note_silence(handover, silent);
            return false;
        }
        if !replicas.can_spare(old, &connected) {
            self.scrubber.note_catching_up(handover);
            return false;
        }

        let holders = if replicas.wholeness(old) == Wholeness::Fetching { Holders::One } else { Holders::All };
        self.scrubber.allows(cluster, handover, &staying, holders).await
    }

    async fn has_archive(&self, raft: &RaftNode, shard: u16, node: u32) -> bool {
        let inventory = self.of(raft, node, Some(shard)).await;
        inventory.replica(shard).is_some_and(|replica| !replica.gaps.is_some_and(|gaps| gaps.archive_missing))
    }

    async fn has_leftovers(&self, raft: &RaftNode, node: u32) -> bool {
        !self.of(raft, node, None).await.leftovers.is_empty()
    }

    async fn have_caught_up(&self, raft: &RaftNode, shard: u16, voter: u32, learners: &[u32]) -> bool {
        let replicas = self.reports(raft, shard, &[learners, &[voter]].concat()).await;
        replicas.can_spare(voter, learners)
    }

    async fn may_have_last_copies(&self, raft: &RaftNode, node: u32) -> bool {
        let Ok(files) = self.files.files() else { return true };
        let meta = files.cluster.meta().borrow().clone();

        let mut inventories = BTreeMap::new();
        for (other, _) in meta.topology().nodes().iter().filter(|(other, entry)| **other != node && entry.runs()) {
            inventories.insert(*other, self.of(raft, *other, None).await);
        }

        let lacks_nothing =
            |voter: &u32, shard: u16| inventories.get(voter).is_some_and(|inventory| inventory.lacks_nothing(shard));
        meta.topology().placements().iter().any(|(shard, at)| !at.voters.iter().any(|voter| lacks_nothing(voter, *shard)))
    }
}

fn gaps(archive: ArchiveState, files: &MissingFiles) -> Option<Gaps> {
    if planted::is(Bug::WholeByLogAlone) {
        return None;
    }

    let of_files = Gaps { files_missing: files.count, bytes: files.bytes, ..Gaps::default() };
    match archive {
        ArchiveState::Complete => (files.count > 0).then_some(of_files),
        ArchiveState::Missing { bytes } => Some(Gaps { archive_missing: true, bytes: bytes + files.bytes, ..of_files }),
        ArchiveState::Lost => Some(Gaps { archive_lost: true, ..of_files }),
    }
}

impl NodeInventory {
    /// Whether the replica of a shard has all archived messages and files. A *whole* one may lack what no voter has.
    pub fn lacks_nothing(&self, shard: u16) -> bool {
        self.replica(shard).is_some_and(|replica| replica.gaps.is_none() && !replica.has_lost_files)
    }

    pub fn replica(&self, shard: u16) -> Option<&ReplicaInventory> {
        let at = self.replicas.binary_search_by_key(&u32::from(shard), |replica| replica.shard).ok()?;
        self.replicas.get(at)
    }

    pub fn report(&self, shard: u16) -> ReplicaReport {
        self.replica(shard).map_or(ReplicaReport::Loading, |replica| ReplicaReport::Loaded {
            applied: replica.applied,
            applied_earlier: replica.applied_earlier,
            is_fetching: replica.gaps.is_some_and(|gaps| gaps.archive_missing || gaps.files_missing > 0),
        })
    }
}

#[tonic::async_trait]
impl wire::inventory_server::Inventory for Inventories {
    async fn report(&self, request: Request<wire::ReportRequest>) -> Result<Response<NodeInventory>, Status> {
        Ok(Response::new(self.local(request.into_inner()).await))
    }

    async fn scrub(&self, request: Request<ScrubRequest>) -> Result<Response<ScrubReply>, Status> {
        self.scrubber.answer(request.into_inner()).await.map(Response::new)
    }

    async fn capacity(&self, _: Request<wire::CapacityRequest>) -> Result<Response<wire::NodeCapacity>, Status> {
        self.local_capacity().await.map(Response::new).ok_or_else(starting)
    }
}

#[tonic::async_trait]
impl Capacities for Inventories {
    async fn capacity_of(&self, cluster: &Cluster, node: u32) -> Option<NodeCapacity> {
        if raft_id(node) == cluster.raft().id() {
            return timeout(CAPACITY_ANSWER_MAX, self.local_capacity()).await.ok()?.map(decode_capacity);
        }

        let send = async |channel| InventoryClient::new(channel).capacity(wire::CapacityRequest {}).await;
        call(cluster.raft(), node, CAPACITY_ANSWER_MAX, send).await.ok().map(decode_capacity)
    }
}

fn decode_capacity(reply: wire::NodeCapacity) -> NodeCapacity {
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
    async fn local_capacity(&self) -> Option<wire::NodeCapacity> {
        let files = self.files.files().ok()?.clone();
        let inventory = self.local(wire::ReportRequest::default()).await;
        let archive_room = self.archives.room().await?;
        spawn_blocking(move || measure_capacity(&files, &inventory, archive_room)).await.ok()
    }
}

fn measure_capacity(files: &Files, inventory: &wire::NodeInventory, archive_room: u64) -> wire::NodeCapacity {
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
