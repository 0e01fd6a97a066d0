//! Decides when a node may stop: one node at a time, or all of them together.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::{MetaChange, MetaRefusal, NodeEntry, NodeState, Topology};

/// A node that wants to stop asks the meta leader for permission every second. The leader forgets a request that is not repeated
/// within this time.
const WISH_MAX: Duration = Duration::from_secs(5);

impl Topology {
    /// Decides whether `node` may start to drain. Normally only one node drains at a time. If all running nodes want to stop, the
    /// cluster is shutting down, so all may drain.
    ///
    /// `is_safe` says whether every Raft group keeps a majority without `node`. `leaving` lists the nodes that want to stop.
    pub(crate) fn drain_when_safe(&self, node: u32, is_safe: bool, leaving: &[u32]) -> Result<Vec<MetaChange>, MetaRefusal> {
        let entry = self.nodes.get(&node).ok_or(MetaRefusal::NoSuchNode(node))?;
        if entry.draining {
            return Ok(Vec::new());
        }
        let stays = |other: &u32| self.may_lead(*other) && *other != node && !leaving.contains(other);
        if self.nodes.keys().any(stays) {
            let away = self.away(node);
            if !is_safe || !away.is_empty() {
                return Err(MetaRefusal::Away { node, away });
            }
        }
        Ok(vec![MetaChange::Node(node, NodeEntry { draining: true, ..entry.clone() })])
    }

    /// Like `drain_when_safe`, without the exception for a cluster that shuts down.
    pub(crate) fn drain_if_others_serve(&self, node: u32) -> Result<Vec<MetaChange>, MetaRefusal> {
        let entry = self.nodes.get(&node).ok_or(MetaRefusal::NoSuchNode(node))?;
        if entry.draining {
            return Ok(Vec::new());
        }

        // The mark would keep the other nodes from replacing a dead node's replicas.
        if !self.may_lead(node) {
            return Err(MetaRefusal::NotServing(node));
        }
        self.check_not_last(node)?;
        self.drain_when_safe(node, true, &[])
    }

    /// The nodes other than `node` that are down or draining, and that no repair has replaced.
    pub fn away(&self, node: u32) -> Vec<u32> {
        let others = self.nodes.iter().filter(|(other, entry)| **other != node && entry.state != NodeState::Invited);
        let away = others.filter(|(_, entry)| !entry.lives || entry.draining).map(|(other, _)| *other);
        away.filter(|other| !self.is_replaced(*other)).collect()
    }
}

/// The nodes that wait for their turn to stop. Maps each node id to when it last asked, in the meta leader's monotonic time.
#[derive(Debug, Default)]
pub struct StopWishes(BTreeMap<u32, Duration>);

impl StopWishes {
    /// Records that a node wants to stop. Returns all nodes that currently want to.
    pub fn heard(&mut self, node: u32, now: Duration) -> Vec<u32> {
        self.0.insert(node, now);
        self.0.retain(|_, heard| now.saturating_sub(*heard) < WISH_MAX);
        self.0.keys().copied().collect()
    }

    /// Forgets a node's request to stop once it is granted. Otherwise a node that restarts at once would still count as wanting
    /// to stop.
    pub fn granted(&mut self, node: u32) {
        self.0.remove(&node);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{self, cluster_of, end};
    use crate::{Meta, MetaRequest};

    fn ask(meta: &mut Meta, node: u32, is_safe: bool, leaving: &[u32]) -> Result<(), MetaRefusal> {
        tests::ask(meta, MetaRequest::DrainWhenSafe { node, is_safe, leaving: leaving.to_vec() }).map(drop)
    }

    #[test]
    fn one_node_goes_at_a_time() {
        let mut meta = cluster_of(3);
        assert_eq!(ask(&mut meta, 1, false, &[1]), Err(MetaRefusal::Away { node: 1, away: vec![] }));
        assert_eq!(ask(&mut meta, 1, true, &[1]), Ok(()));
        assert_eq!(ask(&mut meta, 1, true, &[1]), Ok(()), "asked again");
        assert_eq!(ask(&mut meta, 2, true, &[1, 2]), Err(MetaRefusal::Away { node: 2, away: vec![1] }));
        assert_eq!(ask(&mut meta, 9, true, &[]), Err(MetaRefusal::NoSuchNode(9)));
    }

    #[test]
    fn nobody_goes_while_another_node_is_down() {
        let mut meta = cluster_of(3);
        tests::ask(&mut meta, end(3, 1)).unwrap();
        assert_eq!(ask(&mut meta, 1, true, &[1]), Err(MetaRefusal::Away { node: 1, away: vec![3] }));
    }

    #[test]
    fn if_all_want_to_go_all_may() {
        let mut meta = cluster_of(3);
        assert_eq!(ask(&mut meta, 1, true, &[1]), Ok(()));
        assert!(ask(&mut meta, 2, false, &[1, 2]).is_err());
        assert_eq!(ask(&mut meta, 3, false, &[1, 2, 3]), Ok(()));
        assert_eq!(ask(&mut meta, 2, false, &[1, 2, 3]), Ok(()));
        assert_eq!(ask(&mut cluster_of(1), 1, true, &[1]), Ok(()), "a node alone is all of its cluster");
    }

    #[test]
    fn a_checked_drain_takes_one_node_and_never_the_last() {
        let drain = |meta: &mut Meta, node| tests::ask(meta, MetaRequest::DrainIfOthersServe { node }).map(drop);
        assert_eq!(drain(&mut cluster_of(1), 1), Err(MetaRefusal::LastNode(1)));

        let mut meta = cluster_of(3);
        assert_eq!(drain(&mut meta, 2), Ok(()));
        assert_eq!(drain(&mut meta, 2), Ok(()), "a retry");
        for node in [1, 3, 1] {
            assert_eq!(drain(&mut meta, node), Err(MetaRefusal::Away { node, away: vec![2] }));
        }

        let mut meta = cluster_of(3);
        tests::ask(&mut meta, end(3, 1)).unwrap();
        assert_eq!(drain(&mut meta, 3), Err(MetaRefusal::NotServing(3)));
        assert_eq!(drain(&mut meta, 1), Err(MetaRefusal::Away { node: 1, away: vec![3] }));
    }

    #[test]
    fn a_wish_is_forgotten_when_it_is_not_repeated() {
        let mut wishes = StopWishes::default();
        assert_eq!(wishes.heard(1, Duration::from_secs(1)), [1]);
        assert_eq!(wishes.heard(2, Duration::from_secs(5)), [1, 2]);
        assert_eq!(wishes.heard(2, Duration::from_secs(6)), [2]);
        wishes.granted(2);
        assert_eq!(wishes.heard(3, Duration::from_secs(6)), [3]);
    }
}
