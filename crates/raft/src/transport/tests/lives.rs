//! Peers that come back, with what they had or with less.

use std::sync::atomic::Ordering;

use tokio::time::timeout;

use super::warnings::CapturedWarnings;
use super::{House, LIMIT, ONE, TWO, houses, open_both, pair, until};
use crate::transport::{Memory as _, PeerState, Remembered};

/// Node 2 was met in its fifth start with 100 frames. It comes back changed; the reasons are what both nodes say, and whether node 2 may go on.
async fn comes_back(change: impl FnOnce(&mut House)) -> Result<(), (String, String)> {
    let (mut one, mut two) = houses();
    let before = Remembered { storage: two.life.storage, incarnation: 5, life: [5; 16], synced: 100, refused: false };
    one.memory.peers.lock().unwrap().insert(TWO, before.clone());
    (two.life.incarnation, two.life.life) = (6, [6; 16]);
    two.memory.synced.store(100, Ordering::Relaxed);
    change(&mut two);
    let (first, second) = open_both(&mut one, &mut two).await;
    tokio::select! {
        () = first.connected(TWO) => {
            second.connected(ONE).await;
            Ok(())
        }
        reason = first.refused(TWO) => {
            assert_eq!(one.memory.recall(TWO), Some(Remembered { refused: true, ..before }), "what was remembered stays");
            let told = timeout(LIMIT, second.transport.refused_as_unfit()).await.expect("it is told");
            assert!(first.ask(TWO).await.is_err());
            Err((reason, told))
        }
    }
}

async fn is_refused(change: impl FnOnce(&mut House), reason: &str) {
    let (ours, theirs) = comes_back(change).await.expect_err(reason);
    assert!(ours.contains(reason), "{ours}");
    assert!(theirs.starts_with("node 1 rejected this node: node 2 "), "{theirs}");
    assert!(theirs.contains(reason) && theirs.contains("under a new id"), "{theirs}");
}

#[tokio::test]
async fn the_next_start_is_let_in() {
    comes_back(|_| {}).await.unwrap();
}

#[tokio::test]
async fn a_node_that_was_wiped_rolled_back_copied_or_truncated_is_refused() {
    is_refused(|two| two.life.storage = [9; 16], "empty or different data directory (storage 0909").await;
    is_refused(|two| two.life.incarnation = 4, "incarnation 4, but 5 was already seen").await;
    is_refused(|two| two.life.incarnation = 5, "two processes with incarnation 5").await;
    is_refused(|two| two.memory.synced.store(99, Ordering::Relaxed), "its last frame is 99, but it acknowledged 100").await;
}

/// It is enough that one of the two can call the other.
#[tokio::test]
async fn a_wiped_node_is_refused_when_it_is_called_and_when_it_calls() {
    for wiped_calls in [true, false] {
        let (mut one, mut two) = houses();
        one.memory
            .peers
            .lock()
            .unwrap()
            .insert(TWO, Remembered { storage: [9; 16], incarnation: 1, life: [1; 16], synced: 0, refused: false });
        let heard = CapturedWarnings::begin();
        let (first, second) = (one.open().await, two.open().await);
        // Port 1 is nobody's.
        let nowhere = ([127, 0, 0, 1], 1).into();
        first.meets(&[(TWO, if wiped_calls { nowhere } else { two.address })]);
        second.meets(&[(ONE, if wiped_calls { one.address } else { nowhere })]);
        let told = timeout(LIMIT, second.transport.refused_as_unfit()).await.unwrap();
        assert!(
            told.starts_with("node 1 rejected this node: node 2 restarted with an empty or different data directory"),
            "{told}"
        );
        assert!(heard.count("node 1 rejected this node: node 2 restarted with an empty") >= 1, "{}", heard.text());
        let is_of_first = |line: &str| line.contains("node 2 restarted with") && !line.contains("rejected this node");
        until("node 1 logs the reason too", || heard.text().lines().any(is_of_first)).await;
    }
}

