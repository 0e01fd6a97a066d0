//! The three nodes of a site. They run without `conclave dev`, so that each can restart with settings of its own.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep, timeout};

use crate::Result;
use crate::client::ANSWER_MAX;
use crate::node::{get, run_admin_command, terminate};
use crate::processes::Processes;

pub const NODES: [u16; 3] = [1, 2, 3];

/// The node that is killed and measured, and the other two.
pub const ABSENT: u16 = 3;
pub const PEERS: [u16; 2] = [1, 2];

/// Settings of a node, as variables of its environment.
type Variables = &'static [(&'static str, &'static str)];

/// A node with this setting purges its log at each checkpoint.
pub const SHORT_LOG: Variables = &[("CONCLAVE_LOG_ENTRIES_KEPT", "0")];

/// How long a node may take to start and to catch up.
pub const READY_MAX: Duration = Duration::from_secs(1800);
pub const POLL_PAUSE: Duration = Duration::from_millis(100);

/// Node N listens on these ports plus N.
const C2S_PORT: u16 = 15_200;
const HTTP_PORT: u16 = 15_210;
const PEER_PORT: u16 = 15_220;
const JOIN_PORT: u16 = 15_230;
const WEB_PORT: u16 = 15_240;

/// The file that marks a filled site. It holds a `Description`.
const DESCRIPTION: &str = "site.json";

const SETTINGS: &str = "domain = 'localhost'
plain_without_tls = 'loopback'
password_iterations = 4096
[limits]
rooms_max = 1000000
ping_after_seconds = 0
session_stanzas_per_second = 0
room_messages_per_second = 0
connections_per_address_max = 0
account_bytes_per_minute = 0
";

#[derive(Serialize, Deserialize)]
struct Description {
    accounts: usize,
    /// A loopback address of the site's own, so that its ports are free.
    host: Ipv4Addr,
}

impl Description {
    fn read(dir: &Path) -> Result<Option<Description>> {
        let Ok(json) = fs::read(dir.join(DESCRIPTION)) else { return Ok(None) };
        Ok(Some(serde_json::from_slice(&json)?))
    }
}

/// The number of accounts of the site in `dir`, if there is one.
pub fn filled_accounts(dir: &Path) -> Result<Option<usize>> {
    Ok(Description::read(dir)?.map(|description| description.accounts))
}

struct RunningNode {
    child: Child,
    program: PathBuf,
    variables: Variables,
}

/// Dropping this kills the nodes.
pub struct SiteCluster {
    program: PathBuf,
    pub dir: PathBuf,
    description: Description,
    running: BTreeMap<u16, RunningNode>,
}

impl SiteCluster {
    /// Opens the site in `dir`, or prepares an empty one there. Starts no node.
    pub fn open(program: &Path, dir: &Path, accounts: usize) -> Result<SiteCluster> {
        fs::create_dir_all(dir).map_err(|error| format!("cannot create {}: {error}", dir.display()))?;
        let description = match Description::read(dir)? {
            Some(description) => description,
            None if fs::read_dir(dir)?.next().is_some() => {
                return Err(format!("{} is not empty, and has no filled site; name an empty directory", dir.display()).into());
            }
            None => Description { accounts, host: Ipv4Addr::from(0x7f80_0000 | std::process::id()) },
        };
        if description.accounts != accounts {
            return Err(format!("the site in {} needs --accounts {}", dir.display(), description.accounts).into());
        }

        let cluster =
            SiteCluster { program: program.to_owned(), dir: dir.canonicalize()?, description, running: BTreeMap::new() };
        cluster.write_settings(SETTINGS)?;
        Ok(cluster)
    }

    /// Writes the settings of each node: its directory and addresses, and then the lines `shared`.
    pub fn write_settings(&self, shared: &str) -> Result<()> {
        let secret = self.dir.join("secret");
        fs::write(&secret, "0123456789abcdef".repeat(4))?;

        let seeds = NODES.map(|node| self.address(JOIN_PORT, node).to_string());
        for node in NODES {
            let data = self.data(node);
            let [c2s, http, peer, join] = [C2S_PORT, HTTP_PORT, PEER_PORT, JOIN_PORT].map(|port| self.address(port, node));
            let web = self.web(node);
            let settings = format!(
                "dir = {data:?}\nc2s = ['{c2s}']\nhttp = ['{http}']\npeer_listen = '{peer}'\npeer_advertise = '{peer}'\n\
                 websocket = ['{web}']\nenter_listen = '{join}'\nseeds = {seeds:?}\ncluster_secret_file = {secret:?}\n{shared}"
            );
            fs::write(data.with_extension("toml"), settings)?;
        }
        Ok(())
    }

    /// Each node runs `program` from its next start on.
    pub fn install(&mut self, program: &Path) {
        self.program = program.to_owned();
    }

    pub fn is_filled(&self) -> bool {
        self.dir.join(DESCRIPTION).exists()
    }

    pub fn mark_filled(&self) -> Result<()> {
        Ok(fs::write(self.dir.join(DESCRIPTION), serde_json::to_vec(&self.description)?)?)
    }

    pub fn accounts(&self) -> usize {
        self.description.accounts
    }

    pub fn rooms(&self) -> usize {
        self.accounts() / 2
    }

    pub fn data(&self, node: u16) -> PathBuf {
        self.dir.join(format!("node{node}"))
    }

    fn address(&self, port: u16, node: u16) -> SocketAddr {
        SocketAddr::from((self.description.host, port + node))
    }

