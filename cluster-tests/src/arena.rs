//! A cluster of real processes in which a run can break anything: every wire, every disk, every process. Tests use it through
//! [`ProcessCluster`](cluster::ProcessCluster).
//!
//! All bytes between nodes, and between a node and its clients, go through fronts in this process. Two nodes have one
//! [`flow::Flow`] in each direction, and so has each connection of a client. A flow never alters bytes, and never drops some of
//! them: the wires carry TLS over TCP, where a loss shows only as a stall or a reset.
//!
//! All methods block, and none panics: an error is a sentence that says what does not work. All methods take `&self`, so several
//! threads can break different things at the same time.
//!
//! ```no_run
//! # use std::time::Duration;
//! # use cluster_tests::arena::{Arena, Ground};
//! # use cluster_tests::arena::faults::{Class, Injector, Schedule};
//! # fn run(recorder: &cluster_tests::Recorder) -> Result<(), String> {
//! let ground = Ground::new("/path/of/conclave", 3).with("CONCLAVE_DETACH_GRACE_MS", "2000");
//! let arena = Arena::start(ground)?;
//! let doors = arena.doors(); // the addresses for clients
//! let rooms = ["garden@conference.localhost".to_owned()];
//! let schedule = Schedule::of(7, &[Class::KillHome, Class::Partition], arena.nodes().len(), Duration::from_secs(30))?;
//! // Both calls block. In async code they need `tokio::task::spawn_blocking`.
//! Injector { arena: &arena, recorder, rooms: &rooms, spared: &[] }.run(&schedule)?;
//! arena.heal(Duration::from_secs(60))?; // the error says what did not come back
//! assert!(arena.deaths().is_empty()); // no node has ended by itself
//! arena.end(Duration::from_secs(30))?; // SIGTERM; the directories stay until the arena is dropped
//! # Ok(())
//! # }
//! ```

pub mod cluster;
mod copies;
pub mod doors;
pub mod entrance;
pub mod faults;
pub mod flow;
mod formation;
mod front;
pub mod ground;
mod lives;
mod members;
pub mod net;
pub mod operator;
pub mod passage;
mod place;
mod process;
mod program;
mod queries;
mod relay;
pub mod runner;
mod seeding;
pub mod side_ports;
mod sockets;
#[cfg(test)]
mod trial;
pub mod versions;
pub mod wait;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use conclave_daemon::admin::cluster::ClusterStatus;
use conclave_daemon::admin::rooms::RoomShown;
use conclave_preload::Orders;
use rustix::process::Pid;
use tempfile::TempDir;

use doors::Doors;
use entrance::ClientProxy;
use flow::lock;
use ground::Base;
use net::Net;
use place::NodeSite;
use process::Process;
use program::Program;

/// What a cluster is made of: a program, a number of nodes, and their settings.
#[derive(Clone, Debug)]
pub struct Ground {
    program: String,
    /// Another program, which nodes can run instead.
    other: Option<String>,
    nodes: u32,
    settings: Vec<(String, String)>,
    said: Option<PathBuf>,
    has_side_ports: bool,
    node_settings: NodeSettings,
}

/// Variables in the environment of single nodes.
type NodeSettings = BTreeMap<u32, Vec<(String, String)>>;

/// The processes of a cluster, behind their fronts. All of them end when this is dropped.
pub struct Arena {
    // Fields are dropped in this order: first the nodes, last their directories.
    nodes: Mutex<BTreeMap<u32, Node>>,
    net: Net,
    program: Program,
    other: Option<Program>,
    node_settings: NodeSettings,
    doors: Doors,
    has_side_ports: bool,
    deaths: Mutex<Vec<Death>>,
    /// `None` while the logs are whole, and so need no copies.
    log_copies: Option<Mutex<Vec<PathBuf>>>,
    said: PathBuf,
    dir: TempDir,
}

/// A node of the cluster, or one that has left it.
struct Node {
    place: NodeSite,
    process: Option<Process>,
    /// Whether the node runs the other program from its next start on.
    runs_other: bool,
    entrance: Arc<ClientProxy>,
    base: Base,
    orders: Orders,
    /// Whether the node ever had a process.
    started: bool,
    /// The exit code of its last process, if that has ended by itself.
    exit_code: Option<i32>,
    /// Whether the cluster was told to remove the node.
    gone: bool,
}

/// The end of a process that the run did not cause.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Death {
    pub node: u32,
    /// How the process ended, and what it said last.
    pub how: String,
}

impl Ground {
    /// A cluster with this number of nodes, from 1 to 9, which run this program.
    pub fn new(program: &str, nodes: u32) -> Ground {
        Ground {
            program: program.to_owned(),
            other: None,
            nodes,
            settings: Vec::new(),
            said: None,
            has_side_ports: false,
            node_settings: NodeSettings::new(),
        }
    }

    /// Also has this program. The first program founds the cluster, and nodes can change their program later; see
    /// [`Arena::exchange_program`].
    pub fn and(mut self, other: &str) -> Ground {
        self.other = Some(other.to_owned());
        self
    }

