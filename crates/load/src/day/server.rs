//! A server of any kind, and its accounts, contacts and rooms.

use std::net::SocketAddr;
use std::path::Path;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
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
}

impl Candidate<'_> {
    /// Returns a new server with the accounts, contacts and rooms of the schedule.
    pub async fn start(&self, schedule: &Schedule) -> Result<Server> {
        let server = match self.column {
            Column::Conclave | Column::Other => Server::conclave(self.clusters, 1).await?,
            Column::Conclave3 | Column::Other3 => Server::conclave(self.clusters, 3).await?,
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
    pub roots: RootCertStore,
    pub authenticator: Authenticator,
}

enum Program {
    Conclave(MeasuredCluster),
    Peer(Peer),
}

impl Server {
    async fn conclave(clusters: &Clusters, nodes: usize) -> Result<Server> {
        let cluster = clusters.start_with(nodes, &SETTINGS).await?;
        Server::new(cluster.doors(), &cluster.ca_file(), Program::Conclave(cluster))
    }

    fn peer(peer: Peer) -> Result<Server> {
        Server::new(vec![peer.address], &peer.ca_file(), Program::Peer(peer))
    }

    fn new(doors: Vec<SocketAddr>, ca_file: &Path, program: Program) -> Result<Server> {
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(ca_file)?)?;
        Ok(Server { program, doors, roots, authenticator: Authenticator::new(Mechanism::Scram) })
    }

    /// Any number selects a node.
    pub fn door(&self, number: usize) -> SocketAddr {
        self.doors[number % self.doors.len()]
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
            Program::Conclave(cluster) => cluster.processes(),
            Program::Peer(peer) => peers::processes([peer]),
        }
    }

    pub fn seconds_by_node(&self) -> Result<Vec<f64>> {
        self.processes().0.into_iter().map(|pid| Processes(vec![pid]).seconds()).collect()
    }

    pub async fn counters(&self) -> Result<Counters> {
        match &self.program {
            Program::Conclave(cluster) => Counters::read(cluster).await,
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
