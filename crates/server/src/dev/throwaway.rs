//! A cluster for one drill or demo, on loopback and in a temporary directory. It shares nothing with a site on the same machine.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use conclave_cluster::ShardMap;
use conclave_daemon::admin::cluster::{ClusterStatus, NodeStands};
use conclave_daemon::admin::operations::cluster::{DrainNode, GetClusterStatus};
use conclave_daemon::admin::{NodeStatus, SocketRequest};
use conclave_scansion::{Cluster, Door, FaultKind};
use conclave_xmpp::BareJid;
use futures_util::future::join_all;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::time::{Instant, sleep, timeout_at};
use toml::{Table, Value};

use super::members::{self, NodeLayout};
use super::node::{Launcher, Node, UNLIMITED};
use super::{ADMIN, DevError, create_directory, probe, setup, write_file};
use crate::args::DevArgs;

/// The timeout for a new home, a drain or a recovery. Each takes seconds.
const CHANGE_MAX: Duration = Duration::from_secs(60);

/// How often a wait asks for the cluster's status.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Dropping this kills the nodes, and deletes their data.
pub(crate) struct Throwaway {
    // Declared before `dir`, so that the nodes are killed before their directory is removed.
    members: BTreeMap<usize, Member>,
    launcher: Launcher,
    logs: PathBuf,
    dir: TempDir,
}

struct Member {
    place: NodeLayout,
    /// `None` after a kill.
    process: Option<Node>,
    /// The address for clients. It changes at each start.
    address: String,
    /// The fault that lasts.
    fault: Option<FaultKind>,
}

/// Asks a sound node, also while the [`Throwaway`] is borrowed.
#[derive(Clone)]
pub(crate) struct Observer(PathBuf);

impl Throwaway {
    /// Returns when the cluster survives the loss of any node. The nodes append their logs to files in `logs`, if it is given.
    pub async fn start(shape: &Shape, logs: Option<&Path>) -> Result<Throwaway, DevError> {
        let dir = tempfile::Builder::new().prefix("conclave-").tempdir().map_err(DevError::Temporary)?;
        let dev = DevArgs { nodes: shape.nodes, dir: dir.path().into(), port: 0, users: Vec::new(), limits: false, behind: None };
        let places = members::places(dir.path(), &dev, |_, _| Ok(()))?;
        members::prepare(&places)?;
        places.iter().try_for_each(|place| shape.write_settings(place))?;

        let member = |place: &NodeLayout| Member { place: place.clone(), process: None, address: String::new(), fault: None };
        let mut cluster = Throwaway {
            members: places.iter().map(|place| (place.number, member(place))).collect(),
            launcher: Launcher::new(Some("info"))?,
            logs: logs.unwrap_or(dir.path()).to_owned(),
            dir,
        };

        let statuses = cluster.start_missing().await?;
        setup::add_accounts(&places[0].dir, shape.accounts.clone()).await?;
        setup::complete(&places, &statuses).await?;
        cluster.settle().await?;
        Ok(cluster)
    }

    /// Kills the nodes, and deletes their data.
    pub async fn end(self) {
        join_all(self.members.into_values().filter_map(|member| member.process).map(Node::kill)).await;
        drop(self.dir);
    }

    pub fn observer(&self) -> Result<Observer, DevError> {
        let sound = self.members.values().find(|member| member.fault.is_none());
        sound.map(|member| Observer(member.place.dir.clone())).ok_or_else(|| failure("faults have hit all nodes"))
    }

    /// A function that sends SIGKILL to a node. [`Cluster::inject`] must follow, to reap the process.
    pub fn killer(&self, node: usize) -> Result<impl Fn() -> Result<(), DevError> + Clone + use<>, DevError> {
        let pid = self.pid(node)?;
        Ok(move || signal(pid, Signal::KILL))
    }

    /// Writes a line into the log of each node.
    pub fn note(&self, text: &str) -> Result<(), DevError> {
        for &node in self.members.keys() {
            let written = self.log(node)?.write_all(format!("== {text}\n").as_bytes());
            written.map_err(|cause| DevError::Log(self.log_path(node), cause))?;
        }
        Ok(())
    }

    async fn apply(&mut self, node: usize, kind: FaultKind) -> Result<(), DevError> {
        match kind {
            FaultKind::Kill => self.kill(node).await?,
            FaultKind::Freeze => signal(self.pid(node)?, Signal::STOP)?,
            FaultKind::Drain => self.drain(node).await?,
            FaultKind::Restart => return self.restart(node).await,
        }

        self.member(node)?.fault = Some(kind);
        Ok(())
    }

    async fn kill(&mut self, node: usize) -> Result<(), DevError> {
        self.member(node)?.process.take().ok_or_else(|| is_down(node))?.kill().await
    }

