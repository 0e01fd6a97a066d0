//! Plays a script. The steps follow each other strictly, and each client has a connection of its own.

use std::path::{Path, PathBuf};
use std::time::Duration;

use conclave_client::{Connection, ConnectionError};
use conclave_xmpp::Element;
use tokio::time::{Instant, sleep};

use crate::captures::Captures;
use crate::domains::Rename;
use crate::exact;
use crate::expect::Matching;
use crate::extra::Extra;
use crate::fault::{Cluster, Door, FaultKind, NEEDS_DRILL, NoCluster, Victim};
use crate::hook::Hook;
use crate::ledger::{Arrivals, Fate};
use crate::outcome::{FailureReason, PlayOutcome, ScriptFailure};
use crate::script::{Script, ScriptError, ScriptStep, StepAction};
use crate::stanza_text::without_directives;
use crate::target::Targets;

/// How long a client asks the server to keep its session. That is the default of `resume_seconds_max`.
const RESUME_SECONDS: u64 = 300;

/// The pause after a failed attempt to resume.
const AGAIN: Duration = Duration::from_millis(50);

/// The settings of a play.
#[derive(Clone, Debug)]
pub struct Options {
    /// Where the clients connect to.
    pub targets: Targets,
    /// How long a client waits for a stanza, for its login or for the end of its stream. A healthy server needs milliseconds, and
    /// a server that elects a new leader needs a second or two.
    pub timeout: Duration,
    /// How long `receives: nothing` listens. Every such line takes this time, and does not notice a stanza that comes later.
    pub silence: Duration,
    /// Whether a stanza that a step passed over may still satisfy a later one.
    pub unordered: bool,
    /// Whether a stanza that no line expects is a failure.
    pub exact: bool,
    /// Whether the clients read all stanzas before they leave, as in exact mode. The caller can then judge the ledger.
    /// This is for a server without federation.
    pub reads_all: bool,
    /// Another directory in which to look for `NAME.extra`.
    pub extra_dir: Option<PathBuf>,
    /// An action to run once after this step (from 1), in each play of a script.
    pub after_step: Option<(usize, Hook)>,
    /// The domains that [`play_file`] replaces.
    pub domains: Vec<Rename>,
    pub matching: Matching,
    /// Whether exact mode and `receives: nothing` pass over a copy of a stanza that the client has received before.
    pub allow_repeats: bool,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            targets: Targets::default(),
            timeout: Duration::from_secs(5),
            silence: Duration::from_millis(500),
            unordered: false,
            exact: false,
            reads_all: false,
            extra_dir: None,
            after_step: None,
            domains: Vec::new(),
            matching: Matching::AsWritten,
            allow_repeats: false,
        }
    }
}

/// Reads a script and plays it once. An error means that the script cannot be played. If the server does something wrong, the
/// outcome says so.
pub async fn play_file(path: &Path, options: &Options) -> Result<PlayOutcome, ScriptError> {
    play(&Script::read_renamed(path, &options.domains)?, options).await
}

/// Plays a script once. At the end every client has closed its stream, even after a failure.
pub async fn play(script: &Script, options: &Options) -> Result<PlayOutcome, ScriptError> {
    match script.first_fault() {
        Some(step) => Err(script.wrong(step.line, NEEDS_DRILL.to_owned())),
        None => play_on(&mut NoCluster, script, options).await,
    }
}

/// Like [`play`], but the script may have faults. Its clients then connect to the nodes of `cluster`, and enable resumption.
pub async fn play_on(cluster: &mut impl Cluster, script: &Script, options: &Options) -> Result<PlayOutcome, ScriptError> {
    let extra = match options.exact {
        true => Extra::of(script, options.extra_dir.as_deref())?,
        false => Extra::default(),
    };
    let mut player = Player::new(script, options);
    let mut failure = player.play(cluster).await;
    if let Err(reason) = player.leave().await {
        failure = failure.or(Some(ScriptFailure::at_the_end(reason)));
    }
    let mut ledger = player.ledger;
    if failure.is_none() && options.exact {
        failure = exact::judge(&mut ledger, extra, script.clients.len(), options).map(ScriptFailure::at_the_end);
    }
    Ok(PlayOutcome { script: script.clone(), exact: options.exact, matching: options.matching, ledger, failure })
}

