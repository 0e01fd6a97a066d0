//! A backup of a running cluster: the state of each group, from the node that leads it, and the archives.

use std::io::{self, Write};

use conclave_cluster::meta::{Meta, archived_in, is_account};
use conclave_muc::archive;
use conclave_raft::{GroupId, GroupState, Node, NodeId};

use super::{Head, META, Writer, group_of, name_of};
use crate::archives::{Archives, Copied, Copying};

/// Writes a backup of the cluster to which this node belongs. Everything that was acknowledged before this call is in it. The states of
/// groups are taken one after the other, so they may be seconds apart. Returns when the backup was begun, in seconds since 1970.
///
/// Meta comes first: if a state of meta were younger than that of a shard, it could have forgotten that the shard still has to take an
/// affiliation from an account that was deleted.
///
/// # Errors
/// A group has no leader, or writing to the output failed. The backup ends with the same error message.
pub async fn collect<W: Write + Send + 'static>(raft: &Node, archives: &Archives, to: W) -> Result<u64, String> {
    let time = crate::ticks::wall_clock().0 / 1000;
    let state = raft.acknowledged_state(META).await.map_err(|said| leaderless(META, &said))?;
    let begun = blocking(move || begin(to, &state, time)).await;
    let (mut writer, meta) = begun.map_err(|cause| unwritten(META, &cause))?;
    for (shard, placement) in (0..meta.shards()).filter_map(|shard| Some((shard, meta.placement(shard)?))) {
        let group = group_of(shard);
        let has_archive = meta.feature_level() >= archive::SINCE_LEVEL;
        let voters = placement.voters.iter().filter(|_| has_archive).map(|node| NodeId((*node).into()));
        match obtain(raft, archives, shard, voters.collect()).await {
            Ok((state, archive)) => {
                let written = write(writer, group, state, archive).await;
                writer = written.map_err(|cause| unwritten(group, &cause))?;
            }
            Err(why) => {
                let told = why.clone();
                // If the output is closed, there is no reader left to tell.
                let _ = blocking(move || writer.fail(told)).await;
                return Err(why);
            }
        }
    }
    blocking(move || writer.end().map(drop)).await.map_err(|cause| format!("the backup could not be completed: {cause}"))?;
    Ok(time)
}

/// Writes the head and the state of meta. Also returns that state, without accounts, because there may be many.
fn begin<W: Write>(to: W, state: &GroupState, time: u64) -> io::Result<(Writer<W>, Meta)> {
    let records = state.pairs().filter(|pair| !pair.as_ref().is_ok_and(|(key, _)| is_account(key)));
    let records = records.collect::<io::Result<Vec<_>>>()?;
    let meta = Meta::read(&records).map_err(|cause| io::Error::other(cause.to_string()))?;
    let mut writer = Writer::begin(to, &Head::of(&meta, time, false))?;
    writer.group(META, state.index(), state.pairs())?;
    Ok((writer, meta))
}

/// The state of a shard, and the way to its archive if there are voters who have one.
async fn obtain<'a>(
    raft: &Node,
    archives: &'a Archives,
    shard: u16,
    mut voters: Vec<NodeId>,
) -> Result<(GroupState, Option<Copying<'a>>), String> {
    let group = group_of(shard);
    let state = raft.acknowledged_state(group).await.map_err(|said| leaderless(group, &said))?;
    if voters.is_empty() {
        return Ok((state, None));
    }
    // The node that gave the state has wiped all that was retracted before.
    voters.sort_by_key(|voter| *voter != state.from());
    if !voters.contains(&state.from()) {
        voters.insert(0, state.from());
    }
    let archived = state.pairs().find_map(|pair| pair.ok().and_then(|(key, value)| archived_in(&key, &value))).unwrap_or(0);
    let copying = archives.copy(raft, shard, &voters, (state.index(), archived)).await;
    let copying = copying
        .map_err(|said| format!("cannot read the archive of {} from any node: {said}. Retry the backup", name_of(group)))?;
    Ok((state, Some(copying)))
}

async fn write<W: Write + Send + 'static>(
    mut writer: Writer<W>,
    group: GroupId,
    state: GroupState,
    archive: Option<Copying<'_>>,
) -> io::Result<Writer<W>> {
    if let Some(mut archive) = archive {
        let lacks = archive.lacks();
        writer = blocking(move || writer.archive(group, Vec::new(), lacks).map(|()| writer)).await?;
        while let Some(Copied { records, lacks }) = archive.next().await.map_err(io::Error::other)? {
            writer = blocking(move || writer.archive(group, records, lacks).map(|()| writer)).await?;
        }
    }
    blocking(move || writer.group(group, state.index(), state.pairs()).map(|()| writer)).await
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

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)?
}
