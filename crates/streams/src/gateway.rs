//! The gateway: the one node that has all streams to remotes. [`conclave_cluster::gateway`] has its rules, and [`crate::peers`]
//! its connections.
//!
//! ```text
//! remote ─► reader ─► inbox of an address ─► remote session ─► homes
//! remote ◄─ link ◄─── queue of a remote session ◄─ rooms, or the relay ◄─ the gateway's own session ◄─ outboxes
//! ```

mod addresses;
mod ban_lists;
mod election;
mod further_streams;
mod gaps;
mod link;
mod reader;
mod relay;
mod remote_session;
mod takeover;
mod upkeep;

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_cluster::gateway::gaps::Gaps;
use conclave_cluster::gateway::lease::{Lease, Renewal, StreamsChange};
use conclave_cluster::gateway::step_down::StepDowns;
use conclave_cluster::gateway::takeover::Round;
use conclave_muc::OwnDomains;
use conclave_node::edge::hub::Hub;
use conclave_node::locks::Locked;
use conclave_node::sessions::outbound::Outflow;
use conclave_node::sessions::session::OpenSession;
use conclave_node::sessions::session::handle::SessionHandle;
use conclave_node::{Node, ticks, vital};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::{info, warn};

use crate::peers::{LAST_READ_MAX, SETTLE_MAX, Streams, Transport};
use addresses::Addresses;
use link::{Link, LinkKey};
use takeover::SharedLeftovers;

/// A stopping gateway waits this long for its last stanzas, and again for the answers of the homes.
const LAST_WORDS_MAX: Duration = Duration::from_secs(1);

/// How often a stopping gateway checks whether what it waits for has happened.
const LOOK_AGAIN: Duration = Duration::from_millis(10);

/// How long another node may take to move a session after it has fetched the snapshot.
const MOVING_MAX: Duration = Duration::from_secs(2);

/// Makes the node a candidate for the gateway, whenever its settings allow one.
pub fn start(node: &Arc<Node>, transport: Arc<Transport>) {
    let running = node.hub.gateway.task.token();
    let node = node.clone();
    let leftovers = Arc::<SharedLeftovers>::default();

    vital::spawn("the gateway task", async move {
        let mut step_downs = StepDowns::default();
        while let Some(own) = election::win(&node, &transport, &leftovers).await {
            Gateway::new(&node, &transport, &leftovers, own.handle()).serve(own, &mut step_downs).await;
        }

        drop(running);
        // A dropped session leaves the journal, so the sessions stay until the node has migrated them.
        node.ended.cancelled().await;
    });
}

/// Why a node ceases to be the gateway.
enum End {
    /// It has lost the session, or the setting `accounts` has changed.
    Lost,
    /// There is a new domain of rooms. The node closes its streams in order, so that the other domains lose nothing.
    NewDomain,
    /// It drains or stops.
    Leaving,
    /// These nodes have a higher score.
    Gray { successors: Vec<u32> },
}

/// The state of one period in which this node is the gateway.
struct Gateway {
    node: Arc<Node>,
    hub: Arc<Hub>,
    transport: Arc<Transport>,
    domains: OwnDomains,
    own: Arc<SessionHandle>,
    lease: Mutex<Lease>,
    /// `None` until the remote sessions are listed, and while another node may have taken over.
    streams: watch::Sender<Option<Arc<Streams>>>,
    addresses: Mutex<Addresses>,
    links: Mutex<HashMap<LinkKey, Arc<Link>>>,
    gaps: Mutex<Gaps>,
    subscriptions: Mutex<ban_lists::Subscriptions>,
    /// Has a token for each inherited session until it has arrived or is lost.
    moves: TaskTracker,
    leftovers: Arc<SharedLeftovers>,
    /// Cancelled when the links must close their streams.
    closing: CancellationToken,
    link_tasks: TaskTracker,
    /// Cancelled when the tasks must give up their sessions.
    resigned: CancellationToken,
    session_tasks: TaskTracker,
}

impl Gateway {
    fn new(
        node: &Arc<Node>,
        transport: &Arc<Transport>,
        leftovers: &Arc<SharedLeftovers>,
        own: &Arc<SessionHandle>,
    ) -> Arc<Gateway> {
        let me = node.hub.peers.me.borrow().node;
        Arc::new(Gateway {
            node: node.clone(),
            hub: node.hub.clone(),
            transport: transport.clone(),
            domains: node.hub.service().domains.clone(),
            own: own.clone(),
            lease: Mutex::new(Lease::new(me, own.session.clone())),
            streams: watch::Sender::new(None),
            addresses: Mutex::default(),
            links: Mutex::default(),
            gaps: Mutex::default(),
            subscriptions: Mutex::default(),
            moves: TaskTracker::new(),
            leftovers: leftovers.clone(),
            closing: CancellationToken::new(),
            link_tasks: TaskTracker::new(),
            resigned: CancellationToken::new(),
            session_tasks: TaskTracker::new(),
        })
    }

