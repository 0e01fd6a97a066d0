//! One of three distant nodes has thousands of resumable sessions, and crashes or stops.

mod case;
mod device;
mod relay;

use std::fmt;
use std::time::Duration;

use clap::{Args, ValueEnum, value_parser};

use crate::Result;
use crate::cluster::Clusters;
use crate::processes::require_connections;
use case::{Case, Outcome};

/// The default of `connections_max`: a node takes no more clients.
const SESSIONS_MAX: i64 = 20_000;

/// The longest round trip between nodes that Conclave supports.
const ROUND_TRIP_MS_MAX: u64 = 400;

const HEADINGS: [&str; 8] = ["sessions", "round trip", "fault", "survived", "exited", "last held", "last back", "CPU"];

#[derive(Args)]
pub struct Sessions {
    /// The sessions of the node, separated by commas. Ten share an account and a room
    #[arg(long, value_delimiter = ',', value_name = "NUMBERS", default_value = "10000")]
    #[arg(value_parser = value_parser!(u32).range(1..=SESSIONS_MAX))]
    sessions: Vec<u32>,
    /// The round trips between the nodes in milliseconds, separated by commas
    #[arg(long, value_delimiter = ',', value_name = "NUMBERS", default_value = "2,200")]
    #[arg(value_parser = value_parser!(u64).range(0..=ROUND_TRIP_MS_MAX))]
    round_trips: Vec<u64>,
    /// How the node goes down, separated by commas
    #[arg(long, value_delimiter = ',', value_name = "FAULTS", default_value = "crash,stop")]
    faults: Vec<Fault>,
    /// The clients reconnect at once, instead of waiting until the other nodes hold all sessions
    #[arg(long)]
    at_once: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Fault {
    /// SIGKILL
    Crash,
    /// SIGTERM
    Stop,
    /// SIGKILL and a restart; 5 s after that signal, SIGKILL for the node's standby
    Twice,
    /// The same, but the standby dies as soon as the restarted node passes /readyz
    WhenReady,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Fault::Crash => "crash",
            Fault::Stop => "stop",
            Fault::Twice => "twice",
            Fault::WhenReady => "when-ready",
        })
    }
}

impl Sessions {
    pub async fn measure(self, clusters: &Clusters) -> Result<()> {
        let most = self.sessions.iter().copied().max().unwrap_or_default();
        require_connections(most as usize)?;

        let habit = if self.at_once { "reconnect at once" } else { "stay away until the other nodes hold their sessions" };
        println!("The clients {habit}.");
        println!("A session is held once it has a holder and a standby again.");
        println!("Times count from the first signal. CPU is that of all nodes, until the last client is back.");
        print_cells(&HEADINGS);

        let mut lost = 0;
        for case in self.cases() {
            let outcome = case.measure(clusters).await?;
            print_row(case, &outcome);
            lost += case.sessions - outcome.survived;
        }

        if lost > 0 {
            return Err(format!("{lost} sessions did not survive").into());
        }
        Ok(())
    }

    fn cases(&self) -> Vec<Case> {
        let mut cases = Vec::new();
        for &sessions in &self.sessions {
            for &millis in &self.round_trips {
                let round_trip = Duration::from_millis(millis);
                for &fault in &self.faults {
                    cases.push(Case { sessions: sessions as usize, round_trip, fault, is_at_once: self.at_once });
                }
            }
        }
        cases
    }
}

/// Prints the figures of a case, and below them what went wrong.
fn print_row(case: Case, outcome: &Outcome) {
    let exited = (case.fault == Fault::Stop).then_some(outcome.exited);
    print_cells(&[
        case.sessions.to_string(),
        format!("{} ms", case.round_trip.as_millis()),
        case.fault.to_string(),
        outcome.survived.to_string(),
        seconds(exited),
        seconds(outcome.held.map(|held| held.after)),
        seconds(outcome.back),
        format!("{:.1} s", outcome.cpu_seconds),
    ]);

    if let Some(second_crash) = outcome.second_crash {
        println!("    the standby was killed after {}", seconds(Some(second_crash)));
    }
    if let Some(held) = outcome.held.filter(|held| held.sessions < case.sessions) {
        println!("    the other nodes held only {} sessions", held.sessions);
    }
    if outcome.retries > 0 {
        println!("    {} attempts to reconnect failed, and were repeated", outcome.retries);
    }
    for same in outcome.losses.chunk_by(|one, next| one.kind == next.kind) {
        println!("    {} {}, such as {}", same.len(), same[0].kind, same[0].detail);
    }
}

fn print_cells(cells: &[impl fmt::Display]) {
    let padded: Vec<String> = cells.iter().map(|cell| format!("{cell:>10}")).collect();
    println!("{}", padded.join("  "));
}

fn seconds(time: Option<Duration>) -> String {
    time.map_or_else(|| "-".to_owned(), |time| format!("{:.1} s", time.as_secs_f64()))
}
