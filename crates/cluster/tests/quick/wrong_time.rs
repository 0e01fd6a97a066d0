//! A shard whose time a wrong clock has put ahead.

use std::sync::Arc;

use conclave_cluster::home::HomeSettings;
use conclave_cluster::replica::driver::{KnownLeader, Moment, ReplicaDriver, ReplicaDriverOutput};
use conclave_cluster::wire::log;
use conclave_meta::FEATURE_LEVEL;
use conclave_muc::Service;
use conclave_xmpp::Timestamp;
use conclave_xmpp::stamp::TIES_MAX;

use crate::bench::{Bench, HERE, join, open, say};

const YEAR: u64 = 365 * 86_400_000;

/// The bench, and the right time.
fn a_year_ahead() -> (Bench, Timestamp) {
    let mut bench = Bench::new();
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
    let (mut bench, right) = a_year_ahead();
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
fn a_home_logs_the_clock_gaps_of_its_node() {
    let settings = HomeSettings { grace_ms: 1000, sessions_per_account_max: 10, feature_level: FEATURE_LEVEL };
    let mut service = Service::default();
    service.clock_gaps.add(Timestamp(YEAR - 7)..Timestamp(YEAR));
    for (is_confirmed, delay_ms) in [(false, 7), (true, 0)] {
        let mut driver = ReplicaDriver::new(HERE, settings, Arc::new(service.clone()), 0);
        if is_confirmed {
            driver.set(settings, Arc::default());
        }
        driver.note_leader(KnownLeader::Us(1), Moment { now: 0, time: Timestamp(YEAR), disk_full: false });
        let logged = std::iter::from_fn(|| driver.next_output()).find_map(|output| match output {
            ReplicaDriverOutput::Propose { entry, .. } => Some(log::decode(&entry).unwrap().tombstone_delay_ms),
            _ => None,
        });
        assert_eq!(logged, Some(delay_ms));
    }
}

#[test]
fn homes_whose_time_stands_still_never_run_out_of_stamps() {
    let (mut bench, right) = a_year_ahead();
    for _ in 0..6 {
        bench.ask_each("ann", (0..TIES_MAX / 5).map(|_| say("again")));
        bench.begin_again(0);
    }

    let times: Vec<Timestamp> = bench.kept().iter().map(|kept| kept.message.time).collect();
    assert!(times.len() > TIES_MAX && times.is_sorted());
    assert!(times.chunk_by(|one, next| one == next).all(|tied| tied.len() <= TIES_MAX));
    assert_eq!(times.last(), Some(&right.plus(YEAR + 2)));
}
