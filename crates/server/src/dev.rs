//! `conclave dev`: a local cluster for trials and tests. Each node is a separate process, as in production.

mod balancer;
mod banner;
pub(crate) mod certificates;
mod error;
pub(crate) mod members;
mod node;
mod nodes_json;
mod page;
mod ports;
mod probe;
mod prosody;
mod setup;
mod supervisor;
pub(crate) mod throwaway;

use std::fs::{DirBuilder, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::pin::pin;

use conclave_config::{Need, variable_of};
use conclave_daemon::http::console;
use conclave_daemon::run::{Signals, data_directory};
use conclave_node::tasks;
use futures_util::future::{OptionFuture, join_all, select_all, try_join_all};
use rustix::fs::{FlockOperation, flock};

use crate::args::DevArgs;
use balancer::{Backend, Balancer};
use members::NodeLayout;
use node::{Launcher, Node};
use page::Page;
use prosody::Prosody;
use supervisor::{Control, Supervisor};

pub use error::DevError;
pub use nodes_json::DevNodeRow;

const DOMAIN: &str = "localhost";
const SERVICE_DOMAIN: &str = "conference.localhost";

/// The room that the web page of `conclave dev` joins, and that the startup banner suggests.
const ROOM: &str = "garden";

/// The accounts that `conclave dev` creates at every start. The last one is a service admin.
const ACCOUNTS: [&str; 4] = ["user", "user2", "user3", ADMIN];
const ADMIN: &str = "admin";
const PASSWORD: &str = "password";

/// The default log filter of the nodes. It omits what `conclave dev` reports itself, and warnings that do not apply to a cluster
/// on one machine.
const LOG: &str = "warn,conclave_raft::node=error,conclave_raft::transport=error,\
    conclave_node::membership=error,conclave_daemon::run::open_files=error";

/// The log filter for nodes that are stopping.
const LOG_QUIET: &str = "error";

/// The nodes of a local cluster. Dropping this kills their processes.
struct Nodes {
    dir: PathBuf,
    launcher: Launcher,
    places: Vec<NodeLayout>,
    /// The child processes that have not exited.
    running: Vec<Node>,
    /// The content of `nodes.json`: the process id and addresses of each node, even of a node that has exited.
    lines: Vec<DevNodeRow>,
    /// The server of `--behind`.
    host: Option<Prosody>,
    /// The ports that lead to a living node, until they are served.
    balancers: Vec<Balancer>,
    /// The URL of the console.
    console: String,
    /// The URL of the web chat.
    web_chat: Option<String>,
    _lock: File,
}

/// Runs the nodes and serves the web page until SIGTERM or SIGINT. `log` is the log filter of the nodes.
///
/// No node restarts automatically. Returns an error when the last node exits, unless the user killed that node from the web page.
pub async fn run(dev: DevArgs, log: Option<String>) -> Result<(), DevError> {
    let signals = Signals::new().map_err(DevError::Process)?;
    let mut signalled = pin!(signals.wait());
    let mut nodes = tokio::select! {
        // Cancelling `Nodes::start` kills the nodes that it has spawned so far.
        _ = &mut signalled => return Ok(()),
        started = Nodes::start(&dev, log.as_deref()) => started?,
    };
    let (supervisor, control) = Supervisor::new(&nodes);
    for balancer in std::mem::take(&mut nodes.balancers) {
        tasks::spawn(balancer.serve(control.views.clone()));
    }
    let (page, banner) = welcome(&nodes, dev.port, control).await?;
    let mut host = nodes.host.take();
    // Ignore a write error, so that the cluster keeps running if standard output is closed.
    let _ = io::Write::write_all(&mut io::stdout(), banner.as_bytes());
    let last_exit = tokio::select! {
        _ = &mut signalled => None,
        last_exit = supervisor.run(&mut nodes) => Some(last_exit),
        Some(exit) = OptionFuture::from(host.as_mut().map(Prosody::exited)) => Some(exit),
    };
    drop(page);
    nodes.end().await?;
    OptionFuture::from(host.map(Prosody::stop)).await;
    last_exit.map_or(Ok(()), Err)
}

/// Starts the web page, and makes the banner. Behind a host there is no page, because its clients log in at the nodes.
async fn welcome(nodes: &Nodes, port: u16, control: Control) -> Result<(Option<Page>, String), DevError> {
    if let Some(host) = &nodes.host {
        return Ok((None, banner::behind(&nodes.lines, host, &nodes.launcher.program, &nodes.dir)));
    }
    let page = Page::start(port, control, nodes.console.clone()).await.map_err(DevError::Page)?;
    let banner = banner::of(&nodes.lines, &page.url, nodes.web_chat.as_deref());
    Ok((Some(page), banner))
}

impl Nodes {
    /// Starts the nodes. Returns when all are ready and every shard has a leader and its replicas.
    async fn start(dev: &DevArgs, log: Option<&str>) -> Result<Nodes, DevError> {
        create_directory(&dev.dir)?;
        let dir = std::path::absolute(&dev.dir).map_err(|cause| DevError::File(dev.dir.clone(), cause))?;
        let lock = lock(&dir)?;
        // Programs that use the cluster wait for `nodes.json` to appear, so remove the file of an earlier run.
        nodes_json::remove(&dir)?;
        let prosody = prosody::prepare(&dir, dev)?;
        let certificates = certificates::prepare(&dir)?;
        let places = members::places(&dir, dev, ports::check)?;
        places.iter().try_for_each(|place| data_directory::check(&place.dir)).map_err(DevError::Members)?;
        members::prepare(&places)?;
        let mut host = prosody.map(|program| Prosody::spawn(&program, &dir, &places[0], dev)).transpose()?;
        // Use the default log filter only if `CONCLAVE_LOG` is unset, because the nodes inherit that variable.
        let launcher = Launcher::new(log.or_else(|| std::env::var_os(variable_of("log")).is_none().then_some(LOG)))?;
        places.iter().try_for_each(|place| node::write_settings(place, dev, &certificates, host.as_ref()))?;
        let mut running = places.iter().map(|place| launcher.spawn(place)).collect::<Result<Vec<Node>, DevError>>()?;
        // Wait for all nodes together, because none is ready before a majority runs.
        let statuses = try_join_all(running.iter_mut().map(Node::ready)).await?;

        let api = Balancer::bind(dev.port, Backend::Api).await.map_err(DevError::Process)?;
        let console = format!("http://{}{}", api.address, console::PATH);
        let mut balancers = vec![api];
        let mut web_chat = None;
        if host.is_none() {
            let web = Balancer::bind(dev.port, Backend::Web).await.map_err(DevError::Process)?;
            setup::prepare_urls(&places[0], web.address.port()).await?;
            web_chat = setup::web_chat_url(web.address.port());
            balancers.push(web);
        }

        match &mut host {
            Some(host) => host.ready().await?,
            None => setup::prepare_accounts(&places, dev).await?,
        }
        setup::complete(&places, &statuses).await?;
        let lines: Vec<DevNodeRow> =
            places.iter().zip(&statuses).map(|(place, status)| DevNodeRow::of(place, status, &console)).collect();
        nodes_json::write(&dir, &lines)?;
        Ok(Nodes { dir, launcher, places, running, lines, host, balancers, console, web_chat, _lock: lock })
    }

    /// Waits until a node's process exits, and reaps it. Returns the node's id, and how the process exited. Cancel-safe.
    async fn next_exit(&mut self) -> (usize, DevError) {
        if self.running.is_empty() {
            return std::future::pending().await;
        }
        let (exit, at, _) = select_all(self.running.iter_mut().map(|node| Box::pin(node.exited()))).await;
        (self.running.remove(at).number, exit)
    }

    /// Stops all child processes.
    async fn end(self) -> Result<(), DevError> {
        nodes_json::remove(&self.dir)?;
        if self.launcher.log.as_deref() == Some(LOG) {
            // Silence the nodes' logs first. All nodes stop at once, so none can hand over its sessions, and each would warn of
            // that.
            join_all(self.running.iter().map(Node::silence)).await;
        }
        join_all(self.running.into_iter().map(Node::stop)).await.into_iter().collect()
    }
}

fn create_directory(path: &Path) -> Result<(), DevError> {
    let created = DirBuilder::new().recursive(true).mode(0o700).create(path);
    created.and_then(|()| Need::Own(path).check(path)).map_err(|cause| DevError::File(path.to_owned(), cause))
}

/// Locks the directory, because two runs of `conclave dev` would overwrite each other's files. The kernel releases the lock even
/// after a crash.
fn lock(dir: &Path) -> Result<File, DevError> {
    let path = dir.join("lock");
    let opened = OpenOptions::new().write(true).create(true).truncate(false).open(&path);
    let file = opened.map_err(|cause| DevError::File(path, cause))?;
    match flock(&file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(file),
        Err(_) => Err(DevError::Held(dir.to_owned())),
    }
}

fn write_file(path: &Path, text: &str, mode: u32) -> Result<(), DevError> {
    let opened = OpenOptions::new().write(true).create(true).truncate(true).mode(mode).open(path);
    let written = opened.and_then(|mut file| io::Write::write_all(&mut file, text.as_bytes()));
    written.map_err(|cause| DevError::File(path.to_owned(), cause))
}
