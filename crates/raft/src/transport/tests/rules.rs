//! The rules of the greetings as a table: one that is welcome, and everything that is changed about it.

use bytes::Bytes;
use expect_test::expect;

use super::{CLUSTER, ONE, TWO};
use crate::transport::Remembered;
use crate::transport::hello::{Absence, Expected, PROTOCOL, check};
use crate::wire::Hello;

/// Node 2 greets node 1.
pub fn welcome() -> (Hello, Expected<'static>) {
    let hello = Hello {
        protocol: PROTOCOL,
        cluster: CLUSTER.to_owned(),
        node: TWO.0,
        storage: Bytes::from_static(&[0x22; 16]),
        incarnation: 5,
        life: Bytes::from_static(&[5; 16]),
        synced: 100,
        to: ONE.0,
        remembered: None,
        level_min: 0,
    };
    let expected = Expected { cluster: CLUSTER, us: ONE, dialled: None, certified: true, absent: None, remembered: None };
    (hello, expected)
}

/// What is different.
type Change = fn(&mut Hello, &mut Expected<'static>);

fn remembered() -> Remembered {
    Remembered { storage: [0x22; 16], incarnation: 5, life: [5; 16], synced: 100, refused: false }
}

/// What becomes of the greeting of node 2, as node 1 remembers it.
fn verdict(change: impl FnOnce(&mut Hello, &mut Expected<'static>)) -> String {
    let (mut hello, mut expected) = welcome();
    expected.remembered = Some(remembered());
    change(&mut hello, &mut expected);
    match check(&hello, &expected) {
        Ok(now) => format!("start {}, life {}, frame {}", now.incarnation, now.life[0], now.synced),
        Err(refusal) => format!("{}{refusal}", if refusal.unfit() { "unfit: " } else { "" }),
    }
}

fn next_life(hello: &mut Hello) {
    (hello.incarnation, hello.life) = (6, Bytes::from_static(&[6; 16]));
}

#[test]
fn welcome_is_who_is_the_same_as_before_or_new() {
    let cases: [(&str, Change); 6] = [
        ("start 5, life 5, frame 100", |_, _| {}),
        ("start 5, life 5, frame 100", |_, expected| expected.remembered = None),
        ("start 5, life 5, frame 100", |_, expected| expected.dialled = Some(TWO)),
        ("start 5, life 5, frame 101", |hello, _| hello.synced = 101),
        // The same life cannot have forgotten; its answers were faster.
        ("start 5, life 5, frame 100", |hello, _| hello.synced = 99),
        ("start 6, life 6, frame 100", |hello, _| next_life(hello)),
    ];
    for (expected, change) in cases {
        assert_eq!(verdict(change), expected);
    }
}

#[test]
fn refusals_say_what_is_wrong_and_what_to_do() {
    let cases: [(&str, Change); 15] = [
        ("protocol", |hello, _| hello.protocol = 2),
        ("cluster", |hello, _| hello.cluster = "other".to_owned()),
        ("addressee", |hello, _| hello.to = 3),
        ("dialled", |_, expected| expected.dialled = Some(crate::NodeId(3))),
        ("certificate", |_, expected| expected.certified = false),
        ("unknown", |_, expected| expected.absent = Some(Absence::Unknown)),
        ("removed", |_, expected| expected.absent = Some(Absence::Removed)),
        ("other storage", |hello, _| hello.storage = Bytes::from_static(&[0x23; 16])),
        ("short storage", |hello, _| hello.storage = Bytes::from_static(&[0x22; 15])),
        ("no run id", |hello, _| hello.life = Bytes::new()),
        ("incarnation 0", |hello, _| hello.incarnation = 0),
        ("old incarnation", |hello, _| hello.incarnation = 4),
        ("other run", |hello, _| hello.life = Bytes::from_static(&[6; 16])),
        ("lost frames", |hello, _| {
            next_life(hello);
            hello.synced = 99;
        }),
        ("old with more frames", |hello, _| (hello.incarnation, hello.synced) = (4, 1000)),
    ];
    expect![[r#"
        [protocol] node 2 uses peer protocol version 2, but this node uses 1: run compatible versions on both
        [cluster] node 2 belongs to cluster "other", but this node belongs to "test.invalid": correct the address or the cluster name in the settings
        [addressee] node 2 tried to connect to node 3, but reached node 1: correct the address of node 3
        [dialled] node 2 answered at the address of node 3: correct the address of node 3
        [certificate] the peer claims to be node 2, but its certificate is not valid for node-2.test.invalid: give it that node's certificate
        [unknown] node 2 is not a known member yet: if it was invited, it is accepted as soon as this node learns of the invitation
        [removed] unfit: node 2 was removed from this cluster, or its invitation has expired: shut it down, and keep its directory until the cluster is healthy. The machine can join again under a new id.
        [other storage] unfit: node 2 restarted with an empty or different data directory (storage 23232323232323232323232323232323 instead of 22222222222222222222222222222222), so its vote is lost. Start it as a new node under a new id; if it has just joined, its token was already used for another directory.
        [short storage] invalid handshake: the storage id has 15 bytes instead of 16. The peer is not a Conclave node, or runs an incompatible version.
        [no run id] invalid handshake: the run id has 0 bytes instead of 16. The peer is not a Conclave node, or runs an incompatible version.
        [incarnation 0] invalid handshake: the incarnation must be at least 1. The peer is not a Conclave node, or runs an incompatible version.
        [old incarnation] unfit: node 2 restarted with an old copy of its data directory (incarnation 4, but 5 was already seen), so its later votes are lost. Start it as a new node under a new id.
        [other run] unfit: node 2 runs from a copy of its data directory (two processes with incarnation 5 were seen). Keep the original, and start the copy as a new node under a new id.
        [lost frames] unfit: node 2 restarted with a truncated log (its last frame is 99, but it acknowledged 100): an old copy was restored, or the disk lost writes. Start it as a new node under a new id.
        [old with more frames] unfit: node 2 restarted with an old copy of its data directory (incarnation 4, but 5 was already seen), so its later votes are lost. Start it as a new node under a new id."#]]
    .assert_eq(&cases.map(|(label, change)| format!("[{label}] {}", verdict(change))).join("\n"));
}

/// Of several faults the first is told: who is not proven to be somebody learns nothing of what we remember.
#[test]
fn the_first_fault_is_told() {
    let faults: [Change; 6] = [
        |hello, _| hello.protocol = 2,
        |hello, _| hello.cluster = "other".to_owned(),
        |hello, _| hello.to = 3,
        |_, expected| expected.certified = false,
        |_, expected| expected.absent = Some(Absence::Unknown),
        |hello, _| hello.storage = Bytes::from_static(&[0x23; 16]),
    ];
    for first in 0..faults.len() {
        let alone = verdict(faults[first]);
        let with_all_later = verdict(|hello, expected| faults[first..].iter().for_each(|fault| fault(hello, expected)));
        // The texts name the cluster and the protocol as they are said.
        assert_eq!(
            with_all_later.split_whitespace().take(5).collect::<Vec<_>>(),
            alone.split_whitespace().take(5).collect::<Vec<_>>()
        );
    }
}
