//! The gRPC service of `proto/keeper.proto`. Through it, this node acts as a standby and stores other nodes' journals. The
//! service also hands out session snapshots and accepts migrated sessions.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::time::Duration;

use conclave_cluster::journal::adoption::{self, Adoptions, Due, Orphan, PeerProcess};
use conclave_cluster::journal::fetch::{Given, NotResumed, Wanted};
use conclave_cluster::journal::standby::{BatchId, FETCHES_STALL_AFTER, Held, HolderId, Journals, KEPT_BEYOND_GRACE, Refusal};
use conclave_cluster::wire::journal::{decode, encode_snapshot};
use conclave_meta::Incarnation;
use conclave_raft::{Caller, PeerState, PeerStatus};
use conclave_xmpp::{BareJid, FullJid, Session};
use futures_util::{Stream, StreamExt};
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;
use tonic::{Request, Response, Status, Streaming};

use super::parking::Parking;
use super::wire::keeper_server::{self, KeeperServer};
use super::{JournalWriter, MESSAGE_BYTES_MAX, wire};
use crate::edge::hub::Hub;
use crate::locks::Locked;
use crate::sessions::bounce;
use crate::shards::delivery::caller;
use crate::start_gate::StartGate;
use crate::tasks;
use crate::telemetry::alarms::{Alarm, Alarms};
use crate::ticks;

/// The sessions that a stopping node migrates to this one.
pub struct Migration {
    pub from: u32,
    pub sessions: Vec<Session>,
    /// Signals that this node has tried to resume all of `sessions`.
    pub done: oneshot::Sender<()>,
}

/// Stores the journals of the nodes for which this node is the standby. Cheap to clone.
#[derive(Clone, Default)]
pub struct Standby(Arc<StandbyState>);

#[derive(Default)]
struct StandbyState {
    /// Weak, because the hub owns this service.
    hub: StartGate<Weak<Hub>>,
    target: OnceLock<mpsc::Sender<Migration>>,
    parking: OnceLock<Weak<Parking>>,
    journals: Mutex<Journals>,
    adoptions: Mutex<Adoptions>,
    /// The setting `elect_on_death`: whether a refused connection proves that a peer's process has exited.
    trusts_refusals: bool,
}

impl Standby {
    pub fn new(elect_on_death: bool) -> Standby {
        Standby(Arc::new(StandbyState { trusts_refusals: elect_on_death, ..StandbyState::default() }))
    }

    pub fn service(&self) -> KeeperServer<Standby> {
        KeeperServer::new(self.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    /// Starts answering calls, and starts the task that raises an alarm while this node has no standby of its own.
    pub(crate) fn open(&self, hub: &Arc<Hub>) {
        self.0.hub.open(Arc::downgrade(hub));
        tasks::spawn(watch_alarm(hub.journal.clone(), hub.metrics.alarms.clone()));

        let standby = self.clone();
        let help = "Sessions of a dead node of which this node has the only copy, until it has adopted them";
        hub.metrics.register_count("sessions_to_adopt", help, move || Some(standby.sessions_to_adopt() as u64));
    }

    /// Returns a channel that yields sessions as other nodes migrate them here. This node accepts migrations until the receiver
    /// is dropped.
    pub fn migrations(&self) -> mpsc::Receiver<Migration> {
        let (target, migrations) = mpsc::channel(1);
        // `set` cannot fail, because a node starts to accept clients only once.
        let _ = self.0.target.set(target);
        migrations
    }

    /// Lets other nodes end the sessions that are parked in `parking`.
    pub(super) fn evict_from(&self, parking: &Arc<Parking>) {
        // `set` cannot fail, because all listeners of a node share one table.
        let _ = self.0.parking.set(Arc::downgrade(parking));
    }

    /// Whether this node holds the session with this id, without a connection.
    pub fn is_parked_here(&self, session: u64) -> bool {
        self.parking().is_some_and(|parking| parking.is_parked(session))
    }

    pub(super) fn parking(&self) -> Option<Arc<Parking>> {
        self.0.parking.get().and_then(Weak::upgrade)
    }

    pub(super) async fn give_to(&self, wanted: wire::Wanted) -> Result<wire::Given, Status> {
        let (hub, session) = (self.hub()?, read(wanted.session.unwrap_or_default())?);
        let (me, id) = (*hub.peers.me.borrow(), session.id);
        let written = wanted.written;
        let wanted = Wanted { session, holder: wanted.node, moves: wanted.moves, has: wanted.has };
        let given = if wanted.holder != me.node {
            self.give_copy(&wanted, me)
        } else if let Some(handle) = hub.sessions.find(&wanted.session).filter(|handle| handle.moves() == Some(wanted.moves)) {
            let gives_back = |written| handle.outbound().with(|backlog| adoption::gives_back(&backlog.whole(), written));
            if written.is_none_or(gives_back) { handle.give(wanted.has).await } else { Given::Refused }
        } else {
            Given::Nothing
        };
        let (parcel, is_refused, sent) = match given {
            Given::Snapshot(number, snapshot) => (Some(encode_snapshot(id, number, *snapshot)), false, None),
            Given::Nothing => (None, false, None),
            Given::Refused => (None, true, None),
            Given::TooHigh(sent) => (None, true, Some(sent)),
        };
        Ok(wire::Given { parcel, is_refused, sent })
    }

    /// This node's copy of a session of another holder.
    pub(crate) fn give_copy(&self, wanted: &Wanted, me: Incarnation) -> Given {
        self.0.journals.locked().give(wanted, me)
    }

    /// The sessions of dead nodes that this node must adopt now.
    pub(super) fn due_orphans(&self, hub: &Hub, now: Duration) -> Vec<Due> {
        let journals = self.0.journals.locked();
        let orphans = self.orphans_in(&journals, hub);
        self.0.adoptions.locked().due(&orphans, |shard| hub.home_of(shard).is_some(), hub.grace(), now)
    }

    /// The interval between two calls of `due_orphans`.
    pub(super) fn look_every(&self, grace: Duration) -> Duration {
        self.0.adoptions.locked().look_every(grace)
    }

    /// Whether this node has yet to adopt sessions of a dead node. They would end if it stopped now.
    pub fn is_adopting(&self) -> bool {
        self.sessions_to_adopt() > 0
    }

    fn sessions_to_adopt(&self) -> usize {
        let Ok(hub) = self.hub() else { return 0 };
        let journals = self.0.journals.locked();
        let orphans = self.orphans_in(&journals, &hub);
        self.0.adoptions.locked().pending(&orphans)
    }

    fn orphans_in<'a>(&self, journals: &'a Journals, hub: &Hub) -> Vec<Orphan<'a>> {
        let lives = hub.peers.meta.borrow().topology().incarnations();
        let processes = self.peer_processes(hub);
        journals.orphans(&lives, &processes, *hub.peers.me.borrow())
    }

