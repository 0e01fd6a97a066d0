//! A server of any kind, and its accounts, contacts and rooms.

use std::cell::Cell;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rustix::process::Signal;
use tokio::io::AsyncWriteExt as _;
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;

use super::counters::Counters;
use super::schedule::Schedule;
use super::stanzas;
use crate::Result;
use crate::accounts::{self, CLIENTS_AT_ONCE, name};
use crate::client::{LoadClient, entering};
use crate::cluster::{Clusters, MeasuredCluster};
use crate::columns::Column;
use crate::compare::SETTINGS;
use crate::peers::{self, Modules, Peer};
use crate::processes::Processes;
use crate::sasl::{Authenticator, Mechanism};

/// A server that is to be measured.
pub struct Candidate<'a> {
    pub name: String,
    pub column: Column,
    /// The build of Conclave.
    pub clusters: &'a Clusters,
    pub set_up: SetUp<'a>,
}

/// How Conclave runs. Other servers ignore it.
#[derive(Clone, Copy, Default)]
pub struct SetUp<'a> {
    pub nodes: usize,
    /// Variables of the environment.
    pub settings: &'a [(&'a str, &'a str)],
    /// The directory of a cgroup for each node, or none.
    pub cgroups: &'a [PathBuf],
    /// Whether the last node is killed in the middle of the first warm-up.
    pub loses_node: bool,
}

impl<'a> Candidate<'a> {
    pub fn conclave(clusters: &'a Clusters, set_up: SetUp<'a>) -> Candidate<'a> {
        Candidate { name: format!("Conclave x{}", set_up.nodes), column: Column::Conclave3, clusters, set_up }
    }

    /// Returns a new server with the accounts, contacts and rooms of the schedule.
    pub async fn start(&self, schedule: &Schedule) -> Result<Server> {
        let server = match self.column {
            Column::Conclave | Column::Other | Column::Conclave3 | Column::Other3 => {
                Server::conclave(self.clusters, self.set_up).await?
            }
            Column::ProsodyMam => Server::peer(peers::prosody(Modules::Day).await?)?,
            _ => Server::peer(peers::ejabberd(Modules::Day).await?)?,
        };
        self.name_error(server.fill(schedule).await)?;
        Ok(server)
    }

    pub fn name_error<T>(&self, result: Result<T>) -> Result<T> {
        result.map_err(|error| format!("{}: {error}", self.name).into())
    }
}

pub struct Server {
    program: Program,
    doors: Vec<SocketAddr>,
    /// The number of nodes that run. They are the first ones.
    living: Cell<usize>,
    pub roots: RootCertStore,
    pub authenticator: Authenticator,
}

enum Program {
    Conclave(MeasuredCluster),
    Peer(Peer),
}

impl Server {
    async fn conclave(clusters: &Clusters, set_up: SetUp<'_>) -> Result<Server> {
        if (1..set_up.nodes).contains(&set_up.cgroups.len()) {
            return Err(format!("--cgroups needs a directory for each of the {} nodes", set_up.nodes).into());
        }
        let cluster = clusters.start_with(set_up.nodes, &[&SETTINGS, set_up.settings].concat()).await?;

        for (node, cgroup) in cluster.nodes.iter().zip(set_up.cgroups) {
            let moved = std::fs::write(cgroup.join("cgroup.procs"), node.pid.to_string());
            moved.map_err(|error| format!("cannot move node {} to the cgroup {}: {error}", node.node, cgroup.display()))?;
        }
        Server::new(cluster.doors(), &cluster.ca_file(), Program::Conclave(cluster))
    }

    fn peer(peer: Peer) -> Result<Server> {
        Server::new(vec![peer.address], &peer.ca_file(), Program::Peer(peer))
    }

    fn new(doors: Vec<SocketAddr>, ca_file: &Path, program: Program) -> Result<Server> {
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(ca_file)?)?;
        Ok(Server { program, living: doors.len().into(), doors, roots, authenticator: Authenticator::new(Mechanism::Scram) })
    }

    /// Any number selects a node that runs.
    pub fn door(&self, number: usize) -> SocketAddr {
        self.doors[number % self.living.get()]
    }

    /// Whether the node of this door was killed.
    pub fn is_dead(&self, door: SocketAddr) -> bool {
        self.doors[self.living.get()..].contains(&door)
    }

    pub fn cluster(&self) -> Result<&MeasuredCluster> {
        match &self.program {
            Program::Conclave(cluster) => Ok(cluster),
            Program::Peer(_) => Err("the server is not Conclave".into()),
        }
    }

    pub fn kill_last_node(&self) -> Result<()> {
        let last = self.living.replace(self.living.get() - 1);
        self.cluster()?.signal(last, Signal::KILL)
    }

    async fn fill(&self, schedule: &Schedule) -> Result<()> {
        let people = 0..schedule.people.accounts;
        match &self.program {
            Program::Conclave(cluster) => accounts::create(cluster, people).await?,
            Program::Peer(peer) => {
                let requests = stream::iter(people).map(async |person| peers::register(peer.address, &name(person)).await);
                requests.buffer_unordered(CLIENTS_AT_ONCE).try_collect::<()>().await?;
            }
        }
        schedule.people.subscribe(self.door(0)).await?;

        let rooms = stream::iter(&schedule.rooms).enumerate().map(|(room, members)| self.create_room(room, members));
        rooms.buffer_unordered(CLIENTS_AT_ONCE).try_collect().await
    }

    async fn create_room(&self, number: usize, members: &[usize]) -> Result<()> {
        let room = stanzas::room(number);
        let mut owner = LoadClient::bind_as(self.door(0), &name(members[0]), number).await?;
        owner.exchange(&entering(&room, members[0], 0), "<subject").await?;

        let mut requests = vec![stanzas::configure_private(&room)];
        requests.extend(members[1..].iter().map(|person| stanzas::add_member(&room, *person)));
        owner.mouth.write_all(requests.concat().as_bytes()).await?;
        owner.ear.expect(" type='result'", requests.len()).await?;
        owner.close().await
    }

    pub fn processes(&self) -> Processes {
        match &self.program {
            Program::Conclave(cluster) => Processes(cluster.processes().0[..self.living.get()].to_vec()),
            Program::Peer(peer) => peers::processes([peer]),
        }
    }

    pub fn seconds_by_node(&self) -> Result<Vec<f64>> {
        self.processes().0.into_iter().map(|pid| Processes(vec![pid]).seconds()).collect()
    }

    pub async fn counters(&self) -> Result<Counters> {
        match &self.program {
            Program::Conclave(cluster) => Counters::read(&cluster.nodes[..self.living.get()]).await,
            Program::Peer(_) => Ok(Counters::default()),
        }
    }

    pub fn kill(self) {
        match self.program {
            Program::Conclave(cluster) => cluster.kill(),
            Program::Peer(peer) => drop(peer),
        }
    }
}
