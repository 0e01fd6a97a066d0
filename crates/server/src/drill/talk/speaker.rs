//! One client of a talk. It writes all that it sends and receives into the ledger.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use conclave_client::{Connection, ConnectionError};
use conclave_node::locks::Locked;
use conclave_xmpp::{BareJid, Element, ns};
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep};

use super::{Mode, Person, Scene};

/// The time between two messages of one client. That is half the default of `session_stanzas_per_second`.
const INTERVAL: Duration = Duration::from_millis(200);

/// A client that expects messages and gets none for this long takes its connection for dead. A machine without power closes none.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(5);

/// The timeout for one address. A node answers a resumption only when the session's former node counts as dead.
const ATTEMPT_MAX: Duration = Duration::from_secs(10);

/// The pause after a failed attempt.
const AGAIN: Duration = Duration::from_millis(50);

/// How long the client asks the server to keep its session. That is the default of `resume_seconds_max`.
const RESUME_SECONDS: u64 = 300;

pub(super) struct Speaker {
    scene: Arc<Scene>,
    /// Its index in the cast.
    number: usize,
    connection: Connection,
    address: SocketAddr,
    /// Why the first login has passed over other addresses.
    pub unreachable: Vec<String>,
    /// When the connection last showed life, or had nothing to deliver.
    alive_at: Instant,
}

impl Speaker {
    /// Each client begins at another address. Like an app, it passes over those that it cannot reach.
    pub async fn log_in(scene: Arc<Scene>, number: usize) -> Result<Speaker, String> {
        let cast = &scene.cast;
        let mut addresses = cast.entrance.addresses().await?;
        let first = number % addresses.len();
        addresses.rotate_left(first);

        let mut failures = Vec::new();
        for address in addresses {
            let (jid, roots) = (cast.people[number].jid.clone(), cast.entrance.roots.clone());
            let deadline = Instant::now() + ATTEMPT_MAX;
            match Connection::open_securely(&address.to_string(), jid, &cast.password, roots, deadline).await {
                Ok(mut connection) => {
                    connection.enable(RESUME_SECONDS, deadline).await.map_err(|cause| explain(address, &cause))?;
                    return Ok(Speaker { scene, number, connection, address, unreachable: failures, alive_at: Instant::now() });
                }
                Err(cause @ ConnectionError::Unreachable { .. }) => failures.push(cause.to_string()),
                Err(cause) => return Err(format!("a client cannot log in: {}", explain(address, &cause))),
            }
        }
        Err(format!("a client cannot reach the service: {}", failures.join("; ")))
    }

    pub async fn join_rooms(&mut self) -> Result<(), String> {
        let scene = self.scene.clone();
        for room in &scene.cast.rooms {
            self.join(room).await.map_err(|cause| format!("{} cannot join {room}: {cause}", self.person().nick))?;
        }
        Ok(())
    }

    async fn join(&mut self, room: &BareJid) -> Result<(), String> {
        let deadline = Instant::now() + self.scene.cast.patience;
        let seat = format!("{room}/{}", self.person().nick);
        let presence = Element::new("presence", ns::CLIENT).with("to", &seat).with_child(Element::new("x", ns::MUC));
        self.connection.send(&presence, deadline).await.map_err(|cause| cause.to_string())?;

        loop {
            let stanza = self.connection.next(deadline).await.map_err(|cause| cause.to_string())?.ok_or("it does not answer")?;
            let from = stanza.attribute("from").unwrap_or_default();
            if stanza.attribute("type") == Some("error") {
                return Err(error_of(&stanza));
            }

            // XEP-0045 §7.2.15: the subject ends a join.
            if from == room.as_str() && stanza.child("subject", ns::CLIENT).is_some() {
                return Ok(());
            }
            self.hear(&stanza);
        }
    }

    /// Fails if the client cannot come back after a broken connection.
    pub async fn run(mut self, mut mode: watch::Receiver<Mode>) -> Result<(), String> {
        while let Err(since) = self.talk(&mut mode).await {
            self.scene.ledger.locked().lose_connection(self.number);
            self.resume().await.map_err(|cause| format!("{} {cause}", self.person().nick))?;
            self.scene.ledger.locked().come_back(self.number, since.elapsed());
        }

        self.connection.acknowledge();
        let _ = self.connection.close(Instant::now() + ATTEMPT_MAX).await;
        Ok(())
    }

