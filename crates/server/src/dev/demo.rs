//! `conclave demo` starts three nodes and three clients that chat. It kills the home of their room, and prints what the clients
//! noticed.

mod client;
mod ledger;
mod speaker;
#[cfg(test)]
mod tests;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use conclave_config::Need;
use conclave_node::locks::Locked;
use rustix::process::{Pid, Signal, kill_process};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::admin::client::{AdminClient, ClientError};
use crate::admin::operations::rooms::RoomShow;
use crate::args::DevArgs;
use crate::dev::{DevError, Nodes};
use crate::run::Signals;
use client::ClientFailure;
use ledger::DemoLog;
use speaker::DemoSpeaker;

/// The account and nick of each demo client. Client N connects to node N. `conclave dev` creates these accounts.
const SPEAKERS: [(&str, &str); 3] = [("user", "Romeo"), ("user2", "Juliet"), ("user3", "Mercutio")];

const ROOM: &str = "demo";

/// How long the clients chat before the room's home is killed (`BEFORE`), and how long afterwards (`AFTER`).
const BEFORE: Duration = Duration::from_secs(3);
const AFTER: Duration = Duration::from_secs(6);

/// The timeout for quick steps: joining the room, reconnecting, receiving the last message.
const SOON: Duration = Duration::from_secs(10);

/// How often the demo polls the `DemoLog`.
const LOOK_AGAIN: Duration = Duration::from_millis(20);

/// Why the demo has ended early.
#[derive(Debug, thiserror::Error)]
pub enum DemoError {
    #[error("{0}")]
    Nodes(DevError),
    #[error(
        "cannot create a temporary directory for the nodes: {why}; set TMPDIR to use another location",
        why = Need::Visit.explain(&std::env::temp_dir(), .0)
    )]
    Directory(std::io::Error),
    #[error("{0} cannot chat: {1}")]
    Client(&'static str, ClientFailure),
    /// The demo could not find out from the admin API which node is the room's home.
    #[error("{0}")]
    Admin(ClientError),
    /// A signal interrupted the demo, or the demo did not go as expected.
    #[error("{0}")]
    Unexpected(String),
    /// The demo timed out waiting for one of its clients.
    #[error("{0}")]
    Late(String),
    /// A guarantee was violated. The demo has already printed which one.
    #[error("Conclave violated its guarantees; please report this as a bug")]
    Broken,
}

/// Runs the demo. Returns an error if a guarantee was violated.
pub async fn run() -> Result<(), DemoError> {
    let signals = Signals::new().map_err(|cause| DemoError::Nodes(DevError::Process(cause)))?;
    let dir = tempfile::tempdir().map_err(DemoError::Directory)?;
    // The nodes and clients end when they are dropped, and the directory is deleted after them.
    tokio::select! {
        signal = signals.wait() => Err(DemoError::Unexpected(format!("{signal} received; demo stopped"))),
        shown = show(dir.path()) => shown,
    }
}

async fn show(dir: &Path) -> Result<(), DemoError> {
    say("starting three nodes on this machine; this takes a few seconds");
    let dev = DevArgs { nodes: 3, dir: dir.to_owned(), port: 0, users: Vec::new(), limits: false, behind: None, quiet: true };
    let mut nodes = Nodes::start(&dev, None).await.map_err(DemoError::Nodes)?;
    let doors =
        nodes.lines.iter().map(|line| line.c2s.ok_or_else(|| DemoError::Unexpected("a node has no client address".to_owned())));
    let doors = doors.collect::<Result<Vec<SocketAddr>, DemoError>>()?;
    let ledger = Arc::new(Mutex::new(DemoLog::default()));
    let (talk, talking) = watch::channel(false);
    let mut speakers = start_speakers(&doors, &ledger, &talking).await?;
    // Start the chat only now that all clients are in the room, so that none misses a message.
    talk.send_replace(true);
    say("Romeo, Juliet and Mercutio join one room, each on a different node, and send 20 messages per second in total");
    sleep(BEFORE).await;
    let home = home(dir).await?;
    kill(&nodes, home)?;
    let (killed, victim) = (Instant::now(), SPEAKERS[home - 1].1);
    say(&format!("killed node {home}, the home of the room, with kill -9; {victim} loses the connection"));
    nodes.next_exit().await;
    let back = await_return(&ledger, victim, killed).await?;
    say(&format!("{victim} rejoined through another node after {} ms", back.as_millis()));
    sleep(AFTER).await;
    talk.send_replace(false);
    await_silence(&ledger).await;
    while let Some(ended) = speakers.try_join_next() {
        ended
            .map_err(|cause| DemoError::Unexpected(cause.to_string()))?
            .map_err(|(nick, failure)| DemoError::Client(nick, failure))?;
    }
    let verdict = ledger.locked().verdict();
    drop(speakers);
    nodes.end().await.map_err(DemoError::Nodes)?;
    say(&verdict.to_string());
    if verdict.holds() { Ok(()) } else { Err(DemoError::Broken) }
}

