//! Several replicas in one process repair, compare and back up their archives.

use std::fs;
use std::future::ready;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use conclave_archive::Remains;
use conclave_raft::NodeId;
use tempfile::TempDir;

use super::*;
use crate::locks::Locked as _;
use crate::storage::archives::gaps::Repair;
use crate::storage::archives::replica::Replica;

const SHARD: u16 = 7;

/// Entries 1 to 9 share the first segment, and each further ten share one.
fn record(index: u64) -> Record {
    Record { index, owner: 3, time_ms: index / 10 * DAY_MS, body: format!("<line {index}>").into_bytes(), ..Record::default() }
}

fn all_but(lost: &[u64]) -> Vec<u64> {
    (1..=25).filter(|index| !lost.contains(index)).collect()
}

struct Node {
    id: NodeId,
    dir: TempDir,
    archives: Archives,
}

impl Node {
    /// A replica that has started from a snapshot just before these entries.
    async fn with(id: u64, indexes: RangeInclusive<u64>) -> Node {
        let (dir, archives) = start();
        archives.begin(SHARD, indexes.start() - 1);
        let node = Node { id: NodeId(id), dir, archives };
        node.append(indexes.map(record).collect()).await;
        node
    }

    /// A replica with 25 entries, which does not know yet that some are damaged.
    async fn damaged(id: u64, indexes: &[u64]) -> Node {
        let node = Node::with(id, 1..=25).await;
        for index in indexes {
            let path = node.segment((index / 10 * 10).max(1));
            let mut bytes = fs::read(&path).unwrap();
            let body = record(*index).body;
            let at = bytes.windows(body.len()).position(|window| window == body).unwrap();
            bytes[at] ^= 1;
            fs::write(path, bytes).unwrap();
        }
        node
    }

    fn segment(&self, first: u64) -> PathBuf {
        self.dir.path().join(format!("{SHARD}/{first:020}.seg"))
    }

    async fn append(&self, records: Vec<Record>) {
        self.archives.ask(move |files| files.keep(SHARD, &records, Vec::new())).await.unwrap();
    }

    async fn replica(&self) -> Replica {
        self.archives.own_replica(SHARD, self.id).await.unwrap()
    }

    async fn check(&self) {
        self.archives.check(SHARD, |_| ready(())).await.unwrap();
    }

    async fn verify(&self, peers: &[&Node]) -> Comparison {
        self.check().await;
        let mut outcome = Comparison::default();
        self.archives.compare_replicas(&mut self.replica().await, &mut replicas(peers).await, &mut outcome).await;
        outcome
    }

    async fn fill_from(&self, peer: &Node) -> Result<(), String> {
        self.archives.fill_gap(&mut self.replica().await, &peer.replica().await, 0).await
    }

    async fn accept_loss(&self) {
        self.check().await;
        self.archives.ask(|files| files.of(SHARD).1.accept_loss()).await.unwrap().unwrap();
    }

    fn on_disk(&self) -> Vec<u64> {
        Remains::of([self.dir.path().join(SHARD.to_string())]).unwrap().map(|record| record.unwrap().index).collect()
    }

    fn lack(&self) -> Lack {
        self.archives.gaps.lack(SHARD).unwrap_or_default()
    }
}

async fn replicas(nodes: &[&Node]) -> Vec<Replica> {
    futures_util::future::join_all(nodes.iter().map(|node| node.replica())).await
}

/// The entries up to 24 in a backup, and its warnings.
async fn backup(replicas: Vec<Replica>) -> (Vec<u64>, Vec<String>) {
    let (_dir, archives) = start();
    let mut copying = Copying::of(&archives, SHARD, 24, 24, replicas);
    let mut indexes = Vec::new();
    let mut lacks = Vec::from_iter(copying.lacks());
    while let Some(copied) = copying.next().await.unwrap() {
        indexes.extend(copied.records.iter().map(|record| record.index));
        lacks.extend(copied.lacks);
    }
    (indexes, lacks)
}

