//! How a node starts: from opening its data directory to registering with meta.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock};

use conclave_accounts::Secret;
use conclave_meta::{Authority, Incarnation, Liveness, MetaRequest, NewNode, Newcomer};
use conclave_raft::{Applied, Sizes};
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::service::Routes;
use tracing::{info, warn};

use super::balance::PreferredHomes;
use super::calls::{MetaServer, Service};
use super::creation::FIRST;
use super::error::{ClusterError, IdentityError, MetaError};
use super::identity::{self, Founding, StoredIdentity};
use super::join::{self, Door};
use super::meta_task::{self, Published};
use super::migration::{self, StoredLevel};
use super::requests::decided;
use super::scoreboard::Scoreboard;
use super::{
    ASK_MAX, Cluster, ClusterSettings, Inner, META, OnReplica, OnWait, audit, introductions, invitations, leader_duties,
    liveness, peers, raft_id, registration, replicas, step_down, succession, watches,
};
use crate::seed;
use conclave_config::Entering;

impl Cluster {
    /// Starts the node as a member of its cluster. If the data directory has no identity yet, the node joins through the seeds or
    /// creates a new cluster. `on_replica` is called whenever a local shard replica starts. `services` are served on the peer
    /// connections.
    ///
    /// Returns when the node has registered with meta. That needs a majority of meta's voters, and there is no timeout. The
    /// callback `waits` reports what the node is waiting for. It is called when the node starts listening, and then every few
    /// seconds.
    pub async fn start_telling(
        settings: ClusterSettings,
        services: Routes,
        on_replica: OnReplica,
        waits: OnWait<'_>,
    ) -> Result<Cluster, ClusterError> {
        let dir = settings.dir.clone();
        match open(settings, services, on_replica, waits).await {
            // A seed invited this node into the cluster, but the invitation expired before the node registered with meta.
            Err(error) if registration::says_removed(&error.to_string()) && identity::give_up(&dir)? => {
                Err(ClusterError::Failed(format!(
                    "this node's invitation expired before it reached a majority of the other nodes at their `peer_advertise`; \
                     its identity in {} was deleted, and at its next start it joins as a new node",
                    dir.display()
                )))
            }
            opened => opened,
        }
    }
}

async fn open(
    settings: ClusterSettings,
    services: Routes,
    on_replica: OnReplica,
    waits: OnWait<'_>,
) -> Result<Cluster, ClusterError> {
    let stop = CancellationToken::new();
    // If the start fails or is cancelled, dropping this guard closes the listener for joining nodes.
    let given_up = stop.clone().drop_guard();
    let new = join::newcomer(&settings);
    // Load the identity before opening the join port, where new nodes ask whether this node has a cluster. A false "no" could
    // make them create a second cluster.
    let known = identity::load(&settings.dir)?;
    let door = Door::open(&settings, new.clone(), known.as_ref().map(|known| &*known.record.cluster), &stop).await?;
    let identity = match known {
        Some(known) => known,
        None => new_identity(&settings, new, waits).await?,
    };
    crate::telemetry::logging::name_node(identity.record.node, &identity.record.cluster);
    warn_of_other_cluster(&settings, &identity);
    if let Some(door) = &door {
        door.mark_member_of(&identity.record.cluster, &settings);
    }
    let address = asked_for(&settings, &identity);
    let failed = |cause| ClusterError::Listen(address, cause);
    let listener = crate::listeners::listen(address).await.map_err(failed)?;
    let listening = listener.local_addr().map_err(failed)?;
    let advertised = advertised(&settings, &identity, listening)?;
    info!(node = identity.record.node, "listening for other nodes on {listening}; advertising {advertised}");
    let service = Service::default();
    let services = services.add_service(MetaServer::new(service.clone()));

    let dir = settings.dir.clone();
    let stored_level = crate::vital::compute(move || StoredLevel::of(&dir)).await;
    let raft = conclave_raft::RaftNode::open(raft_settings(&settings, &identity), listener, services).await?;
    raft.set_versions(stored_level.versions());

    let peers = identity.record.peers.iter().map(|(node, address)| (raft_id(*node), address.clone())).collect();
    raft.set_peers(peers, None);
    let founding = identity::founding(&settings.dir)?;
    waits(registration::awaited(&raft));
    // The cluster's first node creates the meta group as its only voter. Meta's leader adds the other nodes later.
    let voters = founding.is_some().then_some(&[FIRST][..]);
    // If this node has lost its copy of meta, `start_group` fetches one from a peer. That has no timeout, so stop waiting if Raft
    // fails.
    let (meta_group, steps) = tokio::select! {
        started = replicas::start_group(&raft, META, voters) => started?,
        reason = raft.failed() => {
            raft.shutdown().await;
            return Err(ClusterError::Failed(reason));
        }
    };
    let published = Published::default();
    let inner = Arc::new(Inner {
        node: identity.record.node,
        migration: stored_level.migration(),
        told: watch::Sender::new(identity.record.peers.clone()),
        named: watch::Sender::new(None),
        scoreboard: Scoreboard::new(identity.record.node),
        settings,
        identity,
        advertised,
        listening,
        raft,
        meta_group,
        meta: published.meta.subscribe(),
        places: watches::places(published.meta.subscribe()),
        applied: published.applied.subscribe(),
        lagging: Mutex::default(),
        me: watch::Sender::new(Incarnation::default()),
        failure: watch::Sender::new(None),
        settled: tokio::sync::Mutex::new(None),
        confirmed_at: tokio::sync::Mutex::new(None),
        liveness: Mutex::new(Liveness::default()),
        stop_wishes: Mutex::default(),
        audit_queue: watch::Sender::default(),
        preferred_homes: PreferredHomes::default(),
        began: Instant::now(),
        transfers: Semaphore::new(1),
        on_replica,
        replica_guard: OnceLock::new(),
        stop,
        tasks: TaskTracker::new(),
    });
    service.open(&inner);
    if let Some(door) = &door {
        door.open_for(&inner);
    }
    run(&inner, steps, published);
    let cluster = Cluster(inner);
    match registered(&cluster.0, founding, waits).await {
        Ok(()) => {
            identity::has_entered(&cluster.0.settings.dir)?;
            given_up.disarm();
            Ok(cluster)
        }
        Err(error) => {
            cluster.0.stop.cancel();
            cluster.0.raft.shutdown().await;
            Err(error)
        }
    }
}

