//! The beat: four moments a second at which all nodes send what no client waits for. What travels together shares Raft rounds,
//! syncs and packets.
//!
//! The wall clock gives only the phase, and the deadline is monotonic. So a wrong or jumping clock loses some of the sharing, but
//! never lengthens a wait.

use conclave_xmpp::Timestamp;

/// The time between two beats, in milliseconds. People do not notice it in a read marker, and 100 ms saved almost nothing.
pub const BEAT_MS: u64 = 250;

/// The monotonic time of the next beat, 1 to [`BEAT_MS`] milliseconds after `now`. `time` is the wall clock at `now`.
pub fn next(now: u64, time: Timestamp) -> u64 {
    now + BEAT_MS - time.0 % BEAT_MS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_that_started_at_different_times_wait_for_the_same_moment() {
        let waits = [0, 77, 123_456].map(|now| next(now, Timestamp(10_100)) - now);

        assert_eq!(waits, [150; 3]);
    }

    #[test]
    fn no_wall_clock_makes_the_wait_longer_than_a_beat() {
        let waits = [0, 1, 249, 250, u64::MAX].map(|time| next(1000, Timestamp(time)) - 1000);

        assert_eq!(waits, [250, 249, 1, 250, 135]);
    }
}
