//! Tells the log that a new replica replays from new messages. The former is a copy, which must evict nothing.

use conclave_cluster::shard::restore::last_change;
use conclave_xmpp::Timestamp;

use super::ShardTask;
use crate::ticks;

/// The home's clock may differ from this node's by this many milliseconds.
const SKEW_MS: u64 = 60_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Replay {
    /// The replica does not vote yet, so all entries from before this time are copies.
    Joining(Timestamp),
    /// The entries up to this index were in the log when the replica became a voter.
    UpTo(u64),
    Over,
}

impl ShardTask {
    /// Call this when the replica has loaded the state at `index`. What an old voter has missed is no copy, or each restart would
    /// lift the limit.
    pub(super) fn begin_replay(&mut self, index: Option<u64>) {
        let meta = self.shared.meta.borrow().clone();
        let is_moving = meta.topology().placement(self.shard).is_some_and(|at| at.voters != meta.topology().future_voters(at));
        if index.is_none() || is_moving || !self.is_voter() {
            self.replay = Replay::Joining(ticks::wall_clock());
            self.advance_replay();
        }
    }

    /// Call this after the applied entries have gone to the archive.
    pub(super) fn advance_replay(&mut self) {
        if let Replay::Joining(began) = self.replay {
            if self.is_voter() {
                self.replay = Replay::UpTo(self.group.status().last.unwrap_or(0));
            } else if is_new(last_change(self.driver.replica().shard()), began, ticks::wall_clock()) {
                // A move can be blocked for days, and the node must go on evicting meanwhile.
                self.replay = Replay::Over;
            }
        }
        if matches!(self.replay, Replay::UpTo(last) if last <= self.driver.replica().shard().applied()) {
            self.replay = Replay::Over;
        }
    }

    /// Meta names a voter before its promotion, and an old part of the log may name a former one. So both must agree.
    fn is_voter(&self) -> bool {
        let me = self.shared.me.borrow().node;
        let is_named = self.shared.meta.borrow().topology().placement(self.shard).is_some_and(|at| at.voters.contains(&me));
        is_named && self.group.status().voters.contains(&self.shared.raft.id())
    }
}

/// Whether an entry was written after the replay `began`. A time in the future proves nothing.
fn is_new(entry: Timestamp, began: Timestamp, now: Timestamp) -> bool {
    (began.plus(SKEW_MS)..=now.plus(SKEW_MS)).contains(&entry)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_entry_between_the_start_and_now_ends_the_replay_of_a_learner() {
        let minute = |count: u64| Timestamp(count * 60_000);
        let found = [5, 10, 12, 20, 999].map(|entry| is_new(minute(entry), minute(10), minute(20)));
        assert_eq!(found, [false, false, true, true, false]);
    }
}