    /// Sets a variable in the environment of all nodes: a setting, or a planted bug.
    pub fn with(mut self, name: &str, value: &str) -> Ground {
        self.settings.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Sets a variable in the environment of one node.
    pub fn with_at(mut self, node: u32, name: &str, value: &str) -> Ground {
        self.node_settings.entry(node).or_default().push((name.to_owned(), value.to_owned()));
        self
    }

    /// Gives each node a certificate and [`side_ports`].
    pub fn with_side_ports(mut self) -> Ground {
        self.has_side_ports = true;
        self
    }

    /// Keeps the standard error of the nodes in this directory, as `stderr1` and so on. Otherwise it is removed with the arena.
    pub fn said_in(mut self, dir: &Path) -> Ground {
        self.said = Some(dir.to_owned());
        self
    }
}

impl Arena {
    /// The addresses for clients. They change as nodes come and go.
    pub fn doors(&self) -> Doors {
        self.doors.clone()
    }

    /// The wires between the nodes.
    pub fn net(&self) -> &Net {
        &self.net
    }

    /// The connections of a node's clients.
    pub fn entrance(&self, node: u32) -> Result<Arc<ClientProxy>, String> {
        self.with(node, |node| Ok(node.entrance.clone()))
    }

    /// The directory of the whole cluster, which is removed with the arena.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// The data directory of a node.
    pub fn node_dir(&self, node: u32) -> PathBuf {
        self.dir().join(format!("node{node}"))
    }

    /// The data directories of all members.
    pub fn node_dirs(&self) -> BTreeMap<u32, PathBuf> {
        self.nodes().into_iter().map(|node| (node, self.node_dir(node))).collect()
    }

    /// Sets a variable in the environment of all nodes, from their next start on.
    pub fn set_variable(&mut self, name: &str, value: &str) {
        for program in std::iter::once(&mut self.program).chain(&mut self.other) {
            program.settings.push((name.to_owned(), value.to_owned()));
        }
    }

    /// The nodes that belong to the cluster, whether they run or not.
    pub fn nodes(&self) -> Vec<u32> {
        lock(&self.nodes).iter().filter(|(_, node)| !node.gone).map(|(number, _)| *number).collect()
    }

    /// The nodes that belong to the cluster, and those that have left it.
    pub fn nodes_ever(&self) -> Vec<u32> {
        lock(&self.nodes).keys().copied().collect()
    }

    /// The nodes that have a process, frozen or not.
    pub fn up(&self) -> Vec<u32> {
        let mut nodes = self.looked_at();
        nodes.iter_mut().filter(|(_, node)| node.process.is_some()).map(|(number, _)| *number).collect()
    }

    /// The nodes that have a process, and are not frozen.
    pub fn awake(&self) -> Vec<u32> {
        let nodes = self.looked_at();
        let is_awake = |node: &Node| node.process.as_ref().is_some_and(|process| !process.frozen);
        nodes.iter().filter(|(_, node)| is_awake(node)).map(|(number, _)| *number).collect()
    }

    pub fn pid(&self, node: u32) -> Option<Pid> {
        self.looked_at().get(&node)?.process.as_ref().map(Process::pid)
    }

    /// The home of a room, as the first node says that answers.
    pub fn home(&self, room: &str) -> Option<u32> {
        self.awake().into_iter().find_map(|node| self.room(node, room).ok()?.home)
    }

    /// What a node tells its administrator about a room.
    pub fn room(&self, node: u32, room: &str) -> Result<RoomShown, String> {
        queries::room(&self.node_dir(node), room)
    }

    /// What a node tells its administrator about the cluster.
    pub fn status_at(&self, node: u32) -> Result<ClusterStatus, String> {
        queries::cluster(&self.node_dir(node))
    }

    /// The status of the cluster, from the first node that answers.
    pub fn status(&self) -> Option<ClusterStatus> {
        self.awake().into_iter().find_map(|node| self.status_at(node).ok())
    }

    /// The status of the cluster, from each node that answers.
    pub fn statuses(&self) -> Vec<ClusterStatus> {
        self.awake().into_iter().filter_map(|node| self.status_at(node).ok()).collect()
    }

    /// The address at which a node serves metrics and health.
    pub fn http(&self, node: u32) -> Result<SocketAddr, String> {
        let status = queries::status(&self.node_dir(node))?;
        status.addresses.http.first().copied().ok_or_else(|| format!("node {node} serves no HTTP"))
    }

    /// The exit code of a node's last process. There is none if that process still lives or was killed.
    pub fn exit_code(&self, node: u32) -> Option<i32> {
        self.looked_at().get(&node)?.exit_code
    }

    /// All ends of processes that the run did not cause. There must be none.
    pub fn deaths(&self) -> Vec<Death> {
        drop(self.looked_at());
        lock(&self.deaths).clone()
    }

    fn with<T>(&self, number: u32, work: impl FnOnce(&mut Node) -> Result<T, String>) -> Result<T, String> {
        let mut nodes = self.looked_at();
        let node = nodes.get_mut(&number).ok_or_else(|| format!("there is no node {number}"))?;
        work(node).map_err(|error| format!("node {number}: {error}"))
    }

    /// Notes which processes have ended, and returns all nodes.
    fn looked_at(&self) -> MutexGuard<'_, BTreeMap<u32, Node>> {
        let mut nodes = lock(&self.nodes);
        for (number, node) in nodes.iter_mut() {
            let Some(status) = node.process.as_mut().and_then(Process::ended) else { continue };
            node.exit_code = status.code();
            let expected = node.process.take().is_some_and(|process| process.is_expected(status));
            self.doors.close(*number);
            if !expected {
                let how = format!("{status}: {}", self.last_words(*number));
                lock(&self.deaths).push(Death { node: *number, how });
            }
        }
        nodes
    }
}
