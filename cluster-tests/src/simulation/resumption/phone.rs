//! A client with stream management. It keeps one session through a whole play, and notes what it sees.

use std::collections::BTreeMap;
use std::rc::Rc;

use conclave_xmpp::{Element, FullJid, Session, Stanza, ns};

use super::ROOMS;
use super::connection::{Down, Line, Up};
use super::process::Process;
use crate::simulation::edge_task::bytes_for;
use crate::simulation::stanzas;

pub struct Phone {
    pub session: Session,
    pub nick: String,
    pub state: State,
    connection: Option<(Rc<Process>, Rc<Line>)>,
    /// The connections that it has left by choice.
    abandoned: Vec<Rc<Line>>,
    /// Whether it has received stanzas while a node still worked on an abandoned attempt to resume. That attempt may take the
    /// session with an outdated count, and the server then refuses the true one.
    pub has_overtaken_itself: bool,
    /// How many stanzas it has received; `None` before its first stream.
    has: Option<u32>,
    /// All stanzas that it has sent, each with its shard.
    sent: Vec<(u16, Stanza)>,
    acknowledged: u64,
    /// By shard.
    pub rooms: [RoomView; 2],
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum State {
    Away,
    Resuming,
    Online,
    /// The server has refused to resume the session, so the client has given up.
    Refused,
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
    pub fn new(id: u64) -> Phone {
        let session = Session { jid: FullJid::parse(&format!("p{id}@example.org/r")).expect("it is a full JID"), id };
        let (nick, rooms) = (format!("P{id}"), Default::default());
        Phone {
            session,
            nick,
            state: State::Away,
            connection: None,
            abandoned: Vec::new(),
            has_overtaken_itself: false,
            has: None,
            sent: Vec::new(),
            acknowledged: 0,
            rooms,
        }
    }

    pub fn connect(&mut self, process: &Rc<Process>) {
        (self.state, self.connection) =
            (State::Resuming, Some((process.clone(), process.accept(self.session.clone(), self.has))));
    }

    /// Leaves the connection. Unless `is_noticed`, the node goes on serving it.
    pub fn disconnect(&mut self, is_noticed: bool) {
        if let Some((_, line)) = self.connection.take() {
            line.is_closed.set(line.is_closed.get() || is_noticed);
            self.state = State::Away;
            self.abandoned.push(line);
        }
    }

    pub fn is_in(&self, shard: u16) -> bool {
        self.state != State::Refused && self.rooms[usize::from(shard)].statuses.contains_key(&self.nick)
    }

    /// Whether the server has acknowledged all its stanzas, and has none for it.
    pub fn is_settled(&self) -> bool {
        let Some((process, line)) = &self.connection else { return self.state == State::Refused };
        let is_empty = line.up.borrow().is_empty() && line.down.borrow().is_empty();
        let has_all = process.find(self.session.id).is_some_and(|held| held.queue.borrow().unread().stanzas == 0);
        self.state == State::Online && self.acknowledged == self.sent.len() as u64 && is_empty && has_all
    }

    pub fn join(&mut self, shard: u16) {
        if !std::mem::replace(&mut self.rooms[usize::from(shard)].has_asked_to_join, true) {
            self.send(shard, stanzas::join(ROOMS[usize::from(shard)], &self.nick, None));
        }
    }

    pub fn say(&mut self, shard: u16) {
        let id = format!("{}-{}", self.nick, self.sent.len());
        self.send(shard, stanzas::say(ROOMS[usize::from(shard)], &id));
        self.rooms[usize::from(shard)].said.push(id);
    }

    pub fn change_status(&mut self, shard: u16) {
        let to = format!("{}/{}", ROOMS[usize::from(shard)], self.nick);
        let status = Element::new("status", ns::CLIENT).with_text(&self.sent.len().to_string());
        self.send(shard, Element::new("presence", ns::CLIENT).with("to", &to).with_child(status));
    }

    pub fn acknowledge(&self) {
        self.write(Up::Acknowledged(self.has.unwrap_or(0)));
    }

    pub fn write(&self, said: Up) {
        if let Some((_, line)) = self.connection.as_ref().filter(|_| self.state == State::Online) {
            line.up.borrow_mut().push_back(said);
        }
    }

    /// Reads all that has arrived, and notices the end of the connection.
    pub fn read(&mut self) {
        let Some((process, line)) = self.connection.clone() else { return };
        for said in line.down.take() {
            match said {
                Down::Resumed(handled) => self.resumed(handled),
                Down::Refused => (self.state, self.connection) = (State::Refused, None),
                Down::Acknowledged(handled) => self.acknowledged = handled,
                Down::Stanza(stanza) => self.take(&stanzas::parse(&bytes_for(&self.session, &stanza))),
            }
        }
        if self.connection.take_if(|_| line.is_closed.get() || !process.is_alive.get()).is_some() {
            self.state = State::Away;
        }
    }

    fn resumed(&mut self, handled: u64) {
        let possible = self.acknowledged..=self.sent.len() as u64;
        assert!(possible.contains(&handled), "I17: {} resumes with {handled} stanzas handled, not {possible:?}", self.nick);
        (self.state, self.acknowledged, self.has) = (State::Online, handled, self.has.or(Some(0)));
        self.acknowledge();
        self.sent[handled as usize..].iter().for_each(|(shard, stanza)| self.write(Up::Stanza(*shard, stanza.clone().into())));
    }

    fn send(&mut self, shard: u16, stanza: Element) {
        let stanza = Stanza::from_element(stanza).expect("it is a stanza");
        self.write(Up::Stanza(shard, stanza.clone().into()));
        self.sent.push((shard, stanza));
    }

    fn take(&mut self, stanza: &Element) {
        self.has = self.has.map(|has| has + 1);
        self.has_overtaken_itself |= self.abandoned.iter().any(|line| !line.is_decided.get());
        let shard = ROOMS.iter().position(|room| stanzas::room(stanza) == Some(room)).expect("only rooms send stanzas");
        let [id, nick] = [stanza.attribute("id"), stanzas::nick(stanza)].map(|text| text.unwrap_or_default().to_owned());
        let (view, text) = (&mut self.rooms[shard], |name| stanza.child(name, ns::CLIENT).map(Element::text));
        match (stanza.name(), stanza.attribute("type")) {
            (_, Some("error")) => _ = view.errors.insert(id, stanzas::error_text(stanza)),
            ("presence", None) => _ = view.statuses.insert(nick, text("status").unwrap_or_default()),
            ("presence", _) => {
                view.statuses.remove(&nick);
                view.left.push(nick);
            }
            _ => view.heard.extend(text("body")),
        }
    }
}
