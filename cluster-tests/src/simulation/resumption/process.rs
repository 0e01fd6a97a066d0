//! One run of a node: its sessions, and their requests to the edges.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use conclave_accounts::SessionRequest;
use conclave_cluster::Incarnation;
use conclave_cluster::delivery::answer::{BoundAt, Verdict};
use conclave_cluster::delivery::request::{Request, RequestKind, WhichSessions};
use conclave_cluster::journal::counts::{Begun, Numbered};
use conclave_cluster::journal::fetch::NotResumed;
use conclave_cluster::journal::numbers;
use conclave_cluster::journal::standby::Journals;
use conclave_xmpp::{FullJid, Session};

use super::ROOMS;
use super::cluster::Cluster;
use super::connection::Claims;
use super::replication::Writer;
use super::session::{End, FromShard, HeldSession, shard_of_account};
use super::tasks::{Slot, filled, unless, until};
use crate::simulation::edge_task::EdgeTask;
use crate::simulation::net::SimulatedNet;

pub const SHARDS: std::ops::Range<u16> = 0..ROOMS.len() as u16;

pub struct Process {
    pub cluster: Rc<Cluster>,
    pub node: u32,
    /// Unique in the cluster, and higher than the id of any client's session.
    pub id: u64,
    pub is_alive: Cell<bool>,
    /// Whether it has died with its machine, so that its connections stay silent and do not break.
    pub has_vanished: Cell<bool>,
    pub is_stopping: Cell<bool>,
    pub journal: Writer,
    /// The journals for which it is the standby.
    pub journals: RefCell<Journals>,
    pub sessions: RefCell<BTreeMap<u64, Rc<HeldSession>>>,
    pub claims: Claims,
    /// The incarnation of each edge when the sessions were last bound.
    bound_as: [Cell<Incarnation>; 2],
    /// By shard, session and number.
    waiting: RefCell<BTreeMap<(u16, u64, u64), Waiting>>,
    own_requests: Cell<u64>,
}

struct Waiting {
    verdict: Slot<Option<Verdict>>,
    stanza: Option<(Rc<HeldSession>, Begun)>,
}

impl Process {
    pub fn start(cluster: &Rc<Cluster>, node: u32) {
        let process = Rc::new(Process {
            cluster: cluster.clone(),
            node,
            id: u64::from(node) << 32 | cluster.tasks.now(),
            is_alive: true.into(),
            has_vanished: false.into(),
            is_stopping: false.into(),
            journal: Writer::default(),
            journals: RefCell::default(),
            sessions: RefCell::default(),
            claims: Claims::default(),
            bound_as: Default::default(),
            waiting: RefCell::default(),
            own_requests: Cell::default(),
        });
        process.spawn(async |process| {
            until(|| process.me().number != 0).await;
            process.replicate().await;
        });
        cluster.processes.borrow_mut().insert(node, process);
    }

    /// Starts a task that dies with the process.
    pub fn spawn(self: &Rc<Self>, task: impl AsyncFnOnce(Rc<Process>) + 'static) {
        let process = self.clone();
        self.cluster.tasks.spawn(async move { _ = process.while_alive(task(process.clone())).await });
    }

    pub fn while_alive<T>(&self, task: impl Future<Output = T>) -> impl Future<Output = Option<T>> {
        unless(|| !self.is_alive.get(), task)
    }

    pub fn me(&self) -> Incarnation {
        self.bound_as[0].get()
    }

    pub fn living(&self) -> Vec<Incarnation> {
        self.cluster.shards[0].borrow().living_for(self.node)
    }

    /// Whether it accepts clients. It begins to when each shard has had a home.
    pub fn is_serving(&self) -> bool {
        self.is_alive.get() && !self.is_stopping.get() && self.journal.positions().all(|position| position > 0)
    }

    pub fn find(&self, session: u64) -> Option<Rc<HeldSession>> {
        self.sessions.borrow().get(&session).cloned()
    }

    /// Lets the edges find a session, until it ends.
    pub fn list(self: &Rc<Self>, held: &Rc<HeldSession>) {
        let (id, held) = (held.session.id, held.clone());
        self.sessions.borrow_mut().insert(id, held.clone());
        for shard in SHARDS {
            self.with_edge(shard, |edge, _| edge.sessions().bound.insert(id, Rc::new(FromShard(shard, held.clone()))));
        }
        self.spawn(async move |process| {
            until(|| held.is_ended()).await;
            process.remove(&held);
        });
    }

