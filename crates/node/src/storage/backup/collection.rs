//! A backup of a running cluster: the state of each group, from the node that leads it, and the archives.

use std::io::{self, Write};
use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::shard::restore::archived_in;
use conclave_files::Blob;
use conclave_meta::{Meta, is_account};
use conclave_raft::{GroupId, GroupState, NodeId, ProgressCounter, RaftNode};
use tokio::time::timeout;

use super::{BackupHeader, Destination, META, Writer, files, group_of, name_of};
use crate::planted::{self, Bug};
use crate::storage::archives::{Archives, Copied, Copying};
use crate::storage::files::Files;

/// How often the receiver of a backup gets some bytes while the node waits for a state. Its shortest timeout is 30 s.
pub const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);

/// A backup that has been written.
pub struct Collected {
    /// When it started, in seconds since 1970.
    pub time: u64,
    /// Why the uploaded files did not fit, if so.
    pub shortage: Option<String>,
}

/// Writes a backup of this node's cluster. It contains everything that was acknowledged before this call. The groups are copied
/// one after the other, so their states may be seconds apart.
/// With `uploads`, the backup also gets the bytes of the uploaded files, if they fit into the `destination`. If not, it is
/// incomplete.
///
/// Meta is copied first, because it tracks a deleted account only until the shards have removed the account's affiliations. If
/// meta were copied last, the backup could have such affiliations but no record that they must be removed.
///
/// # Errors
///
/// A group has no leader, or writing to the output failed. The error message is also written to the end of the backup.
pub async fn collect<W: Write + Send + 'static>(
    raft: &RaftNode,
    archives: &Archives,
    uploads: Option<&Arc<Files>>,
    destination: Destination,
    to: W,
) -> Result<Collected, String> {
    let time = crate::ticks::unix_seconds().0;
    let state = raft.acknowledged_state(META).await.map_err(|said| leaderless(META, &said))?;
    let begun = blocking(move || begin(to, &state, time)).await;
    let (mut writer, meta) = begun.map_err(|cause| unwritten(META, &cause))?;
    let mut blobs = Vec::new();
    for shard in (0..meta.topology().shards()).filter(|shard| meta.topology().placement(*shard).is_some()) {
        let group = group_of(shard);
        let voters = meta.topology().copy_holders(shard).iter().map(|node| NodeId((*node).into()));
        let obtaining = obtain(raft, archives, shard, voters.collect());
        let waited = keep_alive(writer, group, raft.backup_progress(), obtaining).await;
        let (returned, obtained) = waited.map_err(|cause| unwritten(group, &cause))?;
        writer = returned;

        match obtained {
            Ok((state, archive)) => {
                let written = write(writer, shard, state, archive, raft.backup_progress())
                    .await
                    .map_err(|cause| unwritten(group, &cause))?;
                writer = written.0;
                blobs.extend(written.1);
            }
            Err(why) => {
                let told = why.clone();
                // Append the error to the backup, so that a restore reports it. Ignore a failed write: the caller gets the error.
                let _ = blocking(move || writer.fail(told)).await;
                return Err(why);
            }
        }
    }

    let shortage = destination.check(writer.written_bytes(), blobs.iter().map(|blob| blob.size).sum()).err();
    if shortage.is_some() {
        writer.note_unread_files(if planted::is(Bug::UnfitFilesUncounted) { 0 } else { blobs.len() as u64 });
    } else if let Some(uploads) = uploads {
        // The files come last, so that the states stay seconds apart.
        let written = files::write_all(writer, uploads, blobs).await;
        let unread;
        (writer, unread) = written.map_err(|cause| format!("a file could not be written: {cause}"))?;
        writer.note_unread_files(files::count_stored(raft, &unread).await);
    }
    blocking(move || writer.end().map(drop)).await.map_err(|cause| format!("the backup could not be completed: {cause}"))?;
    Ok(Collected { time, shortage })
}

