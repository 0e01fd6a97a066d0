//! Supervises the nodes of a development cluster, and keeps `nodes.json` current. The web page can ask the supervisor to kill or
//! restart a node.
//!
//! The supervisor sees the exit of a child process at once. It polls the admin sockets to see when a restarted child is ready.
//! Polling also finds the nodes that the user runs from a terminal.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use conclave_daemon::admin::NodeStatus;
use futures_util::future::join_all;
use rustix::process::{Pid, Signal, kill_process};
use serde::Serialize;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{MissedTickBehavior, interval, timeout};

use super::{DevError, DevNodeRow, Nodes, banner, nodes_json, probe};
use crate::complaint::complain;

/// How often the supervisor polls the nodes' admin sockets. It polls its own child processes only until they are ready, because
/// it sees their exit directly.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The timeout for polling a node. It is short, because a poll blocks the commands that kill or start nodes. A timeout leaves the
/// node's recorded state unchanged.
const POLL_MAX: Duration = Duration::from_millis(500);

/// How many commands may be queued. Further senders wait.
const COMMANDS_MAX: usize = 8;

/// What the user can do to a node from the web page.
#[derive(Clone, Copy, Debug)]
pub(super) enum Action {
    Kill,
    Start,
}

/// Why an action was not carried out.
#[derive(Debug)]
pub(super) enum ActionError {
    UnknownNode,
    AlreadyRunning,
    NotRunning,
    Failed(DevError),
    ShuttingDown,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Debug)]
#[serde(rename_all = "snake_case")]
pub(super) enum State {
    Up,
    /// The process runs but does not respond yet. This state never times out, because the node may be waiting for a quorum.
    Starting,
    Down,
}

/// A node as the web page of `conclave dev` shows it.
#[derive(Clone, Serialize, Debug)]
pub(super) struct NodeView {
    pub node: usize,
    pub state: State,
    /// Text for display: the node's process id while it runs, or else how it exited.
    detail: String,
    pub websocket: Option<String>,
    #[serde(skip)]
    pub api: Option<SocketAddr>,
    #[serde(skip)]
    pub http: Option<SocketAddr>,
    #[serde(skip)]
    pub dir: PathBuf,
}

#[cfg(test)]
impl NodeView {
    pub fn in_state(node: usize, state: State) -> NodeView {
        NodeView { node, state, detail: String::new(), websocket: None, api: None, http: None, dir: PathBuf::new() }
    }
}

/// The handle through which the web page of `conclave dev` watches, kills and starts nodes.
pub(super) struct Control {
    pub views: watch::Receiver<Vec<NodeView>>,
    commands: mpsc::Sender<Command>,
}

pub(super) struct Supervisor {
    /// The state of each node. Node N has the index N - 1, as in [`Nodes::places`] and [`Nodes::lines`].
    views: watch::Sender<Vec<NodeView>>,
    commands: mpsc::Receiver<Command>,
}

struct Command {
    node: usize,
    action: Action,
    done: oneshot::Sender<Result<(), ActionError>>,
}

impl Control {
    /// Asks the supervisor to kill or start a node. Returns when the node's process has been killed or spawned.
    pub(super) async fn act(&self, node: usize, action: Action) -> Result<(), ActionError> {
        let (done, result) = oneshot::channel();
        self.commands.send(Command { node, action, done }).await.map_err(|_| ActionError::ShuttingDown)?;
        result.await.map_err(|_| ActionError::ShuttingDown)?
    }
}

impl Supervisor {
    /// Creates the supervisor, and the handle that controls it. All of `nodes` must be up.
    pub(super) fn new(nodes: &Nodes) -> (Supervisor, Control) {
        let views = nodes.lines.iter().zip(&nodes.places).map(|(line, place)| NodeView::up(line, place.dir.clone()));
        let (views, watched) = watch::channel(views.collect());
        let (sender, commands) = mpsc::channel(COMMANDS_MAX);
        (Supervisor { views, commands }, Control { views: watched, commands: sender })
    }

