//! One connection from each node to each peer, shared by all groups and all other traffic between nodes: mutual TLS, a handshake
//! in which both sides check each other, then gRPC. Also detects peers that are certainly dead.
//!
//! The transport carries Raft's calls, but does not interpret them.

mod channel;
mod complaints;
mod connection;
mod dialler;
mod handshake;
mod hello;
mod identity;
mod limits;
mod listener;
mod local;
mod memory;
mod peer;
mod peers;
mod progress;
mod refusal;
mod socket;
#[cfg(test)]
pub(crate) mod tests;
mod versions;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use tokio::net::TcpListener;
use tokio::sync::{OwnedSemaphorePermit, broadcast, watch};
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::codegen::http::uri::Authority;
use tonic::service::Routes;

pub use channel::Channel;
pub(crate) use dialler::Death;
pub use identity::Identity;
pub(crate) use identity::TransportError;
pub(crate) use limits::TransportLimits;
pub(crate) use memory::{Memory, Remembered};
pub use peer::{PeerState, PeerStatus};
pub use progress::{Progress, TrackedChannel};
pub(crate) use refusal::says_old_copy;
pub use versions::{OlderPeers, Versions};

use crate::NodeId;
use crate::node::held;
use crate::tasks;
use crate::wire::raft_client::RaftClient;
use crate::wire::raft_server::{Raft, RaftServer};
use listener::Listener;
use local::Local;
use peers::Peers;

/// Identifies the current run of this node's process.
#[derive(Debug, Clone)]
pub(crate) struct Life {
    /// The data directory's random id, generated when the directory was created.
    pub storage: [u8; 16],
    /// The number of times that a node has started on this data directory, including this start.
    pub incarnation: u64,
    /// A random id of this run of the process, generated at startup.
    pub life: [u8; 16],
    /// The recorded starts on this data directory, in order. Any of them may be missing.
    pub starts: Vec<Start>,
}

/// One start of this node on its data directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Start {
    pub incarnation: u64,
    pub life: [u8; 16],
    /// The number of the last disk frame that the start found in the log.
    pub opened_at: u64,
}

/// The authenticated peer that sent a request. Services find it in each request's extensions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Caller {
    /// The peer's id.
    pub node: NodeId,
    /// How many times the peer has started, including this start. This is not the incarnation that meta assigns.
    pub incarnation: u64,
}

/// All of a node's connections to its peers. Dropping the transport closes the connections and the listener.
pub(crate) struct Transport {
    local: Arc<Local>,
    peers: Arc<Peers>,
    listening: CancellationToken,
    listener: Mutex<Option<JoinHandle<()>>>,
    started: Instant,
    /// The nodes that the caller knows to be running.
    running: Mutex<BTreeSet<NodeId>>,
}

impl Transport {
    /// Starts listening. There are no peers yet, so every connection is rejected. `more` holds additional gRPC services that
    /// share the peer connections. Each service sets its own message size limit.
    ///
    /// # Errors
    /// The identity is not usable; [`TransportError`] says what is wrong with it.
    pub async fn start(
        listener: TcpListener,
        identity: Identity,
        life: Life,
        memory: Arc<dyn Memory>,
        service: impl Raft,
        more: Routes,
        limits: TransportLimits,
    ) -> Result<Self, TransportError> {
        let local = Local::new(identity, life, memory, limits)?;
        let peers = Arc::new(Peers::default());
        let bytes_max = local.limits.message_bytes_max;
        let raft = RaftServer::new(service).max_decoding_message_size(bytes_max).max_encoding_message_size(bytes_max);
        let listening = CancellationToken::new();
        let listener = Listener { local: local.clone(), peers: peers.clone(), tcp: listener };
        let listener = tasks::spawn(listener.run(more.add_service(raft), listening.clone()));
        Ok(Self {
            local,
            peers,
            listening,
            listener: Mutex::new(Some(listener)),
            started: Instant::now(),
            running: Mutex::default(),
        })
    }

    /// Replaces the fallback addresses to try while a peer does not answer at its main address.
    pub fn set_hints(&self, node: NodeId, addresses: Vec<String>) {
        self.peers.get(node).inspect(|peer| *held(&peer.hints) = addresses);
    }

    /// Notes that another node is connected to the peer `node` at `address`.
    pub fn suggest_address(&self, node: NodeId, address: IpAddr) {
        self.peers.get(node).inspect(|peer| peer.is_reached_at(address));
    }

    pub fn set_versions(&self, versions: Versions) {
        *held(&self.local.versions) = versions;
    }

    pub fn set_running(&self, nodes: BTreeSet<NodeId>) {
        *held(&self.running) = nodes;
    }

