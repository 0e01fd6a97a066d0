//! Whether a site can grow by adding nodes: clusters of several sizes play a day with the same load for each node.

use clap::{Args, value_parser};

use super::counters::METRICS;
use super::schedule::Schedule;
use super::server::{Candidate, SetUp};
use super::turns::Turn;
use super::{Day, play_on_new_servers, table};
use crate::Result;
use crate::cluster::Clusters;
use crate::columns::print_figures;

#[derive(Args)]
pub struct ScaleOut {
    /// The sizes of the clusters, separated by commas
    #[arg(long, value_delimiter = ',', value_name = "NUMBERS", default_value = "3,6,9", value_parser = value_parser!(u16).range(1..=9))]
    nodes: Vec<u16>,
    /// The people for each node
    #[arg(long, value_name = "NUMBER", default_value_t = 30, value_parser = value_parser!(u16).range(10..=1000))]
    people: u16,
    /// The messages a second for each node. Keep the machine's cores idle enough, because batching otherwise hides cost
    #[arg(long, value_name = "NUMBER", default_value_t = 3, value_parser = value_parser!(u16).range(1..=100))]
    rate: u16,
}

impl ScaleOut {
    pub async fn measure(&self, clusters: &Clusters, rounds: usize) -> Result<()> {
        let set_up = |nodes: &u16| SetUp { nodes: usize::from(*nodes), ..SetUp::default() };
        let candidates: Vec<Candidate> = self.nodes.iter().map(|nodes| Candidate::conclave(clusters, set_up(nodes))).collect();

        let mut results = Vec::new();
        for _ in 0..rounds {
            let mut round = Vec::new();
            for (alone, nodes) in candidates.chunks(1).zip(&self.nodes) {
                let day = Day { people: self.people * nodes, rate: self.rate * nodes, ..Day::default() };
                let schedule = Schedule::new(&day, &[day.period(0)]);
                round.extend(play_on_new_servers(alone, &schedule, 1).await?.into_iter().flatten());
            }
            results.push(round);
        }

        println!("For each node: {} people, and {} messages a second. Medians of {rounds} rounds.", self.people, self.rate);
        table::print_names(&candidates);
        print(&results);
        Ok(())
    }
}

fn print(rounds: &[Vec<Turn>]) {
    let row = |what: &str, figure: &dyn Fn(&Turn) -> f64| print_figures(what, &table::figures(rounds, figure));
    let nodes = |turn: &Turn| turn.cost.nodes.len() as f64;
    let mean_cpu = |turn: &Turn| turn.cost.nodes.iter().sum::<f64>() / nodes(turn);
    let seconds = f64::from(Day::default().seconds);

    row("CPU time of a node: ms a second", &|turn| mean_cpu(turn) * 1e3 / seconds);
    row("    the busiest node to the mean", &|turn| turn.cost.busiest_node() / mean_cpu(turn));
    row("memory of a node: MB", &|turn| turn.cost.resident_megabytes / nodes(turn));
    row("median latency: ms", &|turn| turn.window.latencies().median());
    row("machine busy, clients included: %", &|turn| turn.cost.machine_busy_percent);

    for (name, label) in METRICS {
        row(label, &|turn| turn.cost.counters.metric(name) / turn.window.messages());
    }
    row("    peer packets, heartbeats included", &|turn| turn.cost.counters.peer_packets() / turn.window.messages());
}
