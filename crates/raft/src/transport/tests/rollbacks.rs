//! A node checks its own starts against what a peer remembers of it.

use std::sync::atomic::Ordering;

use tokio::net::TcpListener;
use tokio::time::timeout;

use super::{LIMIT, ONE, TWO, houses, open_both, until};
use crate::transport::hello::check_self;
use crate::transport::refusal::Refusal;
use crate::transport::{Life, Memory as _, Remembered, Start, says_old_copy};

/// What node 1 remembers of node 2.
const SEEN: Remembered = Remembered { storage: [2; 16], incarnation: 5, life: [5; 16], synced: 100, refused: false };

fn start(incarnation: u64, opened_at: u64) -> Start {
    Start { incarnation, life: [incarnation as u8; 16], opened_at }
}

/// Node 2 in the last of these starts.
fn life(starts: Vec<Start>) -> Life {
    let last = starts.last().unwrap();
    Life { storage: SEEN.storage, incarnation: last.incarnation, life: last.life, starts }
}

#[test]
fn a_node_passes_unless_its_starts_prove_a_rollback() {
    let cases = [
        ("the same process", vec![start(5, 40)]),
        ("a power loss right after the report", vec![start(5, 40), start(6, 100)]),
        ("a crash loop", vec![start(5, 40), start(6, 100), start(9, 100), start(10, 101)]),
        ("a crash loop that outran the file", vec![start(4000, 100), start(4001, 100)]),
        ("the peer met an older version", vec![start(4, 10), start(6, 100)]),
        ("an older version ran since", vec![start(5, 40), start(8, 150)]),
        ("a loss was accepted before the node had peers", vec![start(3, 900), start(4, 2), start(5, 40), start(6, 100)]),
    ];
    for (case, starts) in cases {
        assert_eq!(check_self(TWO, &life(starts), 200, &SEEN), Ok(()), "{case}");
    }
}

#[test]
fn an_old_copy_fails_however_far_it_has_run_since() {
    let other_fifth = Start { life: [0; 16], ..start(5, 100) };
    let cases = [
        (vec![start(4, 40)], 200, "incarnation 4, but 5 was already seen"),
        (vec![start(5, 40)], 99, "its last frame is 99"),
        (vec![start(5, 40), start(6, 99)], 200, "incarnation 6 began at frame 99"),
        (vec![start(6, 99), start(7, 150)], 200, "incarnation 6 began at frame 99"),
        (vec![other_fifth, start(6, 150)], 200, "two processes with incarnation 5"),
    ];
    for (starts, synced, words) in cases {
        let reason = check_self(TWO, &life(starts), synced, &SEEN).expect_err(words).to_string();
        assert!(reason.contains(words) && says_old_copy(&reason), "{reason}");
    }
}

/// A joining node must be able to start again, and learn that its invitation has expired.
#[test]
fn a_removed_node_or_a_new_directory_is_no_old_copy() {
    for refusal in [Refusal::Removed(TWO), Refusal::Storage { node: TWO, theirs: String::new(), ours: String::new() }] {
        assert!(!says_old_copy(&refusal.to_string()), "{refusal}");
    }
}

#[tokio::test]
async fn the_right_directory_gets_in_after_an_old_copy_whichever_side_dials() {
    for copy_dials in [true, false] {
        let (mut one, mut two) = houses();
        one.memory.peers.lock().unwrap().insert(TWO, SEEN);
        two.life = life(vec![start(6, 99), start(7, 150)]);
        two.memory.synced.store(200, Ordering::Relaxed);

        let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let nowhere = silent.local_addr().unwrap();
        let first = one.open().await;
        let copy = two.open().await;
        first.meets(&[(TWO, if copy_dials { nowhere } else { two.address })]);
        copy.meets(&[(ONE, if copy_dials { one.address } else { nowhere })]);

        let told = timeout(LIMIT, copy.transport.refused_as_unfit()).await.unwrap();
        assert!(told.starts_with("node 1 rejected this node: node 2 restarted with a truncated log"), "{told}");
        until("node 1 knows of the refusal", || first.transport.refused_peers() == [TWO]).await;
        assert_eq!(one.memory.recall(TWO), Some(Remembered { refused: true, ..SEEN }));
        assert_eq!(*first.transport.local.unfit.borrow(), None);

        first.meets(&[]);
        assert_eq!(first.transport.refused_peers(), [], "a removed node raises no alarm");
        first.transport.stop().await;
        copy.transport.stop().await;

        two.life = life(vec![start(5, 40), start(6, 100)]);
        two.memory.synced.store(100, Ordering::Relaxed);
        let (first, _second) = open_both(&mut one, &mut two).await;
        first.connected(TWO).await;
        assert_eq!(first.transport.refused_peers(), []);
    }
}
