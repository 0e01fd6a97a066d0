//! Puts the parts of a node together: the cluster, then its shards, then its edges.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::edge::Bounce;
use conclave_config::{Need, Settings};
use conclave_meta::{Deletion, Incarnation, MetaRequest};
use conclave_node::accounts::AccountStore;
use conclave_node::edge::hub::Hub;
use conclave_node::edge::{envelopes, letters};
use conclave_node::listeners::forwarding::Forwarding;
use conclave_node::membership::moves;
use conclave_node::membership::{Cluster, ClusterError, ClusterSettings};
use conclave_node::sessions::homes::Homes;
use conclave_node::sessions::resumption::JournalWriter;
use conclave_node::sessions::resumption::standby::Standby;
use conclave_node::sessions::session::binding;
use conclave_node::sessions::session::table::SessionTable;
use conclave_node::sessions::transfers::Transfers;
use conclave_node::sessions::{edge_task, offline_copies};
use conclave_node::shards::backend::Asker;
use conclave_node::shards::delivery::replica_end::DeliveryService;
use conclave_node::shards::home_settings::NodeHomeSettings;
use conclave_node::shards::inventory::{Inventories, InventoryServer};
use conclave_node::shards::letters::Posted;
use conclave_node::shards::probes::{ProbeServer, Probes};
use conclave_node::shards::shard_task::{Cleared, Replicas};
use conclave_node::shards::{home_settings, shard_task};
use conclave_node::storage::archives::{self, Archives, ArchivesServer};
use conclave_node::storage::erasure::{Erasure, ErasureService};
use conclave_node::storage::files::{self, Files, FilesService};
use conclave_node::storage::scrub::Scrubber;
use conclave_node::storage::{checkpoints, new_history, restore, space};
use conclave_node::telemetry::metrics::Metrics;
use conclave_node::vital;
use conclave_streams::clients;
use conclave_xmpp::BareJid;
use tokio::sync::{mpsc, watch};
use tonic::service::Routes;
use tracing::debug;

use super::Addresses;
use crate::admin::node_states::StandingServer;
use crate::backend::Backend;
use crate::run::health;
use crate::run::health::Health;

pub(super) struct Parts {
    pub cluster: Cluster,
    pub accounts: Arc<AccountStore>,
    pub sessions: Arc<SessionTable>,
    pub hub: Arc<Hub>,
    pub replicas: Arc<Replicas>,
    pub archives: Archives,
    pub erasure: Arc<Erasure>,
    pub inventories: Inventories,
    pub transfers: Arc<Transfers>,
    pub probes: Probes,
    pub forwarding: Forwarding,
    pub metrics: Arc<Metrics>,
}

