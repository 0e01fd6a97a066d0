//! A stopping node migrates its sessions to a target node, which resumes them as if their clients had reconnected. Each client
//! then has its full resumption timeout to reconnect.
//!
//! If no node accepts a session, the standby adopts it as after a crash.

use std::time::Duration;

use conclave_meta::Incarnation;
use conclave_xmpp::backlog::Backlog;

use super::mirror::Mode;
use super::window;

/// The timeout of one call that migrates a share of the sessions. [`patience`] extends it for high latency and large shares.
pub const MIGRATION_CALL_MAX: Duration = Duration::from_secs(2);

/// The limit for all calls together, because a service manager such as systemd is waiting for the node to exit.
pub const MIGRATION_MAX: Duration = Duration::from_secs(10);

/// The number of round trips needed to migrate one session. The target node finds and fetches the session snapshot, and sends it
/// to its own standby. Each shard that the session uses also logs the new holder.
const MOVE_ROUND_TRIPS: u32 = 12;

/// The transfer rate of queued stanzas, used to compute a migration's timeout. It assumes a 16 Mbit/s link. Each stanza crosses
/// the link twice: to the target node, and then to the target's standby.
const BYTES_PER_MS: usize = 1000;

/// The processor time that all nodes together need to migrate one session, on a slow machine.
const MOVE_WORK: Duration = Duration::from_millis(3);

/// How long a stopping node waits for its standby to acknowledge the last journal batch.
pub const LAST_BATCH_MAX: Duration = Duration::from_millis(500);

/// Shares the sessions of a stopping node among the target nodes. `H` is the type of a handle to a session.
#[derive(Debug)]
pub struct Offers<H> {
    /// Each share fills the target's [`window`].
    shares: Vec<Vec<H>>,
    targets: Vec<Incarnation>,
    /// How many offers were accepted.
    turn: usize,
}

impl<H> Offers<H> {
    /// Offers the sessions with the fewest [`bytes()`] first, so that a few long queues cannot use up [`MIGRATION_MAX`].
    pub fn new(mut sessions: Vec<H>, bytes: impl Fn(&H) -> usize, targets: Vec<Incarnation>, round_trip: Duration) -> Offers<H> {
        sessions.sort_by_cached_key(&bytes);

        let mut shares: Vec<Vec<H>> = Vec::new();
        let mut share_weight = 0;
        for session in sessions {
            let weight = window::weight(bytes(&session));
            share_weight += weight;

            match shares.last_mut() {
                Some(share) if share.len() < window::width(round_trip) && share_weight <= window::BYTES_MAX => {
                    share.push(session)
                }
                _ => {
                    shares.push(vec![session]);
                    share_weight = weight;
                }
            }
        }
        Offers { shares, targets, turn: 0 }
    }

    /// The next target node and its share; `None` if no session or no target is left.
    pub fn current(&self) -> Option<(u32, &[H])> {
        let target = self.targets[self.turn.checked_rem(self.targets.len())?];
        Some((target.node, self.shares.get(self.turn)?))
    }

    /// Handles the outcome of the current offer. A node that refuses or times out gets no further offer.
    pub fn answered(&mut self, is_accepted: bool) {
        if is_accepted {
            self.turn += 1;
        } else if let Some(at) = self.turn.checked_rem(self.targets.len()) {
            self.targets.remove(at);
        }
    }

    /// Whether every share has found a target.
    pub fn are_accepted(&self) -> bool {
        self.turn >= self.shares.len()
    }
}

/// Whether a stopping node has anything to migrate, and anywhere to migrate it.
pub fn is_needed(has_sessions: bool, mode: Mode) -> bool {
    has_sessions && mode != Mode::Alone
}

/// Whether the sessions that no target has taken can wait at the standby. Otherwise they end with the node.
pub fn can_wait_at_standby(is_flushed: bool, mode: Mode) -> bool {
    is_flushed && mode != Mode::Alone
}

/// The timeout of an offer of this many sessions, with this many [`bytes()`] in all.
pub fn patience(round_trip: Duration, sessions: usize, bytes: usize) -> Duration {
    let work = MOVE_WORK.saturating_mul(u32::try_from(sessions).unwrap_or(u32::MAX));
    let transfer = Duration::from_millis((bytes / BYTES_PER_MS) as u64);
    MIGRATION_CALL_MAX + MOVE_ROUND_TRIPS * round_trip + work + transfer
}

/// The total size of the stanzas in a session's snapshot.
pub fn bytes(backlog: &Backlog) -> usize {
    backlog.waiting().plus(backlog.unacknowledged()).bytes
}

#[cfg(test)]
mod tests {
    use super::window::MOVES_MIN;
    use super::*;

    #[test]
    fn short_queues_go_first_to_each_target_in_turn_and_none_to_one_that_has_refused() {
        let targets = [2, 3].map(|node| Incarnation { node, number: 1 }).to_vec();
        let mut offers = Offers::new((0..=2 * MOVES_MIN).rev().collect(), |bytes| *bytes, targets, Duration::ZERO);
        for (target, first, is_accepted) in [(2, 0, true), (3, MOVES_MIN, false), (2, MOVES_MIN, true), (2, 2 * MOVES_MIN, true)]
        {
            assert_eq!(offers.current().map(|(node, share)| (node, share[0])), Some((target, first)));
            assert!(!offers.are_accepted());
            offers.answered(is_accepted);
        }
        assert!(offers.current().is_none() && offers.are_accepted());
    }

    #[test]
    fn a_share_between_distant_nodes_has_thousands_of_sessions_unless_their_queues_are_long() {
        for (bytes, expected) in [(100, [3056, 3056]), (32 * 1024, [1024, 1024]), (1024 * 1024, [256, 256])] {
            let offers = Offers::new(vec![bytes; 7000], |bytes| *bytes, Vec::new(), Duration::from_millis(200));
            assert_eq!([0, 1].map(|share| offers.shares[share].len()), expected, "{bytes} bytes each");
            assert_eq!(offers.shares.concat().len(), 7000);
        }
    }
}
