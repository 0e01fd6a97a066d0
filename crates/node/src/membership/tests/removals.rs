//! A removed node exits. So meta must not forget a node that votes in a group, or is about to.

use std::time::{Duration, Instant};

use conclave_meta::MetaRequest;
use conclave_meta::scores::ScoreVerdict;
use conclave_raft::{NodeId, RaftNode};
use tokio::sync::watch;

use super::loopback_cluster::{LoopbackCluster, SHARDS, settings_of, start_bare};
use crate::membership::{Cluster, ClusterSettings, ReplicaGuard};

/// Counts the removals of voters, and holds them until they are released.
struct HeldRemovals {
    released: watch::Receiver<bool>,
    count: watch::Sender<u32>,
}

#[tonic::async_trait]
impl ReplicaGuard for HeldRemovals {
    async fn may_remove(&self, _: &RaftNode, _: u16, _: NodeId, _: &[NodeId]) -> bool {
        self.count.send_modify(|count| *count += 1);
        self.released.clone().wait_for(|released| *released).await.is_ok()
    }

    async fn has_archive(&self, _: &RaftNode, _: u16, _: u32) -> bool {
        true
    }

    async fn have_caught_up(&self, _: &RaftNode, _: u16, _: u32, _: &[u32]) -> bool {
        true
    }

    async fn may_have_last_copies(&self, _: &RaftNode, _: u32) -> bool {
        false
    }

    async fn has_leftovers(&self, _: &RaftNode, _: u32) -> bool {
        false
    }
}

/// Lets no voter go.
struct RefusedRemovals;

#[tonic::async_trait]
impl ReplicaGuard for RefusedRemovals {
    async fn may_remove(&self, _: &RaftNode, _: u16, _: NodeId, _: &[NodeId]) -> bool {
        false
    }

    async fn has_archive(&self, _: &RaftNode, _: u16, _: u32) -> bool {
        true
    }

    async fn have_caught_up(&self, _: &RaftNode, _: u16, _: u32, _: &[u32]) -> bool {
        true
    }

    async fn may_have_last_copies(&self, _: &RaftNode, _: u32) -> bool {
        false
    }

    async fn has_leftovers(&self, _: &RaftNode, _: u32) -> bool {
        false
    }
}

/// Reports leftovers until it has been asked this many times.
struct Leftovers(watch::Sender<u32>);

#[tonic::async_trait]
impl ReplicaGuard for Leftovers {
    async fn may_remove(&self, _: &RaftNode, _: u16, _: NodeId, _: &[NodeId]) -> bool {
        true
    }

    async fn has_archive(&self, _: &RaftNode, _: u16, _: u32) -> bool {
        true
    }

    async fn have_caught_up(&self, _: &RaftNode, _: u16, _: u32, _: &[u32]) -> bool {
        true
    }

    async fn may_have_last_copies(&self, _: &RaftNode, _: u32) -> bool {
        false
    }