/// Starts the parts of a node in dependency order: the cluster, the shards, the edges.
pub(super) async fn start(
    settings: &Settings,
    addresses: &Addresses,
    metrics: Arc<Metrics>,
    health: &Health,
    backend: Option<Backend>,
    components: watch::Receiver<Vec<BareJid>>,
) -> Result<Parts, ClusterError> {
    let replicas = Arc::new(Replicas::default());
    // Queue the started replicas until their shard tasks can be spawned. The queue needs no bound, because a placement change
    // adds only a few replicas.
    let (started, mut replicas_started) = mpsc::unbounded_channel();
    let on_replica = move |shard, group, applied| drop(started.send((shard, group, applied)));
    let standing = health.standing.clone();
    space::make_room_to_start(&settings.dir);

    if restore::is_unfinished(&settings.dir) {
        return Err(ClusterError::Failed(format!(
            "`conclave backup restore` has not finished in {}; repeat it, or empty the directory to start without the backup",
            settings.dir.display()
        )));
    }
    if new_history::is_due(&settings.dir) {
        let command = format!("conclave cluster accept-loss --dir {}", settings.dir.display());
        return Err(ClusterError::Failed(format!("`{command}` has not finished; repeat it before you start the node")));
    }

    let dir = settings.dir.join(archives::DIR);
    let archives = Archives::start(dir.clone()).map_err(|cause| {
        let why = Need::Own(&settings.dir).explain(&dir, &cause);
        ClusterError::Failed(format!("cannot open the archives in {}: {why}", dir.display()))
    })?;
    let (bucket, files_service) = (files::bucket(settings).map_err(ClusterError::Failed)?, FilesService::default());
    let standby = Standby::new(settings.elect_on_death);
    let probes = Probes::new(&settings.dir, metrics.alarms.clone(), replicas.clone());
    let forwarding = Forwarding::default();
    let erasure_service = ErasureService::default();
    let scrubber = Scrubber::new(&settings.dir, archives.clone(), files_service.clone());
    let inventories = Inventories {
        replicas: replicas.clone(),
        archives: archives.clone(),
        files: files_service.clone(),
        scrubber: scrubber.clone(),
    };
    let services = Routes::new(DeliveryService::new(replicas.clone(), metrics.clone()))
        .add_service(standby.service())
        .add_service(forwarding.service())
        .add_service(files_service.server())
        .add_service(erasure_service.server())
        .add_service(InventoryServer::new(inventories.clone()))
        .add_service(ProbeServer::new(probes.clone()))
        .add_service(StandingServer::new(standing.clone()))
        .add_service(ArchivesServer::new(archives.clone()));
    let mut cluster_settings = ClusterSettings::of(settings, addresses);
    cluster_settings.timing.raft.elect_on_death = settings.elect_on_death;
    if !settings.elect_on_death {
        // Without `elect_on_death`, only missing heartbeats mark a node as dead; a refused connection does not.
        cluster_settings.timing.dead_max = Duration::MAX;
    }
    let waits = |why| health.waits(why);
    let cluster = Cluster::start_telling(cluster_settings, services, Box::new(on_replica), &waits).await?;
    inventories.clone().guard(&cluster);
    let files = Files::start(settings, bucket, &cluster, &metrics, archives.refill.clone()).map_err(ClusterError::Failed)?;
    files_service.open(&files);
    register_missing_bytes(&metrics, archives.clone(), &files);
    space::watch(settings, &cluster, &archives, &metrics);
    checkpoints::watch(cluster.raft().clone(), replicas.unsaved.clone(), &metrics);
    standing.open(cluster.raft());
    vital::spawn(
        "the probes of the other nodes",
        probes.clone().run(cluster.clone(), metrics.commit_seconds.clone(), archives.clone()),
    );
    probes.compared().await;
    let erasure =
        Erasure::start(settings, &cluster, (archives.clone(), files.clone()), metrics.alarms.clone(), probes.clock_gaps());
    erasure_service.open(&erasure);
    cluster.watch_seeds(metrics.alarms.clone()).await;
    let sessions = Arc::new(clients::session_table(&settings.limits, cluster.me().borrow().node, metrics.clone()));
    let accounts = Arc::new(AccountStore::new(cluster.clone(), settings.domain.clone(), settings.password_iterations));
    let (bounces, bounced) = mpsc::channel(BOUNCES_MAX);
    let (cleared, deleted_accounts) = mpsc::channel(CLEARED_MAX);
    vital::spawn("the cleanup of deleted accounts", forget_deleted_accounts(cluster.clone(), deleted_accounts));
    let (letters, letters_sent) = mpsc::channel(LETTERS_MAX);
    let (copies, copies_sent) = mpsc::channel(LETTERS_MAX);
    let (envelopes, dispatched) = mpsc::unbounded_channel();
    let number = cluster.me().borrow().node;
    let terms =
        home_settings::follow(settings, number, accounts.secret("occupant ids"), cluster.meta(), probes.clock_gaps(), components);
    let shard_shared = shard_task::ShardContext {
        bounces: bounces.clone(),
        letters: letters.clone(),
        offline_copies: copies,
        envelopes,
        cleared,
        replicas: replicas.clone(),
        raft: cluster.raft().clone(),
        me: cluster.me(),
        cluster: cluster.clone(),
        meta: cluster.meta(),
        lives: conclave_node::membership::watches::lives(cluster.meta()),
        terms: terms.clone(),
        ring_bytes: settings.limits.resume_buffer_bytes,
        counts: probes.start_counting(cluster.clone()),
        metrics: metrics.clone(),
        archives: archives.clone(),
        files: files.clone(),
        erasure: erasure.clone(),
        probes: probes.clone(),
        asker: backend.map(|backend| Arc::new(backend) as Arc<dyn Asker>),
    };
    vital::spawn("the archive repair task", archives.clone().fetch_missing(cluster.clone(), metrics.alarms.clone()));
    vital::spawn("the deletion of moved archives", archives.clone().delete_leftovers(cluster.clone(), scrubber.clone()));
    vital::spawn("the weekly scrub", scrubber.scrub_weekly(files.clone()));
    vital::spawn("the moves of replicas", moves::supervise(cluster.clone(), inventories.clone(), metrics.clone()));
    vital::spawn("the replica starter", async move {
        while let Some((shard, group, applied)) = replicas_started.recv().await {
            shard_task::start(shard_shared.clone(), shard, group, applied);
        }
    });
    let hub = edges(
        settings,
        terms,
        &cluster,
        (sessions.clone(), standby),
        replicas.clone(),
        metrics.clone(),
        (letters, bounces, bounced),
    );
    vital::spawn("the delivery from rooms to accounts", letters::deliver(Arc::downgrade(&hub), letters_sent));
    vital::spawn("the delivery to absent members", offline_copies::deliver(Arc::downgrade(&hub), copies_sent));
    vital::spawn("the delivery between accounts", envelopes::carry(Arc::downgrade(&hub), replicas.clone(), dispatched));
    health::count(&metrics, &cluster, &replicas);
    let scrubber = inventories.scrubber.clone();
    let help = "Start of the oldest among the last scrubs of this node's replicas, in seconds since the Unix epoch; 0 if one has had none";
    metrics.register_seconds("verified_timestamp", help, move || Some(scrubber.verified_at_ms().unwrap_or(0) / 1000));
    let transfers = Transfers::start(files, hub.clone());
    Ok(Parts {
        cluster,
        accounts,
        sessions,
        hub,
        replicas,
        archives,
        erasure,
        inventories,
        transfers,
        probes,
        forwarding,
        metrics,
    })
}

