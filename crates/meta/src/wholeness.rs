//! Decides whether a replica is *whole*: it has applied the log, and has all archived messages and files that another replica has.
//!
//! The Raft log alone does not tell. A replica that began with a snapshot has the newest entry long before the oldest message.

use std::collections::{BTreeMap, VecDeque};

/// A replica that has yet to store at most this many entries counts as up to date, because it catches up almost at once.
pub const LAG_MAX: u64 = 100;

/// A replica that lags by more entries is behind under any load: they are a few seconds of traffic on a busy shard.
pub const BEHIND_MAX: u64 = 10_000;

/// How long after another replica a whole one may apply an entry, in milliseconds. Followers always apply late, so on a busy shard
/// they would never meet a small limit in entries.
const APPLY_DELAY_MAX_MS: u64 = 5_000;

/// The replicas of one Raft group.
#[derive(Clone, Debug, Default)]
pub struct GroupReplicas {
    /// The index of the last committed entry; 0 if it is unknown.
    pub committed: u64,
    /// By node: how many entries the replica has yet to store, as its leader knows it.
    pub unstored: BTreeMap<u32, u64>,
    /// By node. Meta needs no report.
    pub reports: BTreeMap<u32, ReplicaReport>,
}

/// What a node says about its replica.
#[derive(Clone, Copy, Debug)]
pub enum ReplicaReport {
    /// The node has not loaded the replica, or has not answered in time.
    Loading,
    /// The replica runs.
    Loaded {
        /// The index of the last applied entry.
        applied: u64,
        /// See [`AppliedHistory::earlier`].
        applied_earlier: u64,
        /// Whether it lacks archived messages or files that another replica may have. A gap that no replica can fill does not
        /// count, or every wait would last for ever.
        is_fetching: bool,
    },
}

/// Whether a replica is whole, or the weightiest reason why it is not.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Wholeness {
    /// The other replicas have nothing that this one lacks, except for the last seconds.
    Whole,
    /// It has no state yet, so it cannot tell what else it lacks.
    Loading,
    /// It lacks archived messages or files.
    Fetching,
    /// It is late in applying this many entries.
    Unapplied(u64),
    /// It has yet to store this many entries.
    Unstored(u64),
}

impl GroupReplicas {
    /// Judges the replica on `node`. Without a report, only its log counts.
    pub fn wholeness(&self, node: u32) -> Wholeness {
        let due = self.due();
        let unstored = self.unstored.get(&node).copied().unwrap_or(0);

        match self.reports.get(&node).copied() {
            Some(ReplicaReport::Loading) => Wholeness::Loading,
            Some(ReplicaReport::Loaded { is_fetching: true, .. }) => Wholeness::Fetching,
            Some(ReplicaReport::Loaded { applied, .. }) if applied < due => {
                Wholeness::Unapplied(due.max(self.committed) - applied)
            }
            _ if unstored > LAG_MAX => Wholeness::Unstored(unstored),
            _ => Wholeness::Whole,
        }
    }

    /// Whether the voter `old` may leave the group, and so delete its data, without costing the group a whole replica.
    ///
    /// A voter that lacks data itself does not wait for the others, or two nodes with full disks could never be replaced. The
    /// caller must still check that it has no last copy.
    pub fn can_spare(&self, old: u32, staying: &[u32]) -> bool {
        debug_assert!(!staying.contains(&old));

        self.wholeness(old) == Wholeness::Fetching || staying.iter().all(|node| self.wholeness(*node) == Wholeness::Whole)
    }

    /// The index up to which a whole replica has applied the log.
    fn due(&self) -> u64 {
        let applied_earlier = self.reports.values().filter_map(|report| match report {
            ReplicaReport::Loading => None,
            ReplicaReport::Loaded { applied_earlier, .. } => Some(*applied_earlier),
        });
        applied_earlier.fold(self.committed.saturating_sub(BEHIND_MAX), u64::max)
    }
}

