//! A shard whose time a wrong clock has put ahead.

use conclave_xmpp::Timestamp;

use crate::bench::{Bench, HERE, join, open, say};

const YEAR: u64 = 365 * 86_400_000;

/// The bench, and the right time.
fn a_year_ahead(level: u32) -> (Bench, Timestamp) {
    let mut bench = Bench::at_level(level);
    let right = bench.context.now;
    bench.context.now = right.plus(YEAR);
    bench.ask_together([("ann", join("Ann")), ("ann", open())]);
    bench.context.now = right;
    (bench, right)
}

fn date_of_a_message(bench: &mut Bench) -> Timestamp {
    bench.ask("ann", say("when?"));
    bench.commit_all();
    bench.kept().last().unwrap().message.time
}

#[test]
fn only_a_rewind_takes_the_time_back() {
    let (mut bench, right) = a_year_ahead(7);
    bench.begin_again(0);
    assert_eq!(date_of_a_message(&mut bench), right.plus(YEAR));

    assert!(bench.replica.may_rewind(right));
    bench.run(|replica, out| replica.activate(HERE, right, true, out));
    bench.commit_all();
    assert_eq!(date_of_a_message(&mut bench), right);
    assert!(!bench.replica.may_rewind(right));
}

#[test]
fn a_home_that_logged_nothing_meanwhile_is_ahead_too() {
    let mut bench = Bench::new();
    let right = bench.context.now;
    bench.replica.tick(1, right.plus(YEAR), &mut Vec::new());
    assert!(bench.replica.may_rewind(right));
}

#[test]
fn a_cluster_with_older_nodes_does_not_rewind() {
    let (bench, right) = a_year_ahead(6);
    assert!(!bench.replica.may_rewind(right));
}
