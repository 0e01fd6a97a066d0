//! The speed and the memory of `conclave import`, and its result after kills.

pub mod accounts;
pub mod merge;
pub mod rooms;

use std::fs;
use std::io;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use rustix::process::Signal;
use tempfile::TempDir;
use tokio::process::Child;
use tokio::time::{Instant, sleep};

use self::accounts::write_accounts;
use self::rooms::write_rooms;
use crate::Result;
use crate::cluster::{Clusters, MeasuredCluster};
use crate::processes::Processes;

const ROOMS: usize = 1000;
const ACCOUNTS: usize = 1000;
const SETTINGS: [(&str, &str); 1] = [("CONCLAVE_ARCHIVE_DAYS", "0")];
const LOOK_AGAIN: Duration = Duration::from_millis(250);

pub async fn measure(clusters: &Clusters, sizes: &[usize]) -> Result<()> {
    for (at, size) in sizes.iter().enumerate() {
        measure_direct_messages(clusters, *size).await?;

        let (site, messages) = (tempfile::tempdir()?, size / ROOMS * ROOMS);
        write_rooms(site.path(), ROOMS, size / ROOMS)?;
        let cluster = timed_import(clusters, site.path(), messages, "room messages").await?;
        if at + 1 == sizes.len() {
            let undisturbed = export(cluster, messages).await?;
            let disturbed = export(with_kills(clusters, site.path()).await?, messages).await?;
            for file in fs::read_dir(undisturbed.path().join("rooms"))? {
                let file = file?;
                if fs::read(file.path())? != fs::read(disturbed.path().join("rooms").join(file.file_name()))? {
                    return Err(format!("{} differs after the kills", file.file_name().display()).into());
                }
            }
            println!("after a kill of the command and of a home, the export is the same");
        } else {
            cluster.end().await?;
        }
    }
    Ok(())
}

async fn measure_direct_messages(clusters: &Clusters, size: usize) -> Result<()> {
    let (site, messages) = (tempfile::tempdir()?, size / ACCOUNTS * ACCOUNTS);
    write_accounts(site.path(), ACCOUNTS, size / ACCOUNTS)?;
    let cluster = timed_import(clusters, site.path(), messages, "direct messages").await?;

    let report = String::from_utf8(cluster.ask(&["import", "--dry-run", &site.path().to_string_lossy()]).await?)?;
    if !report.contains(&format!("direct messages: {messages} unchanged")) {
        return Err(format!("the accounts lack messages: {report}").into());
    }
    cluster.end().await
}

/// Imports into a new cluster, and prints the figures.
async fn timed_import(clusters: &Clusters, site: &Path, messages: usize, what: &str) -> Result<MeasuredCluster> {
    let cluster = clusters.start_with(3, &SETTINGS).await?;
    let (start, nodes) = (Instant::now(), cluster.processes());
    let command_kib = finish(begin(&cluster, site)?).await?;

    println!(
        "{messages} {what}: {:.0} a second; {:.0} µs of the nodes' CPU time each; peak memory {} MiB in the command, {} MiB in a node",
        messages as f64 / start.elapsed().as_secs_f64(),
        nodes.seconds()? * 1e6 / messages as f64,
        command_kib / 1024,
        nodes.peak()? / 3 / 1024
    );
    Ok(cluster)
}

async fn with_kills(clusters: &Clusters, site: &Path) -> Result<MeasuredCluster> {
    let cluster = clusters.start_with(3, &SETTINGS).await?;
    until_rooms(&cluster, begin(&cluster, site)?, ROOMS / 3).await?.kill().await?;
    let command = until_rooms(&cluster, begin(&cluster, site)?, 2 * ROOMS / 3).await?;
    // Each node is the home of a third of the rooms.
    cluster.signal(2, Signal::KILL)?;
    finish(command).await.map(|_| cluster)
}

fn begin(cluster: &MeasuredCluster, site: &Path) -> io::Result<Child> {
    cluster.command(&["import"]).arg(site).stdout(Stdio::null()).spawn()
}

async fn until_rooms(cluster: &MeasuredCluster, mut command: Child, rooms: usize) -> Result<Child> {
    while command.try_wait()?.is_none() {
        if cluster.ask(&["room", "list"]).await?.iter().filter(|byte| **byte == b'@').count() >= rooms {
            return Ok(command);
        }
        sleep(LOOK_AGAIN).await;
    }
    Err("the import ended before the kill".into())
}

/// Returns the command's peak memory in KiB.
async fn finish(mut command: Child) -> Result<u64> {
    let (process, mut peak) = (Processes(Vec::from_iter(command.id())), 0);
    loop {
        match command.try_wait()? {
            Some(status) if status.success() => return Ok(peak),
            Some(status) => return Err(format!("the import failed ({status})").into()),
            None => peak = process.peak().unwrap_or(peak),
        }
        sleep(LOOK_AGAIN).await;
    }
}

async fn export(cluster: MeasuredCluster, messages: usize) -> Result<TempDir> {
    let folder = tempfile::tempdir()?;
    let report = String::from_utf8(cluster.ask(&["export", &folder.path().to_string_lossy()]).await?)?;
    if !report.contains(&format!("messages: {messages} written")) {
        return Err(format!("the export lacks messages, or has too many: {report}").into());
    }
    cluster.end().await.map(|()| folder)
}
