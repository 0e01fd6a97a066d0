//! Clusters of `conclave dev`, as child processes.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde::Deserialize;
use tempfile::TempDir;
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep, timeout};

use crate::Result;
use crate::client::between;
use crate::node::{admin_command, get, run_admin_command, terminate};
use crate::processes::Processes;

/// How long all nodes together may take to serve.
const START_MAX: Duration = Duration::from_secs(120);

/// Leadership has settled if it has not moved for this long. Rebalancing moves it after a second.
const CALM: Duration = Duration::from_secs(3);

/// The interval for polling the leaders.
const LOOK_AGAIN: Duration = Duration::from_millis(250);

/// How long leadership may take to settle.
const CALM_MAX: Duration = Duration::from_secs(120);

/// How long the nodes may take to end before they are killed.
const END_MAX: Duration = Duration::from_secs(15);

/// After this time without work each group has made its checkpoint.
pub const QUIET: Duration = Duration::from_secs(12);

/// Starts clusters of one program.
pub struct Clusters {
    pub program: PathBuf,
    pub log: Option<PathBuf>,
}

/// A running cluster. It is killed when this is dropped: its nodes end when `conclave dev` does.
pub struct MeasuredCluster {
    dev: Child,
    program: PathBuf,
    pub nodes: Vec<MeasuredNode>,
    dir: TempDir,
}

/// A line of `nodes.json`.
#[derive(Deserialize)]
pub struct MeasuredNode {
    /// The node's number, from 1.
    pub node: usize,
    pub pid: i32,
    pub c2s: SocketAddr,
    pub peer: Option<SocketAddr>,
    http: Option<SocketAddr>,
    pub api: Option<SocketAddr>,
    /// The URL.
    pub websocket: Option<String>,
}

/// Where a Raft group is, from `conclave cluster status`.
#[derive(Deserialize, PartialEq, Eq)]
struct GroupPlacement {
    /// `None` for the meta group.
    shard: Option<usize>,
    leader: Option<usize>,
    voters: Vec<usize>,
    learners: Vec<usize>,
}

/// Where a room is, from `conclave room show`.
#[derive(Deserialize)]
struct ShownRoom {
    shard: usize,
    home: Option<usize>,
}

impl MeasuredNode {
    /// The values of metrics that have no labels.
    pub async fn metrics<const N: usize>(&self, names: [&str; N]) -> Result<[f64; N]> {
        let page = self.metrics_page().await?;
        let mut values = [0.0; N];
        for (value, name) in values.iter_mut().zip(names) {
            *value = between(&page, &format!("\n{name} "), "\n")?.parse()?;
        }
        Ok(values)
    }

    pub async fn metrics_page(&self) -> Result<String> {
        get(self.http.ok_or("the node serves no metrics")?, "/metrics").await
    }
}

impl Clusters {
    pub fn new(program: Option<PathBuf>, log: Option<PathBuf>) -> Result<Clusters> {
        let program = program.map_or_else(beside_us, Ok)?;
        if !program.is_file() {
            let advice = "build it with the same profile, or name another program with --program";
            return Err(format!("{} does not exist; {advice}", program.display()).into());
        }
        Ok(Clusters { program, log })
    }

    /// Clusters of another build, if one is named. They share the log.
    pub fn of_other(&self, program: Option<PathBuf>) -> Result<Option<Clusters>> {
        program.map(|program| Clusters::new(Some(program), self.log.clone())).transpose()
    }

    /// Starts a cluster. Returns when all nodes serve and leadership has settled.
    pub async fn start(&self, nodes: usize) -> Result<MeasuredCluster> {
        self.start_with(nodes, &[]).await
    }

    /// The same with these settings, as variables of the environment.
    pub async fn start_with(&self, nodes: usize, settings: &[(&str, &str)]) -> Result<MeasuredCluster> {
        self.start_dev(nodes, &[], settings).await
    }

    /// The same with the default rate limits, which `conclave dev` otherwise turns off.
    pub async fn start_with_limits(&self, nodes: usize, settings: &[(&str, &str)]) -> Result<MeasuredCluster> {
        self.start_dev(nodes, &["--limits"], settings).await
    }

    async fn start_dev(&self, nodes: usize, flags: &[&str], settings: &[(&str, &str)]) -> Result<MeasuredCluster> {
        let dir = tempfile::tempdir()?;
        let mut command = Command::new(&self.program);
        command.arg("dev").args(flags).args(["--nodes", &nodes.to_string(), "--port", "0", "--dir"]).arg(dir.path());
        // The clients answer no pings.
        command.env("CONCLAVE_PING_AFTER_SECONDS", "0");
        // All clients come from one address and share four accounts.
        command.env("CONCLAVE_SESSIONS_PER_ACCOUNT_MAX", "10000").envs(settings.iter().copied());
        let log = match &self.log {
            Some(path) => OpenOptions::new().create(true).append(true).open(path)?.into(),
            None => Stdio::null(),
        };
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log).kill_on_drop(true);
        let mut dev = command.spawn()?;
        let nodes = await_nodes(&mut dev, &dir.path().join("nodes.json")).await?;
        let cluster = MeasuredCluster { dev, program: self.program.clone(), nodes, dir };
        if cluster.nodes.len() > 1 {
            cluster.await_calm().await?;
        }
        Ok(cluster)
    }
}

/// `target/release/conclave` for `target/release/load`.
fn beside_us() -> Result<PathBuf> {
    Ok(std::env::current_exe()?.with_file_name("conclave"))
}

