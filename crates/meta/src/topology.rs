//! The nodes of the cluster, its feature level, and the placement of its shards.

mod absence;
mod balance;
mod drain;
mod feature_level;
mod introductions;
mod invitations;
mod moves;
mod placement;
mod register;
mod relays;
mod removal;
mod requests;
mod succession;
mod targets;
mod zones;

use std::collections::BTreeMap;
use std::fmt;

use super::lives::Lives;
use super::part::{MetaHead, Part, Records, Table};
use super::{MetaChange, NewCluster, ServiceSettings, UnixSeconds};
use crate::Incarnation;
use crate::wire::records::{NODES, PLACEMENTS};

pub use absence::{Absence, AbsenceTimers, DueAbsences};
pub use drain::StopWishes;
pub use feature_level::{FEATURE_LEVEL, FEATURE_LEVEL_MIN};
pub use introductions::Acquaintance;
pub use invitations::OpenInvitations;
pub use moves::{DiskBytes, Move, MovePlan, MoveReason, MoveRetries, MoveStage, NodeCapacity, Obstacle, PlannedMove};
pub use placement::{REPLICAS, REPLICAS_MAX, SHARD_REPLICAS};
pub use register::{NodeEntry, NodeState};
pub use relays::{NodeRelays, OfferedRelays};
pub use zones::{Location, ZONES_MIN, Zones};

/// The part of meta that describes the cluster. It knows nothing of accounts.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Topology {
    head: TopologyHead,
    nodes: BTreeMap<u32, NodeEntry>,
    placements: BTreeMap<u16, Placement>,
    /// The two service settings that the planner reads.
    replicas_setting: Option<usize>,
    repair_after_seconds: Option<u64>,
}

/// The topology's single values, which are stored in meta's head.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct TopologyHead {
    pub cluster: String,
    pub shards: u16,
    pub wait_for: u32,
    pub authority: Option<Authority>,
    /// 0 if it was never raised.
    pub feature_level: u32,
    pub last_node: u32,
    /// The nodes that should vote in the meta group, ascending; empty before the first node is registered.
    pub meta_voters: Vec<u32>,
    /// 0 if there was no backup.
    pub last_backup: UnixSeconds,
}

/// The cluster's CA, which signs the certificates of nodes. A holder of its key can impersonate any node.
#[derive(Clone, PartialEq, Eq)]
pub struct Authority {
    /// The CA certificate, in PEM.
    pub certificate: String,
    /// The CA's private key, in PEM.
    pub key: String,
}

/// The nodes on which a shard is placed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Placement {
    /// The ids of the nodes that should have a replica of the shard, ascending.
    pub target: Vec<u32>,
    /// The ids of the shard's Raft voters, in ascending order. The shard's leader reports them, and adds a new voter just
    /// before its promotion. Empty until the Raft group is created.
    pub voters: Vec<u32>,
    /// The node that must create the shard's Raft group; `None` once the group exists.
    pub maker: Option<u32>,
}

impl Placement {
    /// Whether `node` has a replica of the shard, or is to get one.
    pub fn has(&self, node: u32) -> bool {
        self.voters.contains(&node) || self.target.contains(&node)
    }
}

impl Topology {
    /// Whether the cluster has been created.
    pub fn has_begun(&self) -> bool {
        !self.head.cluster.is_empty()
    }

    /// The cluster's name, a DNS label. Certificates name node 3 as `node-3.<cluster>`.
    pub fn cluster(&self) -> &str {
        &self.head.cluster
    }

    /// How many shards there are.
    pub fn shards(&self) -> u16 {
        self.head.shards
    }

    /// The cluster's CA; `None` before the cluster is created.
    pub fn authority(&self) -> Option<&Authority> {
        self.head.authority.as_ref()
    }

    /// All nodes of the cluster, by id.
    pub fn nodes(&self) -> &BTreeMap<u32, NodeEntry> {
        &self.nodes
    }

    /// The highest node id ever assigned. Ids are never reused.
    pub fn last_node(&self) -> u32 {
        self.head.last_node
    }

    /// Whether an incarnation lives: it is registered, and has not ended.
    pub fn is_current(&self, incarnation: Incarnation) -> bool {
        let entry = self.nodes.get(&incarnation.node);
        incarnation.number != 0 && entry.is_some_and(|entry| entry.incarnation == incarnation.number && entry.lives)
    }

