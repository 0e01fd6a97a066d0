//! Many values, printed as one line.

use std::fmt;

/// Values in ascending order, and their unit.
pub struct Distribution {
    values: Vec<f64>,
    unit: &'static str,
}

impl Distribution {
    /// `values` may be empty.
    pub fn new(values: impl IntoIterator<Item = f64>, unit: &'static str) -> Distribution {
        let mut values: Vec<f64> = values.into_iter().collect();
        values.sort_by(f64::total_cmp);
        Distribution { values, unit }
    }

    /// The smallest value that is at least as large as this percentage of all values. NaN if there are no values.
    pub fn percentile(&self, percent: f64) -> f64 {
        let rank = (self.values.len() as f64 * percent / 100.0).ceil() as usize;
        self.values.get(rank.max(1) - 1).copied().unwrap_or(f64::NAN)
    }

    pub fn lowest(&self) -> f64 {
        self.percentile(0.0)
    }

    pub fn median(&self) -> f64 {
        self.percentile(50.0)
    }
}

impl fmt::Display for Distribution {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (count, unit) = (self.values.len(), self.unit);
        let [lowest, p50, p99, highest] = [0.0, 50.0, 99.0, 100.0].map(|percent| self.percentile(percent));
        write!(f, "lowest {lowest:.2}, median {p50:.2}, p99 {p99:.2}, highest {highest:.2} {unit} of {count}")
    }
}
