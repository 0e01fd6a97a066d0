//! The backend is down or slow.

use conclave_cluster::home::{HomeOutput, Job};
use conclave_muc::consent::NoVerdict;

use super::{FAILED, NO, WAIT, YES, after, answer, are, correction, guarded, service};
use crate::bench::{HERE, finds, join, request, say, to_room};

#[test]
fn a_timeout_refuses_two_seconds_after_the_arrival() {
    finds("allowed-after-timeout", "<body>one</body>", || {
        let mut bench = guarded();
        bench.ask_together([("bob", say("one")), ("bob", say("two"))]);
        are(after(&mut bench, 1999), &[]);
        bench.ask("bob", say("three"));

        are(after(&mut bench, 1), &[WAIT, WAIT]);
        assert_eq!(bench.replica.take_refused().no_verdict, 2);

        // The late yes must not serve the next question.
        are(answer(&mut bench, YES), &[]);
        are(answer(&mut bench, NO), &["forbidden"]);
    });
}

#[test]
fn a_late_yes_is_refused_even_before_the_tick() {
    let mut bench = guarded();
    bench.ask("eve", join("Eve"));
    bench.context.clock = bench.context.clock.plus(2000);
    are(answer(&mut bench, YES), &[WAIT]);
}

#[test]
fn only_a_failed_question_about_a_message_is_waived() {
    for (waives, who, stanza, verdict, part, waived) in [
        (false, "bob", say("passes"), FAILED, WAIT, 0),
        (true, "bob", say("passes"), FAILED, "passes", 1),
        (true, "bob", say("passes"), NO, "forbidden", 0),
        (true, "bob", say("passes"), Err(NoVerdict::NotAsked), WAIT, 0),
        (true, "bob", say("passes"), Err(NoVerdict::Invalid), WAIT, 0),
        (true, "eve", join("Eve"), FAILED, WAIT, 0),
    ] {
        let mut bench = guarded();
        service(&mut bench).waives_verdicts = waives;
        bench.ask(who, stanza);
        are(answer(&mut bench, verdict), &[part]);
        assert_eq!(bench.replica.take_refused().waived, waived);
    }
}

#[test]
fn time_in_the_queue_waives_nothing() {
    let mut bench = guarded();
    service(&mut bench).waives_verdicts = true;
    bench.ask_together([("bob", say("one")), ("bob", say("rude")), ("bob", say("rude again"))]);
    after(&mut bench, 1990);
    are(answer(&mut bench, YES), &["one"]);

    are(after(&mut bench, 1900), &[]);
    are(answer(&mut bench, NO), &["forbidden", WAIT]);
}

#[test]
fn a_question_that_the_node_never_ends_is_not_waived() {
    let mut bench = guarded();
    service(&mut bench).waives_verdicts = true;
    bench.ask("bob", say("one"));
    are([after(&mut bench, 0), after(&mut bench, 4000)].concat(), &[]);
    are(after(&mut bench, 200), &[WAIT]);
}

#[test]
fn a_stalled_archive_opens_no_guard() {
    let mut bench = guarded();
    bench.ask("bob", say("begins the archive"));
    answer(&mut bench, YES);

    let late = request("bob", 60, to_room(correction("old")));
    let mut dropped = Vec::new();
    bench.replica.request(HERE, &late, &bench.context, &mut dropped);
    bench.replica.barrier_ended(true, &mut dropped);
    assert!(dropped.iter().any(|output| matches!(output, HomeOutput::Job(Job::LookUp(_)))));

    bench.number = 60;
    bench.ask("bob", say("behind the lookup"));
    are([after(&mut bench, 0), after(&mut bench, 3000)].concat(), &[WAIT, WAIT]);
}