/// The state of a client's connection.
pub(crate) enum Seat {
    Absent,
    Online(Box<Connection>),
    /// A fault has hit the client's node, and the script has yet to let it resume.
    Broken(Box<Connection>),
    Left,
}

pub(crate) struct Player<'a> {
    pub script: &'a Script,
    pub options: &'a Options,
    pub seats: Vec<Seat>,
    pub ledger: Arrivals,
    /// Numbers the pings of exact mode, so that a repeated answer is not taken for a new one.
    pub ping_rounds: usize,
    captures: Captures,
    /// In a script with faults: the node to which each client has connected last.
    nodes: Vec<Option<usize>>,
}

impl<'a> Player<'a> {
    fn new(script: &'a Script, options: &'a Options) -> Player<'a> {
        let seats = script.clients.iter().map(|_| Seat::Absent).collect();
        let nodes = vec![None; script.clients.len()];
        Player { script, options, seats, nodes, ledger: Arrivals::default(), ping_rounds: 0, captures: Captures::default() }
    }

    async fn play(&mut self, cluster: &mut impl Cluster) -> Option<ScriptFailure> {
        let script = self.script;
        for (index, step) in script.steps.iter().enumerate() {
            let mut played = self.step(step, cluster).await;
            if let (Ok(()), Some((after, hook))) = (&played, &self.options.after_step)
                && *after == index + 1
            {
                played = self.interrupt(hook).await;
            }
            if let Err(reason) = played {
                return Some(ScriptFailure::at(index, step, reason));
            }
        }
        self.finish().await.err().map(ScriptFailure::at_the_end)
    }

    /// Runs the hook. Sets aside the repeats that it causes, because a later step could take one in place of a similar stanza.
    async fn interrupt(&mut self, hook: &Hook) -> Result<(), FailureReason> {
        if !self.options.allow_repeats {
            return hook.run().await.map_err(FailureReason::Hook);
        }
        exact::drain(self).await?;
        let before = self.ledger.count();
        hook.run().await.map_err(FailureReason::Hook)?;
        exact::drain(self).await?;
        for number in before..self.ledger.count() {
            if exact::is_allowed_repeat(&self.ledger, number, self.options) {
                self.ledger.settle(number, Fate::Repeated);
            }
        }
        Ok(())
    }

    /// Checks the rest after the last step.
    async fn finish(&mut self) -> Result<(), FailureReason> {
        match &self.options.after_step {
            Some((after, _)) if !(1..=self.script.steps.len()).contains(after) => {
                return Err(FailureReason::Hook(format!("there is no step {after}: the script has {}", self.script.steps.len())));
            }
            _ => {}
        }
        self.read_all().await
    }

    async fn read_all(&mut self) -> Result<(), FailureReason> {
        if self.options.exact || self.options.reads_all { exact::drain(self).await } else { Ok(()) }
    }

    async fn step(&mut self, step: &ScriptStep, cluster: &mut impl Cluster) -> Result<(), FailureReason> {
        match (&step.act, step.client) {
            (StepAction::Fault(victim, kind), _) => self.inject(victim, *kind, cluster).await,
            (StepAction::Recover, _) => cluster.recover().await.map_err(FailureReason::Cluster),
            (_, None) => Err(FailureReason::NotOnline),
            (StepAction::Connect, Some(client)) if self.script.first_fault().is_some() => {
                self.connect_resumably(client, cluster).await
            }
            (StepAction::Connect, Some(client)) => {
                let address = self.options.targets.address(client, &self.script.clients[client]);
                self.connect(client, &address).await
            }
            (StepAction::Resume, Some(client)) => self.resume(client, cluster).await,
            (StepAction::Disconnect, Some(client)) => self.disconnect(client).await,
            (StepAction::Send(stanzas), Some(client)) => self.send(client, stanzas).await,
            (StepAction::Receive(expected), Some(client)) => {
                for (line, stanza) in expected {
                    self.receive(client, *line, stanza).await?;
                }
                Ok(())
            }
            (StepAction::ReceiveNothing, Some(client)) => self.receive_nothing(client).await,
        }
    }

    async fn connect(&mut self, client: usize, address: &str) -> Result<(), FailureReason> {
        if matches!(self.seats[client], Seat::Online(_)) {
            return Err(FailureReason::OnlineAlready);
        }
        let wanted = &self.script.clients[client];
        let deadline = self.deadline();
        let opened = Connection::open(address, wanted.jid.clone(), &wanted.password, deadline).await;
        let connection = opened.map_err(|error| match error {
            ConnectionError::OtherAddress { bound, wished } => FailureReason::OtherAddress { bound, wished },
            other => other.into(),
        })?;
        self.seats[client] = Seat::Online(Box::new(connection));
        Ok(())
    }

    async fn disconnect(&mut self, client: usize) -> Result<(), FailureReason> {
        self.read_all().await?;
        let deadline = self.deadline();
        match std::mem::replace(&mut self.seats[client], Seat::Left) {
            Seat::Online(connection) => Ok(close(connection, deadline).await?),
            Seat::Absent | Seat::Broken(_) | Seat::Left => Err(FailureReason::NotOnline),
        }
    }

    async fn send(&mut self, client: usize, stanzas: &[Element]) -> Result<(), FailureReason> {
        let deadline = self.deadline();
        match &mut self.seats[client] {
            Seat::Absent => return Err(FailureReason::NotOnline),
            // In the scansion language, a client that has disconnected may still send, and nothing happens.
            Seat::Left => {}
            Seat::Broken(connection) => {
                for stanza in stanzas {
                    // The connection keeps the stanza, and repeats it after the resumption.
                    let _ = connection.send(&self.captures.filled(&without_directives(stanza)), deadline).await;
                }
            }
            Seat::Online(connection) => {
                for stanza in stanzas {
                    connection.send(&self.captures.filled(&without_directives(stanza)), deadline).await?;
                }
            }
        }
        Ok(())
    }

    async fn receive(&mut self, client: usize, line: usize, expected: &Element) -> Result<(), FailureReason> {
        let deadline = self.deadline();
        let matching = self.options.matching;
        let passed_over = if self.options.unordered { Fate::Waiting } else { Fate::PassedOver };
        for index in self.ledger.waiting(client) {
            if matching.satisfies(self.ledger.stanza(index), expected) {
                self.captures.note(self.ledger.stanza(index), expected, matching);
                self.ledger.settle(index, Fate::Expected(line));
                return Ok(());
            }
            self.ledger.settle(index, passed_over);
        }
        let Seat::Online(connection) = &mut self.seats[client] else { return Err(FailureReason::NotOnline) };
        let closed = loop {
            match connection.next(deadline).await {
                Ok(Some(stanza)) if matching.satisfies(&stanza, expected) => {
                    self.captures.note(&stanza, expected, matching);
                    return self.ledger.enter(client, stanza, Fate::Expected(line)).map_err(FailureReason::Flood);
                }
                Ok(Some(stanza)) => self.ledger.enter(client, stanza, passed_over).map_err(FailureReason::Flood)?,
                Ok(None) => break None,
                Err(error) => break Some(error),
            }
        };
        Err(FailureReason::NotReceived { line, expected: Box::new(expected.clone()), waited: self.options.timeout, closed })
    }

    async fn receive_nothing(&mut self, client: usize) -> Result<(), FailureReason> {
        let deadline = Instant::now() + self.options.silence;
        let is_new = |ledger: &Arrivals, number| !exact::is_allowed_repeat(ledger, number, self.options);
        if !self.options.unordered && self.ledger.waiting(client).any(|number| is_new(&self.ledger, number)) {
            return Err(FailureReason::NotSilent);
        }
        let Seat::Online(connection) = &mut self.seats[client] else { return Ok(()) };
        loop {
            match connection.next(deadline).await {
                Ok(Some(stanza)) => self.ledger.enter(client, stanza, Fate::Waiting).map_err(FailureReason::Flood)?,
                Ok(None) | Err(ConnectionError::Closed) => return Ok(()),
                Err(error) => return Err(error.into()),
            }
            if self.ledger.waiting(client).last().is_some_and(|number| is_new(&self.ledger, number)) {
                return Err(FailureReason::NotSilent);
            }
        }
    }

    /// Closes all connections that are still open.
    async fn leave(&mut self) -> Result<(), FailureReason> {
        let mut left = Ok(());
        for client in 0..self.seats.len() {
            let deadline = self.deadline();
            if let Seat::Online(connection) = std::mem::replace(&mut self.seats[client], Seat::Left)
                && let Err(error) = close(connection, deadline).await
            {
                left = Err(FailureReason::Connection(error));
            }
        }
        left
    }

    pub fn deadline(&self) -> Instant {
        Instant::now() + self.options.timeout
    }
}

