//! Connects this node to the homes of all shards. The home of a shard is the replica that leads its Raft group. An edge is this
//! node's client-facing side of a shard.

pub mod announcements;
pub(crate) mod avatars;
mod closing;
mod fast_tokens;
mod feed;
mod pushes;
mod remote;
mod signals;
pub mod team_logins;
pub mod teams;
mod trash;
mod wipes;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use conclave_accounts::features::export::{ExportCursor, ExportPage};
use conclave_accounts::features::import::ImportRequest;
use conclave_accounts::features::import::messages::{ImportProgress, MessageImport};
use conclave_cluster::ShardMap;
use conclave_cluster::delivery::answer::{BoundAt, FoundRoom, HomeReply, ShardRoomRow};
use conclave_cluster::delivery::pairs::{DescribeRoom, EdgeEnds, EndSessions, ExportOf, HomeRequest, ImportReply};
use conclave_cluster::delivery::request::{Request, RequestKind, Search, WhichSessions};
use conclave_cluster::delivery::room_list::WhichRooms;
use conclave_cluster::edge::{Bounce, PATIENCE_MS};
use conclave_muc::{RoomPage, RoomQuery, Service};
use conclave_xmpp::{BareJid, FullJid, Jid, Session};
use futures_util::future::join_all;
use tokio::sync::{Mutex, mpsc, oneshot, watch};
use tokio::time::timeout;

use crate::sessions::bounce;
use crate::sessions::edge_task::{self, EdgeCommand, PendingRequest};
use crate::sessions::gateway_state::GatewayState;
use crate::sessions::homes::Homes;
use crate::sessions::resumption::fetch::Peers;
use crate::sessions::resumption::final_counts::EndedSessions;
use crate::sessions::resumption::standby::Standby;
use crate::sessions::resumption::window::MoveWindow;
use crate::sessions::resumption::{JournalWriter, absence, replication};
use crate::sessions::session::ack_counter::{Numbered, Turn};
use crate::sessions::session::binding::Rebindings;
use crate::sessions::session::handle::SessionHandle;
use crate::sessions::session::table::SessionTable;
use crate::shards::home_settings::NodeHomeSettings;
use crate::telemetry::metrics::Metrics;
use crate::vital;

/// Timeout for a query that the node itself sends to a shard, for example to list rooms.
const LIST_MAX: Duration = Duration::from_secs(5);

/// If a shard has had no home for longer than this, a stopping node does not wait for it. An ordinary leadership transfer takes
/// less time.
const HOMELESS_MAX: Duration = Duration::from_secs(2);

/// Receives a home's decision about a request, or `None` if the outcome is unknown.
pub type HomeDecision = oneshot::Receiver<Option<HomeReply>>;

/// Routes requests to the edges, and holds the parts of the node that all sessions share. It contains no rules of its own.
pub struct Hub {
    pub domain: BareJid,
    pub service_domain: BareJid,
    pub sessions: Arc<SessionTable>,
    pub ended: EndedSessions,
    pub metrics: Arc<Metrics>,
    /// The journal of this node's resumable sessions, which lets clients resume them at other nodes.
    pub journal: Arc<JournalWriter>,
    pub peers: Peers,
    pub moves: MoveWindow,
    pub gateway: GatewayState,
    pub terms: watch::Receiver<NodeHomeSettings>,
    map: ShardMap,
    edges: Vec<mpsc::UnboundedSender<EdgeCommand>>,
    homes: Arc<Homes>,
    /// The pseudo-session from which the node sends its own requests.
    pub(crate) own: Session,
    pub(crate) rebindings: Rebindings,
    awaited_revision: team_logins::AwaitedRevision,
    began: Instant,
    /// The last result of `next_beat`.
    beat: AtomicU64,
    /// Held during an announcement. A retry beside its original would share that one's session ids.
    announcing: Mutex<()>,
    pub(crate) bounces: mpsc::Sender<Bounce>,
}