    /// Whether this node has just started, and lacks a connection to or from a running node.
    pub fn is_linking(&self) -> bool {
        let lacks_link = |node: &NodeId| self.peers.get(*node).is_some_and(|peer| !peer.is_linked() && !peer.is_dead());
        self.started.elapsed() < self.local.limits.linking_max && held(&self.running).iter().any(lacks_link)
    }

    /// A client for Raft's calls to a peer; see [`Channel`]. `None` if the node is not a peer.
    pub fn client(&self, node: NodeId) -> Option<RaftClient<Channel>> {
        let bytes_max = self.local.limits.message_bytes_max;
        let client = RaftClient::new(self.channel(node)?);
        Some(client.max_decoding_message_size(bytes_max).max_encoding_message_size(bytes_max))
    }

    /// A channel to the peer `node` for gRPC services other than Raft. `None` if `node` is not a peer.
    pub fn channel(&self, node: NodeId) -> Option<Channel> {
        let peer = self.peers.get(node)?;
        let origin = Authority::from_maybe_shared(identity::name(&self.local.cluster, node)).ok()?;
        Some(Channel::new(peer, origin, self.local.limits.wait_max))
    }

    /// Waits until a message of length `bytes` may be sent to the peer. `long_bytes_max` limits the bytes in flight. Hold the
    /// permit until the message has arrived. A short message needs no permit, and gets `None` at once.
    ///
    /// Await this before starting the call's timeout, so that a busy link does not cause timeouts.
    pub async fn turn(&self, node: NodeId, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let limits = &self.local.limits;
        let peer = self.peers.get(node).filter(|_| bytes >= limits.long_bytes_min)?;
        let bytes = u32::try_from(bytes.min(limits.long_bytes_max)).unwrap_or(u32::MAX);
        peer.long_bytes.clone().acquire_many_owned(bytes).await.ok()
    }

    /// Records how far a peer has synced its log. From now on, the peer is rejected if it restarts with a shorter log. The value
    /// is saved to our disk within a second or two.
    pub fn observe(&self, node: NodeId, synced: u64) {
        self.local.acquaintances.observe(node, synced);
    }

    /// Subscribes to notifications of peers that are proven dead.
    pub fn deaths(&self) -> broadcast::Receiver<Death> {
        self.local.deaths.subscribe()
    }

    /// Whether this node's connection to a peer is up.
    pub fn is_connected(&self, node: NodeId) -> bool {
        self.peers.get(node).is_some_and(|peer| peer.is_connected())
    }

    /// Whether a peer is proven dead. The peer counts as alive again once either node connects to the other.
    pub fn is_dead(&self, node: NodeId) -> bool {
        self.peers.get(node).is_some_and(|peer| peer.is_dead())
    }

    /// Whether the peer is proven dead. If its connection is still up or has just broken, waits up to `within` for such a proof.
    pub async fn dies(&self, node: NodeId, within: Duration) -> bool {
        match self.peers.get(node) {
            Some(peer) => peer.dies(within).await,
            None => false,
        }
    }

    /// Waits until a peer rejects this node permanently, and returns the peer's reason. Either this node was removed, or its data
    /// directory was replaced, rolled back or truncated. The node should then exit.
    pub async fn refused_as_unfit(&self) -> String {
        crate::node::reason(&self.local.unfit).await
    }

    /// The peers that came with an old or foreign data directory, and have not passed a handshake since.
    pub fn refused_peers(&self) -> Vec<NodeId> {
        let is_refused = |node: &NodeId| self.local.acquaintances.recall(*node).is_some_and(|peer| peer.refused);
        self.peers().into_keys().filter(is_refused).collect()
    }

    /// Reports nodes that were rejected because they are not known peers, although their certificate is valid. Such a node may be
    /// a new member.
    pub fn strangers(&self) -> watch::Receiver<Option<NodeId>> {
        self.local.strangers.subscribe()
    }

    /// Closes all connections, then the listener. Peers may then consider this node dead, so stop all its groups first.
    pub async fn stop(&self) {
        self.local.stop.cancel();
        self.local.tasks.close();
        if timeout(self.local.limits.stop_max, self.local.tasks.wait()).await.is_err() {
            tracing::warn!("timed out waiting for peer connections to close");
        }
        self.listening.cancel();
        let listener = held(&self.listener).take();
        if let Some(listener) = listener {
            // Do not propagate a panic of the listener task.
            let _ = listener.await;
        }
    }
}

impl Drop for Transport {
    fn drop(&mut self) {
        self.local.stop.cancel();
        self.listening.cancel();
    }
}
