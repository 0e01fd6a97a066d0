//! What it costs a node to return to its site.

use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use conclave_preload::{Disk, LimitedVolume, Orders};
use serde::Deserialize;
use tokio::io::AsyncWriteExt as _;
use tokio::time::{Instant, sleep};

use super::SHORT_LOG;
use super::data::{self, Owner};
use super::nodes::{NODES, POLL_PAUSE, READY_MAX, SiteCluster, get};
use crate::Result;
use crate::client::{Mark, message};
use crate::cluster::QUIET;

const ABSENT: u16 = 3;
const PEERS: [u16; 2] = [1, 2];

const FULL_PERCENT: u64 = 65;
const MB: u64 = 1_000_000;

/// A node counts as stuck if it has refused snapshots for this long.
const ALARM_MAX: Duration = Duration::from_secs(30);

/// The cost of a start, including the checkpoints that follow it.
struct Start {
    ready_after: Duration,
    snapshots: usize,
    cpu_seconds: f64,
    written_mb: f64,
    slowest_healthz: Duration,
}

impl fmt::Display for Start {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Start { ready_after, snapshots, cpu_seconds, written_mb, slowest_healthz } = self;
        write!(
            f,
            "healthy after {ready_after:.1?}, {snapshots} snapshots, {cpu_seconds:.1} s of CPU, {written_mb:.0} MB written, \
             slowest /healthz {} ms",
            slowest_healthz.as_millis()
        )
    }
}

pub async fn by_log(cluster: &mut SiteCluster, messages: usize) -> Result<()> {
    cluster.start(&NODES, &[]).await?;
    cluster.kill(&[ABSENT]).await?;
    let plain = measure_start(cluster).await?;
    println!("restart after kill -9: {plain}");

    cluster.kill(&[ABSENT]).await?;
    data::talk(cluster, messages).await?;
    sleep(QUIET).await;
    let back = measure_start(cluster).await?;
    println!("return after {messages} messages: {back}");

    let cpu_seconds = back.cpu_seconds - plain.cpu_seconds;
    let written_mb = back.written_mb - plain.written_mb;
    println!("  beyond the restart: {cpu_seconds:.1} s of CPU, {written_mb:.0} MB written");
    Ok(())
}

async fn measure_start(cluster: &mut SiteCluster) -> Result<Start> {
    let began = Instant::now();
    let process = cluster.spawn(ABSENT, cluster.serve_command(ABSENT))?;
    let http = cluster.http(ABSENT);
    let settled = async {
        cluster.await_ready().await?;
        let ready_after = began.elapsed();
        sleep(QUIET).await;
        Result::Ok(ready_after)
    };

    let mut slowest_healthz = Duration::ZERO;
    let ready_after = tokio::select! {
        ready_after = settled => ready_after?,
        never = poll_health(http, &mut slowest_healthz) => match never {},
    };

    Ok(Start {
        ready_after,
        snapshots: installed_snapshots(cluster)?,
        cpu_seconds: process.seconds()?,
        written_mb: process.written()? as f64 / MB as f64,
        slowest_healthz,
    })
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

fn installed_snapshots(cluster: &SiteCluster) -> Result<usize> {
    Ok(cluster.log(ABSENT)?.matches("replacing the state with a snapshot").count())
}

/// From `conclave disk --json`.
#[derive(Deserialize)]
struct DiskUsage {
    log_bytes: u64,
    state_bytes: u64,
    archive_bytes: u64,
    other_bytes: u64,
}

impl DiskUsage {
    async fn of(cluster: &SiteCluster) -> Result<DiskUsage> {
        Ok(serde_json::from_str(&cluster.ask(ABSENT, &["disk", "--json"]).await?)?)
    }

    fn total(&self) -> u64 {
        self.log_bytes + self.state_bytes + self.archive_bytes + self.other_bytes
    }
}

pub async fn by_snapshots(cluster: &mut SiteCluster, messages: usize) -> Result<()> {
    cluster.start(&PEERS, &[SHORT_LOG]).await?;
    data::talk(cluster, messages).await?;
    sleep(QUIET).await;
    let owner = Owner::join(cluster, 0).await?;

    let before = DiskUsage::of(cluster).await?;
    let size = before.total() * 100 / FULL_PERCENT;
    let journal = tempfile::tempdir_in(&cluster.dir)?;
    let disk = Disk::new(&cluster.data(ABSENT), &journal.path().join("journal"))?;
    let mut command = cluster.serve_command(ABSENT);
    disk.preload(command.as_std_mut(), &Orders { volume: Some(LimitedVolume { size, taken: 0 }), ..Orders::default() })?;
    // This is the default on volumes of 640 MiB to 10 GiB. On that of a small site, the default would be all the free space.
    command.env("CONCLAVE_DISK_RESERVE_BYTES", (size / 10).to_string());

    let began = Instant::now();
    cluster.spawn(ABSENT, command)?;
    let mut talk = Talk::default();
    let outcome = tokio::select! {
        outcome = await_outcome(cluster) => outcome?,
        Err(error) = talk.run(owner) => return Err(error),
    };
    let took = began.elapsed();
    cluster.kill(&[ABSENT]).await?;
    if !journal.path().join("journal").exists() {
        return Err("the volume was not limited; measure a dynamically linked program, on the machine that built `load`".into());
    }

    let after = DiskUsage::of(cluster).await?;
    println!("return on a volume of {} MB, {FULL_PERCENT} % full: after {took:.1?}, the node {outcome}", size / MB);
    println!(
        "  {} snapshots, {} of {} messages refused, {} failed writes; the state went from {} to {} MB",
        installed_snapshots(cluster)?,
        talk.refused,
        talk.sent,
        disk.failed()?,
        before.state_bytes / MB,
        after.state_bytes / MB
    );
    Ok(())
}

/// Waits until the returning node has caught up or cannot. The result completes "the node ...".
async fn await_outcome(cluster: &mut SiteCluster) -> Result<String> {
    let began = Instant::now();
    let mut without_alarm = began;
    while began.elapsed() < READY_MAX {
        if let Some(status) = cluster.exit_status(ABSENT)? {
            return Ok(format!("exited ({status})"));
        }
        if cluster.is_ready().await {
            return Ok("has caught up, without an exit".to_owned());
        }

        let metrics = get(cluster.http(ABSENT), "/metrics").await.unwrap_or_default();
        if !metrics.contains("alarm=\"snapshot_refused\"} 1") {
            without_alarm = Instant::now();
        } else if without_alarm.elapsed() > ALARM_MAX {
            return Ok("is behind, with the alarm snapshot_refused".to_owned());
        }
        sleep(5 * POLL_PAUSE).await;
    }
    Ok("is behind, without an alarm".to_owned())
}

/// Talk in one room. That is enough, because a full disk stops all shards of a cluster of three.
#[derive(Default)]
struct Talk {
    sent: u32,
    refused: u32,
}

impl Talk {
    /// Ends only with an error.
    async fn run(&mut self, mut owner: Owner) -> Result<()> {
        let mut ticks = tokio::time::interval(POLL_PAUSE);
        loop {
            tokio::select! {
                _ = ticks.tick() => {
                    self.sent += 1;
                    owner.client.mouth.write_all(message(&owner.room, self.sent).as_bytes()).await?;
                }
                is_open = owner.client.ear.read() => {
                    if !is_open? {
                        return Err("a peer of the returning node closed a client's connection".into());
                    }
                    owner.client.ear.marks(|mark| self.refused += u32::from(matches!(mark, Mark::Refused(_))));
                }
            }
        }
    }
}
