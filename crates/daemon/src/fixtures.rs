//! Nodes and statuses for unit tests. `conclave_server` includes this file by `#[path]`, so it uses only public items.
//!
//! A cargo feature would make `cargo run` and `cargo test` compile this crate twice.

use std::ffi::OsString;
use std::path::Path;
use std::sync::Arc;

use conclave_config::{SettingFlags, Settings};
use conclave_daemon::admin::cluster::{Behind, ClusterStatus, MoveRow, NodeRow, NodeStands, RaftGroupRow};
use conclave_daemon::run::Running;
use conclave_meta::{FEATURE_LEVEL_MIN, MoveReason, MoveStage, PlannedMove};
use conclave_node::shards::inventory::{Gaps, NodeInventory, ReplicaInventory};

/// Settings of a node for a test: loopback, any port, no certificate, quick passwords, few shards.
pub(crate) fn settings(dir: &Path, more: &[(&str, &str)]) -> Settings {
    let usual = [
        ("CONCLAVE_DOMAIN", "localhost"),
        ("CONCLAVE_DIR", dir.to_str().unwrap()),
        ("CONCLAVE_C2S", "127.0.0.1:0"),
        ("CONCLAVE_PLAIN_WITHOUT_TLS", "loopback"),
        ("CONCLAVE_PASSWORD_ITERATIONS", "4096"),
        ("CONCLAVE_SHARDS", "2"),
    ];
    let environment = usual.iter().chain(more).map(|(name, value)| (OsString::from(name), OsString::from(value)));
    Settings::load(None, environment, &SettingFlags::default()).unwrap()
}

pub(crate) async fn lone_node() -> (tempfile::TempDir, Running) {
    let dir = tempfile::tempdir().unwrap();
    let running = Running::start_seen(settings(dir.path(), &[]), Arc::default()).await.unwrap();
    (dir, running)
}

pub(crate) fn node(node: u32, stands: NodeStands) -> NodeRow {
    NodeRow {
        node,
        stands,
        version: "0.1.0".to_owned(),
        feature_level: FEATURE_LEVEL_MIN,
        incarnation: 1,
        peer: format!("10.0.0.{node}:7400"),
        clients_at: vec![format!("10.0.0.{node}:5222")],
        http: None,
        zone: None,
        machine: None,
        absent: false,
        leaves_gradually: false,
        figures: None,
        inventory: None,
    }
}

/// `behind` pairs each lagging node with the number of entries that it lacks.
pub(crate) fn group(shard: Option<u16>, leader: Option<u32>, voters: &[u32], behind: &[(u32, u64)]) -> RaftGroupRow {
    let behind = behind.iter().map(|&(node, entries)| Behind { node, entries }).collect();
    RaftGroupRow { shard, leader, voters: voters.to_vec(), committed: Some(9), applied: Some(9), behind, ..Default::default() }
}

/// `stands` gives the states of nodes 1, 2, 3 and so on. There is one shard. All nodes vote in both meta and the shard, and
/// node 1 leads both.
pub(crate) fn status(stands: &[NodeStands]) -> ClusterStatus {
    let nodes: Vec<NodeRow> = (1..).zip(stands).map(|(id, stands)| node(id, *stands)).collect();
    let voters: Vec<u32> = nodes.iter().map(|line| line.node).collect();
    let groups = [None, Some(0)].map(|shard| group(shard, Some(1), &voters, &[])).to_vec();
    ClusterStatus::new("c".to_owned(), 1, FEATURE_LEVEL_MIN, nodes, groups)
}

pub(crate) trait StatusExt {
    /// The same cluster, in which shard 0 is to move from node 3 to node 4.
    fn with_move(self, reason: MoveReason, stage: MoveStage) -> Self;

    /// The same cluster, whose nodes report these gaps in shard 0, and fetch 40 MB a second.
    fn with_gaps(self, gaps: &[Option<Gaps>]) -> Self;
}

impl StatusExt for ClusterStatus {
    fn with_move(mut self, reason: MoveReason, stage: MoveStage) -> ClusterStatus {
        let (from, to) = (vec![1, 2, 3], vec![1, 2, 4]);
        let planned = PlannedMove { shard: 0, from, to, reason, bytes: 80_000_000, bytes_left: 20_000_000, stage };

        self.moves.push(MoveRow::of(&planned, &self.nodes));
        self.moves_pending = 1;
        self
    }

    fn with_gaps(mut self, gaps: &[Option<Gaps>]) -> ClusterStatus {
        for (line, gaps) in self.nodes.iter_mut().zip(gaps) {
            let replica = ReplicaInventory {
                shard: 0,
                applied: 9,
                applied_earlier: 9,
                gaps: *gaps,
                verified_at_ms: None,
                has_lost_files: false,
            };
            line.inventory = Some(NodeInventory { replicas: vec![replica], bytes_per_second: 40_000_000, ..Default::default() });
        }
        ClusterStatus::new(self.cluster, self.told_by, self.feature_level, self.nodes, self.groups)
    }
}
