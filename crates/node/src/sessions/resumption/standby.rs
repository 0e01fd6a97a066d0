//! This node as the standby (keeper) for the journals of other nodes, as the holder of its own sessions, and as the target of a
//! migration: `proto/keeper.proto`.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::time::Duration;

use conclave_cluster::Incarnation;
use conclave_cluster::journal::{Batch, Journal, Parcel};
use conclave_cluster::wire::journal::{decode, encode};
use conclave_xmpp::{FullJid, Session};
use futures_util::{Stream, StreamExt};
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;
use tonic::{Request, Response, Status, Streaming};

use super::wire::keeper_server::{self, KeeperServer};
use super::{MESSAGE_BYTES_MAX, alarm, wire};
use crate::bouncing;
use crate::delivery::caller;
use crate::hub::Hub;
use crate::session::handle::End;

/// How long a holder waits for the answers to a session's stanzas before it gives the parcel. Some clients do not send their
/// unacknowledged stanzas again.
pub(crate) const SETTLING_MAX: Duration = Duration::from_millis(100);

/// A journal stays for the grace after its stream has ended, and for so much longer: the grace begins when meta has noticed.
const KEPT_BEYOND_GRACE: Duration = Duration::from_secs(60);

/// The sessions of a node that stops.
pub struct Bequest {
    /// The node.
    pub from: u32,
    pub sessions: Vec<Session>,
    /// Tells the node that all are tried.
    pub done: oneshot::Sender<()>,
}

/// The journals that this node keeps. Cheap to clone.
#[derive(Clone, Default)]
pub struct Keeper(Arc<Keeping>);

#[derive(Default)]
struct Keeping {
    /// The hub has this service among its parts, so the service must not keep the hub.
    hub: OnceLock<Weak<Hub>>,
    heir: OnceLock<mpsc::Sender<Bequest>>,
    /// By process.
    journals: Mutex<BTreeMap<u64, Held>>,
}

struct Held {
    journal: Journal,
    of: Incarnation,
    /// The incarnation of this node when the journal began. A node that was declared dead may have been replaced as the standby.
    by: Incarnation,
    /// The sessions that other nodes have got, with a count that fits.
    given: BTreeSet<u64>,
}

