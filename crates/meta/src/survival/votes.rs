//! Which further failures leave every Raft group a majority.

use std::collections::{BTreeMap, BTreeSet};

/// The voters of one group.
#[derive(Clone, Debug)]
pub struct Votes {
    /// How many there are.
    pub voters: usize,
    /// Those that work now.
    pub sound: Vec<u32>,
}

impl Votes {
    /// How many more voters may fail; `None` if the majority is lost already.
    pub fn spare(&self) -> Option<usize> {
        debug_assert!(self.sound.len() <= self.voters);

        self.sound.len().checked_sub(self.voters / 2 + 1)
    }

    /// Whether a majority works without the nodes `lost`.
    pub fn survives(&self, lost: &BTreeSet<u32>) -> bool {
        self.spare() >= Some(self.sound.iter().filter(|node| lost.contains(node)).count())
    }
}

/// How many nodes may fail at once, whichever they are.
pub fn nodes_survived(groups: &[Votes]) -> usize {
    groups.iter().map(Votes::spare).min().flatten().unwrap_or(0)
}

/// The nodes of each zone, or of each machine.
#[derive(Debug, Default)]
pub struct FailureDomains {
    /// By the domain's name.
    pub named: BTreeMap<String, BTreeSet<u32>>,
    /// The nodes that name no domain.
    pub unknown: BTreeSet<u32>,
}

impl FailureDomains {
    /// Sorts nodes by the domain that each names.
    pub fn of(nodes: impl Iterator<Item = (u32, Option<String>)>) -> FailureDomains {
        let mut domains = FailureDomains::default();
        for (node, name) in nodes {
            match name {
                Some(name) => domains.named.entry(name).or_default().insert(node),
                None => domains.unknown.insert(node),
            };
        }
        domains
    }

    /// Whether any one domain may fail. The nodes that name none could all stand in the one that fails.
    pub fn any_may_fail(&self, groups: &[Votes]) -> bool {
        let mut losses = self.named.values().map(|nodes| nodes | &self.unknown);
        !self.named.is_empty() && losses.all(|lost| groups.iter().all(|group| group.survives(&lost)))
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::{btree_set, vec};
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn survival_agrees_with_trying_every_failure(voters in vec(btree_set(0..6_u32, 1..6), 1..4), down in 0..12_u32) {
            let stops = |lost: u32| voters.iter().any(|group| {
                group.iter().filter(|node| **node == down || lost >> **node & 1 == 1).count() * 2 >= group.len()
            });
            let sound = |group: &BTreeSet<u32>| group.iter().copied().filter(|node| *node != down).collect();
            let groups: Vec<Votes> = voters.iter().map(|group| Votes { voters: group.len(), sound: sound(group) }).collect();

            let fewest_that_stop = (0..64).filter(|lost| stops(*lost)).map(u32::count_ones).min().unwrap();
            prop_assert_eq!(nodes_survived(&groups), fewest_that_stop.saturating_sub(1) as usize);

            let zones = FailureDomains::of((0..6).map(|node| (node, Some((node / 2).to_string()))));
            prop_assert_eq!(zones.any_may_fail(&groups), ![0b11, 0b1100, 0b11_0000].into_iter().any(stops));
        }
    }
}
