//! Sends the bytes of a backup over the admin socket.
//!
//! They follow `backup_follows`, in the format of `proto/backup.proto`, so the client can detect truncation. If the
//! client counts the backup as made, it sends [`KEPT`], and the node records the time in meta. Otherwise it closes its side. If
//! the uploaded files did not fit, the node then says so in one line of text.
//!
//! A file keeps the alarm `backup_incomplete` over a restart. The cluster's next backup ends it, at whichever node.

use std::fs;
use std::io::{self, ErrorKind, Write};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use conclave_meta::{MetaRequest, UnixSeconds};
use conclave_node::Node;
use conclave_node::edge::envelopes;
use conclave_node::membership::raft_dir;
use conclave_node::storage::backup::{self, Collected, Destination, KEEPALIVE_INTERVAL};
use conclave_node::storage::space::reserve_bytes;
use conclave_node::tasks;
use conclave_node::telemetry::alarms::Alarm;
use conclave_raft::directory::Volume;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tracing::{info, warn};

use super::listener::{read_line, say};
use super::{Accepted, AdminError, SocketRequest, changes};

/// The line with which the client confirms that the backup is stored.
pub const KEPT: &str = "kept";

/// How long the node waits for a client that has stopped reading the backup. The timeout is long, because the client may be
/// writing to a slow network or a busy disk.
pub const SILENCE_MAX: Duration = Duration::from_secs(10 * 60);

/// The maximum number of backup chunks that wait to be written to the socket. Most chunks have 64 KiB.
const PARTS_MAX: usize = 8;

/// Requests a backup without the uploaded files.
#[derive(Serialize, Deserialize)]
pub struct Backup {}

#[derive(Serialize, Deserialize)]
pub struct BackupWithFiles {}

/// The disk to which the client writes a backup. As a request, it asks for the uploaded files if they fit there.
#[derive(Clone, Copy, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BackupSpace {
    pub free_bytes: u64,
    /// Whether the node's data directory is on that disk too.
    pub is_shared: bool,
    /// How many further backups must fit, without their files.
    pub further_backups: u64,
}

impl BackupSpace {
    fn destination(self, node: &Node) -> Destination {
        match Volume::of(&node.settings.dir) {
            Ok(Volume { size, .. }) if self.is_shared => {
                Destination::shared(self.free_bytes, size, reserve_bytes(node.settings.limits.disk_reserve_bytes, size))
            }
            _ => Destination::separate(self.free_bytes),
        }
    }
}

/// When a backup gets the uploaded files.
#[derive(Clone, Copy)]
pub enum Uploads {
    Never,
    Always,
    Within(BackupSpace),
}

/// Sends the backup and closes the connection.
pub(super) async fn send(mut stream: BufReader<UnixStream>, node: &Node, uploads: Uploads) -> io::Result<()> {
    if let Err(why) = keep_alive(&mut stream, envelopes::flush(&node.hub)).await? {
        return say(&mut stream, AdminError::unavailable(why).encode()).await;
    }

    let (files, destination) = match uploads {
        Uploads::Never => (None, Destination::UNLIMITED),
        Uploads::Always => (Some(node.transfers.files.clone()), Destination::UNLIMITED),
        Uploads::Within(space) => {
            (Some(node.transfers.files.clone()), space.destination(node).with_room_for(space.further_backups))
        }
    };
    let (parts, mut waiting) = mpsc::channel(PARTS_MAX);
    let (raft, archives) = (node.cluster.raft().clone(), node.archives.clone());
    let collected =
        tasks::spawn(async move { backup::collect(&raft, &archives, files.as_ref(), destination, Parts(parts)).await });
    let mut next = tokio::select! {
        first = keep_alive(&mut stream, waiting.recv()) => first?,
        () = node.cluster.raft().backup_progress().stalled() => {
            let why = "the backup makes no progress with the state of meta; check the disks of the nodes".to_owned();
            return say(&mut stream, AdminError::unavailable(why).encode()).await;
        }
    };
    if next.is_some() {
        changes::record(node, "begin a backup");
        say(&mut stream, Backup::encode_output(Accepted {})).await?;
    }
    let has_begun = next.is_some();
    while let Some(part) = next {
        timeout(SILENCE_MAX, stream.write_all(&part)).await??;
        next = waiting.recv().await;
    }
    match collected.await.map_err(io::Error::other)? {
        Ok(Collected { time, shortage }) => {
            let is_kept = timeout(SILENCE_MAX, read_line(&mut stream)).await?? == Some(KEPT.into());
            if is_kept || shortage.is_some() {
                record_alarm(node, time, shortage.as_deref());
            }
            if is_kept {
                note(node, time).await;
            }

            if let Some(shortage) = shortage {
                timeout(SILENCE_MAX, stream.write_all(format!("{shortage}\n").as_bytes())).await??;
            }
            Ok(())
        }
        Err(why) if has_begun => {
            warn!(name: "backup_failed", "backup failed: {why}");
            Ok(())
        }
        Err(why) => say(&mut stream, AdminError::unavailable(why).encode()).await,
    }
}

