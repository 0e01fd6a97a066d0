//! Reads the journal from the data directories of nodes that have ended.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use conclave_muc::archive::Archived;
use conclave_raft::{GroupId, Inspected, InspectedEntry, inspect};

use super::checkpoints::Checkpoint;
use super::replay::Replay;
use super::{FinalReplica, LoggedEntry};

/// The journal of a cluster, and the state of its replicas.
#[derive(Default)]
pub struct Logs {
    /// The committed entries of all shards, by shard and index.
    pub journal: Vec<LoggedEntry>,
    /// What these entries change in the archive of each shard.
    pub archived: BTreeMap<u16, Vec<Archived>>,
    /// The state in which every replica ended.
    pub replicas: Vec<FinalReplica>,
    /// Sentences that name what is missing in the journal.
    pub lacking: Vec<String>,
}

/// Reads the data directories of these nodes. None of them may run.
pub fn read(nodes: &BTreeMap<u32, PathBuf>) -> Logs {
    read_after(&BTreeMap::new(), nodes, &[])
}

/// As [`read`], for purged logs: the journal of each shard begins after its checkpoint. Entries that no node has any more come
/// from `copies`, which are earlier copies of data directories, the oldest first.
pub fn read_after(checkpoints: &BTreeMap<u16, Checkpoint>, nodes: &BTreeMap<u32, PathBuf>, copies: &[PathBuf]) -> Logs {
    let mut logs = Logs::default();
    let mut shards: BTreeMap<u16, Vec<Inspected>> = BTreeMap::new();
    for (node, dir) in nodes {
        match inspected(dir) {
            Ok(groups) => {
                for group in groups {
                    let shard = shard_of(group.group);
                    logs.replicas.push(replica(*node, shard, &group));
                    shard.into_iter().for_each(|shard| shards.entry(shard).or_default().push(group.clone()));
                }
            }
            Err(why) => logs.lacking.push(format!("node {node}: {why}")),
        }
    }
    let unread = logs.lacking.len();
    // Most copies are not needed, and reading one takes time.
    let copied = vec![OnceCell::new(); copies.len()];
    for (shard, replicas) in shards {
        let checkpoint = checkpoints.get(&shard);
        let mut all = committed(&replicas, unread);
        for (dir, groups) in copies.iter().zip(&copied).rev() {
            if needed(checkpoint, &all).all(|index| all.contains_key(&index)) {
                break;
            }
            // A fault may have spoiled the original. If no other copy helps, the replay reports the gap.
            let groups = groups.get_or_init(|| inspected(dir).unwrap_or_default());
            if let Some(copy) = groups.iter().find(|group| shard_of(group.group) == Some(shard)) {
                add_committed(&mut all, copy);
            }
        }

        if let Err(why) = logs.replay(shard, checkpoint, &all) {
            logs.lacking.push(format!("shard {shard}: {why}"));
        }
    }
    logs
}

/// The committed proposals of each shard as bytes, by their indices. None of the nodes may run.
pub fn proposals(nodes: &BTreeMap<u32, PathBuf>) -> Result<BTreeMap<u16, BTreeMap<u64, Vec<u8>>>, String> {
    let mut shards: BTreeMap<u16, Vec<Inspected>> = BTreeMap::new();
    for (node, dir) in nodes {
        for group in inspected(dir).map_err(|why| format!("node {node}: {why}"))? {
            shard_of(group.group).into_iter().for_each(|shard| shards.entry(shard).or_default().push(group.clone()));
        }
    }
    let of_shard = |replicas: &[Inspected]| {
        let committed = committed(replicas, 0).into_iter();
        committed.filter_map(|(index, entry)| Some((index, entry.proposal.as_ref()?.to_vec()))).collect()
    };
    Ok(shards.into_iter().map(|(shard, replicas)| (shard, of_shard(&replicas))).collect())
}

/// The shard of a group; none if the group is meta.
pub(super) fn shard_of(group: GroupId) -> Option<u16> {
    group.0.checked_sub(1).and_then(|shard| u16::try_from(shard).ok())
}

fn inspected(dir: &Path) -> Result<Vec<Inspected>, String> {
    inspect(&conclave_node::membership::raft_dir(dir)).map(|(_, groups)| groups).map_err(|error| error.to_string())
}

fn replica(node: u32, shard: Option<u16>, group: &Inspected) -> FinalReplica {
    let (applied, hash) = group.checkpoint.map_or_else(Default::default, |(applied, hash)| (applied, hash.to_string()));
    let entries = group.entries.first().zip(group.entries.last()).map(|(first, last)| (first.index, last.index));
    FinalReplica { node, shard, applied, hash, entries, digests: group.entries.iter().map(digest).collect() }
}

fn digest(entry: &InspectedEntry) -> u64 {
    let mut hasher = DefaultHasher::new();
    (entry.term, &entry.proposal).hash(&mut hasher);
    hasher.finish()
}

impl Logs {
    /// Adds all committed entries of a shard, or none.
    fn replay(
        &mut self,
        shard: u16,
        checkpoint: Option<&Checkpoint>,
        all: &BTreeMap<u64, &InspectedEntry>,
    ) -> Result<(), String> {
        let mut replay = match checkpoint {
            Some(checkpoint) => Replay::after(shard, checkpoint).map_err(|error| format!("its checkpoint: {error}"))?,
            None => Replay::new(shard),
        };

        let mut journal = Vec::new();
        for index in needed(checkpoint, all) {
            // Raft's own entry 0 makes the group. The shard passes over it.
            let Some(entry) = all.get(&index) else { return Err(format!("entry {index} is in no log any more")) };
            let line = replay.take(index, entry.proposal.as_deref()).map_err(|error| format!("entry {index}: {error}"))?;
            journal.extend(line);
        }

        self.journal.extend(journal);
        self.archived.insert(shard, replay.archived);
        Ok(())
    }
}

