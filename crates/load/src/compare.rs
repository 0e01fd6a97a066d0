//! Conclave beside ejabberd, Prosody and etcd. All run from the first load to the last and take turns, so the machine's changing
//! speed cancels out of the ratios. A figure includes what its server costs when it is idle.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use tokio::time::{Instant, sleep};

use crate::Result;
use crate::cluster::{Clusters, MeasuredCluster};
use crate::columns::{Column, print_figures, print_heading, tell};
use crate::crowd::Crowd;
use crate::etcd::Etcd;
use crate::peers::{self, Modules, Peer};
use crate::processes::Processes;
use crate::report::Report;

/// The number of clients of each XMPP server. The first half is a warm-up; memory is measured for the second.
const CLIENTS: usize = 2000;

/// The time in which the servers finish their start, and the time for which they are then watched doing nothing.
const SETTLING: Duration = Duration::from_secs(12);
const IDLE: Duration = Duration::from_secs(30);

/// ejabberd gives back the memory of a login when the connection has been silent for 90 s.
const HIBERNATION: Duration = Duration::from_secs(100);

/// The length of a turn at low message rates: Conclave's checkpoint interval, so that each turn includes one checkpoint.
const LONE_TURN: Duration = Duration::from_secs(10);

/// As many rounds of PBKDF2 for a password as ejabberd makes.
pub const SETTINGS: [(&str, &str); 1] = [("CONCLAVE_PASSWORD_ITERATIONS", "4096")];

/// The other loads send no acknowledgements, so resumable sessions would fill their queues.
const RESUMABLE_LOADS: [ComparedLoad; 3] = [ComparedLoad::Logins, ComparedLoad::Small, ComparedLoad::Busy];

pub const SMALL_ROW: &str = "200 rooms of 5 at full speed: us a message";
pub const BUSY_ROW: &str = "busy room of 100: us a delivery";

pub fn lone_row(rate: u32) -> String {
    format!("{rate} messages a second in rooms of 5: us a message or put")
}

#[derive(Args)]
pub struct Compare {
    /// Only these loads, separated by commas [default: all]
    #[arg(long, value_delimiter = ',', value_name = "LOADS")]
    only: Vec<ComparedLoad>,
    /// Only these servers, separated by commas [default: all]
    #[arg(long, value_delimiter = ',', value_name = "SERVERS")]
    servers: Vec<Column>,
    /// Measure only Conclave, on one node and on three
    #[arg(long, conflicts_with = "servers")]
    alone: bool,
    /// Enable stream resumption (XEP-0198) for all clients. Implies --alone, and supports the loads logins, small and busy
    #[arg(long, conflicts_with = "servers")]
    resumable: bool,
    /// Also measure this other build of Conclave, on the same numbers of nodes
    #[arg(long, value_name = "FILE")]
    against: Option<PathBuf>,
    /// How long each server runs at full speed in a round
    #[arg(long, value_name = "NUMBER", default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=600))]
    seconds: u64,
    /// The messages a second of `lone`, separated by commas
    #[arg(long, value_delimiter = ',', value_name = "NUMBERS", default_value = "20,200")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=10_000))]
    rates: Vec<u32>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum ComparedLoad {
    /// No client at all
    Idle,
    /// Logins, and the memory of an idle connection
    Logins,
    /// Messages at the low --rates in 200 rooms of 5, and as many puts to etcd
    Lone,
    /// 200 rooms of 5, each with one message in flight
    Small,
    /// A room of 100 with 10 senders, each with 4 messages in flight
    Busy,
    /// A client joins and leaves a room of 50, with 20 messages of history
    Visits,
    /// 400 clients join one room at once
    Joins,
    /// Like `joins` with 1,000 clients; then 10 of them have 2 messages in flight each
    Thousand,
}

struct Server {
    doors: Vec<SocketAddr>,
    processes: Processes,
    crowd: Crowd,
    is_peer: bool,
}

/// The servers in the order of their columns.
struct Servers {
    columns: Vec<Column>,
    xmpp: Vec<Server>,
    etcd: Vec<Etcd>,
    rounds: usize,
    turn: Duration,
    report: Report,
}

impl Compare {
    pub async fn measure(self, clusters: &Clusters, rounds: usize) -> Result<Report> {
        if self.resumable && self.only.iter().any(|load| !RESUMABLE_LOADS.contains(load)) {
            return Err("--resumable supports only the loads logins, small and busy; remove the others from --only".into());
        }

        let (columns, other) = (self.columns(), clusters.of_other(self.against.clone())?);
        let (other, mut ours, mut peers, mut etcd) = (other.as_ref().unwrap_or(clusters), Vec::new(), Vec::new(), Vec::new());
        for column in &columns {
            match column {
                Column::Conclave => ours.push(clusters.start_with(1, &SETTINGS).await?),
                Column::Conclave3 => ours.push(clusters.start_with(3, &SETTINGS).await?),
                Column::Other => ours.push(other.start_with(1, &SETTINGS).await?),
                Column::Other3 => ours.push(other.start_with(3, &SETTINGS).await?),
                Column::Ejabberd => peers.push(peers::ejabberd(Modules::Rooms).await?),
                Column::EjabberdMam => peers.push(peers::ejabberd(Modules::Archives).await?),
                Column::Prosody => peers.push(peers::prosody(Modules::Rooms).await?),
                Column::ProsodyMam => peers.push(peers::prosody(Modules::Archives).await?),
                Column::Etcd => etcd.push(Etcd::start::<1>().await?),
                Column::Etcd3 => etcd.push(Etcd::start::<3>().await?),
            }
        }
        println!(
            "CPU time is summed over all nodes of a server. Figures are medians of {rounds} rounds, unless marked as one round."
        );
        println!("Each client of another server has its own account; Conclave's clients share four.");
        println!("Conclave always archives; ejabberd and Prosody do so only in the columns with MAM.");
        ours.iter().zip(&columns).for_each(|(cluster, column)| println!("{column}: pids {}", cluster.processes()));
        print_heading(&columns);
        let xmpp =
            ours.iter().map(|cluster| Server::of(cluster, self.resumable)).chain(peers.iter().map(Server::of_peer)).collect();
        let mut servers =
            Servers { columns, xmpp, etcd, rounds, turn: Duration::from_secs(self.seconds), report: Report::default() };
        for load in ComparedLoad::value_variants().iter().filter(|load| self.runs(**load)) {
            servers.run(*load, &self.rates).await?;
        }
        ours.into_iter().for_each(MeasuredCluster::kill);
        Ok(servers.report)
    }

