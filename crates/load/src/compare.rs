//! Conclave beside ejabberd, Prosody and etcd. All run from the first load to the last and take turns, so the machine's changing
//! speed cancels out of the ratios. A figure includes what its server costs when it is idle.

use std::net::SocketAddr;
use std::time::Duration;

use clap::ValueEnum;
use tokio::time::sleep;

use crate::Result;
use crate::cluster::{Clusters, MeasuredCluster};
use crate::crowd::Crowd;
use crate::etcd::Etcd;
use crate::figures::Distribution;
use crate::peers::{self, Modules, Peer};
use crate::processes::Processes;

/// The number of clients of each XMPP server. The first half is a warm-up; memory is measured for the second.
const CLIENTS: usize = 2000;

/// The time in which the servers finish their start, and the time for which they are then watched doing nothing.
const SETTLING: Duration = Duration::from_secs(12);
const IDLE: Duration = Duration::from_secs(30);

/// ejabberd gives back the memory of a login when the connection has been silent for 90 s.
const HIBERNATION: Duration = Duration::from_secs(100);

/// How long each server is under a load in one round.
const TURN: Duration = Duration::from_secs(3);

/// The length of a turn at low message rates: Conclave's checkpoint interval, so that each turn includes one checkpoint.
const LONE_TURN: Duration = Duration::from_secs(10);

/// As many rounds of PBKDF2 for a password as ejabberd makes.
pub const SETTINGS: [(&str, &str); 1] = [("CONCLAVE_PASSWORD_ITERATIONS", "4096")];

pub const COLUMNS: [&str; 6] = ["Conclave", "Conclave x3", "ejabberd", "Prosody", "etcd", "etcd x3"];

/// The ratios that are shown where both columns have a figure.
const RATIOS: [(usize, usize); 5] = [(0, 2), (0, 3), (0, 4), (1, 5), (1, 0)];

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ComparedLoad {
    /// No client at all
    Idle,
    /// Logins, and the memory of an idle connection
    Logins,
    /// 20 and 200 messages a second in 200 rooms of 5, and as many puts to etcd
    Lone,
    /// 200 rooms of 5, each with one message in flight
    Small,
    /// A room of 100 with 10 senders, each with 4 messages in flight
    Busy,
    /// A client joins and leaves a room of 50, with 20 messages of history
    Visits,
    /// 1,000 clients join one room at once; then 10 of them have 2 messages in flight each
    Thousand,
}

struct Server {
    doors: Vec<SocketAddr>,
    processes: Processes,
    crowd: Crowd,
    is_peer: bool,
}

/// The servers in the order of [`COLUMNS`].
struct Servers {
    xmpp: Vec<Server>,
    etcd: Vec<Etcd>,
    rounds: usize,
}

pub async fn measure(clusters: &Clusters, only: &[ComparedLoad], is_alone: bool, rounds: usize) -> Result<()> {
    let (peers, etcd) = match is_alone {
        true => Default::default(),
        false => (
            vec![peers::ejabberd(Modules::Rooms).await?, peers::prosody(Modules::Rooms).await?],
            vec![Etcd::start::<1>().await?, Etcd::start::<3>().await?],
        ),
    };
    let ours = [clusters.start_with(1, &SETTINGS).await?, clusters.start_with(3, &SETTINGS).await?];
    let xmpp = ours.iter().map(Server::of).chain(peers.iter().map(Server::of_peer)).collect();
    let mut servers = Servers { xmpp, etcd, rounds };
    println!(
        "CPU time is summed over all nodes of a server. Figures are medians of {rounds} rounds, unless marked as one round."
    );
    println!(
        "Each client of another server has its own account; Conclave's clients share four. Only Conclave and etcd write to disk."
    );
    print_heading(servers.xmpp.len() + servers.etcd.len());
    for load in ComparedLoad::value_variants().iter().filter(|load| only.is_empty() || only.contains(load)) {
        servers.run(*load).await?;
    }
    ours.into_iter().for_each(MeasuredCluster::kill);
    Ok(())
}

