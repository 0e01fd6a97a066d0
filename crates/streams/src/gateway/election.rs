//! Which node is the gateway: the one that holds the gateway's session. The home of that session admits one holder.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use conclave_cluster::delivery::answer::BoundAt;
use conclave_cluster::delivery::request::WhichSessions;
use conclave_cluster::gateway;
use conclave_node::locks::Locked;
use conclave_node::sessions::hub::Hub;
use conclave_node::sessions::session::OpenSession;
use conclave_node::sessions::session::arrival::{NotResumed, arrive};
use conclave_node::{Node, ticks};
use tokio::time::{Instant, sleep};

use super::Gateway;
use super::takeover::Leftovers;
use crate::peers::Transport;

/// How often a candidate asks for the holder. It asks more often for `ALERT_FOR` after a node has come or gone.
const ASK_EVERY: Duration = Duration::from_secs(1);
const ALERT_ASK_EVERY: Duration = Duration::from_millis(50);
const ALERT_FOR: Duration = Duration::from_secs(5);

/// Waits until this node holds the gateway's session; `None` if the node stops first.
pub(super) async fn win(node: &Node, transport: &Transport, leftovers: &Leftovers) -> Option<OpenSession> {
    let (hub, role, mut meta) = (&node.hub, &node.hub.gateway, node.cluster.meta());
    let (mut successors, mut alert_until, mut offered_by) = (hub.peers.successors(), Instant::now() + ALERT_FOR, None);
    let mut offers = role.offered_by.subscribe();
    loop {
        let has_gateway = hub.service().has_gateway();
        leftovers.sweep();
        if has_gateway && let Ok(at) = role.leaving.run_until_cancelled(holder(hub)).await? {
            let running = at.as_ref().filter(|at| !at.is_detached).map(|at| at.node);
            transport.forward_to(running);
            *role.components.locked() = transport.components();
            let me = hub.peers.me.borrow().node;
            let is_draining = meta.borrow().nodes().get(&me).is_none_or(|entry| entry.draining);
            if (offered_by.take() == running || running.is_none())
                && !is_draining
                && let Some(own) = take(node, at).await
            {
                transport.forward_to(Some(me));
                return Some(own);
            }
        }
        tokio::select! {
            () = role.leaving.cancelled() => return None,
            Ok(()) = offers.changed() => offered_by = Some(*offers.borrow()),
            () = sleep(if has_gateway && Instant::now() < alert_until { ALERT_ASK_EVERY } else { ASK_EVERY }) => {}
            Ok(()) = meta.changed() => {}
        }
        if std::mem::replace(&mut successors, hub.peers.successors()) != successors {
            alert_until = Instant::now() + ALERT_FOR;
        }
    }
}

/// The binding of the gateway's session. `Err` if its home does not answer.
async fn holder(hub: &Hub) -> Result<Option<BoundAt>, Vec<u16>> {
    let which = WhichSessions { of: Some(gateway::own_jid(&hub.service_domain).into()), after: None, max: 1 };
    Ok(hub.bound_sessions(&which).await?.pop())
}

async fn take(node: &Node, at: Option<BoundAt>) -> Option<OpenSession> {
    if let Some(at) = at {
        match arrive(&node.hub, at, None, &node.shutdown).await {
            Ok(arrived) => return Some(arrived.session).inspect(|session| session.handle().resume_unconfirmed()),
            Err(NotResumed::NotNow) => return None,
            Err(NotResumed::Lost | NotResumed::TooHigh(_)) => {}
        }
    }
    let session = OpenSession::begin_remote(&node.hub, &gateway::own_jid(&node.hub.service_domain), &node.shutdown);
    session.make_movable().await.ok().map(|()| session)
}

impl Gateway {
    /// A node sends five heartbeats in `node_silent_ms`, so its last one may be a fifth of that time old.
    fn lease_ms(&self) -> u64 {
        self.hub.terms.borrow().node_silent_ms * 3 / 5
    }

    /// Whether the cluster has not confirmed this node for all of `node_silent_ms`.
    pub(super) fn may_be_replaced(&self) -> bool {
        ticks::now() >= self.lease_until.load(Ordering::SeqCst) + self.lease_ms() * 2 / 3
    }

    pub(super) fn renewal_interval(&self) -> Duration {
        Duration::from_millis(self.lease_ms() / 6).min(ASK_EVERY)
    }

    /// Asks the home whether this node is still the gateway. `None` if that is not known.
    pub(super) async fn renew_lease(&self) -> Option<bool> {
        let asked = ticks::now();
        let at = holder(&self.hub).await.ok()?;
        let me = self.hub.peers.me.borrow().node;
        match at.filter(|at| at.session == self.own.session && at.node == me && !self.resigned.is_cancelled()) {
            Some(at) if !at.is_detached => {
                self.lease_until.fetch_max(asked + self.lease_ms(), Ordering::SeqCst);
                Some(true)
            }
            // If this node was wrongly declared dead, it may get its sessions back before another node takes them.
            held => {
                self.lease_until.store(0, Ordering::SeqCst);
                held.is_none().then_some(false)
            }
        }
    }

    /// Returns when this node has lost the gateway's session.
    pub(super) async fn keep_lease(self: &Arc<Self>) {
        loop {
            let next = sleep(self.renewal_interval());
            if self.renew_lease().await == Some(false) {
                return;
            }
            next.await;
        }
    }
}
