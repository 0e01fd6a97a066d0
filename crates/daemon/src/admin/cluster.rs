//! The status of the cluster, and the trait through which a node changes its membership.

mod gray;
mod health;
mod logins;
mod moves;
mod objections;
mod replicas;
mod survival;
#[cfg(test)]
mod tests;
pub mod units;
mod view;
mod warnings;

use conclave_node::accounts::source_health::LoginProbe;
use conclave_node::sessions::gateway_state::GatewayStatus;
use std::num::NonZeroU32;

use conclave_node::shards::inventory::NodeInventory;
use conclave_node::telemetry::about::NodeEvent;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::admin::api::schema::Health;
pub use conclave_meta::survival::LAG_OF_EMPTY_MIN;
pub use gray::ScoreFigures;
pub use moves::{AwaitedMoves, MoveRow};
pub use replicas::NodeProgress;
pub use survival::Survival;
pub use warnings::{day, utc};

/// The operations on the cluster's membership. Any node can run them. Their error texts tell the operator what to do.
#[tonic::async_trait]
pub trait Membership: Send + Sync {
    /// The state of the cluster, as far as this node knows it.
    async fn status(&self) -> Result<ClusterStatus, String>;
    /// Makes a token with which one new node can join. `peer` is the `host:port` at which other nodes will reach the new one.
    async fn invite(&self, peer: String) -> Result<String, String>;
    /// Moves leadership and clients off a node. Returns when the decision is committed, not when the drain is complete.
    async fn drain(&self, node: u32) -> Result<(), String>;
    /// Raises the cluster's feature level to the highest that all nodes support. Fails if only some of the nodes support a level
    /// above the current one.
    async fn upgrade(&self) -> Result<Upgraded, String>;
}

/// The cluster's feature level before and after an upgrade.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct Upgraded {
    pub from: u32,
    /// The feature level after the upgrade. It equals `from` if no node supports a higher level.
    pub to: u32,
    /// What else has changed with the level, or needs the operator's attention.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
}

/// A cluster at one moment, as one node knows it.
#[derive(Clone, Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug, Default)]
pub struct ClusterStatus {
    /// The name of the cluster.
    pub cluster: String,
    /// The node that answers.
    pub told_by: u32,
    /// The node whose view this is, if a cut link hides a part of the cluster from the node that answers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub witness: Option<u32>,
    /// The cluster's feature level, which decides the record formats that nodes may write.
    pub feature_level: u32,
    /// `degraded`: fault tolerance is reduced, or a node has raised an alarm.
    #[schemars(with = "Health")]
    pub health: ClusterHealth,
    /// Why the cluster is not healthy.
    pub reasons: Vec<String>,
    /// What the cluster survives now.
    #[serde(default)]
    pub survives: Survival,
    /// The number of shards whose replicas are moving, or wait for a move.
    #[serde(default)]
    pub moves_pending: u32,
    /// Those moves, by shard. A shard can have several, which are then in order.
    #[serde(default)]
    pub moves: Vec<MoveRow>,
    /// The number of nodes that have yet to join a restored cluster. Only the restored node knows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub nodes_to_join: Option<NonZeroU32>,
    /// All nodes, by number.
    pub nodes: Vec<NodeRow>,
    /// Meta first, then the shards by number.
    pub groups: Vec<RaftGroupRow>,
    /// When the node answered, in Unix seconds, by its clock.
    #[serde(default)]
    pub time: u64,
    /// Problems that need attention but do not reduce fault tolerance yet.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// The nodes that can be stopped safely now, one at a time.
    #[serde(default)]
    pub may_stop: Vec<u32>,
    /// When the last backup was made, in Unix seconds. Null: meta has no record of a backup.
    #[serde(default)]
    pub last_backup: Option<u64>,
    /// Since when all archives and uploaded files of the running nodes have been verified, in Unix seconds. A new replica
    /// counts from its first scrub on. Null: some shard has no verified replica.
    #[serde(default)]
    pub last_verified: Option<u64>,
    /// The node that has the streams to the host, to components and to other servers. Null if the cluster has no gateway.
    #[serde(default)]
    #[schemars(with = "Option<u64>")]
    pub gateway: Option<u32>,
    /// The most recent failovers, oldest first.
    #[serde(default)]
    #[schemars(skip)]
    pub failovers: Vec<NodeEvent>,
}

#[derive(Clone, Copy, Serialize, Deserialize, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
#[serde(rename_all = "snake_case")]
pub enum ClusterHealth {
    #[default]
    Healthy,
    /// All rooms and accounts are served, but the cluster has lost redundancy, or a node has raised an alarm.
    Degraded,
    /// Some rooms or accounts are not served.
    Unavailable,
}

