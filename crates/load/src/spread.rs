//! Whether work divides among nodes. One machine cannot show more throughput, but it can show less work for each node: clusters
//! of several sizes run side by side, and take turns under the same load.

use std::time::Duration;

use clap::{Args, ValueEnum, value_parser};
use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep};

use crate::Result;
use crate::cluster::{Clusters, MeasuredCluster, QUIET};
use crate::crowd::Crowd;
use crate::figures::Distribution;
use crate::processes::{MachineTicks, require_connections};

/// The heading of each column, and its metric. The first is the CPU time.
const COUNTERS: [(&str, &str); 5] = [
    ("CPU ms", "process_cpu_seconds_total"),
    ("entries", "conclave_log_entries_total"),
    ("frames out", "conclave_frames_sent_total"),
    ("frames in", "conclave_frames_received_total"),
    ("deliveries", "conclave_deliveries_total"),
];

/// For each node, the growth of the [`COUNTERS`] in a second.
type Rates = Vec<[f64; COUNTERS.len()]>;

#[derive(Args)]
pub struct Spread {
    /// The kinds of rooms, separated by commas. Each gets new clusters
    #[arg(long, value_delimiter = ',', value_name = "KINDS", default_value = "small,large,one")]
    rooms: Vec<Rooms>,
    /// The sizes of the clusters, separated by commas. Ratios are to the first
    #[arg(long, value_delimiter = ',', value_name = "NUMBERS", default_value = "3,5,9", value_parser = value_parser!(u8).range(1..=9))]
    nodes: Vec<u8>,
    /// The length of a turn. A multiple of 10 gives each turn the same number of checkpoints
    #[arg(long, value_name = "NUMBER", default_value_t = 30, value_parser = value_parser!(u32).range(1..=600))]
    seconds: u32,
    /// The messages a second, in all rooms together
    #[arg(long, value_name = "NUMBER", default_value_t = 200, value_parser = value_parser!(u32).range(1..=10_000))]
    rate: u32,
    /// Discard a round if the machine's cores were busier than this in a turn, because batching then hides cost
    #[arg(long, value_name = "PERCENT", default_value_t = 70, value_parser = value_parser!(u8).range(1..=100))]
    busy_max: u8,
}

#[derive(Clone, Copy, ValueEnum)]
enum Rooms {
    /// 360 rooms of 5
    Small,
    /// 48 rooms of 100
    Large,
    /// One room of 100, whose home gets no relief
    One,
}

impl Spread {
    pub async fn measure(self, clusters: &Clusters, rounds: usize) -> Result<()> {
        let mut has_figures = true;
        for kind in &self.rooms {
            let (rooms, occupants) = match kind {
                Rooms::Small => (360, 5),
                Rooms::Large => (48, 100),
                Rooms::One => (1, 100),
            };
            require_connections(rooms * occupants * self.nodes.len())?;
            println!(
                "rooms: {rooms} of {occupants} occupants, {} messages a second; all figures are less those of the idle node",
                self.rate
            );
            let mut sides = Vec::new();
            for nodes in &self.nodes {
                let (cluster, mut crowd) = (clusters.start(usize::from(*nodes)).await?, Crowd::default());
                crowd.grow_to(&cluster.doors(), rooms * occupants).await?;
                crowd.enter("spread", rooms, occupants).await?;
                cluster.await_calm().await?;
                sides.push((cluster, crowd));
            }
            let kept = self.take_turns(&mut sides, rounds).await?;
            has_figures &= !kept.is_empty();
            for (side, (cluster, _)) in sides.into_iter().enumerate() {
                if !kept.is_empty() {
                    tell(&cluster, side, &kept).await?;
                }
                cluster.kill();
            }
        }
        if has_figures { Ok(()) } else { Err("all rounds of a kind were discarded; stop other programs, or lower --rate".into()) }
    }

