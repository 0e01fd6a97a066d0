//! How quickly `conclave serve` ends.

use std::time::{Duration, Instant};

use conclave_testkit::WITHOUT_TLS;
use rustix::process::Signal;

use crate::common::CONCLAVE;

/// How long a node may take to end after a signal.
const END_MAX: Duration = Duration::from_secs(1);

#[test]
fn the_service_manager_is_told_and_a_signal_ends_it_within_a_second() {
    for signal in [Signal::TERM, Signal::INT] {
        let took = ended_by(signal);
        assert!(took < END_MAX, "{signal:?} takes {took:?}");
    }
}

/// Starts a node and ends it with the signal. Returns how long the end took.
fn ended_by(signal: Signal) -> Duration {
    let dir = tempfile::tempdir().unwrap();
    let mut node = CONCLAVE.serve(dir.path(), WITHOUT_TLS);
    node.await_word("READY=1");
    let told = Instant::now();
    node.signal(signal);
    node.await_word("STOPPING=1");
    let status = node.wait();
    let took = told.elapsed();
    assert!(status.success(), "{status:?}");
    took
}
