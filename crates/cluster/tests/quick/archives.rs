//! The archives of rooms at their home: when they begin, and how questions fit into the order of the log. At the edge, a
//! page is one of the replies that come once and whole.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use conclave_cluster::delivery::request::{Request, RequestKind};
use conclave_cluster::edge::{Edge, PATIENCE_MS};
use conclave_cluster::home::{HomeOutput, HomeSettings, Job, JobResult};
use conclave_cluster::replica::driver::{KnownLeader, Moment, ReplicaDriver, ReplicaDriverOutput};
use conclave_meta::FEATURE_LEVEL;
use conclave_muc::archive::{ArchivedMessage, InMemory, LookedUp, Lookup, look_up};
use conclave_muc::effect::GroupchatMessage;
use conclave_xmpp::{Element, Jid, Session, Stanza, Timestamp, ns};

use crate::bench::table::RecordedSessions;
use crate::bench::*;

#[test]
fn each_room_has_an_archive_of_its_own() {
    let mut bench = Bench::rewriting(|entry| entry.archives = false);
    let rooms = ["r@c", "s@c", "t@c"];
    for room in rooms {
        for stanza in [join("Ann"), open(), say("one"), say("two")] {
            bench.ask_by(HERE, "ann", room, stanza);
            bench.commit_all();
        }
    }
    assert!(bench.kept().is_empty());

    bench.rewrite = None;
    bench.begin_again(0);
    bench.commit_all();
    bench.ask_by(HERE, "ann", "s@c", say("three"));
    bench.commit_all();
    let kept = bench.kept();
    assert!(kept.is_sorted_by_key(|kept| kept.index), "an archive takes no other order");
    let mut archives: BTreeMap<String, Vec<u64>> = BTreeMap::new();
    kept.iter().for_each(|kept| archives.entry(kept.message.room.to_string()).or_default().push(kept.archive));
    assert_eq!(
        archives.iter().map(|(room, kept)| (room.as_str(), kept.len())).collect::<Vec<_>>(),
        [("r@c", 2), ("s@c", 3), ("t@c", 2)]
    );
    assert!(archives.values().all(|kept| kept.iter().all(|archive| *archive == kept[0])), "{archives:?}");
    archives.values_mut().for_each(|kept| kept.dedup());
    let all: BTreeSet<_> = archives.values().flatten().collect();
    assert_eq!(all.len(), rooms.len(), "{archives:?}");
}

#[test]
fn a_home_begins_another_activation_when_the_feature_level_rises() {
    let settings = |feature_level| HomeSettings { grace_ms: 1000, sessions_per_account_max: 10, feature_level };
    let mut driver = ReplicaDriver::new(HERE, settings(FEATURE_LEVEL - 1), Arc::default(), 0);
    let proposed = |driver: &mut ReplicaDriver<u8>, now| {
        driver.tick(Moment { now, time: Timestamp(now), disk_full: false });
        std::iter::from_fn(|| driver.next_output()).filter(|output| matches!(output, ReplicaDriverOutput::Propose { .. })).count()
    };
    driver.note_leader(KnownLeader::Us(1), Moment { now: 0, time: Timestamp(0), disk_full: false });
    assert_eq!(proposed(&mut driver, 1), 1);
    driver.set(settings(FEATURE_LEVEL - 1), Arc::default());
    assert_eq!(proposed(&mut driver, 2), 0);
    driver.set(settings(FEATURE_LEVEL), Arc::default());
    assert_eq!(proposed(&mut driver, 3), 1);
}

fn set(payload: Element) -> Element {
    iq("set", "q", payload)
}

#[test]
fn a_question_comes_after_all_that_is_in_flight() {
    let mut bench = Bench::new();
    let question = || set(Element::new("query", ns::MAM));
    let ban = admin([item("bob@h", "outcast")]);
    for (who, stanza) in
        [("ann", join("Ann")), ("ann", open()), ("ann", say("one")), ("bob", question()), ("ann", ban), ("bob", question())]
    {
        assert_eq!(bench.ask(who, stanza), [""; 0]);
    }
    let sent = bench.commit_all();
    assert_eq!(sent.iter().filter(|sent| sent.starts_with("read: ") && sent.contains("<body>one")).count(), 1, "{sent:?}");
    assert!(sent.iter().any(|sent| sent.contains("you are banned")), "{sent:?}");
}

#[test]
fn a_new_home_does_not_archive_what_was_said_off_the_record() {
    let mut bench = Bench::new();
    let archiving = |value| configure("muc#roomconfig_enablearchiving", value);
    bench.ask_each("ann", [join("Ann"), archiving("0"), say("psst"), archiving("1")]);
    bench.begin_again(0);
    assert!(bench.kept().is_empty());
}