#[tokio::test]
async fn damaged_copies_repair_each_other() {
    let (one, other) = (Node::damaged(1, &[3, 21]).await, Node::damaged(2, &[4, 25]).await);
    let outcome = one.verify(&[&other]).await;

    assert_eq!(one.on_disk(), all_but(&[]), "an intact record was not merged");
    assert_eq!((outcome.repaired, outcome.unrepaired, outcome.held), (2, vec![], vec![other.id]));
    assert_eq!(other.lack().damaged.len(), 2, "the source was told");
}

#[cfg(debug_assertions)]
#[test]
fn ignoring_damaged_copies_is_found() {
    crate::planted::assert_found(&[crate::planted::Proof {
        bug: "damaged-copies-ignored",
        test: damaged_copies_repair_each_other,
        message: "an intact record was not merged",
    }]);
}

#[tokio::test]
async fn a_loss_that_any_one_replica_accepts_costs_only_what_all_have_lost() {
    for (accepting, first) in (0..3).flat_map(|accepting| (0..3).map(move |first| (accepting, first))) {
        let nodes = [Node::damaged(1, &[1, 2, 5, 9]).await, Node::damaged(2, &[1, 5]).await, Node::damaged(3, &[2, 5]).await];
        let verify = async |at: usize| nodes[at % 3].verify(&[&nodes[(at + 1) % 3], &nodes[(at + 2) % 3]]).await;

        let outcome = verify(0).await;
        assert!(outcome.unrepaired[0].contains("accept-loss --archives") && outcome.held.is_empty(), "{outcome:?}");

        nodes[accepting].accept_loss().await;
        for at in first..first + 3 {
            let outcome = verify(at).await;
            assert!(outcome.unrepaired.is_empty() && outcome.held.len() == 2, "{outcome:?}");
            assert_eq!(nodes[at % 3].on_disk(), all_but(&[5]));
        }
    }
}

#[tokio::test]
async fn damage_that_all_share_holds_no_replica_back() {
    let (one, other) = (Node::damaged(1, &[5]).await, Node::damaged(2, &[5, 6]).await);
    let outcome = one.verify(&[&other]).await;
    assert_eq!((outcome.unrepaired.len(), outcome.held), (1, vec![other.id]));
}

#[tokio::test]
async fn a_former_voter_supplies_what_it_has_and_hides_no_hole() {
    let former = Node::with(1, 1..=14).await;
    for (damaged, expected) in [(12, true), (17, false)] {
        let node = Node::damaged(2, &[damaged]).await;
        node.check().await;
        let mut peers = replicas(&[&former]).await;
        peers[0].is_former = true;

        let here = node.replica().await;
        assert_eq!(node.archives.repair_segment(&here, &here.has.segments[1], &mut peers).await, Ok(expected));
    }

    let new = Node::with(3, 16..=25).await;
    new.fill_from(&former).await.unwrap();
    assert_eq!((new.on_disk(), new.lack().upto), (all_but(&[15]), Some(15)));
}

#[tokio::test]
async fn a_fetch_tells_damaged_sources_and_takes_their_intact_records() {
    let sources = [Node::damaged(1, &[12]).await, Node::damaged(2, &[17]).await];
    let new = Node::with(3, 23..=25).await;
    for source in &sources {
        assert!(new.fill_from(source).await.unwrap_err().contains("10.seg is damaged"));
        assert_eq!(source.lack().damaged.len(), 1);
        new.fill_from(source).await.unwrap();
    }
    assert_eq!((new.on_disk(), new.lack().upto), (all_but(&[]), Some(19)));

    sources[0].verify(&[&new]).await;
    new.fill_from(&sources[0]).await.unwrap();
    assert_eq!(new.lack(), Lack::default());
    assert_eq!(new.replica().await.has.segments, sources[0].replica().await.has.segments);
}

