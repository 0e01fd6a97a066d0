//! A node of a cluster: its parts, and the end of its clients' streams.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::{OnceCell, mpsc, oneshot};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::warn;

use crate::about::About;
use crate::accounts::Accounts;
use crate::archives::Archives;
use crate::hub::Hub;
use crate::journal::bequeathing;
use crate::membership::Cluster;
use crate::metrics::Metrics;
use crate::probes::Probes;
use crate::session::handle::End;
use crate::session::table::SessionTable;
use crate::settings::Settings;
use crate::shard_task::Replicas;

/// How long streams may take to end; a node that is its own cluster is gone within a second of SIGTERM.
const FAREWELL_MAX: Duration = Duration::from_millis(800);

/// Timeout for transferring leadership before the node stops.
pub const HAND_OVER_MAX: Duration = Duration::from_secs(2);

/// How long homes may take to detach the sessions of a node that ends: as long as the handing over of a home may take.
const DETACH_MAX: Duration = HAND_OVER_MAX;

/// Has the certificate read again at once. The answer says what came of it.
pub type LookAgain = mpsc::Sender<oneshot::Sender<Result<String, String>>>;

/// The parts of a node that the others use.
pub struct Node {
    /// The settings that it was started with.
    pub settings: Arc<Settings>,
    /// The node's place in its cluster.
    pub cluster: Cluster,
    /// The accounts of the service.
    pub accounts: Arc<Accounts>,
    /// The sessions of this node.
    pub sessions: Arc<SessionTable>,
    /// The way to the homes.
    pub hub: Arc<Hub>,
    /// The replicas of shards that are here.
    pub replicas: Arc<Replicas>,
    /// The archives of their rooms.
    pub archives: Archives,
    /// Its probes of the other nodes.
    pub probes: Probes,
    /// The figures of this node.
    pub metrics: Arc<Metrics>,
    /// What it tells administrators about itself.
    pub about: About,
    /// For its certificate. `None`: it has none.
    pub look_again: Option<LookAgain>,
    /// The addresses at which it listens.
    pub addresses: Addresses,
    /// Cancelled when the node is drained or ends. Listeners close, the node carries out nothing more for its clients, and soon ends their streams with
    /// `system-shutdown`.
    pub shutdown: CancellationToken,
    /// Cancelled when the node shuts down; this also stops HTTP and the administration socket.
    pub ended: CancellationToken,
    /// Cancelled to make the node shut down and start again, which ends a drain.
    pub restart: CancellationToken,
    /// The connections of clients, whose end the node awaits for a moment.
    pub connections: TaskTracker,
    pub streams_ended: OnceCell<()>,
    /// How long the clients of this node stay when it is drained, so that load balancers can hear of it first.
    pub linger_seconds: AtomicU32,
}

/// Where a node listens, with the ports that the system chose for 0.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct Addresses {
    /// With STARTTLS.
    pub c2s: Vec<SocketAddr>,
    /// With TLS from the first byte.
    pub c2s_tls: Vec<SocketAddr>,
    /// With WebSocket. Nodes of earlier versions do not name any.
    #[serde(default)]
    pub websocket: Vec<SocketAddr>,
    /// Metrics and health.
    pub http: Vec<SocketAddr>,
    /// For other nodes.
    pub peer: Option<SocketAddr>,
}

impl Node {
    /// Takes no more clients, and ends the streams of those that are here. Sessions that can be resumed go to an heir. If the other clients can come back through
    /// other nodes, the homes first detach their seats, so that they find them again. If that fails, or if there is no other node, the occupants are told that the service ends. Returns when the clients are gone, or
    /// have had their time. A second call waits for the first.
    pub async fn end_streams(&self) {
        self.streams_ended.get_or_init(|| self.end_all_streams()).await;
    }

    async fn end_all_streams(&self) {
        self.shutdown.cancel();
        bequeathing::bequeath(&self.hub).await;
        let others_stay = self.cluster.meta().borrow().nodes().len() > 1;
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
        self.sessions.end_all(End::Stopped);
        self.connections.close();
        if tokio::time::timeout(FAREWELL_MAX, self.connections.wait()).await.is_err() {
            warn!("timed out waiting for {} connections to close", self.connections.len());
        }
    }
}
