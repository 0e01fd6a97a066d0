//! A node as a member of its cluster: its identity, its Raft groups, its copy of meta, and its heartbeats. This module knows
//! nothing of rooms.
//!
//! ```text
//! identity, founding, token     DIR/identity: init, invite, join
//! restoring                     an empty directory becomes what a backup was of
//! entering, succession          nodes form a cluster, enter it, find moved ones, and follow lost ones
//! meta_task                     applies meta's log and publishes the result
//! asking, deciding              how a request gets to the leader of meta, and how the leader handles it
//! registering, liveness         this node's incarnation; whether the others live
//! invitations, introductions    how long an invitation holds; how a node that was away learns of new nodes
//! replicas, governing, balance  which groups run here; what the leader of a group sees to
//! ```

mod asking;
mod authority;
mod balance;
mod calls;
mod deciding;
mod entering;
mod error;
mod founding;
mod governing;
mod identity;
mod introductions;
mod invitations;
mod liveness;
mod meta_task;
pub mod narrowed;
mod opening;
mod peers;
mod registering;
mod replicas;
mod restoring;
mod settings;
mod succession;
#[cfg(test)]
pub(crate) mod tests;
mod token;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use conclave_cluster::Incarnation;
use conclave_cluster::meta::{EndReason, Liveness, Meta, MetaDone, MetaRequest, StopWishes};
use conclave_raft::{Applied, Group, GroupId, Leadership, NodeId};
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::service::Routes;
use tracing::warn;

use crate::archives::Archives;
use crate::backup::group_of;
pub use entering::SecretError;
pub use error::{ClusterError, IdentityError, InviteError, JoinError, MetaError};
pub use founding::{init, prepare};
pub(crate) use governing::LAG_MAX;
pub use opening::raft_dir;
pub use restoring::{RestoreError, Restored, restore};
pub use settings::{ClusterSettings, ClusterTiming};
pub use token::{Token, join};

pub use registering::{is_address, says_removed};

use identity::StoredIdentity;

/// The meta group. Shard s is group s + 1.
const META: GroupId = GroupId(0);

/// How long [`Cluster::ask`] tries.
const ASK_MAX: Duration = Duration::from_secs(5);

/// How long a node that ends tries to tell the others.
const FAREWELL_MAX: Duration = Duration::from_secs(1);

/// Called with each replica of a shard that is started here: the number of the shard, its group, and the steps that the group
/// applies.
pub type OnReplica = Box<dyn Fn(u16, Group, Applied) + Send + Sync>;

/// This node as a member of its cluster. Cheap to clone.
#[derive(Clone)]
pub struct Cluster(Arc<Inner>);

struct Inner {
    settings: ClusterSettings,
    identity: StoredIdentity,
    node: u32,
    /// The addresses of nodes, as other nodes told them. They count only for nodes that meta does not have here yet.
    told: watch::Sender<BTreeMap<u32, String>>,
    /// The node that was last named as the leader of meta, although it is not a peer.
    named: watch::Sender<Option<NodeId>>,
    /// The address at which other nodes find this one.
    advertised: String,
    listening: SocketAddr,
    raft: conclave_raft::Node,
    meta_group: Group,
    meta: watch::Receiver<Arc<Meta>>,
    /// See [`narrowed::places`].
    places: watch::Receiver<Arc<Meta>>,
    /// How many entries of meta's log are in `meta`.
    applied: watch::Receiver<u64>,
    me: watch::Sender<Incarnation>,
    failure: watch::Sender<Option<String>>,
    /// Locked while this node decides a request. It has the leadership of this node, if `meta` is known to have all that was
    /// proposed before.
    settled: tokio::sync::Mutex<Option<Leadership>>,
    /// The heartbeats of the other nodes, while this node leads meta.
    liveness: Mutex<Liveness>,
    /// The nodes that want to stop, while this node leads meta.
    stop_wishes: Mutex<StopWishes>,
    preferred_homes: balance::PreferredHomes,
    began: Instant,
    /// Allows one transfer of leadership at a time, because each stops its group for a moment.
    transfers: Semaphore,
    on_replica: OnReplica,
    /// The archives on this node. Nothing: shards have none.
    archives: OnceLock<Archives>,
    stop: CancellationToken,
    tasks: TaskTracker,
}

impl Cluster {
    /// From now on a replica leaves a shard only when others have its archive.
    pub fn keep_archives(&self, archives: Archives) {
        let _ = self.0.archives.set(archives);
    }

    /// Opens the node and makes it a member of its cluster. A directory without an identity becomes the first node of a new
    /// cluster. Returns when this node is registered. For that it needs a majority of the cluster's nodes; it waits for them
    /// without a limit, and logs what it waits for. The groups start one by one, and `on_replica` gets each replica of a shard.
    /// The other nodes reach `services` on the same connections.
    ///
    /// # Errors
    /// [`ClusterError`]. Its text says what to do.
    pub async fn start(settings: ClusterSettings, services: Routes, on_replica: OnReplica) -> Result<Cluster, ClusterError> {
        opening::start(settings, services, on_replica).await
    }

