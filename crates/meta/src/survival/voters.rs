//! Which voters count towards a majority.

use super::{ClusterView, GroupView, NodePhase, Votes};
use crate::wholeness::{BEHIND_MAX, Wholeness};

/// The state of a voter's node and replica, from worst to best. Disks and links are judged for a set of voters together.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Voter {
    Removed,
    Down,
    Silent,
    CatchingUp,
    /// It votes, but is a moment behind, or its node takes no homes.
    Voting,
    /// Its replica is whole, and its node takes homes.
    Ready,
}

/// What a group needs a voter for.
#[derive(Clone, Copy)]
pub(super) enum Need {
    Stop,
    Failure,
    Restart,
    RemovalNow,
    RemovalLater,
}

impl Voter {
    fn counts_for(self, need: Need) -> bool {
        let worst = match need {
            // The stopped node may lose its disk, and the others take its homes.
            Need::Stop => Voter::Ready,
            // Under load, a sound replica is often a moment behind.
            Need::Failure => Voter::Voting,
            // A restart keeps the node's data. In a removal, the group's leader waits for whole replicas itself.
            Need::Restart | Need::RemovalNow => Voter::CatchingUp,
            // Within seconds, a silent node answers again or is declared down.
            Need::RemovalLater => Voter::Silent,
        };
        self >= worst
    }
}

/// Why a group could not rely on a voter after a further failure.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Flaw {
    /// Meta no longer has its node.
    Removed,
    /// Its node is down.
    Down,
    /// Its node's disk stalls.
    StalledDisk,
    /// Its node is the worse end of a bad link to another voter.
    BadLink,
    /// Its node does not respond.
    Silent,
    /// Its replica is far behind, or lacks archived messages or files.
    CatchingUp,
}

impl ClusterView {
    /// The voters of `group` that would carry it through a further failure.
    pub fn votes(&self, group: &GroupView) -> Votes {
        let sound = group.voters.iter().copied().filter(|voter| group.is_led && self.flaw(group, *voter).is_none());
        Votes { voters: group.voters.len(), sound: sound.collect() }
    }

    /// Why `voter` is not among the [`votes`](Self::votes) of a group with a leader.
    pub fn flaw(&self, group: &GroupView, voter: u32) -> Option<Flaw> {
        match self.classify(group, voter) {
            Voter::Removed => Some(Flaw::Removed),
            Voter::Down => Some(Flaw::Down),
            _ if self.is_disk_stalled(voter) => Some(Flaw::StalledDisk),
            _ if self.is_worse_end(voter, &group.voters) => Some(Flaw::BadLink),
            state if state.counts_for(Need::Failure) => None,
            Voter::Silent => Some(Flaw::Silent),
            _ => Some(Flaw::CatchingUp),
        }
    }

    /// The voters of `group`, other than `node`, that count for `need`.
    pub(super) fn voters_without(&self, group: &GroupView, node: u32, need: Need) -> Vec<u32> {
        group.voters.iter().copied().filter(|voter| *voter != node && self.classify(group, *voter).counts_for(need)).collect()
    }

    /// How many of `voters` would store an entry, under the best leader among them.
    pub(super) fn working_together(&self, voters: &[u32]) -> usize {
        let with_disk = || voters.iter().copied().filter(|voter| !self.is_disk_stalled(*voter));
        let reached_by = |leader| with_disk().filter(|voter| !self.is_link_bad(leader, *voter)).count();
        with_disk().map(reached_by).max().unwrap_or(0)
    }

    fn classify(&self, group: &GroupView, voter: u32) -> Voter {
        debug_assert!(group.voters.contains(&voter));
        let Some(node) = self.nodes.get(&voter) else { return Voter::Removed };

        match (node.phase, group.replicas.get(&voter)) {
            (NodePhase::Down, _) => Voter::Down,
            (NodePhase::Silent, _) => Voter::Silent,
            (_, Some(Wholeness::Whole)) if node.serves() => Voter::Ready,
            (_, Some(Wholeness::Whole | Wholeness::Unstored(..=BEHIND_MAX) | Wholeness::Unapplied(..=BEHIND_MAX))) => {
                Voter::Voting
            }
            _ => Voter::CatchingUp,
        }
    }

    fn is_disk_stalled(&self, node: u32) -> bool {
        self.node_is(node, |view| view.is_disk_stalled)
    }

    /// Whether `node` is the worse end of a bad link between two of `voters`. Without all such nodes, the rest reach each other.
    fn is_worse_end(&self, node: u32, voters: &[u32]) -> bool {
        let rank = |node: u32| (self.nodes.get(&node).and_then(|view| view.score), node);
        voters.iter().any(|other| self.is_link_bad(node, *other) && rank(node) < rank(*other))
    }

    fn is_link_bad(&self, one: u32, other: u32) -> bool {
        let complains = |one: u32, other: u32| self.node_is(one, |view| view.bad_links.contains(&other));
        complains(one, other) || complains(other, one)
    }
}
