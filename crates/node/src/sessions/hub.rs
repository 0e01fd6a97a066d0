//! The way from this node to the homes of all shards. The home of a shard is the replica whose node leads the shard's Raft log. An edge is this node's side of a
//! shard.

mod administrators;
mod creators;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use conclave_cluster::ShardMap;
use conclave_cluster::delivery::answer::{RoomLine, Verdict};
use conclave_cluster::delivery::request::{Ask, Request};
use conclave_cluster::edge::{Bounce, PATIENCE_MS};
use conclave_muc::{RoomPage, RoomQuery, Service};
use conclave_xmpp::{BareJid, FullJid, Session};
use futures_util::future::join_all;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::timeout;

use crate::edge_task::{self, Errand, PendingRequest};
use crate::home_terms::HomeTerms;
use crate::homes::Homes;
use crate::journal::fetching::Peers;
use crate::journal::keeper::Keeper;
use crate::journal::{Journal, telling};
use crate::metrics::Metrics;
use crate::session::binding::Rebindings;
use crate::session::ended::EndedSessions;
use crate::session::handle::SessionHandle;
use crate::session::table::SessionTable;
use crate::session::tally::{Numbered, Turn};
use crate::{bouncing, vital};

/// How long a shard may take to list its rooms.
const LIST_MAX: Duration = Duration::from_secs(5);

/// The feature level from which homes answer with a page of their rooms.
const PAGES_SINCE: u32 = 4;

/// A stopping node does not wait for a shard that has had no home for this long: a leadership transfer takes less time.
const HOMELESS_MAX: Duration = Duration::from_secs(2);

/// A home's decision; `None` if the outcome is unknown.
pub type Answer = oneshot::Receiver<Option<Verdict>>;

/// Connects the parts of the node. It contains no rules of its own.
pub struct Hub {
    /// The domain of the accounts.
    pub domain: BareJid,
    /// The domain of the rooms.
    pub service_domain: BareJid,
    /// The sessions of this node.
    pub sessions: Arc<SessionTable>,
    /// The resumable sessions that have ended here.
    pub ended: EndedSessions,
    /// The node's metrics.
    pub metrics: Arc<Metrics>,
    /// The sessions that can go on at other nodes.
    pub journal: Arc<Journal>,
    /// The nodes at which they do.
    pub peers: Peers,
    terms: watch::Receiver<HomeTerms>,
    map: ShardMap,
    edges: Vec<mpsc::UnboundedSender<Errand>>,
    homes: Arc<Homes>,
    /// The node itself, for requests that no session makes.
    pub(crate) own: Session,
    pub(crate) rebindings: Rebindings,
    began: Instant,
    pub(crate) bounces: mpsc::Sender<Bounce>,
}

impl Hub {
    /// Starts an edge for each shard.
    pub fn start(
        domain: BareJid,
        service_domain: BareJid,
        terms: watch::Receiver<HomeTerms>,
        (shards, keeper): (u16, Keeper),
        shared: edge_task::Shared,
        bounces: mpsc::Receiver<Bounce>,
    ) -> Arc<Hub> {
        let (sessions, homes, metrics) = (shared.sessions.clone(), shared.homes.clone(), shared.metrics.clone());
        let (back, journal) = (shared.bounces.clone(), shared.journal.clone());
        let peers = Peers { raft: shared.raft.clone(), meta: shared.meta.clone(), me: shared.me.clone(), keeper };
        sessions.budgets.follow(terms.clone(), shared.replicas.ledger.clone());
        let own = Session { jid: own_jid(&domain), id: sessions.next_id() };
        let edges = (0..shards).map(|shard| edge_task::start(shared.clone(), shard)).collect();
        let (rebindings, began, map) = (Rebindings::default(), Instant::now(), ShardMap::new(shards));
        let hub = Hub {
            domain,
            service_domain,
            sessions,
            ended: EndedSessions::default(),
            metrics,
            journal,
            peers,
            terms,
            map,
            edges,
            homes,
            own,
            rebindings,
            began,
            bounces: back,
        };
        let hub = Arc::new(hub);
        vital::spawn("the task that bounces stanzas", bouncing::bounce(Arc::downgrade(&hub), bounces));
        vital::spawn(
            "the task that replicates the session journal",
            telling::run(hub.journal.clone(), hub.sessions.clone(), hub.peers.clone(), hub.own.id),
        );
        vital::spawn("the task that counts the rooms of accounts", creators::count(Arc::downgrade(&hub), shared.replicas));
        hub.peers.keeper.open(&hub);
        hub
    }

