//! A working day: the same seeded schedule on Conclave, ejabberd and Prosody, which take turns.
//!
//! By default each turn has a new server. ejabberd's default archive gets slower as it grows, so later rounds would otherwise
//! favour Conclave.

mod churn;
mod clock;
mod counters;
mod device;
mod disk_probe;
mod highest_rate;
mod inbox;
mod scale_out;
mod schedule;
mod server;
mod session;
mod session_cost;
mod stanzas;
mod stream;
mod table;
mod tally;
mod turns;
mod visitor;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum, value_parser};

use crate::Result;
use crate::cluster::Clusters;
use crate::columns::Column;
use crate::processes::require_connections;
use crate::report::Report;
pub use churn::Churn;
pub use scale_out::ScaleOut;
use schedule::{Period, Schedule};
use server::{Candidate, SetUp};
pub use session_cost::SessionCost;
pub use table::CPU_ROW;
use turns::Turn;

/// In messages per second. The clients share one thread, which cannot play more.
const RATE_MAX: u16 = 1000;

#[derive(Args)]
pub struct Day {
    /// The number of people. Each has a desktop and a phone
    #[arg(long, value_name = "NUMBER", default_value_t = Day::default().people, value_parser = value_parser!(u16).range(10..))]
    people: u16,
    /// The number of rooms, each with three to nine members [default: half of --people]
    #[arg(long, value_name = "NUMBER", value_parser = value_parser!(u16).range(1..))]
    rooms: Option<u16>,
    /// Messages with a body per second, from all people together. All other traffic is in proportion
    #[arg(long, value_name = "NUMBER", default_value_t = Day::default().rate)]
    #[arg(value_parser = value_parser!(u16).range(1..=i64::from(RATE_MAX)))]
    rate: u16,
    /// The length of the measured window
    #[arg(long, value_name = "NUMBER", default_value_t = Day::default().seconds, value_parser = value_parser!(u16).range(1..))]
    seconds: u16,
    /// How long the day runs before the window. With less than the default, the window includes the checkpoint of the set-up
    #[arg(long, value_name = "SECONDS", default_value_t = Day::default().warm_up)]
    warm_up: u16,
    /// The seed of the schedule
    #[arg(long, value_name = "NUMBER", default_value_t = Day::default().seed)]
    seed: u64,
    /// Only these servers, separated by commas [default: all]
    #[arg(long, value_delimiter = ',', value_name = "SERVERS")]
    servers: Vec<ServerKind>,
    /// Also measure this other build of Conclave, on the same numbers of nodes. Can be given several times
    #[arg(long, value_name = "FILE")]
    against: Vec<PathBuf>,
    /// Set each server up only once, and pause its day during the others' turns. Meant for builds of Conclave: ejabberd gets
    /// slower as its archive grows
    #[arg(long)]
    reuse: bool,
    /// Find the highest rate at which 99% of the deliveries take at most 250 ms. Starts at --rate, and adds a tenth every 5 s
    #[arg(long, conflicts_with_all = ["reuse", "seconds"])]
    highest_rate: bool,
    /// Kill one of three nodes in the middle of the warm-up. Its clients resume at the others
    #[arg(long, conflicts_with = "highest_rate")]
    kill: bool,
    /// Move the started nodes of Conclave into these cgroups, for example to cap their memory: three directories, separated by commas
    #[arg(long, value_delimiter = ',', value_name = "DIRECTORIES", conflicts_with = "reuse")]
    cgroups: Vec<PathBuf>,
}

#[derive(Clone, Copy, ValueEnum)]
enum ServerKind {
    /// Conclave on one node
    Conclave,
    /// Conclave on three nodes
    Conclave3,
    /// Debian's ejabberd, with archives of accounts and rooms in its default storage
    Ejabberd,
    /// Debian's Prosody, likewise
    Prosody,
}

