//! The clock on its own: this test program runs itself again with the library in front.
#![cfg(target_os = "linux")]

use std::ops::RangeInclusive;
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use conclave_preload::Clock;

/// Set in the child process, which only prints its time.
const CHILD: &str = "CLOCK_TRIAL_CHILD";

fn now_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("it is later than that").as_millis() as i64
}

/// The bounds of how far ahead a child's clock is, in milliseconds.
fn ahead_ms(clock: &Clock) -> RangeInclusive<i64> {
    let mut command = Command::new(std::env::current_exe().expect("this program"));
    command.args(["clock::", "--nocapture"]).env(CHILD, "");
    clock.preload(&mut command);

    let before = now_ms();
    let output = command.output().expect("this program starts again");
    let after = now_ms();

    let read: i64 = String::from_utf8_lossy(&output.stderr).parse().expect("milliseconds");
    read - after..=read - before
}

#[test]
fn the_wall_clock_jumps_and_drifts_and_is_right_again() {
    if std::env::var_os(CHILD).is_some() {
        eprint!("{}", now_ms());
        return;
    }

    let root = tempfile::tempdir().expect("a directory");
    let clock = Clock::new(&root.path().join("clock")).expect("a clock");
    let is_about = |ahead: i64| ahead_ms(&clock).contains(&ahead);
    assert!(is_about(0));
    assert_eq!(clock.wrong_reads().expect("a count"), 0);
    for ahead in [3_600_000, -3_600_000] {
        clock.set(ahead, 0).expect("it is set");
        assert!(is_about(ahead), "{ahead}");
        assert!(clock.wrong_reads().expect("a count") > 0);
    }
    // A hundred million times too fast: a hundredth of a millisecond is a quarter of an hour.
    clock.set(0, 100_000_000_000_000).expect("it is set");
    assert!(*ahead_ms(&clock).start() > 900_000);
    clock.set(0, 0).expect("it is set");
    assert!(is_about(0));
}