    /// Supervises the nodes until the last running node exits, and returns that exit as an error. If the user kills the last node
    /// from the web page, supervision continues.
    pub(super) async fn run(mut self, nodes: &mut Nodes) -> DevError {
        let mut polls = interval(POLL_INTERVAL);
        polls.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let exits = tokio::select! {
                exit = nodes.next_exit() => vec![exit],
                _ = polls.tick() => self.poll(nodes).await,
                Some(command) = self.commands.recv() => {
                    // Ignore a send error: the user may have closed the web page meanwhile.
                    let _ = command.done.send(self.act(nodes, command.node, command.action).await);
                    continue;
                }
            };
            for (node, exit) in exits {
                // A node that exits while restarting does not end the supervisor: the user can retry from the web page.
                let was_up = self.state(node) == Some(State::Up);
                self.set(node, State::Down, exit_detail(&exit));
                if was_up && self.running() == 0 {
                    return exit;
                }
                complain(&format_args!("{exit}; {}", self.what_is_left()));
                let has_page = !self.commands.is_closed();
                complain(&banner::to_restart(node, &nodes.launcher.program, &nodes.places[node - 1].settings(), has_page));
            }
        }
    }

    async fn act(&self, nodes: &mut Nodes, node: usize, action: Action) -> Result<(), ActionError> {
        match (action, self.state(node).ok_or(ActionError::UnknownNode)?) {
            (Action::Kill, State::Down) => return Err(ActionError::NotRunning),
            (Action::Kill, State::Up | State::Starting) => {
                kill(nodes, node).await.map_err(ActionError::Failed)?;
                self.set(node, State::Down, "killed".to_owned());
                complain(&format_args!("node {node} was killed from the page; {}", self.what_is_left()));
            }
            (Action::Start, State::Up | State::Starting) => return Err(ActionError::AlreadyRunning),
            (Action::Start, State::Down) => {
                let child = nodes.launcher.spawn(&nodes.places[node - 1]).map_err(ActionError::Failed)?;
                self.set(node, State::Starting, format!("pid {}", child.pid().unwrap_or_default()));
                nodes.running.push(child);
            }
        }
        Ok(())
    }

    /// Polls the nodes and records which have come up. Returns the nodes that were started outside `conclave dev` and have now
    /// exited.
    async fn poll(&self, nodes: &mut Nodes) -> Vec<(usize, DevError)> {
        let polled = nodes.places.iter().filter(|place| {
            self.state(place.number) != Some(State::Up) || nodes.running.iter().all(|child| child.number != place.number)
        });
        let results = join_all(polled.map(|place| async { (place.number, status(&place.dir).await) })).await;
        let mut exits = Vec::new();
        for (node, result) in results {
            let is_up = self.state(node) == Some(State::Up);
            let child = nodes.running.iter().find(|child| child.number == node);
            match result {
                // The answer came from a process other than our child. That process has locked the node's directory, so the child
                // will fail to start.
                Ok(status) if child.is_some_and(|child| child.pid() != Some(status.pid)) => {}
                Ok(status) if !is_up || status.pid != nodes.lines[node - 1].pid => self.came_up(nodes, node, &status),
                Err(cause) if is_up && matches!(cause.kind(), ErrorKind::NotFound | ErrorKind::ConnectionRefused) => {
                    exits.push((node, DevError::Gone(node)));
                }
                Ok(_) | Err(_) => {}
            }
        }
        exits
    }

    fn came_up(&self, nodes: &mut Nodes, node: usize, status: &NodeStatus) {
        let place = &nodes.places[node - 1];
        // Update the addresses too: with `--port 0`, a restarted node has new client ports.
        let line = DevNodeRow::of(place, status, &nodes.console);
        let view = NodeView::up(&line, place.dir.clone());
        let clients = line.c2s.map(|address| format!(", clients on {address}")).unwrap_or_default();
        nodes.lines[node - 1] = line;
        if let Err(cause) = nodes_json::write(&nodes.dir, &nodes.lines) {
            complain(&cause);
        }
        complain(&format_args!("node {node} has restarted: pid {}{clients}", status.pid));
        self.views.send_modify(|views| views[node - 1] = view);
    }

    fn state(&self, node: usize) -> Option<State> {
        self.views.borrow().iter().find(|view| view.node == node).map(|view| view.state)
    }

    fn set(&self, node: usize, state: State, detail: String) {
        self.views.send_modify(|views| {
            let view = &mut views[node - 1];
            (view.state, view.detail, view.websocket) = (state, detail, None);
            view.api = None;
            view.http = None;
        });
    }

    fn running(&self) -> usize {
        self.views.borrow().iter().filter(|view| view.state != State::Down).count()
    }

    fn what_is_left(&self) -> String {
        let all = self.views.borrow().len();
        banner::what_is_left(self.running(), all)
    }
}

impl NodeView {
    fn up(line: &DevNodeRow, dir: PathBuf) -> NodeView {
        NodeView {
            node: line.node,
            state: State::Up,
            detail: format!("pid {}", line.pid),
            websocket: line.websocket.clone(),
            api: line.api,
            http: line.http,
            dir,
        }
    }
}

async fn kill(nodes: &mut Nodes, node: usize) -> Result<(), DevError> {
    if let Some(at) = nodes.running.iter().position(|child| child.number == node) {
        return nodes.running.remove(at).kill().await;
    }
    // Ask the node for its pid instead of using the stored one. The node is not our child, so it may have exited unnoticed, and
    // another process may have the stored pid by now.
    let pid = status(&nodes.places[node - 1].dir).await.map_err(DevError::Process)?.pid;
    let pid = i32::try_from(pid).ok().and_then(Pid::from_raw).ok_or(DevError::Process(ErrorKind::InvalidData.into()))?;
    kill_process(pid, Signal::KILL).map_err(|cause| DevError::Process(cause.into()))
}

async fn status(dir: &Path) -> io::Result<NodeStatus> {
    timeout(POLL_MAX, probe::status(dir)).await?
}

fn exit_detail(exit: &DevError) -> String {
    match exit {
        DevError::Ended(_, status) if status.code().is_none() => "killed",
        DevError::Ended(_, status) if status.success() => "stopped",
        DevError::Gone(_) => "exited",
        _ => "failed: see the terminal",
    }
    .to_owned()
}