fn register_missing_bytes(metrics: &Metrics, archives: Archives, files: &Arc<Files>) {
    let files = Arc::downgrade(files);
    let help = "Size of the archives and uploaded files that this node has yet to fetch from the others";
    metrics.register_bytes("missing", help, move || Some(archives.missing_bytes() + files.upgrade()?.missing_bytes()));
}

/// The capacity of the queue of letters from rooms to accounts. Rate limits bound how fast the queue fills.
const LETTERS_MAX: usize = 1024;

/// The capacity of the queue of `Cleared` reports. A home sends one when it has removed a deleted account's data. If the queue is
/// full, the home retries. It holds the 64 open reports of each of 256 homes.
const CLEARED_MAX: usize = 16 * 1024;

/// Reports to meta when a shard has removed the data of a deleted account.
async fn forget_deleted_accounts(cluster: Cluster, mut cleared: mpsc::Receiver<Cleared>) {
    let mut all = Vec::new();
    while cleared.recv_many(&mut all, CLEARED_MAX).await > 0 {
        let mut shards: BTreeMap<(BareJid, u64), BTreeSet<u16>> = BTreeMap::new();
        for (account, number, shard) in all.drain(..) {
            shards.entry((account, number)).or_default().insert(shard);
        }
        for ((account, number), mut shards) in shards {
            // A home may have repeated a report while the first one was queued.
            let meta = cluster.meta().borrow().clone();
            shards.retain(|shard| meta.deleted_accounts().awaits(&account, number, *shard));
            if shards.is_empty() {
                continue;
            }

            let cleared = Deletion { number, shards: shards.into_iter().collect(), keeps_files: false };
            if let Err(error) = cluster.ask(MetaRequest::Cleared { account, cleared }).await {
                debug!("cannot report the cleanup of a deleted account to meta: {error}; will retry");
            }
        }
    }
}

/// The capacity of the queue of bounced stanzas; further bounces are dropped. A stanza bounces if its recipient reads too slowly
/// or the recipient's node has failed.
const BOUNCES_MAX: usize = 1024;

fn edges(
    settings: &Settings,
    terms: watch::Receiver<NodeHomeSettings>,
    cluster: &Cluster,
    (sessions, standby): (Arc<SessionTable>, Standby),
    replicas: Arc<Replicas>,
    metrics: Arc<Metrics>,
    (letters, bounces, bounced): (mpsc::Sender<Posted>, mpsc::Sender<Bounce>, mpsc::Receiver<Bounce>),
) -> Arc<Hub> {
    let shards = cluster.meta().borrow().topology().shards();
    let missed = watch::Sender::new(BTreeSet::new());
    let shared = edge_task::EdgeContext {
        sessions,
        journal: JournalWriter::new(shards),
        replicas,
        raft: cluster.raft().clone(),
        me: cluster.me(),
        meta: cluster.meta(),
        low_scored: cluster.low_scored(),
        score_verdicts: cluster.score_verdicts(),
        homes: Arc::new(Homes::new(shards)),
        missed: missed.clone(),
        bounces,
        letters,
        metrics,
    };
    let hub = Hub::start(settings.domain.clone(), settings.service_domain.clone(), terms, (shards, standby), shared, bounced);
    vital::spawn("the incarnation watcher", live_on(cluster.me(), hub.clone()));
    vital::spawn("the session rebinding task", bind_what_was_missed(missed, hub.clone()));
    hub
}

/// Rebinds sessions after this node has lost frames from the shard of their account. A lost frame may have reported that a newer
/// session took the full JID. `missed` lists the affected shards.
async fn bind_what_was_missed(missed: watch::Sender<BTreeSet<u16>>, hub: Arc<Hub>) {
    let mut news = missed.subscribe();
    while news.changed().await.is_ok() {
        let mut shards = BTreeSet::new();
        missed.send_if_modified(|missed| {
            shards = std::mem::take(missed);
            false
        });
        shards.into_iter().for_each(|shard| binding::rebind_of(&hub, shard));
    }
}

/// Rebinds all sessions whenever this node gets a new incarnation. That happens after the cluster wrongly declared it dead.
async fn live_on(mut me: watch::Receiver<Incarnation>, hub: Arc<Hub>) {
    while me.changed().await.is_ok() {
        binding::rebind_all(&hub);
    }
}
