//! A session that goes on at another node: the ring tells it what its edge would have, and its former node is heard no more.

use std::sync::Arc;

use conclave_accounts::SessionRequest;
use conclave_cluster::delivery::EncodedFrame;
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::{Request, RequestKind, Resume, WhichSessions};
use conclave_cluster::edge::Edge;
use conclave_cluster::home::{HomeOutput, Notice};
use conclave_cluster::replica::Subscription;
use conclave_cluster::wire::delivery::Subscribe;
use conclave_meta::Incarnation;
use conclave_muc::Service;
use conclave_xmpp::{Attachment, Element, Jid, Stanza, TieBreaker, ns};
use proptest::prelude::*;

use crate::bench;
use crate::bench::table::RecordedSessions;
use crate::bench::{Bench, GRACE_MS, HERE, admin, configure, join, open, say, session};

const THERE: Incarnation = Incarnation { node: 2, number: 1 };
const PEOPLE: [&str; 3] = ["ann", "bob", "dora"];
const NICKS: [&str; 3] = ["A", "B", "C"];

fn role(nick: &str, role: &str) -> Element {
    admin([Element::new("item", ns::MUC_ADMIN).with("nick", nick).with("role", role)])
}

/// Stanzas that change who sits where, and who sees what.
fn stanzas() -> impl Strategy<Value = Element> {
    let mut all = vec![open(), say("hi"), configure("muc#roomconfig_whois", "anyone")];
    for nick in NICKS {
        let presence = Element::new("presence", ns::CLIENT).with("to", &format!("r@c/{nick}"));
        let whisper = Element::new("message", ns::CLIENT).with("to", &format!("r@c/{nick}")).with("type", "chat");
        all.extend([join(nick), join(nick), presence.clone(), presence.with("type", "unavailable")]);
        all.extend([whisper.with_child(Element::new("body", ns::CLIENT).with_text("psst")), say(nick)]);
        all.extend([role(nick, "none"), role(nick, "moderator")]);
    }
    prop::sample::select(all)
}

fn with_an_open_room() -> Bench {
    let mut bench = Bench::new();
    bench.context.service = Arc::new(Service { occupants_max: 10, history_max: 3, ..Service::default() });
    bench.living(&[(1, 1), (2, 1)]);
    bench.ask_together([("ann", join("A")), ("ann", open())]);
    bench
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    /// The home applies a lone message to no copy of its room, and must still decide the next request after it.
    #[test]
    fn requests_in_flight_together_are_decided_like_one_after_the_other(
        steps in prop::collection::vec((prop::sample::select(&PEOPLE[..]), prop_oneof![stanzas(), Just(say("again"))], any::<bool>()), 1..20)
    ) {
        let [together, one_by_one] = [false, true].map(|waits_always| {
            let mut bench = with_an_open_room();
            bench.ask_together([("bob", join("B")), ("ann", configure("muc#roomconfig_slow_mode_duration", "60"))]);
            for (who, stanza, waits) in steps.clone() {
                bench.ask(who, stanza);
                if waits || waits_always {
                    bench.commit_all();
                }
            }
            bench.commit_all();
            bench.frames
        });
        prop_assert_eq!(together, one_by_one);
    }

    #[test]
    fn the_ring_says_what_the_edge_has_sent_after_any_entry_and_when(
        steps in prop::collection::vec((prop::sample::select(&PEOPLE[..]), stanzas()), 1..40),
        hides: bool,
    ) {
        let mut bench = with_an_open_room();
        bench.ask_each("ann", hides.then(|| configure("muc#roomconfig_presencebroadcast", "moderator")));
        for (who, stanza) in steps {
            bench.context.now = bench.context.now.plus(10);
            bench.ask(who, stanza);
            bench.commit_all();
        }
        let (table, mut edge, mut out) = (RecordedSessions::default(), Edge::new(HERE.node), Vec::new());
        edge.subscribed(Some(1), 0, false, 1, &mut out);
        let (mut sent, mut sent_until) = (Vec::new(), Vec::new());
        for frame in &bench.frames {
            // An edge passes on only the replies that it waits for.
            for answer in &frame.answers {
                let session = PEOPLE.map(session).into_iter().find(|session| session.id == answer.session).unwrap();
                edge.ask(Request { session, generation: 0, login_version: 0, stream: None, number: answer.number, floor: 0, kind: RequestKind::Unreadable }, 0, &mut out);
            }
            edge.deliver(edge.have().unwrap_or(0), frame, &table, &mut out).unwrap();
            let live = table.sent.take().into_iter();
            sent.extend(live.map(|(to, stanza)| (to, stanza, frame.time)));
            sent_until.push((frame.index.unwrap(), sent.len()));
        }
        prop_assert!(!sent.is_empty());
        for (after, skipped) in sent_until {
            for session in PEOPLE.map(session) {
                let mut ties = TieBreaker::default();
                let later = sent[skipped..].iter().filter(|(to, ..)| *to == session);
                let later = later.map(|(_, stanza, time)| stanza.delayed("h", ties.stamp(*time)).unwrap_or(stanza.clone()));
                prop_assert_eq!(bench.replica.shard().said_to(&session, after), Some(later.collect()), "{} after {}", session.jid, after);
            }
        }
    }
}

