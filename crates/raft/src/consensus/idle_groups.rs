//! Tests of idle groups, which run no timer.

use std::time::{Duration, Instant};

use bytes::Bytes;
use openraft::async_runtime::watch::WatchReceiver as _;

use super::trial::{Trial, follow};
use crate::{Group, GroupId, Leader, NodeId, Timing, planted};

/// A group is idle once its metrics have not changed for this duration. Liveness checks of openraft's core task cause updates too,
/// so their interval must be longer than this.
const QUIET: Duration = Duration::from_millis(750);

/// How many metrics updates a group may make before it must be idle. A normal start stays below this limit.
const NEWS_MAX: usize = 200;

async fn rests(group: &Group) {
    let (mut metrics, mut news) = (group.0.raft.metrics(), 0);
    while tokio::time::timeout(QUIET, metrics.changed()).await.is_ok() {
        news += 1;
        assert!(news < NEWS_MAX, "the group does not become idle");
    }

    let timers = group.0.raft.runtime_config();
    assert!(!timers.is_elect_enabled(), "the election timer runs");
    assert!(!timers.is_tick_enabled(), "the heartbeat timer runs");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_rests_alone_and_goes_on_with_a_second_member() {
    let trial = Trial::start().await;
    let group = GroupId(2);
    let (alone, applied) = trial.nodes[&1].create(group, &[NodeId(1)]).await.unwrap();
    tokio::spawn(follow(applied));
    trial.within("it leads", || matches!(alone.leader().now(), Leader::Us(_)).then_some(())).await;
    rests(&alone).await;
    let (second, applied) = trial.nodes[&2].start(group).await.unwrap();
    tokio::spawn(follow(applied));
    trial.limited("a learner is added", alone.add_learner(NodeId(2))).await.unwrap();
    trial.limited("it votes", alone.promote(NodeId(2))).await.unwrap();
    // From here on the leader sends only pulses. So any later reply from node 2 is a reply to a pulse.
    let written = Instant::now();
    let answers = || {
        let silent = alone.status().silent_for.get(&NodeId(2)).copied();
        silent.is_some_and(|silent| written.elapsed() > 2 * QUIET && silent < QUIET).then_some(())
    };
    trial.within("the second member answers pulses", answers).await;
    assert_eq!(second.leader().now(), Leader::Other(NodeId(1)));
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_that_rests_keeps_its_leader_and_takes_an_entry_that_all_replicas_apply() {
    let trial = Trial::start().await;
    let leader = &trial.groups[&trial.leader().await];
    let Leader::Us(leadership) = leader.leader().now() else { panic!("it does not lead any more") };
    futures_util::future::join_all((1..=3).map(|node| rests(&trial.groups[&node]))).await;
    // Make one follower start an election, as if it had missed the pulses. The other two nodes must refuse their votes.
    let follower = trial.groups.values().find(|group| group.0.node != leadership.node()).unwrap();
    follower.0.raft.trigger().elect(true).await.unwrap();
    rests(leader).await;
    let index = trial.limited("it is committed", leader.propose(leadership, Bytes::from("one"))).await.unwrap();
    let all_have_it = || (1..=3).all(|node| trial.groups[&node].status().applied == Some(index)).then_some(());
    trial.within("the followers hear of the commit", all_have_it).await;
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_has_handed_over_does_not_count_as_silent() {
    let trial = Trial::start().await;
    let former = &trial.groups[&trial.leader().await];
    rests(former).await;
    let vote = former.0.vote();

    let NodeId(next) = trial.limited("it hands over", former.transfer(None, Vec::new())).await.unwrap();
    let successor = &trial.groups[&next];
    trial.within("the successor expects no more pulses", || (!successor.0.leases().follows(vote)).then_some(())).await;
    rests(successor).await;

    assert_eq!(trial.nodes[&next].take_silent_leaders().first(), None);
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lease_passes_no_barrier_and_ends_in_time() {
    let trial = Trial::start().await;
    let leader = trial.leader().await;
    let group = &trial.groups[&leader];
    rests(group).await;
    for node in (1..=3).filter(|node| *node != leader) {
        trial.nodes[&node].stop(group.id()).await;
    }
    // Sleep until the leases of the stopped followers have expired.
    let (passed, ()) = tokio::join!(group.read_barrier(), tokio::time::sleep(Timing::default().election_max));
    assert!(passed.is_err());
    assert_eq!(group.leader().now(), Leader::Nobody);
    trial.end().await;
}

#[test]
fn a_pulse_that_is_trusted_too_long_is_found() {
    let output = planted::output_of_test("a_lease_passes_no_barrier_and_ends_in_time", planted::PULSE_TRUSTED);
    assert!(output.contains("right: Nobody"), "{output}");
}