    async fn has_leftovers(&self, _: &RaftNode, _: u32) -> bool {
        self.0.send_modify(|left| *left = left.saturating_sub(1));
        *self.0.borrow() > 0
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_takes_every_copy_for_the_last_one_until_it_has_its_guard() {
    let dir = tempfile::tempdir().unwrap();
    let settings = ClusterSettings { awaits_guard: true, ..settings_of(dir.path().to_owned()) };
    let node = Cluster::start_telling(settings, Default::default(), Box::new(|_, _, _| {}), &|_| {}).await.unwrap();
    let is_last_copy = async || node.0.guard().unwrap().may_have_last_copies(node.raft(), 2).await;

    assert!(is_last_copy().await);
    node.guard_replicas(Box::new(RefusedRemovals));
    assert!(!is_last_copy().await);
    node.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_node_is_forgotten_only_without_leftovers() {
    let mut cluster = LoopbackCluster::pair().await;
    let questions_left = watch::Sender::new(5);
    cluster.node(1).guard_replicas(Box::new(Leftovers(questions_left.clone())));

    cluster.remove(2).await;
    assert_eq!(*questions_left.borrow(), 0);
    cluster.end_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_is_removed_while_replicas_move_to_it_stays_while_it_votes() {
    let mut cluster = LoopbackCluster::running(3).await;
    let (release, released) = watch::channel(false);
    let (hold, mut held) = watch::channel(0);
    for node in 1..=3 {
        cluster.node(node).guard_replicas(Box::new(HeldRemovals { released: released.clone(), count: hold.clone() }));
    }
    cluster.join(4).await;
    cluster.within("three of the twelve replicas are about to move", held.wait_for(|held| *held >= 3)).await.unwrap();
    cluster.node(1).ask(MetaRequest::Remove { node: 4 }).await.unwrap();
    release.send_replace(true);

    cluster.within("node 4 hears that it was removed", cluster.node(4).failed()).await;
    let leaders = || (0..SHARDS).filter_map(|shard| Some(cluster.node(cluster.leads(shard)?).group(shard)?.status()));
    let is_dropped = || {
        let without = leaders().filter(|status| {
            assert!(!status.voters.contains(&NodeId(4)), "the removed node votes: {status:?}");
            !status.learners.contains(&NodeId(4))
        });
        without.count() == usize::from(SHARDS)
    };
    cluster.until("all shards have dropped node 4", is_dropped).await;
    cluster.kill(4).await;
    cluster.settled(&[1, 2, 3]).await;
    cluster.end_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn meta_keeps_its_majority_when_a_voter_without_shards_is_removed_beside_a_dead_one() {
    let mut cluster = LoopbackCluster::with_shards(5, 1);
    for (node, starting) in [1, 2, 3].map(|node| (node, cluster.starting(node))) {
        cluster.started(node, starting).await;
    }
    cluster.start(4).await;
    cluster.start(5).await;
    cluster.everywhere(|meta| meta.topology().placement(0).is_some() && meta.topology().shards_to_move().is_empty()).await;
    cluster.until("all vote in meta", || (1..=5).all(|by| cluster.vote_in_meta(by).len() == 5)).await;
    let replicas = cluster.node(1).0.meta().topology().placement(0).unwrap().target.clone();
    let removed = (1..=3).find(|node| !replicas.contains(node)).expect("a voter of meta has no shard");
    let (dead, stays) = (removed % 3 + 1, (removed + 1) % 3 + 1);
    cluster.kill(dead).await;

    cluster.node(stays).ask(MetaRequest::Remove { node: removed }).await.unwrap();
    let mut meta = cluster.node(stays).meta();
    cluster.within("meta forgets the node", meta.wait_for(|meta| !meta.topology().nodes().contains_key(&removed))).await.unwrap();
    assert!(!cluster.vote_in_meta(stays).contains(&removed));
    cluster.within("the node hears that it was removed", cluster.node(removed).failed()).await;
    cluster.kill(removed).await;
    cluster.node(stays).invite(cluster.free_address().to_string()).await.unwrap();
    cluster.end_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_withdraws_a_move_whose_receiver_keeps_a_bad_link() {
    let setbacks_max = Duration::from_secs(1);
    let mut cluster = LoopbackCluster::prepared(3);
    let starting = [1, 2, 3].map(|node| {
        let mut settings = cluster.settings(node);
        settings.timing.setbacks_max = setbacks_max;
        tokio::spawn(start_bare(settings, &|_| {}))
    });
    for (node, starting) in (1..).zip(starting) {
        cluster.started(node, starting).await;
        cluster.node(node).guard_replicas(Box::new(RefusedRemovals));
    }
    cluster.settled(&[1, 2, 3]).await;

    cluster.join(4).await;
    let moving = || (0..SHARDS).filter(|shard| cluster.node(1).0.meta().topology().placement(*shard).unwrap().has(4)).count();
    cluster.until("three replicas move to node 4", || moving() == 3).await;

    let cut_at = Instant::now();
    for node in 1..=3 {
        cluster.node(node).scoreboard().publish(ScoreVerdict { cut: [4].into(), ..ScoreVerdict::default() });
    }
    cluster.until("the leaders withdraw the moves", || moving() == 0).await;
    assert!(cut_at.elapsed() >= setbacks_max);
    cluster.end_all().await;
}