    /// The shard of a room, or of an account.
    pub fn shard_of(&self, jid: &BareJid) -> u16 {
        self.map.shard_of(jid)
    }

    /// The present generation of an account; 0 for any other address.
    pub(crate) fn generation_of(&self, jid: &BareJid) -> u64 {
        self.peers.meta.borrow().accounts().get(jid).map_or(0, |account| account.generation)
    }

    /// Shards that have had no home for at least the given time, as far as this node knows.
    pub fn homeless_for(&self, least: Duration) -> Vec<u16> {
        self.homes.missing_for(least)
    }

    /// The node that is the home of a shard, as far as this node knows.
    pub fn home_of(&self, shard: u16) -> Option<u32> {
        self.homes.of(shard)
    }

    /// The homes that the edges are subscribed to.
    pub fn homes(&self) -> &Homes {
        &self.homes
    }

    /// Whether a shard has had no home for as long as an edge has patience with one.
    pub(crate) fn has_long_been_without_home(&self, shard: u16) -> bool {
        let patience = Duration::from_millis(PATIENCE_MS);
        self.began.elapsed() > patience && self.homes.missing_for(patience).contains(&shard)
    }

    /// Asks a shard in the name of a session.
    pub(crate) fn ask(&self, handle: &SessionHandle, shard: u16, ask: Ask, turn: Turn) -> Answer {
        let Numbered { number, floor } = turn.numbered.unwrap_or_else(|| {
            let number = handle.next_number.fetch_add(1, Ordering::Relaxed);
            Numbered { number, floor: number }
        });
        let request = Request { session: handle.session.clone(), generation: handle.generation, number, floor, ask };
        let (done, answer) = oneshot::channel();
        self.put(shard, PendingRequest { request, turn, done: Some(done) });
        answer
    }

    pub(crate) fn put(&self, shard: u16, asked: PendingRequest) {
        if let Some(edge) = self.edges.get(usize::from(shard)) {
            // An edge ends only with the process.
            let _ = edge.send(Errand::Ask(asked));
        }
    }

    /// Drops the requests to a shard of a session that has gone to another node.
    pub(crate) fn let_go(&self, shard: u16, session: u64) {
        self.edges.get(usize::from(shard)).inspect(|edge| drop(edge.send(Errand::LetGo(session))));
    }

    /// How long the seats of a dead or stopped node wait for their clients.
    pub(crate) fn grace(&self) -> Duration {
        Duration::from_millis(self.terms.borrow().home.grace_ms)
    }

    /// Has the homes detach all sessions of this node, which is about to end their streams. Returns the shards whose homes have not committed that within
    /// `limit`. In the others, all earlier requests of the sessions are answered. Shards that have had no home for a while are asked, but nobody waits for them.
    pub async fn detach_all(&self, limit: Duration) -> Vec<u16> {
        let homeless = self.homes.missing_for(HOMELESS_MAX);
        let (mut failed, at_home): (Vec<u16>, Vec<u16>) = self.shards().partition(|shard| homeless.contains(shard));
        failed.iter().for_each(|shard| drop(self.ask_own(*shard, Ask::EdgeEnds)));
        let detach = |shard| async move { (shard, timeout(limit, self.detach_in(shard)).await.unwrap_or(false)) };
        let answers = join_all(at_home.into_iter().map(detach)).await;
        failed.extend(answers.into_iter().filter(|(_, done)| !done).map(|(shard, _)| shard));
        failed
    }

    /// All shards.
    pub fn shards(&self) -> std::ops::Range<u16> {
        0..self.map.shards()
    }