#[tokio::test]
async fn a_new_replica_reaches_the_lowest_floor_and_an_old_one_keeps_its_own() {
    let (whole, expired, new) = (Node::with(1, 1..=25).await, Node::with(2, 1..=25).await, Node::with(3, 23..=25).await);
    expired.archives.tend(SHARD, Cutoffs::IMMEDIATE.messages(Some(Timestamp(DAY_MS))));
    assert_eq!(new.verify(&[&whole]).await.held, []);

    new.fill_from(&expired).await.unwrap();
    assert_eq!(new.archives.gaps.reader(SHARD).unwrap().uncompared(), 1);
    for (node, oldest) in [(&new, 1), (&expired, 10)] {
        assert_eq!(node.verify(&[&whole]).await.held, [whole.id]);
        assert_eq!(node.on_disk(), Vec::from_iter(oldest..=25));
    }
}

#[tokio::test]
async fn a_message_that_was_retracted_while_it_was_lost_returns_without_its_text() {
    let (node, former) = (Node::with(1, 1..=1).await, Node::with(2, 1..=1).await);
    for replica in [&node, &former] {
        replica.append(records_of(&[kept(4, "secret"), kept(5, "b")])).await;
    }
    fs::remove_file(node.segment(4)).unwrap();
    node.accept_loss().await;
    node.append(records_of(&[retracted(6, 4)])).await;

    assert_eq!(node.verify(&[&former]).await.repaired, 1);
    assert!(!String::from_utf8_lossy(&fs::read(node.segment(4)).unwrap()).contains("secret"));
}

#[tokio::test]
async fn a_conflict_stops_all_merges_of_the_shard() {
    let (node, whole, forked) = (Node::damaged(1, &[3]).await, Node::with(2, 1..=25).await, Node::with(3, 1..=24).await);
    node.accept_loss().await;
    forked.append(vec![Record { body: b"<fork 25>".to_vec(), ..record(25) }]).await;

    let outcome = node.verify(&[&forked, &whole]).await;
    let alarm = node.archives.conflict_alarm().unwrap();
    assert!(alarm.contains("node 3 contradicts another replica at log entry 25"), "{alarm}");
    assert_eq!((outcome.unrepaired, outcome.held, node.on_disk()), (vec![alarm], vec![], all_but(&[3])));

    for (peer, expected) in [(&forked, false), (&whole, true)] {
        assert_eq!(node.archives.agree(replicas(&[&node, peer]).await.iter().collect(), 25).await, Ok(expected));
    }
}

#[tokio::test]
async fn a_merge_above_the_limit_evicts_nothing() {
    let (node, whole) = (Node::with(1, 20..=25).await, Node::with(2, 1..=25).await);
    node.accept_loss().await;
    node.archives.ask(|files| files.measure(SHARD)).await.unwrap();
    node.archives.limit(node.archives.disk_bytes());

    node.verify(&[&whole]).await;
    node.archives.ask(|files| while files.free_some() {}).await.unwrap();
    assert_eq!(node.on_disk(), all_but(&[]));
}

#[tokio::test]
async fn a_merge_leaves_the_disk_reserve_alone() {
    let (node, whole) = (Node::damaged(1, &[3]).await, Node::with(2, 1..=25).await);
    node.accept_loss().await;
    node.archives.set_disk_reserve(u64::MAX);

    let outcome = node.verify(&[&whole]).await;
    assert!(outcome.held.is_empty() && outcome.unchecked[0].why.contains("free some space"), "{outcome:?}");
}

#[tokio::test]
async fn a_node_that_has_not_opened_its_archive_does_not_deny_having_one() {
    let (dir, archives) = start();
    fs::create_dir(dir.path().join("1")).unwrap();
    for (shard, code) in [(1, tonic::Code::Unavailable), (2, tonic::Code::NotFound)] {
        assert_eq!(archives.own_replica(shard, NodeId(1)).await.err().unwrap().code(), code);
    }
}