    async fn drain(&self, node: usize) -> Result<(), DevError> {
        let observer = self.observer()?;
        observer.ask(&DrainNode { node: node as u32 }).await?;

        let is_drained = |status: &ClusterStatus| {
            let is_drained = status.nodes.iter().any(|line| line.node as usize == node && line.stands == NodeStands::Drained);
            is_drained.then_some(()).ok_or_else(|| format!("node {node} is not drained"))
        };
        observer.until(is_drained).await
    }

    async fn restart(&mut self, node: usize) -> Result<(), DevError> {
        self.stop(node).await?;
        self.start_missing().await?;

        let is_whole = self.members.values().all(|member| member.fault.is_none());
        if is_whole { self.settle().await } else { Ok(()) }
    }

    /// Stops a node in order, so that [`Throwaway::start_missing`] starts it.
    async fn stop(&mut self, node: usize) -> Result<(), DevError> {
        if self.member(node)?.fault.take() == Some(FaultKind::Freeze) {
            signal(self.pid(node)?, Signal::CONT)?;
        }

        match self.member(node)?.process.take() {
            Some(process) => process.stop().await,
            None => Ok(()),
        }
    }

    async fn end_faults(&mut self) -> Result<(), DevError> {
        for node in Vec::from_iter(self.members.keys().copied()) {
            match self.member(node)?.fault.take() {
                Some(FaultKind::Freeze) => signal(self.pid(node)?, Signal::CONT)?,
                Some(FaultKind::Drain) => self.stop(node).await?,
                Some(FaultKind::Kill | FaultKind::Restart) | None => {}
            }
        }

        self.start_missing().await?;
        self.settle().await
    }

    /// Starts the nodes that have neither a process nor a fault. They start together, because each waits for a majority.
    async fn start_missing(&mut self) -> Result<Vec<NodeStatus>, DevError> {
        let missing = self.members.values().filter(|member| member.process.is_none() && member.fault.is_none());
        let mut processes = missing.map(|member| self.spawn(&member.place)).collect::<Result<Vec<_>, _>>()?;
        let results = join_all(processes.iter_mut().map(Node::ready)).await;

        let mut statuses = Vec::new();
        for (process, result) in processes.into_iter().zip(results) {
            let status = result.map_err(|cause| self.not_started(process.number, &cause))?;
            let member = self.member(process.number)?;
            member.address = status.addresses.c2s.first().map(ToString::to_string).unwrap_or_default();
            member.process = Some(process);
            statuses.push(status);
        }
        Ok(statuses)
    }

    fn spawn(&self, place: &NodeLayout) -> Result<Node, DevError> {
        let mut command = self.launcher.command(place);
        command.stderr(self.log(place.number)?);

        // In a container or a service, these variables are the settings of the real node.
        for (name, _) in std::env::vars_os() {
            let is_for_tests = cfg!(debug_assertions) && name == "CONCLAVE_PLANTED";
            if name.as_encoded_bytes().starts_with(b"CONCLAVE_") && !is_for_tests {
                command.env_remove(name);
            }
        }
        Node::spawn(command, place)
    }

    fn not_started(&self, node: usize, cause: &DevError) -> DevError {
        let log = std::fs::read_to_string(self.log_path(node)).unwrap_or_default();
        let what = if matches!(cause, DevError::Late(_)) { "did not start in time" } else { "has exited" };
        failure(format!("node {node} {what}; its log ends with: {}", log.lines().last().unwrap_or_default()))
    }

    /// Waits until any node may fail.
    async fn settle(&self) -> Result<(), DevError> {
        let may_fail = |status: &ClusterStatus| {
            let objections = status.nodes.iter().flat_map(|line| status.against_stopping(line.node));
            status.faults().into_iter().chain(objections).next().map_or(Ok(()), Err)
        };
        self.observer()?.until(may_fail).await
    }

    fn member(&mut self, node: usize) -> Result<&mut Member, DevError> {
        self.members.get_mut(&node).ok_or_else(|| failure(format!("there is no node {node}")))
    }

    fn pid(&self, node: usize) -> Result<Pid, DevError> {
        let pid = self.members.get(&node).and_then(|member| member.process.as_ref()?.pid());
        pid.and_then(|pid| Pid::from_raw(pid.try_into().ok()?)).ok_or_else(|| is_down(node))
    }

    fn log(&self, node: usize) -> Result<File, DevError> {
        let path = self.log_path(node);
        OpenOptions::new().create(true).append(true).open(&path).map_err(|cause| DevError::Log(path, cause))
    }

    fn log_path(&self, node: usize) -> PathBuf {
        self.logs.join(format!("node{node}.log"))
    }
}