    fn runs(&self, load: ComparedLoad) -> bool {
        match self.only.as_slice() {
            [] if self.resumable => RESUMABLE_LOADS.contains(&load),
            [] => true,
            chosen => chosen.contains(&load),
        }
    }

    fn columns(&self) -> Vec<Column> {
        let mut columns = match self.servers.as_slice() {
            [] if self.alone || self.resumable => vec![Column::Conclave, Column::Conclave3],
            [] => Column::value_variants().to_vec(),
            chosen => chosen.to_vec(),
        };
        for (ours, other) in [(Column::Conclave, Column::Other), (Column::Conclave3, Column::Other3)] {
            if self.against.is_some() && columns.contains(&ours) {
                columns.push(other);
            }
        }
        columns.sort();
        columns.dedup();
        columns
    }
}

impl Server {
    fn of(cluster: &MeasuredCluster, is_resumable: bool) -> Server {
        Server { doors: cluster.doors(), processes: cluster.processes(), crowd: Crowd::new(is_resumable), is_peer: false }
    }

    fn of_peer(peer: &Peer) -> Server {
        Server { doors: vec![peer.address], processes: peers::processes([peer]), crowd: Crowd::default(), is_peer: true }
    }

    /// Logs in clients until there are `clients`. Returns the microseconds per login.
    async fn grow_to(&mut self, clients: usize) -> Result<f64> {
        self.register(clients).await?;
        self.processes.spent_on(self.crowd.grow_to(&self.doors, clients)).await
    }

    async fn register(&mut self, clients: usize) -> Result<()> {
        self.crowd.register(self.doors[0], if self.is_peer { clients } else { 0 }).await
    }
}

impl Servers {
    async fn run(&mut self, load: ComparedLoad, rates: &[u32]) -> Result<()> {
        let turn = self.turn;
        match load {
            ComparedLoad::Idle => return self.idle().await,
            ComparedLoad::Logins => return self.logins().await,
            ComparedLoad::Lone => {
                self.enter("lone", 200, 5).await?;
                for rate in rates {
                    self.lone(*rate).await?;
                }
            }
            ComparedLoad::Small => {
                self.enter("small", 200, 5).await?;
                self.turns(SMALL_ROW, async |crowd| Ok(crowd.talk(1, 1, turn).await? / 5)).await?;
            }
            ComparedLoad::Busy => {
                self.enter("busy", 1, 100).await?;
                self.turns(BUSY_ROW, async |crowd| crowd.talk(10, 4, turn).await).await?;
            }
            ComparedLoad::Visits => {
                self.enter("visits", 1, 50).await?;
                for server in &mut self.xmpp {
                    server.crowd.say(20, Duration::ZERO).await?;
                }
                self.turns("joining and leaving a room of 50: us a visit", async |crowd| crowd.come_and_go(turn).await).await?;
            }
            ComparedLoad::Joins => {
                let spent = self.enter("joins", 1, 400).await?;
                self.record("400 join a room: us a presence, one round", &[spent]);
            }
            ComparedLoad::Thousand => {
                let spent = self.enter("thousand", 1, 1000).await?;
                self.record("1,000 join a room: us a presence, one round", &[spent]);
                self.turns("busy room of 1,000: us a delivery", async |crowd| crowd.talk(10, 2, turn).await).await?;
            }
        }
        for server in &mut self.xmpp {
            server.crowd.leave().await?;
        }
        Ok(())
    }

