//! How many sessions move between nodes at once.
//!
//! A move waits for about a dozen round trips, and needs little else. So the window grows with the round trip, and the pace stays
//! about the same on any network. The requests of all moves share the edges' streams, and the homes' appends and barriers. A wider
//! window would only fill the queues in which messages wait too.

use std::time::Duration;

/// The window between nodes that answer at once, in sessions. Their bytes do not matter up to this number.
pub const MOVES_MIN: usize = 256;

/// The least window for a standby that adopts from its own copies, in sessions. Such moves make no call to a peer, and share their
/// stanzas with the journal. With 16 shards and three requests for each move, a Raft batch then has about ten entries.
const OWN_COPIES_MIN: usize = 512;

/// The widest window, in sessions. Each move makes a call to each peer, and Raft needs some of the 5,000 calls that a peer takes.
pub const MOVES_MAX: usize = 3072;

/// How many sessions the window grows by for each millisecond of the round trip. That moves over a thousand sessions a second.
const MOVES_PER_MS: usize = 14;

/// The queued stanzas of all sessions in a window above [`MOVES_MIN`], in bytes. Each session's must reach the new standby within
/// [`ARRIVING_MAX`](super::arrival::ARRIVING_MAX).
pub const BYTES_MAX: usize = 32 * 1024 * 1024;

/// The width of the window, in sessions.
pub fn width(round_trip: Duration) -> usize {
    let millis = usize::try_from(round_trip.as_millis()).unwrap_or(usize::MAX);
    MOVES_PER_MS.saturating_mul(millis).saturating_add(MOVES_MIN).min(MOVES_MAX)
}

/// The width of the separate window in which a standby adopts from its own copies, in sessions.
pub fn width_for_own_copies(round_trip: Duration) -> usize {
    OWN_COPIES_MIN.max(width(round_trip) / 2)
}

/// How much of [`BYTES_MAX`] a session takes that has queued this many [`bytes`](super::migration::bytes).
pub fn weight(bytes: usize) -> usize {
    bytes.min(BYTES_MAX / MOVES_MIN)
}

/// The time without a move after which a failover of sessions counts as stalled. Until then, the grace period does not end.
pub fn stall_ms(grace_ms: u64) -> u64 {
    grace_ms / 3
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_window_grows_with_the_round_trip_up_to_its_limit() {
        let widths = [0, 2, 20, 200, 400, u64::MAX].map(|millis| width(Duration::from_millis(millis)));
        assert_eq!(widths, [256, 284, 536, 3056, 3072, 3072]);
    }

    #[test]
    fn own_copies_get_half_of_a_wide_window_and_more_than_a_narrow_one() {
        let widths = [0, 20, 200].map(|millis| width_for_own_copies(Duration::from_millis(millis)));
        assert_eq!(widths, [512, 512, 1528]);
    }

    #[test]
    fn long_queues_narrow_the_window_to_its_least_width() {
        let widths = [16 * 1024, 128 * 1024, usize::MAX].map(|bytes| BYTES_MAX / weight(bytes));
        assert_eq!(widths, [2048, MOVES_MIN, MOVES_MIN]);
    }
}
