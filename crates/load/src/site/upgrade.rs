//! A rolling upgrade under talk, with two kills. The site must export the same before and after.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::time::Duration;

use sha2::{Digest as _, Sha256};
use tempfile::TempDir;
use tokio::time::{Instant, sleep, timeout};

use super::data::{create_empty_room, destroy_room, log_in};
use super::nodes::{ABSENT, NODES, READY_MAX, SiteCluster};
use super::status::{Status, await_checkpoints, ensure_balanced};
use super::table::{Figure, Table};
use super::talk::{SPEAKER, Talk};
use crate::{Result, room};

const ROOM: &str = "upgrade";
const TALK_EVERY: Duration = Duration::from_millis(50);

/// From the raise of the feature level to the kill.
const KILL_AFTER: Duration = Duration::from_millis(500);

/// The interval for watching a start, which on a small site reads all its data in some milliseconds.
const WATCH_PAUSE: Duration = Duration::from_millis(1);

/// How many of the differing files are named.
const NAMED_MAX: usize = 10;

/// The cluster has the older program installed.
pub async fn measure(cluster: &mut SiteCluster, program: &Path, table: &mut Table) -> Result<()> {
    cluster.ensure_running(&NODES, &[]).await?;
    let before = Export::of(cluster).await?.hashes;
    table.add("upgrade: files exported", Figure::count(before.len()));

    let room = room::address(ROOM);
    let mut speaker = log_in(cluster, 1, SPEAKER).await?;
    create_empty_room(&mut speaker, &room).await?;
    let talk = Talk::in_persistent_room(speaker, &room, TALK_EVERY).await?;

    let began = Instant::now();
    cluster.install(program);
    drain_and_stop(cluster, 3).await?;
    start(cluster, 3).await?;
    let read_in_start = cluster.processes(&[3]).read_bytes()?;

    drain_and_stop(cluster, 2).await?;
    let was_ready = kill_in_start(cluster, 2, read_in_start / 2).await?;
    table.add_faults("upgrade: kills that missed the start", was_ready.into());
    start(cluster, 2).await?;

    // The speaker cannot resume, so it moves before its node is drained.
    let outcome = talk.end().await?;
    let talk = Talk::in_persistent_room(log_in(cluster, 2, SPEAKER).await?, &room, TALK_EVERY).await?;
    drain_and_stop(cluster, 1).await?;
    start(cluster, 1).await?;
    raise_level_and_kill(cluster).await?;

    let outcome = talk.end_after(outcome).await?;
    table.add("upgrade: time", Figure::time(began.elapsed()));
    outcome.report("upgrade", table);

    await_checkpoints(cluster).await?;
    Export::of(cluster).await?.compare(&before, &outcome.heard, table);

    let mut speaker = log_in(cluster, 1, SPEAKER).await?;
    destroy_room(&mut speaker, &room).await?;
    speaker.close().await
}

async fn drain_and_stop(cluster: &mut SiteCluster, node: u16) -> Result<()> {
    let drain = cluster.ask(node, &["cluster", "drain", "--self", "--when-safe", "--wait"]);
    timeout(READY_MAX, drain).await.map_err(|_| format!("node {node} is not drained after {} s", READY_MAX.as_secs()))??;
    cluster.stop(node).await
}

async fn start(cluster: &mut SiteCluster, node: u16) -> Result<()> {
    let began = Instant::now();
    cluster.ensure_running(&[node], &[]).await?;
    println!("upgrade: node {node} has caught up with the new program after {:.1?}", began.elapsed());
    Ok(())
}

/// Starts a node, and kills it when it has read this many bytes. Returns whether it was ready before that.
async fn kill_in_start(cluster: &mut SiteCluster, node: u16, bytes: u64) -> Result<bool> {
    let process = cluster.spawn(node, cluster.serve_command(node))?;
    let has_read = async {
        while process.read_bytes()? < bytes {
            sleep(WATCH_PAUSE).await;
        }
        Result::Ok(())
    };
    let was_ready = tokio::select! {
        read = has_read => read.map(|()| false)?,
        ready = cluster.wait_until("the node is ready", async |cluster| cluster.passes_readyz(node).await) => ready.map(|()| true)?,
    };

    let read = Figure::bytes(process.read_bytes()?);
    cluster.kill(&[node]).await?;
    println!("upgrade: killed node {node} in its first start, after it had read {read}");
    Ok(was_ready)
}

/// The node has homes when it is killed. It has them again at the end, so that it answers its share of the export.
async fn raise_level_and_kill(cluster: &mut SiteCluster) -> Result<()> {
    ensure_balanced(cluster).await?;
    let old_level = Status::of(cluster).await?.feature_level;
    cluster.ask(ABSENT, &["cluster", "upgrade"]).await?;

    sleep(KILL_AFTER).await;
    cluster.check_no_exit()?;
    cluster.kill(&[ABSENT]).await?;
    ensure_balanced(cluster).await?;

    let new_level = Status::of(cluster).await?.feature_level;
    println!("upgrade: killed node {ABSENT} after the feature level went from {old_level} to {new_level}");
    Ok(())
}

/// The hash of each file, by its path in the export. Two whole exports would take too much disk.
type Hashes = BTreeMap<String, [u8; 32]>;

struct Export {
    folder: TempDir,
    /// Without the room of the talk.
    hashes: Hashes,
    /// The numbers of the messages in the archive of that room.
    talk: Vec<u32>,
}

impl Export {
    async fn of(cluster: &SiteCluster) -> Result<Export> {
        let folder = tempfile::Builder::new().prefix("export").tempdir_in(&cluster.dir)?;
        cluster.ask(1, &["export", &folder.path().to_string_lossy()]).await?;

        let mut export = Export { folder, hashes: Hashes::new(), talk: Vec::new() };
        for part in ["accounts", "rooms"] {
            for file in fs::read_dir(export.folder.path().join(part))? {
                let file = file?;
                export.add(format!("{part}/{}", file.file_name().display()), &fs::read_to_string(file.path())?);
            }
        }

        let expected = cluster.accounts() + cluster.rooms();
        if export.hashes.len() < expected {
            return Err(format!("the export has {} of {expected} accounts and rooms", export.hashes.len()).into());
        }
        Ok(export)
    }

    fn add(&mut self, path: String, xml: &str) {
        if path.starts_with(&format!("rooms/{ROOM}_")) {
            self.talk = xml.split("<body>").filter_map(|body| body.split_once(' ')?.0.parse().ok()).collect();
        } else {
            self.hashes.insert(path, Sha256::digest(xml).into());
        }
    }

    /// Keeps the files if they are not as expected.
    fn compare(self, before: &Hashes, heard: &[u32], table: &mut Table) {
        let paths = before.keys().chain(self.hashes.keys());
        let differing: BTreeSet<&String> = paths.filter(|path| before.get(*path) != self.hashes.get(*path)).collect();
        table.add_faults("upgrade: files that differ", differing.len());
        differing.iter().take(NAMED_MAX).for_each(|path| println!("  {path}"));

        let misplaced = (0..heard.len().max(self.talk.len())).filter(|at| heard.get(*at) != self.talk.get(*at)).count();
        table.add_faults("upgrade: messages not archived as heard", misplaced);

        if !differing.is_empty() || misplaced > 0 {
            println!("  with --dir, the second export stays in {}", self.folder.keep().display());
        }
    }
}