async fn await_nodes(dev: &mut Child, path: &Path) -> Result<Vec<MeasuredNode>> {
    let start = Instant::now();
    while start.elapsed() < START_MAX {
        if let Some(status) = dev.try_wait()? {
            return Err(format!("`conclave dev` exited ({status}); use --log FILE to see why").into());
        }
        match std::fs::read_to_string(path) {
            Ok(text) => return Ok(serde_json::from_str(&text)?),
            Err(_) => sleep(Duration::from_millis(20)).await,
        }
    }
    Err(format!("`conclave dev` is not ready after {} s", START_MAX.as_secs()).into())
}

impl MeasuredCluster {
    /// Waits until neither leaders nor replicas move.
    pub async fn await_calm(&self) -> Result<()> {
        let start = Instant::now();
        let (mut placement, mut since) = (self.placement().await?, start);
        while since.elapsed() < CALM {
            if start.elapsed() > CALM_MAX {
                return Err(format!("shard leaders are still changing after {} s", CALM_MAX.as_secs()).into());
            }
            sleep(LOOK_AGAIN).await;
            let now = self.placement().await?;
            if now != placement {
                (placement, since) = (now, Instant::now());
            }
        }
        Ok(())
    }

    async fn placement(&self) -> Result<Vec<GroupPlacement>> {
        #[derive(Deserialize)]
        struct Status {
            groups: Vec<GroupPlacement>,
        }
        let status: Status = serde_json::from_slice(&self.ask(&["cluster", "status", "--json"]).await?)?;
        Ok(status.groups)
    }

    /// The home of a room. A room that does not exist has one too.
    pub async fn home(&self, room: &str) -> Result<usize> {
        self.show(room).await?.home.ok_or_else(|| format!("{room} has no home").into())
    }

    /// One name of a room for each shard. All begin with `prefix`.
    pub async fn room_in_each_shard(&self, prefix: &str) -> Result<Vec<String>> {
        let shards = self.placement().await?.iter().filter_map(|group| group.shard).count();
        let mut names = BTreeMap::new();
        let mut number = 0;
        while names.len() < shards {
            let name = format!("{prefix}{number}");
            names.insert(self.show(&name).await?.shard, name);
            number += 1;
        }
        Ok(names.into_values().collect())
    }

    async fn show(&self, room: &str) -> Result<ShownRoom> {
        Ok(serde_json::from_slice(&self.ask(&["room", "show", "--json", room]).await?)?)
    }

    /// Drains a node. The command returns when the node knows that it must hand over its leadership.
    pub async fn drain(&self, node: usize) -> Result<()> {
        self.ask(&["cluster", "drain", &node.to_string()]).await.map(drop)
    }

    /// The program with these arguments and the directory of the first node.
    pub fn command(&self, arguments: &[&str]) -> Command {
        admin_command(&self.program, &self.dir.path().join("node1"), arguments)
    }

    /// Runs a command. Returns its output.
    pub async fn ask(&self, arguments: &[&str]) -> Result<Vec<u8>> {
        run_admin_command(&self.program, &self.dir.path().join("node1"), arguments).await
    }

    pub fn signal(&self, node: usize, signal: Signal) -> Result<()> {
        let pid = self.nodes.iter().find(|line| line.node == node).and_then(|line| Pid::from_raw(line.pid));
        Ok(kill_process(pid.ok_or("no such node")?, signal)?)
    }

    /// Where the nodes listen for clients.
    pub fn doors(&self) -> Vec<SocketAddr> {
        self.nodes.iter().map(|node| node.c2s).collect()
    }

    pub fn admin_socket(&self) -> PathBuf {
        self.dir.path().join("node1/admin.sock")
    }

    /// The size of sled's file, summed over the nodes.
    pub fn state_bytes(&self) -> Result<u64> {
        let file = |node: &MeasuredNode| self.dir.path().join(format!("node{}/raft/state/db", node.node));
        self.nodes.iter().map(|node| Ok(file(node).metadata()?.len())).sum()
    }

    /// The certificate that clients must trust.
    pub fn ca_file(&self) -> PathBuf {
        self.dir.path().join("ca.pem")
    }

    pub fn processes(&self) -> Processes {
        Processes(self.nodes.iter().map(|node| node.pid.unsigned_abs()).collect())
    }

    /// Ends the nodes at once, frozen ones too.
    pub fn kill(self) {
        // One of them may have ended.
        self.nodes.iter().for_each(|node| drop(self.signal(node.node, Signal::KILL)));
    }

    /// Stops a lone node, and starts it again without `conclave dev`, which would not wait for a large state to load. Returns
    /// before the node serves.
    pub async fn restart_lone_node(&mut self, settings: &[(&str, &str)]) -> Result<()> {
        self.stop().await?;
        let mut command = Command::new(&self.program);
        command.args(["serve", "--config"]).arg(self.dir.path().join("node1/conclave.toml")).envs(settings.iter().copied());
        command.env("CONCLAVE_C2S", self.nodes[0].c2s.to_string());
        self.dev = command.env("CONCLAVE_LOG", "error").stdin(Stdio::null()).stdout(Stdio::null()).kill_on_drop(true).spawn()?;
        self.nodes[0].pid = self.dev.id().ok_or("the node has exited")?.try_into()?;
        Ok(())
    }

    pub async fn end(mut self) -> Result<()> {
        self.stop().await
    }

    async fn stop(&mut self) -> Result<()> {
        terminate(&self.dev)?;
        if timeout(END_MAX, self.dev.wait()).await.is_err() {
            self.dev.kill().await?;
        }
        Ok(())
    }
}
