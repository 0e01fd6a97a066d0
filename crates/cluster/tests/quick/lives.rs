//! Edges with several incarnations, and edges that have missed frames for good. Every session with a seat gets what is said in
//! the room, and no session without one does.

use conclave_accounts::SessionRequest;
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::{Request, RequestKind, Resume};
use conclave_cluster::delivery::{EncodedFrame, RoomEvent, Views};
use conclave_cluster::edge::Edge;
use conclave_cluster::home::HomeOutput;
use conclave_cluster::replica::Subscription;
use conclave_cluster::wire::delivery::Subscribe;
use conclave_meta::Incarnation;
use conclave_muc::{Audience, SeatChange};
use conclave_xmpp::{Attachment, BareJid, Nick, Session, StanzaName, StanzaWriter};

use crate::bench;
use crate::bench::table::RecordedSessions;
use crate::bench::{Bench, join, open, say, session, to_room};

const FIRST: Incarnation = Incarnation { node: 2, number: 1 };
const SECOND: Incarnation = Incarnation { node: 2, number: 2 };

fn subscribe(edge: Incarnation, after: u64, lives: &[u32]) -> Subscribe {
    let (lives, after) = (lives.to_vec(), Some(after));
    Subscribe { shard: 0, incarnation: edge.number, lives, after, away_from_home: false, asked_others: true, astray: false }
}

/// A room at home, with Ann as its owner. Bob's entrance is in flight, by way of the first incarnation of the other node.
fn with_a_seat_in_flight() -> Bench {
    let mut bench = Bench::new();
    bench.living(&[(1, 1), (2, 1)]);
    bench.ask_together([("ann", join("Ann")), ("ann", open())]);
    bench.ask_by(FIRST, "bob", "r@c", join("Bob"));
    bench
}

/// Bob's attachment, and whether he is detached.
fn seat_of_bob(bench: &Bench) -> Option<(Attachment, bool)> {
    let room = bench.replica.shard().room(&bench.room)?;
    let seat = room.seats().map(|(_, seat)| seat).find(|seat| seat.session == session("bob"))?;
    Some((seat.attachment, seat.detached.is_some()))
}

#[test]
fn a_seat_in_flight_is_detached_with_the_life_by_which_it_was_asked_for() {
    let mut bench = with_a_seat_in_flight();
    bench.living(&[(1, 1), (2, 2)]);
    bench.commit_all();
    assert_eq!(seat_of_bob(&bench), Some((FIRST.attachment(), true)));
}

#[test]
fn a_seat_in_flight_moves_with_its_edge_to_the_next_life() {
    let mut bench = with_a_seat_in_flight();
    bench.living(&[(1, 1), (2, 2)]);
    let mut out = Vec::new();
    bench.replica.subscribe(SECOND, &subscribe(SECOND, bench.index, &[1, 2]), &mut out);
    bench.sort(out);
    bench.commit_all();
    assert_eq!(seat_of_bob(&bench), Some((SECOND.attachment(), false)));
}

#[test]
fn a_client_of_a_stopping_edge_rejoins_into_its_own_seat() {
    // The seat is detached even though it is in flight, and meta has not ended the incarnation yet.
    let mut bench = with_a_seat_in_flight();
    bench.put_by(FIRST, session("node"), RequestKind::EdgeEnds);
    bench.commit_all();
    assert_eq!(seat_of_bob(&bench), Some((FIRST.attachment(), true)));
    let other = Session { id: session("bob").id + 9000, ..session("bob") };
    bench.put_by(bench::HERE, other.clone(), to_room(join("Bob")));
    bench.commit_all();
    let seats = bench.replica.shard().room(&bench.room).unwrap().seats().map(|(_, seat)| seat.session.clone());
    assert_eq!(seats.filter(|seat| *seat != session("ann")).collect::<Vec<_>>(), [other]);
}

#[test]
fn an_absent_client_of_a_stopping_edge_has_one_grace_period() {
    let mut bench = with_a_seat_in_flight();
    bench.put_by(FIRST, session("node"), RequestKind::EdgeEnds);
    bench.commit_all();
    // The edge says again that it ends, to be sure. Then meta says so.
    bench.put_by(FIRST, session("node"), RequestKind::EdgeEnds);
    bench.living(&[(1, 1)]);
    assert!(bench.log.is_empty(), "that is known");
    bench.after_grace();
    bench.commit_all();
    assert_eq!(seat_of_bob(&bench), None);
}