    /// The newest process of each peer that this node has met, by node.
    fn peer_processes(&self, hub: &Hub) -> BTreeMap<u32, PeerProcess> {
        let process_of = |peer: PeerStatus| {
            let is_proven_dead = self.0.trusts_refusals && peer.state == PeerState::Dead;
            Some((u32::try_from(peer.node.0).ok()?, PeerProcess { start: peer.incarnation?, is_proven_dead }))
        };
        hub.peers.raft.peers().into_iter().filter_map(process_of).collect()
    }

    pub(super) fn adoption_tried(&self, orphan: &Wanted, outcome: Result<(), NotResumed>) {
        self.0.adoptions.locked().tried(orphan, outcome);
    }

    pub(super) fn adoption_failed(&self, orphan: &Wanted) {
        self.0.journals.locked().adoption_failed(orphan);
    }

    fn apply(&self, node: u32, told: &wire::Told, stream: &mut JournalStream) -> Result<wire::Nothing, Status> {
        let batch = decode(&told.batch).map_err(|undecodable| Status::invalid_argument(undecodable.to_string()))?;
        let incarnation = Incarnation { node, number: told.incarnation };
        let holder = HolderId { incarnation, process: told.process, start: stream.start };
        let me = *self.hub()?.peers.me.borrow();
        let applied = self.0.journals.locked().apply(holder, stream.last, batch, me);
        stream.last = Some(applied.map_err(|refusal| match refusal {
            Refusal::Overtaken => Status::aborted("a newer stream has taken over the journal"),
            Refusal::DeclaredDead => Status::aborted("the standby has been declared dead since the stream began"),
        })?);
        Ok(wire::Nothing {})
    }

    /// Waits for the grace period plus `KEPT_BEYOND_GRACE`, then drops a holder's journal. Keeps the journal if a batch numbered
    /// above `last` has arrived meanwhile, and while its adoption advances.
    ///
    /// If the holder is dead, the dropped journal's undelivered stanzas bounce to the users who sent them.
    async fn expire(self, last: BatchId) {
        let Ok(grace) = self.hub().map(|hub| hub.grace()) else { return };
        sleep(grace + KEPT_BEYOND_GRACE - FETCHES_STALL_AFTER).await;

        let fetched = || self.0.journals.locked().fetched(last);
        loop {
            let before = fetched();
            sleep(FETCHES_STALL_AFTER).await;
            if fetched() <= before {
                break;
            }
        }

        let Some((held, hub)) = self.take(last).zip(self.hub().ok()) else { return };
        let (lives, me) = (hub.peers.meta.borrow().topology().incarnations(), *hub.peers.me.borrow());
        for (session, unread) in held.into_unread(&lives, me) {
            bounce::give_back(&hub, &session, unread).await;
        }
    }

    /// Releases the lock before it returns, because freeing a long journal takes time.
    fn take(&self, last: BatchId) -> Option<Held> {
        self.0.journals.locked().take(last)
    }

