//! Copies a shard's archive for a backup: the union of the intact records of all replicas. Equal segments are read only once.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use conclave_archive::{Merge, Record, SegmentInfo};
use conclave_raft::{NodeId, RaftNode};
use futures_util::future::join_all;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::Archives;
use super::merging::with_copy;
use super::replica::{Replica, why};

/// How many times a backup asks the replicas for archive data. Retries help if a replica is lagging or restarting. After the last
/// attempt, the backup fails or continues with an incomplete archive.
const ATTEMPTS: usize = 10;

/// How often a backup reads a segment that its node lists as intact. A wipe or an eviction between two pieces looks like damage.
const READS_MAX: usize = 4;

const ROUND: Duration = Duration::from_secs(1);

/// A cursor over the segments of a shard's archive, for a backup.
pub struct Copying<'a> {
    archives: &'a Archives,
    shard: u16,
    /// The highest log index to copy.
    upto: u64,
    /// The log index of the newest message up to there.
    archived: u64,
    sources: Vec<Source>,
    /// The segments that are not copied yet, by their first log index.
    pending: BTreeMap<u64, Vec<Listed>>,
    /// Records wait here while a pending segment could hold earlier ones.
    merge: Merge,
}

pub struct Copied {
    /// The next records, in log order.
    pub records: Vec<Record>,
    /// An error message if `records` may be incomplete, because some are intact on no replica.
    pub lacks: Option<String>,
}

struct Source {
    replica: Replica,
    /// Whether the last call has failed. The node is then asked only for what no other has.
    is_silent: bool,
}

/// One replica's copy of a segment.
struct Listed {
    /// The position in [`Copying::sources`].
    source: usize,
    segment: SegmentInfo,
}

impl Archives {
    /// Begins to copy a shard's archive from the replicas on `nodes`, up to the log index `upto`. The first of `nodes` has
    /// applied the log up to `upto`. `archived` is the log index of the newest archived message. A replica without that message
    /// is incomplete.
    ///
    /// Fails if no node answers.
    pub async fn copy<'a>(
        &'a self,
        raft: &RaftNode,
        shard: u16,
        nodes: &[NodeId],
        (upto, archived): (u64, u64),
    ) -> Result<Copying<'a>, String> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            let (mut replicas, mut said) = (Vec::new(), Vec::new());
            for node in nodes {
                match self.replica(raft, shard, *node).await {
                    Ok(replica) => replicas.push(replica),
                    Err(status) => said.push(format!("node {node}: {}", why(status))),
                }
            }

            let has_all = |replica: &Replica| replica.has.missing.is_none() && replica.has.last >= archived;
            if attempts < ATTEMPTS && !replicas.iter().any(has_all) {
                sleep(ROUND).await;
            } else if replicas.is_empty() {
                return Err(said.join("; "));
            } else {
                if !replicas.iter().any(|replica| has_all(replica) && replica.has.damaged().next().is_none()) {
                    replicas.extend(self.other_copies(raft, shard, nodes).await);
                }
                return Ok(Copying::of(self, shard, upto, archived, replicas));
            }
        }
    }

    /// The archives that connected nodes other than the `voters` have of a shard.
    async fn other_copies(&self, raft: &RaftNode, shard: u16, voters: &[NodeId]) -> Vec<Replica> {
        let connected = raft.connected_peers().into_iter();
        let others: Vec<NodeId> = connected.chain([raft.id()]).filter(|node| !voters.contains(node)).collect();

        let lists = join_all(others.into_iter().map(|node| self.replica(raft, shard, node))).await;
        lists.into_iter().flatten().collect()
    }
}

