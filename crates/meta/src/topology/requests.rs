//! Decides the requests with which nodes and groups report their state, and adds what follows from any change.

use std::collections::BTreeSet;

use super::{NodeEntry, Placement, Topology};
use crate::{EndReason, Incarnation, MetaChange, MetaRefusal, UnixSeconds};

impl Topology {
    pub(crate) fn end(&self, incarnation: Incarnation, why: EndReason) -> Vec<MetaChange> {
        let drained = why == EndReason::Drained;
        match self.nodes.get(&incarnation.node) {
            // Meta may have wrongly declared the node dead. Such a node still runs and can report a finished drain. So update
            // `drained` even if `lives` is already false.
            Some(entry) if entry.incarnation == incarnation.number && (entry.lives || entry.drained != drained) => {
                vec![MetaChange::Node(incarnation.node, NodeEntry { lives: false, drained, ..entry.clone() })]
            }
            _ => Vec::new(),
        }
    }

    pub(crate) fn drain(&self, node: u32) -> Result<Vec<MetaChange>, MetaRefusal> {
        let entry = self.nodes.get(&node).ok_or(MetaRefusal::NoSuchNode(node))?;
        if entry.draining {
            return Ok(Vec::new());
        }
        self.check_not_last(node)?;
        Ok(vec![MetaChange::Node(node, NodeEntry { draining: true, ..entry.clone() })])
    }

    /// Records that a shard's Raft group exists with these `voters`. Clears `maker`, which names the node that had to create the
    /// group. Ignores an empty `voters`, because the shard would be left without any node.
    pub(crate) fn made(&self, shard: u16, voters: &[u32]) -> Vec<MetaChange> {
        let voters: Vec<u32> = voters.iter().copied().collect::<BTreeSet<u32>>().into_iter().collect();
        let Some(placement) = self.placements.get(&shard).filter(|placement| !voters.is_empty() && placement.voters != voters)
        else {
            return Vec::new();
        };
        vec![MetaChange::Place(shard, Placement { voters, maker: None, ..placement.clone() })]
    }

    pub(super) fn check_not_last(&self, node: u32) -> Result<(), MetaRefusal> {
        let another = self.nodes.keys().any(|other| *other != node && self.may_lead(*other));
        if another { Ok(()) } else { Err(MetaRefusal::LastNode(node)) }
    }

    pub(crate) fn runs(&self, node: u32) -> bool {
        self.nodes.get(&node).is_some_and(NodeEntry::runs)
    }

    /// Appends the consequences of `changes`. It places new shards, chooses meta's voters, and ends removals.
    pub(crate) fn follow_up(&self, changes: &mut Vec<MetaChange>) {
        let mut after = self.clone();
        changes.iter().for_each(|change| after.apply(change));
        let follows = after.place_new_shards().into_iter().chain(after.choose_meta_voters());
        let follows: Vec<MetaChange> = follows.collect();
        follows.iter().for_each(|change| after.apply(change));
        changes.extend(follows);
        changes.extend(after.end_removals());
    }

    pub(crate) fn backed_up(&self, time: UnixSeconds) -> Vec<MetaChange> {
        let is_news = time != self.head.last_backup;
        Vec::from_iter(is_news.then_some(MetaChange::BackedUp(time)))
    }
}
