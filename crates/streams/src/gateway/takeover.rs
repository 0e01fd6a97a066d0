//! Moves the remote sessions of former gateways to this node.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_cluster::delivery::answer::BoundAt;
use conclave_cluster::edge::PATIENCE_MS;
use conclave_cluster::gateway::takeover::Inherited;
use conclave_node::locks::Locked;
use conclave_node::sessions::hub::Hub;
use conclave_node::sessions::resumption::migration::MOVES_MAX;
use conclave_node::sessions::session::OpenSession;
use conclave_node::sessions::session::arrival::{NotResumed, arrive, locate};
use conclave_node::sessions::session::handle::EndCause;
use conclave_xmpp::Session;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};
use tokio_util::task::TaskTracker;
use tracing::info;

use super::Gateway;
use super::addresses::Address;

const AGAIN_AFTER: Duration = Duration::from_millis(50);

/// Bounds the moves that are under way. Sessions for which a stanza waits have permits of their own, and so go first.
pub(super) struct Moves {
    permits: Semaphore,
    urgent_permits: Semaphore,
    /// Has a token for each listed session until it has arrived or is lost.
    pub open: TaskTracker,
}

impl Default for Moves {
    fn default() -> Moves {
        Moves { permits: Semaphore::new(MOVES_MAX), urgent_permits: Semaphore::new(MOVES_MAX / 4), open: TaskTracker::new() }
    }
}

/// The sessions of a node that was the gateway, by id. Each stays until another node takes it, or until the grace period ends.
#[derive(Default)]
pub(super) struct Leftovers(Mutex<HashMap<u64, (OpenSession, Instant)>>);

impl Leftovers {
    pub fn put(&self, hub: &Hub, session: OpenSession) {
        if session.handle().is_mirrored() {
            self.0.locked().insert(session.handle().session.id, (session, Instant::now() + hub.grace()));
        }
    }

    /// Drops the sessions that have moved or expired. Returns whether none is left to move.
    ///
    /// A session that has ended for another reason keeps its seats, so that the next gateway finds them and sends status 333.
    pub fn sweep(&self) -> bool {
        let (mut all, now) = (self.0.locked(), Instant::now());
        all.retain(|_, (session, until)| {
            !matches!(session.handle().why_ended(), Some(EndCause::Moved | EndCause::Replaced)) && now < *until
        });
        all.values().all(|(session, _)| session.handle().is_ended())
    }

    /// Takes a session back, unless it has been at another node since.
    fn take(&self, hub: &Hub, at: &BoundAt) -> Option<OpenSession> {
        let (session, _) = self.0.locked().remove(&at.session.id)?;
        if at.node == hub.peers.me.borrow().node && at.moves == session.handle().moves() {
            return Some(session);
        }
        session.handle().end(EndCause::Moved);
        None
    }
}

impl Gateway {
    /// Starts a task for each remote session that the shards know, and returns their number. Later rounds look only for sessions
    /// that a former gateway has bound late.
    pub(super) async fn inherit_sessions(self: &Arc<Self>, is_first_round: bool) -> usize {
        let pages = loop {
            match self.hub.remote_sessions().await {
                Some(pages) => break pages,
                None => sleep(AGAIN_AFTER).await,
            }
        };
        let (me, mut addresses, mut all) =
            (self.hub.peers.me.borrow().node, self.addresses.locked(), Inherited::by_address(pages));
        all.retain(|jid, left| {
            addresses.get(jid).is_none() && (is_first_round || left.bound.as_ref().is_some_and(|at| at.node != me))
        });
        // A session replaces another only if its id is higher, and the former gateway's clock may have been ahead.
        all.values().filter_map(|left| left.bound.as_ref()).for_each(|at| self.hub.sessions.begin_after(at.session.id));
        let count = all.len();
        for (jid, left) in all {
            addresses.add(self, jid, Some(left)).link.assume_reachable();
        }
        count
    }

    pub(super) async fn finish_takeover(self: &Arc<Self>) {
        let (began, sessions) = (Instant::now(), self.moves.open.len());
        self.moves.open.close();
        self.moves.open.wait().await;
        self.report(false);
        if sessions > 0 {
            info!("the takeover of {sessions} remote sessions took {} ms", began.elapsed().as_millis());
        }
        // The former gateway retries a bind for this long.
        sleep(Duration::from_millis(PATIENCE_MS)).await;
        while self.inherit_sessions(false).await > 0 {
            self.moves.open.wait().await;
        }
    }

    /// Moves a session here. `at` saves the first question for its holder. `None` if it is lost, or if this node resigns.
    pub(super) async fn fetch(&self, address: &Address, session: &Session, mut at: Option<BoundAt>) -> Option<OpenSession> {
        let urgent = async {
            address.has_work().await;
            self.moves.urgent_permits.acquire().await
        };
        let _permit = tokio::select! {
            permit = self.moves.permits.acquire() => permit,
            permit = urgent => permit,
        };
        while !self.resigned.is_cancelled() {
            match self.try_fetch(session, at.take()).await {
                Ok(session) if session.handle().is_of_gateway() => {
                    session.handle().resume_unconfirmed();
                    return Some(session);
                }
                Err(NotResumed::NotNow) => sleep(AGAIN_AFTER).await,
                _ => return None,
            }
        }
        None
    }

    async fn try_fetch(&self, session: &Session, at: Option<BoundAt>) -> Result<OpenSession, NotResumed> {
        let at = match at {
            Some(at) => at,
            None => {
                let at = locate(&self.hub, &session.jid.to_bare(), session.id).await?.ok_or(NotResumed::Lost)?;
                // The holder may be this node's successor.
                self.renew_lease().await.filter(|holds| *holds).map(|_| at).ok_or(NotResumed::NotNow)?
            }
        };
        match self.leftovers.take(&self.hub, &at) {
            Some(session) => Ok(session),
            None => Box::pin(arrive(&self.hub, at, None, &self.node.shutdown)).await.map(|arrived| arrived.session),
        }
    }
}
