//! Checks that an upgrade moves no replica of a shard. Meta may get more voters, because every node has its data.

use std::collections::{BTreeMap, BTreeSet};

use conclave_daemon::admin::cluster::{ClusterStatus, RaftGroupRow};

/// For each shard, the nodes that have a replica or are getting one.
pub(super) struct Placement(BTreeMap<u16, BTreeSet<u32>>);

impl Placement {
    pub fn of(status: &ClusterStatus) -> Placement {
        let nodes = |group: &RaftGroupRow| group.voters.iter().chain(&group.learners).chain(&group.incoming).copied().collect();
        Placement(status.groups.iter().filter_map(|group| Some((group.shard?, nodes(group)))).collect())
    }

    /// Fails if a replica has moved since, or is going to.
    pub fn check(&self, status: &ClusterStatus) -> Result<(), String> {
        let now = Placement::of(status);
        if now.0 != self.0 {
            return Err(format!("the replicas of the shards have moved from {:?} to {:?}", self.0, now.0));
        }
        match status.moves_pending {
            0 => Ok(()),
            pending => Err(format!("{pending} shards are going to move")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(meta: &[u32], voters: &[u32], learners: &[u32]) -> ClusterStatus {
        let meta = RaftGroupRow { voters: meta.to_vec(), ..RaftGroupRow::default() };
        let shard =
            RaftGroupRow { shard: Some(0), voters: voters.to_vec(), learners: learners.to_vec(), ..RaftGroupRow::default() };
        ClusterStatus { groups: vec![meta, shard], ..ClusterStatus::default() }
    }

    #[test]
    fn only_meta_may_get_other_nodes() {
        let three = [1, 2, 3];
        let before = Placement::of(&status(&three, &three, &[]));

        assert_eq!(before.check(&status(&[1, 2, 3, 4, 5], &[3, 2, 1], &[])), Ok(()));
        assert!(before.check(&status(&three, &[1, 2, 4], &[])).is_err());
        assert!(before.check(&status(&three, &three, &[4])).is_err());
        assert!(before.check(&ClusterStatus { moves_pending: 1, ..status(&three, &three, &[]) }).is_err());
    }
}
