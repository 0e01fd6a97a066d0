//! Reads all archive segments and uploaded files, to find damage while another replica can still repair it.
//!
//! A *pass* scrubs one replica. It notes the damage that it finds, and the usual repairs of archives and files fetch that data.
//!
//! ```text
//! weekly     the passes in the background, and the file with their times
//! requests   the passes that `cluster verify` and the handover ask for
//! handover   whether a node may give up its copy of a shard
//! ```

mod handover;
mod requests;
mod weekly;

use std::path::Path;
use std::sync::{Arc, Mutex};

use conclave_meta::NodeEntry;
use conclave_raft::NodeId;
use conclave_xmpp::Timestamp;
use tokio::sync::{Semaphore, watch};

use crate::membership::{Cluster, raft_id};
use crate::storage::archives::{Archives, Comparison};
use crate::storage::files::{Files, FilesService};
use crate::storage::refill::ScrubPace;
use crate::ticks;
pub(crate) use handover::{Handover, Holders};
pub use requests::Unscrubbed;

/// The maximum number of passes at full speed. With two, a large shard does not hold up all others.
const FAST_PASSES_MAX: usize = 2;

/// The maximum number of concurrent comparisons. Each holds the lists of all segments, and may wait long for a silent peer.
const COMPARISONS_MAX: usize = 16;

pub struct Scrubber {
    archives: Archives,
    files: FilesService,
    began: Timestamp,
    fast_turns: Semaphore,
    /// A slow pass can take hours, so no fast one waits for it.
    slow_turns: Semaphore,
    comparisons: Semaphore,
    times: weekly::PassTimes,
    requested: watch::Sender<requests::RequestedPasses>,
    handovers: Mutex<handover::Handovers>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Pass {
    shard: u16,
    /// The only node with which to compare the archive; `None` for all voters.
    leaving: Option<u32>,
    is_slow: bool,
}

/// What a pass could not check or repair.
#[derive(Clone, Default, PartialEq)]
struct Problems {
    failures: Vec<String>,
}

/// The first half of a pass.
#[derive(Clone)]
struct Reading {
    began: Timestamp,
    problems: Problems,
}

impl Scrubber {
    /// `dir` is the node's data directory.
    pub fn new(dir: &Path, archives: Archives, files: FilesService) -> Arc<Scrubber> {
        Arc::new(Scrubber {
            archives,
            files,
            began: ticks::wall_clock(),
            fast_turns: Semaphore::new(FAST_PASSES_MAX),
            slow_turns: Semaphore::new(1),
            comparisons: Semaphore::new(COMPARISONS_MAX),
            times: weekly::PassTimes::in_directory(dir),
            requested: watch::Sender::default(),
            handovers: Mutex::default(),
        })
    }

    async fn run(&self, files: &Files, pass: Pass, pace: &ScrubPace) -> Problems {
        // `cluster verify` takes the first outcome, whereas a handover repeats its passes.
        if pass.leaving.is_none() {
            self.archives.retry_gap(pass.shard).await;
        }

        let reading = self.read(files, pass, pace).await;
        self.compare(files, pass, reading).await
    }

    async fn read(&self, files: &Files, pass: Pass, pace: &ScrubPace) -> Reading {
        let turns = if pass.is_slow { &self.slow_turns } else { &self.fast_turns };
        let _turn = turns.acquire().await;
        let began = ticks::wall_clock();

        let mut problems = Problems::default();
        if let Err(why) = files.scrub(pass.shard, pace).await {
            problems.failures.push(format!("cannot read an uploaded file: {why}"));
        }
        match self.archives.check(pass.shard, |bytes| pace.after(bytes)).await {
            Ok(damaged) => pace.count_damaged(damaged.len() as u64),
            Err(why) => problems.failures.push(format!("cannot read the archive: {why}")),
        }
        Reading { began, problems }
    }

    async fn compare(&self, files: &Files, pass: Pass, reading: Reading) -> Problems {
        let Reading { began, mut problems } = reading;
        let _turn = self.comparisons.acquire().await;

        let peers = pass.leaving.map_or_else(|| other_voters(&files.cluster, pass.shard), |node| vec![node]);
        let peers: Vec<NodeId> = peers.into_iter().map(raft_id).collect();
        let comparison = self.archives.compare(files.cluster.raft(), pass.shard, &peers).await;
        match pass.leaving {
            // Damage that the leaving copy cannot repair is no reason to keep that copy.
            Some(node) if comparison.held.contains(&raft_id(node)) => {}
            Some(node) => {
                problems.failures.push(format!("may lack messages that node {node} has"));
                problems.add(comparison);
            }
            None => problems.add(comparison),
        }

        // `cluster verify` fails for lost files too, and reports them by itself.
        let has_lost_files = async || self.files.missing().await.get(&pass.shard).is_some_and(|missing| missing.lost > 0);
        if pass.leaving.is_none() && problems == Problems::default() && !has_lost_files().await {
            self.times.record(pass.shard, began).await;
        }
        problems
    }
}

impl Problems {
    fn add(&mut self, comparison: Comparison) {
        self.failures.extend(comparison.unrepaired);
        for peer in comparison.unchecked {
            self.failures.push(format!("cannot compare the archive with node {}: {}", peer.node, peer.why));
        }
    }
}

/// The shards that meta has placed on this node.
fn local_shards(cluster: &Cluster) -> Vec<u16> {
    let meta = cluster.meta().borrow().clone();
    let me = cluster.me().borrow().node;
    (0..meta.topology().shards())
        .filter(|shard| meta.topology().placement(*shard).is_some_and(|placement| placement.has(me)))
        .collect()
}

/// The learners of a sole voter count too.
pub(super) fn other_voters(cluster: &Cluster, shard: u16) -> Vec<u32> {
    let mut voters = cluster.meta().borrow().topology().copy_holders(shard).to_vec();
    voters.retain(|node| *node != cluster.me().borrow().node);
    voters
}

/// Silence alone is no proof: a node behind a broken link may have the last copy.
pub(crate) fn is_down(cluster: &Cluster, node: u32) -> bool {
    let runs = cluster.meta().borrow().topology().nodes().get(&node).is_some_and(NodeEntry::runs);
    !runs && !is_connected(cluster, node)
}

pub(crate) fn is_connected(cluster: &Cluster, node: u32) -> bool {
    let raft = cluster.raft();
    raft_id(node) == raft.id() || raft.connected_peers().contains(&raft_id(node))
}