    async fn serve(self: Arc<Self>, own: OpenSession, step_downs: &mut StepDowns) {
        info!(name: "gateway_taken", "this node is now the gateway");
        self.report(true);

        let end = tokio::select! {
            () = self.keep_lease() => End::Lost,
            () = self.work() => {
                if self.hub.service().domains.has_accounts == self.domains.has_accounts { End::NewDomain } else { End::Lost }
            }
            _ = self.own.ended() => End::Lost,
            () = self.hub.gateway.leaving.cancelled() => End::Leaving,
            successors = election::await_step_down(&self.node, step_downs) => {
                warn!(?successors, "handing the gateway over, because other nodes have a higher score");
                End::Gray { successors }
            }
        };

        match end {
            End::Lost => self.lease.locked().revoke(),
            End::NewDomain | End::Leaving | End::Gray { .. } => tokio::select! {
                () = self.close_streams() => {}
                // The last stanzas are routed only under a lease.
                () = self.keep_lease() => {}
            },
        }

        self.abort_streams();
        self.closing.cancel();
        self.lease.locked().resign();
        self.resigned.cancel();
        self.session_tasks.close();

        info!(name: "gateway_left", "this node is no longer the gateway");
        self.clear_report();

        match end {
            End::Lost => drop(own),
            End::Leaving => return self.leave(own).await,
            // If no successor moves the session, the election takes it back.
            End::Gray { successors } => _ = self.hand_over(own, &successors).await,
            End::NewDomain => _ = self.hand_over(own, &[]).await,
        }
        self.session_tasks.wait().await;
    }

    /// Returns when the setting `accounts` or `more_service_domains` changes.
    async fn work(self: &Arc<Self>) {
        // The streams open after the listing, so that status 333 cannot follow a client's new join.
        tokio::join!(self.renew_lease(), self.inherit_sessions(Round::First), self.report_inherited_gap());
        self.start_further_streams();

        tokio::select! {
            _ = async { tokio::join!(self.follow_lease(), self.finish_takeover(), self.relay()) } => {}
            _ = async { tokio::join!(self.search_ghosts(), self.retry_gap_reports()) } => {}
            _ = async { tokio::join!(self.follow_ban_lists(), self.store_ban_lists()) } => {}
            () = self.upkeep() => {}
        }
    }

    /// Opens and aborts the streams as the lease demands. Never returns.
    async fn follow_lease(self: &Arc<Self>) {
        loop {
            let are_open = self.streams.borrow().is_some();
            let timing = self.lease_timing();
            let change = self.lease.locked().streams_change(are_open, timing, ticks::now());
            match change {
                Some(StreamsChange::Open) => {
                    let streams = self.transport.open(Arc::new(reader::Reader(self.clone())));
                    self.streams.send_replace(Some(streams));
                }
                Some(StreamsChange::Abort) => {
                    warn!("the cluster has not confirmed that this node is still the gateway; closing the streams to peers");
                    self.abort_streams();
                }
                None => {}
            }

            if !self.domains.has_accounts {
                // The host cannot connect to us.
                self.link(&self.domains.rooms, &self.domains.accounts);
            }
            sleep(self.renewal_interval()).await;
        }
    }

    fn abort_streams(&self) {
        if let Some(streams) = self.streams.send_replace(None) {
            streams.abort();
        }
    }

    async fn close_streams(&self) {
        if self.node.shutdown.is_cancelled() {
            // There is no successor, and the queues hold the notices of the shutdown.
            let is_empty = || self.addresses.locked().all().iter().all(|address| address.queued_bytes() == 0);
            let _ = timeout(LAST_WORDS_MAX, until(is_empty)).await;
        }

        // The incoming streams close later, because they bring the answers to the last pings.
        self.closing.cancel();
        self.link_tasks.close();
        let _ = timeout(SETTLE_MAX, self.link_tasks.wait()).await;

        let streams = self.streams.borrow().clone();
        if let Some(streams) = streams {
            streams.begin_closing();
            let _ = timeout(LAST_READ_MAX, self.link_tasks.wait()).await;
            streams.close().await;
        }
    }

    async fn leave(&self, own: OpenSession) {
        let successors: Vec<u32> = self.hub.peers.successors().iter().map(|successor| successor.node).collect();

        // The successor may be stopping too. The standby then keeps the sessions for the next gateway.
        if self.hand_over(own, &successors).await {
            until(|| self.session_tasks.is_empty() && self.leftovers.sweep(&self.hub)).await;
        }
    }

    /// Returns whether one of `successors` has taken the gateway's session.
    async fn hand_over(&self, own: OpenSession, successors: &[u32]) -> bool {
        self.leftovers.put(&self.hub, own);
        let _ = timeout(LAST_WORDS_MAX, self.session_tasks.wait()).await;
        self.lease.locked().revoke();
        let _ = timeout(LAST_WORDS_MAX, self.mark_orderly_end()).await;

        self.hub.offer_gateway(&self.own, successors).await && timeout(MOVING_MAX, self.own.ended()).await.is_ok()
    }

    /// Waits until a session has stanzas to write. Cancel-safe.
    async fn wait_for_stanzas(&self, handle: &Arc<SessionHandle>) {
        while !Outflow::default().ready(handle.outbound()).await {
            // Another node has fetched the snapshot. If it does not take the session, this node goes on.
            sleep(MOVING_MAX).await;
            if self.renew_lease().await == Renewal::Confirmed {
                handle.resume_unconfirmed();
            }
        }
    }
}

async fn until(holds: impl Fn() -> bool) {
    while !holds() {
        sleep(LOOK_AGAIN).await;
    }
}