#[test]
fn after_a_move_only_the_new_node_speaks_for_a_session() {
    let mut bench = with_an_open_room();
    let after = bench.index;
    bench.put_by(THERE, session("ann"), RequestKind::Resume(Resume { moves: 1, after, of_account: false, revision: 2 }));
    for is_committed in [false, true] {
        bench.ask("ann", say("stale"));
        bench.leave("ann");
        assert_eq!(bench.log.len(), usize::from(!is_committed), "the move alone is proposed");
        bench.commit_all();
    }
    bench.ask_by(THERE, "ann", "r@c", say("fresh"));
    assert!(bench.commit_all().iter().any(|sent| sent.contains("fresh")));
    // A late attempt of another node has an old count of moves.
    bench.put_by(HERE, session("ann"), RequestKind::Resume(Resume { moves: 1, after, of_account: false, revision: 2 }));
    assert!(bench.log.is_empty());
}

/// Bob's session can be resumed, and his node has a new process.
fn with_a_session_whose_node_has_restarted() -> Bench {
    let mut bench = with_an_open_room();
    let bind = SessionRequest::Bind { session: session("bob"), attachment: Attachment::default(), options: None };
    for asked in [bind, SessionRequest::Resumable { session: session("bob"), moves: 0, revision: 2 }] {
        bench.put_by(THERE, session("bob"), RequestKind::Session(asked));
        bench.commit_all();
    }
    bench.ask_by(THERE, "bob", "r@c", join("B"));
    bench.living(&[(1, 1), (2, 2)]);
    bench.commit_all();
    bench
}

#[test]
fn the_ring_waits_for_a_session_although_the_next_process_of_its_node_has_all_frames() {
    let mut bench = with_a_session_whose_node_has_restarted();
    let after = bench.index;
    for _ in 0..400 {
        bench.context.now = bench.context.now.plus(50);
        bench.ask("ann", say("on"));
        bench.commit_all();
        [1, 2].into_iter().for_each(|node| bench.replica.acknowledged(node, bench.index));
    }
    assert_eq!(bench.replica.shard().said_to(&session("bob"), after).map(|said| said.len()), Some(400));
    bench.after_grace();
    bench.replica.tick(10_000, bench.context.now, &mut Vec::new());
    bench.ask("ann", say("on"));
    bench.commit_all();
    assert_eq!(bench.replica.shard().said_to(&session("bob"), after), None, "the grace is over");
}

#[test]
fn the_next_process_of_a_node_does_not_give_back_what_waits_for_a_session() {
    let mut bench = with_a_session_whose_node_has_restarted();
    let (after, bob) = (bench.index, session("bob"));
    let message = Element::new("message", ns::CLIENT).with("to", bob.jid.as_str()).with("type", "chat");
    bench.put("ann", RequestKind::DirectStanza(Jid::from(bob.jid.clone()), Stanza::from_element(message).unwrap()));
    bench.commit_all();
    let (table, mut edge, mut out) =
        (RecordedSessions { is_empty: true, ..RecordedSessions::default() }, Edge::new(THERE.node), Vec::new());
    edge.subscribed(Some(1), after, false, 2, &mut out);
    edge.deliver(after, bench.frames.last().unwrap(), &table, &mut out).unwrap();
    assert!(!out.iter().any(|output| matches!(output, conclave_cluster::edge::EdgeOutput::Bounce(_))), "{out:?}");
    assert_eq!(bench.replica.shard().said_to(&bob, after).map(|said| said.len()), Some(1));
}

