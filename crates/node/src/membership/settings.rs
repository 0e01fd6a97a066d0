//! The settings of a node as a member of its cluster.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use conclave_config::{Addresses, Entering, Member, Settings, check_service_setting};
use conclave_meta::{Location, SITE_ONLY_ROOMS, ServiceSettings};

use super::{ClusterError, identity};

const NODE_SILENT_MS: &str = "node_silent_ms";

#[derive(Debug, Clone)]
pub struct ClusterSettings {
    /// The node's data directory. This module owns `identity/` and `raft/` in it.
    pub dir: PathBuf,
    /// The address on which to listen for other nodes. With `None`, the node uses the address stored in its data directory. If
    /// none is stored, it uses any free loopback port; that is enough for a single node.
    pub peer_listen: Option<SocketAddr>,
    /// The address (`host:port`) at which other nodes reach this one. With `None`, the node uses the address stored in its data
    /// directory, or its listening address.
    pub peer_advertise: Option<String>,
    /// The settings for forming or joining a cluster through seed nodes. With `None`, the node either creates a new cluster or
    /// joins with a token from `cluster invite`.
    pub entering: Option<Entering>,
    /// The number of shards. Used only when the cluster is created.
    pub shards: u16,
    /// How many nodes must register before the shards are placed. Used only when the cluster is created.
    pub initial_nodes: u32,
    /// The program's version, for display.
    pub version: String,
    /// The addresses at which clients connect, for display.
    pub clients: Vec<String>,
    /// The HTTP address for metrics and health checks, for display.
    pub http: Option<String>,
    pub location: Location,
    /// How many entries before its last checkpoint each group keeps in the log; `None` to keep them by their age.
    pub log_entries_kept: Option<u64>,
    /// This node's own values for the cluster-wide settings. A new cluster adopts them. An existing cluster ignores them, except
    /// that the XMPP domains must match the cluster's.
    pub service: ServiceSettings,
    /// Whether the value of `site_only_rooms` is the operator's, and not the default.
    pub chooses_site_only_rooms: bool,
    pub timing: ClusterTiming,
    /// Whether the replicas have archives and files. The node then gives up no copy until it has its `ReplicaGuard`.
    pub awaits_guard: bool,
}

#[derive(Debug, Clone, Copy)]
pub struct ClusterTiming {
    /// The heartbeat timeout. When it expires, the silent node counts as dead and its sessions are detached. The cluster-wide
    /// setting `node_silent_ms` overrides this value.
    pub silent_max: Duration,
    /// The delay between learning that a node's process has exited and declaring the node dead in meta. If the node restarts
    /// sooner, it ends its old incarnation itself.
    pub dead_max: Duration,
    /// The delay before a group's leader hands over to meta's preferred node. The preference must stay the same throughout. This
    /// avoids transfers right after a cluster change, when all nodes are busy.
    pub calm: Duration,
    /// How often a node rechecks a Raft group whose replicas or leader are not yet where meta wants them.
    pub look_again: Duration,
    /// The time limit for an invited node to join the cluster. When it expires, the leader of meta withdraws the invitation. A
    /// new leader restarts the timer.
    pub invitation_max: Duration,
    /// How long a node must be down before a new node with the same address may replace it. The delay allows for a restart.
    pub succeed_after: Duration,
    /// A shard's leader withdraws a move that has had setbacks for this long. A failover or one slow sync ends sooner.
    pub setbacks_max: Duration,
    pub raft: conclave_raft::Timing,
}

impl Default for ClusterTiming {
    fn default() -> ClusterTiming {
        ClusterTiming {
            silent_max: Duration::from_secs(5),
            dead_max: Duration::from_secs(1),
            calm: Duration::from_secs(1),
            look_again: Duration::from_millis(200),
            invitation_max: Duration::from_secs(60 * 60),
            succeed_after: Duration::from_secs(60),
            setbacks_max: Duration::from_secs(30),
            raft: conclave_raft::Timing::default(),
        }
    }
}

impl ClusterTiming {
    /// Overrides `silent_max` with the cluster-wide setting `node_silent_ms`, if that setting has a value.
    pub(super) fn by(self, service: &ServiceSettings) -> ClusterTiming {
        let said = service.get(NODE_SILENT_MS).and_then(|text| check_service_setting(NODE_SILENT_MS, text).ok()?.parse().ok());
        ClusterTiming { silent_max: said.map_or(self.silent_max, Duration::from_millis), ..self }
    }

    /// The interval between a node's heartbeats to meta. Five missed heartbeats add up to the timeout `silent_max`.
    pub(super) fn alive_interval(self) -> Duration {
        self.silent_max / 5
    }
}

impl ClusterSettings {
    /// Builds the cluster settings from the node's `settings` and the `addresses` on which it listens.
    pub fn of(settings: &Settings, addresses: &Addresses) -> ClusterSettings {
        let clients = addresses.c2s.iter().chain(&addresses.c2s_tls).map(ToString::to_string).collect();
        ClusterSettings {
            dir: settings.dir.clone(),
            peer_listen: settings.peer_listen,
            peer_advertise: settings.peer_advertise.clone(),
            entering: settings.entering.clone(),
            shards: settings.shards,
            initial_nodes: settings.initial_nodes,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            clients,
            http: addresses.http.first().map(ToString::to_string),
            location: Location { zone: settings.zone.clone(), machine: settings.machine.clone() },
            log_entries_kept: settings.given.contains("log_entries_kept").then_some(settings.limits.log_entries_kept),
            service: settings.of_the_service(),
            chooses_site_only_rooms: settings.given.contains(SITE_ONLY_ROOMS),
            timing: ClusterTiming { silent_max: Duration::from_millis(settings.node_silent_ms), ..ClusterTiming::default() },
            awaits_guard: true,
        }
    }
}

/// The node that the data directory belongs to; `None` if the directory is empty and may become a new node.
///
/// # Errors
/// The identity cannot be read, or the directory is empty and the settings forbid a new node.
pub fn member(settings: &Settings) -> Result<Option<Member>, ClusterError> {
    if let Some(identity::StoredIdentity { record, .. }) = identity::load(&settings.dir)? {
        return Ok(Some(Member { cluster: record.cluster, node: record.node, address: record.address }));
    }
    identity::check_free(&settings.dir)?;
    let has_seeds = settings.entering.as_ref().is_some_and(|entering| !entering.seeds.is_empty());
    let setting = match (&settings.cluster, settings.never_enters, has_seeds) {
        (_, true, true) => return Err(ClusterError::NeverEnters(settings.dir.clone())),
        (_, true, false) => "`enter` is \"never\"".to_owned(),
        (Some(cluster), false, false) => format!("`cluster` is {cluster:?}"),
        (_, false, _) => return Ok(None),
    };
    Err(ClusterError::Failed(format!(
        "{} is empty, and {setting}: is its disk mounted? To join a cluster as a new node, use `conclave cluster join`. To \
             create a new, empty cluster, remove that setting",
        settings.dir.display()
    )))
}
