//! A node as a member of its cluster: its identity, its Raft groups, its copy of meta, and its heartbeats. This module knows
//! nothing of rooms or accounts.
//!
//! ```text
//! identity, creation, token         DIR/identity: init, invite, join
//! join, succession                  nodes form or join a cluster, find moved nodes, and replace lost ones
//! meta_task                         applies meta's log and publishes the result
//! requests, decisions               how a request gets to the leader of meta, and how the leader handles it
//! propagation                       waits until the other nodes have applied a change
//! registration, liveness            this node's incarnation; failure detection
//! migration                         raises the data of older releases, and refuses their programs
//! invitations, introductions        when an invitation expires; how a node that was away learns of new nodes
//! replicas, leader_duties, balance  which groups run here; what the leader of a group does
//! moves                             plans the moves of replicas, and begins them at the leader of meta
//! scoreboard, step_down             how a node with a bad link or disk gives up its groups
//! audit                             takes this node's rows of the audit trail to meta
//! ```

pub mod audit;
pub(crate) mod authority;
mod balance;
mod calls;
pub(crate) mod creation;
mod decisions;
pub(crate) mod error;
pub(crate) mod identity;
mod introductions;
mod invitations;
mod join;
mod leader_duties;
mod liveness;
mod meta_task;
mod migration;
pub mod moves;
mod peers;
mod propagation;
mod registration;
pub(crate) mod replay;
mod replicas;
mod requests;
pub(crate) mod scoreboard;
mod settings;
mod startup;
mod step_down;
mod succession;
#[cfg(test)]
pub(crate) mod tests;
mod token;
pub mod watches;

use crate::tasks;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::time::Duration;

use conclave_meta::{EndReason, Incarnation, Liveness, Meta, MetaDone, MetaRequest, StopWishes};
use conclave_raft::{Applied, Group, GroupId, Leadership, NodeId, RaftNode};
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::warn;

pub use audit::AuditText;
pub use creation::{init, prepare};
pub use error::{ClusterError, IdentityError, InviteError, JoinError, MetaError};
pub use join::{SecretError, check_secret};
pub use migration::too_old;
pub use settings::{ClusterSettings, ClusterTiming, member};
pub use startup::raft_dir;
pub use token::{JoinToken, join};

pub use registration::says_removed;

use identity::StoredIdentity;

/// The meta group. Shard s is group s + 1.
pub(crate) const META: GroupId = GroupId(0);

const ASK_MAX: Duration = Duration::from_secs(5);

/// How long a stopping node tries to announce its shutdown to meta.
const FAREWELL_MAX: Duration = Duration::from_secs(1);

/// Called when a replica of a shard starts on this node. The arguments are the shard's number, its Raft group, and the stream of
/// steps to apply.
pub type OnReplica = Box<dyn Fn(u16, Group, Applied) + Send + Sync>;

/// Called with a description of what a starting node waits for.
pub type OnWait<'a> = &'a (dyn Fn(String) + Send + Sync);

/// What a shard's leader must know of archives and files, which the Raft log does not show.
#[tonic::async_trait]
pub(crate) trait ReplicaGuard: Send + Sync {
    /// Whether the voter `old` may be removed, so that the voters `staying` remain.
    async fn may_remove(&self, raft: &RaftNode, shard: u16, old: NodeId, staying: &[NodeId]) -> bool;

    /// Whether `node` could answer the archive queries of the shard as its home.
    async fn has_archive(&self, raft: &RaftNode, shard: u16, node: u32) -> bool;

    /// Whether `node` keeps an archive or files of a former replica, which the voters may lack.
    async fn has_leftovers(&self, raft: &RaftNode, node: u32) -> bool;

    /// Whether the `learners` have all that the sole `voter` of the shard has.
    async fn have_caught_up(&self, raft: &RaftNode, shard: u16, voter: u32, learners: &[u32]) -> bool;

    /// Whether `node`, which is down, may have messages or files that no other voter has. A silent voter proves nothing.
    async fn may_have_last_copies(&self, raft: &RaftNode, node: u32) -> bool;
}

/// Stands in for the guard of a node that is starting. Such a node may lead its groups already.
struct StartingGuard;

#[tonic::async_trait]
impl ReplicaGuard for StartingGuard {
    async fn may_remove(&self, _: &RaftNode, _: u16, _: NodeId, _: &[NodeId]) -> bool {
        false
    }

    async fn has_archive(&self, _: &RaftNode, _: u16, _: u32) -> bool {
        false
    }

    async fn has_leftovers(&self, _: &RaftNode, _: u32) -> bool {
        true
    }

    async fn have_caught_up(&self, _: &RaftNode, _: u16, _: u32, _: &[u32]) -> bool {
        false
    }

    async fn may_have_last_copies(&self, _: &RaftNode, _: u32) -> bool {
        true
    }
}

