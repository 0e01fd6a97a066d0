//! The client's end of one session, through all its connections (XEP-0198).

use std::rc::Rc;

use conclave_xmpp::{Element, Stanza};

use super::connection::{Down, Line, Up};
use super::lifetime::Login;
use super::process::Process;
use crate::simulation::edge_task::bytes_for;
use crate::simulation::stanzas;

pub struct ClientStream {
    login: Login,
    /// The node of its newest connection.
    pub node: u32,
    pub state: State,
    connection: Option<(Rc<Process>, Rc<Line>)>,
    /// The connections that it has left by choice.
    abandoned: Vec<Rc<Line>>,
    /// Whether it has received stanzas while a node still worked on an abandoned attempt to resume. That attempt may take the
    /// session with an outdated count, and the server then refuses the true one.
    pub has_overtaken_itself: bool,
    /// How many stanzas it has received; `None` before its first stream.
    has: Option<u32>,
    sent: Vec<Stanza>,
    pub acknowledged: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum State {
    Away,
    Resuming,
    Online,
    /// The server has refused to resume the session, so the client has given up.
    Refused,
}

impl ClientStream {
    pub fn new(login: Login) -> ClientStream {
        ClientStream {
            login,
            node: 0,
            state: State::Away,
            connection: None,
            abandoned: Vec::new(),
            has_overtaken_itself: false,
            has: None,
            sent: Vec::new(),
            acknowledged: 0,
        }
    }

    pub fn connect(&mut self, process: &Rc<Process>) {
        self.state = State::Resuming;
        self.node = process.node;
        self.connection = Some((process.clone(), process.accept(self.login.clone(), self.has)));
    }

    /// Leaves the connection. Unless `is_noticed`, the node goes on serving it.
    pub fn disconnect(&mut self, is_noticed: bool) {
        if let Some((_, line)) = self.connection.take() {
            line.is_closed.set(line.is_closed.get() || is_noticed);
            self.state = State::Away;
            self.abandoned.push(line);
        }
    }

    /// Gives up the session without closing its stream. The nodes notice the end of all its connections.
    pub fn abandon(mut self) {
        self.disconnect(true);
        self.abandoned.iter().for_each(|line| line.is_closed.set(true));
    }

    pub fn log_out(mut self) {
        self.write(Up::Close);
        // This connection stays open, so that the node reads it to the end.
        self.connection = None;
        self.abandon();
    }

    pub fn is_bound(&self) -> bool {
        self.has.is_some()
    }

    pub fn sent(&self) -> usize {
        self.sent.len()
    }

    /// Whether the server has no stanza for it.
    pub fn has_read_all(&self) -> bool {
        let Some((process, line)) = &self.connection else { return false };
        let Some(held) = process.find(self.login.session.id) else { return false };
        self.state == State::Online && line.down.borrow().is_empty() && held.queue.borrow().unread().stanzas == 0
    }

    /// Whether the server has acknowledged all its stanzas, and has none for it.
    pub fn is_settled(&self) -> bool {
        let Some((_, line)) = &self.connection else { return self.state == State::Refused };
        self.acknowledged == self.sent.len() as u64 && line.up.borrow().is_empty() && self.has_read_all()
    }

    pub fn send(&mut self, stanza: Element) {
        let stanza = Stanza::from_element(stanza).expect("it is a stanza");
        self.write(Up::Stanza(stanza.clone().into()));
        self.sent.push(stanza);
    }

    pub fn acknowledge(&self) {
        if self.login.is_resumable {
            self.write(Up::Acknowledged(self.has.unwrap_or(0)));
        }
    }

    pub fn write(&self, said: Up) {
        if let Some((_, line)) = self.connection.as_ref().filter(|_| self.state == State::Online) {
            line.up.borrow_mut().push_back(said);
        }
    }

    /// Reads all that has arrived, and notices the end of the connection.
    pub fn read(&mut self) -> Vec<Element> {
        let Some((process, line)) = self.connection.clone() else { return Vec::new() };
        let mut arrived = Vec::new();
        for said in line.down.take() {
            match said {
                Down::Resumed(handled) => self.resume(handled),
                Down::Refused => {
                    self.state = State::Refused;
                    self.connection = None;
                }
                Down::Acknowledged(handled) => self.acknowledged = handled,
                Down::Stanza(stanza) => {
                    self.has = self.has.map(|has| has + 1);
                    self.has_overtaken_itself |= self.abandoned.iter().any(|line| !line.is_decided.get());
                    arrived.push(stanzas::parse(&bytes_for(&self.login.session, &stanza)));
                }
            }
        }

        if self.connection.take_if(|_| line.is_closed.get() || !process.is_alive.get()).is_some() {
            self.state = State::Away;
        }
        arrived
    }

    fn resume(&mut self, handled: u64) {
        let jid = &self.login.session.jid;
        let possible = self.acknowledged..=self.sent.len() as u64;
        assert!(possible.contains(&handled), "I17: {jid} resumes with {handled} stanzas handled, not {possible:?}");

        self.state = State::Online;
        self.acknowledged = handled;
        self.has.get_or_insert(0);

        self.acknowledge();
        self.sent[handled as usize..].iter().for_each(|stanza| self.write(Up::Stanza(stanza.clone().into())));
    }
}