#[test]
fn a_node_that_was_wrongly_taken_for_dead_delivers_what_has_waited_for_its_session() {
    let mut bench = with_a_session_whose_node_has_restarted();
    let (after, bob, mut out) = (bench.index, session("bob"), Vec::new());
    let message = Element::new("message", ns::CLIENT).with("to", bob.jid.as_str()).with("type", "chat").with("id", "meanwhile");
    bench.put("ann", RequestKind::DirectStanza(Jid::from(bob.jid.clone()), Stanza::from_element(message).unwrap()));
    bench.commit_all();
    // The second incarnation is the same process, and still has the session.
    let (lives, after) = (vec![1, 2], Some(after));
    let subscribe =
        Subscribe { shard: 0, incarnation: 2, lives, after, away_from_home: false, asked_others: false, astray: false };
    let joined = bench.replica.subscribe(Incarnation { number: 2, ..THERE }, &subscribe, &mut out);
    let Subscription::Joined { frames, .. } = joined else { panic!("{joined:?}") };
    let (table, mut edge) = (RecordedSessions::default(), Edge::new(THERE.node));
    frames.iter().for_each(|frame| edge.deliver(0, &EncodedFrame::of(frame), &table, &mut Vec::new()).unwrap());
    bench.sort(std::mem::take(&mut out));
    bench.commit_all();
    bench.replica.tick(5000, bench.context.now, &mut out);
    let (delivered, returned) = (table.texts(), bench.sort(out));
    assert!(matches!((&delivered[..], &returned[..]), ([one], []) if one.contains("meanwhile")), "{delivered:?} {returned:?}");
}

#[test]
fn a_message_to_a_detached_session_bounces_unless_it_resumes() {
    bench::finds("untaken-after-resume", "a wrong number of bounces", || {
        for is_resumed in [false, true] {
            let mut bench = with_a_session_whose_node_has_restarted();
            let (after, bob, mut out) = (bench.index, session("bob"), Vec::new());
            let message = Element::new("message", ns::CLIENT).with("to", bob.jid.as_str()).with("type", "chat");
            bench.put("ann", RequestKind::DirectStanza(Jid::from(bob.jid.clone()), Stanza::from_element(message).unwrap()));
            if is_resumed {
                bench.put("bob", RequestKind::Resume(Resume { moves: 1, after, of_account: true, revision: 2 }));
            }
            bench.commit_all();
            bench.replica.tick(5000, bench.context.now, &mut out);
            let returned = out.iter().filter(|output| matches!(output, HomeOutput::Notice(Notice::Bounce(_)))).count();
            assert_eq!(returned, usize::from(!is_resumed), "a wrong number of bounces");
        }
    });
}

#[test]
fn a_client_whose_seat_has_expired_must_log_in_anew_at_any_node() {
    let mut bench = with_a_session_whose_node_has_restarted();
    let (after, bob) = (bench.index, session("bob"));
    bench.frames.clear();
    bench.after_grace();
    bench.commit_all();

    let (table, mut edge) = (RecordedSessions::default(), Edge::new(THERE.node));
    bench.frames.iter().for_each(|frame| edge.deliver(0, frame, &table, &mut Vec::new()).unwrap());
    assert_eq!(table.reset.take(), std::slice::from_ref(&bob), "its node was only cut off");

    assert_eq!(bench.replica.shard().said_to(&bob, after), None, "it resumes elsewhere");
    assert!(bench.replica.shard().said_to(&session("ann"), after).is_some());
}

