//! Feature levels. They limit what nodes write into logs and states, so that every node can read it.
//!
//! A program speaks a level if it reads everything that may be written at that level. Each node names its highest level when it
//! registers. An administrator raises the level of the cluster when all programs are new enough. The level never goes back,
//! because everything that was written stays in the logs.

use super::{Meta, MetaChange, MetaRefusal, NodeEntry};

/// The level of a cluster whose level was never raised.
pub const FEATURE_LEVEL_FIRST: u32 = 1;

/// The highest level that this program speaks. Version 0.1.0 was first released with level 1. A new kind of record, or a new
/// field of one, belongs to the next level after the last release. It is written only in clusters of that level.
pub const FEATURE_LEVEL: u32 = 7;

impl Meta {
    /// The level of the cluster, which all nodes speak. Nodes write only records of this level and of lower ones.
    pub fn feature_level(&self) -> u32 {
        self.feature_level.max(FEATURE_LEVEL_FIRST)
    }

    /// The level to which an upgrade should raise the cluster: the highest that all nodes speak, if that is above the present
    /// one. Otherwise it is the highest that any node speaks, so that the refusal names the nodes whose programs are too old.
    pub fn feature_level_to_ask_for(&self) -> u32 {
        let spoken = || self.came().map(|(_, entry)| entry.speaks());
        let all = spoken().min().unwrap_or_default();
        let any = spoken().max().unwrap_or_default();
        if all > self.feature_level() { all } else { any.max(self.feature_level()) }
    }

    /// Whether the programs of all nodes speak a level, although the cluster may not have it yet.
    pub fn all_speak(&self, level: u32) -> bool {
        self.came().all(|(_, entry)| entry.speaks() >= level)
    }

    pub(super) fn raise_feature_level(&self, to: u32) -> Result<Vec<MetaChange>, MetaRefusal> {
        let is = self.feature_level();
        if to < is {
            return Err(MetaRefusal::Level { is });
        }
        if to == is {
            return Ok(Vec::new());
        }
        let behind = self.came().filter(|(_, entry)| entry.speaks() < to);
        let nodes: Vec<u32> = behind.map(|(node, _)| *node).collect();
        if nodes.is_empty() { Ok(vec![MetaChange::FeatureLevel(to)]) } else { Err(MetaRefusal::Behind { nodes, level: to }) }
    }

    /// Refuses a node whose program cannot read everything that this cluster may have written.
    pub(super) fn check_feature_level(&self, node: u32, speaks: u32) -> Result<(), MetaRefusal> {
        let level = self.feature_level();
        if speaks >= level { Ok(()) } else { Err(MetaRefusal::Behind { nodes: vec![node], level }) }
    }

    /// The nodes that have ever registered, whether they run or not. Nodes that are only invited are checked when they come.
    fn came(&self) -> impl Iterator<Item = (&u32, &NodeEntry)> {
        self.nodes.iter().filter(|(_, entry)| entry.incarnation != 0)
    }
}

impl NodeEntry {
    /// The highest feature level that its program speaks: the first if the node named none, and 0 if it has never registered.
    pub fn speaks(&self) -> u32 {
        if self.incarnation == 0 { 0 } else { self.feature_level.max(FEATURE_LEVEL_FIRST) }
    }
}
