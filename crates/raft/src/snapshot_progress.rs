//! How far the snapshots under way have come, for commands that wait for a replica. Each attempt counts from zero, so a snapshot
//! that fails again and again does not look like progress.

use std::collections::BTreeMap;
use std::sync::Mutex;

use crate::node::held;
use crate::stall::ProgressCounter;
use crate::{GroupId, RaftNode};

struct Attempt {
    received_bytes: u64,
    further_steps: ProgressCounter,
}

/// The latest attempt of each group to receive and install a snapshot.
#[derive(Default)]
pub(crate) struct IncomingProgress(Mutex<BTreeMap<GroupId, Attempt>>);

impl IncomingProgress {
    /// Sets the group's count to `received_bytes`. The returned counter adds to it, until the next call.
    pub fn count_from(&self, group: GroupId, received_bytes: u64) -> ProgressCounter {
        let further_steps = ProgressCounter::default();
        held(&self.0).insert(group, Attempt { received_bytes, further_steps: further_steps.clone() });
        further_steps
    }

    pub fn end(&self, group: GroupId) {
        held(&self.0).remove(&group);
    }

    fn steps(&self) -> BTreeMap<GroupId, u64> {
        held(&self.0).iter().map(|(group, attempt)| (*group, attempt.received_bytes + attempt.further_steps.get())).collect()
    }
}

impl RaftNode {
    /// For each group, a number that rises while this node writes, receives, verifies or installs a snapshot of it.
    pub fn snapshot_progress(&self) -> BTreeMap<GroupId, u64> {
        let mut steps = self.0.snapshot_receiver.progress.steps();
        for replica in self.0.replicas.all() {
            if let Some(pairs) = replica.outgoing.written_to_last() {
                *steps.entry(replica.group).or_default() += pairs;
            }
        }
        steps
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeated_attempt_counts_no_higher_than_the_first() {
        let progress = IncomingProgress::default();
        for _ in 0..2 {
            progress.count_from(GroupId(1), 100).advance();
            assert_eq!(progress.steps()[&GroupId(1)], 101);
        }

        progress.end(GroupId(1));
        assert!(progress.steps().is_empty());
    }
}
