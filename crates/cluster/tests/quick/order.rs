//! Each room has one order: answers wait for the entries that were proposed before them.

use conclave_accounts::SessionRequest;
use conclave_cluster::delivery::frame::Direct;
use conclave_cluster::delivery::request::{Request, RequestKind};
use conclave_cluster::home::{HomeOutput, HomeSettings};
use conclave_cluster::wire::log::decode;
use conclave_meta::{FEATURE_LEVEL, Incarnation, Lives};
use conclave_xmpp::{Element, FullJid, Jid, Session, Stanza, Timestamp, ns};

use crate::bench;
use crate::bench::{Bench, HERE, join, open, ping, request, say, session, to_room};

#[test]
fn a_repeat_of_what_is_logged_or_in_flight_is_not_logged_again() {
    let mut bench = Bench::new();
    bench.ask("ann", join("Ann"));
    bench.commit();
    let request = request("ann", 50, to_room(say("once")));
    bench.repeat(&request);
    bench.repeat(&request);
    assert_eq!(bench.log.len(), 1);
    assert_eq!(bench.commit().len(), 1);
    bench.repeat(&request);
    assert!(bench.log.is_empty());
    // The next home recognises the repeat, too.
    bench.restart();
    bench.commit();
    bench.repeat(&request);
    assert!(bench.log.is_empty());
}

#[test]
fn an_entry_of_another_epoch_is_void() {
    let mut bench = Bench::new();
    bench.ask("ann", join("Ann"));
    let late = bench.log.pop_front().unwrap();
    bench.run(|replica, out| replica.begin(HERE, Timestamp(0), out));
    bench.commit();
    bench.log.push_back(late);
    assert!(bench.commit().is_empty());
    assert_eq!(bench.replica.shard().room_count(), 0);
}

/// The log may refuse one proposal of an activation and take the next. The home decided that one as if the first were there.
#[test]
fn an_entry_after_one_that_the_log_refused_is_void_and_ends_the_activation() {
    let mut bench = Bench::new();
    bench.ask("ann", join("Ann"));
    bench.commit();
    bench.ask("ann", open());
    bench.commit();
    bench.ask("bob", join("Bob"));
    bench.log.pop_front().unwrap();
    bench.ask("bob", say("from the room"));
    assert!(bench.commit().is_empty(), "he is not in the room");
    assert!(!bench.replica.is_home());
    // The next activation works again, even on a replica that begins with stored records.
    bench.restart();
    bench.commit();
    bench.ask("ann", say("again"));
    assert_eq!(bench.commit().len(), 1);
}

#[test]
fn a_question_is_answered_even_if_the_one_who_was_asked_leaves() {
    let mut bench = Bench::new();
    bench.ask("ann", join("Ann"));
    bench.commit();
    bench.ask("ann", open());
    bench.commit();
    bench.ask("bob", join("Bob"));
    bench.commit();
    let query = Element::new("query", ns::VERSION);
    let version = Element::new("iq", ns::CLIENT).with("to", "r@c/Bob").with("type", "get").with("id", "v").with_child(query);
    assert_eq!(bench.ask("ann", version).len(), 1);
    bench.leave("bob");
    let left = bench.commit();
    assert!(left.last().unwrap().contains(" id='v' type='error'"), "{left:?}");
}

#[test]
fn the_time_of_a_shard_never_goes_back() {
    let mut bench = Bench::new();
    bench.ask("ann", join("Ann"));
    bench.context.now = Timestamp(1);
    bench.ask("ann", say("earlier"));
    let times: Vec<Timestamp> = bench.log.iter().map(|entry| decode(entry).unwrap().time).collect();
    assert_eq!(times, [Timestamp(1_000_000); 2]);
}

/// When a grace ends in a quiet shard, the entry has that time, and not the time of the last message.
#[test]
fn an_entry_without_a_request_has_the_current_time() {
    let mut bench = Bench::new();
    bench.ask("ann", join("Ann"));
    bench.commit();
    bench.run(|replica, out| replica.living(Lives::new([(Incarnation { number: 2, ..HERE }, true)], 1), out));
    bench.commit();
    bench.run(|replica, out| replica.tick(1500, Timestamp(1_005_000), out));
    assert_eq!(decode(bench.log.front().expect("the seat is vacated")).unwrap().time, Timestamp(1_005_000));
}