/// The state of a node.
#[derive(Clone, Copy, Serialize, Deserialize, PartialEq, Eq, Debug)]
#[serde(rename_all = "snake_case")]
pub enum NodeStands {
    /// The node was invited to the cluster, and has not joined yet.
    Invited,
    Serving,
    /// Meta lists the node as running, but it did not respond to the node that collected this status.
    Silent,
    /// The node is moving its leaderships and clients to other nodes, and accepts no new ones.
    Draining,
    /// The node leads no group and has no clients. Its replicas still vote until the node stops.
    Drained,
    /// The node is being removed from the cluster: its replicas move to other nodes.
    Leaving,
    /// Meta has marked the node as down, because the node has shut down, crashed or stopped responding.
    Down,
}

#[derive(Clone, Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct NodeRow {
    /// The node number.
    pub node: u32,
    /// `serving`, `invited`, `silent`, `draining`, `drained`, `leaving` or `down`.
    #[schemars(with = "String")]
    pub stands: NodeStands,
    /// The version of its program; empty if it never joined.
    pub version: String,
    /// The highest feature level that its program supports; 0 if it never joined.
    pub feature_level: u32,
    /// The number of its incarnation; 0 if it never joined.
    pub incarnation: u32,
    /// The address at which the others reach it, `host:port`.
    pub peer: String,
    /// Its setting `zone`. Null: it has none.
    #[serde(default)]
    pub zone: Option<String>,
    /// Its setting `machine`. Null: it has none.
    #[serde(default)]
    pub machine: Option<String>,
    /// Whether it is down, and its outage has been long enough for a repair.
    #[serde(default)]
    pub absent: bool,
    /// Whether it is being removed, but works like a member until its shards have moved.
    #[serde(default)]
    pub leaves_gradually: bool,
    /// Where it listens for clients.
    #[serde(default)]
    #[schemars(skip)]
    pub clients_at: Vec<String>,
    /// Where it listens for monitoring.
    #[serde(default)]
    #[schemars(skip)]
    pub http: Option<String>,
    /// Null: the node did not respond, or is starting.
    #[serde(default)]
    pub figures: Option<NodeFigures>,
    /// What its replicas have and lack. Null: the node does not run.
    #[serde(default)]
    #[schemars(skip)]
    pub inventory: Option<NodeInventory>,
}

/// What a node reports about itself.
#[derive(Clone, Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug, Default)]
#[schemars(title = "NodeFigures")]
pub struct NodeFigures {
    /// When the node started, in Unix milliseconds.
    pub began_ms: u64,
    /// When the node read its counters, in Unix milliseconds. They count from its start.
    #[serde(default)]
    pub counted_ms: u64,
    /// The number of stanzas that the node has received from its clients.
    #[serde(default)]
    pub stanzas: u64,
    /// The number of log entries that the homes on the node have committed.
    #[serde(default)]
    pub commits: u64,
    /// The sum of the latencies of these commits, in microseconds.
    #[serde(default)]
    pub commit_micros: u64,
    /// The number of sessions whose clients are connected to the node.
    pub sessions: u64,
    /// The number of rooms whose home is on this node.
    pub rooms: u64,
    /// The free bytes on the disk of the node's data directory.
    pub disk_free: Option<u64>,
    /// The size of the disk of the node's data directory, in bytes.
    pub disk_size: Option<u64>,
    /// The node raises the alarm `disk_full` when fewer bytes than this are free.
    #[serde(default)]
    pub disk_reserve: u64,
    /// The size in bytes above which the node evicts archived messages. Null unless copies have taken it beyond
    /// `archive_bytes_max`.
    #[serde(default)]
    pub archive_ceiling: Option<u64>,
    /// How many uploaded files the node has yet to fetch from the others.
    #[serde(default)]
    pub files_missing: u64,
    /// How many uploaded files of the node's shards no replica has.
    #[serde(default)]
    pub files_lost: u64,
    /// When the TLS certificate that the node shows to clients expires, in Unix seconds. Null: the node has no certificate.
    pub certificate_end: Option<u64>,
    /// How many seconds before that the status warns. Null without a certificate.
    #[serde(default)]
    pub certificate_warning: Option<u64>,
    /// The version of the executable on disk, or an empty string if unknown. Null if the executable has not been replaced since
    /// the node started.
    pub installed: Option<String>,
    /// The node's raised alarms, as a map from alarm name to message.
    #[serde(default)]
    pub alarms: std::collections::BTreeMap<String, String>,
    /// How many reports of spam the homes on the node have taken.
    #[serde(default, skip_serializing)]
    #[schemars(skip)]
    pub abuse_reports: u64,
    /// Whether the node has yet to adopt sessions of a node that has stopped or died.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(skip)]
    pub is_adopting: bool,
    /// Whether the node has neither federation, nor a host, nor components.
    #[serde(default, skip_serializing)]
    #[schemars(skip)]
    pub has_only_own_users: bool,
    /// A digest of each setting that decides who may log in. Empty if the node's version reports none.
    #[serde(default, skip_serializing)]
    #[schemars(skip)]
    pub login_settings: std::collections::BTreeMap<String, String>,
    /// Whether the node's directory and issuer let people log in. `None` if its version does not tell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub login_probe: Option<LoginProbe>,
    /// `None` unless the node is the gateway.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub gateway: Option<GatewayStatus>,
    /// `None` if the node has just started, or is alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub score: Option<ScoreFigures>,
}

