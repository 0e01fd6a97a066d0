//! One node of a cluster: its parts, and how it ends its clients' streams when it stops.

pub mod directory_rounds;

use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::time::Duration;

use tokio::sync::{OnceCell, mpsc, oneshot};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::warn;

use crate::accounts::AccountStore;
use crate::accounts::outside_logins::OutsideLogins;
use crate::edge::hub::Hub;
use crate::edge::shared_feed::SharedFeed;
use crate::membership::Cluster;
use crate::sessions::resumption::migration;
use crate::sessions::resumption::parking::Parking;
use crate::sessions::session::handle::EndCause;
use crate::sessions::session::table::SessionTable;
use crate::sessions::transfers::Transfers;
use crate::shards::inventory::Inventories;
use crate::shards::probes::Probes;
use crate::shards::shard_task::Replicas;
use crate::storage::archives::Archives;
use crate::storage::erasure::Erasure;
use crate::telemetry::about::About;
use crate::telemetry::metrics::Metrics;
use crate::telemetry::stop_wait::StopWait;
use conclave_config::{Addresses, Settings};

/// How long a stopping node waits for its client connections to close. It is short enough for a single-node cluster to exit
/// within a second of SIGTERM.
const FAREWELL_MAX: Duration = Duration::from_millis(800);

/// Timeout for transferring leadership before the node stops.
pub const HAND_OVER_MAX: Duration = Duration::from_secs(2);

/// How long a stopping node waits for the homes to detach its sessions. A leadership transfer can delay a home's answer, so the
/// two timeouts are equal.
const DETACH_MAX: Duration = HAND_OVER_MAX;

/// A channel to request an immediate reload of the TLS certificate. Each request carries a sender for the outcome.
pub type LookAgain = mpsc::Sender<oneshot::Sender<Result<String, String>>>;

/// Whether the TLS certificate in use is valid for a host.
pub type CertificateCovers = Box<dyn Fn(&str) -> bool + Send + Sync>;

pub struct Node {
    pub settings: Arc<Settings>,
    pub cluster: Cluster,
    pub accounts: Arc<AccountStore>,
    pub outside: Arc<OutsideLogins>,
    pub sessions: Arc<SessionTable>,
    pub hub: Arc<Hub>,
    pub feed: Arc<SharedFeed>,
    pub replicas: Arc<Replicas>,
    pub archives: Archives,
    pub erasure: Arc<Erasure>,
    pub inventories: Inventories,
    pub transfers: Arc<Transfers>,
    pub probes: Probes,
    pub metrics: Arc<Metrics>,
    pub about: About,
    /// Requests a reload of the TLS certificate; `None` if the node has no certificate.
    pub look_again: Option<LookAgain>,
    pub certificate_covers: Option<CertificateCovers>,
    pub addresses: Addresses,
    /// Cancelled when the node is drained or stops. The listeners then close, the node ignores further client stanzas, and it
    /// soon ends the streams with `system-shutdown`.
    pub shutdown: CancellationToken,
    /// Cancelled when the node stops, but not when it is only drained. The HTTP listeners and the admin socket then close.
    pub ended: CancellationToken,
    /// Cancelling this token restarts the node. A drained node returns to service in this way.
    pub restart: CancellationToken,
    /// Tracks the client connections, so that a stopping node can wait briefly for them to close.
    pub connections: TaskTracker,
    pub streams_ended: OnceCell<()>,
    /// How long a drained node keeps serving its clients, so that load balancers notice the drain first.
    pub linger_seconds: AtomicU32,
    pub stop_wait: StopWait,
}

impl Node {
    /// Creates an empty table of resumable sessions. All listeners of the node must share one.
    pub fn new_parking(&self) -> Arc<Parking> {
        Parking::new(&self.settings, self.accounts.secret("resume"), self.hub.clone(), self.shutdown.clone())
    }

    /// Stops accepting clients, and ends all client streams. Returns when the connections have closed or timed out. A second call
    /// waits for the first.
    ///
    /// Resumable sessions migrate to a target node. The homes detach the seats of all other sessions, so that the clients get
    /// their seats back through another node. If detaching fails, or if there is no other node, the occupants are told that the
    /// service is shutting down.
    pub async fn end_streams(&self) {
        self.streams_ended.get_or_init(|| self.end_all_streams()).await;
    }

    async fn end_all_streams(&self) {
        // A gateway without a successor keeps its streams until the remote occupants have heard of the shutdown.
        if !self.hub.peers.successors().is_empty() {
            self.hub.gateway.leave().await;
        }
        self.shutdown.cancel();
        migration::migrate(&self.hub).await;
        let others_stay = self.cluster.meta().borrow().topology().nodes().len() > 1;
        let ended: Vec<u16> = match (self.sessions.is_empty(), others_stay) {
            (true, _) => Vec::new(),
            (false, true) => self.hub.detach_all(DETACH_MAX).await,
            (false, false) => self.hub.shards().collect(),
        };
        if others_stay && !ended.is_empty() {
            warn!(
                "could not tell all homes that this node's clients will reconnect; other occupants of their rooms may see them \
                 leave"
            );
        }
        self.hub.end_service(ended).await;
        self.hub.gateway.leave().await;
        self.sessions.end_all(EndCause::Stopped);
        self.connections.close();
        if tokio::time::timeout(FAREWELL_MAX, self.connections.wait()).await.is_err() {
            warn!("timed out waiting for {} connections to close", self.connections.len());
        }
    }
}
