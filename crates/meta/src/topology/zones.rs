//! Where nodes stand, and the rule of zones: a group keeps its majority when any one zone fails.

use std::collections::{BTreeMap, BTreeSet};

use crate::{MetaChange, MetaRefusal, NodeEntry, Topology};

/// With fewer zones, one of them has at least half of the voters of every group.
pub const ZONES_MIN: usize = 3;

/// What a node fails together with, by its own settings.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Location {
    /// The setting `zone`.
    pub zone: Option<String>,
    /// The setting `machine`. Placement ignores it, because a pod can change its machine at every restart.
    pub machine: Option<String>,
}

/// The zones by which replicas are placed. A node without one counts as alone in its zone.
#[derive(Clone, Debug, Default)]
pub struct Zones {
    /// Empty if there are too few zones for the rule.
    of: BTreeMap<u32, String>,
    is_partial: bool,
}

impl Zones {
    /// Whether only some members have a zone, as in the roll that introduces them. A move might then have to be undone.
    pub(super) fn is_partial(&self) -> bool {
        self.is_partial
    }

    /// Whether both nodes are in one zone.
    pub(crate) fn are_together(&self, one: u32, other: u32) -> bool {
        self.of.get(&one).is_some_and(|zone| self.of.get(&other) == Some(zone))
    }

    /// Whether `node` may vote beside the other `voters` in a group of `size`.
    pub(super) fn allows(&self, node: u32, voters: &BTreeSet<u32>, size: usize) -> bool {
        let neighbours = voters.iter().filter(|voter| **voter != node && self.are_together(node, **voter));
        let failures_survived = size.saturating_sub(1) / 2;
        neighbours.count() < failures_survived.max(1)
    }

    /// Whether a group with these voters obeys the rule.
    pub(super) fn allows_all(&self, voters: &BTreeSet<u32>) -> bool {
        voters.iter().all(|voter| self.allows(*voter, voters, voters.len()))
    }

    /// The first `size` of `candidates` that the rule allows in one group; `None` if there are not so many.
    pub(super) fn choose(&self, candidates: &[u32], size: usize) -> Option<BTreeSet<u32>> {
        let mut chosen = BTreeSet::new();
        for node in candidates {
            if chosen.len() < size && self.allows(*node, &chosen, size) {
                chosen.insert(*node);
            }
        }
        (chosen.len() == size).then_some(chosen)
    }
}

impl Topology {
    /// The zones of the nodes.
    pub fn zones(&self) -> Zones {
        let names: BTreeSet<&String> = self.members().filter_map(|(_, entry)| entry.location.zone.as_ref()).collect();
        let is_partial = !names.is_empty() && self.members().any(|(_, entry)| entry.location.zone.is_none());
        if names.len() < ZONES_MIN {
            return Zones { of: BTreeMap::new(), is_partial };
        }

        // A node that is being removed still votes, so its zone counts during the move.
        let of = self.nodes.iter().filter_map(|(node, entry)| Some((*node, entry.location.zone.clone()?)));
        Zones { of: of.collect(), is_partial }
    }

    pub(crate) fn locate(&self, node: u32, location: &Location) -> Result<Vec<MetaChange>, MetaRefusal> {
        let entry = self.nodes.get(&node).ok_or(MetaRefusal::NoSuchNode(node))?;
        if entry.location == *location {
            return Ok(Vec::new());
        }
        Ok(vec![MetaChange::Node(node, NodeEntry { location: location.clone(), ..entry.clone() })])
    }
}
