//! Copies a shard's archive for a backup. Each segment comes from the first replica that can read it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use conclave_archive::{Record, records_in};
use conclave_cluster::wholeness::LAG_MAX;
use conclave_raft::{NodeId, RaftNode};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::transfer::{Destination, PeerArchive, Unreceived, list, wire};
use super::{Archives, Found};

/// How many times a backup asks the replicas for archive data. Retries help if a replica is lagging or restarting. After the last
/// attempt, the backup fails or continues with an incomplete archive.
const ATTEMPTS: usize = 10;

const ROUND: Duration = Duration::from_secs(1);

/// A cursor over the segments of a shard's archive, for a backup.
pub struct Copying<'a> {
    archives: &'a Archives,
    shard: u16,
    /// The highest log index to copy.
    upto: u64,
    replicas: Vec<Replica>,
    /// The names of the segments that are not copied yet.
    names: BTreeSet<String>,
    /// The log index of the last copied record, and its position among the records of that log entry.
    last: Option<(u64, u32)>,
}

pub struct Copied {
    /// The records copied from one archive segment, in log order.
    pub records: Vec<Record>,
    /// An error message if the segment is damaged on every replica, so that `records` may be incomplete.
    pub lacks: Option<String>,
}

struct Replica {
    node: NodeId,
    way: Way,
    segments: BTreeMap<String, wire::Segment>,
    damaged: Vec<String>,
    missing: Option<u64>,
    last: u64,
}

enum Way {
    Here(conclave_archive::ArchiveReader),
    There(Box<PeerArchive>),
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
                    Err(why) => said.push(format!("node {node}: {why}")),
                }
            }
            let has_all = |replica: &Replica| replica.missing.is_none() && replica.last >= archived;
            if replicas.iter().any(has_all) {
                // Use only the replicas with a complete archive. Segments are fetched by name. If a replica has a gap, its
                // segment of that name may hold different records.
                replicas.retain(has_all);
            } else if attempts < ATTEMPTS {
                sleep(ROUND).await;
                continue;
            } else if replicas.is_empty() {
                return Err(said.join("; "));
            }
            return Ok(Copying::of(self, shard, upto, replicas));
        }
    }

    /// Whether the shard's replica on node `old` may be removed. This requires that one node in `staying` has all of `old`'s
    /// intact archive data. If `old` cannot be queried, the removal is allowed.
    pub async fn may_go(&self, raft: &RaftNode, shard: u16, old: NodeId, staying: &[NodeId]) -> bool {
        let Ok(old) = self.replica(raft, shard, old).await else { return true };
        for node in staying {
            if self.replica(raft, shard, *node).await.is_ok_and(|other| other.can_replace(&old)) {
                return true;
            }
        }
        false
    }

    async fn replica(&self, raft: &RaftNode, shard: u16, node: NodeId) -> Result<Replica, String> {
        if node == raft.id() {
            let found =
                self.ask(move |files| files.find(shard)).await.flatten().ok_or("this node has no replica of the shard")?;
            return Ok(Replica::here(node, found));
        }
        let peer = PeerArchive::list(raft, node, shard).await?;
        let has = peer.has.clone();
        Ok(Replica::of(node, Way::There(Box::new(peer)), has))
    }
}

impl Replica {
    fn can_replace(&self, old: &Replica) -> bool {
        let lacks_more = self.missing > old.missing || self.damaged.iter().any(|name| old.segments.contains_key(name));
        !lacks_more && self.last.max(self.missing.unwrap_or(0)) + LAG_MAX >= old.last
    }

    fn here(node: NodeId, found: Found) -> Replica {
        let has = list(&found);
        Replica::of(node, Way::Here(found.reader), has)
    }

    fn of(node: NodeId, way: Way, has: wire::ListReply) -> Replica {
        let wire::ListReply { segments, missing, damaged, last } = has;
        let segments = segments.into_iter().map(|segment| (segment.name.clone(), segment)).collect();
        Replica { node, way, segments, damaged, missing, last }
    }
}