    /// Sends a request of a session. The client's `stanza` counts as handled when the request is answered.
    pub fn ask(&self, held: &Rc<HeldSession>, shard: u16, kind: RequestKind, stanza: Option<Begun>) -> Slot<Option<Verdict>> {
        let Numbered { number, floor } = stanza.and_then(|stanza| stanza.numbered).unwrap_or_else(|| {
            let number = held.next_number.replace(held.next_number.get() + 1);
            Numbered { number, floor: number }
        });
        let request = Request { session: held.session.clone(), generation: 0, number, floor, kind };
        self.send(shard, request, stanza.map(|stanza| (held.clone(), stanza)))
    }

    pub fn ask_account(&self, held: &Rc<HeldSession>, request: SessionRequest) -> Slot<Option<Verdict>> {
        self.ask(held, shard_of_account(&held.session), RequestKind::Session(request), None)
    }

    pub async fn ask_own(&self, shard: u16, kind: RequestKind) -> Option<Verdict> {
        let session = Session { jid: FullJid::parse("example.org/node").expect("it is a full JID"), id: self.id };
        let number = self.own_requests.replace(self.own_requests.get() + 1) + 1;
        filled(self.send(shard, Request { session, generation: 0, number, floor: number, kind }, None)).await
    }

    pub async fn locate(&self, session: &Session) -> Result<Option<BoundAt>, NotResumed> {
        let which = WhichSessions { of: Some(session.jid.to_bare().into()), after: None, max: 1 };
        match self.ask_own(shard_of_account(session), RequestKind::Sessions(which)).await {
            Some(Verdict::Sessions(mut only)) => Ok(only.pop()),
            _ => Err(NotResumed::NotNow),
        }
    }

    /// Takes the answers and the positions of the edges.
    pub fn hear_edges(self: &Rc<Self>) {
        for shard in SHARDS {
            let (answered, has_missed, me) = self.with_edge(shard, |edge, _| {
                edge.position().inspect(|position| self.journal.set_position(shard, *position));
                (std::mem::take(&mut edge.answered), std::mem::take(&mut edge.missed), edge.me())
            });
            for (session, number, verdict) in answered {
                let Some(waiting) = self.waiting.borrow_mut().remove(&(shard, session, number)) else { continue };
                waiting.stanza.inspect(|(held, stanza)| held.finish(*stanza));
                waiting.verdict.set(Some(verdict));
            }
            if self.bound_as[usize::from(shard)].replace(me) != me || has_missed {
                let is_concerned = |held: &&Rc<HeldSession>| held.is_bound.get() && shard_of_account(&held.session) == shard;
                self.sessions.borrow().values().filter(is_concerned).for_each(|held| self.rebind(held.clone()));
            }
        }
    }

    fn rebind(self: &Rc<Self>, held: Rc<HeldSession>) {
        let (session, attachment) = (held.session.clone(), Default::default());
        let verdict = self.ask_account(&held, SessionRequest::Rebind { session, attachment, priority: None, has_state: false });
        self.spawn(async move |_| match filled(verdict).await {
            Some(Verdict::Replaced | Verdict::Missed) => held.end(End::Lost),
            Some(Verdict::Moved) => held.end(End::Moved),
            _ => {}
        });
    }

    /// Removes an ended session. Unless it has moved, it leaves its rooms and gives up its JID.
    fn remove(self: &Rc<Self>, held: &Rc<HeldSession>) {
        let id = held.session.id;
        held.stop_mirroring();
        held.queue.borrow_mut().shut();
        held.next_number.set(numbers::ENDING);
        self.sessions.borrow_mut().remove(&id);
        for shard in SHARDS {
            self.with_edge(shard, |edge, _| edge.sessions().bound.remove(&id));
            match held.has_moved() {
                true => self.with_edge(shard, |edge, net| edge.let_go(id, net)),
                false => drop(self.ask(held, shard, RequestKind::LeaveRooms(Vec::new()), None)),
            }
        }
        if !held.has_moved() {
            self.ask_account(held, SessionRequest::Unbind { session: held.session.clone() });
        }
        self.hear_edges();
    }

    fn send(&self, shard: u16, request: Request, stanza: Option<(Rc<HeldSession>, Begun)>) -> Slot<Option<Verdict>> {
        let (key, verdict) = ((shard, request.session.id, request.number), Slot::default());
        self.waiting.borrow_mut().insert(key, Waiting { verdict: verdict.clone(), stanza });
        self.with_edge(shard, |edge, net| edge.ask(request, net));
        verdict
    }

    fn with_edge<T>(&self, shard: u16, act: impl FnOnce(&mut EdgeTask, &mut SimulatedNet) -> T) -> T {
        self.cluster.shards[usize::from(shard)].borrow_mut().with_edge(self.node, act)
    }
}
