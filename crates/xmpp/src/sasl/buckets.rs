//! Leaky buckets for any number of keys, in bounded memory.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use crate::LeakyBucket;

/// The maximum number of buckets (about 2.5 MB). The emptiest bucket is evicted first, so a flood of new keys cannot reset a full
/// bucket.
const BUCKETS_MAX: usize = 32_768;

/// Leaky buckets by key. A bucket's level is the time that it needs to drain. In all methods, `now` is monotonic time.
#[derive(Default)]
pub struct Buckets {
    /// When each bucket will be empty, by the hash of its key. Colliding keys share a bucket, which merely fills sooner.
    empty_at: BTreeMap<u64, LeakyBucket<Duration>>,
    emptiest_first: BTreeSet<(Duration, u64)>,
    /// The amounts that do not drain. Each belongs to an open connection, which bounds their number.
    held: BTreeMap<u64, Duration>,
}

impl Buckets {
    /// The level of the bucket for `key`, expressed as the time that the bucket needs to drain.
    pub fn level(&self, key: impl Hash, now: Duration) -> Duration {
        let key = hashed(key);
        self.empty_at.get(&key).map_or(Duration::ZERO, |bucket| bucket.level(now))
            + self.held.get(&key).copied().unwrap_or_default()
    }

    /// Changes the part of a bucket's level that does not drain.
    pub(super) fn change_held(&mut self, key: impl Hash, change: impl Fn(Duration) -> Duration) {
        let key = hashed(key);
        let held = change(self.held.remove(&key).unwrap_or_default());
        self.held.extend((!held.is_zero()).then_some((key, held)));
    }

    /// Raises the level of the bucket for `key` by `amount`, but not above `max`.
    pub fn add(&mut self, key: impl Hash, amount: Duration, max: Duration, now: Duration) {
        let key = hashed(key);
        let mut bucket = self.empty_at.remove(&key).unwrap_or_default();
        self.emptiest_first.remove(&(bucket.empty_at(), key));
        while let Some(&(at, emptiest)) = self.emptiest_first.first()
            && (at <= now || self.empty_at.len() >= BUCKETS_MAX)
        {
            self.emptiest_first.pop_first();
            self.empty_at.remove(&emptiest);
        }

        bucket.add(amount, now);
        bucket.cap(max, now);
        self.empty_at.insert(key, bucket);
        self.emptiest_first.insert((bucket.empty_at(), key));
    }
}

fn hashed(key: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    key.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_keys_takes_bounded_memory_and_empties_no_full_bucket() {
        let (mut buckets, second) = (Buckets::default(), Duration::from_secs(1));
        (0..9).for_each(|_| buckets.add("full", second, 5 * second, Duration::ZERO));
        (0..2 * BUCKETS_MAX).for_each(|key| buckets.add(key, second, 5 * second, Duration::ZERO));
        assert_eq!((buckets.empty_at.len(), buckets.emptiest_first.len()), (BUCKETS_MAX, BUCKETS_MAX));
        assert_eq!(buckets.level("full", second), 4 * second);
        buckets.add("later", second, second, 2 * second);
        assert_eq!(buckets.empty_at.len(), 2, "drained buckets are forgotten");
    }
}