impl Hub {
    /// Starts an edge for each shard.
    pub fn start(
        domain: BareJid,
        service_domain: BareJid,
        terms: watch::Receiver<NodeHomeSettings>,
        (shards, standby): (u16, Standby),
        shared: edge_task::EdgeContext,
        bounces: mpsc::Receiver<Bounce>,
    ) -> Arc<Hub> {
        let (sessions, homes, metrics) = (shared.sessions.clone(), shared.homes.clone(), shared.metrics.clone());
        let (back, journal) = (shared.bounces.clone(), shared.journal.clone());
        let peers = Peers {
            raft: shared.raft.clone(),
            meta: shared.meta.clone(),
            me: shared.me.clone(),
            low_scored: shared.low_scored.clone(),
            standby,
        };
        sessions.budgets.follow(terms.clone(), shared.replicas.ledger.clone());
        let own = Session { jid: own_jid(&domain), id: sessions.next_id() };
        let edges = (0..shards).map(|shard| edge_task::start(shared.clone(), shard)).collect();
        let (rebindings, began, map) = (Rebindings::default(), Instant::now(), ShardMap::new(shards));
        let awaited_revision = team_logins::AwaitedRevision::new(&peers.meta.borrow());
        let hub = Hub {
            domain,
            service_domain,
            sessions,
            ended: EndedSessions::default(),
            moves: MoveWindow::new(shared.raft.clone()),
            gateway: GatewayState::default(),
            metrics,
            journal,
            peers,
            terms,
            map,
            edges,
            homes,
            own,
            rebindings,
            awaited_revision,
            began,
            beat: AtomicU64::default(),
            announcing: Mutex::default(),
            bounces: back,
        };
        let hub = Arc::new(hub);
        vital::spawn("the task that bounces stanzas", bounce::bounce(Arc::downgrade(&hub), bounces));
        vital::spawn(
            "the task that replicates the session journal",
            replication::run(
                hub.journal.clone(),
                hub.sessions.clone(),
                hub.peers.clone(),
                hub.own.id,
                hub.metrics.journal_batches.clone(),
            ),
        );
        vital::spawn(
            "the task that checks sessions after an absence",
            absence::watch(hub.journal.clone(), Arc::downgrade(&hub), shared.score_verdicts),
        );
        vital::spawn(
            "the task that tells rooms of new avatars",
            avatars::announce(Arc::downgrade(&hub), hub.sessions.new_avatars.clone()),
        );
        vital::spawn(
            "the task that follows the groups",
            team_logins::follow_revisions(Arc::downgrade(&hub), hub.peers.meta.clone()),
        );
        hub.peers.standby.open(&hub);
        hub
    }

    pub fn shard_of(&self, jid: &BareJid) -> u16 {
        self.map.shard_of(jid)
    }

    /// The current generation of an account; 0 if `jid` is not an account.
    pub(crate) fn generation_of(&self, jid: &BareJid) -> u64 {
        self.peers.meta.borrow().accounts().get(jid).map_or(0, |account| account.generation)
    }

    /// Shards that have had no home for at least the given time, as far as this node knows.
    pub fn homeless_for(&self, least: Duration) -> Vec<u16> {
        self.homes.missing_for(least)
    }

    pub fn uptime(&self) -> Duration {
        self.began.elapsed()
    }

    pub fn home_of(&self, shard: u16) -> Option<u32> {
        self.homes.of(shard)
    }

    pub fn homes(&self) -> &Homes {
        &self.homes
    }

    /// Whether a shard has had no home for longer than the edge's request timeout.
    pub(crate) fn has_long_been_without_home(&self, shard: u16) -> bool {
        let patience = Duration::from_millis(PATIENCE_MS);
        self.began.elapsed() > patience && self.homes.missing_for(patience).contains(&shard)
    }

    /// Sends a request to a shard on behalf of a session.
    pub(crate) fn ask(&self, handle: &SessionHandle, shard: u16, kind: RequestKind, turn: Turn) -> HomeDecision {
        let Numbered { number, floor } = turn.numbered.unwrap_or_else(|| {
            let number = handle.next_number.fetch_add(1, Ordering::Relaxed);
            Numbered { number, floor: number }
        });
        let login_version = handle.login_version();
        let request = Request {
            session: handle.session.clone(),
            generation: handle.generation,
            login_version,
            stream: turn.stream,
            number,
            floor,
            kind,
        };
        let (done, answer) = oneshot::channel();
        self.put(shard, PendingRequest { request, turn, done: Some(done) });
        answer
    }

    pub(crate) fn put(&self, shard: u16, request: PendingRequest) {
        self.send(shard, EdgeCommand::Request(request));
    }

    fn send(&self, shard: u16, command: EdgeCommand) {
        if let Some(edge) = self.edges.get(usize::from(shard)) {
            // The send fails only if the edge task has ended, which happens only when the process exits.
            let _ = edge.send(command);
        }
    }