/// This node as a member of its cluster. Cheap to clone.
#[derive(Clone)]
pub struct Cluster(Arc<Inner>);

/// A handle for the gRPC services, which the cluster itself owns.
pub(crate) struct WeakCluster(Weak<Inner>);

impl WeakCluster {
    pub fn of(cluster: &Cluster) -> WeakCluster {
        WeakCluster(Arc::downgrade(&cluster.0))
    }

    pub fn upgrade(&self) -> Option<Cluster> {
        self.0.upgrade().map(Cluster)
    }
}

struct Inner {
    settings: ClusterSettings,
    identity: StoredIdentity,
    node: u32,
    migration: migration::Migration,
    /// Node addresses learned from peers. They are used only for nodes that the local replica of meta does not have yet.
    told: watch::Sender<BTreeMap<u32, String>>,
    /// The most recent unknown node that a peer named as the leader of meta.
    named: watch::Sender<Option<NodeId>>,
    /// The address at which other nodes find this one.
    advertised: String,
    listening: SocketAddr,
    raft: RaftNode,
    meta_group: Group,
    meta: watch::Receiver<Arc<Meta>>,
    places: watch::Receiver<Arc<Meta>>,
    /// How many entries of the meta group's log have been applied to the field `meta`.
    applied: watch::Receiver<u64>,
    /// The peers that are late in applying a change of meta. Further changes do not wait for them.
    lagging: Mutex<BTreeSet<u32>>,
    me: watch::Sender<Incarnation>,
    failure: watch::Sender<Option<String>>,
    /// Meta's leader holds this lock while it decides a request. If the value is the current `Leadership`, `meta` includes all
    /// earlier proposals. Otherwise the leader must first wait until they are applied.
    settled: tokio::sync::Mutex<Option<Leadership>>,
    /// When the last successful question of `Cluster::confirmed_meta` began. Held during a question.
    confirmed_at: tokio::sync::Mutex<Option<Instant>>,
    /// Tracks the heartbeats of the other nodes. Used only while this node leads meta.
    liveness: Mutex<Liveness>,
    /// The nodes that have asked for permission to stop. Used only while this node leads meta.
    stop_wishes: Mutex<StopWishes>,
    audit_queue: watch::Sender<audit::AuditQueue>,
    preferred_homes: balance::PreferredHomes,
    scoreboard: scoreboard::Scoreboard,
    began: Instant,
    /// Allows one leadership transfer at a time, because each pauses its group briefly.
    transfers: Semaphore,
    on_replica: OnReplica,
    /// Read it with [`Inner::guard`].
    replica_guard: OnceLock<Box<dyn ReplicaGuard>>,
    stop: CancellationToken,
    tasks: TaskTracker,
}

impl Cluster {
    /// The ids of the cluster's other nodes, except those that have never started.
    pub fn peers(&self) -> Vec<u32> {
        let (me, meta) = (self.me().borrow().node, self.meta().borrow().clone());
        meta.topology()
            .nodes()
            .iter()
            .filter(|(node, entry)| **node != me && entry.incarnation != 0)
            .map(|(node, _)| *node)
            .collect()
    }

    /// From now on, the leader of a shard removes a voter, or balances homes, only if `guard` allows it.
    pub(crate) fn guard_replicas(&self, guard: Box<dyn ReplicaGuard>) {
        let _ = self.0.replica_guard.set(guard);
    }

    /// The registered incarnation of this node. It changes when the node was declared dead and has registered again.
    pub fn me(&self) -> watch::Receiver<Incarnation> {
        self.0.me.subscribe()
    }

    /// How many entries of meta's log this node has applied.
    pub fn meta_applied(&self) -> watch::Receiver<u64> {
        self.0.applied.clone()
    }

    /// The state of meta that this node has applied so far.
    pub fn meta(&self) -> watch::Receiver<Arc<Meta>> {
        self.0.meta.clone()
    }

    /// Like [`Cluster::meta`], but fires only when a node or a placement changes.
    pub(crate) fn places(&self) -> watch::Receiver<Arc<Meta>> {
        self.0.places.clone()
    }

    /// Sends a request to the leader of meta, which decides it and commits the outcome. Returns when this node has applied the
    /// outcome too. Retries for 5 s, so the leader may get the request more than once.
    ///
    /// # Errors
    /// [`MetaError::Refused`]: the leader refused the request, and nothing has changed. After any other error the request may
    /// still take effect.
    pub async fn ask(&self, request: MetaRequest) -> Result<MetaDone, MetaError> {
        requests::ask(&self.0, &request, ASK_MAX).await
    }