impl NodeRow {
    pub fn gateway(&self) -> Option<&GatewayStatus> {
        self.figures.as_ref()?.gateway.as_ref()
    }

    /// Whether the node takes clients and homes.
    pub fn serves(&self) -> bool {
        self.view().serves()
    }

    /// Whether the node has joined the cluster, and will stay in it.
    pub fn is_member(&self) -> bool {
        self.view().is_member()
    }

    /// Whether the node is down or not responding.
    pub fn is_away(&self) -> bool {
        self.view().is_away()
    }
}

/// One Raft group: a shard, or meta.
#[derive(Clone, Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug, Default)]
pub struct RaftGroupRow {
    /// The number of the shard. Null: meta.
    #[schemars(with = "Option<u64>")]
    pub shard: Option<u16>,
    /// The node that is the leader.
    #[schemars(with = "Option<u64>")]
    pub leader: Option<u32>,
    /// The node that should lead it now. Leadership moves there when the cluster has been calm for a while. Null: any node may
    /// lead, as with meta.
    #[schemars(with = "Option<u64>")]
    pub preferred: Option<u32>,
    /// The nodes whose replicas vote.
    pub voters: Vec<u32>,
    /// The nodes whose replicas do not vote: they are catching up, or keep a copy for a sole voter.
    pub learners: Vec<u32>,
    /// The nodes that are to become voters. Meta's other learners stay learners for good.
    #[serde(default)]
    #[schemars(skip)]
    pub incoming: Vec<u32>,
    /// The index of the last committed entry. Null: the leader did not answer.
    pub committed: Option<u64>,
    /// Index of the last entry that the leader has applied. Null: the leader did not answer.
    pub applied: Option<u64>,
    /// How far other replicas lag behind the leader, as the leader knows it. Replicas that have everything are left out.
    pub behind: Vec<Behind>,
}

/// A replica that lags behind its leader.
#[derive(Clone, Copy, Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct Behind {
    /// The node of the replica.
    pub node: u32,
    /// The number of entries that the replica has not stored yet.
    #[schemars(with = "u32")]
    pub entries: u64,
}

impl RaftGroupRow {
    /// Whether `node` has a replica of the group, or is about to get one.
    pub fn has(&self, node: u32) -> bool {
        [&self.voters, &self.learners, &self.incoming].iter().any(|nodes| nodes.contains(&node))
    }

    /// Whether the group is getting another voter. The learners of a shard count, unless they stay beside a sole voter.
    pub fn is_moving(&self) -> bool {
        !self.incoming.is_empty() || self.shard.is_some() && self.voters.len() > 1 && !self.learners.is_empty()
    }

    /// Whether the group's leader answered the status request. Another node's report of a leader does not count, as it may be
    /// stale.
    pub fn is_led(&self) -> bool {
        self.leader.is_some() && self.applied.is_some()
    }
}

/// Formats a list of groups, such as `meta`, `shard 3`, or `meta and shards 0-2, 7`. `None` stands for meta.
pub(super) fn named(groups: &[Option<u16>]) -> String {
    let shards: Vec<u16> = groups.iter().copied().flatten().collect();
    let shards = match shards.len() {
        0 => None,
        1 => Some(format!("shard {}", ranges(&shards))),
        _ => Some(format!("shards {}", ranges(&shards))),
    };
    match (groups.contains(&None), shards) {
        (true, Some(shards)) => format!("meta and {shards}"),
        (true, None) => "meta".to_owned(),
        (false, shards) => shards.unwrap_or_default(),
    }
}

/// Formats sorted numbers as ranges, such as `0-2, 7`.
pub fn ranges(numbers: &[u16]) -> String {
    let runs = numbers.chunk_by(|one, next| u32::from(*one) + 1 == u32::from(*next));
    let run = |run: &[u16]| match run {
        [first, .., last] => format!("{first}-{last}"),
        [one] => one.to_string(),
        [] => String::new(),
    };
    runs.map(run).collect::<Vec<_>>().join(", ")
}
