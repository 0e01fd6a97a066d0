//! Whole clusters in one process, on loopback.

mod failed_calls;
mod loopback_cluster;
mod propagation;
mod removals;

use std::collections::BTreeSet;
use std::time::Duration;

use conclave_meta::{EndReason, FEATURE_LEVEL, MetaRequest};
use conclave_raft::Leader;

use super::leader_duties::reached;
use super::{Cluster, MetaError, balance, identity, join, number_of, raft_id, requests};
use loopback_cluster::SHARDS;

pub(crate) use loopback_cluster::{LoopbackCluster, settings_of, start_bare, take};

/// The request by which a node of this number would register.
pub(crate) fn registration(node: u32) -> MetaRequest {
    MetaRequest::Register {
        location: Default::default(),
        node,
        peer: "127.0.0.1:1".to_owned(),
        version: "1".to_owned(),
        clients: Vec::new(),
        http: None,
        feature_level: FEATURE_LEVEL,
        service: Default::default(),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_alone_is_a_cluster_and_stays_the_same_one() {
    let mut cluster = LoopbackCluster::new();
    cluster.start_alone().await;
    cluster.settled(&[1]).await;
    let (name, first) = (cluster.name(1), *cluster.node(1).me().borrow());
    assert_eq!((first.node, first.number), (1, 1));
    cluster.end(1).await;

    cluster.start(1).await;
    cluster.settled(&[1]).await;
    assert_eq!((cluster.name(1), cluster.node(1).me().borrow().number), (name, 2));
    cluster.end_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_share_the_work_and_outlive_the_leader_of_meta() {
    let mut cluster = LoopbackCluster::running(3).await;
    // Any node can be asked, and all nodes hear of the invitation.
    for node in [1, 2, 3] {
        let address = format!("127.0.0.1:{}", 60_000 + node);
        let token = cluster.node(node).invite(address.clone()).await.unwrap();
        cluster.everywhere(|meta| meta.topology().nodes().get(&token.node()).is_some_and(|entry| entry.peer == address)).await;
    }

    let dead = cluster.leader_of_meta().await;
    let number = cluster.node(dead).me().borrow().number;
    cluster.kill(dead).await;
    let incarnation = conclave_meta::Incarnation { node: dead, number };
    cluster.everywhere(|meta| !meta.topology().is_current(incarnation)).await;
    cluster.start(dead).await;
    assert!(cluster.node(dead).me().borrow().number > number);
    cluster.settled(&[1, 2, 3]).await;

    cluster.end_all().await;
    cluster.start_all().await;
    cluster.settled(&[1, 2, 3]).await;
    cluster.end_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_grows_by_tokens_and_shrinks_by_draining() {
    let mut cluster = LoopbackCluster::new();
    cluster.start_alone().await;
    cluster.settled(&[1]).await;
    for node in [2, 3] {
        cluster.join(node).await;
    }
    cluster.settled(&[1, 2, 3]).await;

    cluster.node(1).ask(MetaRequest::Drain { node: 1 }).await.unwrap();
    cluster.leads_nothing(1).await;
    cluster.remove(1).await;
    cluster.settled(&[2, 3]).await;
    let error = cluster.try_start(1).await.err().expect("it was removed").to_string();
    assert!(error.contains("was removed"), "{error}");
    cluster.end_all().await;
}

/// A node without its state waits for its peers at the start, and they refuse it.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_lost_its_state_and_was_removed_meanwhile_does_not_start() {
    let mut cluster = LoopbackCluster::prepared(3);
    cluster.log_entries_kept = Some(0);
    cluster.start_all().await;
    cluster.settled(&[1, 2, 3]).await;
    let meta = cluster.node(3).meta_group();
    meta.checkpoint().await;
    cluster.until("node 3 drops the first entries of its log", || meta.status().purged.is_some()).await;
    cluster.kill(3).await;
    cluster.lose_state(3);
    cluster.node(1).ask(MetaRequest::Remove { node: 3 }).await.unwrap();
    let is_left = |node: u32| cluster.node(node).raft().peers().iter().any(|peer| number_of(peer.node) == Some(3));
    cluster.until("the others have dropped the removed node", || ![1, 2].into_iter().any(is_left)).await;
    let error = cluster.try_start(3).await.err().expect("it was removed").to_string();
    assert!(error.contains("was removed"), "{error}");
    cluster.end_all().await;
}

/// The node could reach a seed's join port, but no peer port.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_whose_invitation_ran_out_before_it_registered_may_enter_again() {
    let mut cluster = LoopbackCluster::new();
    cluster.start_alone().await;
    let token = cluster.node(1).invite(cluster.free_address().to_string()).await.unwrap();
    cluster.node(1).ask(MetaRequest::Remove { node: 2 }).await.unwrap();
    cluster.everywhere(|meta| !meta.topology().nodes().contains_key(&2)).await;
    for entered_by_itself in [false, true] {
        let dir = cluster.dir(2);
        if entered_by_itself {
            identity::enters(&dir).unwrap();
        } else {
            join(&dir, &token.to_string()).unwrap();
        }
        let error = cluster.try_start(2).await.err().expect("its number is gone").to_string();
        assert_eq!(error.contains("at its next start it joins as a new node"), entered_by_itself, "{error}");
        assert_eq!(identity::check_free(&dir).is_ok(), entered_by_itself);
    }
    cluster.end_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_does_not_come_in_time_may_not_come_any_more() {
    let mut cluster = LoopbackCluster::new();
    cluster.invitation_max = Duration::from_millis(10);
    cluster.start_alone().await;
    let node = cluster.node(1).invite("127.0.0.1:1".to_owned()).await.unwrap().node();
    cluster.everywhere(|meta| !meta.topology().nodes().contains_key(&node)).await;
    let refused = cluster.node(1).ask(registration(node)).await.unwrap_err();
    assert!(refused.to_string().contains("its invitation has expired"), "{refused}");
    cluster.end_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_was_away_lets_in_one_that_came_meanwhile_also_where_nobody_leads() {
    let mut cluster = LoopbackCluster::prepared(4);
    // The first three vote in meta.
    for node in 1..=4 {
        cluster.start(node).await;
    }
    cluster.kill(4).await;
    cluster.join(5).await;
    cluster.everywhere(|meta| meta.topology().nodes().contains_key(&5)).await;
    cluster.until("the first three vote in meta", || cluster.vote_in_meta(3) == BTreeSet::from([1, 2, 3])).await;
    cluster.kill(1).await;
    cluster.kill(2).await;
    // Two of the three that vote in meta are dead.
    let starting = cluster.starting(4);
    cluster.until("the new node reaches it", || reached(&cluster.node(5).0).contains(&4)).await;
    cluster.start(1).await;
    cluster.started(4, starting).await;
    cluster.end_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_was_away_and_moved_finds_the_leader_that_came_meanwhile() {
    let mut cluster = LoopbackCluster::running(3).await;
    cluster.kill(3).await;
    // Otherwise a shard could move off node 3, and only that node could then take it from node 1.
    cluster.everywhere(|meta| !meta.topology().nodes()[&3].runs()).await;
    cluster.join(4).await;
    cluster.node(2).ask(MetaRequest::Remove { node: 1 }).await.unwrap();
    cluster.until("the new node votes in meta", || cluster.vote_in_meta(2) == BTreeSet::from([2, 3, 4])).await;
    cluster.kill(1).await;
    loop {
        match cluster.leader_of_meta().await {
            4 => break,
            leader => cluster.node(leader).hand_over(Duration::from_secs(5)).await,
        }
    }
    // The others look for the node at its old address, so none of them connects to it.
    cluster.moves(3);
    cluster.start(3).await;
    cluster.end_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_was_taken_for_dead_by_mistake_is_another_one_from_then_on() {
    let mut cluster = LoopbackCluster::prepared(2);
    cluster.start_all().await;
    let mut me = cluster.node(2).me();
    let incarnation = *me.borrow_and_update();
    cluster.node(1).ask(MetaRequest::End { incarnation, why: EndReason::Silent }).await.unwrap();
    cluster.within("the node registers again", me.changed()).await.unwrap();
    assert!(me.borrow().number > incarnation.number);
    cluster.end_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_minority_decides_nothing_and_says_so_and_goes_on_with_the_others() {
    let mut cluster = LoopbackCluster::pair().await;
    cluster.until("both vote in meta", || cluster.vote_in_meta(1).len() == 2).await;
    cluster.kill(2).await;
    let drain = MetaRequest::Drain { node: 2 };
    let late = requests::ask(&cluster.node(1).0, &drain, Duration::from_millis(500)).await.unwrap_err();
    assert!(matches!(late, MetaError::Late { .. }), "{late}");
    assert!(!cluster.node(1).meta().borrow().topology().nodes()[&2].draining);

    cluster.start(2).await;
    cluster.node(1).ask(drain).await.unwrap();
    cluster.everywhere(|meta| meta.topology().nodes()[&2].draining).await;
    cluster.end_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leadership_that_is_handed_over_is_led_by_others() {
    let mut cluster = LoopbackCluster::running(3).await;
    let activation = |shard| cluster.node(1).group(shard).map(|group| group.leader().now());
    let before: Vec<_> = (0..SHARDS).map(activation).collect();
    assert!(before.iter().any(|leader| matches!(leader, Some(Leader::Us(_)))), "{before:?}");
    cluster.node(1).hand_over(Duration::from_secs(5)).await;
    // The node may lead a shard again by now, but then under another leadership.
    for (shard, before) in (0..SHARDS).zip(before).filter(|(_, before)| matches!(before, Some(Leader::Us(_)))) {
        assert_ne!(activation(shard), before, "shard {shard}");
    }
    cluster.end_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_the_whole_log_is_no_successor_until_it_has_applied_it() {
    let mut cluster = LoopbackCluster::running(3).await;
    cluster.kill(3).await;
    let leads = |node: &Cluster| node.group(0).is_some_and(|group| matches!(group.leader().now(), Leader::Us(_)));
    cluster.until("another leader", || leads(cluster.node(1)) || leads(cluster.node(2))).await;

    let (sender, mut unread) = tokio::sync::mpsc::unbounded_channel();
    let on_replica = Box::new(move |shard, group, applied| drop(sender.send((shard, group, applied))));
    let starting = tokio::spawn(Cluster::start_telling(cluster.settings(3), Default::default(), on_replica, &|_| {}));
    cluster.started(3, starting).await;
    cluster.everywhere(|meta| meta.topology().nodes()[&3].lives).await;

    let is_passed_over = |leader: &Cluster| {
        let group = leader.group(0).unwrap();
        let status = group.status();
        let has_log = status.matched.get(&raft_id(3)) == Some(&status.last);
        let is_awake = status.silent_for.get(&raft_id(3)).is_some_and(|time| *time < Duration::from_millis(200));
        has_log && is_awake && !balance::able(&leader.0, &leader.0.meta(), &group).contains(&3)
    };
    cluster.until("the leader passes node 3 over", || is_passed_over(cluster.node(1)) || is_passed_over(cluster.node(2))).await;

    for _ in 0..SHARDS {
        let (shard, group, applied) = unread.recv().await.unwrap();
        take(shard, group, applied);
    }
    cluster.settled(&[1, 2, 3]).await;
    cluster.end_all().await;
}
