//! What it costs a node to return to its site.

use std::fs;
use std::time::Duration;

use conclave_preload::{Disk, LimitedVolume, Orders};
use tokio::time::{Instant, sleep};

use super::data;
use super::nodes::{ABSENT, PEERS, POLL_PAUSE, READY_MAX, SHORT_LOG, SiteCluster};
use super::starts::{Usage, installed_snapshots, kill_and_start, measure_start};
use super::status::{DiskUsage, Status, alarms, await_checkpoints};
use super::table::{Figure, Table};
use super::talk::Talk;
use crate::Result;

const FULL_PERCENT: u64 = 65;

/// A node counts as stuck if it has refused snapshots for this long.
const ALARM_MAX: Duration = Duration::from_secs(30);

pub async fn by_log(cluster: &mut SiteCluster, messages: usize, table: &mut Table) -> Result<()> {
    let plain = kill_and_start(cluster).await?.settled;

    cluster.kill(&[ABSENT]).await?;
    data::talk(cluster, messages).await?;
    await_checkpoints(cluster).await?;
    let back = measure_start(cluster).await?;

    let more_written = back.settled.written_bytes.saturating_sub(plain.written_bytes);
    table.add("return: snapshots", Figure::count(installed_snapshots(cluster)?));
    table.add("return: time until healthy", Figure::time(back.healthy.elapsed));
    table.add("return: CPU", Figure::seconds(back.settled.cpu_seconds));
    table.add("return: CPU beyond a restart", Figure::seconds(back.settled.cpu_seconds - plain.cpu_seconds));
    table.add("return: written", Figure::bytes(back.settled.written_bytes));
    table.add("return: written beyond a restart", Figure::bytes(more_written));
    table.add("return: slowest /healthz", Figure::delay(back.slowest_healthz));
    Ok(())
}

/// As the manual has it for a cluster with seeds: the node starts empty, and replaces the old one after a minute.
pub async fn without_disk(cluster: &mut SiteCluster, table: &mut Table) -> Result<()> {
    cluster.ensure_running(&PEERS, &[]).await?;
    let lost = Status::of(cluster).await?.node_at(cluster.peer(ABSENT))?;
    cluster.kill(&[ABSENT]).await?;
    fs::remove_dir_all(cluster.data(ABSENT))?;

    let began = Instant::now();
    let process = cluster.spawn(ABSENT, cluster.serve_command(ABSENT))?;
    Status::wait_until(cluster, "the new node has replaced the old one", |status| status.has_replaced(lost)).await?;
    cluster.await_ready().await?;
    let usage = Usage::of(&process, began)?;

    table.add("lost-disk: CPU", Figure::seconds(usage.cpu_seconds));
    table.add("lost-disk: written", Figure::bytes(usage.written_bytes));
    table.add("lost-disk: time until healthy", Figure::time(usage.elapsed));
    table.add("lost-disk: peak memory", Figure::kibibytes(process.peak()?));
    Ok(())
}

pub async fn by_snapshots(cluster: &mut SiteCluster, messages: usize, table: &mut Table) -> Result<()> {
    cluster.kill(&[ABSENT]).await?;
    cluster.ensure_running(&PEERS, SHORT_LOG).await?;
    data::talk(cluster, messages).await?;
    await_checkpoints(cluster).await?;

    let before = DiskUsage::of(cluster).await?;
    let size = before.total() * 100 / FULL_PERCENT;
    let journal = tempfile::tempdir_in(&cluster.dir)?;
    let disk = Disk::new(&cluster.data(ABSENT), &journal.path().join("journal"))?;
    let mut command = cluster.serve_command(ABSENT);
    disk.preload(command.as_std_mut(), &Orders { volume: Some(LimitedVolume { size, taken: 0 }), ..Orders::default() })?;
    // This is the default on volumes of 640 MiB to 10 GiB. On that of a small site, the default would be all the free space.
    command.env("CONCLAVE_DISK_RESERVE_BYTES", (size / 10).to_string());

    // One room is enough, because a full disk stops all shards of a cluster of three.
    let talk = Talk::in_temporary_rooms(cluster, &["talk0".to_owned()], POLL_PAUSE).await?;
    let began = Instant::now();
    cluster.spawn(ABSENT, command)?;
    let failure = await_outcome(cluster).await?;
    let took = began.elapsed();
    let heard = talk.end().await?;

    cluster.kill(&[ABSENT]).await?;
    if !journal.path().join("journal").exists() {
        return Err("the volume was not limited; measure a dynamically linked program, on the machine that built `load`".into());
    }

    let after = DiskUsage::of(cluster).await?;
    if let Some(failure) = &failure {
        println!("snapshots: the node {failure}");
    }
    table.add("snapshots: exited or stayed behind", Figure::count(failure.is_some().into()));
    table.add("snapshots: installed", Figure::count(installed_snapshots(cluster)?));
    table.add("snapshots: time", Figure::time(took));
    table.add("snapshots: failed writes", Figure::count(disk.failed()?.try_into()?));
    table.add("snapshots: volume", Figure::bytes(size));
    table.add("snapshots: state before", Figure::bytes(before.state_bytes));
    table.add("snapshots: state after", Figure::bytes(after.state_bytes));
    heard.report("snapshots", table);
    Ok(())
}

/// Waits until the returning node has caught up. If it cannot, the result completes "the node ...".
async fn await_outcome(cluster: &mut SiteCluster) -> Result<Option<String>> {
    let began = Instant::now();
    let mut without_alarm = began;
    while began.elapsed() < READY_MAX {
        if let Some(status) = cluster.exit_status(ABSENT)? {
            return Ok(Some(format!("exited ({status})")));
        }
        if cluster.is_ready().await {
            return Ok(None);
        }

        if !alarms(cluster, ABSENT).await.contains("snapshot_refused") {
            without_alarm = Instant::now();
        } else if without_alarm.elapsed() > ALARM_MAX {
            return Ok(Some("is behind, with the alarm snapshot_refused".to_owned()));
        }
        sleep(5 * POLL_PAUSE).await;
    }
    Ok(Some("is behind, without an alarm".to_owned()))
}
