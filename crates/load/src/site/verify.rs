//! What `cluster verify` costs beside `sha256sum`, and how much the weekly scrub delays talk.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::process::Command;
use tokio::time::{Instant, sleep, timeout};

use super::data::{log_in, retry, skip_received};
use super::nodes::{NODES, POLL_PAUSE, SiteCluster};
use super::table::{Figure, Table};
use super::talk::Talk;
use crate::Result;
use crate::client::{ANSWER_MAX, LoadClient};
use crate::slot::Slot;

const ORIGIN: &str = "http://localhost";

/// One of this many accounts uploads a file of each size: a preview, a voice message and a photo.
const ACCOUNTS_PER_UPLOADER: usize = 20;
const FILE_SIZES: [usize; 3] = [30_000, 170_000, 1_000_000];

/// The time between two messages of each shard's room.
const MESSAGE_INTERVAL: Duration = Duration::from_millis(100);

/// The shortest talk. With 16 shards, 32 messages then lie above the 99th percentile.
const TALK_MIN: Duration = Duration::from_secs(20);

/// The number of paths for one run of `sha256sum`. They must fit into a command line.
const PATHS_MAX: usize = 2000;

pub async fn measure(cluster: &mut SiteCluster, table: &mut Table) -> Result<()> {
    cluster.ensure_running(&NODES, &[]).await?;
    cluster.ask(1, &["settings", "set", "files_url", &format!("{ORIGIN}/files")]).await?;
    let mut urls = Vec::new();
    for account in (0..cluster.accounts()).step_by(ACCOUNTS_PER_UPLOADER) {
        urls.extend(retry(|| upload_all_sizes(cluster, account)).await?);
    }
    cluster.await_ready().await?;

    measure_speed(cluster, table).await?;
    measure_delays(cluster, table).await?;

    // The other parts measure a site without files.
    for url in urls {
        cluster.ask(1, &["file", "delete", &url, "--now"]).await?;
    }
    Ok(())
}

async fn measure_speed(cluster: &SiteCluster, table: &mut Table) -> Result<()> {
    let files = NODES.iter().map(|node| scrubbed_files(&cluster.data(*node))).collect::<Result<Vec<_>>>()?;
    let bytes = files.iter().flatten().map(|path| Ok(path.metadata()?.len())).sum::<Result<u64>>()?;
    table.add("verify: archives and files of all nodes", Figure::bytes(bytes));

    // The nodes read at the same time, so one `sha256sum` runs for each. The first run fills the page cache for both programs.
    let hash_all = || try_join_all(files.iter().map(|paths| sha256sum(paths)));
    hash_all().await?;
    let began = Instant::now();
    hash_all().await?;
    let hash_time = began.elapsed();

    let nodes = cluster.processes(&NODES);
    let memory_before = nodes.resident()?;
    let mut memory_peak = memory_before;
    let began = Instant::now();
    let mut verify = std::pin::pin!(cluster.ask(1, &["cluster", "verify"]));
    loop {
        let ended = timeout(POLL_PAUSE, &mut verify).await.ok().transpose()?;
        memory_peak = memory_peak.max(nodes.resident()?);
        if ended.is_some() {
            break;
        }
    }
    let verify_time = began.elapsed();

    table.add("verify: time", Figure::time(verify_time));
    table.add("verify: time of sha256sum", Figure::time(hash_time));
    table.add("verify: speed, relative to sha256sum", Figure::ratio(hash_time, verify_time));
    table.add("verify: memory of all nodes before", Figure::kibibytes(memory_before));
    table.add("verify: most memory of all nodes", Figure::kibibytes(memory_peak));
    Ok(())
}

/// The talk without a scrub comes in two parts, before and after, so that a drift of the machine cancels out.
async fn measure_delays(cluster: &SiteCluster, table: &mut Table) -> Result<()> {
    let talk = Talk::in_each_shard(cluster, MESSAGE_INTERVAL).await?;
    sleep(TALK_MIN).await;
    let before = talk.end().await?;

    let talk = Talk::in_each_shard(cluster, MESSAGE_INTERVAL).await?;
    let began = Instant::now();
    while began.elapsed() < TALK_MIN {
        cluster.ask(1, &["cluster", "verify", "--slow"]).await?;
    }
    let scrubbed = talk.end().await?;

    let talk = Talk::in_each_shard(cluster, MESSAGE_INTERVAL).await?;
    sleep(TALK_MIN).await;
    let quiet = talk.end_after(before).await?;

    let [without, with] = [&quiet, &scrubbed].map(|outcome| outcome.delay_percentile(99.0));
    table.add("scrub: p99 of delivery without it", Figure::short_delay(without));
    table.add("scrub: p99 of delivery with it", Figure::short_delay(with));
    table.add("scrub: p99 with it, relative to without", Figure::ratio(with, without));
    scrubbed.report("scrub", table);
    Ok(())
}

/// The files in the shards' directories of archives and uploads.
fn scrubbed_files(data: &Path) -> Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for shard in fs::read_dir(data.join("archive"))?.chain(fs::read_dir(data.join("files"))?) {
        let shard = shard?;
        if shard.file_name().to_string_lossy().parse::<u16>().is_ok() {
            for file in fs::read_dir(shard.path())? {
                paths.push(file?.path());
            }
        }
    }
    Ok(paths)
}

async fn sha256sum(paths: &[PathBuf]) -> Result<()> {
    for paths in paths.chunks(PATHS_MAX) {
        let status = Command::new("sha256sum").args(paths).stdout(Stdio::null()).kill_on_drop(true).status().await;
        if !status.map_err(|error| format!("cannot run sha256sum: {error}"))?.success() {
            return Err("sha256sum could not read all files".into());
        }
    }
    Ok(())
}

/// Returns the URLs.
async fn upload_all_sizes(cluster: &SiteCluster, account: usize) -> Result<Vec<String>> {
    let mut client = log_in(cluster, 1, account).await?;
    skip_received(&mut client).await?;

    let mut urls = Vec::new();
    for size in FILE_SIZES {
        urls.push(timeout(ANSWER_MAX, upload(cluster, &mut client, size)).await??);
    }
    client.close().await?;
    Ok(urls)
}

async fn upload(cluster: &SiteCluster, client: &mut LoadClient, size: usize) -> Result<String> {
    let slot = Slot::request(client, size).await?;
    let mut tcp = TcpStream::connect(cluster.web(1)).await?;
    tcp.write_all((slot.put_head() + &"x".repeat(size)).as_bytes()).await?;

    let mut response = String::new();
    tcp.read_to_string(&mut response).await?;
    if !response.starts_with("HTTP/1.1 201") {
        return Err(format!("the node refused an upload: {response}").into());
    }
    Ok(slot.url)
}