async fn close(mut connection: Box<Connection>, deadline: Instant) -> Result<(), ConnectionError> {
    connection.acknowledge();
    connection.close(deadline).await
}

impl Player<'_> {
    /// The clients take the nodes in turn.
    async fn connect_resumably(&mut self, client: usize, cluster: &impl Cluster) -> Result<(), FailureReason> {
        let doors = doors(cluster)?;
        let door = &doors[client % doors.len()];
        self.connect(client, &door.address).await?;
        self.nodes[client] = Some(door.node);

        let deadline = self.deadline();
        let Seat::Online(connection) = &mut self.seats[client] else { return Err(FailureReason::NotOnline) };
        Ok(connection.enable(RESUME_SECONDS, deadline).await?)
    }

    /// A script cannot know who else is connected to the node. So those clients resume at once, as apps do.
    async fn inject(&mut self, victim: &Victim, kind: FaultKind, cluster: &mut impl Cluster) -> Result<(), FailureReason> {
        let node = match victim {
            Victim::HomeOf(jid) => cluster.home_of(jid).await.map_err(FailureReason::Cluster)?,
            Victim::NodeOf(client) => self.nodes[*client].ok_or(FailureReason::NotOnline)?,
        };
        cluster.inject(node, kind).await.map_err(FailureReason::Cluster)?;

        for client in 0..self.seats.len() {
            if self.nodes[client] != Some(node) || !matches!(self.seats[client], Seat::Online(_)) {
                continue;
            }

            if *victim != Victim::NodeOf(client) {
                self.resume(client, cluster).await?;
            } else if let Seat::Online(connection) = std::mem::replace(&mut self.seats[client], Seat::Left) {
                self.seats[client] = Seat::Broken(connection);
            }
        }
        Ok(())
    }

    /// Tries the nodes in turn, beginning after the client's own.
    async fn resume(&mut self, client: usize, cluster: &impl Cluster) -> Result<(), FailureReason> {
        let (Seat::Online(former) | Seat::Broken(former)) = &self.seats[client] else { return Err(FailureReason::NotOnline) };
        let wanted = &self.script.clients[client];
        let deadline = self.deadline();

        let doors = doors(cluster)?;
        let mut turn = doors.partition_point(|door| Some(door.node) <= self.nodes[client]);
        loop {
            let door = &doors[turn % doors.len()];
            match former.resume(&door.address, &wanted.password, deadline).await {
                Ok(connection) => {
                    self.seats[client] = Seat::Online(Box::new(connection));
                    self.nodes[client] = Some(door.node);
                    return Ok(());
                }
                Err(cause) if is_final(&cause) || Instant::now() + AGAIN >= deadline => {
                    return Err(FailureReason::NotResumed { client: wanted.name.clone(), cause });
                }
                Err(_) => sleep(AGAIN).await,
            }
            turn += 1;
        }
    }
}

fn is_final(error: &ConnectionError) -> bool {
    matches!(error, ConnectionError::NotResumed | ConnectionError::Miscount { .. })
}

fn doors(cluster: &impl Cluster) -> Result<Vec<Door>, FailureReason> {
    let doors = cluster.doors();
    if doors.is_empty() { Err(FailureReason::Cluster("faults have hit all nodes".to_owned())) } else { Ok(doors) }
}