    /// Returns when the talk ends. The error is the time since which the connection has been dead.
    async fn talk(&mut self, mode: &mut watch::Receiver<Mode>) -> Result<(), Instant> {
        // The clients take turns, so that the messages are evenly spaced.
        let offset = INTERVAL * self.number as u32 / self.scene.cast.people.len() as u32;
        let mut turns = interval_at(Instant::now() + offset, INTERVAL);
        turns.set_missed_tick_behavior(MissedTickBehavior::Skip);
        self.alive_at = Instant::now();

        loop {
            tokio::select! {
                stanza = self.connection.next(Instant::now() + SILENCE_MAX) => {
                    if let Some(stanza) = stanza.map_err(|_| Instant::now())? {
                        self.alive_at = Instant::now();
                        self.hear(&stanza);
                    }
                }
                _ = turns.tick() => {
                    let mode = *mode.borrow();
                    if mode == Mode::Leave {
                        return Ok(());
                    }
                    self.take_turn(mode).await?;
                }
            }
        }
    }

    async fn take_turn(&mut self, mode: Mode) -> Result<(), Instant> {
        if self.connection.unacknowledged() == 0 {
            self.alive_at = Instant::now();
        } else if self.alive_at.elapsed() > SILENCE_MAX {
            return Err(self.alive_at);
        }
        if mode != Mode::Speak {
            return Ok(());
        }

        let rooms = &self.scene.cast.rooms;
        let said = self.scene.ledger.locked().say(self.number, rooms.len(), Instant::now());
        let id = said.id.to_string();
        let body = Element::new("body", ns::CLIENT).with_text(&format!("drill message {id}"));
        let message =
            Element::new("message", ns::CLIENT).with("type", "groupchat").with("id", &id).with("to", rooms[said.room].as_str());

        // After a failure, the connection keeps the message for the resumption.
        self.connection.send(&message.with_child(body), Instant::now() + SILENCE_MAX).await.map_err(|_| Instant::now())
    }

    /// Tries the addresses in turn. The error continues a sentence about the client.
    async fn resume(&mut self) -> Result<(), String> {
        let scene = self.scene.clone();
        let cast = &scene.cast;
        let deadline = Instant::now() + cast.patience;

        let mut failures = BTreeMap::new();
        while Instant::now() < deadline {
            if let Ok(addresses) = cast.entrance.addresses().await {
                self.address = self.next_among(&addresses, failures.is_empty());
            }
            let address = self.address;

            match self.connection.resume(&address.to_string(), &cast.password, Instant::now() + ATTEMPT_MAX).await {
                Ok(connection) => {
                    self.connection = connection;
                    return Ok(());
                }
                Err(cause @ (ConnectionError::NotResumed | ConnectionError::Miscount { .. })) => {
                    return Err(format!("has lost its session: {}", explain(address, &cause)));
                }
                Err(cause) => drop(failures.insert(address, explain(address, &cause))),
            }
            sleep(AGAIN).await;
        }

        let failures = Vec::from_iter(failures.into_values()).join("; ");
        Err(format!("has reached no running node for {} s: {failures}", cast.patience.as_secs()))
    }

    /// The clients of one address begin at different others. Otherwise all would end up at one node.
    fn next_among(&self, addresses: &[SocketAddr], is_first_attempt: bool) -> SocketAddr {
        let next = addresses.partition_point(|address| *address <= self.address);
        let others = addresses.len().saturating_sub(1).max(1);
        let skipped = if is_first_attempt { self.number / addresses.len() % others } else { 0 };
        addresses[(next + skipped) % addresses.len()]
    }

    fn hear(&self, stanza: &Element) {
        let id = stanza.attribute("id").and_then(|id| id.parse().ok());
        let nick = stanza.attribute("from").and_then(|from| from.split_once('/')).map(|(_, nick)| nick);

        let mut ledger = self.scene.ledger.locked();
        match (stanza.name(), stanza.attribute("type"), id) {
            ("message", Some("groupchat"), Some(id)) if nick.is_some() => ledger.hear(self.number, id, Instant::now()),
            ("message", Some("error"), Some(id)) => ledger.refuse(id, error_of(stanza)),
            ("presence", Some("unavailable"), _) => ledger.see_leave(nick.unwrap_or_default()),
            _ => {}
        }
    }

    fn person(&self) -> &Person {
        &self.scene.cast.people[self.number]
    }
}

fn explain(address: SocketAddr, cause: &ConnectionError) -> String {
    match cause {
        ConnectionError::Unreachable { .. } => cause.to_string(),
        ConnectionError::Tls(_) => format!("at {address}, {cause}; to trust a private CA, name it with --ca-file"),
        ConnectionError::Xml(_) => {
            format!("{address} does not speak XMPP with STARTTLS; it may be a port for direct TLS or HTTP")
        }
        _ => format!("at {address}, {cause}"),
    }
}

/// The condition and the text of a stanza error.
fn error_of(stanza: &Element) -> String {
    let parts = stanza.child("error", ns::CLIENT).into_iter().flat_map(Element::children);
    let words = parts.map(|part| if part.name() == "text" { part.text() } else { part.name().to_owned() });
    Vec::from_iter(words).join(": ")
}