impl<'a> Copying<'a> {
    pub(super) fn of(archives: &'a Archives, shard: u16, upto: u64, archived: u64, replicas: Vec<Replica>) -> Copying<'a> {
        let mut pending: BTreeMap<u64, Vec<Listed>> = BTreeMap::new();
        for (source, replica) in replicas.iter().enumerate() {
            for segment in replica.has.overlapping(&(0..=upto)) {
                pending.entry(segment.first).or_default().push(Listed { source, segment: segment.clone() });
            }
        }

        let sources = replicas.into_iter().map(|replica| Source { replica, is_silent: false }).collect();
        Copying { archives, shard, upto, archived, sources, pending, merge: Merge::default() }
    }

    /// Describes the messages that are missing from every replica's archive; `None` if some replica has them all.
    pub fn lacks(&self) -> Option<String> {
        let lists = || self.sources.iter().map(|source| &source.replica.has);
        // A replica without a gap may end early.
        let complete_upto = lists().filter(|has| has.missing.is_none()).map(|has| has.last).max().unwrap_or(0);
        let gap = lists().filter(|has| has.reach() >= self.archived).filter_map(|has| has.missing).min();

        let missing = Some(gap.unwrap_or(u64::MAX).min(self.archived)).filter(|upto| *upto > complete_upto)?;
        Some(format!("shard {}: messages up to entry {missing}, which all replicas are still looking for", self.shard))
    }

    /// The records up to the beginning of the next segment; `None` after the last one.
    ///
    /// # Errors
    /// A replica that the backup needs does not answer, even after retries. Damage is not an error: `lacks` reports it.
    pub async fn next(&mut self) -> Result<Option<Copied>, String> {
        let Some((_, mut copies)) = self.pending.pop_first() else { return Ok(None) };
        let had_conflict = self.merge.conflict().is_some();
        copies.sort_by_key(|copy| self.sources[copy.source].is_silent);

        let damaged = self.read_all(copies).await?;
        let conflict = self.merge.conflict().filter(|_| !had_conflict).map(|conflict| {
            format!("shard {}: {conflict}, and the backup may mix two histories; run `conclave cluster verify`", self.shard)
        });
        let lacks = conflict.into_iter().chain(self.describe_loss(&damaged)).reduce(|one, other| format!("{one}; {other}"));

        let pending_from = self.pending.keys().next().copied().unwrap_or(self.upto.saturating_add(1));
        let records = self.on_merge(move |merge| merge.take_before(pending_from)).await?;
        Ok(Some(Copied { records, lacks }))
    }

    /// Merges the copies of a segment, and returns the damaged ones.
    async fn read_all(&mut self, mut unread: Vec<Listed>) -> Result<Vec<Listed>, String> {
        let mut intact = Vec::new();
        let mut damaged = Vec::new();
        let mut failures = BTreeMap::new();

        for _ in 0..ATTEMPTS {
            for copy in std::mem::take(&mut unread) {
                if self.can_do_without(&copy) {
                    unread.push(copy);
                    continue;
                }

                let outcome = self.read(&copy, &intact).await;
                let source = &mut self.sources[copy.source];
                source.is_silent = outcome.is_err();
                match outcome {
                    Ok(true) => intact.push(copy.segment),
                    Ok(false) => damaged.push(copy),
                    Err(why) => {
                        failures.insert(copy.source, format!("node {}: {why}", source.replica.node));
                        unread.push(copy);
                    }
                }
            }

            if unread.iter().all(|copy| self.can_do_without(copy)) {
                return Ok(damaged);
            }
            sleep(ROUND).await;
        }
        Err(Vec::from_iter(failures.into_values()).join("; "))
    }

    /// Merges one copy, unless it adds nothing to the `intact` ones. Returns false if it is damaged.
    async fn read(&mut self, copy: &Listed, intact: &[SegmentInfo]) -> Result<bool, String> {
        if self.is_redundant(copy, intact).await? {
            return Ok(true);
        }

        let replica = &mut self.sources[copy.source].replica;
        let mut segment = copy.segment.clone();
        for _ in 0..READS_MAX {
            let records = replica.read(&segment, &self.archives.refill).await?;
            let is_intact = records.is_all_of(&segment);
            self.merge = with_copy(std::mem::take(&mut self.merge), records).await?;
            if is_intact {
                return Ok(true);
            }

            // The segment may have expired or changed. But the stored list must go on describing the pending segments.
            let now = replica.list().await.map_err(why)?;
            replica.has.floor = now.floor;
            let Some(changed) = now.intact(segment.first) else { break };
            segment = changed.clone();
        }

        replica.has.segments.iter_mut().for_each(|listed| listed.is_damaged |= listed.first == segment.first);
        Ok(false)
    }

    async fn is_redundant(&mut self, copy: &Listed, intact: &[SegmentInfo]) -> Result<bool, String> {
        let replica = &self.sources[copy.source].replica;
        if intact.iter().any(|other| replica.has.matches(&copy.segment, other)) {
            return Ok(true);
        }

        // A digest does not show damage, so an intact copy must cover the same range.
        let is_covered = intact.iter().any(|other| other.last >= *self.needed(copy).end());
        if !is_covered {
            return Ok(false);
        }

        let indexes = copy.segment.first..=copy.segment.last.min(self.upto);
        let digest = replica.digest(&indexes).await?;
        self.on_merge(move |merge| merge.digest(&indexes) == digest).await
    }

    /// Whether the copy's node has stopped answering, and another has the same range.
    fn can_do_without(&self, copy: &Listed) -> bool {
        self.sources[copy.source].is_silent && self.is_complete_elsewhere(copy, u64::MAX)
    }

    fn is_complete_elsewhere(&self, copy: &Listed, floor: u64) -> bool {
        self.sources.iter().any(|source| !source.is_silent && source.replica.has.is_complete(&self.needed(copy), floor))
    }

    fn needed(&self, copy: &Listed) -> RangeInclusive<u64> {
        copy.segment.first..=copy.segment.last.min(self.archived).max(copy.segment.first)
    }

    /// `None` if other copies make up for the `damaged` ones.
    fn describe_loss(&self, damaged: &[Listed]) -> Option<String> {
        let is_lost = |copy: &&Listed| {
            let SegmentInfo { first, last, bytes, .. } = copy.segment;
            let floor = self.sources[copy.source].replica.has.floor;
            last > floor && !self.is_complete_elsewhere(copy, floor) && !self.merge.fills(&(first..=last), bytes)
        };
        let name = &damaged.iter().find(is_lost)?.segment.name;

        let nodes = damaged.iter().map(|copy| format!("node {}", self.sources[copy.source].replica.node));
        let nodes = Vec::from_iter(nodes).join(", ");
        Some(format!("shard {}: {name} is damaged ({nodes}: some of its records are intact in no copy)", self.shard))
    }

    /// Runs `work` on a blocking thread.
    async fn on_merge<T: Send + 'static>(&mut self, work: impl FnOnce(&mut Merge) -> T + Send + 'static) -> Result<T, String> {
        let mut merge = std::mem::take(&mut self.merge);
        let (result, merge) = spawn_blocking(move || (work(&mut merge), merge)).await.map_err(|cause| cause.to_string())?;
        self.merge = merge;
        Ok(result)
    }
}
