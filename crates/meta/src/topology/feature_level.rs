//! Feature levels. They limit the records that nodes write, so that every node can read all logs and states.
//!
//! A version *speaks* a level if it can read everything that may be written at that level. Each node reports its highest level
//! when it registers. An administrator raises the cluster's level once all nodes are upgraded. The level is never lowered,
//! because the records written at it stay in the logs.

use conclave_xmpp::Feature;

use crate::{MetaChange, MetaRefusal, NodeEntry, Topology};

/// The feature level of data from before there were levels, which records none.
const FEATURE_LEVEL_FIRST: u32 = 1;

/// The lowest feature level at which this version serves: that of the previous release. Older data is migrated to it first.
pub const FEATURE_LEVEL_MIN: u32 = 21;

/// The highest feature level that this version supports.
///
/// Assign each new record type or field to the first unreleased level. Write it only in clusters that have reached that level.
pub const FEATURE_LEVEL: u32 = 22;

impl Topology {
    /// The cluster's feature level. All nodes support it, and none writes a record that needs a higher level.
    pub fn feature_level(&self) -> u32 {
        self.head.feature_level.max(FEATURE_LEVEL_FIRST)
    }

    /// Whether the cluster's feature level has `feature`.
    pub fn has(&self, feature: Feature) -> bool {
        feature.exists_at(self.feature_level())
    }

    /// Fails unless the cluster's feature level has `feature`.
    pub fn check_level(&self, feature: Feature) -> Result<(), MetaRefusal> {
        if !self.has(feature) {
            return Err(MetaRefusal::LevelTooLow { is: self.feature_level(), needs: feature.level() });
        }
        Ok(())
    }

    /// The feature level that an upgrade should request. Normally this is the highest level that all nodes support.
    ///
    /// If the cluster is already there, returns the highest level of any single node. Meta refuses that level if some nodes lack
    /// it. The refusal names those nodes, so the operator knows what to upgrade.
    pub fn feature_level_to_ask_for(&self) -> u32 {
        let spoken = || self.came().map(|(_, entry)| entry.speaks());
        let all = spoken().min().unwrap_or_default();
        let any = spoken().max().unwrap_or_default();
        if all > self.feature_level() { all } else { any.max(self.feature_level()) }
    }

    /// The nodes whose last known program cannot read the log at [`FEATURE_LEVEL_MIN`]. They have missed the migration.
    pub fn outdated_nodes(&self) -> impl Iterator<Item = u32> {
        self.came().filter(|(_, entry)| entry.speaks() < FEATURE_LEVEL_MIN).map(|(node, _)| *node)
    }

    pub(crate) fn raise_feature_level(&self, to: u32) -> Result<Vec<MetaChange>, MetaRefusal> {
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

    /// Refuses a node whose highest feature level, `speaks`, is below the cluster's. That node could not read all records.
    pub(crate) fn check_feature_level(&self, node: u32, speaks: u32) -> Result<(), MetaRefusal> {
        let level = self.feature_level();
        if speaks >= level { Ok(()) } else { Err(MetaRefusal::Behind { nodes: vec![node], level }) }
    }

    /// The nodes that have ever registered, running or not. A node that is only invited is left out; its feature level is checked
    /// when it registers.
    fn came(&self) -> impl Iterator<Item = (&u32, &NodeEntry)> {
        self.nodes.iter().filter(|(_, entry)| entry.incarnation != 0)
    }
}

impl NodeEntry {
    /// The highest feature level that the node supports. It is 1 if the node reported none, and 0 if the node never registered.
    pub fn speaks(&self) -> u32 {
        if self.incarnation == 0 { 0 } else { self.feature_level.max(FEATURE_LEVEL_FIRST) }
    }
}