    pub fn c2s(&self, node: u16) -> SocketAddr {
        self.address(C2S_PORT, node)
    }

    pub fn http(&self, node: u16) -> SocketAddr {
        self.address(HTTP_PORT, node)
    }

    pub fn web(&self, node: u16) -> SocketAddr {
        self.address(WEB_PORT, node)
    }

    pub fn peer(&self, node: u16) -> SocketAddr {
        self.address(PEER_PORT, node)
    }

    /// Those of `nodes` that run.
    pub fn processes(&self, nodes: &[u16]) -> Processes {
        Processes(nodes.iter().filter_map(|node| self.running.get(node)?.child.id()).collect())
    }

    /// The node's log since its last start.
    pub fn log(&self, node: u16) -> Result<String> {
        Ok(fs::read_to_string(self.data(node).with_extension("log"))?)
    }

    /// The command that runs a node, for [`SiteCluster::spawn`].
    pub fn serve_command(&self, node: u16) -> Command {
        let mut command = Command::new(&self.program);
        command.args(["serve", "--config"]).arg(self.data(node).with_extension("toml"));
        // The log is the only place that shows snapshots.
        command.env_remove("CONCLAVE_LOG");
        command
    }

    pub fn spawn(&mut self, node: u16, command: Command) -> Result<Processes> {
        self.spawn_with(node, command, &[])
    }

    fn spawn_with(&mut self, node: u16, mut command: Command, variables: Variables) -> Result<Processes> {
        command.envs(variables.iter().copied());
        let log = File::create(self.data(node).with_extension("log"))?;
        let child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log).kill_on_drop(true).spawn()?;

        self.running.insert(node, RunningNode { child, program: self.program.clone(), variables });
        Ok(self.processes(&[node]))
    }

    /// Starts or restarts those of `nodes` that do not run with these variables, and waits until all are ready.
    pub async fn ensure_running(&mut self, nodes: &[u16], variables: Variables) -> Result<()> {
        for node in nodes {
            if self.running.get(node).is_none_or(|running| running.variables != variables) {
                self.kill(&[*node]).await?;
                self.spawn_with(*node, self.serve_command(*node), variables)?;
            }
        }
        self.await_ready().await
    }

    pub async fn await_ready(&mut self) -> Result<()> {
        self.wait_until("the nodes are ready", SiteCluster::is_ready).await
    }

    /// Fails at once if a node exits.
    pub async fn wait_until(&mut self, what: &str, holds: impl AsyncFn(&SiteCluster) -> bool) -> Result<()> {
        let began = Instant::now();
        while !holds(self).await {
            self.check_no_exit()?;
            if began.elapsed() > READY_MAX {
                return Err(
                    format!("timeout after {} s of waiting until {what}; --dir keeps the logs", READY_MAX.as_secs()).into()
                );
            }
            sleep(POLL_PAUSE).await;
        }
        Ok(())
    }

    pub fn check_no_exit(&mut self) -> Result<()> {
        for node in NODES {
            if let Some(status) = self.exit_status(node)? {
                let log = self.log(node)?;
                return Err(format!("node {node} exited ({status}): {}", log.lines().last().unwrap_or_default()).into());
            }
        }
        Ok(())
    }

    pub async fn passes_readyz(&self, node: u16) -> bool {
        let response = get(self.http(node), "/readyz").await;
        response.is_ok_and(|response| response.split(' ').nth(1) == Some("200"))
    }

    /// Whether the running nodes are ready. If all nodes run, the cluster must be healthy too.
    pub async fn is_ready(&self) -> bool {
        for node in self.running.keys() {
            if !self.passes_readyz(*node).await {
                return false;
            }
        }
        self.running.len() < NODES.len() || self.ask(1, &["cluster", "wait", "--timeout", "5"]).await.is_ok()
    }

    /// `None` unless the node has exited by itself.
    pub fn exit_status(&mut self, node: u16) -> Result<Option<ExitStatus>> {
        let Some(running) = self.running.get_mut(&node) else { return Ok(None) };
        Ok(running.child.try_wait()?)
    }

    pub async fn kill(&mut self, nodes: &[u16]) -> Result<()> {
        for RunningNode { mut child, .. } in nodes.iter().filter_map(|node| self.running.remove(node)) {
            if child.try_wait()?.is_none() {
                child.kill().await?;
            }
        }
        Ok(())
    }

    /// Sends SIGTERM, and waits for the exit.
    pub async fn stop(&mut self, node: u16) -> Result<()> {
        let Some(RunningNode { mut child, .. }) = self.running.remove(&node) else { return Ok(()) };
        terminate(&child)?;
        timeout(ANSWER_MAX, child.wait()).await.map_err(|_| format!("node {node} does not exit on SIGTERM"))??;
        Ok(())
    }

    pub async fn ask_json<T: DeserializeOwned>(&self, node: u16, arguments: &[&str]) -> Result<T> {
        let printed = self.ask(node, &[arguments, &["--json"]].concat()).await?;
        Ok(serde_json::from_str(&printed)?)
    }

    /// Runs a command at a node, with the program that the node runs. Returns its output.
    pub async fn ask(&self, node: u16, arguments: &[&str]) -> Result<String> {
        let program = self.running.get(&node).map_or(&self.program, |running| &running.program);
        let printed = run_admin_command(program, &self.data(node), arguments).await?;
        Ok(String::from_utf8(printed)?)
    }
}