    /// The registered incarnation of this node. It changes when the others took the node for dead and it has registered again.
    pub fn me(&self) -> watch::Receiver<Incarnation> {
        self.0.me.subscribe()
    }

    /// Meta, as far as this node has applied its log.
    pub fn meta(&self) -> watch::Receiver<Arc<Meta>> {
        self.0.meta.clone()
    }

    /// Sends a request to the leader of meta, which decides it and commits the outcome. Returns when this node has applied the
    /// outcome, too. Tries for 5 s, and may send the request more than once.
    ///
    /// # Errors
    /// [`MetaError::Refused`]: the leader refused the request, and nothing has happened. After any other error the request may
    /// still be carried out.
    pub async fn ask(&self, request: MetaRequest) -> Result<MetaDone, MetaError> {
        asking::ask(&self.0, &request, ASK_MAX).await
    }

    /// Invites a node that the others will find at `address` (`host:port`). Returns the token that turns a directory into the new
    /// node.
    ///
    /// # Errors
    /// [`InviteError`]. No node is invited then, but a number may be left unused.
    pub async fn invite(&self, address: String) -> Result<Token, InviteError> {
        registering::invite(self, address).await
    }

    /// The replica of a shard, if one runs here.
    pub fn group(&self, shard: u16) -> Option<Group> {
        self.0.raft.group(group_of(shard))
    }

    /// This node's replica of meta. Every node has one.
    pub fn meta_group(&self) -> Option<Group> {
        Some(self.0.meta_group.clone())
    }

    /// The Raft node. It has all groups, also that of meta, and the connections to the other nodes.
    pub fn raft(&self) -> &conclave_raft::Node {
        &self.0.raft
    }

    /// The address on which this node listens for other nodes.
    pub fn peer_address(&self) -> SocketAddr {
        self.0.listening
    }

    /// Hands over the leadership of all groups that this node leads to other living nodes. Returns when that is done, or after
    /// `limit`.
    pub async fn hand_over(&self, limit: Duration) {
        if tokio::time::timeout(limit, balance::hand_over(&self.0)).await.is_err() {
            warn!(
                "could not transfer the leadership of all groups within {} ms; if this node stops, the other replicas will \
                 elect leaders",
                limit.as_millis()
            );
        }
    }

    /// Tells the others that this incarnation has ended, and stops the node. It does not hand over leadership: call
    /// [`Cluster::hand_over`] first.
    pub async fn end(&self) {
        self.0.stop.cancel();
        let incarnation = *self.0.me.borrow();
        let request = MetaRequest::End { incarnation, why: EndReason::Stopped };
        if let Err(error) = asking::decided(&self.0, &request, FAREWELL_MAX).await {
            warn!(%error, "could not announce this node's shutdown; the other nodes will detect it by the missing heartbeats");
        }
        self.0.tasks.close();
        self.0.raft.shutdown().await;
    }

    /// The reason why this node must end, if there is one.
    pub fn failure(&self) -> Option<String> {
        self.0.failure.borrow().clone()
    }

    /// Waits until this node can no longer be a member of its cluster, and returns the reason. The caller must end the process
    /// then.
    pub async fn failed(&self) -> String {
        let mut failure = self.0.failure.subscribe();
        match failure.wait_for(Option::is_some).await.map(|reason| reason.clone()) {
            Ok(Some(reason)) => reason,
            // `self` has the sender, so the channel does not close.
            Ok(None) | Err(_) => std::future::pending().await,
        }
    }
}

impl Inner {
    fn meta(&self) -> Arc<Meta> {
        self.meta.borrow().clone()
    }

    /// The times that the service goes by now.
    fn timing(&self) -> ClusterTiming {
        self.settings.timing.by(self.meta.borrow().service())
    }

    fn fail(&self, reason: String) {
        self.failure.send_if_modified(|failure| failure.is_none() && failure.replace(reason).is_none());
    }

    /// The time since this node started, by a monotonic clock.
    fn now(&self) -> Duration {
        self.began.elapsed()
    }

    fn liveness(&self) -> std::sync::MutexGuard<'_, Liveness> {
        // A task that panicked with the lock has left nothing half done.
        self.liveness.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs a task until it ends or the node stops.
    fn spawn(self: &Arc<Self>, task: impl Future<Output = ()> + Send + 'static) {
        let stop = self.stop.clone();
        self.tasks.spawn(async move {
            stop.run_until_cancelled(task).await;
        });
    }
}

fn raft_id(node: u32) -> conclave_raft::NodeId {
    conclave_raft::NodeId(u64::from(node))
}

/// `None` for a number that meta never gives.
fn number_of(node: conclave_raft::NodeId) -> Option<u32> {
    u32::try_from(node.0).ok()
}