    /// The newest incarnation of each node, and whether it is alive. Homes use this view of meta.
    pub fn incarnations(&self) -> Lives {
        let newest = self.nodes.iter().map(|(node, entry)| Incarnation { node: *node, number: entry.incarnation });
        Lives::new(newest.map(|incarnation| (incarnation, self.is_current(incarnation))), self.head.last_node)
    }

    /// Whether `other` has the same nodes, meta voters and placements. Leaders of Raft groups need only these parts of meta.
    pub fn has_places_of(&self, other: &Topology) -> bool {
        (&self.nodes, &self.head.meta_voters, &self.placements) == (&other.nodes, &other.head.meta_voters, &other.placements)
    }

    /// When the last backup was made; `None` if there was none.
    pub fn last_backup(&self) -> Option<UnixSeconds> {
        Some(self.head.last_backup).filter(|seconds| seconds.0 != 0)
    }

    /// The placement of a shard; `None` until it is placed.
    pub fn placement(&self, shard: u16) -> Option<&Placement> {
        self.placements.get(&shard)
    }

    /// The placed shards.
    pub fn placements(&self) -> &BTreeMap<u16, Placement> {
        &self.placements
    }

    /// Ignores the changes of the other parts.
    pub(super) fn apply(&mut self, change: &MetaChange) {
        match change {
            MetaChange::Begin { cluster, shards, wait_for, authority } => {
                (self.head.cluster, self.head.shards, self.head.wait_for) = (cluster.clone(), *shards, *wait_for);
                self.head.authority = Some(authority.clone());
            }
            MetaChange::Node(node, entry) => {
                self.head.last_node = self.head.last_node.max(*node);
                self.nodes.insert(*node, entry.clone());
            }
            MetaChange::Forget(node) => {
                self.nodes.remove(node);
            }
            MetaChange::MetaVoters(voters) => self.head.meta_voters = voters.clone(),
            MetaChange::Place(shard, placement) => {
                self.placements.insert(*shard, placement.clone());
            }
            MetaChange::FeatureLevel(level) => self.head.feature_level = *level,
            MetaChange::BackedUp(time) => self.head.last_backup = *time,
            MetaChange::Service(changed) => self.read_settings(changed),
            _ => {}
        }
    }

    fn read_settings(&mut self, changed: &ServiceSettings) {
        if let Some(value) = changed.get(SHARD_REPLICAS) {
            self.replicas_setting = value.parse().ok();
        }
        if let Some(value) = changed.get(absence::REPAIR_AFTER_SECONDS) {
            self.repair_after_seconds = value.parse().ok();
        }
    }
}

impl Part for Topology {
    fn tables(&self) -> &'static [Table] {
        &[NODES, PLACEMENTS]
    }

    fn store(&self, out: &mut Records<'_>) {
        // The service settings store the two that the planner reads.
        let Topology { head, nodes, placements, replicas_setting: _, repair_after_seconds: _ } = self;
        out.head.topology.clone_from(head);

        for (node, entry) in nodes {
            out.put(&NODES, node.to_be_bytes(), &MetaChange::Node(*node, entry.clone()));
        }
        for (shard, placement) in placements {
            out.put(&PLACEMENTS, shard.to_be_bytes(), &MetaChange::Place(*shard, placement.clone()));
        }
    }

    fn load(&mut self, head: &MetaHead) {
        self.head.clone_from(&head.topology);
        self.read_settings(&head.service);
    }

    /// The new cluster has only the node `new.last_node`.
    fn restore(&mut self, new: &NewCluster) {
        let node = new.last_node;
        debug_assert!(node > self.head.last_node, "an id is never reused");
        let here = Placement { target: vec![node], voters: vec![node], maker: None };

        let head = TopologyHead {
            cluster: new.name.clone(),
            shards: self.head.shards,
            // Meta waits for only one node to register before it places the shards that the backup lacks.
            wait_for: 1,
            authority: Some(new.authority.clone()),
            feature_level: self.head.feature_level,
            last_node: node,
            meta_voters: vec![node],
            last_backup: new.backed_up,
        };
        *self = Topology {
            head,
            nodes: [(node, NodeEntry::invited(new.peer.clone()))].into(),
            placements: new.shards.iter().map(|shard| (*shard, here.clone())).collect(),
            replicas_setting: self.replicas_setting,
            repair_after_seconds: self.repair_after_seconds,
        };
    }
}

/// Does not print the key.
impl fmt::Debug for Authority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Authority")
    }
}
