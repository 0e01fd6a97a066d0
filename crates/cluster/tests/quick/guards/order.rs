//! Held requests keep their order, and run at most once.

use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::{RequestKind, Resume};
use conclave_meta::Incarnation;

use super::{NO, WAIT, YES, answer, are, guarded, service};
use crate::bench::{HERE, join, ping, request, say, session, to_room};

#[test]
fn only_the_asking_session_waits_and_in_order() {
    let mut bench = guarded();
    are(bench.ask_together([("bob", say("one")), ("bob", ping()), ("bob", say("two")), ("bob", say("three"))]), &[]);
    bench.leave("bob");
    are(bench.ask("ann", ping()), &["result"]);

    are(answer(&mut bench, YES), &["one", "result"]);
    are(answer(&mut bench, NO), &["forbidden"]);
    are(answer(&mut bench, YES), &["three", "unavailable", "unavailable"]);
}

#[test]
fn a_retry_is_no_second_question() {
    let mut bench = guarded();
    let [denied, allowed] = [60, 61].map(|number| request("bob", number, to_room(say("once"))));
    for (verdict, part) in [(NO, "forbidden"), (YES, "once")] {
        [&denied, &allowed, &denied, &allowed].into_iter().for_each(|request| are(bench.repeat(request), &[]));
        are(answer(&mut bench, verdict), &[part]);
    }

    bench.begin_again(0);
    are(bench.repeat(&denied), &[WAIT]);
    are(bench.repeat(&allowed), &[]);
    assert!(bench.questions.is_empty() && bench.log.is_empty());
}

#[test]
fn the_next_home_asks_again_and_ignores_the_old_verdict() {
    let mut bench = guarded();
    let message = request("bob", 60, to_room(say("hi")));
    bench.repeat(&message);
    bench.restart();
    bench.commit_all();
    bench.repeat(&message);

    are(answer(&mut bench, YES), &[]);
    are(answer(&mut bench, YES), &["hi"]);
}

#[test]
fn the_yes_for_a_session_of_a_dead_node_seats_nobody() {
    let mut bench = guarded();
    bench.ask("eve", join("Eve"));
    bench.living(&[(1, 2)]);
    are(answer(&mut bench, YES), &[]);
    assert_eq!(bench.replica.shard().occupant_count(), 2);
}

#[test]
fn a_resumption_does_not_wait_for_the_backend() {
    let there = Incarnation { node: 2, number: 1 };
    let mut bench = guarded();
    bench.living(&[(1, 1), (2, 1)]);
    service(&mut bench).waives_verdicts = true;
    let held = [60, 61].map(|number| request("bob", number, to_room(say("hi"))));
    held.iter().for_each(|request| are(bench.repeat(request), &[]));

    let resume = Resume { moves: 1, after: bench.index, of_account: false, revision: 1 };
    are([bench.put_by(there, session("bob"), RequestKind::Resume(resume)), bench.commit_all()].concat(), &[WAIT, WAIT]);
    assert!(matches!(bench.last_frame.answers[0].verdict, HomeReply::CaughtUp { .. }));

    // The client resends what was not acknowledged.
    let context = bench.context.clone();
    bench.run(|replica, out| replica.request(there, &held[0], &context, out));
    are(answer(&mut bench, YES), &[]);
    are(answer(&mut bench, YES), &["hi"]);
}

#[test]
fn a_stopping_node_does_not_wait_for_the_backend() {
    let mut bench = guarded();
    bench.ask_together([("bob", say("one")), ("bob", say("two")), ("eve", join("Eve"))]);
    are([bench.put_by(HERE, session("node"), RequestKind::EdgeEnds), bench.commit_all()].concat(), &[WAIT; 3]);
    assert_eq!(bench.replica.shard().room(&bench.room).unwrap().detached().count(), 2);
    assert_eq!(bench.questions.len(), 2, "nobody waits for a third verdict");
}
