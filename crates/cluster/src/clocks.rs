//! Chooses the time that a node uses when wall clocks disagree or jump. A wrong time would misdate messages, expire archives
//! early and end bans early.
//!
//! All times here are *offsets*: milliseconds since 1970 minus the node's monotonic clock. A good wall clock has a constant offset.

use std::cmp::Reverse;
use std::ops::Range;

use conclave_muc::ClockGaps;
use conclave_xmpp::Timestamp;

/// Two clocks agree if they differ by at most this many milliseconds. Synchronised clocks differ by far less.
pub const TOLERANCE_MS: i64 = 30_000;

/// A node trusts a jump of its wall clock up to this many milliseconds. That covers a corrected time zone or a night's suspend. A
/// peer or the operator must confirm a larger jump.
const STEP_MAX_MS: i64 = 86_400_000;

/// At startup, a node trusts its wall clock if the clock shows at most this much downtime. A longer gap may mean a wrong clock,
/// and needs confirmation.
const DOWNTIME_MAX_MS: i64 = 7 * 86_400_000;

/// Whether a shard's time is ahead of `now` by more than the tolerated clock skew can explain.
pub fn is_ahead(shard: Timestamp, now: Timestamp) -> bool {
    shard > now.plus(2 * TOLERANCE_MS.unsigned_abs())
}

/// Tracks whether a node trusts its wall clock, and which time the node uses for timestamps.
#[derive(Clone, Copy, Debug)]
pub struct Clocks {
    /// The last trusted reading of the wall clock. It starts as the time that the node saved in its previous run.
    believed: i64,
    /// The largest forward jump of the wall clock that this node trusts, in milliseconds. It is measured from `believed`.
    ahead_max: i64,
    /// Whether the node trusts its wall clock now.
    believes: bool,
    /// The time that the node uses for timestamps; `None` until the first call of `compare`.
    used: Option<i64>,
    /// Whether the node has no saved time, and has not yet taken one from its cluster.
    is_new: bool,
}

impl Clocks {
    /// The state at startup. `wall` is the wall clock's reading. `saved` is the time that the node saved in its previous run.
    pub fn start(wall: i64, saved: Option<i64>) -> Clocks {
        let mut clocks = Clocks {
            believed: saved.unwrap_or(wall),
            ahead_max: DOWNTIME_MAX_MS,
            believes: false,
            used: None,
            is_new: saved.is_none(),
        };
        clocks.read(wall, &[]);
        clocks
    }

    /// The time that this node reports to its peers: normally its wall clock, but `used()` if the wall clock has jumped.
    pub fn opinion(&self) -> i64 {
        if self.believes { self.believed } else { self.used() }
    }

    /// The time that this node uses for the timestamps of log entries.
    pub fn used(&self) -> i64 {
        self.used.unwrap_or(self.believed)
    }

    /// Whether the wall clock has jumped to a time that neither another node nor the operator has confirmed.
    pub fn has_jumped(&self) -> bool {
        !self.believes
    }

    /// Trusts this reading of the wall clock, for example because the operator has confirmed it.
    pub fn accept(&mut self, wall: i64) {
        (self.believed, self.ahead_max, self.believes) = (wall, STEP_MAX_MS, true);
    }

    /// Whether the node has only its wall clock to go by. Its opinion must then confirm no other clock: it would repeat the jump
    /// that a shared time server has given to all.
    pub fn is_new(&self) -> bool {
        self.is_new
    }

    /// Lets a new node start from the time of its cluster. `settled` has the times of the peers that are not new, and `new` those
    /// of the others. If all `members` are new, those with a majority for their time begin.
    pub fn join(&mut self, settled: &[i64], new: &[i64], members: usize) {
        if !self.is_new {
            return;
        }

        let support = |time: i64, peers: &[i64]| peers.iter().filter(|other| agree(time, **other)).count();
        match settled.iter().copied().min_by_key(|time| (Reverse(support(*time, settled)), *time)) {
            Some(time) => *self = Clocks { believed: time, ahead_max: STEP_MAX_MS, used: Some(time), is_new: false, ..*self },
            None => self.is_new = 1 + new.len() < members || 2 * (1 + support(self.opinion(), new)) <= members,
        }
    }