    async fn idle(&mut self) -> Result<()> {
        sleep(SETTLING).await;
        let all: Vec<Processes> =
            self.xmpp.iter().map(|server| server.processes.clone()).chain(self.etcd.iter().map(Etcd::processes)).collect();
        let before = all.iter().map(Processes::seconds).collect::<Result<Vec<_>>>()?;
        sleep(IDLE).await;
        let share = |(processes, before): (&Processes, f64)| {
            Ok((processes.seconds()? - before) * 100.0 / IDLE.as_secs_f64() / processes.0.len() as f64)
        };
        self.record("idle: % of a core on each node, one round", &[all.iter().zip(before).map(share).collect::<Result<_>>()?]);
        Ok(())
    }

    async fn logins(&mut self) -> Result<()> {
        for server in &mut self.xmpp {
            server.register(CLIENTS).await?;
            server.grow_to(CLIENTS / 2).await?;
        }
        let (before, mut spent) = (self.resident().await?, Vec::new());
        for server in &mut self.xmpp {
            spent.push(server.grow_to(CLIENTS).await?);
        }
        let after = self.resident().await?;
        let memory = after.iter().zip(before).map(|(after, before)| (after - before) / (CLIENTS / 2) as f64).collect();
        self.record("login with PLAIN: us, one round", &[spent]);
        self.record("idle connection: KiB on all nodes, one round", &[memory]);
        Ok(())
    }

    /// The KiB of each XMPP server, when its connections count as idle.
    async fn resident(&self) -> Result<Vec<f64>> {
        sleep(HIBERNATION).await;
        self.xmpp.iter().map(|server| Ok(server.processes.resident()? as f64)).collect()
    }

    async fn lone(&mut self, rate: u32) -> Result<()> {
        let (every, messages, mut rounds) = (Duration::from_secs(1) / rate, (LONE_TURN * rate).as_secs() as usize, Vec::new());
        for _ in 0..self.rounds {
            let mut round = Vec::new();
            for Server { processes, crowd, .. } in &mut self.xmpp {
                round.push(processes.spent_on(crowd.say(messages, every)).await?);
            }
            for etcd in &self.etcd {
                round.push(etcd.processes().spent_on(etcd.put(messages, every)).await?);
            }
            rounds.push(round);
        }
        self.record(&lone_row(rate), &rounds);
        Ok(())
    }

    /// Returns the microseconds for each presence.
    async fn enter(&mut self, name: &str, rooms: usize, occupants: usize) -> Result<Vec<f64>> {
        let mut spent = Vec::new();
        for server in &mut self.xmpp {
            server.grow_to(rooms * occupants + 1).await?;
            spent.push(server.processes.spent_on(server.crowd.enter(name, rooms, occupants)).await?);
        }
        Ok(spent)
    }

    async fn turns(&mut self, what: &str, load: impl AsyncFn(&mut Crowd) -> Result<usize>) -> Result<()> {
        let (mut costs, mut rates) = (vec![Vec::new(); self.rounds], vec![Vec::new(); self.rounds]);
        for (costs, rates) in costs.iter_mut().zip(&mut rates) {
            for (Server { processes, crowd, .. }, name) in self.xmpp.iter_mut().zip(&self.columns) {
                let began = Instant::now();
                let timed =
                    async { load(crowd).await.inspect(|units| rates.push(*units as f64 / began.elapsed().as_secs_f64())) };
                costs.push(processes.spent_on(timed).await.map_err(|error| format!("{name}, {what}: {error}"))?);
            }
        }
        self.record(what, &costs);
        print_figures("    how many a second", &rates);
        self.report.add_row(&format!("{what}; how many a second"), &self.columns, &rates);
        Ok(())
    }

    fn record(&mut self, what: &str, rounds: &[Vec<f64>]) {
        tell(&self.columns, what, rounds);
        self.report.add_row(what, &self.columns, rounds);
    }
}
