//! One run of a node: its sessions, and their requests to the edges.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use conclave_accounts::SessionRequest;
use conclave_cluster::delivery::answer::{BoundAt, HomeReply};
use conclave_cluster::delivery::request::{Request, RequestKind, WhichSessions};
use conclave_cluster::gateway::GENERATION;
use conclave_cluster::journal::counts::{Begun, Numbered};
use conclave_cluster::journal::fetch::NotResumed;
use conclave_cluster::journal::standby::Journals;
use conclave_meta::Incarnation;
use conclave_xmpp::{BareJid, FullJid, Session};

use super::ROOMS;
use super::cluster::Cluster;
use super::connection::Claims;
use super::replication::Writer;
use super::session::{HeldSession, shard_of_account};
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
    /// The JID under which it sends its own requests.
    pub jid: FullJid,
    /// How often it has bound its sessions again.
    pub rebindings: Cell<u64>,
}

struct Waiting {
    verdict: Slot<Option<HomeReply>>,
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
            jid: cluster.service.domains.accounts.with_resource("node").expect("it is a resource"),
            rebindings: Cell::default(),
        });
        process.spawn(async |process| {
            until(|| process.me().number != 0).await;
            process.replicate().await;
        });
        process.spawn(async |process| {
            until(|| process.is_serving()).await;
            process.adopt_orphans().await;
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

    /// Sends a request of a session. The client's `stanza` counts as handled when the request is answered.
    pub fn ask(&self, held: &Rc<HeldSession>, shard: u16, kind: RequestKind, stanza: Option<Begun>) -> Slot<Option<HomeReply>> {
        let Numbered { number, floor } = stanza.and_then(|stanza| stanza.numbered).unwrap_or_else(|| {
            let number = held.next_number.replace(held.next_number.get() + 1);
            Numbered { number, floor: number }
        });
        let request = Request {
            session: held.session.clone(),
            generation: held.generation(),
            login_version: 0,
            stream: None,
            number,
            floor,
            kind,
        };
        self.send(shard, request, stanza.map(|stanza| (held.clone(), stanza)))
    }

    pub fn ask_account(&self, held: &Rc<HeldSession>, request: SessionRequest) -> Slot<Option<HomeReply>> {
        self.ask(held, shard_of_account(&held.session), RequestKind::Session(request), None)
    }

    pub async fn ask_own(&self, shard: u16, kind: RequestKind) -> Option<HomeReply> {
        let session = Session { jid: self.jid.clone(), id: self.id };
        filled(self.ask_as(session, self.next_number(), shard, kind)).await
    }

    /// Sends a request of a session that has no client.
    pub fn ask_as(&self, session: Session, number: u64, shard: u16, kind: RequestKind) -> Slot<Option<HomeReply>> {
        self.send(shard, Request { session, generation: 0, login_version: 0, stream: None, number, floor: number, kind }, None)
    }

    /// Sends a request of one of the gateway's sessions.
    pub fn ask_as_gateway(&self, session: Session, shard: u16, kind: RequestKind) -> Slot<Option<HomeReply>> {
        let number = self.next_number();
        self.send(
            shard,
            Request { session, generation: GENERATION, login_version: 0, stream: None, number, floor: number, kind },
            None,
        )
    }

    pub fn next_number(&self) -> u64 {
        self.own_requests.set(self.own_requests.get() + 1);
        self.own_requests.get()
    }

    /// The generation of an account, as far as this node has heard; `None` if there is no such account.
    pub fn generation_of(&self, account: &BareJid) -> Option<u64> {
        self.cluster.shards[0].borrow().generation_for(self.node, account)
    }

    pub async fn locate(&self, session: &Session) -> Result<Option<BoundAt>, NotResumed> {
        let which = WhichSessions { of: Some(session.jid.to_bare().into()), after: None, max: u32::MAX };
        match self.ask_own(shard_of_account(session), RequestKind::Sessions(which)).await {
            Some(HomeReply::Sessions(all)) => Ok(all.into_iter().find(|bound| bound.session == *session)),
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
                match (waiting.stanza, &verdict) {
                    (Some((held, stanza)), Some(HomeReply::Letters(letters))) => {
                        self.carry_letters(held, stanza, number, letters.clone())
                    }
                    (Some((held, stanza)), _) => held.finish(stanza),
                    (None, _) => {}
                }
                waiting.verdict.set(Some(verdict));
            }
            if self.bound_as[usize::from(shard)].replace(me) != me || has_missed {
                self.rebindings.set(self.rebindings.get() + 1);
                let is_concerned = |held: &&Rc<HeldSession>| held.is_bound.get() && shard_of_account(&held.session) == shard;
                self.sessions.borrow().values().filter(is_concerned).for_each(|held| self.rebind(held.clone()));
            }
        }
    }

    fn send(&self, shard: u16, request: Request, stanza: Option<(Rc<HeldSession>, Begun)>) -> Slot<Option<HomeReply>> {
        let (key, verdict) = ((shard, request.session.id, request.number), Slot::default());
        self.waiting.borrow_mut().insert(key, Waiting { verdict: verdict.clone(), stanza });
        self.with_edge(shard, |edge, net| edge.ask(request, net));
        verdict
    }

    pub fn with_edge<T>(&self, shard: u16, act: impl FnOnce(&mut EdgeTask, &mut SimulatedNet) -> T) -> T {
        self.cluster.shards[usize::from(shard)].borrow_mut().with_edge(self.node, act)
    }
}
