//! A home holds guarded requests until the backend answers.

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

mod limits;
mod order;
mod outages;

use std::sync::Arc;

use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::home::JobResult;
use conclave_muc::consent::{Assignment, NoVerdict, Verdict};
use conclave_muc::{BackendSettings, RoomPrefixes, RoomQuery, Service};
use conclave_xmpp::result_set::{PageAnchor, PageRequest};
use conclave_xmpp::{Element, ns};

use crate::bench::{Bench, admin, configure, iq, item, join, open, say};

const YES: Result<Verdict, NoVerdict> = Ok(Verdict::Allow(Assignment { nick: None, role: None, covers_creation: false }));
const NO: Result<Verdict, NoVerdict> = Ok(Verdict::Deny(None));
const FAILED: Result<Verdict, NoVerdict> = Err(NoVerdict::Failed);
const WAIT: &str = "type='wait'";

/// Ann owns the room, and Bob is in it.
fn unguarded() -> Bench {
    let mut bench = Bench::new();
    service(&mut bench).room_messages_per_second = 0;
    service(&mut bench).occupants_max = 1000;
    bench.ask_together([("ann", join("Ann")), ("ann", open()), ("bob", join("Bob"))]);
    bench
}

/// Proposes both guards for the rooms whose names begin with `r`.
fn propose_guards(bench: &mut Bench) {
    let rooms = RoomPrefixes::parse(&["r".to_owned()]).unwrap();
    let settings = BackendSettings { guarded_joins: rooms.clone(), guarded_messages: rooms, ..BackendSettings::default() };
    bench.run(|replica, out| replica.note_backend_settings(settings, out));
}

fn guarded() -> Bench {
    let mut bench = unguarded();
    propose_guards(&mut bench);
    bench.commit_all();
    bench
}

fn service(bench: &mut Bench) -> &mut Service {
    Arc::make_mut(&mut bench.context.service)
}

/// Ends the oldest question, commits, and returns what was delivered.
fn answer(bench: &mut Bench, answer: Result<Verdict, NoVerdict>) -> Vec<String> {
    let asked = bench.questions.pop_front().expect("a question is open");
    [bench.finish(JobResult::Consult(asked.id, answer)), bench.commit_all()].concat()
}

/// Lets time pass, ticks as the driver does, and commits.
fn after(bench: &mut Bench, ms: u64) -> Vec<String> {
    bench.context.clock = bench.context.clock.plus(ms);
    let context = bench.context.clone();
    let delivered = bench.run(|replica, out| {
        replica.tick(context.clock.0, context.now, out);
        if let Some((home, shard)) = replica.home_mut() {
            home.expire_questions(shard, &context, out);
        }
    });
    [delivered, bench.commit_all()].concat()
}

/// Checks that there is one stanza for each part, and that it contains the part.
#[track_caller]
fn are(stanzas: Vec<String>, parts: &[&str]) {
    let fit = stanzas.len() == parts.len() && stanzas.iter().zip(parts).all(|(stanza, part)| stanza.contains(part));
    assert!(fit, "expected {parts:?}, got {stanzas:?}");
}

#[test]
fn a_guard_holds_from_its_place_in_the_log() {
    let mut bench = unguarded();
    bench.ask("bob", say("before"));
    propose_guards(&mut bench);
    are(bench.ask_together([("bob", say("after"))]), &["before"]);
    are(answer(&mut bench, YES), &["after"]);
}

#[test]
fn a_ban_or_a_full_disk_of_the_meantime_wins() {
    let mut bench = guarded();
    bench.ask_together([("eve", join("Eve")), ("bob", say("hi")), ("ann", admin([item("eve@h", "outcast")]))]);
    are(answer(&mut bench, YES), &["banned"]);

    bench.context.disk_full = true;
    are(answer(&mut bench, YES), &["disk"]);
    are(bench.ask("bob", say("not worth a question")), &["disk"]);
}

#[test]
fn a_creation_keeps_its_verdict_while_rooms_are_counted() {
    let mut bench = Bench::new();
    bench.replica.count_rooms_in(Arc::default(), 0);
    propose_guards(&mut bench);
    bench.ask("ann", join("Ann"));
    assert!(bench.counts.is_empty());
    are(answer(&mut bench, Ok(Verdict::allow(Some("Given"), None).unwrap())), &[]);
    are(after(&mut bench, 2500), &[]);

    let count = bench.counts.pop_front().unwrap();
    bench.finish(JobResult::Count { asked: count, answers: Vec::new(), rooms_max: 10 });
    assert!(bench.commit_all()[0].contains("r@c/Given") && bench.questions.is_empty());
}

#[test]
fn a_yes_to_an_ordinary_join_does_not_create_a_room_that_has_ended_meanwhile() {
    let mut bench = guarded();
    bench.ask("eve", join("Eve"));
    for who in ["ann", "bob"] {
        bench.put(who, RequestKind::LeaveRooms(Vec::new()));
    }
    bench.commit_all();
    are(answer(&mut bench, YES), &[WAIT]);

    bench.ask("eve", join("Eve"));
    assert!(bench.questions[0].question.creates_room());
    assert!(answer(&mut bench, YES).concat().contains("affiliation='owner'"));
}

#[test]
fn a_correction_is_refused_if_its_message_was_retracted_meanwhile() {
    let mut bench = guarded();
    bench.ask("bob", say("first").with("id", "1"));
    answer(&mut bench, YES);
    bench.ask("bob", correction("1"));

    let id = bench.kept()[0].message.stanza_id.clone();
    let moderate = Element::new("moderate", ns::MODERATE).with("id", &id).with_child(Element::new("retract", ns::RETRACT));
    bench.ask_each("ann", [iq("set", "m", moderate)]);
    are(answer(&mut bench, YES), &["cannot be corrected"]);

    bench.ask("bob", correction("not in the history"));
    are(answer(&mut bench, YES), &["corrected"]);
    assert!(bench.questions.is_empty(), "the verdict outlasts the lookup");
}

fn correction(id: &str) -> Element {
    say("corrected").with_child(Element::new("replace", ns::CORRECT).with("id", id))
}

#[test]
fn a_session_that_ends_says_no_last_words() {
    let mut bench = guarded();
    bench.put("bob", RequestKind::LeaveRooms(vec![Element::new("status", ns::CLIENT).with_text("WORD")]));
    let said = bench.commit_all().concat();
    assert!(said.contains("unavailable") && !said.contains("WORD"), "{said}");
}

#[test]
fn guarded_joins_end_mentions_and_the_listing_as_open() {
    let reference = Element::new("reference", ns::REFERENCE).with("type", "mention").with("uri", "xmpp:gus@h");
    let mention = say("Gus?").with_child(reference);
    let query = RoomQuery::all(PageRequest { place: PageAnchor::Last, max: 1 });
    let is_open = |bench: &Bench| bench.replica.shard().room_page(&query).rooms[0].details.as_ref().unwrap().open;

    let mut bench = unguarded();
    bench.ask_each("ann", ["muc#roomconfig_forwardmentions", "muc#roomconfig_publicroom"].map(|var| configure(var, "1")));
    bench.ask_each("ann", [admin([item("gus@h", "member").with("nick", "Gus")])]);
    are(bench.ask_together([("bob", mention.clone())]), &["Gus?", "letter: "]);
    assert!(is_open(&bench));

    propose_guards(&mut bench);
    bench.ask("bob", mention);
    are(answer(&mut bench, YES), &["Gus?"]);
    assert!(!is_open(&bench));
}