#[test]
fn nothing_is_seen_before_it_is_committed() {
    let mut bench = Bench::new();
    assert!(bench.ask("ann", join("Ann")).is_empty());
    assert!(bench.commit().iter().any(|sent| sent.contains("code='201'")));
}

#[test]
fn answers_and_refusals_wait_for_what_was_proposed_before_them() {
    let mut bench = Bench::new();
    bench.ask("ann", join("Ann"));
    bench.commit();
    assert!(bench.ask("ann", say("one")).is_empty());
    assert!(bench.ask("ann", ping()).is_empty(), "an answer");
    assert!(bench.ask("bob", join("Bob")).is_empty(), "a refusal: the room is locked");
    assert!(bench.ask("ann", say("two")).is_empty());
    let first = bench.commit();
    assert!(first[0].contains("one") && first[1].contains("type='result'") && first[2].contains("item-not-found"), "{first:?}");
    assert!(bench.commit()[0].contains("two"));
    assert!(bench.ask("ann", ping())[0].contains("type='result'"), "with nothing in flight an answer goes at once");
}

#[test]
fn rules_judge_the_room_with_everything_in_flight_applied() {
    let mut bench = Bench::new();
    bench.ask("ann", join("Ann"));
    bench.ask("ann", say("already in"));
    assert_eq!(bench.replica.in_flight(), 2, "the message is judged as by an occupant");
    bench.ask("bob", join("Bob"));
    assert_eq!(bench.replica.in_flight(), 2, "of two that create, one does");
    assert!(bench.commit().iter().any(|sent| sent.contains("code='201'")));
    assert!(bench.commit()[0].contains("already in"));
}

#[test]
fn a_session_leaves_every_room_in_which_it_sits_or_will() {
    let mut bench = Bench::new();
    bench.ask("ann", join("Ann"));
    assert!(bench.leave("ann").is_empty());
    bench.commit();
    assert!(bench.commit()[0].contains("type='unavailable'"));
    assert_eq!(bench.replica.shard().room_count(), 0);
    bench.leave("ann");
    assert!(bench.log.is_empty());
}

#[test]
fn a_leave_that_is_repeated_does_not_undo_what_came_after_it() {
    let mut bench = Bench::new();
    bench.ask("ann", join("Ann"));
    bench.commit();
    let gone = request("ann", 20, RequestKind::LeaveRooms(Vec::new()));
    bench.repeat(&gone);
    bench.commit();
    bench.number = 20;
    bench.ask("ann", join("Ann"));
    bench.repeat(&gone);
    assert_eq!(bench.log.len(), 1, "the second join is in flight");
    bench.commit();
    bench.repeat(&gone);
    assert!(bench.log.is_empty());
    assert_eq!(bench.replica.shard().occupant_count(), 1);
}

#[test]
fn a_direct_stanza_is_logged_once_and_who_is_typing_is_not() {
    let mut bench = Bench::new();
    let bind = |who: &str| {
        RequestKind::Session(SessionRequest::Bind { session: session(who), attachment: Default::default(), options: None })
    };
    bench.put("bob", bind("bob"));
    bench.commit();
    let to = Jid::from(session("bob").jid);
    let direct = |name: &str, payload: Element| {
        let stanza = Element::new(name, ns::CLIENT).with("to", "bob@h/1").with_child(payload);
        RequestKind::DirectStanza(to.clone(), Stanza::from_element(stanza).unwrap())
    };
    let request = request("ann", 9, direct("presence", Element::new("status", ns::CLIENT).with_text("psst")));
    assert!(bench.repeat(&request).is_empty(), "not before it is committed");
    bench.repeat(&request);
    assert_eq!(bench.log.len(), 1);
    let mut out = Vec::new();
    bench.replica.committed(bench.index + 1, &bench.log.pop_front().unwrap(), 0, &mut out).unwrap();
    bench.index += 1;
    let directs = out.iter().filter_map(|output| match output {
        HomeOutput::Frame(frame) => Some(frame.direct.clone()),
        _ => None,
    });
    let bytes = b"<presence to='bob@h/1' from='ann@h/1'><status>psst</status></presence>".to_vec();
    assert_eq!(directs.flatten().collect::<Vec<_>>(), [Direct::Stanza { session: session("bob"), node: 1, bytes }]);
    bench.repeat(&request);
    bench.put("ann", direct("message", Element::new("composing", ns::CHAT_STATES)));
    assert!(bench.log.is_empty());
}