/// How far one replica had applied the log during the last seconds. Times are monotonic milliseconds.
#[derive(Debug, Default)]
pub struct AppliedHistory(VecDeque<Sample>);

#[derive(Debug)]
struct Sample {
    /// When all replicas should have come as far.
    due_at: u64,
    applied: u64,
}

impl AppliedHistory {
    /// Records the index of the last applied entry.
    pub fn note(&mut self, applied: u64, now: u64) {
        let due_at = now + APPLY_DELAY_MAX_MS;
        debug_assert!(self.0.back().is_none_or(|last| last.due_at <= due_at));

        if applied > self.0.back().map_or(0, |last| last.applied) {
            self.0.push_back(Sample { due_at, applied });
        }
        while self.0.get(1).is_some_and(|next| next.due_at <= now) {
            self.0.pop_front();
        }
    }

    /// An index that the replica applied so long ago that the others should have applied it too. At first, that is the index with
    /// which it started.
    pub fn earlier(&self, now: u64) -> u64 {
        let due = self.0.iter().rfind(|sample| sample.due_at <= now);
        due.or(self.0.front()).map_or(0, |sample| sample.applied)
    }
}

#[cfg(test)]
mod tests {
    use Wholeness::{Fetching, Loading, Unapplied, Unstored, Whole};

    use super::*;

    const LEADER: ReplicaReport = ReplicaReport::Loaded { applied: 50_000, applied_earlier: 45_000, is_fetching: false };
    const FETCHING: ReplicaReport = ReplicaReport::Loaded { applied: 50_000, applied_earlier: 1, is_fetching: true };

    fn at(applied: u64) -> Option<ReplicaReport> {
        Some(ReplicaReport::Loaded { applied, applied_earlier: 1, is_fetching: false })
    }

    fn group(reports: &[Option<ReplicaReport>]) -> GroupReplicas {
        let reports = (1..).zip(reports).filter_map(|(node, report)| Some((node, (*report)?)));
        GroupReplicas { committed: 50_000, unstored: BTreeMap::new(), reports: reports.collect() }
    }

    #[test]
    fn a_replica_is_whole_with_its_log_applied_and_nothing_to_fetch() {
        for (leader, follower, unstored, expected) in [
            (Some(LEADER), at(45_000), 100, Whole),
            (Some(LEADER), at(45_000), 101, Unstored(101)),
            (Some(LEADER), at(44_999), 0, Unapplied(5_001)),
            (Some(LEADER), Some(FETCHING), 0, Fetching),
            (Some(LEADER), Some(ReplicaReport::Loading), 0, Loading),
            (Some(LEADER), None, 100, Whole),
            (Some(LEADER), None, 101, Unstored(101)),
            (None, at(40_000), 0, Whole),
            (None, at(39_999), 0, Unapplied(10_001)),
        ] {
            let group = GroupReplicas { unstored: [(2, unstored)].into(), ..group(&[leader, follower]) };
            assert_eq!(group.wholeness(2), expected, "{group:?}");
        }
    }

    #[test]
    fn a_whole_voter_stays_until_all_others_are_whole() {
        for (reports, expected) in [
            ([LEADER, LEADER, LEADER], true),
            ([LEADER, LEADER, FETCHING], false),
            ([LEADER, LEADER, ReplicaReport::Loading], false),
            ([ReplicaReport::Loading, LEADER, FETCHING], false),
            ([FETCHING, LEADER, FETCHING], true),
        ] {
            assert_eq!(group(&reports.map(Some)).can_spare(1, &[2, 3]), expected, "{reports:?}");
        }
    }

    #[test]
    fn an_index_is_due_five_seconds_after_it_was_applied() {
        let mut history = AppliedHistory::default();
        history.note(0, 0);
        history.note(7, 100);
        assert_eq!(history.earlier(100), 7);

        (10..=100).for_each(|second| history.note(second, second * 1000));
        assert_eq!([100_000, 104_999, 105_000].map(|now| history.earlier(now)), [95, 99, 100]);
        assert_eq!(history.0.len(), 6);
    }
}
