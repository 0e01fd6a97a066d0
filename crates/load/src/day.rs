//! A working day: the same seeded schedule on Conclave and on ejabberd, which take turns.
//!
//! Each turn has a new server. ejabberd's default archive gets slower as it grows, so later rounds would otherwise favour Conclave.

mod device;
mod inbox;
mod schedule;
mod server;
mod session;
mod stanzas;
mod stream;
mod tally;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum, value_parser};
use futures_util::stream::{FuturesUnordered, iter};
use futures_util::{StreamExt as _, TryStreamExt as _};
use tokio::time::{Instant, sleep_until};

use crate::Result;
use crate::accounts::CLIENTS_AT_ONCE;
use crate::cluster::Clusters;
use crate::columns::{Column, print_figures, print_heading, tell};
use crate::processes::{MachineTicks, require_connections};
use device::Device;
use schedule::Schedule;
use server::Server;
use tally::{Event, Tally};

#[derive(Args)]
pub struct Day {
    /// The number of people. Each has a desktop and a phone, and they share half as many rooms
    #[arg(long, value_name = "NUMBER", default_value_t = Day::default().people, value_parser = value_parser!(u16).range(10..))]
    people: u16,
    /// Messages with a body per second, from all people together. All other traffic is in proportion
    #[arg(long, value_name = "NUMBER", default_value_t = Day::default().rate, value_parser = value_parser!(u16).range(1..=1000))]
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
    /// Also measure this other build of Conclave, on the same numbers of nodes
    #[arg(long, value_name = "FILE")]
    against: Option<PathBuf>,
}

#[derive(Clone, Copy, ValueEnum)]
enum ServerKind {
    /// Conclave on one node
    Conclave,
    /// Conclave on three nodes
    Conclave3,
    /// Debian's ejabberd, with archives of accounts and rooms in its default storage
    Ejabberd,
}

/// What one server did in one round.
struct Turn {
    cost: Cost,
    tally: Tally,
}

struct Cost {
    /// The CPU time of each node, in seconds.
    nodes: Vec<f64>,
    machine_busy_percent: f64,
}

impl Default for Day {
    fn default() -> Day {
        Day { people: 200, rate: 20, seconds: 30, warm_up: 11, seed: 1, servers: Vec::new(), against: None }
    }
}

impl Day {
    pub async fn measure(&self, clusters: &Clusters, rounds: usize) -> Result<()> {
        let schedule = Schedule::new(self);
        require_connections(schedule.devices.len())?;
        let columns = self.columns();
        let other = clusters.of_other(self.against.clone())?;
        let other = other.as_ref().unwrap_or(clusters);

        let mut results = Vec::new();
        for _ in 0..rounds {
            let mut turns = Vec::new();
            for &column in &columns {
                let server = match column {
                    Column::Conclave => Server::conclave(clusters, 1).await?,
                    Column::Conclave3 => Server::conclave(clusters, 3).await?,
                    Column::Other => Server::conclave(other, 1).await?,
                    Column::Other3 => Server::conclave(other, 3).await?,
                    _ => Server::ejabberd().await?,
                };
                let turn = play(column, &server, &schedule).await;
                server.kill();
                turns.push(turn.map_err(|error| format!("{column}: {error}"))?);
            }
            results.push(turns);
        }

        let Day { people, rate, seconds, .. } = self;
        println!("A working day: {people} people with two devices, {} rooms, {rate} messages a second.", schedule.rooms.len());
        println!("Figures are of a window of {seconds} s, and medians of {rounds} rounds.");
        print_table(&columns, &results);
        Ok(())
    }

    /// In the order of the turns. The two builds of a pair follow each other, because the machine's speed changes.
    fn columns(&self) -> Vec<Column> {
        let kinds = if self.servers.is_empty() { ServerKind::value_variants() } else { &self.servers };
        let columns = kinds.iter().flat_map(|kind| match kind {
            ServerKind::Conclave => [Some(Column::Conclave), self.against.is_some().then_some(Column::Other)],
            ServerKind::Conclave3 => [Some(Column::Conclave3), self.against.is_some().then_some(Column::Other3)],
            ServerKind::Ejabberd => [Some(Column::EjabberdMam), None],
        });
        columns.flatten().collect()
    }
}

async fn play(column: Column, server: &Server, schedule: &Schedule) -> Result<Turn> {
    server.fill(schedule).await?;
    let tally = Tally::default();
    let logins = iter(&schedule.devices).map(|plan| Device::new(plan, schedule, server, &tally));
    let mut devices: Vec<Device> = logins.buffer_unordered(CLIENTS_AT_ONCE).try_collect().await?;

    let began = Instant::now();
    let playing: FuturesUnordered<_> = devices.iter_mut().map(|device| device.play(began)).collect();
    let window = async {
        sleep_until(began + schedule.warm_up).await;
        eprintln!("load: the measured window begins: {column}, pids {}", server.processes());
        measure_window(server, &tally, schedule.window).await
    };
    let ((), cost) = tokio::try_join!(playing.try_collect(), window)?;

    drop(devices);
    Ok(Turn { cost, tally })
}

async fn measure_window(server: &Server, tally: &Tally, length: Duration) -> Result<Cost> {
    let end = Instant::now() + length;
    let machine = MachineTicks::now()?;
    let before = server.seconds_by_node()?;

    tally.is_measuring.set(true);
    sleep_until(end).await;
    tally.is_measuring.set(false);

    let nodes = server.seconds_by_node()?.iter().zip(before).map(|(after, before)| after - before).collect();
    Ok(Cost { nodes, machine_busy_percent: machine.busy_percent_since()? })
}

fn print_table(columns: &[Column], rounds: &[Vec<Turn>]) {
    let row = |figure: &dyn Fn(&Turn) -> f64| -> Vec<Vec<f64>> {
        rounds.iter().map(|turns| turns.iter().map(figure).collect()).collect()
    };

    print_heading(columns);
    tell(columns, "CPU time of all nodes: s", &row(&|turn| turn.cost.nodes.iter().sum()));
    tell(columns, "CPU time of the busiest node: s", &row(&|turn| turn.cost.nodes.iter().copied().fold(0.0, f64::max)));
    print_figures("delivery to a connected device, median: ms", &row(&|turn| turn.tally.latencies().median()));
    print_figures("    99th percentile: ms", &row(&|turn| turn.tally.latencies().percentile(99.0)));
    print_figures("clients behind the schedule, 99th percentile: ms", &row(&|turn| turn.tally.lags().percentile(99.0)));
    print_figures("machine busy, clients included: %", &row(&|turn| turn.cost.machine_busy_percent));

    for (event, label) in Event::LABELS {
        print_figures(label, &row(&|turn| f64::from(turn.tally.total(event))));
    }
}
