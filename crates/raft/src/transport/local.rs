//! The state that all of this node's connections to its peers share.

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use tokio::runtime::Handle;
use tokio::sync::{broadcast, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::complaints::Complaints;
use super::hello::PROTOCOL;
use super::identity::Credentials;
use super::memory::Acquaintances;
use super::{Death, Identity, Life, Memory, TransportError, TransportLimits, Versions};
use crate::NodeId;
use crate::node::held;
use crate::wire::Hello;

/// The capacity of the channel that announces dead peers. It exceeds any real number of peers.
const DEATHS_MAX: usize = 1024;

/// This node's identity, limits and channels, shared by all its connections.
pub(super) struct Local {
    pub cluster: String,
    pub node: NodeId,
    pub life: Life,
    pub credentials: Credentials,
    pub acquaintances: Arc<Acquaintances>,
    pub limits: TransportLimits,
    pub versions: Mutex<Versions>,
    pub complaints: Complaints,
    pub deaths: broadcast::Sender<Death>,
    /// The reason that a peer gave when it rejected this node permanently.
    pub unfit: watch::Sender<Option<String>>,
    /// The last node that was rejected as unknown despite a valid certificate. It may have just joined the cluster.
    pub strangers: watch::Sender<Option<NodeId>>,
    /// Cancelling this token ends every connection to a peer.
    pub stop: CancellationToken,
    /// The tasks that `stop` ends, tracked so that shutdown can wait for them.
    pub tasks: TaskTracker,
    pub runtime: Handle,
}

impl Local {
    pub fn new(
        identity: Identity,
        life: Life,
        memory: Arc<dyn Memory>,
        limits: TransportLimits,
    ) -> Result<Arc<Self>, TransportError> {
        Ok(Arc::new(Self {
            credentials: Credentials::new(&identity)?,
            cluster: identity.cluster,
            node: identity.node,
            life,
            acquaintances: Arc::new(Acquaintances::new(memory, limits.remember_interval)),
            complaints: Complaints::new(limits.complaint_interval),
            limits,
            versions: Mutex::default(),
            deaths: broadcast::Sender::new(DEATHS_MAX),
            unfit: watch::Sender::new(None),
            strangers: watch::Sender::new(None),
            stop: CancellationToken::new(),
            tasks: TaskTracker::new(),
            runtime: Handle::current(),
        }))
    }

    /// Marks this node as failed. The first reason stays.
    pub fn set_unfit(&self, reason: &str) {
        self.unfit.send_if_modified(|unfit| unfit.is_none() && unfit.replace(reason.to_owned()).is_none());
    }

    /// Builds this node's handshake message for the peer `to`.
    pub fn hello(&self, to: NodeId) -> Hello {
        Hello {
            protocol: PROTOCOL,
            cluster: self.cluster.clone(),
            node: self.node.0,
            storage: Bytes::copy_from_slice(&self.life.storage),
            incarnation: self.life.incarnation,
            life: Bytes::copy_from_slice(&self.life.life),
            synced: self.acquaintances.synced(),
            to: to.0,
            remembered: self.acquaintances.recall(to).map(|peer| peer.to_wire()),
            level_min: held(&self.versions).level_min,
        }
    }
}
