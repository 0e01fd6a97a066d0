//! The results of a day, with a column for each server.

use super::counters::METRICS;
use super::server::Candidate;
use super::tally::Event;
use super::turns::Turn;
use crate::columns::{print_figures, print_heading};
use crate::figures::Distribution;
use crate::report::Report;

pub const CPU_ROW: &str = "CPU time of all nodes: % of a core";

/// The main figures of windows of `seconds`.
pub fn report(candidates: &[Candidate], rounds: &[Vec<Turn>], seconds: u16) -> Report {
    let names: Vec<&String> = candidates.iter().map(|candidate| &candidate.name).collect();
    let mut report = Report::default();
    let mut add = |what, figure: &dyn Fn(&Turn) -> f64| report.add_row(what, &names, &figures(rounds, figure));

    add(CPU_ROW, &|turn| 100.0 * turn.cost.nodes.iter().sum::<f64>() / f64::from(seconds));
    add("latency, median: ms", &|turn| turn.window.latencies().median());
    add("latency, 99th percentile: ms", &|turn| turn.window.latencies().percentile(99.0));
    add("memory of all nodes: MB", &|turn| turn.cost.resident_megabytes);
    report
}

pub fn figures(rounds: &[Vec<Turn>], figure: &dyn Fn(&Turn) -> f64) -> Vec<Vec<f64>> {
    rounds.iter().map(|turns| turns.iter().map(figure).collect()).collect()
}

pub fn print(candidates: &[Candidate], rounds: &[Vec<Turn>]) {
    let row = |figure: &dyn Fn(&Turn) -> f64| figures(rounds, figure);
    let busiest = row(&|turn| turn.cost.busiest_node());

    print_names(candidates);
    print_with_ratios(candidates, "CPU time of all nodes: s", &row(&|turn| turn.cost.nodes.iter().sum()));
    print_with_ratios(candidates, "CPU time of the busiest node: s", &busiest);
    print_figures("delivery to a connected device, median: ms", &row(&|turn| turn.window.latencies().median()));
    print_figures("    99th percentile: ms", &row(&|turn| turn.window.latencies().percentile(99.0)));
    print_figures("    longest sync of the benchmark itself: ms", &row(&|turn| turn.cost.longest_sync.as_secs_f64() * 1e3));
    print_figures("clients behind the schedule, 99th percentile: ms", &row(&|turn| turn.window.lags().percentile(99.0)));
    print_figures("memory of all nodes: MB", &row(&|turn| turn.cost.resident_megabytes));
    print_figures("    the highest peak of a node", &row(&|turn| turn.cost.peak_megabytes));
    print_figures("machine busy, clients included: %", &row(&|turn| turn.cost.machine_busy_percent));

    for (name, label) in METRICS {
        print_figures(label, &row(&|turn| turn.cost.counters.metric(name) / turn.window.messages()));
    }
    let packets = row(&|turn| turn.cost.counters.peer_packets() / turn.window.messages());
    print_figures("    peer packets, heartbeats included", &packets);
    print_figures("    wake-ups of threads", &row(&|turn| turn.cost.counters.wake_ups() / turn.window.messages()));

    for (event, label) in Event::LABELS {
        print_figures(label, &row(&|turn| turn.window.total(event)));
    }
}

pub fn print_names(candidates: &[Candidate]) {
    print_heading(&candidates.iter().map(|candidate| &candidate.name).collect::<Vec<_>>());
}

/// Shows the ratio of each round beside the median, so that the reader sees whether a difference exceeds the noise.
pub fn print_with_ratios(candidates: &[Candidate], what: &str, rounds: &[Vec<f64>]) {
    print_figures(what, rounds);

    for (above, one) in candidates.iter().enumerate() {
        for (below, other) in candidates.iter().enumerate().filter(|(_, other)| one.column.is_compared_to(other.column)) {
            let ratios = rounds.iter().map(|round| round[above] / round[below]);
            let median = Distribution::new(ratios.clone(), "").median();
            let each: Vec<String> = ratios.map(|ratio| format!("{ratio:.3}")).collect();
            println!("    {} / {} {median:.3} (rounds: {})", one.name, other.name, each.join(", "));
        }
    }
}