#[test]
fn no_session_or_seat_of_a_dead_node_expires_while_its_other_sessions_keep_moving() {
    let mut bench = with_an_open_room();
    for (who, nick) in [("bob", "B"), ("dora", "C")] {
        let bind = SessionRequest::Bind { session: session(who), attachment: Attachment::default(), options: None };
        for asked in [bind, SessionRequest::Resumable { session: session(who), moves: 0, revision: 1 }] {
            bench.put_by(THERE, session(who), RequestKind::Session(asked));
            bench.commit_all();
        }
        bench.ask_by(THERE, who, "r@c", join(nick));
    }
    bench.living(&[(1, 1), (2, 2)]);
    bench.commit_all();

    let waits_at = |bench: &mut Bench, now: u64| {
        let time = bench.context.now;
        bench.run(|replica, out| replica.tick(now, time, out));
        bench.commit_all();

        let shard = bench.replica.shard();
        let which = WhichSessions { of: Some(Jid::from(session("dora").jid)), after: None, max: 1 };
        [!shard.bound(&which).is_empty(), shard.room(&bench.room).unwrap().seat(&session("dora")).is_some()]
    };
    assert_eq!(waits_at(&mut bench, GRACE_MS - 1), [true; 2]);

    bench.put("bob", RequestKind::Resume(Resume { moves: 1, after: bench.index, of_account: true, revision: 1 }));
    bench.commit_all();

    let stalled_at = GRACE_MS + GRACE_MS / 3;
    let waits = [GRACE_MS, stalled_at - 1, stalled_at].map(|now| waits_at(&mut bench, now));
    assert_eq!(waits, [[true; 2], [true; 2], [false; 2]]);
}

#[test]
fn an_administrator_ends_a_session_that_waits_for_its_client() {
    let mut bench = with_a_session_whose_node_has_restarted();
    bench.put("node", RequestKind::EndSessions(vec![session("bob")]));
    bench.commit_all();
    bench.put("bob", RequestKind::Resume(Resume { moves: 1, after: bench.index, of_account: true, revision: 2 }));
    assert!(bench.log.is_empty(), "it does not move");
}

#[test]
fn a_session_does_not_move_with_a_snapshot_of_an_outdated_revision() {
    let mut bench = with_an_open_room();
    let resumable = |revision| RequestKind::Session(SessionRequest::Resumable { session: session("bob"), moves: 0, revision });
    let resume = |revision| RequestKind::Resume(Resume { moves: 1, after: 0, of_account: true, revision });
    let bind =
        RequestKind::Session(SessionRequest::Bind { session: session("bob"), attachment: Attachment::default(), options: None });
    // Each step with whether it is logged.
    let steps = [
        (THERE, bind, true),
        (THERE, resumable(1), true),
        (THERE, resumable(2), true),
        (THERE, resumable(1), false),
        (HERE, resume(1), false),
        (HERE, resume(2), true),
        (THERE, resumable(3), false),
    ];
    for (step, (edge, kind, is_logged)) in steps.into_iter().enumerate() {
        bench.put_by(edge, session("bob"), kind);
        assert_eq!(bench.log.len(), usize::from(is_logged), "step {step}");
        bench.commit_all();
    }
}

#[test]
fn of_two_nodes_that_resume_a_session_at_once_the_later_one_is_told_so() {
    let mut bench = with_a_session_whose_node_has_restarted();
    let kind = RequestKind::Resume(Resume { moves: 1, after: bench.index, of_account: true, revision: 2 });
    let (request, mut out) = (
        Request { session: session("bob"), generation: 0, login_version: 0, stream: None, number: 1 << 32, floor: 1, kind },
        Vec::new(),
    );
    for edge in [HERE, Incarnation { number: 2, ..THERE }] {
        bench.replica.request(edge, &request, &bench.context, &mut out);
    }
    bench.sort(std::mem::take(&mut out));
    bench.replica.committed(bench.index + 1, &bench.log[0], 0, &mut out).unwrap();
    let frames = out.iter().filter_map(|output| if let HomeOutput::Frame(frame) = output { Some(frame) } else { None });
    let verdicts: Vec<_> = frames.flat_map(|frame| &frame.answers).map(|answer| &answer.verdict).collect();
    assert!(matches!(verdicts[..], [HomeReply::CaughtUp { .. }, HomeReply::Moved]), "{verdicts:?}");
}
