//! A lock-free histogram of durations.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use prometheus_client::encoding::{EncodeMetric, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;

/// The buckets' upper bounds in microseconds. They cover both a local commit (under a millisecond) and a failover (a second or
/// two).
const BOUNDS_MICROS: [u64; 16] = [
    250, 500, 1_000, 2_000, 4_000, 8_000, 15_000, 30_000, 60_000, 120_000, 250_000, 500_000, 1_000_000, 2_000_000, 5_000_000,
    10_000_000,
];

/// Counts durations. Cheap to clone; all clones share their counts.
#[derive(Clone, Default, Debug)]
pub struct Histogram(Arc<Counts>);

/// A histogram's counters. Each of `BOUNDS_MICROS` has a bucket, and one more bucket counts all longer durations.
#[derive(Default, Debug)]
struct Counts {
    buckets: [AtomicU64; BOUNDS_MICROS.len() + 1],
    micros: AtomicU64,
}

/// The totals of a histogram at one moment.
#[derive(Default)]
pub struct Totals {
    count: u64,
    micros: u64,
}

impl Histogram {
    /// The mean of the durations since `totals`, which it then brings up to date. Zero if there were none.
    pub fn take_mean(&self, totals: &mut Totals) -> Duration {
        let count = self.0.buckets.iter().map(|bucket| bucket.load(Ordering::Relaxed)).sum();
        let micros = self.0.micros.load(Ordering::Relaxed);
        let before = std::mem::replace(totals, Totals { count, micros });
        Duration::from_micros((micros - before.micros).checked_div(count - before.count).unwrap_or(0))
    }

    pub fn sum_micros(&self) -> u64 {
        self.0.micros.load(Ordering::Relaxed)
    }

    pub fn observe(&self, took: Duration) {
        // The cast is safe: 64 bits of microseconds cover more than 500,000 years.
        let micros = took.as_micros() as u64;
        let bucket = BOUNDS_MICROS.partition_point(|bound| *bound < micros);
        self.0.buckets[bucket].fetch_add(1, Ordering::Relaxed);
        self.0.micros.fetch_add(micros, Ordering::Relaxed);
    }
}

impl EncodeMetric for Histogram {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        let bounds = BOUNDS_MICROS.iter().map(|micros| seconds(*micros)).chain([f64::INFINITY]);
        let counts = self.0.buckets.iter().map(|bucket| bucket.load(Ordering::Relaxed));
        let buckets: Vec<(f64, u64)> = bounds.zip(counts).collect();
        let sum = seconds(self.0.micros.load(Ordering::Relaxed));
        // Derive the count from the buckets, so that the two agree even if a duration is observed concurrently.
        let count = buckets.iter().map(|(_, count)| count).sum();
        encoder.encode_histogram::<NoLabelSet>(sum, count, &buckets, None)
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Histogram
    }
}

fn seconds(micros: u64) -> f64 {
    micros as f64 / 1e6
}