impl Default for Day {
    fn default() -> Day {
        Day {
            people: 200,
            rooms: None,
            rate: 20,
            seconds: 30,
            warm_up: 11,
            seed: 1,
            servers: Vec::new(),
            against: Vec::new(),
            reuse: false,
            highest_rate: false,
            kill: false,
            cgroups: Vec::new(),
        }
    }
}

impl Day {
    pub async fn measure(&self, clusters: &Clusters, rounds: usize) -> Result<Report> {
        let Day { people, rate, seconds, .. } = *self;
        let others = self.other_builds(clusters)?;
        let candidates = self.candidates(clusters, &others);
        let servers_at_once = if self.reuse { candidates.len() } else { 1 };
        require_connections(2 * usize::from(people) * servers_at_once)?;

        if self.highest_rate {
            highest_rate::measure(self, &candidates, rounds).await?;
            return Ok(Report::default());
        }

        let periods: Vec<Period> = (0..).map(|number| self.period(number)).take(if self.reuse { rounds } else { 1 }).collect();
        let schedule = Schedule::new(self, &periods);
        let turns = if self.reuse {
            turns::play(&candidates, &schedule).await?
        } else {
            play_on_new_servers(&candidates, &schedule, rounds).await?
        };

        println!("A working day: {people} people with two devices, {} rooms, {rate} messages a second.", schedule.rooms.len());
        println!("Figures are of a window of {seconds} s, and medians of {rounds} rounds.");
        table::print(&candidates, &turns);
        Ok(table::report(&candidates, &turns, seconds))
    }

    fn other_builds(&self, clusters: &Clusters) -> Result<Vec<Clusters>> {
        self.against.iter().map(|program| Clusters::new(Some(program.clone()), clusters.log.clone())).collect()
    }

    fn period(&self, number: u32) -> Period {
        let warm_up = Duration::from_secs(self.warm_up.into());
        let length = warm_up + Duration::from_secs(self.seconds.into());
        let start = length * number;
        Period { rate: self.rate, start, window_start: start + warm_up, end: start + length }
    }

    /// In the order of the turns. Builds on the same number of nodes follow each other, because the machine's speed changes.
    fn candidates<'a>(&'a self, ours: &'a Clusters, others: &'a [Clusters]) -> Vec<Candidate<'a>> {
        let kinds = if self.servers.is_empty() { ServerKind::value_variants() } else { &self.servers };
        let mut candidates = Vec::new();
        for kind in kinds {
            let (column, column_of_others) = match kind {
                ServerKind::Conclave => (Column::Conclave, Some(Column::Other)),
                ServerKind::Conclave3 => (Column::Conclave3, Some(Column::Other3)),
                ServerKind::Ejabberd => (Column::EjabberdMam, None),
                ServerKind::Prosody => (Column::ProsodyMam, None),
            };
            let nodes = if column == Column::Conclave3 { 3 } else { 1 };
            let set_up = SetUp { nodes, settings: &[], cgroups: &self.cgroups, loses_node: self.kill && nodes > 1 };
            candidates.push(Candidate { name: column.to_string(), column, clusters: ours, set_up });

            let Some(column) = column_of_others else { continue };
            for clusters in others {
                let name = match clusters.program.file_name().filter(|_| others.len() > 1) {
                    Some(file) if column == Column::Other3 => format!("{} x3", file.display()),
                    Some(file) => file.display().to_string(),
                    None => column.to_string(),
                };
                candidates.push(Candidate { name, column, clusters, set_up });
            }
        }
        candidates
    }
}

/// Returns the turns of each round.
async fn play_on_new_servers(candidates: &[Candidate<'_>], schedule: &Schedule, rounds: usize) -> Result<Vec<Vec<Turn>>> {
    let mut results = Vec::new();
    for _ in 0..rounds {
        let mut round = Vec::new();
        for alone in candidates.chunks(1) {
            round.extend(turns::play(alone, schedule).await?.into_iter().flatten());
        }
        results.push(round);
    }
    Ok(results)
}
