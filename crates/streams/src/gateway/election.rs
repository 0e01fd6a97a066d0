//! Executes the outputs of an [`ElectionDriver`], and renews the lease of the winner.

use std::time::Duration;

use conclave_cluster::delivery::answer::BoundAt;
use conclave_cluster::delivery::request::WhichSessions;
use conclave_cluster::gateway;
use conclave_cluster::gateway::election::{ElectionDriver, ElectionOutput, Fitness, holder_query};
use conclave_cluster::gateway::lease::{LeaseTiming, Renewal};
use conclave_cluster::gateway::step_down::StepDowns;
use conclave_node::edge::hub::Hub;
use conclave_node::locks::Locked;
use conclave_node::sessions::session::OpenSession;
use conclave_node::sessions::session::arrival::{NotResumed, arrive};
use conclave_node::{Node, ticks};
use tokio::time::{sleep, sleep_until};

use super::Gateway;
use super::takeover::SharedLeftovers;
use crate::peers::Transport;

/// The scores are judged this often.
const SCORES_EVERY: Duration = Duration::from_secs(1);

/// Waits until this node holds the gateway's session; `None` if the node stops first.
pub(super) async fn win(node: &Node, transport: &Transport, leftovers: &SharedLeftovers) -> Option<OpenSession> {
    let hub = &node.hub;
    let role = &hub.gateway;
    let me = hub.peers.me.borrow().node;
    let mut meta = node.cluster.meta();
    let mut offers = role.offered_by.subscribe();

    let mut driver = ElectionDriver::new(me, ticks::now());
    let mut own = None;
    loop {
        let Some(output) = driver.next_output() else {
            leftovers.sweep(hub);
            driver.begin_round(hub.service().has_gateway(), hub.peers.successors(), ticks::now());
            continue;
        };

        match output {
            ElectionOutput::Locate => match role.leaving.run_until_cancelled(locate_holder(hub)).await? {
                Ok(holder) => {
                    *role.components.locked() = transport.components();
                    driver.located(holder, fitness(node, me), ticks::now());
                }
                Err(_) => driver.unanswered(ticks::now()),
            },
            ElectionOutput::ForwardTo(gateway) => transport.forward_to(gateway),
            ElectionOutput::Move(at) => match move_here(node, at).await {
                Ok(session) => {
                    own = Some(session);
                    driver.moved(Ok(()), ticks::now());
                }
                Err(cause) => driver.moved(Err(cause), ticks::now()),
            },
            ElectionOutput::TakeBack(at) => {
                own = leftovers.take(hub, &at);
                let resumed = own.as_ref().map(|session| session.handle().resume_unconfirmed());
                driver.moved(resumed.ok_or(NotResumed::NotNow), ticks::now());
            }
            ElectionOutput::Bind => {
                own = bind(node).await;
                driver.bound(own.is_some(), ticks::now());
            }
            ElectionOutput::WaitUntil(deadline) => tokio::select! {
                () = role.leaving.cancelled() => return None,
                Ok(()) = offers.changed() => driver.offered(*offers.borrow()),
                () = sleep_until(ticks::at(deadline)) => {}
                Ok(()) = meta.changed() => {}
            },
            ElectionOutput::Won => return own,
        }
    }
}

fn fitness(node: &Node, me: u32) -> Fitness {
    let is_draining = node.cluster.meta().borrow().topology().nodes().get(&me).is_none_or(|entry| entry.draining);
    if is_draining {
        return Fitness::Draining;
    }

    if better_nodes(node).is_empty() { Fitness::Sound } else { Fitness::Gray }
}

/// The serving nodes whose score has been higher than this node's for some seconds, best first.
fn better_nodes(node: &Node) -> Vec<u32> {
    let meta = node.cluster.meta().borrow().clone();
    let serving = meta.topology().nodes().iter().filter(|(_, entry)| entry.lives && !entry.draining).map(|(number, _)| *number);
    node.cluster.score_verdict().successors_among(&serving.collect(), 0)
}

/// Waits until the gateway must step down, and returns the nodes that should succeed it.
pub(super) async fn await_step_down(node: &Node, step_downs: &mut StepDowns) -> Vec<u32> {
    loop {
        sleep_until(ticks::next(SCORES_EVERY)).await;
        let better = better_nodes(node);
        if !better.is_empty()
            && do_all_shards_answer(&node.hub).await
            && let Some(successors) = step_downs.begin_if_due(better, ticks::now())
        {
            return successors;
        }
    }
}

/// A successor opens no stream before all shards have answered it. A gray gateway at least serves the sound ones.
async fn do_all_shards_answer(hub: &Hub) -> bool {
    hub.bound_sessions(&WhichSessions { of: None, after: None, max: 1 }).await.is_ok()
}

/// The binding of the gateway's session. `Err` if its home does not answer.
pub(super) async fn locate_holder(hub: &Hub) -> Result<Option<BoundAt>, Vec<u16>> {
    Ok(hub.bound_sessions(&holder_query(&hub.service_domain)).await?.pop())
}

async fn move_here(node: &Node, at: BoundAt) -> Result<OpenSession, NotResumed> {
    let arrived = arrive(&node.hub, at, None, &node.shutdown).await?;
    arrived.session.handle().resume_unconfirmed();
    Ok(arrived.session)
}

async fn bind(node: &Node) -> Option<OpenSession> {
    let session = OpenSession::begin_remote(&node.hub, &gateway::own_jid(&node.hub.service_domain), &node.shutdown);
    session.make_movable().await.ok()?;
    Some(session)
}

impl Gateway {
    pub(super) fn lease_timing(&self) -> LeaseTiming {
        LeaseTiming { node_silent_ms: self.hub.terms.borrow().node_silent_ms }
    }

    pub(super) fn has_lease(&self) -> bool {
        self.lease.locked().holds(ticks::now())
    }

    pub(super) fn may_be_replaced(&self) -> bool {
        let timing = self.lease_timing();
        self.lease.locked().may_be_replaced(timing, ticks::now())
    }

    pub(super) fn renewal_interval(&self) -> Duration {
        Duration::from_millis(self.lease_timing().renew_every_ms())
    }

    /// Asks the home whether this node is still the gateway.
    pub(super) async fn renew_lease(&self) -> Renewal {
        let asked_at = ticks::now();
        let Ok(holder) = locate_holder(&self.hub).await else { return Renewal::Uncertain };

        let timing = self.lease_timing();
        self.lease.locked().renew(holder.as_ref(), asked_at, timing, ticks::now())
    }

    /// Returns when this node has lost the gateway's session.
    pub(super) async fn keep_lease(&self) {
        loop {
            let next = sleep(self.renewal_interval());
            if self.renew_lease().await == Renewal::Lost {
                return;
            }
            next.await;
        }
    }
}
