//! What mobile apps do: they upload files, sleep until a push comes, log in by token, and register by invitation. They play beside
//! the people in the rooms. Each actor repeats its round until the faults are over, and then checks everything through every node.

mod files;
pub mod http;
mod invitations;
mod push_service;
mod sender;
mod sleeper;
mod tokens;
mod xml_stream;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use conclave_client::Connection;
use conclave_xmpp::{Element, FullJid};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Duration, Instant, sleep, timeout};
use tokio_rustls::TlsConnector;

use super::cast::bare;
use super::client::{is_error, stanza};
use super::recorder::Recorder;
use crate::arena::Arena;
use crate::arena::doors::Doors;
use crate::arena::side_ports::SidePorts;
use crate::dice::Dice;
use crate::judge::{Event, Phase, PhoneEvent};

/// Accounts that the cluster must have. Each has a phone that sleeps.
pub const SLEEPERS: [&str; 4] = ["finn", "gus", "hana", "ines"];

/// The cluster must have this account, too. It has no other sessions, which a new password could end.
pub const PASSWORD_CHANGER: &str = "jo";

/// The password of that account, and of the invitees. A user cannot choose the usual one.
pub const CHOSEN_PASSWORD: &str = "a walk in the garden";

/// Accounts of the people in the rooms, which upload through another session.
const UPLOADERS: [&str; 2] = ["user", "user2"];

/// The number of actors: those above, two with tokens, and one with invitations.
pub(super) const APPS: usize = SLEEPERS.len() + UPLOADERS.len() + 3;

/// How long one exchange with a node may take. A node answers after 4.5 s if no home does.
const PATIENCE: Duration = Duration::from_secs(6);

/// The pause after a failed attempt.
const RETRY_AFTER: Duration = Duration::from_millis(500);

/// The error says why an attempt has failed. During faults, any attempt may.
type Attempt<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// The actors, at work. Dropping this ends them.
pub struct Phones {
    shared: Arc<Shared>,
    actors: JoinSet<()>,
    _push_service: JoinSet<()>,
}

struct Shared {
    doors: Doors,
    tls: TlsConnector,
    recorder: Recorder,
    phase: watch::Receiver<Phase>,
    /// The actors that are ready for the faults.
    arrived: watch::Sender<BTreeSet<String>>,
    /// When each phone last got a push.
    pushes: watch::Sender<BTreeMap<String, Instant>>,
}

impl Phones {
    /// The arena must have [side ports](crate::arena::side_ports), and uploads must be on.
    pub fn begin(seed: u64, arena: &Arena, recorder: Recorder, phase: watch::Receiver<Phase>) -> Result<Phones, String> {
        let (arrived, pushes) = Default::default();
        let shared = Arc::new(Shared { doors: arena.doors(), tls: arena.tls_connector()?, recorder, phase, arrived, pushes });
        let mut dice = Dice::new(seed);
        let mut actor = |account, resource| Actor { shared: shared.clone(), account, resource, dice: Dice::new(dice.throw()) };
        let mut actors = JoinSet::new();
        for (account, node) in SLEEPERS.into_iter().zip(1..) {
            actors.spawn(sleeper::play(actor(account, "phone"), actor("user3", account), node));
        }
        for account in UPLOADERS {
            actors.spawn(files::play(actor(account, "camera")));
        }
        actors.spawn(tokens::play_logouts(actor("user4", "app")));
        actors.spawn(tokens::play_password_changes(actor(PASSWORD_CHANGER, "app")));
        actors.spawn(invitations::play(actor("admin", "inviter")));
        let _push_service = JoinSet::from_iter([push_service::serve(actor("push", "service"))]);
        Ok(Phones { shared, actors, _push_service })
    }

    /// Waits until each actor has done its part once, so that every run tests every invariant.
    pub async fn arrived(&self, limit: Duration) -> Result<(), String> {
        let mut arrived = self.shared.arrived.subscribe();
        let waited = timeout(limit, arrived.wait_for(|arrived| arrived.len() == APPS)).await.map(drop);
        waited.map_err(|_| format!("of {APPS} apps, only {:?} work after {limit:?}", *arrived.borrow()))
    }

    /// Waits for the last checks. The phase must be liveness.
    pub async fn finished(mut self, limit: Duration) -> Result<(), String> {
        let all = async {
            while self.actors.join_next().await.transpose().map_err(|error| error.to_string())?.is_some() {}
            Ok(())
        };
        timeout(limit, all).await.unwrap_or_else(|_| Err(format!("{} apps have not finished after {limit:?}", self.actors.len())))
    }
}