#[test]
fn an_archive_that_was_kept_goes_with_the_tombstone() {
    let mut bench = Bench::new();
    let destroy = set(Element::new("query", ns::MUC_OWNER).with_child(Element::new("destroy", ns::MUC_OWNER)));
    let [persistent, keep] = ["muc#roomconfig_persistentroom", "muc#roomconfig_keeparchive"].map(|var| configure(var, "1"));
    bench.ask_each("ann", [join("Ann"), persistent, keep, say("one"), destroy]);
    for (days, messages) in [(30, 1), (2, 0)] {
        bench.begin_again(days * 86_400_000);
        assert_eq!(bench.kept().len(), messages);
    }
}

#[test]
fn a_retraction_finds_a_correction_in_flight_and_keeps_its_place() {
    let mut bench = Bench::new();
    bench.ask_each("ann", [join("Ann"), configure("muc#roomconfig_historylength", "0"), say("one").with("id", "1")]);
    let id = bench.kept()[0].message.stanza_id.clone();
    let correction = say("uno").with_child(Element::new("replace", ns::CORRECT).with("id", "1"));
    let retraction = say("retracted").with_child(Element::new("retract", ns::RETRACT).with("id", &id));
    [correction, retraction, say("two")].into_iter().for_each(|stanza| drop(bench.ask("ann", stanza)));
    assert_eq!(bench.log.len(), 1, "her next message waits for the retraction");
    bench.ask("bob", join("Bob"));
    assert_eq!(bench.log.len(), 2, "others do not");
    bench.commit_all();
    let starts: Vec<&str> = bench.kept().iter().map(|kept| &kept.message.content.as_str()[..9]).collect();
    assert_eq!(starts, ["<retracte", "<retracte", "<body>ret", "<body>two"]);
}

#[test]
fn the_history_of_a_quiet_room_expires_with_the_archive() {
    let mut bench = Bench::new();
    [join("Ann"), open(), say("old")].into_iter().for_each(|stanza| drop(bench.ask("ann", stanza)));
    bench.commit_all();
    bench.begin_again(2 * 86_400_000);
    bench.ask("ann", say("new"));
    let (service, mut out) = (conclave_muc::Service { archive_days: 1, ..Default::default() }, Vec::new());
    if let Some((home, shard)) = bench.replica.home_mut() {
        home.trim_histories(shard, &service, 0, &mut out);
    }
    bench.sort(out);
    bench.commit_all();
    assert_eq!(bench.replica.shard().room(&bench.room).unwrap().state().unwrap().history.len(), 1);
}

/// Ann asks by way of an edge. Her room has two messages. The home's answer is the bench's last frame.
fn asked(kind: RequestKind) -> (Bench, Edge<Session>, Request) {
    let (mut bench, mut edge) = (Bench::new(), Edge::new(HERE.node));
    bench.ask_each("ann", [join("Ann"), open(), say("one"), say("two")]);
    let request =
        Request { session: session("ann"), generation: 0, login_version: 0, stream: None, number: 100, floor: 100, kind };
    edge.subscribed(Some(1), bench.index, false, 1, &mut Vec::new());
    edge.ask(request.clone(), 0, &mut Vec::new());
    bench.repeat(&request);
    bench.commit_all();
    (bench, edge, request)
}

fn to_nobody() -> RequestKind {
    RequestKind::DirectStanza(Jid::parse("nobody@h/1").unwrap(), Stanza::from_element(ping()).unwrap())
}

fn page() -> Element {
    set(Element::new("query", ns::MAM))
}

/// All that Ann has got when the edge has taken the answer.
fn replies(bench: &Bench, edge: &mut Edge<Session>, table: &RecordedSessions) -> Vec<String> {
    edge.deliver(0, &bench.last_frame, table, &mut Vec::new()).unwrap();
    assert_eq!(edge.unanswered(), 0);
    table.texts()
}

#[track_caller]
fn assert_only(replies: &[String], text: &str) {
    assert!(matches!(replies, [one] if one.contains(text)), "{replies:?}");
}

#[test]
fn a_crowded_session_gets_its_page_whole_and_the_error_from_a_user_who_is_not_there() {
    finds("page-torn", "the page is torn", || {
        let table = RecordedSessions { is_crowded: true, ..RecordedSessions::default() };
        let (bench, mut edge, _) = asked(to_room(page()));
        let page = replies(&bench, &mut edge, &table);
        assert!(
            matches!(&page[..], [one, two, end] if one.contains("one") && two.contains("two") && end.contains("<fin")),
            "the page is torn"
        );
        assert!(page.iter().all(|stanza| stanza.starts_with("Stanza(")), "no part of it goes back: {page:?}");
        let (bench, mut edge, _) = asked(to_nobody());
        assert_only(&replies(&bench, &mut edge, &table), "<service-unavailable");
    });
}

