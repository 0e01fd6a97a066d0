//! The maximum of a value over a sliding window.

/// The most samples of a series. A script can change a limit without end.
const SAMPLES_MAX: usize = 64;

/// The samples that can still become the maximum, oldest first. Their values fall, and the last one is the present value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Series(Vec<Sample>);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Sample {
    value: i64,
    /// When the value was last in force.
    seen_ms: u64,
}

impl Series {
    pub fn of(value: i64, seen_ms: u64) -> Series {
        Series(vec![Sample { value, seen_ms }])
    }

    /// Values within `tolerance` count as the highest of them. Returns whether the value differs from the last one.
    pub fn note(&mut self, mut value: i64, tolerance: i64, now_ms: u64) -> bool {
        let has_changed = value.abs_diff(self.newest()) > tolerance.unsigned_abs();

        while let Some(last) = self.0.pop_if(|last| last.value <= value.saturating_add(tolerance)) {
            value = value.max(last.value);
        }
        self.0.push(Sample { value, seen_ms: now_ms });

        if self.0.len() > SAMPLES_MAX {
            self.merge_closest();
        }
        debug_assert!(self.0.is_sorted_by(|older, newer| older.value > newer.value && older.seen_ms <= newer.seen_ms));
        has_changed
    }

    /// The milder of two neighbours lasts as long as the other would have, so nothing is erased early.
    fn merge_closest(&mut self) {
        let former = &self.0[..self.0.len() - 1];
        let closest = (1..former.len()).min_by_key(|at| former[*at].seen_ms - former[at - 1].seen_ms).unwrap_or(1);
        self.0[closest - 1].seen_ms = self.0.remove(closest).seen_ms;
    }

    /// Drops the former values that have outlasted their lifetime.
    pub fn expire(&mut self, now_ms: u64, lifetime_ms: impl Fn(i64) -> u64) {
        let newest = self.newest();
        self.0.retain(|sample| sample.value == newest || now_ms - sample.seen_ms < lifetime_ms(sample.value));
    }

    /// Lowers the former values to `max`, but not below the present one.
    pub fn cap(&mut self, max: i64) {
        let max = max.max(self.newest());
        let capped = self.0.iter().rposition(|sample| sample.value >= max);
        if let Some(last) = capped {
            self.0.drain(..last);
            self.0[0].value = max;
        }
    }

    pub fn mildest(&self) -> i64 {
        self.0[0].value
    }

    pub fn newest(&self) -> i64 {
        self.0[self.0.len() - 1].value
    }

    pub fn last_seen_ms(&self) -> u64 {
        self.0[self.0.len() - 1].seen_ms
    }

    /// Each value with the time at which it was last in force, mildest first.
    pub fn samples(&self) -> impl Iterator<Item = (i64, u64)> {
        self.0.iter().map(|sample| (sample.value, sample.seen_ms))
    }

    /// The samples without the present one.
    pub fn former(&self) -> impl Iterator<Item = (i64, u64)> {
        self.samples().take(self.0.len() - 1)
    }
}
