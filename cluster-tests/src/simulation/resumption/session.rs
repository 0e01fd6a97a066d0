//! A session at one process.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use conclave_accounts::Profile;
use conclave_cluster::journal::adoption::{Adopted, Ending};
use conclave_cluster::journal::counts::{Begun, Counts};
use conclave_cluster::journal::marks::Progress;
use conclave_cluster::journal::mirror::{Mirror, SessionParts};
use conclave_cluster::journal::questions::Questions;
use conclave_cluster::journal::queue::Queue;
use conclave_cluster::journal::{SnapshotHeader, numbers};
use conclave_xmpp::backlog::{Amount, Backlog, Outgoing};
use conclave_xmpp::{Jid, Session, Timestamp};

use super::meta::shard_of;
use crate::simulation::edge_task::Receiver;

/// No play fills a queue, so its times do not matter either.
pub const LIMITS: Amount = Amount { stanzas: 100_000, bytes: 100_000_000 };
const SENT: Timestamp = Timestamp(1);

pub struct HeldSession {
    pub session: Session,
    pub queue: RefCell<Queue>,
    pub counts: RefCell<Counts>,
    pub mirror: RefCell<Mirror>,
    questions: RefCell<Questions>,
    pub profile: RefCell<Profile>,
    /// The shards to which the session may send requests.
    pub shards: RefCell<BTreeSet<u16>>,
    pub next_number: Cell<u64>,
    /// Whether the session is in the journal. Otherwise it has no stream management, and ends with its connection.
    pub is_resumable: Cell<bool>,
    pub is_bound: Cell<bool>,
    pub is_touched: Cell<bool>,
    pub adopted: Cell<Option<Adopted>>,
    /// Shared with the journal of the process.
    is_urgent: Rc<Cell<bool>>,
    end: OnceCell<End>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum End {
    /// The session continues on another node.
    Moved,
    Replaced,
    Lost,
}

/// The way from the edge of one shard to a session.
pub struct FromShard(pub u16, pub Rc<HeldSession>);

pub fn shard_of_account(session: &Session) -> u16 {
    shard_of(&session.jid.to_bare())
}

impl HeldSession {
    pub fn new(id: u64, header: SnapshotHeader, is_urgent: Rc<Cell<bool>>) -> Rc<HeldSession> {
        Rc::new(HeldSession {
            session: Session { jid: header.jid.clone(), id },
            queue: Queue::new(LIMITS, header.jid.as_str().len(), Duration::ZERO).into(),
            counts: RefCell::default(),
            questions: RefCell::default(),
            profile: RefCell::default(),
            shards: RefCell::new(header.shards.keys().copied().collect()),
            next_number: numbers::of_node(header.moves).into(),
            mirror: Mirror::new(header).into(),
            is_resumable: false.into(),
            is_bound: false.into(),
            is_touched: false.into(),
            adopted: Cell::default(),
            is_urgent,
            end: OnceCell::new(),
        })
    }

    pub fn moves(&self) -> u32 {
        self.mirror.borrow().header().moves
    }

    pub fn generation(&self) -> u64 {
        self.mirror.borrow().header().generation
    }

    /// Queues a stanza from a shard, or else from the node itself.
    pub fn push(&self, shard: Option<u16>, stanza: Outgoing) {
        self.queue.borrow_mut().push(shard, stanza, SENT, Duration::default).expect("no play fills a queue");
        self.touch();
    }

    pub fn touch(&self) {
        self.is_touched.set(true);
        if self.is_resumable.get() {
            self.is_urgent.set(true);
        }
    }

    pub fn change_header(&self, change: impl FnOnce(&mut SnapshotHeader)) {
        self.mirror.borrow_mut().change_header(change);
        self.touch();
    }

    pub fn stop_mirroring(&self) {
        self.mirror.borrow_mut().stop();
        self.touch();
    }

    pub fn finish(&self, stanza: Begun) {
        self.counts.borrow_mut().finish(stanza);
        self.touch();
    }

    /// Only the first cause counts.
    pub fn end(&self, cause: End) {
        self.end.get_or_init(|| cause);
    }

    pub fn is_ended(&self) -> bool {
        self.end.get().is_some()
    }

    /// How long the ended session keeps its seats.
    pub fn leave_delay(&self, grace: Duration, now: Duration) -> Duration {
        let ending = if self.end.get() == Some(&End::Replaced) { Ending::Replaced } else { Ending::Lost };
        let adopted = self.adopted.get().filter(|_| !self.backlog(|backlog| backlog.is_proven()));
        adopted.map_or(Duration::ZERO, |adopted| adopted.leave_delay(ending, grace, now))
    }

    pub fn has_moved(&self) -> bool {
        self.end.get() == Some(&End::Moved)
    }
}

impl SessionParts for HeldSession {
    fn backlog<T>(&self, change: impl FnOnce(&mut Backlog) -> T) -> T {
        change(&mut self.queue.borrow_mut().backlog)
    }

    fn counts<T>(&self, change: impl FnOnce(&mut Counts) -> T) -> T {
        change(&mut self.counts.borrow_mut())
    }

    fn questions<T>(&self, change: impl FnOnce(&mut Questions) -> T) -> T {
        change(&mut self.questions.borrow_mut())
    }
}

impl Receiver for FromShard {
    fn session(&self) -> &Session {
        &self.1.session
    }

    fn push(&self, stanza: Outgoing) {
        self.1.push(Some(self.0), stanza);
    }

    fn mark(&self, index: u64) {
        if !self.1.is_ended() {
            self.1.queue.borrow_mut().mark(self.0, index);
        }
    }

    fn progress(&self) -> Progress {
        self.1.queue.borrow_mut().progress()
    }

    fn replaced(&self) {
        self.1.end(End::Replaced);
    }

    fn lost_seat(&self) {
        self.1.end(End::Lost);
    }

    fn moved(&self, moves: u32) {
        if self.1.moves() < moves {
            self.1.end(End::Moved);
        }
    }

    fn note_profile(&self, profile: &Profile) {
        self.1.profile.replace(profile.clone());
    }

    fn blocks(&self, sender: &[Jid]) -> bool {
        self.1.profile.borrow().blocklist.blocks(&self.1.session.jid.to_bare(), sender)
    }

    fn missed(&self) {
        if self.1.is_bound.get() && shard_of_account(&self.1.session) == self.0 {
            self.1.end(End::Lost);
        }
    }

    fn caught_up(&self, stanzas: Vec<Outgoing>) {
        self.1.queue.borrow_mut().caught_up(self.0, stanzas, SENT);
    }
}