    /// Makes the edge of `shard` drop the pending requests of a session that has moved to another node.
    pub(crate) fn let_go(&self, shard: u16, session: u64) {
        self.send(shard, EdgeCommand::LetGo(session));
    }

    /// The grace period: how long the seats of a crashed or stopped node are kept for their clients.
    pub fn grace(&self) -> Duration {
        Duration::from_millis(self.terms.borrow().home.grace_ms)
    }

    /// Asks the homes to detach all sessions of this node. Call this before ending the client streams.
    ///
    /// Returns the shards that failed to commit the detachment within `limit`. All other shards have answered the sessions'
    /// earlier requests. If a shard has had no home for `HOMELESS_MAX`, it gets the request but counts as failed at once.
    pub async fn detach_all(&self, limit: Duration) -> Vec<u16> {
        let homeless = self.homes.missing_for(HOMELESS_MAX);
        let (mut failed, at_home): (Vec<u16>, Vec<u16>) = self.shards().partition(|shard| homeless.contains(shard));
        failed.iter().for_each(|shard| drop(self.ask_home(*shard, EdgeEnds)));
        let detach = |shard| async move { (shard, timeout(limit, self.detach_in(shard)).await.unwrap_or(false)) };
        let answers = join_all(at_home.into_iter().map(detach)).await;
        failed.extend(answers.into_iter().filter(|(_, done)| !done).map(|(shard, _)| shard));
        failed
    }

    pub fn shards(&self) -> std::ops::Range<u16> {
        0..self.map.shards()
    }

    /// Sends a shutdown notice to this node's sessions that are in rooms of `shards`. Returns when all notices are queued.
    pub async fn end_service(&self, shards: impl IntoIterator<Item = u16>) {
        let tell = |shard: u16| {
            let (told, is_told) = oneshot::channel();
            self.send(shard, EdgeCommand::ServiceEnds(told));
            is_told
        };
        join_all(shards.into_iter().map(tell).collect::<Vec<_>>()).await;
    }

    /// Asks a shard to detach this node's sessions, and returns whether the shard has committed that.
    ///
    /// Asks twice, because clients may send more requests while the first detachment is in flight. The shard handles the second
    /// detachment after those requests, so it covers them too.
    async fn detach_in(&self, shard: u16) -> bool {
        for _ in 0..2 {
            if self.ask_home(shard, EdgeEnds).await.is_none() {
                return false;
            }
        }
        true
    }

    pub fn service(&self) -> Arc<Service> {
        self.terms.borrow().service.clone()
    }

    /// Lists the public rooms of all shards, and returns the page that `query` asks for. `Err` lists the unreachable shards.
    pub async fn room_page(&self, query: &RoomQuery) -> Result<RoomPage, Vec<u16>> {
        let shares = self.ask_all(&query.of_a_share(self.map.shards().into())).await?;
        let page = query.join(&shares);
        Ok(if query.has_enough(&shares, &page) { page } else { query.join(&self.ask_all(&query.of_one_shard()).await?) })
    }

    /// One page of the rooms for administrators, and whether more follow. The error lists the unreachable shards.
    pub async fn rooms(&self, which: &WhichRooms) -> Result<(Vec<ShardRoomRow>, bool), Vec<u16>> {
        let answers = self.ask_all(which).await?;
        Ok(which.merge(answers))
    }

    /// Looks up one room. The flag says whether the room's shard answered. `(None, true)` means that the room does not exist.
    pub async fn room(&self, room: &BareJid) -> (Option<ShardRoomRow>, bool) {
        let answer = self.ask_home(self.shard_of(room), DescribeRoom(room.clone()));
        match timeout(LIST_MAX, answer).await {
            Ok(Some(found)) => (found, true),
            _ => (None, false),
        }
    }

    /// The replies of all shards, in their order. `Err` lists the shards that gave none.
    async fn ask_all<R: HomeRequest + Clone>(&self, request: &R) -> Result<Vec<R::Reply>, Vec<u16>> {
        let answers: Vec<_> = self.shards().map(|shard| (shard, self.ask_home(shard, request.clone()))).collect();
        let (mut all, mut missing) = (Vec::new(), Vec::new());
        for (shard, answer) in answers {
            match timeout(LIST_MAX, answer).await.ok().flatten() {
                Some(reply) => all.push(reply),
                None => missing.push(shard),
            }
        }
        if missing.is_empty() { Ok(all) } else { Err(missing) }
    }

