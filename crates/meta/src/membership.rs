//! Plans the membership changes that bring a Raft group to its target members, one step at a time.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{REPLICAS, REPLICAS_MAX, Zones};

/// A group and its nodes, as the group's leader sees them.
#[derive(Debug, Clone, Default)]
pub struct GroupView {
    /// The id of this node, the group's leader.
    pub me: u32,
    /// The nodes that vote.
    pub voters: BTreeSet<u32>,
    /// The learners, which replicate the log without a vote.
    pub learners: BTreeSet<u32>,
    /// The nodes that should vote.
    pub wanted_voters: BTreeSet<u32>,
    /// The nodes that should be learners.
    pub wanted_learners: BTreeSet<u32>,
    /// The nodes that the leader reaches at the moment.
    pub reached: BTreeSet<u32>,
    /// The nodes that have nearly all of the log.
    pub caught_up: BTreeSet<u32>,
    /// The nodes that held up the last attempt to change the voters, for example by a hung disk.
    pub stalled: BTreeSet<u32>,
    /// The zones of the nodes.
    pub zones: Zones,
    /// See [`Topology::keeps_sole_voter`](super::Topology::keeps_sole_voter).
    pub keeps_sole_voter: bool,
}

/// One change to the voters or learners of a Raft group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MembershipStep {
    /// A node joins the group as a learner.
    AddLearner(u32),
    /// A learner becomes a voter.
    Promote(u32),
    /// Two learners become voters in one change, so that the group never rests on two voters.
    PromoteTwo([u32; 2]),
    /// A learner becomes a voter in place of another node, which leaves the group. If that is the leader, it only hands over.
    Replace {
        /// The voter that leaves the group.
        old: u32,
        /// The learner that becomes a voter.
        new: u32,
    },
    /// A voter or a learner leaves the group.
    Remove(u32),
}

impl MembershipStep {
    /// The learners that get a vote.
    pub fn promoted(&self) -> &[u32] {
        match self {
            MembershipStep::Promote(new) | MembershipStep::Replace { new, .. } => std::slice::from_ref(new),
            MembershipStep::PromoteTwo(both) => both,
            MembershipStep::AddLearner(_) | MembershipStep::Remove(_) => &[],
        }
    }
}

impl GroupView {
    /// The next membership change. `None` if no change is needed, or if the leader must wait for a node. A node is removed only
    /// after its replacement has caught up. Raft refuses a step that would leave no working majority.
    pub fn next_step(&self) -> Option<MembershipStep> {
        let belongs = |node: &u32| self.voters.contains(node) || self.learners.contains(node);
        let wanted = || self.wanted_voters.iter().chain(&self.wanted_learners);
        if let Some(new) = wanted().find(|node| !belongs(node) && self.reached.contains(node)) {
            return Some(MembershipStep::AddLearner(*new));
        }
        let ready = |node: &&u32| self.learners.contains(node) && self.reached.contains(node) && self.caught_up.contains(node);
        let mut all_incoming = self.wanted_voters.difference(&self.voters).filter(ready).copied();
        let incoming = match (all_incoming.next(), all_incoming.next()) {
            (Some(one), Some(other)) if self.keeps_sole_voter => return Some(MembershipStep::PromoteTwo([one, other])),
            (first, _) => first.filter(|_| !self.keeps_sole_voter),
        };

        let are_all_ready = self.wanted_voters.difference(&self.voters).all(|node| ready(&node));
        let grows_by_two = self.voters.len() == REPLICAS && self.wanted_voters.len() == REPLICAS_MAX;

        // Four voters in three zones do not survive the zone that has two, so no group waits in that state.
        match (incoming, self.outgoing(incoming)) {
            (Some(new), Some(old)) if old != self.me || self.voters.len() >= REPLICAS => {
                Some(MembershipStep::Replace { old, new })
            }
            (Some(_), _) if grows_by_two && !are_all_ready => None,
            (Some(new), _) => Some(MembershipStep::Promote(new)),
            (None, Some(old)) if self.wanted_voters.is_subset(&self.voters) && !self.wanted_voters.is_empty() => {
                Some(MembershipStep::Remove(old))
            }
            (None, _) => {
                self.learners.iter().find(|node| !wanted().any(|wanted| wanted == *node)).copied().map(MembershipStep::Remove)
            }
        }
    }