/// Only warns, because the setting `cluster` governs joining, and may still name the cluster from before a restore.
fn warn_of_other_cluster(settings: &ClusterSettings, identity: &StoredIdentity) {
    let found = &identity.record.cluster;
    let wanted = settings.entering.as_ref().and_then(|entering| entering.cluster.as_ref());
    if let Some(wanted) = wanted.filter(|wanted| *wanted != found) {
        let dir = settings.dir.display();
        warn!("{dir} belongs to the cluster {found}, but `cluster` is {wanted}: mount the right volume, or correct the setting");
    }
}

/// Obtains an identity for a directory that has none. The node joins the cluster of its seeds, or creates a new cluster.
async fn new_identity(settings: &ClusterSettings, new: Newcomer, waits: OnWait<'_>) -> Result<StoredIdentity, ClusterError> {
    identity::check_free(&settings.dir)?;
    match settings.entering.as_ref().filter(|entering| !entering.seeds.is_empty()) {
        Some(Entering { never: true, .. }) => return Err(ClusterError::NeverEnters(settings.dir.clone())),
        Some(entering) => join::seek(settings, entering, new, waits).await?,
        None => {
            let dir = settings.dir.display();
            info!(name: "cluster_founded", "{dir} has no identity yet: this becomes the first node of a new cluster");
            super::init(&settings.dir, None, None, None)?;
        }
    }
    Ok(identity::load(&settings.dir)?.ok_or_else(|| IdentityError::Orphaned(settings.dir.clone()))?)
}

/// The address on which to listen for peers. In order of preference: `peer_listen`, the address in `identity`, a loopback port.
fn asked_for(settings: &ClusterSettings, identity: &StoredIdentity) -> SocketAddr {
    let told = identity.record.address.as_deref().and_then(crate::listeners::listener_for);
    settings.peer_listen.or(told).unwrap_or_else(|| SocketAddr::new(Ipv4Addr::LOCALHOST.into(), 0))
}

fn advertised(settings: &ClusterSettings, identity: &StoredIdentity, listening: SocketAddr) -> Result<String, ClusterError> {
    let listens = (!listening.ip().is_unspecified()).then(|| listening.to_string());
    let said = settings.peer_advertise.clone();
    let told = || identity.record.address.clone();
    // If `peer_listen` is set, prefer the listening address. The address in the identity was stored earlier and may be outdated.
    let found = if settings.peer_listen.is_some() { listens.or_else(told) } else { told().or(listens) };
    said.or(found).ok_or(ClusterError::Advertise(listening))
}

