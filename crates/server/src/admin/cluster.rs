//! The requests of an administrator to the whole cluster, and the trait of a node that answers them.

mod health;
#[cfg(test)]
mod tests;
mod warnings;

use std::pin::Pin;

use conclave_node::about::Event;
use serde::{Deserialize, Serialize};

pub use warnings::{day, utc};

/// An answer that comes later. An error says why there is none, and what to do about it.
pub type Later<'a, T> = Pin<Box<dyn Future<Output = Result<T, String>> + Send + 'a>>;

/// A node as a member of its cluster. Any node can answer requests to the cluster.
pub trait Membership: Send + Sync {
    /// The state of the cluster, as far as this node knows it.
    fn status(&self) -> Later<'_, ClusterStatus>;
    /// Makes a token with which one new node can join. The others will reach that node at `peer`, `host:port`.
    fn invite(&self, peer: String) -> Later<'_, String>;
    /// Makes a node hand over everything and take nothing new. Returns when the cluster has decided that, not when it is carried
    /// out.
    fn drain(&self, node: u32) -> Later<'_, ()>;
    /// Removes a node for ever. Its number is never used again.
    fn remove(&self, node: u32) -> Later<'_, ()>;
    /// Raises the feature level to the highest that all nodes speak. Refused if only some of the nodes speak a higher level than
    /// the cluster's.
    fn upgrade(&self) -> Later<'_, Upgraded>;
}

/// The result of an upgrade.
#[derive(Clone, Copy, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct Upgraded {
    /// The old feature level.
    pub from: u32,
    /// The new feature level. It is the old one if no node speaks more.
    pub to: u32,
}

/// A cluster at one moment, as one node knows it.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct ClusterStatus {
    /// The name of the cluster.
    pub cluster: String,
    /// The node that answers.
    pub told_by: u32,
    /// The level of the records that nodes may write into logs and states, so that every node can read them.
    pub feature_level: u32,
    pub health: Health,
    /// Why the cluster is not healthy, in sentences for people.
    pub reasons: Vec<String>,
    /// All nodes, by number.
    pub nodes: Vec<NodeLine>,
    /// Meta first, then the shards by number.
    pub groups: Vec<GroupLine>,
    /// When the node answered, in seconds since 1970, by its clock.
    #[serde(default)]
    pub time: u64,
    /// What somebody should see to although the cluster is as safe as it should be, in sentences for people.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// The nodes of which any one can be stopped now without harm.
    #[serde(default)]
    pub may_stop: Vec<u32>,
    /// When the last backup was made, in seconds since 1970. Null: there was none, or nobody has told the cluster.
    #[serde(default)]
    pub last_backup: Option<u64>,
    /// The last times that homes died or fell silent, the oldest first.
    #[serde(default)]
    pub failovers: Vec<Event>,
}

/// The health of a cluster, in a word.
#[derive(Clone, Copy, Serialize, Deserialize, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[serde(rename_all = "snake_case")]
pub enum Health {
    /// Nothing is missing.
    Healthy,
    /// Everything is served, but the cluster would survive fewer failures than it should, or a node has raised an alarm.
    Degraded,
    /// Some rooms or accounts are not served.
    Unavailable,
}

/// The state of a node.
#[derive(Clone, Copy, Serialize, Deserialize, PartialEq, Eq, Debug)]
#[serde(rename_all = "snake_case")]
pub enum NodeStands {
    /// It was invited, and has not joined yet.
    Invited,
    /// It serves.
    Serving,
    /// It counts as living, but does not answer the node that was asked.
    Silent,
    /// It hands over what it has, and takes nothing new.
    Draining,
    /// It has handed over everything and has no clients; its replicas count until it ends.
    Drained,
    /// It is being removed: its replicas move to other nodes.
    Leaving,
    /// It has ended, or gives no sign of life.
    Down,
}

/// One node.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct NodeLine {
    /// The number of the node.
    pub node: u32,
    pub stands: NodeStands,
    /// The version of its program; empty if it never joined.
    pub version: String,
    /// The highest feature level that its program speaks; 0 if it never joined.
    pub feature_level: u32,
    /// The number of its incarnation; 0 if it never joined.
    pub incarnation: u32,
    /// The address at which the others reach it, `host:port`.
    pub peer: String,
    /// Where it listens for clients.
    #[serde(default)]
    pub clients_at: Vec<String>,
    /// Where it listens for monitoring.
    #[serde(default)]
    pub http: Option<String>,
    /// What it says of itself. Null: it does not answer, or its version does not tell.
    #[serde(default)]
    pub figures: Option<NodeFigures>,
}

