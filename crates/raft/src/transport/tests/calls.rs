//! Calls between nodes that know each other.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::timeout;
use tonic::Code;

use super::authority::TrialCa;
use super::{House, LIMIT, ONE, THREE, TWO, houses, open_both, pair, until};
use crate::transport::limits::{CALLS_PER_GROUP, GROUPS_MAX};
use crate::transport::{PeerState, Progress, TransportLimits};
use crate::wire;

#[tokio::test]
async fn two_nodes_greet_and_call() {
    let (first, one, second, two) = pair().await;
    assert_eq!(first.ask(TWO).await.unwrap(), "1.1");
    assert_eq!(second.ask(ONE).await.unwrap(), "2.1");
    assert_eq!(first.state(TWO), PeerState::Connected);
    assert_eq!(first.transport.status()[0].incarnation, Some(1));
    // Each was remembered before it was let in.
    assert_eq!(one.memory.peers.lock().unwrap()[&TWO].storage, two.life.storage);
    assert_eq!(two.memory.peers.lock().unwrap()[&ONE].storage, one.life.storage);
    assert!(first.transport.client(THREE).is_none());
    assert_eq!(first.transport.peers().into_keys().collect::<BTreeSet<_>>(), BTreeSet::from([TWO]));
}

#[tokio::test]
async fn a_call_waits_for_the_first_connection() {
    let (mut one, mut two) = houses();
    let (first, second) = (one.open().await, two.open().await);
    second.meets(&[(ONE, one.address)]);
    first.meets(&[(TWO, two.address)]);
    assert_eq!(first.ask(TWO).await.unwrap(), "1.1");
}

#[tokio::test]
async fn a_call_to_nobody_fails_at_once_and_says_why() {
    let authority = TrialCa::new();
    let mut one = House::new(&authority, ONE);
    // Whoever waited for a connection would wait longer than the test does.
    one.limits.wait_max = 2 * LIMIT;
    let first = one.open().await;
    first.meets(&[(TWO, ([127, 0, 0, 1], 1).into())]);
    first.stands(TWO, "unreachable", |standing| matches!(standing.link, crate::transport::peer::Link::Unreachable(_))).await;
    let status = first.ask(TWO).await.expect_err("nobody is there");
    assert_eq!(status.code(), Code::Unavailable);
    assert!(status.message().starts_with("node 2: could not connect to 127.0.0.1:1: "), "{status}");
    // Never met: it may be anything but proven dead.
    assert!(!first.transport.is_dead(TWO));
    assert!(!first.transport.dies(TWO, LIMIT).await);
}

#[tokio::test]
async fn messages_beyond_the_limit_are_refused_on_both_sides() {
    let (mut one, mut two) = houses();
    two.limits.message_bytes_max = 1000;
    let (first, _second) = open_both(&mut one, &mut two).await;
    let chunk = |size| wire::SnapshotChunk { bytes: vec![0; size].into(), ..Default::default() };
    let mut client = first.transport.client(TWO).unwrap();
    assert_eq!(client.send_snapshot(chunk(900)).await.unwrap().into_inner().received, 900);
    // Too much for the receiver, who does not read it; for the sender, who does not send it; and for the one who answers.
    assert_eq!(client.send_snapshot(chunk(1100)).await.unwrap_err().code(), Code::OutOfRange);
    // The library tells only that the sender broke the call off.
    let status = client.send_snapshot(chunk(5 * 1024 * 1024)).await.unwrap_err();
    assert!(status.message().contains("sent by user"), "{status}");
    let fetch = |offset| wire::FetchRequest { offset, ..Default::default() };
    assert_eq!(client.fetch_snapshot(fetch(1100)).await.unwrap_err().code(), Code::OutOfRange);
    assert_eq!(client.fetch_snapshot(fetch(900)).await.unwrap().into_inner().bytes.len(), 900);
}

#[tokio::test]
async fn a_large_message_passes() {
    let (first, _, _second, _) = pair().await;
    let bytes = vec![7; 4 * 1024 * 1024 - 1024];
    let chunk = wire::SnapshotChunk { bytes: bytes.into(), ..Default::default() };
    let reply = timeout(LIMIT, first.transport.client(TWO).unwrap().send_snapshot(chunk)).await.unwrap().unwrap();
    assert_eq!(reply.into_inner().received, 4 * 1024 * 1024 - 1024);
}