/// The directory that holds the log and the state store of all Raft groups.
pub fn raft_dir(dir: &Path) -> PathBuf {
    dir.join("raft")
}

fn raft_settings(settings: &ClusterSettings, identity: &StoredIdentity) -> conclave_raft::RaftSettings {
    let dir = raft_dir(&settings.dir);
    conclave_raft::RaftSettings {
        accept_loss: format!("conclave cluster accept-loss --dir {}", settings.dir.display()),
        dir,
        identity: identity.proof(),
        timing: settings.timing.raft,
        sizes: settings.log_entries_kept.map_or_else(Sizes::default, Sizes::keeping),
    }
}

/// Spawns the tasks that run even before the node has registered with meta.
fn run(inner: &Arc<Inner>, steps: Applied, published: Published) {
    let of_meta = inner.clone();
    // This task ignores the node's `stop` token, because a stopping node's last request to meta must still be applied. The task
    // ends when the meta group stops.
    inner.tasks.spawn(async move {
        if let Err(reason) = meta_task::run(steps, published).await {
            of_meta.fail(format!(
                "{reason}. This node cannot continue without applying the meta log; check whether it runs an older version than \
                 the others"
            ));
        }
    });
    let of_raft = inner.clone();
    inner.spawn(async move { of_raft.fail(of_raft.raft.failed().await) });
    inner.spawn(migration::follow(inner.clone()));
    inner.spawn(peers::follow(inner.clone()));
    inner.spawn(peers::watch_refusals(inner.clone()));
    inner.spawn(introductions::ask(inner.clone()));
    inner.spawn(leader_duties::govern(inner.clone(), inner.meta_group.clone(), None));
    inner.spawn(liveness::tell(inner.clone()));
    inner.spawn(liveness::watch(inner.clone()));
    inner.spawn(invitations::withdraw(inner.clone()));
    inner.spawn(succession::follow(inner.clone()));
}

/// Initializes the cluster if this is its first node, and registers the node with meta, which assigns its incarnation. Then
/// spawns the remaining tasks.
async fn registered(inner: &Arc<Inner>, founding: Option<Founding>, waits: OnWait<'_>) -> Result<(), ClusterError> {
    let registering = async {
        if let Some(founding) = founding {
            begin(inner, founding).await?;
        }
        migration::check_cluster(inner, waits).await?;
        registration::register(inner, waits).await
    };
    let mut failure = inner.failure.subscribe();
    let incarnation = tokio::select! {
        registered = registering => registered?,
        Ok(reason) = failure.wait_for(Option::is_some) => return Err(ClusterError::Failed(reason.clone().unwrap_or_default())),
    };
    migration::check_expected(inner).await.map_err(ClusterError::Failed)?;

    info!(name: "node_registered", "registered as incarnation {incarnation}");
    inner.me.send_replace(incarnation);
    inner.spawn(registration::stay_registered(inner.clone()));
    inner.spawn(replicas::follow(inner.clone()));
    inner.spawn(step_down::follow(inner.clone()));
    inner.spawn(audit::send_batches(inner.clone()));
    Ok(())
}

async fn begin(inner: &Inner, founding: Founding) -> Result<(), ClusterError> {
    let request = begin_request(inner, founding);
    loop {
        match decided(inner, &request, ASK_MAX).await {
            Ok(_) => break,
            // An earlier run of this node has created the cluster.
            Err(MetaError::Refused(_)) => break,
            Err(error) => info!("waiting for the cluster to be initialized: {error}"),
        }
    }
    Ok(identity::founded(&inner.settings.dir)?)
}

fn begin_request(inner: &Inner, founding: Founding) -> MetaRequest {
    let (settings, identity) = (&inner.settings, &inner.identity);
    let others = founding.invited.into_iter().map(|(node, peer)| NewNode { node, peer });
    MetaRequest::Begin {
        cluster: identity.record.cluster.clone(),
        shards: founding.shards.unwrap_or(settings.shards),
        wait_for: founding.wait_for.unwrap_or(settings.initial_nodes),
        secret: Secret(seed::fresh()),
        authority: Authority { certificate: identity.ca.clone(), key: founding.ca_key },
        nodes: [NewNode { node: inner.node, peer: inner.advertised.clone() }].into_iter().chain(others).collect(),
        service: settings.service.clone(),
    }
}