    fn hub(&self) -> Result<Arc<Hub>, Status> {
        self.0.hub.upgrade()
    }
}

/// An incoming stream of journal batches. Dropping it starts the journal's expiry timer.
struct JournalStream {
    standby: Standby,
    /// How many times the holder's node has started.
    start: u64,
    /// The last journal batch received; `None` before the first batch.
    last: Option<BatchId>,
}

impl Drop for JournalStream {
    fn drop(&mut self) {
        if let Some((last, runtime)) = self.last.zip(tokio::runtime::Handle::try_current().ok()) {
            runtime.spawn(self.standby.clone().expire(last));
        }
    }
}

#[tonic::async_trait]
impl keeper_server::Keeper for Standby {
    type KeepStream = Pin<Box<dyn Stream<Item = Result<wire::Nothing, Status>> + Send>>;

    async fn keep(&self, request: Request<Streaming<wire::Told>>) -> Result<Response<Self::KeepStream>, Status> {
        let node = caller(&request)?;
        let start = request.extensions().get::<Caller>().map_or(u64::MAX, |caller| caller.incarnation);

        let standby = self.clone();
        let mut stream = JournalStream { standby: self.clone(), start, last: None };
        Ok(Response::new(Box::pin(request.into_inner().map(move |told| standby.apply(node, &told?, &mut stream)))))
    }

    async fn forget(&self, request: Request<wire::Former>) -> Result<Response<wire::Nothing>, Status> {
        let wire::Former { process, number } = request.into_inner();
        drop(self.take(BatchId { process, number }));
        Ok(Response::new(wire::Nothing {}))
    }

    async fn give(&self, request: Request<wire::Wanted>) -> Result<Response<wire::Given>, Status> {
        self.give_to(request.into_inner()).await.map(Response::new)
    }

    async fn list(&self, request: Request<wire::Holder>) -> Result<Response<wire::Copies>, Status> {
        let me = *self.hub()?.peers.me.borrow();
        let sessions = self.0.journals.locked().sessions_of(request.into_inner().node, me);
        Ok(Response::new(wire::Copies { sessions }))
    }

    async fn count(&self, request: Request<wire::Ended>) -> Result<Response<wire::Counted>, Status> {
        Ok(Response::new(wire::Counted { handled: self.hub()?.ended.handled(request.into_inner().session) }))
    }

    async fn evict(&self, request: Request<wire::Eviction>) -> Result<Response<wire::Nothing>, Status> {
        let account = BareJid::parse_lenient(&request.into_inner().account)
            .map_err(|_| Status::invalid_argument("the account is not a valid bare JID"))?;
        match self.parking() {
            Some(parking) if parking.evict_here(&account).await => Ok(Response::new(wire::Nothing {})),
            _ => Err(Status::not_found("the account has no parked session at this node")),
        }
    }

    async fn inherit(&self, request: Request<wire::Bequest>) -> Result<Response<wire::Nothing>, Status> {
        let from = caller(&request)?;
        let sessions = request.into_inner().sessions.into_iter().map(read).collect::<Result<_, _>>()?;
        let (refused, (done, is_done)) = (|| Status::unavailable("this node is not accepting clients"), oneshot::channel());
        self.0.target.get().ok_or_else(refused)?.send(Migration { from, sessions, done }).await.map_err(|_| refused())?;
        is_done.await.map_err(|_| refused())?;
        Ok(Response::new(wire::Nothing {}))
    }
}

fn read(session: wire::Session) -> Result<Session, Status> {
    let jid = FullJid::from_stored(&session.jid)
        .ok_or_else(|| Status::invalid_argument("the session's JID is not a valid full JID"))?;
    Ok(Session { jid, id: session.id })
}

/// `Alarm::NoStandby` is raised when a journal batch has waited this long for a standby. Replacing a crashed or hung standby
/// takes less time, and so raises no alarm.
const WAITING_MAX: Duration = Duration::from_secs(3);

const CHECK_EVERY: Duration = Duration::from_secs(1);

/// Raises and clears `Alarm::NoStandby` until the journal is closed.
pub(super) async fn watch_alarm(journal: Arc<JournalWriter>, alarms: Alarms) {
    let mut ticks = ticks::every(CHECK_EVERY);
    while journal.closed.run_until_cancelled(ticks.tick()).await.is_some() {
        alarms.set(Alarm::NoStandby, alarm_text(&journal));
    }
}

pub(super) fn alarm_text(journal: &JournalWriter) -> Option<String> {
    let waited = journal.waits_since.locked().map(|since| since.elapsed());
    let waited = waited.filter(|waited| *waited >= WAITING_MAX && !journal.is_empty())?;
    Some(format!(
        "no other node has mirrored its resumable sessions for {} s, so their clients get no acknowledgements and may not be able \
         to resume after a crash; check the connections and the bandwidth to the other nodes",
        waited.as_secs()
    ))
}