#[tokio::test]
async fn a_backup_lacks_only_what_is_damaged_in_all_copies_and_says_so() {
    for (first, second, lost) in [(&[1][..], &[][..], &[25][..]), (&[1, 22], &[2, 23], &[25]), (&[1, 5], &[5], &[5, 25])] {
        let nodes = [Node::damaged(1, first).await, Node::damaged(2, second).await, Node::with(3, 17..=21).await];
        let (indexes, lacks) = backup(replicas(&nodes.each_ref()).await).await;

        assert_eq!((indexes, lacks.len()), (all_but(lost), lost.len() - 1), "{lacks:?}");
        assert!(lacks.iter().all(|lack| lack.starts_with("shard 7: 00000000000000000001.seg is damaged (node 1, node 2")));
    }
}

#[tokio::test]
async fn a_backup_has_what_its_first_source_has_given_up() {
    let nodes = [Node::damaged(1, &[1, 15]).await, Node::damaged(2, &[16]).await];
    nodes[0].accept_loss().await;
    assert_eq!(backup(replicas(&nodes.each_ref()).await).await, (all_but(&[25]), vec![]));
}

#[tokio::test]
async fn a_backup_goes_on_when_a_source_stops_or_a_segment_expires() {
    let nodes = [Node::with(1, 1..=25).await, Node::with(2, 1..=25).await];
    let [both, second] = [replicas(&nodes.each_ref()).await, replicas(&[&nodes[1]]).await];

    nodes[0].archives.run(|files| files.shards.clear());
    assert_eq!(backup(both).await, (all_but(&[25]), vec![]));

    nodes[1].archives.tend(SHARD, Cutoffs::IMMEDIATE.messages(Some(Timestamp(DAY_MS))));
    assert_eq!(backup(second).await, (Vec::from_iter(10..=24), vec![]));
}

#[tokio::test]
async fn a_backup_reads_a_segment_again_that_has_changed_since_its_list() {
    let (node, whole) = (Node::damaged(1, &[5]).await, Node::with(2, 1..=25).await);
    node.accept_loss().await;
    let listed = replicas(&[&node]).await;

    node.verify(&[&whole]).await;
    assert_eq!(backup(listed).await, (all_but(&[25]), vec![]));
}

#[tokio::test]
async fn an_outdated_copy_hides_no_gap_from_a_backup() {
    for (last, lost) in [(14, &[15, 25][..]), (15, &[25])] {
        let nodes = [Node::with(1, 16..=25).await, Node::with(2, 1..=last).await];
        let (indexes, lacks) = backup(replicas(&nodes.each_ref()).await).await;
        assert_eq!((indexes, lacks.len()), (all_but(lost), lost.len() - 1), "{lacks:?}");
    }
}

#[tokio::test]
async fn a_scrub_wakes_the_repair_of_a_gap_and_waits_for_its_outcome() {
    for succeeds in [false, true] {
        let node = Node::with(1, 20..=25).await;
        let gaps = &node.archives.gaps;
        gaps.repairs.locked().insert(SHARD, Repair { is_paused: true, lost: Some(node.lack()), ..Repair::default() });

        let mut retry = std::pin::pin!(node.archives.retry_gap(SHARD));
        assert!(futures_util::FutureExt::now_or_never(&mut retry).is_none());
        assert!(!gaps.is_paused(SHARD));

        if succeeds {
            node.fill_from(&Node::with(2, 1..=25).await).await.unwrap();
        } else {
            gaps.update(SHARD, |repair| repair.is_paused = true);
        }
        tokio::time::timeout(std::time::Duration::from_secs(20), retry).await.unwrap();
    }
}

#[tokio::test]
async fn a_deleted_directory_is_reported_with_its_remedy() {
    let node = Node::with(1, 1..=25).await;
    fs::remove_dir_all(node.dir.path().join(SHARD.to_string())).unwrap();

    let outcome = node.verify(&[&Node::with(2, 1..=25).await]).await;
    assert!(outcome.unrepaired[0].contains("is gone; restart the node"), "{outcome:?}");
}