/// Awaits `work`. While that makes progress, writes empty parts of the group's archive, so that the receiver does not time out.
pub(super) async fn keep_alive<W: Write + Send + 'static, T>(
    mut writer: Writer<W>,
    group: GroupId,
    progress: &ProgressCounter,
    work: impl Future<Output = T>,
) -> io::Result<(Writer<W>, T)> {
    let mut work = Box::pin(work);
    let mut reported = progress.get();
    loop {
        if let Ok(done) = timeout(KEEPALIVE_INTERVAL, &mut work).await {
            return Ok((writer, done));
        }
        if progress.get() > reported {
            reported = progress.get();
            writer = blocking(move || writer.archive(group, Vec::new(), None).map(|()| writer)).await?;
        }
    }
}

/// Writes the backup header and meta's state. The returned `Meta` omits the accounts, because there may be many.
fn begin<W: Write>(to: W, state: &GroupState, time: u64) -> io::Result<(Writer<W>, Meta)> {
    let records = state.pairs().filter(|pair| !pair.as_ref().is_ok_and(|(key, _)| is_account(key)));
    let records = records.collect::<io::Result<Vec<_>>>()?;
    let meta = Meta::read(&records).map_err(|cause| io::Error::other(cause.to_string()))?;
    let mut writer = Writer::begin(to, &BackupHeader::of(&meta, time, false))?;
    writer.group(META, state.index(), state.pairs())?;
    Ok((writer, meta))
}

/// Gets the state of a shard, and a cursor over its archive. `voters` are the nodes to copy the archive from. If meta has not
/// recorded any yet, because the shard is new, there is no cursor.
async fn obtain<'a>(
    raft: &RaftNode,
    archives: &'a Archives,
    shard: u16,
    mut voters: Vec<NodeId>,
) -> Result<(GroupState, Option<Copying<'a>>), String> {
    let group = group_of(shard);
    let state = raft.acknowledged_state(group).await.map_err(|said| leaderless(group, &said))?;
    if voters.is_empty() {
        return Ok((state, None));
    }
    // Prefer to copy the archive from the node that supplied the state. Its archive already reflects every retraction in that
    // state.
    voters.sort_by_key(|voter| *voter != state.from());
    if !voters.contains(&state.from()) {
        voters.insert(0, state.from());
    }

    // On this task, a long scan would hold up the keepalives.
    let scan = blocking(move || {
        let archived = state.pairs().find_map(|pair| pair.ok().and_then(|(key, value)| archived_in(&key, &value))).unwrap_or(0);
        Ok((state, archived))
    });
    let (state, archived) = scan.await.map_err(|cause| unwritten(group, &cause))?;

    let copying = archives.copy(raft, shard, &voters, (state.index(), archived)).await;
    let copying = copying
        .map_err(|said| format!("cannot read the archive of {} from any node: {said}. Retry the backup", name_of(group)))?;
    Ok((state, Some(copying)))
}

/// Writes a shard. Returns the blobs of its uploaded files too.
async fn write<W: Write + Send + 'static>(
    mut writer: Writer<W>,
    shard: u16,
    state: GroupState,
    archive: Option<Copying<'_>>,
    progress: &ProgressCounter,
) -> io::Result<(Writer<W>, Vec<Blob>)> {
    let group = group_of(shard);
    let has_archive = archive.is_some();
    if let Some(mut archive) = archive {
        let lacks = archive.lacks();
        writer = blocking(move || writer.archive(group, Vec::new(), lacks).map(|()| writer)).await?;
        while let Some(Copied { records, lacks }) = archive.next().await.map_err(io::Error::other)? {
            writer = blocking(move || writer.archive(group, records, lacks).map(|()| writer)).await?;
        }
    }

    // Keepalives are parts of the archive, so they must precede the state.
    let scan = blocking(move || files::blobs_in(shard, &state).map(|blobs| (state, blobs)));
    let (mut writer, scanned) = if has_archive { keep_alive(writer, group, progress, scan).await? } else { (writer, scan.await) };
    let (state, blobs) = scanned?;

    blocking(move || writer.group(group, state.index(), state.pairs()).map(|()| (writer, blobs))).await
}

fn leaderless(group: GroupId, said: &str) -> String {
    format!(
        "{} cannot be read, because its Raft group has no leader: {said}. Start the missing nodes and retry; if a majority is \
         permanently lost, use `conclave backup salvage`",
        name_of(group)
    )
}

fn unwritten(group: GroupId, cause: &io::Error) -> String {
    format!("the state of {} could not be written: {cause}", name_of(group))
}

pub(super) async fn blocking<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)?
}
