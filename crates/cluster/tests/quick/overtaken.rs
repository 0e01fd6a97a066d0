//! Answers that are lost with a stream. The edge repeats the request, but the home does not carry it out after a later request of
//! the same session.

use conclave_accounts::SessionRequest;
use conclave_cluster::delivery::EncodedFrame;
use conclave_cluster::delivery::answer::{Answer, HomeReply};
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::edge::{Edge, EdgeOutput};
use conclave_cluster::wire::delivery::Subscribe;
use conclave_xmpp::{Attachment, Element, ns};

use crate::bench::table::RecordedSessions;
use crate::bench::{Bench, HERE, join, open, request, say, session, to_room};

/// The edge subscribes on a new stream. Answers on the former one are lost.
fn resubscribe(bench: &mut Bench) {
    let (lives, after) = (vec![HERE.number], Some(bench.index));
    let subscribe =
        Subscribe { shard: 0, incarnation: HERE.number, lives, after, away_from_home: false, asked_others: true, astray: false };
    bench.run(|replica, out| drop(replica.subscribe(HERE, &subscribe, out)));
}

/// An open room. Ann is its owner.
fn open_room() -> Bench {
    let mut bench = Bench::new();
    bench.ask_together([("ann", join("Ann")), ("ann", open())]);
    bench
}

#[test]
fn what_was_refused_is_not_done_after_what_was_asked_later() {
    let mut bench = open_room();
    let early = request("bob", 60, to_room(say("too early")));
    assert!(bench.repeat(&early)[0].contains("not-acceptable"));
    bench.repeat(&request("bob", 61, to_room(join("Bob"))));
    bench.commit_all();
    resubscribe(&mut bench);
    let answer = bench.repeat(&early);
    assert!(answer[0].contains("type='wait'"), "{answer:?}");
    assert!(bench.log.is_empty(), "he would speak after his entrance");
}

#[test]
fn an_update_that_was_superseded_does_not_come_back() {
    let mut bench = open_room();
    let update = |show: &str| {
        let show = Element::new("show", ns::CLIENT).with_text(show);
        Element::new("presence", ns::CLIENT).with("to", "r@c/Ann").with_child(show)
    };
    let (older, newer) = (request("ann", 60, to_room(update("away"))), request("ann", 61, to_room(update("dnd"))));
    bench.run(|replica, out| replica.superseded(HERE, &older, out));
    bench.repeat(&newer);
    bench.commit_all();
    resubscribe(&mut bench);
    assert!(bench.repeat(&older).is_empty(), "nobody waits for an answer");
    assert!(bench.log.is_empty());
}

#[test]
fn who_has_left_leaves_again_after_what_is_judged_afresh() {
    let mut bench = Bench::new();
    bench.ask("ann", join("Ann"));
    bench.commit_all();
    let entrance = request("bob", 60, to_room(join("Bob")));
    assert!(bench.repeat(&entrance)[0].contains("item-not-found"), "the room is locked");
    resubscribe(&mut bench);
    let leaving = request("bob", 61, RequestKind::LeaveRooms(Vec::new()));
    bench.repeat(&leaving);
    bench.ask("ann", open());
    bench.commit_all();
    bench.repeat(&entrance);
    bench.repeat(&leaving);
    bench.commit_all();
    let room = bench.replica.shard().room(&bench.room).unwrap();
    assert!(room.seats().all(|(_, seat)| seat.session != session("bob")), "he sits, and nobody will take him out");
}

/// A node without connections.
fn nobody() -> RecordedSessions {
    RecordedSessions { is_empty: true, ..RecordedSessions::default() }
}

/// If the edge repeated the request after the session's end is in the log, the session would be bound for ever.
#[test]
fn an_edge_does_not_ask_again_to_bind_what_is_bound_no_more() {
    let (mut edge, mut out) = (Edge::new(1), Vec::new());
    let rebind =
        |who| SessionRequest::Rebind { session: session(who), attachment: Attachment(1), priority: None, has_state: false };
    let of_bob = request("bob", 60, RequestKind::Session(rebind("bob")));
    let of_ann = request("ann", 3, RequestKind::Session(rebind("ann")));
    let end = request("bob", 61, RequestKind::Session(SessionRequest::Unbind { session: session("bob") }));
    edge.subscribed(Some(1), 0, false, 1, &mut out);
    for request in [&of_bob, &of_ann, &end] {
        edge.ask(request.clone(), 0, &mut out);
    }
    assert!(out.iter().any(|output| matches!(output, EdgeOutput::Answered { number: 60, verdict: None, .. })), "{out:?}");
    out.clear();
    edge.unsubscribed(&nobody(), &mut out);
    edge.subscribed(Some(1), 0, false, 1, &mut out);
    let asked = out.iter().filter_map(|output| if let EdgeOutput::Ask(request) = output { Some(request.number) } else { None });
    assert_eq!(asked.collect::<Vec<_>>(), [3, 61]);
}

#[test]
fn an_edge_does_not_ask_again_what_was_asked_before_the_session_left() {
    let (mut edge, mut out) = (Edge::new(1), Vec::new());
    let [entrance, leaving] = [request("bob", 60, to_room(join("Bob"))), request("bob", 61, RequestKind::LeaveRooms(Vec::new()))];
    let other = request("ann", 3, to_room(say("on it goes")));
    for request in [&entrance, &leaving, &other] {
        edge.ask(request.clone(), 0, &mut out);
    }
    edge.subscribed(Some(1), 0, false, 1, &mut out);
    let answer = Answer { session: leaving.session.id, number: leaving.number, verdict: HomeReply::Done };
    let answered = EncodedFrame { answers: vec![answer], ..EncodedFrame::default() };
    out.clear();
    edge.deliver(0, &answered, &nobody(), &mut out).unwrap();
    let is_told = |output: &EdgeOutput| matches!(output, EdgeOutput::Answered { number: 60, verdict: None, .. });
    assert!(out.iter().any(is_told), "{out:?}");
    out.clear();
    edge.unsubscribed(&nobody(), &mut out);
    edge.subscribed(Some(1), 0, false, 1, &mut out);
    let asked =
        out.iter().filter_map(|output| if let EdgeOutput::Ask(request) = output { Some(request.session.clone()) } else { None });
    assert_eq!(asked.collect::<Vec<_>>(), [other.session]);
}