/// One app. Its full JID names it in the history.
struct Actor {
    shared: Arc<Shared>,
    account: &'static str,
    resource: &'static str,
    dice: Dice,
}

impl Actor {
    fn jid(&self) -> String {
        format!("{}/{}", bare(self.account), self.resource)
    }

    fn note(&self, node: u32, event: PhoneEvent) {
        self.shared.recorder.record(&self.jid(), node, "", Event::Phone(event));
    }

    /// The time of the history.
    fn now(&self) -> u64 {
        self.shared.recorder.time_of(std::time::Instant::now())
    }

    fn are_faults_over(&self) -> bool {
        *self.shared.phase.borrow() >= Phase::Liveness
    }

    async fn await_phase(&self, wanted: Phase) {
        // An error means that the run is over.
        let _ = self.shared.phase.clone().wait_for(|phase| *phase >= wanted).await;
    }

    /// Returns when the faults begin.
    async fn arrive(&self) {
        self.shared.arrived.send_if_modified(|arrived| arrived.insert(self.jid()));
        self.await_phase(Phase::Safety).await;
    }

    /// Records the failure of an attempt, and pauses after it.
    async fn tolerate<T>(&self, attempt: Attempt<T>) -> Option<T> {
        if let Err(error) = &attempt {
            self.note(0, PhoneEvent::Failed { why: error.to_string() });
            sleep(RETRY_AFTER).await;
        }
        attempt.ok()
    }

    /// Ends a round with a random pause.
    async fn rest(&mut self, round: Attempt<()>, pause_ms_max: u64) {
        if self.tolerate(round).await.is_some() {
            self.arrive().await;
        }
        sleep(Duration::from_millis(self.dice.below(pause_ms_max))).await;
    }

    /// The nodes that run.
    fn nodes(&self) -> Vec<SidePorts> {
        self.shared.doors.side_ports()
    }

    fn any_node(&mut self) -> Attempt<SidePorts> {
        let nodes = self.nodes();
        if nodes.is_empty() { Err("no node runs".into()) } else { Ok(*self.dice.pick(&nodes)) }
    }

    /// The address for clients of this node, or of the next one that runs.
    fn door(&self, node: u32) -> Attempt<String> {
        Ok(self.shared.doors.beginning_with(node).into_iter().next().ok_or("no node runs")?.1)
    }

    async fn log_in_at(&self, node: u32) -> Attempt<Connection> {
        let (address, jid) = (self.door(node)?, FullJid::parse(&self.jid())?);
        Ok(Connection::open(&address, jid, self.password(), deadline()).await?)
    }

    fn password(&self) -> &'static str {
        if self.account == PASSWORD_CHANGER { CHOSEN_PASSWORD } else { "password" }
    }

    async fn log_in(&mut self) -> Attempt<Connection> {
        let node = self.any_node()?.node;
        self.log_in_at(node).await
    }

    /// Sends an IQ, and returns its result or error. An answer to an earlier connection's IQ has another id.
    async fn exchange(&self, connection: &mut Connection, to: &str, kind: &str, payload: &str) -> Attempt<Element> {
        let id = self.now().to_string();
        send(connection, &format!("<iq type='{kind}' id='{id}' to='{to}'>{payload}</iq>")).await?;
        answer(connection, &id).await
    }

    /// Sends an IQ, and returns its result.
    async fn ask(&self, connection: &mut Connection, to: &str, kind: &str, payload: &str) -> Attempt<Element> {
        accepted(self.exchange(connection, to, kind, payload).await?)
    }
}

fn deadline() -> Instant {
    Instant::now() + PATIENCE
}

async fn send(connection: &mut Connection, text: &str) -> Attempt<()> {
    Ok(connection.send(&stanza(text), deadline()).await?)
}

/// Skips all stanzas before the one with this id.
async fn answer(connection: &mut Connection, id: &str) -> Attempt<Element> {
    let deadline = deadline();
    loop {
        let stanza = connection.next(deadline).await?.ok_or("the node does not answer")?;
        if stanza.attribute("id") == Some(id) {
            return Ok(stanza);
        }
    }
}

fn accepted(answer: Element) -> Attempt<Element> {
    if is_error(&answer) { Err(answer.to_string().into()) } else { Ok(answer) }
}