/// The result of a demo client's task. An error includes the client's nick.
type Ended = Result<(), (&'static str, ClientFailure)>;

/// Starts the demo clients. They join one after the other, because the first one creates the room.
async fn start_speakers(
    doors: &[SocketAddr],
    ledger: &Arc<Mutex<DemoLog>>,
    talking: &watch::Receiver<bool>,
) -> Result<JoinSet<Ended>, DemoError> {
    let mut speakers = JoinSet::new();
    for (number, (account, nick)) in SPEAKERS.into_iter().enumerate() {
        let mut doors = doors.to_vec();
        doors.rotate_left(number);
        let speaker = DemoSpeaker { account, nick, number, doors, room: ROOM, ledger: ledger.clone(), talking: talking.clone() };
        let client = timeout(SOON, speaker.begin())
            .await
            .map_err(|_| DemoError::Late(format!("timed out waiting for {nick} to join the room")))?;
        let client = client.map_err(|failure| DemoError::Client(nick, failure))?;
        speakers.spawn(async move { speaker.chat(client).await.map_err(|failure| (nick, failure)) });
    }
    Ok(speakers)
}

/// The id of the node that is the home of the demo's room, as `conclave room show` reports it.
async fn home(dir: &Path) -> Result<usize, DemoError> {
    let first: PathBuf = dir.join("node1");
    let asked = tokio::task::spawn_blocking(move || {
        AdminClient::connect(&first).and_then(|mut client| client.ask(&RoomShow { room: ROOM.to_owned() }))
    });
    let answer = asked.await.map_err(|cause| DemoError::Unexpected(cause.to_string()))?.map_err(DemoError::Admin)?;
    let shown = answer.map_err(|refusal| DemoError::Unexpected(refusal.to_string()))?;
    match shown.home {
        Some(home @ 1..=3) => Ok(home as usize),
        _ => Err(DemoError::Unexpected("the room has no home".to_owned())),
    }
}

fn kill(nodes: &Nodes, node: usize) -> Result<(), DemoError> {
    let line = nodes.lines.iter().find(|line| line.node == node);
    let pid = line.and_then(|line| Pid::from_raw(i32::try_from(line.pid).ok()?));
    let pid = pid.ok_or_else(|| DemoError::Unexpected(format!("node {node} has no process")))?;
    kill_process(pid, Signal::KILL).map_err(|cause| DemoError::Nodes(DevError::Process(cause.into())))
}

/// Waits until the client `nick` has rejoined the room after losing its connection. Returns how long that took.
async fn await_return(ledger: &Mutex<DemoLog>, nick: &'static str, since: Instant) -> Result<Duration, DemoError> {
    while since.elapsed() < SOON {
        if let Some(back) = ledger.locked().entered_after(nick, since) {
            return Ok(back);
        }
        sleep(LOOK_AGAIN).await;
    }
    Err(DemoError::Late(format!("timed out waiting for {nick} to rejoin the room")))
}

/// Waits until the demo clients have received all messages, but no longer than [`SOON`].
async fn await_silence(ledger: &Mutex<DemoLog>) {
    let start = Instant::now();
    while start.elapsed() < SOON && !ledger.locked().verdict().lost.is_empty() {
        sleep(LOOK_AGAIN).await;
    }
}

/// Prints a line. Write errors are ignored, because the user may have closed standard output on purpose.
fn say(text: &str) {
    let _ = std::io::Write::write_all(&mut std::io::stdout(), format!("{text}\n").as_bytes());
}
