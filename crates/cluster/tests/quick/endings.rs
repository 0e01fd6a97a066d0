//! Bans and losses of voice that end by themselves: the home ends them, whichever home that is by then.

use conclave_cluster::Replica;
use conclave_cluster::home::HomeSettings;
use conclave_meta::FEATURE_LEVEL;
use conclave_muc::ClockGaps;
use conclave_xmpp::{Element, Timestamp, ns};

use crate::bench::{Bench, HERE, admin, configure, item, join, open, say};

/// The beginning of the bench's time, in milliseconds.
const BEGIN: u64 = 1_000_000;

fn ban_for_ten_seconds(jid: &str) -> Element {
    let ends = Element::new("ends", ns::MODERATION).with("after", "10");
    admin([item(jid, "outcast").with_child(ends)])
}

/// How many entries are in flight when the node has run for this many milliseconds. Its calendar is wrong by `wrong`.
fn proposed_after(bench: &mut Bench, now: u64, wrong: u64) -> usize {
    bench.run(|replica, out| replica.tick(now, Timestamp(BEGIN + now + wrong), out));
    bench.log.len()
}

fn banned() -> Bench {
    let mut bench = Bench::new();
    bench.ask_each("ann", [join("Ann"), open(), ban_for_ten_seconds("bob@h")]);
    bench
}

#[test]
fn a_ban_ends_once_when_its_time_comes() {
    let mut bench = banned();
    assert_eq!(proposed_after(&mut bench, 9_999, 0), 0);
    assert_eq!(proposed_after(&mut bench, 10_000, 0), 1);
    assert_eq!(proposed_after(&mut bench, 10_001, 0), 1, "the end is in flight");
    bench.commit_all();
    assert_eq!(proposed_after(&mut bench, 20_000, 0), 0);
    bench.ask("bob", join("Bob"));
    assert_eq!(bench.log.len(), 1, "he may enter");
}

/// In milliseconds.
const HOUR: u64 = 3_600_000;

#[test]
fn a_home_with_a_wrong_calendar_ends_no_ban_too_early() {
    let mut bench = banned();
    assert_eq!(proposed_after(&mut bench, 5_000, 0), 0);
    bench.begin_again(HOUR);
    assert_eq!(proposed_after(&mut bench, 9_999, HOUR), 0);
    assert_eq!(proposed_after(&mut bench, 10_000, HOUR), 1);
}

#[test]
fn time_goes_on_after_a_home_whose_calendar_was_ahead() {
    let mut bench = Bench::new();
    bench.ask_together([
        ("ann", join("Ann")),
        ("ann", configure("muc#roomconfig_slow_mode_duration", "20")),
        ("bob", join("Bob")),
    ]);
    bench.begin_again(HOUR);
    bench.ask("bob", say("by a calendar that is ahead"));
    bench.commit_all();
    bench.context.now = Timestamp(BEGIN);
    bench.begin_again(0);
    let mut may_speak_after = |now: u64| {
        proposed_after(&mut bench, now, 0);
        bench.context.now = Timestamp(BEGIN + now);
        bench.ask("bob", say("hi"));
        !bench.log.is_empty()
    };
    assert!(!may_speak_after(19_999));
    assert!(may_speak_after(20_000));
}

/// The replica of `banned` starts again from its records, `later` by the calendar.
fn restarted(later: u64, gaps: &ClockGaps) -> Bench {
    let mut bench = banned();
    let records = bench.replica.shard().freeze().collect::<Vec<_>>();
    bench.replica = Replica::new(HomeSettings { grace_ms: 1000, sessions_per_account_max: 10, feature_level: FEATURE_LEVEL });
    bench.replica.restore(Some(bench.index), &records).unwrap();
    bench.replica.set_clock_gaps(gaps);
    bench.living(&[(HERE.node, HERE.number)]);
    bench.begin_again(later);
    bench
}

/// A replica that has just started cannot know how old the newest entry is. Only the calendar can tell.
#[test]
fn a_ban_also_ends_while_no_node_runs() {
    for (later, ended) in [(9_999, 0), (10_000, 1)] {
        assert_eq!(proposed_after(&mut restarted(later, &ClockGaps::default()), 0, later), ended);
    }
}

#[test]
fn unconfirmed_downtime_shortens_no_ban() {
    let mut gaps = ClockGaps::default();
    gaps.add(Timestamp(BEGIN + 9_999)..Timestamp(BEGIN + 60_000));
    let mut bench = restarted(60_000, &gaps);
    assert_eq!([0, 1].map(|now| proposed_after(&mut bench, now, 60_000)), [0, 1]);
}