    /// Chooses the time to use, from this node's `wall` clock and the peers' times in `others`. `members` is the cluster's size.
    pub fn compare(&mut self, wall: i64, others: &[i64], members: usize) {
        self.read(wall, others);
        let own = self.opinion();
        let all = || [own].into_iter().chain(others.iter().copied());
        let has_majority = |time: &i64| 2 * all().filter(|other| agree(*time, *other)).count() > members;
        // Prefer a time on which a majority of the nodes agrees. Without a majority, keep the previous choice. If there is no
        // previous choice, take the earliest time, so that nothing expires too soon.
        self.used = all().find(has_majority).or(self.used).or_else(|| all().min());
    }

    /// Updates `gaps` after a call of `compare`. `before` is the node's opinion before that call.
    ///
    /// Returns the time to use from now on. Returns `None` after a new gap: the node follows the jump only at the next
    /// comparison, when all its shards know of the gap.
    pub fn track_gaps(&self, gaps: &mut ClockGaps, before: i64, others: &[i64], monotonic_ms: i64) -> Option<i64> {
        if others.iter().any(|other| agree(self.used(), *other)) {
            // All replicas must expire the same messages, so a node with peers keeps no gap.
            *gaps = ClockGaps::default();
        } else if let Some(gap) = gap(before, self.opinion(), monotonic_ms) {
            gaps.add(gap);
            return None;
        }
        Some(self.used())
    }

    /// Whether this node's chosen time is in doubt: at least one peer disagrees with it, and no majority confirms it.
    pub fn is_disputed(&self, others: &[i64], members: usize) -> bool {
        let agreeing = others.iter().filter(|other| agree(self.used(), **other)).count();
        agreeing < others.len() && 2 * (1 + agreeing) <= members
    }

    fn read(&mut self, wall: i64, others: &[i64]) {
        let is_plausible = (-STEP_MAX_MS..=self.ahead_max).contains(&wall.saturating_sub(self.believed));
        self.believes = false;
        if is_plausible || others.iter().any(|other| agree(wall, *other)) {
            self.accept(wall);
        }
    }
}

/// Whether two clocks differ by at most `TOLERANCE_MS`.
pub fn agree(one: i64, other: i64) -> bool {
    one.abs_diff(other) <= TOLERANCE_MS.unsigned_abs()
}

/// The dates that a clock skips when its offset changes; `None` unless it jumps ahead.
pub fn gap(from: i64, to: i64, monotonic_ms: i64) -> Option<Range<Timestamp>> {
    (to > from && !agree(from, to)).then(|| date(from, monotonic_ms)..date(to, monotonic_ms))
}

