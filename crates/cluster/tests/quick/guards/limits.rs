//! A flood neither opens a guard nor stops other rooms.

use conclave_cluster::delivery::request::RequestKind;
use conclave_xmpp::{BareJid, FullJid, Session, Stanza};

use super::{NO, WAIT, YES, after, answer, are, guarded, service};
use crate::bench::{Bench, HERE, join, say};

/// Session `number` of `account` joins `room`.
fn enter(bench: &mut Bench, account: &str, number: u64, room: &str) -> Vec<String> {
    let session = Session { jid: FullJid::parse(&format!("{account}@h/{number}")).unwrap(), id: 10_000 + number };
    let stanza = join("").with("to", &format!("{room}/{account}"));
    bench.put_by(HERE, session, RequestKind::Room(BareJid::parse(room).unwrap(), Stanza::from_element(stanza).unwrap().into()))
}

fn crowded(sessions: u64) -> Bench {
    let mut bench = guarded();
    service(&mut bench).waives_verdicts = true;
    (0..sessions).for_each(|number| are(enter(&mut bench, &format!("fan{number}"), number, "r@c"), &[]));
    bench
}

#[test]
fn a_full_home_waives_nothing_and_serves_unguarded_rooms() {
    let mut bench = crowded(511);
    are(bench.ask("ann", say("never sent")), &[]);
    are(bench.ask("bob", say("finds no place")), &[WAIT]);

    assert!(bench.replica.has_capacity());
    enter(&mut bench, "eve", 600, "other@c");
    assert!(bench.commit_all()[0].contains("other@c/eve"));

    are(after(&mut bench, 2000), &[WAIT; 512]);
    bench.ask("bob", say("later"));
    assert_eq!(bench.questions.len(), 64, "a question keeps its place until the node ends it");

    (0..64).for_each(|_| are(answer(&mut bench, YES), &[]));
    are(answer(&mut bench, YES), &["later"]);
}

#[test]
fn an_account_has_eight_places() {
    let mut bench = guarded();
    (0..8).for_each(|number| are(enter(&mut bench, "eve", number, "r@c"), &[]));
    are(enter(&mut bench, "eve", 8, "r2@c"), &[WAIT]);
    are(bench.ask("bob", say("hi")), &[]);

    answer(&mut bench, NO);
    are(enter(&mut bench, "eve", 8, "r2@c"), &[]);
}

#[test]
fn rooms_take_turns() {
    let mut bench = crowded(100);
    (200..202).for_each(|number| are(enter(&mut bench, "eve", number, "r2@c"), &[]));
    (0..5).for_each(|_| are(answer(&mut bench, NO), &["forbidden"]));

    let rooms: Vec<&str> = bench.questions.iter().skip(59).map(|asked| asked.question.room.as_str()).collect();
    assert_eq!(rooms, ["r2@c", "r@c", "r2@c", "r@c", "r@c"]);
}

#[test]
fn the_pace_is_charged_once_and_before_the_question() {
    let mut bench = guarded();
    service(&mut bench).room_messages_per_second = 2;

    // A burst may exceed the rate by one message.
    for (verdict, part) in [(YES, "hi"), (NO, "forbidden"), (YES, "hi")] {
        are(bench.ask("bob", say("hi")), &[]);
        are(answer(&mut bench, verdict), &[part]);
    }
    are(bench.ask("bob", say("hi")), &["limited to 2 messages"]);
    assert!(bench.questions.is_empty());
}
