//! A client that chats. It sends messages, records all that it receives, and reconnects through another node when its
//! connection breaks.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use conclave_node::locks::Locked;
use conclave_xmpp::{Element, ns};
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};

use super::client::{ClientFailure, DemoClient};
use super::ledger::DemoLog;

/// The interval between messages, across all demo clients.
const EVERY: Duration = Duration::from_millis(50);

/// How many demo clients take turns sending.
const SPEAKERS: u32 = 3;

/// How long a client waits after a failed attempt to reconnect.
const AGAIN: Duration = Duration::from_millis(50);

/// The login timeout, after which the client tries the next node.
///
/// The timeout excludes the room join, which the node always answers. Disconnecting during the join would show the other
/// occupants a leave.
const LOG_IN_MAX: Duration = Duration::from_secs(3);

/// The status code in an occupant's own presence (XEP-0045 §7.2.2).
const SELF: &str = "110";

pub struct DemoSpeaker {
    /// The account's name.
    pub account: &'static str,
    pub nick: &'static str,
    /// This client's position in the sending order, from 0.
    pub number: usize,
    /// The addresses of the nodes. The client initially connects to the first one.
    pub doors: Vec<SocketAddr>,
    pub room: &'static str,
    /// Records what all demo clients send and receive.
    pub ledger: Arc<Mutex<DemoLog>>,
    /// Whether the demo clients should send messages.
    pub talking: watch::Receiver<bool>,
}

impl DemoSpeaker {
    /// Joins the room for the first time. Client 0 also unlocks the room.
    pub async fn begin(&self) -> Result<DemoClient, ClientFailure> {
        let Some(door) = self.doors.first() else { return Err(ClientFailure::Closed) };
        let mut client = self.enter(*door).await?;
        if self.number == 0 {
            // An empty form unlocks the room with its default configuration (XEP-0045 §10.1.2).
            let form = Element::new("x", ns::DATA).with("type", "submit");
            let query = Element::new("query", ns::MUC_OWNER).with_child(form);
            let iq = Element::new("iq", ns::CLIENT).with("type", "set").with("id", "open").with("to", &self.address());
            client.send(&iq.with_child(query)).await?;
            while client.next().await?.name() != "iq" {}
        }
        Ok(client)
    }

    /// Chats until the task is aborted.
    pub async fn chat(self, mut client: DemoClient) -> Result<(), ClientFailure> {
        let mut doors = self.doors.iter().cycle().skip(1);
        loop {
            // Whatever ends the connection, the client reconnects through another node.
            let _broken = self.talk(&mut client).await;
            client = loop {
                let Some(door) = doors.next() else { return Err(ClientFailure::Closed) };
                match self.enter(*door).await {
                    Ok(client) => break client,
                    Err(_) => sleep(AGAIN).await,
                }
            };
        }
    }

    async fn talk(&self, client: &mut DemoClient) -> Result<(), ClientFailure> {
        // Stagger the clients, so that their messages are evenly spaced.
        sleep(EVERY * self.number as u32).await;
        let mut turns = interval(EVERY * SPEAKERS);
        turns.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            tokio::select! {
                _ = turns.tick() => if *self.talking.borrow() {
                    let id = self.ledger.locked().say(self.nick);
                    client.send(&self.message(&id)).await?;
                },
                stanza = client.next() => self.hear(&stanza?),
            }
        }
    }

    async fn enter(&self, door: SocketAddr) -> Result<DemoClient, ClientFailure> {
        let late = |_| ClientFailure::Refused(format!("login timed out after {} s", LOG_IN_MAX.as_secs()));
        let mut client = timeout(LOG_IN_MAX, DemoClient::log_in(door, self.account)).await.map_err(late)??;
        loop {
            let nothing = Element::new("history", ns::MUC).with("maxstanzas", "0");
            let x = Element::new("x", ns::MUC).with_child(nothing);
            let to = format!("{}/{}", self.address(), self.nick);
            client.send(&Element::new("presence", ns::CLIENT).with("to", &to).with_child(x)).await?;
            loop {
                let stanza = client.next().await?;
                let refused = stanza.attribute("type") == Some("error");
                if stanza.name() == "presence" && refused {
                    sleep(AGAIN).await;
                    break;
                }
                let is_self = statuses(&stanza).any(|code| code == SELF);
                self.hear(&stanza);
                if stanza.name() == "presence" && is_self {
                    self.ledger.locked().enter(self.nick, Instant::now());
                    return Ok(client);
                }
            }
        }
    }

    fn hear(&self, stanza: &Element) {
        let from = stanza.attribute("from").and_then(|from| from.split_once('/')).map(|(_, nick)| nick);
        let mut ledger = self.ledger.locked();
        match (stanza.name(), stanza.attribute("type"), stanza.attribute("id")) {
            ("message", Some("groupchat"), Some(id)) if stanza.child("body", ns::CLIENT).is_some() => {
                ledger.hear(self.nick, id, Instant::now());
            }
            ("message", Some("error"), Some(id)) => ledger.refuse(id),
            ("presence", Some("unavailable"), _) => ledger.see_leave(self.nick, from.unwrap_or_default()),
            _ => {}
        }
    }

    fn message(&self, id: &str) -> Element {
        let body = Element::new("body", ns::CLIENT).with_text(id);
        Element::new("message", ns::CLIENT).with("type", "groupchat").with("id", id).with("to", &self.address()).with_child(body)
    }

    fn address(&self) -> String {
        format!("{}@conference.localhost", self.room)
    }
}

fn statuses(presence: &Element) -> impl Iterator<Item = &str> {
    let x = presence.child("x", ns::MUC_USER);
    x.into_iter()
        .flat_map(Element::children)
        .filter(|child| child.name() == "status")
        .filter_map(|status| status.attribute("code"))
}
