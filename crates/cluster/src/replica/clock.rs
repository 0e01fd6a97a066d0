//! The shard clock, which measures elapsed time. Bans, mutes and slow mode expire by it.
//!
//! The wall clocks of two nodes may be hours apart. If the home used its wall clock, bans could end early after a failover. So
//! each replica takes the shard clock recorded in the newest entry, and adds the monotonic time that has passed since. A new home
//! continues from that sum.

use conclave_muc::ClockTime;

/// How long after startup a replica may still be replaying old entries. Those entries have stale shard clock values. After this
/// time, the replica trusts the clock value of each entry that it applies.
const CATCHING_UP_MS: u64 = 60_000;

/// The clock of a shard, as one replica knows it.
#[derive(Debug, Default)]
pub(super) struct Clock {
    time: ClockTime,
    /// The first and the latest value of `now` (monotonic milliseconds) passed to `at`; `None` before the first call.
    looked: Option<(u64, u64)>,
    /// Whether `time` is known to be current. False after startup, when `time` may come from an old, replayed entry.
    is_set: bool,
}

impl Clock {
    /// Advances the shard clock to the monotonic time `now`, and returns it.
    pub fn at(&mut self, now: u64) -> ClockTime {
        let (first, last) = self.looked.unwrap_or((now, now));
        self.time = self.time.plus(now.saturating_sub(last));
        self.looked = Some((first, last.max(now)));
        self.time
    }

    /// What `at` would return.
    pub fn peek(&self, now: u64) -> ClockTime {
        self.time.plus(self.looked.map_or(0, |(_, last)| now.saturating_sub(last)))
    }

    /// Sets a follower's shard clock to `entry`, the time in the newest log entry. The clock may go back, because the follower
    /// and the home may have started from different values.
    pub fn follow(&mut self, entry: ClockTime, now: u64) {
        self.at(now);
        self.time = entry;
        self.is_set |= self.looked.is_some_and(|(first, last)| last - first > CATCHING_UP_MS);
    }

    /// Advances the shard clock to `entry`, the time in a log entry. Never sets the clock back.
    ///
    /// The home calls this for every applied entry, because an earlier home's clock may have been ahead. Other replicas call it
    /// only for skipped entries.
    pub fn pass(&mut self, entry: ClockTime, now: u64) {
        self.time = self.at(now).max(entry);
    }

    /// Returns the shard clock's starting value for a new home. `newest` is the clock value in the newest entry. `age` is that
    /// entry's age in wall-clock milliseconds.
    ///
    /// A running replica has already counted that time with its monotonic clock. So `age` is added only just after startup.
    pub fn begin(&mut self, newest: ClockTime, age: u64) -> ClockTime {
        let least = if self.is_set { newest } else { newest.plus(age) };
        self.time = self.time.max(least);
        self.is_set = true;
        self.time
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: u64 = 3_600_000;

    /// A replica that started at monotonic time 5000, and then replayed an older entry.
    fn started() -> Clock {
        let mut clock = Clock::default();
        clock.at(5000);
        clock.follow(ClockTime(700), 5100);
        clock
    }

    #[test]
    fn a_replica_counts_on_from_the_newest_entry() {
        let mut clock = started();
        clock.follow(ClockTime(HOUR), 5000 + HOUR);
        assert_eq!(clock.at(5300 + HOUR), ClockTime(HOUR + 300));
        assert_eq!(clock.begin(ClockTime(HOUR), 7 * HOUR), ClockTime(HOUR + 300), "the calendar does not count");
    }

    /// This happens after the replay of entries from before feature level 4, which carry no shard clock.
    #[test]
    fn a_replica_that_has_counted_from_elsewhere_takes_the_time_of_the_home() {
        let mut clock = started();
        assert_eq!(clock.at(5100 + 9 * HOUR), ClockTime(700 + 9 * HOUR));
        clock.follow(ClockTime(800), 5100 + 9 * HOUR);
        assert_eq!(clock.begin(ClockTime(800), 0), ClockTime(800));
    }

    #[test]
    fn only_a_replica_that_has_just_started_asks_the_calendar_and_only_once() {
        let mut clock = started();
        assert_eq!(clock.begin(ClockTime(700), HOUR), ClockTime(700 + HOUR));
        assert_eq!(clock.begin(ClockTime(700), 3 * HOUR), ClockTime(700 + HOUR));
    }
}