/// The indexes that the journal of a shard must cover.
fn needed(checkpoint: Option<&Checkpoint>, committed: &BTreeMap<u64, &InspectedEntry>) -> RangeInclusive<u64> {
    let first = checkpoint.map_or(0, |checkpoint| checkpoint.index + 1);
    let last = committed.last_key_value().map_or(0, |(index, _)| *index);
    first..=last
}

/// Adds the entries of an earlier copy that are surely committed: those up to its checkpoint, and those before any committed
/// entry (Raft's log matching property).
fn add_committed<'a>(committed: &mut BTreeMap<u64, &'a InspectedEntry>, copy: &'a Inspected) {
    let is_committed = |entry: &InspectedEntry| {
        committed.get(&entry.index) == Some(&entry) || copy.checkpoint.is_some_and(|(applied, _)| entry.index <= applied)
    };
    let Some(last) = copy.entries.iter().rposition(is_committed) else { return };
    for entry in &copy.entries[..=last] {
        committed.entry(entry.index).or_insert(entry);
    }
}

/// The committed entries, by index. Everything up to a checkpoint is committed. The nodes end at almost the same time. So after
/// the last checkpoint, an entry is committed if a majority has it with the same term. That includes everything that clients were
/// told of. Some logs may also hold entries that a leader wrote in vain. The logs of `unread` more nodes could not be read,
/// and these nodes may have had replicas of this shard.
fn committed(replicas: &[Inspected], unread: usize) -> BTreeMap<u64, &InspectedEntry> {
    let mut committed = BTreeMap::new();
    for replica in replicas {
        let Some((stood_for, _)) = replica.checkpoint else { continue };
        let of_it = replica.entries.iter().take_while(|entry| entry.index <= stood_for);
        committed.extend(of_it.map(|entry| (entry.index, entry)));
    }
    let stood_for = replicas.iter().filter_map(|replica| replica.checkpoint).map(|(index, _)| index).max();
    let mut holders: BTreeMap<(u64, u64), (usize, &InspectedEntry)> = BTreeMap::new();
    for entry in replicas.iter().flat_map(|replica| &replica.entries) {
        // Two entries with the same index and term are the same entry.
        holders.entry((entry.index, entry.term)).or_insert((0, entry)).0 += 1;
    }
    let most = (replicas.len() + unread) / 2 + 1;
    let of_most = |index: u64| holders.range((index, 0)..=(index, u64::MAX)).find(|(_, (count, _))| *count >= most);
    let after = (stood_for.map_or(0, |index| index + 1)..).map_while(|index| Some((index, of_most(index)?.1.1)));
    committed.extend(after);
    committed
}

#[cfg(test)]
mod tests {
    use conclave_raft::StateHash;

    use super::*;

    /// A replica with entries of these terms, and with a checkpoint that holds the first `checkpoint` of them.
    fn replica(checkpoint: u64, terms: &[u64]) -> Inspected {
        let entry = |(at, term): (usize, &u64)| InspectedEntry { index: at as u64, term: *term, proposal: None };
        let checkpoint = (checkpoint > 0).then(|| (checkpoint - 1, StateHash::default()));
        Inspected { group: GroupId(1), checkpoint, entries: terms.iter().enumerate().map(entry).collect() }
    }

    #[track_caller]
    fn terms(replicas: &[Inspected], expected: &[u64]) {
        let terms: Vec<u64> = committed(replicas, 0).values().map(|entry| entry.term).collect();
        assert_eq!(terms, expected);
    }

    #[test]
    fn what_a_majority_has_of_one_term_is_committed() {
        terms(&[], &[]);
        terms(&[replica(0, &[1, 1, 1])], &[1, 1, 1]);
        terms(&[replica(0, &[1, 1, 1]), replica(0, &[1, 1]), replica(0, &[])], &[1, 1]);
        // Two leaders each wrote an entry at the same index.
        terms(&[replica(0, &[1, 1, 2]), replica(0, &[1, 1, 3]), replica(0, &[1])], &[1, 1]);
        terms(&[replica(0, &[1, 1, 3]), replica(0, &[1, 1, 3]), replica(0, &[1, 1, 2])], &[1, 1, 3]);
    }

    #[test]
    fn a_copy_supplies_only_entries_that_are_surely_committed() {
        let mut from_snapshot = replica(4, &[1, 1, 3, 3]);
        from_snapshot.entries.drain(..3);
        let replicas = [from_snapshot];
        let indexes = |copy: Inspected| {
            let mut all = committed(&replicas, 0);
            add_committed(&mut all, &copy);
            all.into_keys().collect::<Vec<_>>()
        };

        assert_eq!(indexes(replica(0, &[1, 1, 3, 3, 3])), [0, 1, 2, 3]);
        assert_eq!(indexes(replica(1, &[1, 1, 2, 2])), [0, 3]);
    }

    #[test]
    fn who_cannot_be_read_has_nothing() {
        assert!(committed(&[replica(0, &[1, 1])], 2).is_empty());
        assert_eq!(committed(&[replica(0, &[1, 1]), replica(1, &[1])], 1).len(), 1);
    }

    #[test]
    fn what_a_checkpoint_stands_for_is_committed_whatever_others_have() {
        terms(&[replica(0, &[1, 2]), replica(2, &[1, 3]), replica(0, &[1, 2])], &[1, 3]);
        terms(&[replica(2, &[1, 3, 3]), replica(1, &[1, 2, 2]), replica(0, &[1, 3, 3])], &[1, 3, 3]);
    }
}