/// A node, as it sees itself.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct NodeFigures {
    /// Since when it lives, in milliseconds since 1970.
    pub began_ms: u64,
    /// The sessions of clients that are connected to it.
    pub sessions: u64,
    /// The rooms whose home it is.
    pub rooms: u64,
    /// Bytes that it can still write to the disk of its data directory.
    pub disk_free: Option<u64>,
    /// The size of that disk in bytes.
    pub disk_size: Option<u64>,
    /// The free bytes below which it raises the alarm `disk_full`; 0 if its version keeps no reserve.
    #[serde(default)]
    pub disk_reserve: u64,
    /// When the certificate ends that clients get now, in seconds since 1970. Null: it has none.
    pub certificate_end: Option<u64>,
    /// The version that was installed while the old program went on, or empty if nobody can tell. Null: the program that runs is
    /// the one that is installed.
    pub installed: Option<String>,
    /// Its raised alarms: the text for people, by the name for machines.
    #[serde(default)]
    pub alarms: std::collections::BTreeMap<String, String>,
}

impl NodeLine {
    /// Whether it does not answer, as far as is known.
    pub fn is_away(&self) -> bool {
        matches!(self.stands, NodeStands::Down | NodeStands::Silent)
    }

    #[cfg(test)]
    pub(crate) fn for_tests(node: u32, stands: NodeStands) -> NodeLine {
        NodeLine {
            node,
            stands,
            version: "0.1.0".to_owned(),
            feature_level: 1,
            incarnation: 1,
            peer: format!("10.0.0.{node}:7400"),
            clients_at: vec![format!("10.0.0.{node}:5222")],
            http: None,
            figures: None,
        }
    }
}

#[cfg(test)]
impl ClusterStatus {
    /// Nodes from 1 on, which all vote in meta and in one shard. The first node leads both.
    pub(crate) fn for_tests(stands: &[NodeStands]) -> ClusterStatus {
        let nodes: Vec<NodeLine> = (1..).zip(stands).map(|(node, stands)| NodeLine::for_tests(node, *stands)).collect();
        let group = |shard| GroupLine {
            shard,
            leader: Some(1),
            preferred: None,
            voters: nodes.iter().map(|line| line.node).collect(),
            learners: Vec::new(),
            committed: Some(9),
            applied: Some(9),
            behind: Vec::new(),
        };
        let groups = vec![group(None), group(Some(0))];
        ClusterStatus::new("c".to_owned(), 1, 1, nodes, groups)
    }
}

/// One group of replicas: a shard, or meta.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct GroupLine {
    /// The number of the shard. Null: meta.
    pub shard: Option<u16>,
    /// The node that leads it.
    pub leader: Option<u32>,
    /// The node that should lead it now. Leadership moves there when the cluster has been calm for a while. Null: any node may
    /// lead, as with meta.
    pub preferred: Option<u32>,
    /// The nodes whose replicas vote.
    pub voters: Vec<u32>,
    /// The nodes whose replicas are catching up.
    pub learners: Vec<u32>,
    /// Index of the last entry on a majority, as far as it is known. Null: the leader did not answer.
    pub committed: Option<u64>,
    /// Index of the last entry that the leader has applied. Null: the leader did not answer.
    pub applied: Option<u64>,
    /// How far other replicas lag behind the leader, as the leader knows it. Replicas that have everything are left out.
    pub behind: Vec<Behind>,
}

/// A replica that lags behind its leader.
#[derive(Clone, Copy, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct Behind {
    /// The node of the replica.
    pub node: u32,
    /// Entries that it does not have on its disk.
    pub entries: u64,
}

impl GroupLine {
    /// Whether its leader has answered. Other nodes may only have heard of one.
    pub fn is_led(&self) -> bool {
        self.leader.is_some() && self.applied.is_some()
    }
}

/// `meta`, `shard 3`, `meta and the shards 0-2, 7`; ranges are compact.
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

/// `0-2, 7` of sorted numbers.
pub fn ranges(numbers: &[u16]) -> String {
    let runs = numbers.chunk_by(|one, next| u32::from(*one) + 1 == u32::from(*next));
    let run = |run: &[u16]| match run {
        [first, .., last] => format!("{first}-{last}"),
        [one] => one.to_string(),
        [] => String::new(),
    };
    runs.map(run).collect::<Vec<_>>().join(", ")
}