#[test]
fn a_home_goes_by_another_setting_from_the_moment_in_which_it_is_told() {
    let mut bench = Bench::new();
    let second = |id: u64| Session { jid: FullJid::parse(&format!("bob@h/{id}")).unwrap(), id };
    let bind = |bench: &mut Bench, id: u64| {
        let (session, attachment) = (second(id), Default::default());
        let kind = RequestKind::Session(SessionRequest::Bind { session: session.clone(), attachment, options: None });
        bench.repeat(&Request { session, generation: 0, login_version: 0, stream: None, number: 1, floor: 1, kind });
        bench.log.len()
    };
    bench.replica.set(HomeSettings { grace_ms: 1000, sessions_per_account_max: 1, feature_level: FEATURE_LEVEL });
    assert_eq!(bind(&mut bench, 21), 1);
    assert_eq!(bind(&mut bench, 22), 1, "one session is enough now");
    bench.replica.set(HomeSettings { grace_ms: 1000, sessions_per_account_max: 2, feature_level: FEATURE_LEVEL });
    assert_eq!(bind(&mut bench, 23), 2);
    // The next home on this node uses the setting, too.
    bench.run(|replica, out| replica.begin(HERE, Timestamp(1_000_000), out));
    bench.commit_all();
    assert_eq!(bind(&mut bench, 24), 0, "two sessions are enough");
}

#[test]
fn a_room_that_is_flooded_says_wait() {
    let mut bench = Bench::new();
    for (who, stanza) in [("ann", join("Ann")), ("ann", open()), ("bob", join("Bob"))] {
        bench.ask(who, stanza);
        bench.commit();
    }
    let refused: Vec<String> = (0..4).flat_map(|n| bench.ask("bob", say(&n.to_string()))).collect();
    assert!(refused.is_empty(), "even this answer waits its turn");
    let all: Vec<String> = (0..3).flat_map(|_| bench.commit()).collect();
    assert!(all[3].contains("resource-constraint") && all[3].contains("try again in"), "{all:?}");
    let marker = Element::new("message", ns::CLIENT).with("to", "r@c").with("type", "groupchat");
    bench.ask("bob", marker.with_child(Element::new("displayed", ns::CHAT_MARKERS).with("id", "1")));
    bench.ask("ann", say("the owner may go on"));
    assert_eq!(bench.log.len(), 2, "markers and owners do not need the budget of talk");
}

#[test]
fn an_entry_that_cannot_be_read_is_never_skipped() {
    let mut bench = Bench::new();
    assert!(bench.replica.committed(2, b"\xff", 0, &mut Vec::new()).is_err());
}

#[test]
fn a_probe_leaves_no_ghost() {
    bench::finds("probe-overtaken", "from='r@c/Bob' type='unavailable'", || {
        let mut bench = Bench::new();
        bench.ask_together([("ann", join("Ann")), ("ann", open()), ("bob", join("Bob"))]);
        let mut sent = bench.ask("ann", Element::new("presence", ns::CLIENT).with("to", "r@c/Bob").with("type", "probe"));
        sent.extend(bench.leave("bob"));
        sent.extend(bench.commit_all());
        let is_there: Vec<bool> = sent.iter().map(|presence| !presence.contains("unavailable")).collect();
        assert!(is_there.starts_with(&[true, false]) && is_there.ends_with(&[false]), "{sent:?}");
    });
}
