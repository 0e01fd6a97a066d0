//! What the nodes of a site say about themselves, and waits for it.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use serde::Deserialize;
use tokio::time::{Instant, sleep};

use super::nodes::{ABSENT, NODES, READY_MAX, SiteCluster};
use super::table::{Figure, Table};
use crate::Result;
use crate::cluster::QUIET;
use crate::node::get;

/// The status and the metrics cost the measured nodes some CPU time, so they are read no more often than this.
const STATUS_PAUSE: Duration = Duration::from_secs(1);

/// No checkpoint is under way if all nodes together write less than this in this time.
const IDLE_BYTES_MAX: u64 = 256 * 1024;
const IDLE_TIME: Duration = Duration::from_secs(2);

/// From `conclave cluster status --json`. The cluster numbers its nodes as they join, so its numbers are not those of [`NODES`].
#[derive(Deserialize)]
pub struct Status {
    pub feature_level: u32,
    nodes: Vec<Member>,
    groups: Vec<Group>,
}

#[derive(Deserialize)]
struct Member {
    node: u32,
    peer: String,
}

#[derive(Deserialize)]
struct Group {
    /// `None` for meta.
    shard: Option<usize>,
    voters: Vec<u32>,
}

impl Status {
    pub async fn of(cluster: &SiteCluster) -> Result<Status> {
        cluster.ask_json(1, &["cluster", "status"]).await
    }

    pub async fn wait_until(cluster: &mut SiteCluster, what: &str, holds: impl Fn(&Status) -> bool) -> Result<()> {
        let poll = async |cluster: &SiteCluster| {
            let is_done = Status::of(cluster).await.is_ok_and(|status| holds(&status));
            if !is_done {
                sleep(STATUS_PAUSE).await;
            }
            is_done
        };
        cluster.wait_until(what, poll).await
    }

    /// The newest node with this address.
    pub fn node_at(&self, peer: SocketAddr) -> Result<u32> {
        let members = self.nodes.iter().filter(|member| member.peer == peer.to_string());
        Ok(members.map(|member| member.node).max().ok_or_else(|| format!("the cluster has no node at {peer}"))?)
    }

    pub fn has_replaced(&self, node: u32) -> bool {
        self.groups.iter().all(|group| group.voters.len() == NODES.len() && !group.voters.contains(&node))
    }

    pub fn shard_count(&self) -> usize {
        self.groups.iter().filter(|group| group.shard.is_some()).count()
    }
}

/// Runs all nodes, and waits until each has its share of the homes.
pub async fn ensure_balanced(cluster: &mut SiteCluster) -> Result<()> {
    cluster.ensure_running(&NODES, &[]).await?;

    let wait = ["cluster", "wait", "--balanced", "--timeout", "5"];
    cluster.wait_until("the cluster is balanced", async |cluster| cluster.ask(1, &wait).await.is_ok()).await
}

/// Waits until each group has begun its checkpoint, and the disks are idle again.
pub async fn await_checkpoints(cluster: &SiteCluster) -> Result<()> {
    let began = Instant::now();
    let nodes = cluster.processes(&NODES);
    sleep(QUIET - IDLE_TIME).await;

    while began.elapsed() < READY_MAX {
        let before = nodes.written_to_disk()?;
        sleep(IDLE_TIME).await;
        if nodes.written_to_disk()? - before < IDLE_BYTES_MAX {
            return Ok(());
        }
    }
    Err(format!("the nodes still write after {} s without requests", READY_MAX.as_secs()).into())
}

/// The alarms that a node has raised; none if it does not answer.
pub async fn alarms(cluster: &SiteCluster, node: u16) -> BTreeSet<String> {
    let metrics = get(cluster.http(node), "/metrics").await.unwrap_or_default();
    let raised = metrics.lines().filter_map(|line| line.strip_prefix("conclave_alarm{alarm=\"")?.strip_suffix("\"} 1"));
    raised.map(str::to_owned).collect()
}

/// Runs `work`, and reports the alarms that any node has meanwhile.
pub async fn with_alarms<T>(cluster: &SiteCluster, part: &str, table: &mut Table, work: impl Future<Output = T>) -> T {
    let mut seen = BTreeSet::new();
    let watch = async {
        loop {
            for node in NODES {
                seen.extend(alarms(cluster, node).await);
            }
            sleep(STATUS_PAUSE).await;
        }
    };
    let done = tokio::select! {
        done = work => done,
        never = watch => never,
    };

    table.add(&format!("{part}: alarms"), Figure::count(seen.len()));
    seen.iter().for_each(|alarm| println!("{part}: a node raised the alarm {alarm}"));
    done
}

/// From `conclave disk --json`.
#[derive(Deserialize)]
pub struct DiskUsage {
    pub log_bytes: u64,
    pub state_bytes: u64,
    archive_bytes: u64,
    other_bytes: u64,
}

impl DiskUsage {
    pub async fn of(cluster: &SiteCluster) -> Result<DiskUsage> {
        cluster.ask_json(ABSENT, &["disk"]).await
    }

    pub fn total(&self) -> u64 {
        self.log_bytes + self.state_bytes + self.archive_bytes + self.other_bytes
    }
}