#[test]
fn a_late_join_at_a_stopping_edge_is_detached_with_its_incarnation() {
    let mut bench = with_a_seat_in_flight();
    bench.put_by(FIRST, session("node"), RequestKind::EdgeEnds);
    bench.ask_by(FIRST, "bob", "other@c", join("Bob"));
    bench.commit_all();
    assert_eq!(seat_of_bob(&bench), Some((FIRST.attachment(), true)));
    bench.living(&[(1, 1)]);
    bench.commit_all();
    let room = bench.replica.shard().room(&BareJid::parse("other@c").unwrap()).unwrap();
    assert_eq!(room.detached().count(), 1);
}

#[test]
fn an_edge_that_ends_is_answered_when_its_seats_are_detached_and_not_before() {
    let mut bench = with_a_seat_in_flight();
    let ends = Request {
        session: session("node"),
        generation: 0,
        login_version: 0,
        stream: None,
        number: 1,
        floor: 1,
        kind: RequestKind::EdgeEnds,
    };
    let answered = |out: &[HomeOutput]| {
        let answers = out.iter().filter_map(|output| match output {
            HomeOutput::Frame(frame) => Some(&frame.answers),
            _ => None,
        });
        answers.flatten().any(|answer| answer.session == ends.session.id && answer.verdict == HomeReply::Done)
    };
    let mut out = Vec::new();
    bench.replica.request(FIRST, &ends, &bench.context, &mut out);
    assert!(!answered(&out));
    bench.sort(out);
    for last in [false, true] {
        let entry = bench.log.pop_front().unwrap();
        bench.index += 1;
        let mut out = Vec::new();
        bench.replica.committed(bench.index, &entry, 0, &mut out).unwrap();
        assert_eq!((answered(&out), seat_of_bob(&bench)), (last, Some((FIRST.attachment(), last))));
        bench.sort(out);
    }
}

#[test]
fn the_sessions_of_an_edge_that_ends_are_bound_no_more() {
    let mut bench = Bench::new();
    bench.living(&[(1, 1), (2, 1)]);
    let bind =
        RequestKind::Session(SessionRequest::Bind { session: session("bob"), attachment: Attachment::default(), options: None });
    bench.put_by(FIRST, session("bob"), bind);
    bench.commit_all();
    assert!(bench.replica.shard().matters_to(FIRST.node));
    bench.put_by(FIRST, session("node"), RequestKind::EdgeEnds);
    bench.commit_all();
    assert!(!bench.replica.shard().matters_to(FIRST.node));
}

#[test]
fn a_join_while_the_last_seat_expires_creates_the_room_again() {
    let mut bench = Bench::new();
    bench.living(&[(1, 1), (2, 1), (3, 1)]);
    bench.ask_by(FIRST, "bob", "r@c", join("Bob"));
    bench.ask_by(Incarnation { node: 3, number: 1 }, "cid", "other@c", join("Cid"));
    bench.commit_all();
    // Both nodes end at once, with two entries in a row.
    bench.living(&[(1, 1)]);
    bench.commit_all();
    bench.after_grace();
    bench.ask("ann", join("Ann"));
    assert!(bench.commit_all().iter().any(|sent| sent.contains("code='201'")), "she is let in, as its creator");
}

#[test]
fn a_nick_is_free_when_its_seat_expires_in_a_room_that_is_never_quiet() {
    let mut bench = with_a_seat_in_flight();
    bench.commit_all();
    bench.living(&[(1, 1)]);
    bench.ask("ann", say("on and on"));
    // The entry that detaches Bob is committed, and the message is not.
    bench.commit();
    bench.after_grace();
    bench.ask("cid", join("Bob"));
    let sent = bench.commit_all();
    assert!(sent.last().is_some_and(|sent| sent.contains("<subject")), "he is let in: {sent:#?}");
}

#[test]
fn an_edge_begins_anew_once_however_often_it_subscribes() {
    let mut bench = with_a_seat_in_flight();
    bench.commit_all();
    let had = bench.index - 1;
    bench.restart();
    bench.commit_all();
    let mut out = Vec::new();
    let joined = bench.replica.subscribe(FIRST, &subscribe(FIRST, had, &[1]), &mut out);
    let Subscription::Joined { from, reset: true, .. } = joined else { panic!("{joined:?}") };
    let again = Subscribe { astray: true, ..subscribe(FIRST, from, &[1]) };
    bench.replica.subscribe(FIRST, &again, &mut out);
    bench.sort(out);
    assert_eq!(bench.log.len(), 1, "it is on its way");
    bench.commit_all();
    assert_eq!(seat_of_bob(&bench), None);
    let mut out = Vec::new();
    let joined = bench.replica.subscribe(FIRST, &again, &mut out);
    let Subscription::Joined { reset: false, frames, .. } = joined else { panic!("{joined:?}") };
    assert_eq!(frames.last().unwrap().unseated, Some(FIRST));
    bench.sort(out);
    assert!(bench.log.is_empty(), "it is among the frames that it is given");
    assert_eq!(bench.ask("ann", say("on")).len(), 0);
}

