//! One node: its directory, its log, its connections, and the groups that run on it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use tokio::net::TcpListener;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;

use crate::consensus::{
    self, AnswerTimes, GroupGuard, Replicas, Service, SnapshotQueues, SnapshotReceiver, SnapshotShortage, Streams, Turns,
};
use crate::disk::{Disk, raft_groups, unreadable};
use crate::log::sync_signal;
use crate::memory::PeerMemory;
use crate::opaque::Opaque;
use crate::stall::ProgressCounter;
use crate::state::verify_values;
use crate::tasks;
use crate::transport::{Channel, Death, Transport, TransportLimits, Versions, says_old_copy};
use crate::{
    Applied, Group, GroupId, GroupStartError, Later, LogStats, NodeId, OpenError, PeerState, PeerStatus, RaftSettings, refused,
};

/// A node with all its groups. Cheap to clone.
#[derive(Clone)]
pub struct RaftNode(pub(crate) Opaque<Inner>);

pub(crate) struct Inner {
    pub id: NodeId,
    pub settings: RaftSettings,
    pub disk: Disk,
    pub transport: Arc<Transport>,
    pub streams: Arc<Streams>,
    pub answer_times: AnswerTimes,
    pub replicas: Replicas,
    pub turns: Turns,
    pub snapshot_receiver: Arc<SnapshotReceiver>,
    pub snapshot_queues: SnapshotQueues,
    /// Held while a backup fetches a group's snapshot from a peer. Two concurrent fetches for one group would delete each other's
    /// partial files.
    pub backup: tokio::sync::Mutex<()>,
    pub backup_progress: ProgressCounter,
    /// The reason why the node must exit; `None` while it is healthy.
    pub failure: tokio::sync::watch::Sender<Option<String>>,
    /// The instant from which all groups count their checkpoint intervals, so that they write checkpoints at the same time.
    pub began: Instant,
    /// The leaders that were replaced for their silence, until [`RaftNode::take_silent_leaders`] returns them.
    pub silent_leaders: Mutex<BTreeSet<NodeId>>,
    /// True until [`RaftNode::set_peers`] says otherwise. Its lock orders the writes of that fact to the disk.
    has_peers: Mutex<bool>,
    pub has_forked: Arc<AtomicBool>,
    pub low_scored: Arc<Mutex<BTreeSet<NodeId>>>,
    pub stop: CancellationToken,
}

