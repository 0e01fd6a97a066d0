//! Tells the log that a new replica replays from new messages. The former is a copy, which must evict nothing.

use super::ShardTask;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Replay {
    /// The replica does not vote yet, so all its entries are copies.
    Joining,
    /// The entries up to this index were in the log when the replica became a voter.
    UpTo(u64),
    Over,
}

impl ShardTask {
    /// Call this when the replica has loaded the state at `index`. What an old voter has missed is no copy, or each restart would
    /// lift the limit.
    pub(super) fn begin_replay(&mut self, index: Option<u64>) {
        let is_moving = self.shared.meta.borrow().placement(self.shard).is_some_and(|at| at.voters != at.target);
        if index.is_none() || is_moving || !self.is_voter() {
            self.replay = Replay::Joining;
            self.advance_replay();
        }
    }

    /// Call this after the applied entries have gone to the archive.
    pub(super) fn advance_replay(&mut self) {
        if self.replay == Replay::Joining && self.is_voter() {
            self.replay = Replay::UpTo(self.group.status().last.unwrap_or(0));
        }
        if matches!(self.replay, Replay::UpTo(last) if last <= self.driver.replica().shard().applied()) {
            self.replay = Replay::Over;
        }
    }

    /// Meta names a voter before its promotion, and an old part of the log may name a former one. So both must agree.
    fn is_voter(&self) -> bool {
        let me = self.shared.me.borrow().node;
        let is_named = self.shared.meta.borrow().placement(self.shard).is_some_and(|at| at.voters.contains(&me));
        is_named && self.group.status().voters.contains(&self.shared.raft.id())
    }
}
