//! A server of either kind, and its accounts, contacts and rooms.

use std::net::SocketAddr;
use std::path::Path;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::io::AsyncWriteExt as _;
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;

use super::schedule::Schedule;
use super::stanzas;
use crate::Result;
use crate::accounts::{self, CLIENTS_AT_ONCE, name};
use crate::client::{LoadClient, entering};
use crate::cluster::{Clusters, MeasuredCluster};
use crate::compare::SETTINGS;
use crate::peers::{self, Modules, Peer};
use crate::processes::Processes;
use crate::sasl::{Authenticator, Mechanism};

pub struct Server {
    program: Program,
    doors: Vec<SocketAddr>,
    pub roots: RootCertStore,
    pub authenticator: Authenticator,
}

enum Program {
    Conclave(MeasuredCluster),
    Ejabberd(Peer),
}

impl Server {
    pub async fn conclave(clusters: &Clusters, nodes: usize) -> Result<Server> {
        let cluster = clusters.start_with(nodes, &SETTINGS).await?;
        Server::new(cluster.doors(), &cluster.ca_file(), Program::Conclave(cluster))
    }

    pub async fn ejabberd() -> Result<Server> {
        let peer = peers::ejabberd(Modules::Day).await?;
        Server::new(vec![peer.address], &peer.ca_file(), Program::Ejabberd(peer))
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

    pub async fn fill(&self, schedule: &Schedule) -> Result<()> {
        let people = 0..schedule.people.accounts;
        match &self.program {
            Program::Conclave(cluster) => accounts::create(cluster, people).await?,
            Program::Ejabberd(peer) => {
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

        let requests = stanzas::configure_private(&room) + &stanzas::add_members(&room, &members[1..]);
        owner.mouth.write_all(requests.as_bytes()).await?;
        owner.ear.expect(" type='result'", 2).await?;
        owner.close().await
    }

    pub fn processes(&self) -> Processes {
        match &self.program {
            Program::Conclave(cluster) => cluster.processes(),
            Program::Ejabberd(peer) => peers::processes([peer]),
        }
    }

    pub fn seconds_by_node(&self) -> Result<Vec<f64>> {
        self.processes().0.into_iter().map(|pid| Processes(vec![pid]).seconds()).collect()
    }

    pub fn kill(self) {
        match self.program {
            Program::Conclave(cluster) => cluster.kill(),
            Program::Ejabberd(peer) => drop(peer),
        }
    }
}