impl Server {
    fn of(cluster: &MeasuredCluster) -> Server {
        Server { doors: cluster.doors(), processes: cluster.processes(), crowd: Crowd::default(), is_peer: false }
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
    async fn run(&mut self, load: ComparedLoad) -> Result<()> {
        match load {
            ComparedLoad::Idle => return self.idle().await,
            ComparedLoad::Logins => return self.logins().await,
            ComparedLoad::Lone => {
                self.enter("lone", 200, 5).await?;
                for rate in [20, 200] {
                    self.lone(rate).await?;
                }
            }
            ComparedLoad::Small => {
                self.enter("small", 200, 5).await?;
                self.turns("200 rooms of 5 at full speed: us a delivery", async |crowd| crowd.talk(1, 1, TURN).await).await?;
            }
            ComparedLoad::Busy => {
                self.enter("busy", 1, 100).await?;
                self.turns("busy room of 100: us a delivery", async |crowd| crowd.talk(10, 4, TURN).await).await?;
            }
            ComparedLoad::Visits => {
                self.enter("visits", 1, 50).await?;
                for server in &mut self.xmpp {
                    server.crowd.say(20, Duration::ZERO).await?;
                }
                self.turns("joining and leaving a room of 50: us a visit", async |crowd| crowd.come_and_go(TURN).await).await?;
            }
            ComparedLoad::Thousand => {
                tell("1,000 join a room: us a presence, one round", &[self.enter("thousand", 1, 1000).await?]);
                self.turns("busy room of 1,000: us a delivery", async |crowd| crowd.talk(10, 2, TURN).await).await?;
            }
        }
        for server in &mut self.xmpp {
            server.crowd.leave().await?;
        }
        Ok(())
    }

    async fn idle(&self) -> Result<()> {
        sleep(SETTLING).await;
        let all: Vec<Processes> =
            self.xmpp.iter().map(|server| server.processes.clone()).chain(self.etcd.iter().map(Etcd::processes)).collect();
        let before = all.iter().map(Processes::seconds).collect::<Result<Vec<_>>>()?;
        sleep(IDLE).await;
        let share = |(processes, before): (&Processes, f64)| {
            Ok((processes.seconds()? - before) * 100.0 / IDLE.as_secs_f64() / processes.0.len() as f64)
        };
        tell("idle: % of a core on each node, one round", &[all.iter().zip(before).map(share).collect::<Result<_>>()?]);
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
        tell("login with PLAIN: us, one round", &[spent]);
        tell("idle connection: KiB on all nodes, one round", &[memory]);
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
        tell(&format!("{rate} messages a second in rooms of 5: us a message or put"), &rounds);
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
        let mut rounds = vec![Vec::new(); self.rounds];
        for round in &mut rounds {
            for (Server { processes, crowd, .. }, name) in self.xmpp.iter_mut().zip(COLUMNS) {
                round.push(processes.spent_on(load(crowd)).await.map_err(|error| format!("{name}, {what}: {error}"))?);
            }
        }
        tell(what, &rounds);
        Ok(())
    }
}

pub fn print_heading(columns: usize) {
    println!("{:58}{}", "", COLUMNS.map(|column| format!("{column:>12}"))[..columns].concat());
}

/// Prints a line of figures, and one of their ratios. A ratio is the median of those of the rounds.
pub fn tell(what: &str, rounds: &[Vec<f64>]) {
    let median = |of: &dyn Fn(&Vec<f64>) -> f64| Distribution::new(rounds.iter().map(of), "").median();
    let columns = rounds.first().map_or(0, Vec::len);
    let figure = |column: usize| {
        let value = median(&|round| round[column]);
        format!("{value:12.*}", if value < 100.0 { 2 } else { 0 })
    };
    println!("{what:58}{}", (0..columns).map(figure).collect::<String>());
    let ratio = |(one, other): (usize, usize)| {
        format!("{} / {} {:.3}", COLUMNS[one], COLUMNS[other], median(&|round| round[one] / round[other]))
    };
    let is_shown = |(_, other): &(usize, usize)| *other < columns && rounds.iter().all(|round| round[*other] > 0.0);
    println!("    {}", RATIOS.into_iter().filter(is_shown).map(ratio).collect::<Vec<_>>().join(", "));
}