    /// Sends the node's own request to the home of `shard`. It is queued at once, and goes out even if the future is dropped.
    ///
    /// `None` means that the home has not answered, or has answered otherwise. A change may then still commit.
    pub(crate) fn ask_home<R: HomeRequest>(&self, shard: u16, request: R) -> impl Future<Output = Option<R::Reply>> + use<R> {
        let decision = self.ask_own(shard, request.into_kind());
        async move { decision.await.ok().flatten().and_then(R::read_reply) }
    }

    /// Like `ask_home`, for a request that a pure machine has built, or an answer that the caller polls for.
    pub(crate) fn ask_own(&self, shard: u16, kind: RequestKind) -> HomeDecision {
        self.ask_as(&self.own, shard, kind)
    }

    /// Sends a request from a pseudo-session, which gets no stanzas.
    fn ask_as(&self, session: &Session, shard: u16, kind: RequestKind) -> HomeDecision {
        let number = self.sessions.next_id();
        let (done, answer) = oneshot::channel();
        let request =
            Request { session: session.clone(), generation: 0, login_version: 0, stream: None, number, floor: number, kind };
        self.put(shard, PendingRequest { request, turn: Turn::default(), done: Some(done) });
        answer
    }

    /// A page of an account's export. `None` if the account's home is unreachable, or cannot read the data.
    pub async fn export(&self, account: &BareJid, page: ExportCursor) -> Option<ExportPage> {
        self.ask_home(self.shard_of(account), ExportOf { account: account.clone(), cursor: page }).await
    }

    /// The answer of the account's home to an import. `None` if the home is unreachable.
    pub async fn import(&self, request: &ImportRequest) -> Option<ImportReply<()>> {
        self.ask_home(self.shard_of(&request.account), request.clone()).await
    }

    /// The same for the account's direct messages.
    pub async fn import_messages(&self, request: &MessageImport) -> Option<ImportReply<ImportProgress>> {
        self.ask_home(self.shard_of(&request.account), request.clone()).await
    }

    /// The rooms that match, sorted by JID. `Err` lists the shards whose homes are unreachable.
    pub async fn search_rooms(&self, search: &Search) -> Result<Vec<FoundRoom>, Vec<u16>> {
        let mut all: Vec<FoundRoom> = self.ask_all(search).await?.into_iter().flatten().collect();
        all.sort_by(|one, other| one.jid.cmp(&other.jid));
        Ok(all)
    }

    /// All bound sessions of an account, or the one of a full JID.
    pub(crate) async fn sessions_of(&self, jid: Jid) -> Result<Vec<BoundAt>, Vec<u16>> {
        self.bound_sessions(&WhichSessions { of: Some(jid), after: None, max: u32::MAX }).await
    }

    /// The bound sessions, sorted by account and resource. `Err` lists the shards whose homes are unreachable.
    pub async fn bound_sessions(&self, which: &WhichSessions) -> Result<Vec<BoundAt>, Vec<u16>> {
        let mut all: Vec<BoundAt> = match &which.of {
            Some(of) => {
                let shard = self.shard_of(&of.to_bare());
                let answer = timeout(LIST_MAX, self.ask_home(shard, which.clone())).await;
                answer.ok().flatten().ok_or_else(|| vec![shard])?
            }
            None => self.ask_all(which).await?.into_iter().flatten().collect(),
        };
        all.sort_by_cached_key(|bound| (bound.session.jid.to_bare(), bound.session.jid.clone()));
        all.truncate(which.max as usize);
        Ok(all)
    }

    /// Asks the nodes that hold these sessions to end them. May return before the sessions have ended. All sessions must belong
    /// to one account.
    pub async fn end_sessions(&self, sessions: Vec<Session>) {
        if let Some(first) = sessions.first() {
            let shard = self.shard_of(&first.jid.to_bare());
            // The result is ignored. To learn whether the sessions have ended, the caller checks whether they are still bound.
            let _ = timeout(LIST_MAX, self.ask_home(shard, EndSessions(sessions))).await;
        }
    }
}

/// The node's own JID, which belongs to no account.
fn own_jid(domain: &BareJid) -> FullJid {
    domain.with_resource("node").expect("this resource is well-formed")
}
