//! Clients that connect, ask, and read.

use std::rc::Rc;

use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::{Request, RequestKind};
use conclave_xmpp::{BareJid, Element, FullJid, Session, Stanza};

use super::super::client::SimulatedClient;
use super::super::edge_task::Bound;
use super::super::stanzas;
use super::World;
use crate::judge::{Event, HistoryLine};

/// The distance between two session ids of a node. Ids of other nodes are in between.
const ID_STEP: u64 = 10;

impl World {
    /// Connects a client to a node, as another session of an account. Returns its position among the clients.
    pub fn connect(&mut self, name: &str, node: u32) -> usize {
        self.connect_as(name, "r", node)
    }

    /// The same with a resource.
    pub fn connect_as(&mut self, name: &str, resource: &str, node: u32) -> usize {
        let account = BareJid::parse(&format!("{name}@example.org")).unwrap_or_else(|error| panic!("{error}"));
        let jid: FullJid = account.with_resource(resource).unwrap_or_else(|error| panic!("{error}"));
        self.connect_session(name, jid, node)
    }

    /// The same with a full JID.
    pub fn connect_jid(&mut self, jid: &str, node: u32) -> usize {
        let jid = FullJid::parse(jid).unwrap_or_else(|error| panic!("{error}"));
        self.connect_session(&jid.to_string(), jid, node)
    }

    fn connect_session(&mut self, name: &str, jid: FullJid, node: u32) -> usize {
        // A later session of a full JID must have a higher id. Otherwise the home does not let it hold the full JID.
        let former = self.clients.iter().filter(|client| client.session.jid == jid).map(|client| client.session.id).max();
        let next = self.nodes.get(&node).map_or(0, |node| node.next_session);
        let id = former.map_or(next, |former| next + former.saturating_sub(next).next_multiple_of(ID_STEP));
        let session = Session { jid, id };
        let client = SimulatedClient::new(name, node, session.clone());
        let bound =
            Bound { session: session.clone(), inbox: client.inbox.clone(), is_reset: client.is_reset.clone(), taken: 0.into() };
        if let Some(node) = self.nodes.get_mut(&node) {
            assert!(node.alive, "a client connects to a node that is dead");
            node.next_session = id + ID_STEP;
            node.edge.sessions().bound.insert(session.id, Rc::new(bound));
        }
        self.clients.push(client);
        self.clients.len() - 1
    }

    /// A node tells the home that it is about to end its streams. Returns the position of the session with which it does so.
    pub fn edge_ends(&mut self, node: u32) -> usize {
        let own = self.connect_as("node", "own", node);
        self.ask(own, RequestKind::EdgeEnds);
        own
    }

    /// Ends the connection of a client. Its node knows that at once.
    pub fn disconnect(&mut self, client: usize) {
        self.ask(client, RequestKind::LeaveRooms(Vec::new()));
        let (node, id) = (self.clients[client].node, self.clients[client].session.id);
        if let Some(node) = self.nodes.get_mut(&node) {
            node.edge.sessions().bound.remove(&id);
        }
        self.cut_off(client);
    }

    pub(super) fn cut_off(&mut self, at: usize) {
        let client = &mut self.clients[at];
        client.connected = false;
        client.pending.clear();
        let rooms: Vec<String> = std::mem::take(&mut client.stays).into_keys().collect();
        for send in std::mem::take(&mut client.sends) {
            self.record(at, stanzas::ROOM, Event::Unknown { send });
        }
        for room in rooms {
            self.record(at, &room, Event::Left { why: "cut off".to_owned() });
        }
    }

    /// A client sends a stanza to a room.
    pub fn send(&mut self, client: usize, stanza: Element) {
        let to = stanza.attribute("to").unwrap_or_default();
        let room = to.split('/').next().unwrap_or_default().to_owned();
        if stanza.name() == "message"
            && let Some(send) = stanza.attribute("id").map(str::to_owned)
        {
            self.clients[client].sends.insert(send.clone());
            self.record(client, &room, Event::say(&send));
        }
        let stanza = Stanza::from_element(stanza).unwrap_or_else(|error| panic!("{error:?}"));
        let room = BareJid::parse(&room).unwrap_or_else(|error| panic!("{error}"));
        self.ask(client, RequestKind::Room(room, stanza.into()));
    }

    pub(crate) fn ask(&mut self, at: usize, kind: RequestKind) {
        let client = &mut self.clients[at];
        let number = client.next_number;
        client.next_number += 1;
        client.pending.insert(number);
        let (session, node) = (client.session.clone(), client.node);
        if let Some(node) = self.nodes.get_mut(&node).filter(|node| node.alive) {
            node.edge.ask(
                Request { session, generation: 0, login_version: 0, stream: None, number, floor: number, kind },
                &mut self.net,
            );
        }
    }

    /// The clients of a node read what they were sent.
    pub(super) fn read(&mut self, id: u32) {
        let Some(node) = self.nodes.get_mut(&id).filter(|_| !self.is_shard) else { return };
        let answered = std::mem::take(&mut node.edge.answered);
        for at in 0..self.clients.len() {
            if self.clients[at].node != id || !self.clients[at].connected {
                continue;
            }
            let stanzas = std::mem::take(&mut *self.clients[at].inbox.borrow_mut());
            for bytes in stanzas {
                let stanza = stanzas::parse(&bytes);
                self.arrivals.push((at, stanza.clone()));
                for (room, event) in self.clients[at].take(self.net.now, stanza) {
                    self.record(at, &room, event);
                }
            }
            for (session, number, verdict) in &answered {
                let client = &mut self.clients[at];
                if client.session.id != *session {
                    continue;
                }
                let was_relayed = client.relayed.remove(number);
                if !client.pending.remove(number) && !was_relayed {
                    client.oddities.push(format!("request {number} is answered again"));
                }
                if *verdict == Some(HomeReply::Done) && !was_relayed {
                    client.answers.push(*number);
                }
                if *verdict == Some(HomeReply::Relayed) {
                    client.relayed.insert(*number);
                }
            }

            if self.clients[at].is_reset.get() {
                self.disconnect(at);
            }
        }
    }

    pub(super) fn record(&mut self, client: usize, room: &str, event: Event) {
        let client = &self.clients[client];
        // The number of the line stands in for its time.
        let at = self.history.lines.len() as u64;
        self.history.lines.push(HistoryLine { at, session: client.label(), node: client.node, room: room.to_owned(), event });
    }
}
