//! What a benchmark has measured, as values that can be saved and drawn.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::figures::Distribution;

#[derive(Default, Serialize, Deserialize)]
pub struct Report {
    pub measurements: Vec<Measurement>,
    pub timelines: Vec<Timeline>,
}

/// One figure of one server or site.
#[derive(Serialize, Deserialize)]
pub struct Measurement {
    /// Includes the unit.
    pub what: String,
    pub subject: String,
    rounds: Vec<f64>,
}

/// The messages around one kill.
#[derive(Serialize, Deserialize)]
pub struct Timeline {
    pub accounts: usize,
    pub samples: Vec<Sample>,
}

#[derive(Serialize, Deserialize)]
pub struct Sample {
    /// Counted from the kill.
    pub sent_ms: i32,
    pub latency_us: u32,
}

impl Report {
    /// Skips NaN, which stands for a figure that the subject does not have.
    pub fn add(&mut self, what: &str, subject: impl fmt::Display, rounds: impl IntoIterator<Item = f64>) {
        let rounds: Vec<f64> = rounds.into_iter().filter(|value| value.is_finite()).collect();
        if !rounds.is_empty() {
            self.measurements.push(Measurement { what: what.to_owned(), subject: subject.to_string(), rounds });
        }
    }

    /// Each round has its values in the order of `subjects`. It may lack the last ones.
    pub fn add_row(&mut self, what: &str, subjects: &[impl fmt::Display], rounds: &[Vec<f64>]) {
        for (column, subject) in subjects.iter().enumerate() {
            self.add(what, subject, rounds.iter().filter_map(|round| round.get(column).copied()));
        }
    }

    /// Keeps one of the rounds of a site: the median by the longest latency.
    pub fn add_median_timeline(&mut self, mut rounds: Vec<Timeline>) {
        rounds.sort_by_key(Timeline::longest_us);
        rounds.truncate(rounds.len().div_ceil(2));
        self.timelines.extend(rounds.pop());
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for row in self.measurements.chunk_by(|one, next| one.what == next.what) {
            writeln!(f, "{}", row[0].what)?;

            for measurement in row {
                write!(f, "    {:16}{:12.2}", measurement.subject, measurement.median())?;
                if measurement.rounds.len() > 1 {
                    write!(f, ", the median of {:.2?}", measurement.rounds)?;
                }
                writeln!(f)?;
            }
        }
        Ok(())
    }
}

impl Measurement {
    pub fn median(&self) -> f64 {
        Distribution::new(self.rounds.iter().copied(), "").median()
    }
}

impl Timeline {
    pub fn longest_us(&self) -> u32 {
        self.samples.iter().map(|sample| sample.latency_us).max().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_with_missing_figures_survives_json() {
        let mut report = Report::default();
        let rounds = [9.0, 1.0, 2.0].map(|value| vec![f64::NAN, value]);
        report.add_row("syncs", &["ejabberd", "Conclave", "etcd"], &rounds);

        let read: Report = serde_json::from_str(&serde_json::to_string(&report).unwrap()).unwrap();
        let medians: Vec<_> = read.measurements.iter().map(|one| (one.subject.as_str(), one.median())).collect();
        assert_eq!(medians, [("Conclave", 2.0)]);
    }

    #[test]
    fn the_timeline_is_that_of_the_median_round() {
        let round = |latency_us| Timeline { accounts: 0, samples: vec![Sample { sent_ms: 0, latency_us }] };
        let mut report = Report::default();
        report.add_median_timeline([20, 90, 10].map(round).into());

        assert_eq!(Vec::from_iter(report.timelines.iter().map(Timeline::longest_us)), [20]);
    }
}