impl<'a> Copying<'a> {
    fn of(archives: &'a Archives, shard: u16, upto: u64, replicas: Vec<Replica>) -> Copying<'a> {
        let names = replicas.iter().flat_map(|replica| replica.segments.keys().chain(&replica.damaged).cloned()).collect();
        Copying { archives, shard, upto, replicas, names, last: None }
    }

    /// The contents of the next segment; `None` after the last one.
    ///
    /// # Errors
    /// No replica supplied the segment, even after retries. A segment that is damaged on all replicas is not an error: the result
    /// reports it in `lacks`.
    pub async fn next(&mut self) -> Result<Option<Copied>, String> {
        let Some(name) = self.names.pop_first() else { return Ok(None) };
        let mut attempts = 0;
        let said = loop {
            let (mut said, mut is_damaged) = (Vec::new(), true);
            for at in 0..self.replicas.len() {
                match self.read(at, &name).await {
                    Ok(records) => return Ok(Some(Copied { records: self.unseen(records), lacks: None })),
                    Err(unread) => {
                        is_damaged &= unread.is_damaged;
                        said.push(format!("node {}: {}", self.replicas[at].node, unread.why));
                    }
                }
            }
            let said = said.join("; ");
            attempts += 1;
            if is_damaged {
                break said;
            }
            if attempts == ATTEMPTS {
                return Err(said);
            }
            sleep(ROUND).await;
        };
        let here = self.replicas.iter().find_map(|replica| match &replica.way {
            Way::Here(reader) => Some(reader.clone()),
            Way::There(_) => None,
        });
        let last = self.replicas.iter().find_map(|replica| Some(replica.segments.get(&name)?.last));
        if here.as_ref().zip(last).is_some_and(|(reader, last)| last <= reader.forgotten()) {
            // The segment has expired or was evicted since the backup began.
            return Ok(Some(Copied { records: Vec::new(), lacks: None }));
        }
        let segment = name.clone();
        let left = spawn_blocking(move || here.and_then(|reader| reader.records_left(&segment).ok())).await;
        let records = self.unseen(left.ok().flatten().unwrap_or_default());
        Ok(Some(Copied { records, lacks: Some(format!("shard {}: {name} is damaged ({said})", self.shard)) }))
    }

    /// Describes the messages that are missing from every replica's archive; `None` if some replica has no gap.
    pub fn lacks(&self) -> Option<String> {
        let missing = self.replicas.iter().map(|replica| replica.missing).min().flatten()?;
        Some(format!("shard {}: messages up to entry {missing}, which all replicas are still looking for", self.shard))
    }

    async fn read(&mut self, at: usize, name: &str) -> Result<Vec<Record>, Unreceived> {
        let damaged = |why: String| Unreceived { why, is_damaged: true };
        let Replica { way, segments, .. } = &mut self.replicas[at];
        let segment = segments.get(name).ok_or_else(|| damaged("the segment is missing".to_owned()))?;
        let read = match way {
            Way::Here(reader) => {
                let (reader, name) = (reader.clone(), name.to_owned());
                spawn_blocking(move || reader.records(&name)).await
            }
            Way::There(peer) => {
                let _alone = self.archives.copying.lock().await;
                let file = self.archives.dir.join("copied");
                peer.receive(segment, Destination { path: file.clone(), keep_free: 0 }, &self.archives.refill, |_| ()).await?;
                let name = name.to_owned();
                spawn_blocking(move || {
                    let records = records_in(&file, &name);
                    // A failed deletion is harmless: the next download of a segment overwrites this temporary file.
                    let _ = std::fs::remove_file(&file);
                    records
                })
                .await
            }
        };
        read.map_err(|cause| damaged(cause.to_string()))?.map_err(|damage| damaged(damage.to_string()))
    }

    /// Returns the records up to the log index `upto` that have not been copied yet.
    fn unseen(&mut self, mut records: Vec<Record>) -> Vec<Record> {
        records.retain(|record| record.index <= self.upto && self.last.is_none_or(|last| (record.index, record.part) > last));
        self.last = records.last().map(|last| (last.index, last.part)).or(self.last);
        records
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use conclave_archive::Archive;

    use super::*;

    fn records() -> Vec<Record> {
        (1..=6).map(|index| Record { index, body: vec![b'a'; 30], ..Record::default() }).collect()
    }

    /// A replica whose archive has these records.
    fn replica(dir: &Path, node: u64, records: &[Record], is_damaged: bool) -> Replica {
        let dir = dir.join(node.to_string());
        let mut archive = Archive::open(&dir).unwrap();
        records.iter().for_each(|record| archive.append(record).unwrap());
        archive.sync().unwrap();
        if is_damaged {
            let path = dir.join(&archive.segments()[0].name);
            let mut bytes = fs::read(&path).unwrap();
            // Within the body of the first record.
            bytes[80] ^= 1;
            fs::write(path, bytes).unwrap();
        }
        Replica::here(NodeId(node), Found { reader: archive.reader(), last: 6 })
    }

    async fn copied(dir: &Path, replicas: Vec<Replica>) -> (Vec<u64>, Vec<String>) {
        let archives = Archives::start(dir.join("archive")).unwrap();
        let mut copying = Copying::of(&archives, 7, 5, replicas);
        let (mut indexes, mut lacks) = (Vec::new(), Vec::new());
        while let Some(copied) = copying.next().await.unwrap() {
            indexes.extend(copied.records.iter().map(|record| record.index));
            lacks.extend(copied.lacks);
        }
        (indexes, lacks)
    }

    #[test]
    fn a_damaged_replica_does_not_give_way_to_one_that_has_less() {
        let root = tempfile::tempdir().unwrap();
        let whole = |node| replica(root.path(), node, &records(), false);
        let damaged =
            |whole: Replica| Replica { damaged: whole.segments.keys().cloned().collect(), segments: BTreeMap::new(), ..whole };
        let all = [whole(1), damaged(whole(2)), Replica { missing: Some(6), segments: BTreeMap::new(), ..whole(3) }];
        let replaces = all.each_ref().map(|new| all.each_ref().map(|old| new.can_replace(old)));
        assert_eq!(replaces, [[true, true, true], [false, true, true], [false, false, true]]);
    }

    #[tokio::test]
    async fn what_one_replica_cannot_read_another_one_gives() {
        let root = tempfile::tempdir().unwrap();
        let dir = root.path();
        let replicas = vec![replica(dir, 1, &records(), true), replica(dir, 2, &records(), false)];
        assert_eq!(copied(dir, replicas).await, (vec![1, 2, 3, 4, 5], vec![]));
    }

    #[tokio::test]
    async fn damage_that_all_have_costs_no_more_than_it_must() {
        let root = tempfile::tempdir().unwrap();
        let dir = root.path();
        let (indexes, lacks) = copied(dir, vec![replica(dir, 1, &records(), true)]).await;
        assert_eq!(indexes, [2, 3, 4, 5]);
        assert!(lacks.len() == 1 && lacks[0].starts_with("shard 7: 00000000000000000001.seg is damaged (node 1: "), "{lacks:?}");
    }
}
