//! What the rest of a node needs from its gateway task, which `conclave_streams` runs: its status, and its part in a stop.

use std::sync::Mutex;
use std::time::Duration;

use conclave_xmpp::BareJid;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::warn;

/// How long a stopping gateway waits for its successor to take the remote sessions. The standby has the rest.
const HAND_OVER_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub struct GatewayState {
    /// `None` unless this node is the gateway.
    pub status: Mutex<Option<GatewayStatus>>,
    /// The domains of the components, for service discovery.
    pub components: Mutex<Vec<BareJid>>,
    /// The gateway that has last asked this node to succeed it.
    pub offered_by: watch::Sender<u32>,
    /// Cancelled when this node must give up the role for good.
    pub leaving: CancellationToken,
    /// Tracks the gateway task until it has left, and the connections that this node forwards.
    pub task: TaskTracker,
}

#[derive(Clone, serde::Serialize, serde::Deserialize, PartialEq, Eq, Debug)]
pub struct GatewayStatus {
    /// Whether remote sessions are still moving to this node.
    pub is_taking_over: bool,
    pub warnings: Vec<String>,
}

impl GatewayState {
    /// Closes the streams to peers, and hands the remote sessions to another node if one runs.
    pub(crate) async fn leave(&self) {
        if self.task.close() {
            self.leaving.cancel();
            if timeout(HAND_OVER_MAX, self.task.wait()).await.is_err() {
                warn!("the next gateway has not taken all remote sessions yet; it gets the others from this node's standby");
            }
        }
    }
}
