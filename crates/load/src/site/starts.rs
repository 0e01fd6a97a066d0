//! What the start of one node costs.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::nodes::{ABSENT, NODES, POLL_PAUSE, SiteCluster};
use super::status::{DiskUsage, await_checkpoints};
use super::table::{Figure, Table};
use crate::Result;
use crate::node::get;
use crate::processes::Processes;

/// What a node has used since its start.
pub struct Usage {
    pub elapsed: Duration,
    pub cpu_seconds: f64,
    pub read_bytes: u64,
    pub written_bytes: u64,
}

impl Usage {
    pub fn of(process: &Processes, began: Instant) -> Result<Usage> {
        Ok(Usage {
            elapsed: began.elapsed(),
            cpu_seconds: process.seconds()?,
            read_bytes: process.read_bytes()?,
            written_bytes: process.written()?,
        })
    }
}

pub struct Start {
    /// When `/readyz` passes.
    pub ready: Usage,
    /// When `cluster wait` returns too, which polls once a second. `/readyz` gives up on silent leaders, and so can pass too early.
    pub healthy: Usage,
    /// After the checkpoints that follow.
    pub settled: Usage,
    pub slowest_healthz: Duration,
}

pub async fn restart(cluster: &mut SiteCluster, table: &mut Table) -> Result<()> {
    let start = kill_and_start(cluster).await?;
    let process = cluster.processes(&[ABSENT]);

    table.add("restart: CPU until ready", Figure::seconds(start.ready.cpu_seconds));
    table.add("restart: time until ready", Figure::time(start.ready.elapsed));
    table.add("restart: CPU until healthy", Figure::seconds(start.healthy.cpu_seconds));
    table.add("restart: time until healthy", Figure::time(start.healthy.elapsed));
    table.add("restart: read until healthy", Figure::bytes(start.healthy.read_bytes));
    table.add("restart: memory after it", Figure::kibibytes(process.resident()?));
    table.add("restart: peak memory", Figure::kibibytes(process.peak()?));
    table.add("restart: slowest /healthz", Figure::delay(start.slowest_healthz));

    let disk = DiskUsage::of(cluster).await?;
    table.add("restart: state on disk", Figure::bytes(disk.state_bytes));
    table.add("restart: log on disk", Figure::bytes(disk.log_bytes));
    Ok(())
}

pub async fn kill_and_start(cluster: &mut SiteCluster) -> Result<Start> {
    cluster.ensure_running(&NODES, &[]).await?;
    cluster.kill(&[ABSENT]).await?;
    measure_start(cluster).await
}

pub async fn measure_start(cluster: &mut SiteCluster) -> Result<Start> {
    let began = Instant::now();
    let process = cluster.spawn(ABSENT, cluster.serve_command(ABSENT))?;
    let http = cluster.http(ABSENT);
    let stages = async {
        cluster.wait_until("the node is ready", async |cluster| cluster.passes_readyz(ABSENT).await).await?;
        let ready = Usage::of(&process, began)?;

        cluster.await_ready().await?;
        let healthy = Usage::of(&process, began)?;

        await_checkpoints(cluster).await?;
        Result::Ok([ready, healthy, Usage::of(&process, began)?])
    };

    let mut slowest_healthz = Duration::ZERO;
    let [ready, healthy, settled] = tokio::select! {
        stages = stages => stages?,
        never = poll_health(http, &mut slowest_healthz) => match never {},
    };
    Ok(Start { ready, healthy, settled, slowest_healthz })
}

/// Notes the longest wait for an answer. It includes the retries while the node does not listen yet.
async fn poll_health(http: SocketAddr, slowest: &mut Duration) -> std::convert::Infallible {
    loop {
        let asked = Instant::now();
        while get(http, "/healthz").await.is_err() {
            sleep(POLL_PAUSE / 10).await;
        }
        *slowest = asked.elapsed().max(*slowest);
        sleep(POLL_PAUSE).await;
    }
}

pub fn installed_snapshots(cluster: &SiteCluster) -> Result<usize> {
    Ok(cluster.log(ABSENT)?.matches("replacing the state with a snapshot").count())
}