/// The date that a clock with this offset shows.
pub fn date(offset: i64, monotonic_ms: i64) -> Timestamp {
    Timestamp(u64::try_from(offset.saturating_add(monotonic_ms)).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_node_starts_from_the_time_of_its_cluster() {
        const YEAR: i64 = 365 * STEP_MAX_MS;

        let mut joiner = Clocks::start(YEAR, None);
        joiner.join(&[], &[YEAR], 3);
        assert!(joiner.is_new(), "two new nodes do not outvote one that has not answered");

        joiner.join(&[0], &[YEAR], 3);
        joiner.compare(YEAR, &[0], 3);
        assert_eq!((joiner.is_new(), joiner.opinion(), joiner.used(), joiner.has_jumped()), (false, 0, 0, true));

        for (own, others, begins) in [(0, [0, YEAR], true), (YEAR, [0, 0], false)] {
            let mut founder = Clocks::start(own, None);
            founder.join(&[], &others, 3);
            assert_eq!(founder.is_new(), !begins, "{own}");
        }
    }

    const HOUR: i64 = 3_600_000;
    const DAY: i64 = 24 * HOUR;
    const YEAR: i64 = 365 * DAY;

    /// The correct time is 0. A row has: the cluster size, the saved time, the wall clock at startup, the comparisons (own wall
    /// clock, peers' times), and the expected time in use.
    #[test]
    fn a_node_uses_the_time_of_the_majority_and_follows_no_jump() {
        type Row = (&'static str, usize, Option<i64>, i64, &'static [(i64, &'static [i64])], i64);
        let rows: &[Row] = &[
            ("its own clock, if that agrees", 3, None, 900, &[(900, &[0, 0])], 900),
            ("outvoted by an hour", 3, None, 0, &[(0, &[0, 0]), (HOUR, &[0, 0])], 0),
            ("a year ahead from its first start", 3, None, YEAR, &[(YEAR, &[0, 0])], 0),
            ("and corrected later", 3, None, YEAR, &[(YEAR, &[0, 0]), (7, &[0, 0])], 7),
            ("one against one at the start", 3, None, YEAR, &[(YEAR, &[0])], 0),
            ("one against one later", 3, None, 0, &[(0, &[0]), (0, &[-HOUR])], 0),
            ("two of five are no majority", 5, None, 0, &[(0, &[0, 0]), (0, &[YEAR, YEAR])], 0),
            ("all clocks jump together", 3, None, 0, &[(0, &[0, 0]), (YEAR, &[0, 0])], 0),
            ("a peer confirms a long downtime", 3, Some(-YEAR), 0, &[(0, &[0])], 0),
            ("alone, a jump ahead", 1, None, 0, &[(0, &[]), (YEAR, &[])], 0),
            ("alone, a jump of two days", 1, Some(-HOUR), 0, &[(0, &[]), (2 * DAY, &[])], 0),
            ("alone, a jump back and its correction", 1, None, 0, &[(-YEAR, &[]), (5, &[])], 5),
            ("alone, a corrected time zone", 1, None, -9 * HOUR, &[(-9 * HOUR, &[]), (0, &[])], 0),
            ("alone, restarted a year ahead", 1, Some(-HOUR), YEAR, &[(YEAR, &[])], -HOUR),
            ("alone, down for six days", 1, Some(-6 * DAY), 0, &[(0, &[])], 0),
            ("alone, booted in 1970 and set later", 1, Some(-3 * DAY), -50 * YEAR, &[(-50 * YEAR, &[]), (0, &[])], 0),
        ];
        for (case, members, saved, wall, comparisons, used) in rows {
            let mut clocks = Clocks::start(*wall, *saved);
            comparisons.iter().for_each(|(wall, others)| clocks.compare(*wall, others, *members));
            assert_eq!(clocks.used(), *used, "{case}");
        }
    }

    #[test]
    fn a_jump_ahead_is_a_gap_until_a_peer_confirms_it() {
        let (mut clocks, mut gaps) = (Clocks::start(0, None), ClockGaps::default());
        for (step, wall, others, used, gap_count) in [
            ("drift", 900, &[][..], Some(900), 0),
            ("a jump back", -HOUR, &[], Some(-HOUR), 0),
            ("a jump that the node ignores", YEAR, &[], Some(-HOUR), 0),
            ("a jump ahead", HOUR, &[], None, 1),
            ("the next comparison", HOUR, &[], Some(HOUR), 1),
            ("a peer disagrees", HOUR, &[0], Some(HOUR), 1),
            ("a peer agrees", HOUR, &[HOUR], Some(HOUR), 0),
        ] {
            let before = clocks.opinion();
            clocks.compare(wall, others, 1 + others.len());
            assert_eq!((clocks.track_gaps(&mut gaps, before, others, YEAR), gaps.as_slice().len()), (used, gap_count), "{step}");
        }
    }

    #[test]
    fn one_clock_against_one_is_a_dispute() {
        for (others, is_disputed) in [(&[][..], false), (&[0], false), (&[0, DAY], false), (&[DAY], true), (&[HOUR, DAY], true)] {
            assert_eq!(Clocks::start(0, None).is_disputed(others, 3), is_disputed, "{others:?}");
        }
    }

    #[test]
    fn a_node_tells_nobody_of_a_jump_until_the_operator_accepts_it() {
        let mut clocks = Clocks::start(0, None);
        clocks.compare(YEAR, &[], 1);
        assert_eq!((clocks.opinion(), clocks.has_jumped()), (0, true));
        clocks.accept(YEAR);
        clocks.compare(YEAR, &[], 1);
        assert_eq!((clocks.opinion(), clocks.used(), clocks.has_jumped()), (YEAR, YEAR, false));
    }
}