/// Awaits `work`, and meanwhile sends spaces, so that the client does not time out. JSON allows them before the response.
async fn keep_alive<T>(client: &mut (impl AsyncWrite + Unpin), work: impl Future<Output = T>) -> io::Result<T> {
    let mut work = Box::pin(work);
    loop {
        if let Ok(done) = timeout(KEEPALIVE_INTERVAL, &mut work).await {
            return Ok(done);
        }
        client.write_all(b" ").await?;
    }
}

/// Records the backup's time in meta, so that every node can report the age of the last backup.
async fn note(node: &Node, time: u64) {
    match node.cluster.ask(MetaRequest::BackedUp { seconds: UnixSeconds(time) }).await {
        Ok(_) => info!(name: "backup_made", "cluster backup created"),
        Err(error) => warn!("backup created, but its time could not be recorded in meta: {error}"),
    }
}

/// Carries chunks of the backup from the thread that produces them to the socket.
struct Parts(mpsc::Sender<Vec<u8>>);

impl Write for Parts {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let sent = self.0.blocking_send(bytes.to_vec());
        sent.map(|()| bytes.len()).map_err(|_| io::Error::new(io::ErrorKind::BrokenPipe, "the backup client disconnected"))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The file has the backup's time in seconds since 1970, a space, and the alarm's text.
fn alarm_path(node: &Node) -> PathBuf {
    raft_dir(&node.settings.dir).join("backup-incomplete")
}

/// Records a backup that this node has made. `shortage` says why it lacks the files.
fn record_alarm(node: &Node, time: u64, shortage: Option<&str>) {
    let text = shortage.map(|shortage| format!("the last backup is incomplete, because {shortage}"));
    let stored = match &text {
        Some(text) => fs::write(alarm_path(node), format!("{time} {text}")),
        None => fs::remove_file(alarm_path(node)),
    };
    if let Some(cause) = stored.err().filter(|cause| cause.kind() != ErrorKind::NotFound) {
        warn!(
            "cannot update {}: {cause}; the alarm `backup_incomplete` may be wrong after a restart",
            alarm_path(node).display()
        );
    }

    node.metrics.alarms.set(Alarm::BackupIncomplete, text);
}

/// Keeps the recorded alarm raised until meta knows of a later backup.
pub(crate) async fn follow_alarm(node: Arc<Node>) {
    let mut meta = node.cluster.meta();
    loop {
        let last_backup = meta.borrow_and_update().topology().last_backup();
        node.metrics.alarms.set(Alarm::BackupIncomplete, recorded_since(&node, last_backup.unwrap_or_default().0));

        if meta.wait_for(|meta| meta.topology().last_backup() != last_backup).await.is_err() {
            return;
        }
    }
}

fn recorded_since(node: &Node, time_min: u64) -> Option<String> {
    let recorded = fs::read_to_string(alarm_path(node)).ok()?;
    let (time, text) = recorded.split_once(' ')?;
    (time.parse::<u64>().ok()? >= time_min).then(|| text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_late_response_follows_keepalives_that_a_client_skips() {
        let mut line: Vec<u8> = Vec::new();
        keep_alive(&mut line, tokio::time::sleep(KEEPALIVE_INTERVAL * 9 / 2)).await.unwrap();
        assert_eq!(line.len(), 4);

        line.extend(Backup::encode_output(Accepted {}).unwrap().bytes());
        assert!(Backup::decode_response(str::from_utf8(&line).unwrap()).unwrap().is_ok());
    }
}