impl Cluster for Throwaway {
    fn doors(&self) -> Vec<Door> {
        let sound = self.members.iter().filter(|(_, member)| member.fault.is_none());
        sound.map(|(node, member)| Door { node: *node, address: member.address.clone() }).collect()
    }

    async fn home_of(&self, jid: &BareJid) -> Result<usize, String> {
        let sound = Vec::from_iter(self.doors().into_iter().map(|door| door.node));
        let observer = self.observer().map_err(|error| error.to_string())?;
        observer.home_among(jid, &sound).await.map_err(|error| error.to_string())
    }

    async fn inject(&mut self, node: usize, kind: FaultKind) -> Result<(), String> {
        self.apply(node, kind).await.map_err(|error| error.to_string())
    }

    async fn recover(&mut self) -> Result<(), String> {
        self.end_faults().await.map_err(|error| error.to_string())
    }
}

impl Observer {
    /// Waits until one of `nodes` is the home of a room or an account, and returns it.
    pub async fn home_among(&self, jid: &BareJid, nodes: &[usize]) -> Result<usize, DevError> {
        let home = |status: &ClusterStatus| {
            let shards = status.groups.iter().filter(|group| group.shard.is_some()).count();
            let shard = ShardMap::new(shards as u16).shard_of(jid);
            let leader =
                status.groups.iter().find(|group| group.shard == Some(shard) && group.is_led()).and_then(|group| group.leader);
            leader.map(|node| node as usize).filter(|node| nodes.contains(node)).ok_or_else(|| format!("{jid} has no home"))
        };
        self.until(home).await
    }

    pub async fn ask<R: SocketRequest>(&self, request: &R) -> Result<R::Output, DevError> {
        let asked = timeout_at(Instant::now() + CHANGE_MAX, probe::ask(&self.0, request)).await;
        let response = asked.unwrap_or_else(|late| Err(late.into()));
        response.map_err(|cause| failure(format!("a node does not answer: {cause}")))?.map_err(failure)
    }

    async fn until<T>(&self, found: impl Fn(&ClusterStatus) -> Result<T, String>) -> Result<T, DevError> {
        let deadline = Instant::now() + CHANGE_MAX;
        loop {
            let status = self.ask(&GetClusterStatus {}).await.map_err(|error| error.to_string());
            match status.and_then(|status| found(&status)) {
                Ok(value) => return Ok(value),
                Err(why) if Instant::now() > deadline => return Err(failure(format!("after {} s, {why}", CHANGE_MAX.as_secs()))),
                Err(_) => sleep(POLL_INTERVAL).await,
            }
        }
    }
}

fn signal(pid: Pid, signal: Signal) -> Result<(), DevError> {
    kill_process(pid, signal).map_err(|cause| DevError::Process(cause.into()))
}

fn is_down(node: usize) -> DevError {
    failure(format!("node {node} is down already; add `All nodes recover` before this step"))
}

fn failure(text: impl ToString) -> DevError {
    DevError::Throwaway(text.to_string())
}

/// The size, the addresses and the settings of a throwaway cluster.
#[derive(Clone)]
pub(crate) struct Shape {
    pub nodes: u16,
    pub domain: String,
    pub service_domain: String,
    /// The name and the password of each account.
    pub accounts: Vec<(String, String)>,
    /// See [`conclave_config::Behaviour::taken`].
    pub behaviour: Table,
}

impl Shape {
    fn write_settings(&self, place: &NodeLayout) -> Result<(), DevError> {
        create_directory(&place.dir)?;
        write_file(&place.settings(), &self.settings(place).to_string(), 0o600)
    }

    fn settings(&self, place: &NodeLayout) -> Table {
        let mut settings = self.behaviour.clone();
        let any_port = || Value::from(vec!["127.0.0.1:0"]);
        let fixed = [
            ("domain", self.domain.as_str().into()),
            ("service_domain", self.service_domain.as_str().into()),
            ("dir", place.dir.to_string_lossy().as_ref().into()),
            ("c2s", any_port()),
            ("http", any_port()),
            ("plain_without_tls", "loopback".into()),
        ];
        settings.extend(fixed.map(|(key, value)| (key.to_owned(), value)));

        // Scansion scripts expect this admin.
        let admin = Value::from(format!("{ADMIN}@{}", self.domain));
        if let Value::Array(admins) = settings.entry("admins").or_insert(Value::Array(Vec::new()))
            && !admins.contains(&admin)
        {
            admins.push(admin);
        }

        if let Value::Table(limits) = settings.entry("limits").or_insert(Table::new().into()) {
            for rate in UNLIMITED {
                limits.entry(rate).or_insert(0.into());
            }
        }
        settings
    }
}
