//! An edge of the simulation. It carries out the outputs of the edge's driver over the simulated network.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use conclave_accounts::Profile;
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::{Request, RequestKind};
use conclave_cluster::edge::Bounce;
use conclave_cluster::edge::driver::{EdgeDriver, EdgeDriverOutput, NewHome};
use conclave_cluster::journal::marks::Progress;
use conclave_cluster::wire::delivery::{ToEdge, ToHome};
use conclave_cluster::{Sessions, beat};
use conclave_meta::Incarnation;
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{Encoded, FullJid, Jid, Session, Timestamp};

use super::net::{AgendaEvent, SimulatedNet};

/// The sessions of a node, with the stanzas that each has not read yet.
#[derive(Default)]
pub struct SimulatedSessions {
    pub bound: BTreeMap<u64, Rc<dyn Receiver>>,
}

/// The way to a session. The methods are those of `Sessions`.
pub trait Receiver {
    fn session(&self) -> &Session;

    fn push(&self, stanza: Outgoing);

    fn replaced(&self) {}

    fn lost_seat(&self) {}

    fn mark(&self, _index: u64) {}

    fn progress(&self) -> Progress {
        Progress::default()
    }

    fn moved(&self, _moves: u32) {}

    fn caught_up(&self, _stanzas: Vec<Outgoing>) {}

    fn note_profile(&self, _profile: &Profile) {}

    fn blocks(&self, _sender: &[Jid]) -> bool {
        false
    }

    /// The edge has lost frames for good. It says so before it delivers the next one.
    fn missed(&self) {}
}

/// The way to a session that cannot be resumed.
pub struct Bound {
    pub session: Session,
    pub inbox: Rc<RefCell<Vec<Vec<u8>>>>,
    /// Whether the node has ended it, because it has lost a seat.
    pub is_reset: Rc<Cell<bool>>,
    /// The last mark. The client takes each stanza at once.
    pub taken: Cell<u64>,
}

/// A stanza as the client of `session` reads it.
pub fn bytes_for(session: &Session, stanza: &Outgoing) -> Vec<u8> {
    match stanza {
        Outgoing::Stanza(stanza) => stanza.for_receiver(session.jid.as_str()),
        Outgoing::Whole(bytes) | Outgoing::Copy(bytes) => bytes.to_vec(),
    }
}

impl Bound {
    pub fn new(session: Session) -> Bound {
        Bound { session, inbox: Rc::default(), is_reset: Rc::default(), taken: 0.into() }
    }
}

impl Receiver for Bound {
    fn session(&self) -> &Session {
        &self.session
    }

    fn push(&self, stanza: Outgoing) {
        if !self.is_reset.get() {
            self.inbox.borrow_mut().push(bytes_for(&self.session, &stanza));
        }
    }

    fn lost_seat(&self) {
        self.is_reset.set(true);
    }

    fn mark(&self, index: u64) {
        self.taken.set(index);
    }

    fn progress(&self) -> Progress {
        Progress { taken: self.taken.get(), has_more: false }
    }
}

impl Sessions for SimulatedSessions {
    type Handle = Rc<dyn Receiver>;

    fn find(&self, session: &Session) -> Option<Self::Handle> {
        self.bound.get(&session.id).filter(|bound| bound.session() == session).cloned()
    }

    fn send(&self, to: &Self::Handle, stanza: &Encoded) {
        to.push(Outgoing::Stanza(stanza.clone()));
    }

    fn send_whole(&self, to: &Self::Handle, bytes: &[u8]) -> bool {
        to.push(Outgoing::Whole(bytes.to_vec().into()));
        true
    }

    fn send_copy(&self, to: &Self::Handle, bytes: &[u8]) -> bool {
        to.push(Outgoing::Copy(bytes.to_vec().into()));
        true
    }

    fn queue(&self, to: &Self::Handle, stanza: Outgoing) {
        to.push(stanza);
    }

    fn mark(&self, session: &Self::Handle, index: u64) {
        session.mark(index);
    }

    fn progress(&self, session: &Self::Handle) -> Progress {
        session.progress()
    }

    fn replaced(&self, session: &Self::Handle) {
        session.replaced();
    }

    fn lost_seat(&self, session: &Self::Handle) {
        session.lost_seat();
    }

    fn moved(&self, session: &Self::Handle, moves: u32) {
        session.moved(moves);
    }

    fn caught_up(&self, session: &Self::Handle, stanzas: Vec<Outgoing>) {
        session.caught_up(stanzas);
    }

    fn note_profile(&self, session: &Self::Handle, profile: &Profile) {
        session.note_profile(profile);
    }

    fn blocks(&self, session: &Self::Handle, sender: &[Jid]) -> bool {
        session.blocks(sender)
    }
}

/// The edge of a node.
pub struct EdgeTask {
    node: u32,
    driver: EdgeDriver<SimulatedSessions>,
    replicas: Vec<u32>,
    /// The streams that the driver has open, with the network's names for them.
    links: BTreeMap<u64, u64>,
    /// The time for which the alarm is set.
    alarm: Option<u64>,
    /// Answered requests: the session, the number, and the outcome, if it is known.
    pub answered: Vec<(u64, u64, Option<HomeReply>)>,
    /// The outcomes of the node's own requests, by number.
    pub own_answers: BTreeMap<u64, Option<HomeReply>>,
    last_own_number: u64,
    /// Stanzas for sessions that had ended.
    pub bounced: Vec<Bounce>,
    /// Whether frames are lost for good. Then the sessions must ask to hold their full JIDs again.
    pub missed: bool,
}

