//! The figures of a run, with a column for each size.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use crate::Result;
use crate::figures::Distribution;
use crate::report::{Report, Sample, Timeline};

#[derive(Clone, Copy, PartialEq)]
enum Unit {
    Count,
    Seconds,
    Milliseconds,
    Microseconds,
    Megabytes,
    Percent,
}

impl Unit {
    fn symbol(self) -> &'static str {
        match self {
            Unit::Count => "",
            Unit::Seconds => "s",
            Unit::Milliseconds => "ms",
            Unit::Microseconds => "µs",
            Unit::Megabytes => "MB",
            Unit::Percent => "%",
        }
    }
}

pub struct Figure {
    value: f64,
    unit: Unit,
}

impl Figure {
    pub fn count(count: usize) -> Figure {
        Figure { value: count as f64, unit: Unit::Count }
    }

    pub fn seconds(value: f64) -> Figure {
        Figure { value, unit: Unit::Seconds }
    }

    pub fn time(time: Duration) -> Figure {
        Figure::seconds(time.as_secs_f64())
    }

    pub fn milliseconds(value: f64) -> Figure {
        Figure { value, unit: Unit::Milliseconds }
    }

    pub fn delay(delay: Duration) -> Figure {
        Figure::milliseconds(delay.as_secs_f64() * 1e3)
    }

    pub fn short_delay(delay: Duration) -> Figure {
        Figure { value: delay.as_secs_f64() * 1e6, unit: Unit::Microseconds }
    }

    pub fn ratio(time: Duration, base: Duration) -> Figure {
        Figure { value: 100.0 * time.div_duration_f64(base), unit: Unit::Percent }
    }

    pub fn bytes(bytes: u64) -> Figure {
        Figure { value: bytes as f64 / 1e6, unit: Unit::Megabytes }
    }

    pub fn kibibytes(kibibytes: u64) -> Figure {
        Figure::bytes(kibibytes * 1024)
    }
}

impl fmt::Display for Figure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let decimals = match self.unit {
            Unit::Seconds => 2,
            Unit::Megabytes => 1,
            _ => 0,
        };
        f.pad(format!("{:.decimals$} {}", self.value, self.unit.symbol()).trim_end())
    }
}

struct Row {
    what: String,
    unit: Unit,
    /// The values of all rounds, by the number of accounts.
    rounds: BTreeMap<usize, Vec<f64>>,
}

impl Row {
    /// A count is that of the highest round, because the median would hide a failure.
    fn figure(&self, accounts: usize) -> Option<Figure> {
        let rounds = Distribution::new(self.rounds.get(&accounts)?.iter().copied(), "");
        let value = if self.unit == Unit::Count { rounds.percentile(100.0) } else { rounds.median() };
        Some(Figure { value, unit: self.unit })
    }

    /// The figure of the largest site, divided by that of the smallest. The empty cluster is no site.
    fn ratio(&self) -> Option<f64> {
        let mut figures = self.rounds.range(1..).filter_map(|(accounts, _)| self.figure(*accounts));
        let smallest = figures.next()?.value;
        let largest = figures.next_back()?.value;
        (self.unit != Unit::Count && smallest > 0.0).then(|| largest / smallest)
    }
}

#[derive(Default)]
pub struct Table {
    /// The column that takes the next figures.
    accounts: usize,
    rows: Vec<Row>,
    /// Those of all rounds, by the number of accounts.
    timelines: BTreeMap<usize, Vec<Timeline>>,
    failures: Vec<String>,
}

impl Table {
    pub fn begin_column(&mut self, accounts: usize) {
        println!("== {accounts} accounts");
        self.accounts = accounts;
    }

    /// Adds the figure of one round, and prints it at once.
    pub fn add(&mut self, what: &str, figure: Figure) {
        println!("{what}: {figure}");
        let position = self.rows.iter().position(|row| row.what == what).unwrap_or(self.rows.len());
        if position == self.rows.len() {
            self.rows.push(Row { what: what.to_owned(), unit: figure.unit, rounds: BTreeMap::new() });
        }
        self.rows[position].rounds.entry(self.accounts).or_default().push(figure.value);
    }

    /// Adds a count that must be 0. Otherwise the run goes on, and fails at its end.
    pub fn add_faults(&mut self, what: &str, count: usize) {
        self.add(what, Figure::count(count));
        if count > 0 {
            self.failures.push(format!("{what}: {count}, with {} accounts", self.accounts));
        }
    }

    pub fn add_timeline(&mut self, samples: Vec<Sample>) {
        self.timelines.entry(self.accounts).or_default().push(Timeline { accounts: self.accounts, samples });
    }

    pub fn into_report(self) -> Report {
        let mut report = Report::default();
        for row in self.rows {
            let what = if row.unit == Unit::Count { row.what } else { format!("{}: {}", row.what, row.unit.symbol()) };
            for (accounts, rounds) in row.rounds {
                report.add(&what, format!("{accounts} accounts"), rounds);
            }
        }

        for rounds in self.timelines.into_values() {
            report.add_median_timeline(rounds);
        }
        report
    }

    pub fn verdict(&self) -> Result<()> {
        if self.failures.is_empty() { Ok(()) } else { Err(self.failures.join("; ").into()) }
    }

    pub fn print(&self) {
        let Some(width) = self.rows.iter().map(|row| row.what.len()).max() else { return };
        let sizes: BTreeSet<usize> = self.rows.iter().flat_map(|row| row.rounds.keys().copied()).collect();
        let print_line = |what: &str, cells: Vec<String>, ratio: &str| {
            let cells: Vec<String> = cells.iter().map(|cell| format!("{cell:>12}")).collect();
            let line = format!("{what:width$}{}{ratio:>8}", cells.concat());
            println!("{}", line.trim_end());
        };

        println!("\nThe median of the rounds; of counts, the highest.");
        let has_ratios = self.rows.iter().any(|row| row.ratio().is_some());
        print_line("accounts", sizes.iter().map(usize::to_string).collect(), if has_ratios { "ratio" } else { "" });

        for row in &self.rows {
            let cell = |accounts: &usize| row.figure(*accounts).map(|figure| figure.to_string()).unwrap_or_default();
            let ratio = row.ratio().map(|ratio| format!("{ratio:.1}")).unwrap_or_default();
            print_line(&row.what, sizes.iter().map(cell).collect(), &ratio);
        }
    }
}
