//! Builds a backup from the directories of stopped nodes, after a majority of the cluster is lost.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::path::PathBuf;
use std::time::{SystemTime, UNIX_EPOCH};

use conclave_archive::Remains;
use conclave_cluster::meta::Meta;
use conclave_muc::archive::Archived;
use conclave_raft::{GroupId, OpenError, Stopped};
use conclave_xmpp::Feature;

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
pub fn salvage(dirs: &[PathBuf], without: &[u16], to: impl Write, say: &mut dyn FnMut(String)) -> Result<(), SalvageError> {
    let found = open(dirs, say)?;
    let Replayed { state: meta, index } = best(&found, META, say, replay::meta).ok_or(SalvageError::NoMeta)?;
    say(format!("{}: recovered up to entry {index}", name_of(META)));
    let shards = shards(&meta, &found);
    let is_lost = |shard: &u16| !found.iter().any(|found| found.stopped.replicas().contains_key(&group_of(*shard)));
    check_missing(&meta, without, shards.iter().copied().filter(is_lost))?;
    let time = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
    let mut writer = Writer::begin(to, &BackupHeader::of(&meta, time, true))?;
    writer.group(META, index, replay::pairs(meta.records().into_iter()))?;

    let mut blobs = BTreeSet::new();
    for shard in shards {
        let group = group_of(shard);
        match best(&found, group, say, replay::shard) {
            Some(ReplayedShard { applied: Replayed { state, index }, records, time, archived }) => {
                say(format!("{}: recovered up to entry {index}, written at {time}", name_of(group)));
                if meta.has(Feature::Archives) {
                    let dirs = found.iter().map(|found| archive_dir(&found.dir, shard));
                    let archive = (index, state.archived());
                    let damaged = write_archive(&mut writer, group, Remains::of(dirs)?, archive, &archived)?;
                    damaged.iter().for_each(|file| {
                        say(format!("{} is damaged; another directory may have the lost records", file.display()))
                    });
                }
                let records = records.inspect(|pair| blobs.extend(pair.iter().filter_map(|pair| files::blob_in(shard, pair))));
                writer.group(group, index, records)?;
            }
            None => check_missing(&meta, without, [shard].into_iter())?,
        }
    }

    for blob in blobs {
        if !files::salvage(&mut writer, dirs, blob)? {
            say(format!("the uploaded file {blob} is left out: none of these directories has an intact, readable copy"));
        }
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
    group: GroupId,
    mut remains: Remains,
    (upto, archived): (u64, u64),
    logged: &[Archived],
) -> io::Result<Vec<PathBuf>> {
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
    let lost = (last < archived).then(|| format!("{}: messages from entry {last} to {archived}", name_of(group)));
    writer.archive(group, records, lost)?;
    Ok(remains.damaged)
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
    let placed = (0..meta.shards()).filter(|shard| meta.placement(*shard).is_some());
    stored.filter(|shard| *shard < meta.shards()).chain(placed).collect()
}

fn check_missing(meta: &Meta, without: &[u16], lost: impl Iterator<Item = u16>) -> Result<(), SalvageError> {
    let nodes = |shard: u16| {
        let placement = meta.placement(shard).cloned().unwrap_or_default();
        let nodes = if placement.voters.is_empty() { placement.target } else { placement.voters };
        let nodes: Vec<String> = nodes.iter().map(|node| format!("node {node}")).collect();
        nodes.join(", ")
    };
    let missing: BTreeMap<u16, String> =
        lost.filter(|shard| !without.contains(shard)).map(|shard| (shard, nodes(shard))).collect();
    if missing.is_empty() { Ok(()) } else { Err(SalvageError::Missing(missing)) }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use conclave_accounts::Secret;
    use conclave_archive::Archive;
    use conclave_cluster::Shard;
    use conclave_cluster::meta::{Authority, MetaRequest, NewNode};
    use conclave_raft::{NodeId, Restoring};

    use super::super::{BackupReader, BackupSection, Contents};
    use super::*;
    use crate::membership::tests::registration;
    use crate::storage::archives::tests::{kept, retracted};

    /// Meta of a cluster with one node and two shards.
    fn meta() -> Meta {
        let mut meta = Meta::default();
        let begin = MetaRequest::Begin {
            cluster: "old".to_owned(),
            shards: 2,
            wait_for: 1,
            secret: Secret([1; 32]),
            authority: Authority { certificate: String::new(), key: String::new() },
            nodes: vec![NewNode { node: 7, peer: String::new() }],
            service: Default::default(),
        };
        for request in [begin, registration(7)] {
            let (changes, _) = meta.decide(&request).unwrap();
            changes.iter().for_each(|change| meta.apply(change));
        }
        meta
    }

    /// The directory of a node that has only the first shard.
    fn node(root: &Path, cluster: &str) -> PathBuf {
        let dir = root.join(cluster);
        let mut made = Restoring::begin(&dir, "raft").unwrap();
        let pairs = |records: Vec<(Vec<u8>, Vec<u8>)>| {
            records.into_iter().map(|(key, value)| Ok::<_, OpenError>((key.into(), value.into())))
        };
        made.put(META, 5, pairs(meta().records())).unwrap();
        made.put(group_of(0), 6, pairs(Shard::default().freeze().collect())).unwrap();
        made.finish(cluster, NodeId(7)).unwrap();
        dir
    }

    fn salvaged(dirs: &[PathBuf], without: &[u16]) -> Result<(Contents, Vec<String>), String> {
        let (mut backup, mut said) = (Vec::new(), Vec::new());
        salvage(dirs, without, &mut backup, &mut |line| said.push(line)).map_err(|error| error.to_string())?;
        let (_, mut reader) = BackupReader::open(&backup[..]).unwrap();
        Ok((Contents::read(&mut reader).unwrap(), said))
    }

    #[test]
    fn a_shard_is_given_up_only_by_its_number() {
        let root = tempfile::tempdir().unwrap();
        let dirs = [node(root.path(), "old")];
        let refused = salvaged(&dirs, &[0]).unwrap_err();
        assert!(refused.contains("shard 1, which was on node 7.") && refused.ends_with("--without-shards 1"), "{refused}");
        let (contents, said) = salvaged(&dirs, &[1]).unwrap();
        assert_eq!(contents.groups.into_iter().collect::<Vec<_>>(), [META, group_of(0)]);
        assert_eq!(
            said,
            [
                "the accounts and settings: recovered up to entry 5",
                "shard 0: recovered up to entry 6, written at 1970-01-01T00:00:00.000Z"
            ]
        );
    }

    #[test]
    fn a_directory_that_is_named_and_not_there_is_no_loss_to_pass_over() {
        let root = tempfile::tempdir().unwrap();
        let refused = salvaged(&[node(root.path(), "old"), root.path().join("odl")], &[1]).unwrap_err();
        assert!(refused.contains("odl cannot be read") && refused.ends_with("leave it out"), "{refused}");
    }

    #[test]
    fn an_archive_has_what_the_log_has_and_not_what_it_retracts() {
        let root = tempfile::tempdir().unwrap();
        let (early, late) = (
            [kept(4, "a"), kept(5, "b"), kept(6, "c")],
            [kept(6, "c"), kept(7, "d"), retracted(8, 5), retracted(9, 7), kept(10, "f")],
        );
        let mut archive = Archive::open(root.path()).unwrap();
        records_of(&early).iter().for_each(|record| archive.append(record).unwrap());
        let mut writer = Writer::begin(Vec::new(), &BackupHeader::of(&meta(), 0, true)).unwrap();
        let remains = Remains::of([root.path().to_owned()]).unwrap();
        write_archive(&mut writer, group_of(0), remains, (9, 9), &late).unwrap();
        let backup = writer.end().unwrap();
        let (_, mut reader) = BackupReader::open(&backup[..]).unwrap();
        let mut found = Vec::new();
        while let Some(BackupSection::Archive(archived)) = reader.next_section().unwrap() {
            found.extend(archived.records.into_iter().map(|record| (record.index, !record.body.is_empty())));
        }
        assert_eq!(found, [(4, true), (5, false), (6, true), (7, false), (8, true), (9, true)]);
    }

    #[test]
    fn directories_of_two_clusters_are_not_mixed() {
        let root = tempfile::tempdir().unwrap();
        let refused = salvaged(&[node(root.path(), "one"), node(root.path(), "two")], &[1]).unwrap_err();
        assert!(refused.contains("belongs to the cluster one, and ") && refused.contains(" to two: "), "{refused}");
    }
}