fn taken(who: &str) -> RoomEvent {
    let nick = Nick::parse(who).unwrap();
    RoomEvent::Seat(SeatChange::Taken {
        session: session(who),
        attachment: FIRST.attachment(),
        nick,
        moderator: false,
        versioned: false,
    })
}

fn said(text: &str) -> RoomEvent {
    let stanza = StanzaWriter::new(StanzaName::Message).attribute("id", text).finish();
    RoomEvent::Send { to: Audience::Everyone, shown_nick: None, views: Views::Same(stanza), only: None, sender: Vec::new() }
}

fn frame(index: u64, parts: Vec<RoomEvent>) -> EncodedFrame {
    EncodedFrame { index: Some(index), sections: vec![(BareJid::parse("r@c").unwrap(), parts)], ..EncodedFrame::default() }
}

#[test]
fn a_removed_session_gets_nothing_before_the_notice_of_its_removal() {
    let (table, mut out) = (RecordedSessions::default(), Vec::new());
    let mut edge = Edge::new(2);
    edge.subscribed(Some(1), 0, false, 1, &mut out);
    edge.deliver(0, &frame(1, vec![taken("bob"), said("before")]), &table, &mut out).unwrap();
    // The edge has missed frames. A later one seats Bob again, because his edge has moved to its next incarnation.
    edge.subscribed(Some(9), 50, true, 1, &mut out);
    edge.deliver(50, &frame(51, vec![taken("bob"), taken("cid"), said("after")]), &table, &mut out).unwrap();
    let unseated = EncodedFrame { unseated: Some(FIRST), ..frame(52, Vec::new()) };
    edge.deliver(51, &unseated, &table, &mut out).unwrap();
    let sent: Vec<_> = table.sent.take().iter().map(|(to, stanza)| format!("{} {stanza:?}", to.jid)).collect();
    assert_eq!(sent.len(), 3, "{sent:#?}");
    assert!(sent[0].contains("bob@h") && sent[0].contains("before"), "{}", sent[0]);
    assert!(sent[1].contains("cid@h") && sent[1].contains("after"), "{}", sent[1]);
    assert!(sent[2].contains("bob@h") && sent[2].contains("333") && sent[2].contains("110"), "{}", sent[2]);
    assert_eq!(table.seats.take(), ["bob@h/1 true", "bob@h/1 false", "cid@h/1 true"], "a lost seat counts against no limit");
    assert_eq!(table.reset.take(), [session("bob")]);
    assert!(!edge.is_astray());
}

#[test]
fn a_frame_from_another_replica_is_not_delivered_twice() {
    let (table, mut out) = (RecordedSessions::default(), Vec::new());
    let mut edge = Edge::new(2);
    edge.subscribed(Some(1), 0, false, 1, &mut out);
    edge.deliver(0, &frame(60, vec![taken("bob"), said("once")]), &table, &mut out).unwrap();
    edge.subscribed(Some(9), 50, true, 1, &mut out);
    edge.deliver(50, &frame(60, vec![taken("cid"), said("once")]), &table, &mut out).unwrap();
    assert_eq!(table.texts().len(), 1);
}

#[test]
fn an_earlier_grace_period_leaves_a_seat_that_entries_in_flight_detach_again() {
    let mut bench = with_a_seat_in_flight();
    bench.living(&[(1, 1), (2, 2)]);
    bench.commit_all();

    let resume = Resume { moves: 1, after: bench.index, of_account: false, revision: 2 };
    bench.put_by(SECOND, session("bob"), RequestKind::Resume(resume));
    bench.living(&[(1, 1), (2, 3)]);
    bench.after_grace();
    bench.ask("cy", join("Bob"));

    let delivered = bench.commit_all();
    assert!(delivered.iter().any(|stanza| stanza.contains("conflict")), "{delivered:?}");
    assert_eq!(seat_of_bob(&bench), Some((SECOND.attachment(), true)));
}
