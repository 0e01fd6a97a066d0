//! The arithmetic that rate limits share. Each limit decides for itself whether it refuses, pauses or allows an overdraft.

use std::ops::{Add, Sub};

/// A leaky bucket, stored as the time at which it will be empty.
///
/// `T` is a point in monotonic time, such as an `Instant` or a count of milliseconds. Levels, amounts and capacities are spans
/// `S` of that time: how long they take to drain.
#[derive(Clone, Copy, Debug, Default)]
pub struct LeakyBucket<T> {
    empty_at: T,
}

impl<T: Copy + Ord> LeakyBucket<T> {
    /// A bucket that is empty at `now`.
    pub fn new(now: T) -> Self {
        LeakyBucket { empty_at: now }
    }

    /// When the bucket will be empty, if nothing is added.
    pub fn empty_at(&self) -> T {
        self.empty_at
    }

    /// Whether the bucket has drained. Its owner may then forget it.
    pub fn is_empty(&self, now: T) -> bool {
        self.empty_at <= now
    }

    /// How long the bucket needs to drain.
    pub fn level<S>(&self, now: T) -> S
    where
        T: Sub<T, Output = S>,
    {
        self.empty_at.max(now) - now
    }

    /// Raises the level by `amount`, without a bound.
    pub fn add<S>(&mut self, amount: S, now: T)
    where
        T: Add<S, Output = T>,
    {
        self.empty_at = self.empty_at.max(now) + amount;
    }

    /// Raises the level by `amount`, unless it would then exceed `capacity`. Returns whether the amount was added.
    #[must_use]
    pub fn try_add<S>(&mut self, amount: S, capacity: S, now: T) -> bool
    where
        T: Add<S, Output = T>,
    {
        let mut raised = *self;
        raised.add(amount, now);

        let fits = raised.empty_at <= now + capacity;
        if fits {
            *self = raised;
        }
        fits
    }

    /// Lowers the level to at most `max`.
    pub fn cap<S>(&mut self, max: S, now: T)
    where
        T: Add<S, Output = T>,
    {
        self.empty_at = self.empty_at.min(now + max);
    }

    /// When the level will have drained to `capacity`; `None` if it does not exceed `capacity`.
    pub fn overfull_until<S: Copy>(&self, capacity: S, now: T) -> Option<T>
    where
        T: Add<S, Output = T> + Sub<S, Output = T>,
    {
        if self.empty_at > now + capacity { Some(self.empty_at - capacity) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn a_bucket_drains_and_saves_nothing_while_it_is_empty() {
        let mut bucket = LeakyBucket::new(at(0));
        bucket.add(at(10), at(100));
        bucket.add(at(10), at(105));

        assert_eq!(bucket.level(at(105)), at(15));
        assert_eq!(bucket.level(at(200)), at(0));
        assert!(!bucket.is_empty(at(119)));
        assert!(bucket.is_empty(at(120)));
    }

    #[test]
    fn a_refused_amount_is_not_added() {
        let mut bucket = LeakyBucket::new(at(0));
        assert!(bucket.try_add(at(10), at(10), at(100)));
        assert!(!bucket.try_add(at(1), at(10), at(100)));
        assert!(bucket.try_add(at(1), at(10), at(101)));
    }

    #[test]
    fn a_cap_only_lowers_the_level() {
        let mut bucket = LeakyBucket::new(at(0));
        bucket.add(at(10), at(100));

        bucket.cap(at(20), at(100));
        assert_eq!(bucket.empty_at(), at(110));

        bucket.cap(at(4), at(100));
        assert_eq!(bucket.empty_at(), at(104));
    }

    #[test]
    fn a_bucket_is_overfull_until_it_has_drained_to_its_capacity() {
        let mut bucket = LeakyBucket::new(at(0));
        bucket.add(at(10), at(100));

        assert_eq!(bucket.overfull_until(at(4), at(105)), Some(at(106)));
        assert_eq!(bucket.overfull_until(at(4), at(106)), None);
    }
}