impl Keeper {
    /// The calls of other nodes.
    pub fn service(&self) -> KeeperServer<Keeper> {
        KeeperServer::new(self.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    /// Answers calls from now on, and watches whether this node has a standby itself.
    pub(crate) fn open(&self, hub: &Arc<Hub>) {
        // It is set only here, and once.
        let _ = self.0.hub.set(Arc::downgrade(hub));
        tokio::spawn(alarm::watch(hub.journal.clone(), hub.metrics.alarms.clone()));
    }

    /// This node accepts migrated sessions for as long as the receiver is open.
    pub fn bequests(&self) -> mpsc::Receiver<Bequest> {
        let (heir, bequests) = mpsc::channel(1);
        // A node takes clients once.
        let _ = self.0.heir.set(heir);
        bequests
    }

    pub(super) async fn give_to(&self, wanted: wire::Wanted) -> Result<wire::Given, Status> {
        let (hub, session) = (self.hub()?, read(wanted.session.unwrap_or_default())?);
        let me = *hub.peers.me.borrow();
        let (mut found, mut is_refused) = (None, false);
        if wanted.node != me.node {
            let mut journals = self.journals();
            let mut held = journals.values_mut().filter(|held| held.of.node == wanted.node && held.by == me);
            found = held.find_map(|held| {
                let parcel = held.journal.parcel(session.id).filter(|parcel| parcel.cover.moves == wanted.moves)?;
                if wanted.has.is_none_or(|has| parcel.backlog.fits(has)) {
                    held.given.insert(session.id);
                }
                Some((held.journal.number(), parcel))
            });
        } else if let Some(handle) = hub.sessions.find(&session).filter(|handle| handle.moves() == Some(wanted.moves)) {
            if let Some(sent) = wanted.has.and_then(|has| handle.outbound().with(|backlog| backlog.falls_short_of(has))) {
                handle.end(End::Miscounted);
                return Ok(wire::Given { parcel: None, is_refused: true, sent: Some(sent) });
            }
            found = handle.give(wanted.has, SETTLING_MAX).await.map(|parcel| (0, parcel));
            is_refused = found.is_none() && handle.why_ended() != Some(End::Moved);
        }
        let batch = |(number, parcel): (u64, Parcel)| Batch {
            number,
            pages: vec![(session.id, Some(parcel.into()))],
            ..Batch::default()
        };
        Ok(wire::Given { parcel: found.map(|found| encode(&batch(found))), is_refused, sent: None })
    }

    fn fold(&self, node: u32, told: &wire::Told, stream: &mut Telling) -> Result<wire::Nothing, Status> {
        let batch = decode(&told.batch).map_err(|undecodable| Status::invalid_argument(undecodable.to_string()))?;
        let (of, by) = (Incarnation { node, number: told.incarnation }, *self.hub()?.peers.me.borrow());
        let mut journals = self.journals();
        let held = journals.get(&told.process).map(|held| held.journal.number());
        match stream.last {
            None if held.is_none_or(|held| held < batch.number) => {
                journals.insert(told.process, Held { journal: Journal::default(), of, by, given: BTreeSet::new() });
            }
            Some((_, last)) if held == Some(last) => {}
            _ => return Err(Status::aborted("a newer stream has taken over the journal")),
        }
        let held = journals.get_mut(&told.process).filter(|held| held.by == by);
        let held = held.ok_or_else(|| Status::aborted("the standby has been declared dead since the stream began"))?;
        stream.last = Some((told.process, batch.number));
        for (session, _) in batch.pages.iter().filter(|(_, page)| page.is_none()) {
            held.given.remove(session);
        }
        held.of = of;
        held.journal.fold(batch);
        Ok(wire::Nothing {})
    }

    /// Drops a journal that has had no update for a long time. If its node is gone, the stanzas of other users are bounced.
    async fn expire(self, process: u64, last: u64) {
        let Ok(grace) = self.hub().map(|hub| hub.grace()) else { return };
        sleep(grace + KEPT_BEYOND_GRACE).await;
        let Some((held, hub)) = self.take(process, last).zip(self.hub().ok()) else { return };
        if !hub.peers.meta.borrow().incarnations().has_ended(held.of) || held.by != *hub.peers.me.borrow() {
            return;
        }
        for (id, parcel) in held.journal.into_parcels().filter(|(id, _)| !held.given.contains(id)) {
            bouncing::give_back(&hub, &Session { jid: parcel.cover.jid, id }, parcel.backlog.stanzas.into()).await;
        }
    }

    /// Takes out a journal, unless it has a later batch.
    fn take(&self, process: u64, last: u64) -> Option<Held> {
        let mut journals = self.journals();
        journals.get(&process).filter(|held| held.journal.number() <= last)?;
        journals.remove(&process)
    }

    fn hub(&self) -> Result<Arc<Hub>, Status> {
        self.0.hub.get().and_then(Weak::upgrade).ok_or_else(|| Status::unavailable("this node is not serving yet"))
    }

    fn journals(&self) -> MutexGuard<'_, BTreeMap<u64, Held>> {
        self.0.journals.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// One stream of batches. The journal begins to expire when it ends.
struct Telling {
    keeper: Keeper,
    /// The process, and the number of its last batch.
    last: Option<(u64, u64)>,
}

impl Drop for Telling {
    fn drop(&mut self) {
        if let Some(((process, last), runtime)) = self.last.zip(tokio::runtime::Handle::try_current().ok()) {
            runtime.spawn(self.keeper.clone().expire(process, last));
        }
    }
}

#[tonic::async_trait]
impl keeper_server::Keeper for Keeper {
    type KeepStream = Pin<Box<dyn Stream<Item = Result<wire::Nothing, Status>> + Send>>;

    async fn keep(&self, request: Request<Streaming<wire::Told>>) -> Result<Response<Self::KeepStream>, Status> {
        let node = caller(&request)?;
        let (keeper, mut stream) = (self.clone(), Telling { keeper: self.clone(), last: None });
        Ok(Response::new(Box::pin(request.into_inner().map(move |told| keeper.fold(node, &told?, &mut stream)))))
    }

    async fn forget(&self, request: Request<wire::Former>) -> Result<Response<wire::Nothing>, Status> {
        let wire::Former { process, number } = request.into_inner();
        drop(self.take(process, number));
        Ok(Response::new(wire::Nothing {}))
    }

    async fn give(&self, request: Request<wire::Wanted>) -> Result<Response<wire::Given>, Status> {
        self.give_to(request.into_inner()).await.map(Response::new)
    }

    async fn count(&self, request: Request<wire::Ended>) -> Result<Response<wire::Counted>, Status> {
        Ok(Response::new(wire::Counted { handled: self.hub()?.ended.handled(request.into_inner().session) }))
    }

    async fn inherit(&self, request: Request<wire::Bequest>) -> Result<Response<wire::Nothing>, Status> {
        let from = caller(&request)?;
        let sessions = request.into_inner().sessions.into_iter().map(read).collect::<Result<_, _>>()?;
        let (refused, (done, is_done)) = (|| Status::unavailable("this node is not accepting clients"), oneshot::channel());
        self.0.heir.get().ok_or_else(refused)?.send(Bequest { from, sessions, done }).await.map_err(|_| refused())?;
        is_done.await.map_err(|_| refused())?;
        Ok(Response::new(wire::Nothing {}))
    }
}

fn read(session: wire::Session) -> Result<Session, Status> {
    let jid = FullJid::from_stored(&session.jid)
        .ok_or_else(|| Status::invalid_argument("the session's JID is not a valid full JID"))?;
    Ok(Session { jid, id: session.id })
}