    /// Tells those occupants of this node whose rooms are in these shards that the service ends. Returns when the word is in the queues of all their sessions.
    pub async fn end_service(&self, shards: impl IntoIterator<Item = u16>) {
        let tell = |shard: u16| {
            let (told, is_told) = oneshot::channel();
            if let Some(edge) = self.edges.get(usize::from(shard)) {
                // An edge ends only with the process.
                let _ = edge.send(Errand::ServiceEnds(told));
            }
            is_told
        };
        join_all(shards.into_iter().map(tell).collect::<Vec<_>>()).await;
    }

    /// Asks twice: the second question follows all that a connection was about to ask when the first was on its way.
    async fn detach_in(&self, shard: u16) -> bool {
        for _ in 0..2 {
            if self.ask_own(shard, Ask::EdgeEnds).await != Ok(Some(Verdict::Done)) {
                return false;
            }
        }
        true
    }

    /// The settings of the service, as they are now.
    pub fn service(&self) -> Arc<Service> {
        self.terms.borrow().service.clone()
    }

    /// The page that a client wants of the public rooms of all shards; or the shards that cannot be reached.
    pub async fn room_page(&self, query: &RoomQuery) -> Result<RoomPage, Vec<u16>> {
        let shares = self.pages(&query.of_a_share(self.map.shards().into())).await?;
        let page = query.join(&shares);
        Ok(if query.has_enough(&shares, &page) { page } else { query.join(&self.pages(&query.of_one_shard()).await?) })
    }

    async fn pages(&self, of_shard: &RoomQuery) -> Result<Vec<RoomPage>, Vec<u16>> {
        // Homes of an earlier level can only list all their rooms.
        let has_pages = self.service().feature_level >= PAGES_SINCE;
        let pages = self.ask_all(
            || if has_pages { Ask::RoomPage(of_shard.clone()) } else { Ask::Listings },
            |verdict| match verdict {
                Verdict::RoomPage(page) => Some(vec![page]),
                Verdict::Listings(rooms) => Some(vec![of_shard.page_of(rooms)]),
                _ => None,
            },
        );
        pages.await
    }

    /// All rooms, by address, for administrators; or the shards that cannot be reached.
    pub async fn rooms(&self) -> Result<Vec<RoomLine>, Vec<u16>> {
        let rooms = self.ask_all(
            || Ask::Rooms(None),
            |verdict| match verdict {
                Verdict::Rooms(rooms) => Some(rooms),
                _ => None,
            },
        );
        let mut all = rooms.await?;
        all.sort_by(|one, other| one.jid.cmp(&other.jid));
        Ok(all)
    }

    /// One room; nothing if there is none, or if nobody can say. The second says which.
    pub async fn room(&self, room: &BareJid) -> (Option<RoomLine>, bool) {
        let answer = self.ask_own(self.shard_of(room), Ask::Rooms(Some(room.clone())));
        match timeout(LIST_MAX, answer).await {
            Ok(Ok(Some(Verdict::Rooms(rooms)))) => (rooms.into_iter().next(), true),
            _ => (None, false),
        }
    }

    async fn ask_all<T>(&self, ask: impl Fn() -> Ask, list: impl Fn(Verdict) -> Option<Vec<T>>) -> Result<Vec<T>, Vec<u16>> {
        let answers: Vec<_> = (0..self.map.shards()).map(|shard| (shard, self.ask_own(shard, ask()))).collect();
        let (mut all, mut missing) = (Vec::new(), Vec::new());
        for (shard, answer) in answers {
            let verdict = timeout(LIST_MAX, answer).await.ok().and_then(Result::ok).flatten();
            match verdict.and_then(&list) {
                Some(some) => all.extend(some),
                None => missing.push(shard),
            }
        }
        if missing.is_empty() { Ok(all) } else { Err(missing) }
    }

    pub(crate) fn ask_own(&self, shard: u16, ask: Ask) -> oneshot::Receiver<Option<Verdict>> {
        let number = self.sessions.next_id();
        let (done, answer) = oneshot::channel();
        let request = Request { session: self.own.clone(), generation: 0, number, floor: number, ask };
        self.put(shard, PendingRequest { request, turn: Turn::default(), done: Some(done) });
        answer
    }
}

/// The node's own name. No account has it.
fn own_jid(domain: &BareJid) -> FullJid {
    domain.with_resource("node").expect("this resource is well-formed")
}