    /// The next voter to remove. Unreachable and stalled nodes come first, then those in the zone of `incoming`, and the leader
    /// last.
    fn outgoing(&self, incoming: Option<u32>) -> Option<u32> {
        let shares_zone = |node: u32| incoming.is_some_and(|new| self.zones.are_together(node, new));
        let out = self.voters.difference(&self.wanted_voters).copied();
        out.min_by_key(|node| (self.reached.contains(node), !self.stalled.contains(node), !shares_zone(*node), *node == self.me))
    }
}

/// The learners that the leader is going to remove. They keep replicating for a while, so that they learn of their removal. The
/// value is the monotonic time at which the leader first found the learner unwanted.
#[derive(Debug, Default)]
pub struct Leaving(BTreeMap<u32, Duration>);

impl Leaving {
    /// Delays the removal of each unwanted learner by `linger`, so that the learner hears of its removal. During the delay, a
    /// reachable learner is added to `view.wanted_learners`.
    pub fn linger(&mut self, view: &mut GroupView, now: Duration, linger: Duration) {
        let unwanted = |node: &u32| {
            view.learners.contains(node) && !view.wanted_learners.contains(node) && !view.wanted_voters.contains(node)
        };
        self.0.retain(|node, _| unwanted(node));
        for node in view.learners.iter().copied().filter(unwanted) {
            self.0.entry(node).or_insert(now);
        }
        let lingering = self.0.iter().filter(|(node, since)| now.saturating_sub(**since) < linger && view.reached.contains(node));
        view.wanted_learners.extend(lingering.map(|(node, _)| *node).collect::<Vec<_>>());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(nodes: &[u32]) -> BTreeSet<u32> {
        nodes.iter().copied().collect()
    }

    /// Takes all steps. Every node is reached and has the whole log, and every step succeeds.
    fn steps(mut view: GroupView, all: &[u32]) -> Vec<MembershipStep> {
        (view.reached, view.caught_up) = (set(all), set(all));
        let mut steps = Vec::new();
        while let Some(step) = view.next_step() {
            match step {
                MembershipStep::AddLearner(node) => drop(view.learners.insert(node)),
                MembershipStep::Replace { old, .. } | MembershipStep::Remove(old) => {
                    view.learners.remove(&old);
                    view.voters.remove(&old);
                }
                MembershipStep::Promote(_) | MembershipStep::PromoteTwo(_) => {}
            }
            view.learners.retain(|node| !step.promoted().contains(node));
            view.voters.extend(step.promoted());
            view.keeps_sole_voter &= view.voters.len() == 1;
            steps.push(step);
            assert!(steps.len() < 20, "it does not end: {steps:?}");
            assert!(!view.voters.is_empty(), "nobody votes any more: {steps:?}");
            if !view.voters.contains(&view.me) {
                view.me = *view.voters.first().unwrap();
            }
        }
        assert_eq!(view.voters, view.wanted_voters, "{steps:?}");
        assert_eq!(view.learners, view.wanted_learners, "{steps:?}");
        steps
    }

    fn view(voters: &[u32], wanted: &[u32]) -> GroupView {
        GroupView { me: voters[0], voters: set(voters), wanted_voters: set(wanted), ..GroupView::default() }
    }

    #[test]
    fn every_way_ends_where_it_should_and_every_group_keeps_voters() {
        use MembershipStep::{AddLearner, Promote, Remove, Replace};
        assert_eq!(steps(view(&[1], &[1, 2, 3]), &[1, 2, 3]), [AddLearner(2), AddLearner(3), Promote(2), Promote(3)]);
        assert_eq!(steps(view(&[1, 2, 3], &[1, 2, 4]), &[1, 2, 3, 4]), [AddLearner(4), Replace { old: 3, new: 4 }]);
        assert_eq!(steps(view(&[1, 2, 3], &[1, 2]), &[1, 2, 3]), [Remove(3)]);
        // The leader is removed last, and only once there is another voter.
        assert_eq!(steps(view(&[1], &[2]), &[1, 2]), [AddLearner(2), Promote(2), Remove(1)]);
        let learners = GroupView { wanted_learners: set(&[4]), learners: set(&[5]), ..view(&[1, 2], &[1, 2]) };
        assert_eq!(steps(learners, &[1, 2, 4, 5]), [AddLearner(4), Remove(5)]);
    }

    #[test]
    fn a_sole_voter_promotes_two_learners_together_or_none() {
        use MembershipStep::{AddLearner, PromoteTwo};
        let sole = GroupView { keeps_sole_voter: true, ..view(&[1], &[1, 2, 3]) };
        assert_eq!(steps(sole.clone(), &[1, 2, 3]), [AddLearner(2), AddLearner(3), PromoteTwo([2, 3])]);

        let one_is_behind = GroupView { learners: set(&[2, 3]), reached: set(&[1, 2, 3]), caught_up: set(&[1, 2]), ..sole };
        assert_eq!(one_is_behind.next_step(), None);
    }

    #[test]
    fn who_is_not_there_is_waited_for() {
        let absent = GroupView { reached: set(&[1, 2]), ..view(&[1, 2], &[1, 3]) };
        assert_eq!(absent.next_step(), None);
        let behind = GroupView { learners: set(&[3]), reached: set(&[1, 2, 3]), caught_up: set(&[1, 2]), ..absent };
        assert_eq!(behind.next_step(), None);
        let there = GroupView { caught_up: set(&[1, 2, 3]), ..behind };
        assert_eq!(there.next_step(), Some(MembershipStep::Replace { old: 2, new: 3 }));
    }

    #[test]
    fn a_group_of_three_does_not_wait_with_four_voters() {
        use MembershipStep::{AddLearner, Replace};
        assert_eq!(steps(view(&[1, 2, 3], &[2, 3, 4]), &[1, 2, 3, 4]), [AddLearner(4), Replace { old: 1, new: 4 }]);

        let all = [1, 2, 3, 4, 5];
        let growing = GroupView { learners: set(&[4, 5]), reached: set(&all), caught_up: set(&[4]), ..view(&[1, 2, 3], &all) };
        assert_eq!(growing.next_step(), None);
        assert_eq!(steps(growing, &all).len(), 2);
    }

    #[test]
    fn of_two_that_should_go_the_one_that_is_gone_goes_first() {
        let view = GroupView { reached: set(&[1, 2, 4]), ..view(&[1, 2, 3], &[1]) };
        assert_eq!(view.next_step(), Some(MembershipStep::Remove(3)));
    }

    #[test]
    fn a_stalled_voter_goes_before_the_one_whose_removal_it_holds_up() {
        let sound = GroupView { reached: set(&[1, 2, 3]), ..view(&[1, 2, 3], &[1]) };
        assert_eq!(sound.next_step(), Some(MembershipStep::Remove(2)));
        let hung = GroupView { stalled: set(&[3]), ..sound };
        assert_eq!(hung.next_step(), Some(MembershipStep::Remove(3)));
    }

    #[test]
    fn who_leaves_and_is_reached_hears_of_it_for_a_while() {
        let linger = Duration::from_secs(2);
        let seen =
            GroupView { learners: set(&[3, 4, 5]), wanted_learners: set(&[5]), reached: set(&[1, 3, 5]), ..view(&[1], &[1]) };
        let mut leaving = Leaving::default();
        let mut wanted = |seen: &GroupView, at: u64| {
            let mut view = seen.clone();
            leaving.linger(&mut view, Duration::from_secs(at), linger);
            view.wanted_learners
        };
        assert_eq!(wanted(&seen, 10), set(&[3, 5]));
        assert_eq!(wanted(&seen, 11), set(&[3, 5]));
        assert_eq!(wanted(&seen, 12), set(&[5]));
        // A learner that was wanted again in between gets the full linger time again.
        let again = GroupView { wanted_learners: set(&[3, 5]), ..seen.clone() };
        assert_eq!(wanted(&again, 13), set(&[3, 5]));
        assert_eq!(wanted(&seen, 14), set(&[3, 5]));
    }

    #[test]
    fn a_group_that_nobody_wants_keeps_what_it_has() {
        assert_eq!(view(&[1, 2], &[]).next_step(), None);
    }
}