#[test]
fn a_reply_for_which_there_is_no_room_becomes_one_error_unless_it_tells_of_a_change() {
    let form = set(Element::new("query", ns::MUC_OWNER)).with("type", "get");
    let change = configure("muc#roomconfig_persistentroom", "1");
    for (iq, expected) in [(page(), "type='wait'"), (form, "type='wait'"), (change, "type='result'")] {
        let (bench, mut edge, _) = asked(to_room(iq));
        assert_only(&replies(&bench, &mut edge, &RecordedSessions { is_full: true, ..RecordedSessions::default() }), expected);
    }
}

#[test]
fn a_request_that_has_timed_out_gets_no_second_reply() {
    let change = configure("muc#roomconfig_persistentroom", "1");
    for (bench, mut edge, _) in [asked(to_room(page())), asked(to_room(ping())), asked(to_room(change)), asked(to_nobody())] {
        let table = RecordedSessions::default();
        edge.tick(PATIENCE_MS, &table, &mut Vec::new());
        assert_only(&replies(&bench, &mut edge, &table), "type='wait'");
    }
}

#[test]
fn a_request_whose_result_was_in_a_lost_frame_gets_an_error() {
    let (mut bench, mut edge, request) = asked(to_room(configure("muc#roomconfig_persistentroom", "1")));
    bench.begin_again(0);
    edge.subscribed(Some(2), bench.index, true, 1, &mut Vec::new());
    bench.repeat(&request);
    assert_only(&replies(&bench, &mut edge, &RecordedSessions::default()), "type='wait'");
}

#[test]
fn a_disk_that_hangs_holds_a_retraction_up_for_seconds_only() {
    let mut bench = Bench::new();
    [join("Ann"), open(), say("one")].into_iter().for_each(|stanza| drop(bench.ask("ann", stanza)));
    bench.commit_all();
    let retract = Element::new("retract", ns::RETRACT).with("id", &bench.kept()[0].message.stanza_id);
    let kind = to_room(say("retracted").with_child(retract));
    // Nobody makes the lookup.
    let request =
        Request { session: session("ann"), generation: 0, login_version: 0, stream: None, number: 100, floor: 100, kind };
    bench.replica.request(HERE, &request, &bench.context, &mut Vec::new());
    for (now, proposed) in [(0, 0), (2900, 0), (3000, 1)] {
        let mut out = Vec::new();
        bench.replica.tick(now, bench.context.now, &mut out);
        bench.sort(out);
        assert_eq!(bench.log.len(), proposed, "at {now}");
    }
    bench.commit_all();
    assert!(bench.kept()[0].message.content.as_str().starts_with("<retracted"));
}

#[test]
fn a_retraction_that_would_leave_the_text_is_refused() {
    for (result, refusal) in [(LookedUp::Failed, "type='wait'"), (LookedUp::OutOfReach, "<item-not-found")] {
        let mut bench = Bench::new();
        bench.ask_each("ann", [join("Ann"), configure("muc#roomconfig_historylength", "0"), say("one").with("id", "1")]);

        let retraction = say("retracted").with_child(Element::new("retract", ns::RETRACT).with("id", "1"));
        let mut out = Vec::new();
        bench.replica.request(HERE, &request("ann", 100, to_room(retraction)), &bench.context, &mut out);
        bench.replica.barrier_ended(true, &mut out);
        let Some(HomeOutput::Job(Job::LookUp(asked))) = out.pop() else { panic!("no lookup") };

        let sent = bench.finish(JobResult::LookUp(asked, result));
        assert!(bench.log.is_empty() && sent.concat().contains(refusal), "{sent:?}");
    }
}

#[test]
fn a_lookup_by_the_senders_id_says_when_it_has_not_seen_all_messages() {
    let mut bench = Bench::new();
    bench.ask_each("ann", [join("Ann"), open(), say("one").with("id", "1"), say("two")]);
    let [first, later] = <[_; 2]>::try_from(bench.kept().to_vec()).unwrap();
    let given_by = first.message.occupant_id.clone();
    let lookup = Lookup { room: bench.room.clone(), archive: first.archive, id: "1".into(), given_by, account: None };

    let later =
        ArchivedMessage { message: Arc::new(GroupchatMessage { occupant_id: None, ..(*later.message).clone() }), ..later };
    for (count, is_found) in [(9_999, true), (10_000, false)] {
        let rest = (0..count).map(|number| ArchivedMessage { index: later.index + number, ..later.clone() });
        let Ok(result) = look_up(&lookup, &[InMemory(&Vec::from_iter([first.clone()].into_iter().chain(rest)))]);

        assert_eq!(matches!(&result, LookedUp::Found(found) if found.len() == 1), is_found);
        assert_eq!(result == LookedUp::OutOfReach, !is_found);
    }
}