impl EdgeTask {
    pub fn start(node: u32, replicas: Vec<u32>, now: u64) -> EdgeTask {
        EdgeTask {
            node,
            driver: EdgeDriver::new(0, Incarnation { node, number: 0 }, SimulatedSessions::default(), now),
            replicas,
            links: BTreeMap::new(),
            alarm: None,
            answered: Vec::new(),
            own_answers: BTreeMap::new(),
            last_own_number: now << 20,
            bounced: Vec::new(),
            missed: false,
        }
    }

    pub fn sessions(&mut self) -> &mut SimulatedSessions {
        &mut self.driver.sessions
    }

    /// The incarnation of the node.
    pub fn me(&self) -> Incarnation {
        self.driver.me()
    }

    pub fn unanswered(&self) -> usize {
        self.driver.unanswered()
    }

    pub fn is_subscribed(&self) -> bool {
        self.driver.is_subscribed()
    }

    pub fn position(&self) -> Option<u64> {
        self.driver.position()
    }

    /// Drops the requests of a session that has moved to another node.
    pub fn let_go(&mut self, session: u64, net: &mut SimulatedNet) {
        self.driver.let_go(session);
        self.carry_out(net);
    }

    /// Takes the request of a session.
    pub fn ask(&mut self, request: Request, net: &mut SimulatedNet) {
        if request.kind.is_signal() {
            self.driver.hold(request, beat::next(net.now, Timestamp(net.now)), net.now);
        } else {
            self.driver.ask(request, net.now);
        }
        self.carry_out(net);
    }

    /// Sends a request of the node itself. Returns its number, which no earlier process of the node has used.
    pub fn ask_own(&mut self, kind: RequestKind, net: &mut SimulatedNet) -> u64 {
        self.last_own_number += 1;
        let number = self.last_own_number;

        let jid = FullJid::parse("node@example.org/own").expect("it is a full JID");
        let session = Session { jid, id: self.own_session() };
        self.ask(Request { session, generation: 0, login_version: 0, stream: None, number, floor: number, kind }, net);
        number
    }

    /// No client's id gets this high.
    fn own_session(&self) -> u64 {
        u64::MAX - u64::from(self.node)
    }

    /// Tells the edge its node's incarnation.
    pub fn note_me(&mut self, me: Incarnation, net: &mut SimulatedNet) {
        self.driver.note_me(me, net.now);
        self.carry_out(net);
    }

    /// Tells the edge the leader, as the replica of its node knows it.
    pub fn note_leader(&mut self, leader: Option<u32>, net: &mut SimulatedNet) {
        self.driver.note_leader(leader, net.now);
        self.carry_out(net);
    }

    pub fn note_home(&mut self, home: NewHome, net: &mut SimulatedNet) {
        self.driver.note_home(home, net.now);
        self.carry_out(net);
    }

    /// Takes a word of a replica. `None` is the end of the stream.
    pub fn hear(&mut self, link: u64, said: Option<ToEdge>, net: &mut SimulatedNet) {
        let Some(open) = self.links.iter().find(|(_, of_net)| **of_net == link).map(|(open, _)| *open) else {
            return net.close_by_edge(link);
        };
        match said {
            Some(said) => self.driver.hear(open, said, net.now),
            None => {
                self.links.remove(&open);
                self.driver.ended(open, net.now);
            }
        }
        self.carry_out(net);
    }

    /// An alarm rings. It counts only if no other one has been set since.
    pub fn ring(&mut self, alarm: u64, net: &mut SimulatedNet) {
        if self.alarm == Some(alarm) {
            self.alarm = None;
            self.driver.wake(&self.replicas, net.now);
            self.carry_out(net);
        }
    }

    fn carry_out(&mut self, net: &mut SimulatedNet) {
        while let Some(output) = self.driver.next_output() {
            match output {
                EdgeDriverOutput::Open { link, node, subscribe } => {
                    self.links.insert(link, net.open(self.driver.me(), node, ToHome::Subscribe(subscribe)));
                }
                EdgeDriverOutput::Say { link, word } => {
                    if let Some(link) = self.links.get(&link) {
                        net.say_to_replica(*link, word);
                    }
                }
                EdgeDriverOutput::Close(link) => self.links.remove(&link).into_iter().for_each(|link| net.close_by_edge(link)),
                EdgeDriverOutput::Answered { session, number, verdict } if session == self.own_session() => {
                    self.own_answers.insert(number, verdict);
                }
                EdgeDriverOutput::Answered { session, number, verdict } => self.answered.push((session, number, verdict)),
                EdgeDriverOutput::Bounce(bounce) => self.bounced.push(bounce),
                EdgeDriverOutput::Home(_) | EdgeDriverOutput::Hole(_) => {}
                EdgeDriverOutput::Missed => {
                    self.missed = true;
                    self.driver.sessions.bound.values().for_each(|session| session.missed());
                }
            }
        }
        let deadline = self.driver.deadline();
        if let Some(at) = deadline.filter(|_| deadline != self.alarm) {
            net.after(at.saturating_sub(net.now), AgendaEvent::Alarm(self.node, at));
        }
        self.alarm = deadline;
    }
}