impl RaftNode {
    /// Opens the node's directory, verifies its data, and listens for peers on `listener`. Groups do not run yet, and no
    /// peer is accepted before [`RaftNode::set_peers`]. The peer connections also serve the caller's gRPC `services`.
    ///
    /// # Errors
    /// [`OpenError`]; nothing is repaired silently. A corrupt state database is moved aside: the log or a peer rebuilds it.
    pub fn open(settings: RaftSettings, listener: TcpListener, services: Routes) -> Later<'static, Result<Self, OpenError>> {
        Box::pin(async move {
            let to_open = settings.clone();
            let disk = tokio::task::spawn_blocking(move || Disk::open(&to_open)).await;
            let disk = disk.map_err(|panic| unreadable(&settings.dir, panic.to_string()))??;
            let replicas = Replicas::default();
            let snapshot_receiver = SnapshotReceiver::new(settings.dir.clone(), disk.log.clone());
            let service = Service { replicas: replicas.clone(), log: disk.log.clone(), snapshots: snapshot_receiver.clone() };
            let memory = Arc::new(PeerMemory(disk.log.clone()));
            let (identity, life) = (settings.identity.clone(), disk.life.clone());
            let transport =
                Transport::start(listener, identity, life, memory, service, services, TransportLimits::default()).await;
            let transport = Arc::new(transport.map_err(|error| OpenError::Transport(error.to_string()))?);
            let streams = Streams::new(transport.clone());
            let inner = Inner {
                id: settings.identity.node,
                settings,
                disk,
                transport,
                streams,
                answer_times: AnswerTimes::default(),
                replicas,
                turns: Turns::default(),
                snapshot_receiver,
                snapshot_queues: SnapshotQueues::default(),
                backup: tokio::sync::Mutex::default(),
                backup_progress: ProgressCounter::default(),
                failure: watch::Sender::new(None),
                began: Instant::now(),
                silent_leaders: Mutex::default(),
                has_peers: Mutex::new(true),
                has_forked: Arc::default(),
                low_scored: Arc::default(),
                stop: CancellationToken::new(),
            };
            let node = Self(Opaque::new(inner));
            tasks::spawn(consensus::pulse(node.0.clone()));
            tasks::spawn(consensus::purge(node.0.clone()));
            tasks::spawn(node.0.stop.clone().run_until_cancelled_owned(consensus::expire(node.0.clone())));
            tasks::spawn(node.clone().deaths());
            tasks::spawn(node.clone().unfit());

            let inner = node.0.clone();
            let verification = verify_values(node.0.disk.state.clone(), move || inner.disk.alone());
            tasks::spawn(node.0.stop.clone().run_until_cancelled_owned(verification));
            Ok(node)
        })
    }

    /// The id of this node.
    pub fn id(&self) -> NodeId {
        self.0.id
    }

    /// Sets the allowed peers and their addresses (`host:port`). This node may be among them. A peer that is no longer listed is
    /// disconnected.
    ///
    /// `last` is the highest node id assigned so far. Ids are never reused, so an unlisted node with an id up to `last` must have
    /// been removed. Such a node is rejected permanently (see [`RaftNode::failed`]). If `last` is `None`, an unlisted node may
    /// retry forever.
    pub fn set_peers(&self, peers: BTreeMap<NodeId, String>, last: Option<NodeId>) {
        let others: BTreeMap<_, _> = peers.into_iter().filter(|(node, _)| *node != self.0.id).collect();
        let mut has_peers = held(&self.0.has_peers);
        *has_peers = !others.is_empty();
        if *has_peers {
            self.0.disk.set_alone(false);
        }
        self.0.transport.set_peers(others, last);
    }

    /// Sets the rule for peers with an older program. It applies to new connections, so call this before [`RaftNode::set_peers`].
    pub fn set_versions(&self, versions: Versions) {
        self.0.transport.set_versions(versions);
    }

    /// Allows [`accept_loss`](crate::accept_loss) again, if this node has no peer left, and is the only member of all its groups.
    pub fn note_if_alone(&self) {
        let has_peers = held(&self.0.has_peers);
        let is_only_member = |id: GroupId| {
            self.group(id)
                .map(|group| group.status())
                .is_some_and(|status| status.voters == [self.0.id] && status.learners.is_empty())
        };

        if !*has_peers && self.stored_groups().into_iter().all(is_only_member) {
            self.0.disk.set_alone(true);
        }
    }

    /// Sets fallback addresses (`host:port`) to try while a peer does not answer at its listed address. The peer must
    /// authenticate at these addresses too.
    pub fn set_hints(&self, peer: NodeId, addresses: Vec<String>) {
        self.0.transport.set_hints(peer, addresses);
    }

    /// Tries `address` for a peer whose host name may be stale, because another node is connected to it there. The peer must
    /// authenticate as usual.
    pub fn suggest_address(&self, peer: NodeId, address: IpAddr) {
        self.0.transport.suggest_address(peer, address);
    }

    /// Sets the nodes that run. After its start, this node is offered no leadership until it has links to all of them, or for ten
    /// seconds at most. It can still win an election.
    pub fn set_running(&self, nodes: BTreeSet<NodeId>) {
        self.0.transport.set_running(nodes);
    }

    /// Sets the peers whose links or disk are worse than this node's. A leader that leaves its group hands over to none of them,
    /// and no leader counts them as prompt followers.
    pub fn set_low_scored(&self, peers: BTreeSet<NodeId>) {
        *held(&self.0.low_scored) = peers;
    }

    /// How long the slowest connected peer takes to store an append: a round trip and a sync. Zero if this node has sent none.
    pub fn answer_time(&self) -> Duration {
        self.0.answer_times.longest(|peer| self.0.transport.is_connected(peer))
    }

    /// The connection status of each peer.
    pub fn peers(&self) -> Vec<PeerStatus> {
        self.0.transport.status()
    }

    /// The peers to which this node is connected now.
    pub fn connected_peers(&self) -> Vec<NodeId> {
        self.peers().into_iter().filter(|peer| peer.state == PeerState::Connected).map(|peer| peer.node).collect()
    }

    /// The peers that came with an old or foreign data directory, and have not returned with their own since.
    pub fn refused_peers(&self) -> Vec<NodeId> {
        self.0.transport.refused_peers()
    }

    /// Whether `peer` has ever refused this node's entries or snapshot, because it has applied another history. No restart
    /// changes that: nothing merges two histories.
    pub fn has_forked(&self, peer: NodeId) -> bool {
        consensus::has_forked(&self.0.disk.log, peer)
    }

    /// Reports each authenticated node that was rejected because [`RaftNode::set_peers`] did not list it. Such a node may be a
    /// new member. Nodes that are known to be removed are not reported.
    pub fn strangers(&self) -> watch::Receiver<Option<NodeId>> {
        self.0.transport.strangers()
    }

    /// The gRPC channel to a peer, for calling the services that the peer passed to `open`.
    pub fn channel(&self, peer: NodeId) -> Option<Channel> {
        self.0.transport.channel(peer)
    }

    /// Statistics of the Raft log that all groups share, for metrics.
    pub fn log_stats(&self) -> LogStats {
        self.0.disk.log.stats()
    }

    /// For how long the log has been waiting for its present write or sync; zero if there is none.
    pub fn sync_age(&self) -> Duration {
        self.0.disk.log.sync_timer().age()
    }

    /// The age of the oldest checkpoint that the state store has not finished; zero if there is none.
    pub fn checkpoint_age(&self) -> Duration {
        self.0.disk.state.unfinished_since().map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Syncs the log even if nothing has changed, to test the disk.
    pub fn trial_sync(&self) -> Later<'_, ()> {
        Box::pin(async move {
            let (done, synced) = sync_signal();
            self.0.disk.log.room().await;
            self.0.disk.log.trial_sync(done);
            // A closed log has nothing left to test.
            let _ = synced.await;
        })
    }

    /// The peers that have lost the leadership of a group by their silence, since the last call. A proven death does not count.
    pub fn take_silent_leaders(&self) -> BTreeSet<NodeId> {
        std::mem::take(&mut *held(&self.0.silent_leaders))
    }

    /// `Some` while this node refuses snapshots for lack of disk space.
    pub fn snapshot_shortage(&self) -> Option<SnapshotShortage> {
        self.0.snapshot_receiver.shortage()
    }

    /// The groups that have data on this node's disk, whether they run or not.
    pub fn stored_groups(&self) -> Vec<GroupId> {
        raft_groups(&self.0.disk.log).into_iter().map(GroupId).collect()
    }

    /// Creates a group with these voters, which must include this node. The other voters call [`RaftNode::start`] instead.
    pub fn create<'a>(&'a self, group: GroupId, voters: &'a [NodeId]) -> Later<'a, Result<(Group, Applied), GroupStartError>> {
        Box::pin(async move {
            let (started, applied) = self.start(group).await?;
            match consensus::create(&started.0, voters).await {
                Ok(()) => Ok((started, applied)),
                Err(error) => {
                    self.stop(group).await;
                    Err(error)
                }
            }
        })
    }

    /// Starts this node's replica of a group from the data on disk. Without data, it starts empty and waits for the leader.
    ///
    /// If the state is lost, this first fetches it from a peer, without a timeout. The caller must keep reading [`Applied`], or
    /// the group stalls.
    pub fn start(&self, group: GroupId) -> Later<'_, Result<(Group, Applied), GroupStartError>> {
        Box::pin(async move {
            if group.0 >= GroupId::RESERVED {
                return Err(GroupStartError::Reserved(group));
            }
            let guard = self.0.turns.lock_for_start(group).await;
            let (replica, applied) = consensus::start(&self.0, group, &guard).await?;
            Ok((Group::new(replica), applied))
        })
    }

    /// A handle to the group; `None` if no replica of it runs on this node.
    pub fn group(&self, group: GroupId) -> Option<Group> {
        self.0.replicas.get(group).map(Group::new)
    }

    /// Stops this node's replica of `group`, and keeps the replica's data on disk.
    pub fn stop(&self, group: GroupId) -> Later<'_, ()> {
        Box::pin(async move {
            let guard = self.0.turns.lock_for_stop(group).await;
            self.end(group, &guard).await;
        })
    }

    async fn end(&self, group: GroupId, _guard: &GroupGuard) {
        if let Some(replica) = self.0.replicas.remove(group) {
            replica.shutdown().await;
        }
    }

    /// Stops this node's replica of `group`, and deletes all its data except the Raft vote. Call this after the node was removed
    /// from the group. The node may later rejoin as a learner.
    pub fn forget(&self, group: GroupId) -> Later<'_, ()> {
        Box::pin(async move {
            let guard = self.0.turns.lock_for_stop(group).await;
            self.end(group, &guard).await;
            consensus::forget(&self.0, group).await;
        })
    }

    /// Waits for a fatal failure and returns the reason; the caller should then exit. Either a group has failed, or a peer has
    /// rejected this node permanently. Peers do that if this node was removed or has lost data.
    pub async fn failed(&self) -> String {
        reason(&self.0.failure).await
    }

    /// Stops all groups, then closes the connections and the storage. The caller should transfer each group's leadership first.
    pub fn shutdown(&self) -> Later<'_, ()> {
        Box::pin(async move {
            self.0.stop.cancel();
            join_all(self.0.replicas.all().into_iter().map(consensus::flush)).await;
            for replica in self.0.replicas.all() {
                self.stop(replica.group).await;
            }
            self.0.transport.stop().await;
            self.0.disk.close().await;
        })
    }

    async fn deaths(self) {
        let mut deaths = self.0.transport.deaths();
        while let Some(death) = self.0.stop.run_until_cancelled(deaths.recv()).await {
            match death {
                Ok(death) => self.on_death(&death),
                // The channel overflowed and dropped reports of dead peers. Election timeouts still detect a dead leader.
                Err(RecvError::Lagged(missed)) => {
                    tracing::warn!(missed, "missed some peer failure notifications; falling back to election timeouts")
                }
                Err(RecvError::Closed) => return,
            }
        }
    }

    fn on_death(&self, death: &Death) {
        let (node, incarnation) = (death.node, death.incarnation);
        if !self.0.settings.timing.elect_on_death {
            tracing::warn!(
                %node, incarnation,
                "peer connection lost and reconnect refused; fast failover is off, so waiting for the election timeout"
            );
            return;
        }
        tracing::warn!(%node, incarnation, "peer is down: connection lost and reconnect refused");
        for replica in self.0.replicas.all() {
            tasks::spawn(consensus::on_death(replica, death.node));
        }
    }

    async fn unfit(self) {
        let Some(mut reason) = self.0.stop.run_until_cancelled(self.0.transport.refused_as_unfit()).await else { return };

        if says_old_copy(&reason) {
            reason.push_str(
                " If the wrong volume is mounted, mount the right one instead. See \"An old disk\" in \
                 docs/operations/recovery.md.",
            );

            let dir = self.0.settings.dir.clone();
            let text = reason.clone();
            if let Err(error) = blocking(move || refused::mark(&dir, &text)).await {
                tracing::error!(%error, "could not mark the data directory as refused; do not start a node on it again");
            }
        }

        self.0.failure.send_replace(Some(reason));
    }
}

/// Waits until a fatal failure is published in `failure`, and returns its reason.
pub(crate) async fn reason(failure: &watch::Sender<Option<String>>) -> String {
    // The wait cannot fail, because the sender outlives it.
    failure.subscribe().wait_for(Option::is_some).await.ok().and_then(|reason| reason.clone()).unwrap_or_default()
}

/// Runs `work` on a blocking thread. Returns its error or its panic as a string.
pub(crate) async fn blocking<T: Send + 'static, E: ToString + Send + 'static>(
    work: impl FnOnce() -> Result<T, E> + Send + 'static,
) -> Result<T, String> {
    tokio::task::spawn_blocking(work).await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}

/// Locks a mutex and ignores poisoning. Use it only where a panic cannot leave the data inconsistent.
pub(crate) fn held<T>(lock: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    lock.lock().unwrap_or_else(PoisonError::into_inner)
}