    /// The state of meta with all changes that were committed before this call; `None` if its leader does not answer.
    pub async fn confirmed_meta(&self) -> Option<Arc<Meta>> {
        // All homes ask at once, and the leader answers in turn. So one question serves all calls from before it began.
        let called_at = Instant::now();
        let mut confirmed_at = self.0.confirmed_at.lock().await;
        if *confirmed_at > Some(called_at) {
            return Some(self.0.meta());
        }

        // The domain never changes, so the leader logs nothing, and answers after a barrier.
        let key = "domain".to_owned();
        let value = self.0.meta().service().get(&key)?.clone();
        let asked_at = Instant::now();
        self.ask(MetaRequest::Set { key, value }).await.ok()?;

        *confirmed_at = Some(asked_at);
        Some(self.0.meta())
    }

    /// Invites a node with the peer address `address` (`host:port`). Returns the token that the new node needs to join.
    ///
    /// # Errors
    /// [`InviteError`]. No node is invited, but a node number may have been used up.
    pub async fn invite(&self, address: String) -> Result<JoinToken, InviteError> {
        registration::invite(&self.0, address).await
    }

    /// The replica of a shard, if one runs here.
    pub fn group(&self, shard: u16) -> Option<Group> {
        self.0.raft.group(group_of(shard))
    }

    /// Whether this node has a replica of the shard, or is to get one. Meta alone may be stale after a restart.
    pub(crate) fn keeps(&self, shard: u16) -> bool {
        self.0.meta().topology().placement(shard).is_none_or(|placement| placement.has(self.0.node))
            || self.0.raft.stored_groups().contains(&group_of(shard))
    }

    /// This node's replica of meta. Every node has one.
    pub fn meta_group(&self) -> Group {
        self.0.meta_group.clone()
    }

    /// The Raft node, which owns all groups (including meta) and the peer connections.
    pub fn raft(&self) -> &RaftNode {
        &self.0.raft
    }

    pub fn peer_address(&self) -> SocketAddr {
        self.0.listening
    }

    /// Hands over each group that this node leads. Another living node becomes its leader. Waits at most `limit`.
    pub async fn hand_over(&self, limit: Duration) {
        if tokio::time::timeout(limit, balance::hand_over(&self.0)).await.is_err() {
            warn!(
                "could not transfer the leadership of all groups within {} ms; if this node stops, the other replicas will \
                 elect leaders",
                limit.as_millis()
            );
        }
    }

    /// Ends this incarnation in meta, and stops the node. It does not transfer leadership: call [`Cluster::hand_over`] first.
    pub async fn end(&self) {
        audit::flush_before_stop(&self.0).await;

        self.0.stop.cancel();
        let incarnation = *self.0.me.borrow();
        let request = MetaRequest::End { incarnation, why: EndReason::Stopped };
        if let Err(error) = requests::decided(&self.0, &request, FAREWELL_MAX).await {
            warn!(%error, "could not announce this node's shutdown; the other nodes will detect it by the missing heartbeats");
        }
        self.0.tasks.close();
        self.0.raft.shutdown().await;
    }

    /// Why this node can no longer be a member of its cluster; `None` if it has not failed.
    pub fn failure(&self) -> Option<String> {
        self.0.failure.borrow().clone()
    }

    /// Waits until this node can no longer be a member of its cluster, and returns the reason. The caller must end the process
    /// then.
    pub async fn failed(&self) -> String {
        let mut failure = self.0.failure.subscribe();
        match failure.wait_for(Option::is_some).await.map(|reason| reason.clone()) {
            Ok(Some(reason)) => reason,
            // Unreachable: `wait_for` yields only `Some`, and the channel cannot close while `self` holds its sender.
            Ok(None) | Err(_) => std::future::pending().await,
        }
    }
}

impl Inner {
    /// `None` if the log is all that the replicas have.
    fn guard(&self) -> Option<&dyn ReplicaGuard> {
        match self.replica_guard.get() {
            Some(guard) => Some(guard.as_ref()),
            None if self.settings.awaits_guard => Some(&StartingGuard),
            None => None,
        }
    }

    fn meta(&self) -> Arc<Meta> {
        self.meta.borrow().clone()
    }

    /// The timing settings in effect: the node's own, except where a cluster-wide setting overrides them.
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

    /// Runs a task until it ends or the node stops.
    fn spawn(self: &Arc<Self>, task: impl Future<Output = ()> + Send + 'static) {
        let stop = self.stop.clone();
        tasks::spawn(self.tasks.track_future(stop.run_until_cancelled_owned(task)));
    }
}

pub(crate) fn group_of(shard: u16) -> GroupId {
    GroupId(u32::from(shard) + 1)
}

pub(crate) fn raft_id(node: u32) -> NodeId {
    NodeId(u64::from(node))
}

/// Converts a Raft node id to meta's node number; `None` if it is out of range.
pub(crate) fn number_of(node: NodeId) -> Option<u32> {
    u32::try_from(node.0).ok()
}
