//! Builds a backup from the directories of stopped nodes, after a majority of the cluster is lost.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use conclave_archive::{Conflict, Remains};
use conclave_meta::Meta;
use conclave_muc::archive::Archived;
use conclave_raft::{GroupId, OpenError, Stopped};

use super::replay::{self, Replayed, ReplayedShard};
use super::{BackupHeader, META, Writer, files, group_of, name_of};
use crate::membership::raft_dir;
use crate::storage::archives::{Wipe, archive_dir, records_of};

#[derive(Debug, thiserror::Error)]
pub enum SalvageError {
    /// A node is still running, so it may have newer data than its directory shows.
    #[error("a running node is using the directory {}: stop it first", .0.display())]
    Runs(PathBuf),
    /// A data directory cannot be read. It is not skipped, because it may have the newest data.
    #[error("{} cannot be read: {}. Is its disk mounted? To continue without it, leave it out", .0.display(), .1)]
    Unreadable(PathBuf, String),
    #[error(
        "{} belongs to the cluster {}, and {} to {}: all directories must be from the same cluster",
        .0.display(), .1, .2.display(), .3
    )]
    Mixed(PathBuf, String, PathBuf, String),
    #[error(
        "{} and {} have two histories of {}, which differ by entry {index}. Choose one, and leave out the directories of the other",
        .dirs[0].display(), .dirs[1].display(), name_of(*.group)
    )]
    Forked { dirs: [PathBuf; 2], group: GroupId, index: u64 },
    /// The histories part after the last checkpoints, or a version without histories has written those.
    #[error(
        "the directories have two histories of shard {shard}: {conflict}. Leave out the directories of one history, or move \
         `archive/{shard}` out of them"
    )]
    Conflict { shard: u16, conflict: Conflict },
    #[error("none of these directories has the accounts and settings")]
    NoMeta,
    /// Some shards are missing from all the data directories, so their rooms would be lost. The map lists each shard's former
    /// nodes.
    #[error(
        "missing from all of these directories: {}. Add the directories of those nodes; to continue without the rooms of these \
         shards, add --without-shards {}",
        .0.iter().map(|(shard, nodes)| format!("shard {shard}, which was on {nodes}")).collect::<Vec<_>>().join("; "),
        .0.keys().map(u16::to_string).collect::<Vec<_>>().join(",")
    )]
    Missing(BTreeMap<u16, String>),
    #[error(transparent)]
    Output(#[from] io::Error),
}

/// What a salvage may leave out.
#[derive(Clone, Copy, Default)]
pub struct Omissions<'a> {
    /// The shards that the directories need not have.
    pub shards: &'a [u16],
    /// All uploaded files.
    pub files: bool,
}

/// How many archive records are buffered before they are written.
const RECORDS_AT_ONCE: usize = 1024;

/// A stopped node's data directory that was opened successfully.
struct Found {
    dir: PathBuf,
    stopped: Stopped,
}

/// Writes a backup from the most up-to-date replica of each group. Reports progress and unreadable data through `say`.
///
/// # Errors
/// [`SalvageError`]. The backup is then incomplete.
pub fn salvage(
    dirs: &[PathBuf],
    without: Omissions<'_>,
    to: impl Write,
    say: &mut dyn FnMut(String),
) -> Result<(), SalvageError> {
    let found = open(dirs, say)?;
    check_one_history(&found)?;

    let Replayed { state: meta, index } = best(&found, META, say, replay::meta).ok_or(SalvageError::NoMeta)?;
    say(format!("{}: recovered up to entry {index}", name_of(META)));
    let shards = shards(&meta, &found);
    let is_lost = |shard: &u16| !found.iter().any(|found| found.stopped.replicas().contains_key(&group_of(*shard)));
    check_missing(&meta, without.shards, shards.iter().copied().filter(is_lost))?;
    let time = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
    let mut writer = Writer::begin(to, &BackupHeader::of(&meta, time, true))?;
    writer.group(META, index, replay::pairs(meta.records().into_iter()))?;

    let mut blobs = BTreeSet::new();
    for shard in shards {
        let group = group_of(shard);
        match best(&found, group, say, replay::shard) {
            Some(ReplayedShard { applied: Replayed { state, index }, records, time, archived }) => {
                say(format!("{}: recovered up to entry {index}, written at {time}", name_of(group)));
                if state.has_archives() {
                    let dirs = Vec::from_iter(found.iter().map(|found| archive_dir(&found.dir, shard)));
                    let archive = (index, state.archived());
                    let damaged = write_archive(&mut writer, shard, Remains::of(dirs.clone())?, archive, &archived)?;
                    damaged.iter().for_each(|file| {
                        say(format!("{} is damaged; another directory may have the lost records", file.display()))
                    });

                    let is_intact = |dir: &PathBuf| dir.exists() && !damaged.iter().any(|file| file.starts_with(dir));
                    if !damaged.is_empty() && !dirs.iter().any(is_intact) {
                        let lacks = format!("{}: the messages that are damaged in every directory", name_of(group));
                        writer.archive(group, Vec::new(), Some(lacks))?;
                    }
                }
                let records = records.inspect(|pair| blobs.extend(pair.iter().filter_map(|pair| files::blob_in(shard, pair))));
                writer.group(group, index, records)?;
            }
            None => check_missing(&meta, without.shards, [shard].into_iter())?,
        }
    }

    if !without.files {
        let unread = files::salvage_all(&mut writer, dirs, blobs, say)?;
        writer.note_unread_files(unread);
    }
    writer.end()?;
    Ok(())
}