#[tokio::test]
async fn calls_that_wait_are_bounded() {
    let (mut one, mut two) = houses();
    one.limits.calls_max = 1;
    let (first, _second) = open_both(&mut one, &mut two).await;
    first.connected(TWO).await;
    // A vote is never answered here.
    let mut client = first.transport.client(TWO).unwrap();
    let waiting = tokio::spawn(async move { client.vote(wire::VoteRequest::default()).await.map(drop) });
    until("the only place is taken", || first.transport.peers.get(TWO).unwrap().calls.available_permits() == 0).await;
    assert_eq!(first.ask(TWO).await.unwrap_err().code(), Code::ResourceExhausted);
    // A deadline ends the call, and its place is free.
    waiting.abort();
    let _ = waiting.await;
    assert_eq!(first.ask(TWO).await.unwrap(), "1.1");
}

/// One node may lead all groups, and another follow them all.
#[tokio::test]
async fn a_connection_bears_the_calls_of_all_groups() {
    let (first, _, _second, _) = pair().await;
    let client = first.transport.client(TWO).unwrap();
    // A vote is never answered here. The last place is for who asks below.
    let waiting = GROUPS_MAX * CALLS_PER_GROUP - 1;
    let mut calls = tokio::task::JoinSet::new();
    for _ in 0..waiting {
        let mut client = client.clone();
        calls.spawn(async move { client.vote(wire::VoteRequest::default()).await.map(drop) });
    }
    tokio::select! {
        () = until("all of them are under way", || first.transport.peers.get(TWO).unwrap().calls.available_permits() <= 1) => {}
        ended = calls.join_next() => panic!("a call ended: {ended:?}"),
    }
    assert_eq!(first.ask(TWO).await.unwrap(), "1.1");
}

/// Else a hundred groups that catch up at once would share a narrow line so that none of their messages came in time.
#[tokio::test]
async fn long_messages_wait_for_their_turn_and_short_ones_do_not() {
    let (first, _, _second, _) = pair().await;
    let limits = TransportLimits::default();
    let turn = |bytes| first.transport.turn(TWO, bytes);
    let longest = turn(usize::MAX).await;
    assert!(longest.is_some());
    assert!(turn(limits.long_bytes_min - 1).await.is_none(), "there is nothing to wait for");
    let mut next = Box::pin(turn(limits.long_bytes_min));
    assert!(futures_util::poll!(&mut next).is_pending());
    drop(longest);
    assert!(timeout(LIMIT, next).await.expect("its turn").is_some());
}

#[tokio::test(start_paused = true)]
async fn what_a_peer_has_on_disk_is_written_once_a_second() {
    let (memory, node) = (Arc::new(super::Recollection::default()), TWO);
    let acquaintances = Arc::new(crate::transport::memory::Acquaintances::new(memory.clone(), Duration::from_secs(1)));
    let (hello, expected) = super::rules::welcome();
    acquaintances.admit(&hello, expected).await.unwrap();
    assert_eq!(memory.written.load(Ordering::Relaxed), 1);
    for synced in 1..=1000 {
        acquaintances.observe(node, hello.synced + synced);
        tokio::time::advance(Duration::from_millis(3)).await;
    }
    tokio::time::advance(Duration::from_secs(2)).await;
    tokio::task::yield_now().await;
    let written = memory.written.load(Ordering::Relaxed);
    assert!((3..=5).contains(&written), "{written}");
    assert_eq!(memory.peers.lock().unwrap()[&node].synced, hello.synced + 1000);
    // Nobody who was not let in, and nothing that goes back.
    acquaintances.observe(THREE, 5);
    acquaintances.observe(node, 5);
    tokio::time::advance(Duration::from_secs(2)).await;
    assert_eq!(memory.written.load(Ordering::Relaxed), written);
}

#[tokio::test]
async fn a_call_that_makes_no_progress_times_out() {
    let (first, _, _second, _) = pair().await;
    let progress = Progress::default();
    let mut client = wire::raft_client::RaftClient::new(progress.track(first.transport.channel(TWO).unwrap()));
    let chunk = wire::SnapshotChunk { bytes: vec![0; 1_000_001].into(), ..Default::default() };
    let reply = progress.timeout(LIMIT, client.send_snapshot(chunk)).await.unwrap().unwrap();
    assert_eq!(reply.into_inner().received, 1_000_001);
    let unanswered = progress.timeout(Duration::from_millis(50), client.vote(wire::VoteRequest::default()));
    assert!(timeout(LIMIT, unanswered).await.unwrap().is_none());
}