    /// Returns the rounds that count, each with the rates of all clusters.
    async fn take_turns(&self, sides: &mut [(MeasuredCluster, Crowd)], rounds: usize) -> Result<Vec<Vec<Rates>>> {
        sleep(QUIET).await;
        let rest = async || {
            sleep(Duration::from_secs(self.seconds.into())).await;
            Ok(0)
        };
        let idle = try_join_all(sides.iter().map(|(cluster, _)| self.rates(cluster, rest(), &[]))).await?;
        let (messages, every, mut kept) = ((self.seconds * self.rate) as usize, Duration::from_secs(1) / self.rate, Vec::new());
        for number in 1..=rounds {
            let (mut round, mut is_valid) = (Vec::new(), true);
            for ((cluster, crowd), idle) in sides.iter_mut().zip(&idle) {
                let (placement, ticks) = (cluster.placement().await?, MachineTicks::now()?);
                let rates = self.rates(cluster, crowd.say(messages, every), idle).await?;
                let busy = ticks.busy_percent_since()?;
                let flaw = match cluster.placement().await? == placement {
                    false => "; round discarded: a shard moved",
                    true if busy > f64::from(self.busy_max) => "; round discarded: too busy",
                    true => "",
                };
                let (nodes, busiest, sum) = (rates.len(), busiest(&rates), sum(&rates));
                println!(
                    "  round {number}, {nodes} nodes: busiest {busiest:.1}, sum {sum:.1} ms a second; cores {busy:.0}% busy{flaw}"
                );
                is_valid &= flaw.is_empty();
                round.push(rates);
            }
            kept.extend(is_valid.then_some(round));
        }
        Ok(kept)
    }

    /// Divides by the planned length of the turn, so that a cluster that falls behind does not look cheaper.
    async fn rates(
        &self,
        cluster: &MeasuredCluster,
        work: impl Future<Output = Result<usize>>,
        idle: &[[f64; COUNTERS.len()]],
    ) -> Result<Rates> {
        let read = || try_join_all(cluster.nodes.iter().map(|node| node.metrics(COUNTERS.map(|(_, metric)| metric))));
        let (before, began) = (read().await?, Instant::now());
        work.await?;
        let (after, lasted) = (read().await?, began.elapsed().as_secs_f64());
        let rate = |node: usize, at: usize| {
            let growth = (after[node][at] - before[node][at]) * if at == 0 { 1e3 } else { 1.0 };
            (growth - idle.get(node).map_or(0.0, |idle| idle[at] * lasted)) / f64::from(self.seconds)
        };
        Ok((0..after.len()).map(|node| std::array::from_fn(|at| rate(node, at))).collect())
    }
}

fn busiest(rates: &Rates) -> f64 {
    rates.iter().map(|[cpu, ..]| *cpu).fold(0.0, f64::max)
}

fn sum(rates: &Rates) -> f64 {
    rates.iter().map(|[cpu, ..]| cpu).sum()
}

/// Prints the medians of one cluster. `side` is its position in each round.
async fn tell(cluster: &MeasuredCluster, side: usize, rounds: &[Vec<Rates>]) -> Result<()> {
    let median = |of: &dyn Fn(&Vec<Rates>) -> f64| Distribution::new(rounds.iter().map(of), "").median();
    let [busiest, sum] = [busiest, sum].map(|cpu| {
        let (ms, ratio) = (median(&|round| cpu(&round[side])), median(&|round| cpu(&round[side]) / cpu(&round[0])));
        format!("{ms:.1} ms, {ratio:.3} of that with {}", rounds[0][0].len())
    });
    println!("  {} nodes, each second, medians of {} rounds: busiest {busiest}; sum {sum}", cluster.nodes.len(), rounds.len());
    println!("    node  homes  replicas{}", COUNTERS.map(|(heading, _)| format!("{heading:>12}")).concat());
    let placement = cluster.placement().await?;
    let shards = placement.iter().filter(|group| group.shard.is_some());
    for (at, node) in cluster.nodes.iter().map(|node| node.node).enumerate() {
        let homes = shards.clone().filter(|shard| shard.leader == Some(node)).count();
        let replicas = shards.clone().filter(|shard| shard.voters.contains(&node)).count();
        let figure = |counter: usize| format!("{:12.1}", median(&|round| round[side][at][counter]));
        println!("    {node:4}{homes:7}{replicas:10}{}", (0..COUNTERS.len()).map(figure).collect::<String>());
    }
    Ok(())
}
