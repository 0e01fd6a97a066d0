//! The settings of a node as a member of its cluster.

mod directory;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use conclave_cluster::meta::ServiceSettings;

use crate::node::Addresses;
use crate::settings::{Entering, Settings, check_service_setting};

const NODE_SILENT_MS: &str = "node_silent_ms";

/// Everything that [`super::Cluster::start`] needs to know.
#[derive(Debug, Clone)]
pub struct ClusterSettings {
    /// The node's data directory. This module owns `identity/` and `raft/` in it.
    pub dir: PathBuf,
    /// The address on which to listen for other nodes. `None`: the one in the node's identity, or else a port on loopback that
    /// the system chooses, which is enough for a single node.
    pub peer_listen: Option<SocketAddr>,
    /// The address at which other nodes find this one, `host:port`. `None`: the one on which it listens.
    pub peer_advertise: Option<String>,
    /// How this node forms a cluster with others, or enters one. `None`: it was invited, or is to found one.
    pub entering: Option<Entering>,
    /// How many shards the cluster has. Counts only when the cluster is made.
    pub shards: u16,
    /// How many nodes must be registered before the shards are placed. Counts only when the cluster is made.
    pub initial_nodes: u32,
    /// The program's version, for people.
    pub version: String,
    /// The addresses at which clients connect, for people.
    pub clients: Vec<String>,
    /// The address of metrics and health, for people.
    pub http: Option<String>,
    /// How many entries before its last checkpoint each group keeps in the log.
    pub log_entries_kept: u64,
    /// The settings of the service, as this node has them. They count when the cluster is made. Later only the domains matter,
    /// which have to be those of the service.
    pub service: ServiceSettings,
    pub timing: ClusterTiming,
}

#[derive(Debug, Clone, Copy)]
pub struct ClusterTiming {
    /// A node that has given no sign of life for this long counts as dead, and its sessions are detached. The service's own
    /// setting overrides this.
    pub silent_max: Duration,
    /// A node whose process is proven to be gone counts as dead after this time. It may be restarting, and then it ends its old
    /// incarnation itself.
    pub dead_max: Duration,
    /// How long another node must have been the better leader before leadership moves. Right after a change all nodes are busy.
    pub calm: Duration,
    /// How often a leader looks whether its group needs a change.
    pub look_again: Duration,
    /// How long the leader of meta sees an invitation open before it withdraws it. A new leader counts from the beginning.
    pub invitation_max: Duration,
    /// How long a node must have been away before a new one with its address takes its place. It may be restarting.
    pub succeed_after: Duration,
    /// The times of Raft.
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
            raft: conclave_raft::Timing::default(),
        }
    }
}

impl ClusterTiming {
    /// These times, with those that the service sets.
    pub(super) fn by(self, service: &ServiceSettings) -> ClusterTiming {
        let said = service.get(NODE_SILENT_MS).and_then(|text| check_service_setting(NODE_SILENT_MS, text).ok()?.parse().ok());
        ClusterTiming { silent_max: said.map_or(self.silent_max, Duration::from_millis), ..self }
    }

    /// How often a node gives a sign of life. It has five chances before it counts as silent.
    pub(super) fn alive_interval(self) -> Duration {
        self.silent_max / 5
    }
}

impl ClusterSettings {
    /// Takes them from the node's settings; `addresses` are those on which it listens.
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
            log_entries_kept: settings.limits.log_entries_kept,
            service: settings.of_the_service(),
            timing: ClusterTiming { silent_max: Duration::from_millis(settings.node_silent_ms), ..ClusterTiming::default() },
        }
    }
}
