//! A client in the rooms. It keeps one resumable session through a whole play, and notes what it sees.

use std::collections::BTreeMap;

use conclave_accounts::BindOptions;
use conclave_xmpp::{Element, Session, ns};

use super::ROOMS;
use super::client_stream::{ClientStream, State};
use super::lifetime::Login;
use super::meta::account;
use crate::simulation::stanzas;

pub struct Phone {
    pub session: Session,
    pub nick: String,
    pub stream: ClientStream,
    /// The stanzas that are not from `ROOMS`.
    pub others: Vec<Element>,
    /// By shard.
    pub rooms: [RoomView; 2],
}

#[derive(Default)]
pub struct RoomView {
    pub has_asked_to_join: bool,
    /// The ids of the client's own messages.
    pub said: Vec<String>,
    /// The ids of all messages that it has received.
    pub heard: Vec<String>,
    /// The texts of errors, by the stanza's id.
    pub errors: BTreeMap<String, String>,
    /// The status text of each occupant, by nick.
    pub statuses: BTreeMap<String, String>,
    /// The nicks that it has seen leaving.
    pub left: Vec<String>,
}

impl Phone {
    pub fn new(name: &str, id: u64) -> Phone {
        Phone::with_resource(name, "r", id)
    }

    pub fn with_resource(name: &str, resource: &str, id: u64) -> Phone {
        let session = Session { jid: account(name).with_resource(resource).expect("it is a resource"), id };
        let stream = ClientStream::new(Login { session: session.clone(), options: BindOptions::default(), is_resumable: true });
        Phone { session, nick: format!("P{id}"), stream, others: Vec::new(), rooms: Default::default() }
    }

    pub fn is_in(&self, shard: u16) -> bool {
        self.stream.state != State::Refused && self.rooms[usize::from(shard)].statuses.contains_key(&self.nick)
    }

    pub fn join(&mut self, shard: u16) {
        if !std::mem::replace(&mut self.rooms[usize::from(shard)].has_asked_to_join, true) {
            self.stream.send(stanzas::join(ROOMS[usize::from(shard)], &self.nick, None));
        }
    }

    pub fn say(&mut self, shard: u16) {
        let id = format!("P{}-{}", self.session.id, self.stream.sent());
        self.stream.send(stanzas::say(ROOMS[usize::from(shard)], &id));
        self.rooms[usize::from(shard)].said.push(id);
    }

    pub fn change_status(&mut self, shard: u16) {
        let to = format!("{}/{}", ROOMS[usize::from(shard)], self.nick);
        let status = Element::new("status", ns::CLIENT).with_text(&self.stream.sent().to_string());
        self.stream.send(Element::new("presence", ns::CLIENT).with("to", &to).with_child(status));
    }

    pub fn read(&mut self) {
        for stanza in self.stream.read() {
            match ROOMS.iter().position(|room| stanzas::room(&stanza) == Some(room)) {
                Some(shard) => self.take(shard, &stanza),
                None => self.others.push(stanza),
            }
        }
    }

    fn take(&mut self, shard: usize, stanza: &Element) {
        let [id, nick] = [stanza.attribute("id"), stanzas::nick(stanza)].map(|text| text.unwrap_or_default().to_owned());
        let (view, text) = (&mut self.rooms[shard], |name| stanza.child(name, ns::CLIENT).map(Element::text));
        match (stanza.name(), stanza.attribute("type")) {
            (_, Some("error")) => _ = view.errors.insert(id, stanzas::error_text(stanza)),
            ("presence", None) => _ = view.statuses.insert(nick, text("status").unwrap_or_default()),
            ("presence", _) => {
                let is_own_failure = [110, 333].iter().all(|code| stanzas::codes(stanza).contains(code));
                assert!(!is_own_failure, "I15: {} gets status 333, and would not rejoin", self.session.jid);
                view.statuses.remove(&nick);
                view.left.push(nick);
            }
            _ => view.heard.extend(text("body")),
        }
    }
}
