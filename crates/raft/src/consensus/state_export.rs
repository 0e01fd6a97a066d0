//! Serves a replica's state to peers that have lost theirs, and to backups.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use super::network::CHUNK_BYTES;
use super::replica::Replica;
use super::snapshot::Snapshot;
use crate::node::{blocking, held};
use crate::recovery::PROGRESS;
use crate::state::SnapshotFile;
use crate::tasks;
use crate::wire;

/// A backup that requests no chunk for this long counts as abandoned.
const REST_MAX: Duration = Duration::from_secs(60);

/// The snapshots that nodes are downloading for backups, by snapshot name. Several backups can run at once.
#[derive(Clone, Default)]
pub(crate) struct ForBackups(Arc<Mutex<BTreeMap<String, (SnapshotFile, Instant)>>>);

impl ForBackups {
    fn put(&self, file: SnapshotFile) {
        let name = file.name().to_owned();
        held(&self.0).insert(name.clone(), (file, Instant::now()));
        let files = self.clone();
        tasks::spawn(async move {
            while files.is_used(&name) {
                tokio::time::sleep(REST_MAX).await;
            }
            files.remove(&name);
        });
    }

    fn get(&self, name: &str) -> Option<SnapshotFile> {
        let mut files = held(&self.0);
        let (file, used) = files.get_mut(name)?;
        *used = Instant::now();
        Some(file.clone())
    }

    fn is_used(&self, name: &str) -> bool {
        held(&self.0).get(name).is_some_and(|(_, used)| used.elapsed() < REST_MAX)
    }

    fn remove(&self, name: &str) {
        held(&self.0).remove(name);
    }
}

/// Returns one chunk of a snapshot. An empty `request.name` starts a transfer; later requests use the name from the reply.
pub(super) async fn give(replica: &Replica, request: &wire::FetchRequest) -> Result<wire::FetchReply, String> {
    let file = match (request.name.as_str(), request.acknowledged) {
        (PROGRESS, _) => return Ok(wire::FetchReply { written: replica.outgoing.written.get(), ..Default::default() }),
        ("", true) => {
            let file = acknowledged(replica).await?;
            replica.for_backups.put(file.clone());
            Some(file)
        }
        ("", false) => Some(begin(replica, request.at_least).await?),
        (name, true) => replica.for_backups.get(name),
        (name, false) => replica.outgoing.named(name),
    };
    let file = file.ok_or("the snapshot is no longer available; restart the transfer")?;
    let (name, size, offset) = (file.name().to_owned(), file.size, request.offset);
    let bytes = blocking(move || file.chunk(offset, CHUNK_BYTES)).await?;
    if offset + bytes.len() as u64 >= size {
        replica.for_backups.remove(&name);
    }
    Ok(wire::FetchReply { name, size, bytes, acknowledged: request.acknowledged, ..Default::default() })
}

/// Returns a snapshot that includes every entry acknowledged before this call. Fails on a follower. The file is deleted when the
/// last clone of the result is dropped.
pub(crate) async fn acknowledged(replica: &Replica) -> Result<SnapshotFile, String> {
    let index = replica.barrier.pass().await.map_err(|refusal| refusal.to_string())?;
    let file = begin(replica, index).await?;
    replica.outgoing.clear();
    Ok(file)
}

/// Returns a snapshot that includes the entry `at_least`, if this replica has applied that entry.
async fn begin(replica: &Replica, at_least: u64) -> Result<SnapshotFile, String> {
    let _sending = replica.outgoing.sending();
    if replica.outgoing.at_least(Some(at_least)).is_none() {
        replica.outgoing.clear();
    }
    let snapshot = replica.raft.get_snapshot().await.map_err(|error| error.to_string())?;
    let Some(Snapshot::Outgoing(outgoing)) = snapshot.map(|snapshot| snapshot.snapshot) else {
        return Err("the replica has no snapshot yet".to_owned());
    };
    outgoing.file().await.ok_or_else(|| "the peer could not write its snapshot; see its log for the cause".to_owned())
}