#[tokio::test]
async fn a_node_that_comes_back_with_less_than_it_said_since_is_refused() {
    let (first, mut one, second, mut two) = pair().await;
    // Answers told of 50 frames. Node 1 restarts as well: it must know that from its disk.
    first.transport.observe(TWO, 50);
    until("written within a second or two", || one.memory.recall(TWO).unwrap().synced == 50).await;
    first.transport.stop().await;
    second.transport.stop().await;
    (one, two) = (one.again(), two.again());
    two.memory.synced.store(49, Ordering::Relaxed);
    let (first, _second) = open_both(&mut one, &mut two).await;
    assert!(first.refused(TWO).await.contains("its last frame is 49, but it acknowledged 50"));
}

#[tokio::test]
async fn known_at_once_before_it_is_written() {
    let (first, _one, second, mut two) = pair().await;
    first.transport.observe(TWO, 50);
    second.transport.stop().await;
    two = two.again();
    let second = two.open().await;
    second.meets(&[(ONE, _one.address)]);
    let told = timeout(LIMIT, second.transport.refused_as_unfit()).await.unwrap();
    assert!(told.contains("but it acknowledged 50"), "{told}");
    drop(first);
}

#[tokio::test]
async fn both_come_back_and_meet_again() {
    let (first, mut one, second, mut two) = pair().await;
    first.transport.stop().await;
    second.transport.stop().await;
    for start in 2..5 {
        (one, two) = (one.again(), two.again());
        let (first, second) = open_both(&mut one, &mut two).await;
        assert_eq!(first.ask(TWO).await.unwrap(), format!("1.{start}"));
        assert_eq!(second.ask(ONE).await.unwrap(), format!("2.{start}"));
        assert_eq!(first.state(TWO), PeerState::Connected);
        first.transport.stop().await;
        second.transport.stop().await;
    }
}

#[tokio::test]
async fn a_second_process_is_turned_away_until_the_connected_one_is_gone() {
    let (first, one, second, two) = pair().await;
    let original = one.memory.recall(TWO);

    // The clone has met a clone of node 1, beside which the real one looks like an old copy.
    let mut cloned = House { memory: Default::default(), ..two.again() };
    cloned.address.set_port(0);
    cloned.memory.peers.lock().unwrap().insert(ONE, Remembered { incarnation: 2, ..two.memory.recall(ONE).unwrap() });
    let clone = cloned.open().await;
    clone.meets(&[(ONE, one.address)]);

    let reason = clone.refused(ONE).await;
    assert!(reason.contains("another process is connected as node 2"), "{reason}");
    assert_eq!(one.memory.recall(TWO), original);
    assert_eq!(second.ask(ONE).await.unwrap(), "2.1");
    for node in [&first, &second, &clone] {
        assert_eq!(*node.transport.local.unfit.borrow(), None);
    }

    // Without that record, it looks like a restart.
    cloned.memory.peers.lock().unwrap().clear();
    second.transport.stop().await;
    clone.connected(ONE).await;
    assert_eq!(clone.ask(ONE).await.unwrap(), "2.2");
}

/// A pod that comes back on another machine dials the others at once; its name leads to the machine before for as long as resolvers remember it.
#[tokio::test]
async fn a_node_is_reached_where_it_calls_from_while_its_name_leads_elsewhere() {
    let (mut one, mut two) = houses();
    let before = two.address.ip();
    // Whatever connects to loopback comes from there.
    two.address = ([127, 0, 0, 1], 0).into();
    let (first, second) = (one.open().await, two.open().await);
    first.meets(&[(TWO, (before, two.address.port()).into())]);
    second.meets(&[(ONE, one.address)]);
    first.connected(TWO).await;
    assert_eq!(first.ask(TWO).await.unwrap(), "1.1");
}

#[tokio::test]
async fn a_node_that_stops_does_not_complain_of_its_peers() {
    let heard = CapturedWarnings::begin();
    for _ in 0..20 {
        let (first, _, second, _) = pair().await;
        first.transport.stop().await;
        assert_eq!(heard.count("ping timeout"), 0, "{}", heard.text());
        second.transport.stop().await;
    }
}