/// Writes a shard's archive to the backup, and returns the paths of damaged files.
///
/// Merges the records from the archive files (`remains`) with those from the log (`logged`). A retraction in `logged` erases its
/// message. `archived` is the log index of the newest message.
fn write_archive(
    writer: &mut Writer<impl Write>,
    shard: u16,
    mut remains: Remains,
    (upto, archived): (u64, u64),
    logged: &[Archived],
) -> Result<Vec<PathBuf>, SalvageError> {
    let group = group_of(shard);
    let logged = records_of(logged);
    let wipes: Vec<Wipe> = logged.iter().filter_map(Wipe::of).collect();
    logged.into_iter().for_each(|record| remains.add(record));
    let missing =
        remains.missing.map(|upto| format!("{}: messages up to entry {upto}, which these nodes never had", name_of(group)));
    writer.archive(group, Vec::new(), missing)?;
    let mut records = Vec::with_capacity(RECORDS_AT_ONCE);
    let mut last = remains.newest;
    for record in remains.by_ref() {
        let mut record = record?;
        if record.index > upto {
            break;
        }
        last = last.max(record.index);
        if wipes.iter().any(|wipe| wipe.concerns(&record)) {
            record.body.clear();
        }
        records.push(record);
        if records.len() == RECORDS_AT_ONCE {
            writer.archive(group, std::mem::take(&mut records), None)?;
        }
    }
    if let Some(conflict) = remains.conflict {
        return Err(SalvageError::Conflict { shard, conflict });
    }

    let lost = (last < archived).then(|| format!("{}: messages from entry {last} to {archived}", name_of(group)));
    writer.archive(group, records, lost)?;
    Ok(remains.damaged)
}

/// The meta of one stopped node. Unlike that of a backup, it has the cluster's keys.
///
/// # Errors
/// The directory is in use, or has no readable meta.
pub fn meta_in(dir: &Path) -> Result<Meta, SalvageError> {
    let found = open(&[dir.to_owned()], &mut drop)?;
    Ok(best(&found, META, &mut drop, replay::meta).ok_or(SalvageError::NoMeta)?.state)
}

fn open(dirs: &[PathBuf], say: &mut dyn FnMut(String)) -> Result<Vec<Found>, SalvageError> {
    let mut all: Vec<Found> = Vec::new();
    for dir in dirs {
        let stopped = match Stopped::open(&raft_dir(dir)) {
            Ok(stopped) => stopped,
            Err(OpenError::InUse { .. }) => return Err(SalvageError::Runs(dir.clone())),
            Err(error) => return Err(SalvageError::Unreadable(dir.clone(), error.to_string())),
        };
        if let Some(other) = all.first().filter(|other| other.stopped.cluster() != stopped.cluster()) {
            let cluster = |stopped: &Stopped| stopped.cluster().to_owned();
            return Err(SalvageError::Mixed(other.dir.clone(), cluster(&other.stopped), dir.clone(), cluster(&stopped)));
        }
        stopped.faults().iter().for_each(|fault| say(format!("{}: {fault}", dir.display())));
        all.push(Found { dir: dir.clone(), stopped });
    }
    Ok(all)
}

/// The most advanced replica of each group could otherwise come from either side of a fork.
fn check_one_history(found: &[Found]) -> Result<(), SalvageError> {
    for (at, one) in found.iter().enumerate() {
        for other in &found[at + 1..] {
            let fork = |group| Some((group, one.stopped.contradicts(&other.stopped, group)?));
            if let Some((group, index)) = one.stopped.replicas().into_keys().find_map(fork) {
                return Err(SalvageError::Forked { dirs: [one.dir.clone(), other.dir.clone()], group, index });
            }
        }
    }
    Ok(())
}

/// Calls `apply` on the most up-to-date replica of `group`. If that fails, tries the other replicas, newest first.
fn best<S>(
    found: &[Found],
    group: GroupId,
    say: &mut dyn FnMut(String),
    apply: impl Fn(&Stopped, GroupId) -> Result<S, String>,
) -> Option<S> {
    let with_it = found.iter().filter_map(|found| Some((*found.stopped.replicas().get(&group)?, found)));
    let mut with_it: Vec<_> = with_it.collect();
    with_it.sort_by_key(|(position, _)| std::cmp::Reverse(*position));
    with_it.into_iter().find_map(|(_, Found { dir, stopped })| match apply(stopped, group) {
        Ok(applied) => Some(applied),
        Err(why) => {
            say(format!("{}: {} cannot be read: {why}", dir.display(), name_of(group)));
            None
        }
    })
}

/// The shards that meta has placed on nodes, plus those found in the directories. The salvaged meta may be too old to list them
/// all.
fn shards(meta: &Meta, found: &[Found]) -> BTreeSet<u16> {
    let stored = found.iter().flat_map(|found| found.stopped.replicas().into_keys());
    let stored = stored.filter_map(|group| u16::try_from(group.0.checked_sub(1)?).ok());
    let placed = (0..meta.topology().shards()).filter(|shard| meta.topology().placement(*shard).is_some());
    stored.filter(|shard| *shard < meta.topology().shards()).chain(placed).collect()
}

fn check_missing(meta: &Meta, without: &[u16], lost: impl Iterator<Item = u16>) -> Result<(), SalvageError> {
    let nodes = |shard: u16| {
        let placement = meta.topology().placement(shard).cloned().unwrap_or_default();
        let nodes = if placement.voters.is_empty() { placement.target } else { placement.voters };
        let nodes: Vec<String> = nodes.iter().map(|node| format!("node {node}")).collect();
        nodes.join(", ")
    };
    let missing: BTreeMap<u16, String> =
        lost.filter(|shard| !without.contains(shard)).map(|shard| (shard, nodes(shard))).collect();
    if missing.is_empty() { Ok(()) } else { Err(SalvageError::Missing(missing)) }
}

#[cfg(test)]
mod tests;
