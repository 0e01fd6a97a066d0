//! Moves the remote sessions of former gateways to this node.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_cluster::delivery::answer::BoundAt;
use conclave_cluster::edge::PATIENCE_MS;
use conclave_cluster::gateway::lease::Renewal;
use conclave_cluster::gateway::leftovers::{self, LeftoverState, Leftovers};
use conclave_cluster::gateway::takeover::{Inherited, Round};
use conclave_node::edge::hub::Hub;
use conclave_node::locks::Locked;
use conclave_node::sessions::session::OpenSession;
use conclave_node::sessions::session::arrival::{NotResumed, arrive, locate};
use conclave_node::sessions::session::handle::EndCause;
use conclave_node::ticks;
use conclave_xmpp::Session;
use tokio::time::{Instant, sleep};
use tracing::info;

use super::Gateway;
use super::addresses::Address;

const AGAIN_AFTER: Duration = Duration::from_millis(50);

/// The [`Leftovers`] of this node. They outlast each period in which it is the gateway.
#[derive(Default)]
pub(super) struct SharedLeftovers(Mutex<Leftovers<OpenSession>>);

impl SharedLeftovers {
    pub fn put(&self, hub: &Hub, session: OpenSession) {
        if session.handle().is_mirrored() {
            let until = ticks::now() + hub.grace().as_millis() as u64;
            self.0.locked().put(session.handle().session.id, session, until);
        }
    }

    /// See [`Leftovers::sweep`].
    pub fn sweep(&self, hub: &Hub) -> bool {
        let state_of = |session: &OpenSession| match session.handle().why_ended() {
            None => LeftoverState::Movable,
            Some(EndCause::Moved | EndCause::Replaced) => LeftoverState::Taken,
            Some(_) => LeftoverState::Ended,
        };
        self.0.locked().sweep(state_of, ticks::now(), hub.grace().as_millis() as u64)
    }

    /// Takes a session back, unless it has been at another node since.
    pub fn take(&self, hub: &Hub, at: &BoundAt) -> Option<OpenSession> {
        let session = self.0.locked().remove(at.session.id)?;
        let me = hub.peers.me.borrow().node;
        if leftovers::is_current(at, me, session.handle().moves()) {
            return Some(session);
        }

        session.handle().end(EndCause::Moved);
        None
    }
}

impl Gateway {
    /// Starts a task for each remote session that this node must take over, and returns their number.
    pub(super) async fn inherit_sessions(self: &Arc<Self>, round: Round) -> usize {
        let pages = loop {
            match self.hub.remote_sessions().await {
                Some(pages) => break pages,
                None => sleep(AGAIN_AFTER).await,
            }
        };

        let me = self.hub.peers.me.borrow().node;
        let mut addresses = self.addresses.locked();
        let mut all = Inherited::by_address(pages);
        all.retain(|jid, left| addresses.get(jid).is_none() && left.needs_takeover(round, me));

        // A session replaces another only if its id is higher, and the former gateway's clock may have been ahead.
        for at in all.values().filter_map(|left| left.bound.as_ref()) {
            self.hub.sessions.begin_after(at.session.id);
        }

        let count = all.len();
        for (jid, left) in all {
            addresses.add(self, jid, Some(left)).link.assume_reachable();
        }
        count
    }

    pub(super) async fn finish_takeover(self: &Arc<Self>) {
        let began = Instant::now();
        let sessions = self.moves.len();
        self.moves.close();
        self.moves.wait().await;

        self.report(false);
        if sessions > 0 {
            info!("the takeover of {sessions} remote sessions took {} ms", began.elapsed().as_millis());
        }

        // The former gateway retries a bind for this long.
        sleep(Duration::from_millis(PATIENCE_MS)).await;
        while self.inherit_sessions(Round::Later).await > 0 {
            self.moves.wait().await;
        }
    }

    /// Moves a session here. `at` saves the first question for its holder. `None` if it is lost, or if this node resigns.
    pub(super) async fn fetch(&self, address: &Address, session: &Session, mut at: Option<BoundAt>) -> Option<OpenSession> {
        // A session for which a stanza waits goes first.
        let urgent = async {
            address.wait_for_work().await;
            self.hub.moves.admit_urgent().await
        };
        let _permits = tokio::select! {
            permits = self.hub.moves.admit_unclaimed() => permits,
            permit = urgent => [permit, None],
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
                if self.renew_lease().await != Renewal::Confirmed {
                    return Err(NotResumed::NotNow);
                }
                at
            }
        };

        match self.leftovers.take(&self.hub, &at) {
            Some(session) => Ok(session),
            None => Box::pin(arrive(&self.hub, at, None, &self.node.shutdown)).await.map(|arrived| arrived.session),
        }
    }
}
