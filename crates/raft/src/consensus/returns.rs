//! Tests how a replica returns after an absence.

use bytes::Bytes;
use futures_util::future::try_join_all;

use super::trial::{Trial, follow};
use super::{codec, state_export};
use crate::state::SnapshotFile;
use crate::wire::{SnapshotChunk, SnapshotReply};
use crate::{Group, GroupId, Leader, NodeId};

const GROUP: GroupId = GroupId(1);

async fn commit(leader: &Group, entries: usize) {
    let Leader::Us(leadership) = leader.leader().now() else { panic!("the leader has changed") };
    try_join_all((0..entries).map(|_| leader.propose(leadership, Bytes::from_static(b"x")))).await.unwrap();
}

#[tokio::test]
async fn a_leader_knows_which_follower_still_loads_its_state_and_hands_over_to_another() {
    let trial = Trial::start().await;
    let leader_id = trial.leader().await;
    let leader = &trial.groups[&leader_id];
    let slow = NodeId(if leader_id == 1 { 2 } else { 1 });
    commit(leader, 3).await;

    trial.nodes[&slow.0].stop(GROUP).await;
    let (replica, mut steps) = trial.nodes[&slow.0].start(GROUP).await.unwrap();
    let _state = steps.next().await;
    trial.within("a complete log", || (replica.status().applied == leader.status().last).then_some(())).await;
    trial.within("the follower's report", || (leader.status().applying == [slow].into()).then_some(())).await;
    assert_eq!(replica.status().executed, None);

    let next = leader.transfer(None, Vec::new()).await.unwrap();
    assert_ne!(next, slow);

    let next = &trial.groups[&next.0];
    trial.within("the report to the next leader", || next.status().applying.contains(&slow).then_some(())).await;
    tokio::spawn(follow(steps));
    trial.within("the end of the report", || next.status().applying.is_empty().then_some(())).await;
    trial.end().await;
}

#[tokio::test]
async fn a_node_takes_one_shard_snapshot_at_a_time_and_only_above_its_reserve() {
    let trial = Trial::start().await;
    let leader = &trial.groups[&trial.leader().await].0;
    let node = &trial.nodes[&4];
    for group in [0, 2] {
        tokio::spawn(follow(node.start(GroupId(group)).await.unwrap().1));
    }

    let file: SnapshotFile = state_export::acknowledged(leader).await.unwrap();
    let offer = async |group: u32, bytes: Bytes| -> SnapshotReply {
        let name = format!("{group}-{}-00000000000000aa", file.index);
        let vote = Some(codec::write_vote(&leader.vote()));
        let chunk = SnapshotChunk { group, vote, name, size: file.size, offset: 0, bytes };
        let replica = node.group(GroupId(group)).unwrap().0;
        node.0.snapshot_receiver.clone().receive((*replica).clone(), leader.vote(), chunk).await
    };
    let accepted = SnapshotReply::default();

    node.set_disk_reserve(u64::MAX);
    assert!(offer(1, Bytes::new()).await.failed.contains("free space"));
    assert_eq!(offer(0, Bytes::new()).await, accepted, "meta may use the reserve");
    assert_eq!(node.snapshot_shortage().map(|shortage| shortage.groups), Some(1));

    node.set_disk_reserve(0);
    assert_eq!(offer(1, Bytes::new()).await, accepted);
    assert_eq!(node.snapshot_shortage(), None);
    let second = offer(2, Bytes::new()).await;
    assert!(second.busy && !second.failed.is_empty(), "{second:?}");

    // The install outlasts the call that brings the last chunk.
    let slow_disk = trial.groups[&4].0.saving.lock().await;
    let last_chunk = offer(1, file.chunk(0, usize::MAX).unwrap());
    assert!(tokio::time::timeout(std::time::Duration::from_secs(2), last_chunk).await.is_err(), "the leader gives up its call");
    assert!(offer(1, Bytes::new()).await.installing);
    assert!(offer(2, Bytes::new()).await.busy);
    assert_eq!(offer(0, Bytes::new()).await, accepted, "meta does not queue");

    drop(slow_disk);
    trial.within("the install", || crate::node::held(&trial.groups[&4].0.installed).clone()).await;
    assert!(offer(1, Bytes::new()).await.installed);
    assert_eq!(offer(2, Bytes::new()).await, accepted);
    trial.end().await;
}
