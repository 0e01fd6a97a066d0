//! Decides when the replicas of a starting node have applied their logs. Gaps in the archives do not count: they can last for
//! hours, and the node serves meanwhile.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use conclave_node::Node;
use conclave_raft::GroupId;

use crate::admin::node_states;

/// How many entries a replica may lag and still count as caught up.
const LAG_MAX: u64 = 100;

/// How long a node waits for a group to elect a leader. Without the timeout, one shard without a quorum would block readiness.
const LEADERLESS_MAX: Duration = Duration::from_secs(10);

/// What one poll has found out about a local replica.
#[derive(Clone, Copy, Debug)]
pub(super) enum Observation {
    /// `executed` is `None` while the replica loads its state.
    Led { committed: u64, executed: Option<u64> },
    /// All connected nodes have answered, and none leads the group.
    Leaderless,
    /// A connected node has not answered, and may be the leader.
    Silence,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Unknown,
    /// The replica had not reached this commit index. The next poll compares with it, because a busy leader is always ahead.
    Behind(u64),
    LeaderlessSince(Instant),
    /// The group does not block readiness until it has a leader again.
    WithoutQuorum,
    CaughtUp,
}

impl Stage {
    fn after(self, observation: Observation, now: Instant) -> Stage {
        match (self, observation) {
            (Stage::CaughtUp, _) => self,
            (_, Observation::Led { committed, executed }) => {
                let target = if let Stage::Behind(earlier) = self { earlier } else { committed };
                let has_reached = executed.is_some_and(|executed| executed + LAG_MAX >= target);
                if has_reached { Stage::CaughtUp } else { Stage::Behind(committed) }
            }
            (Stage::WithoutQuorum, _) => self,
            (_, Observation::Silence) => Stage::Unknown,
            (Stage::LeaderlessSince(since), Observation::Leaderless) if now >= since + LEADERLESS_MAX => Stage::WithoutQuorum,
            (Stage::LeaderlessSince(_), Observation::Leaderless) => self,
            (_, Observation::Leaderless) => Stage::LeaderlessSince(now),
        }
    }
}

/// The stage of each local replica, by its group.
#[derive(Default)]
pub(super) struct CatchUp(BTreeMap<u32, Stage>);

impl CatchUp {
    pub fn observe(&mut self, observations: BTreeMap<u32, Observation>, now: Instant) {
        self.0.retain(|group, _| observations.contains_key(group));
        for (group, observation) in observations {
            let stage = self.0.entry(group).or_insert(Stage::Unknown);
            *stage = stage.after(observation, now);
        }
    }

    pub fn is_ready(&self) -> bool {
        self.0.values().all(|stage| matches!(stage, Stage::CaughtUp | Stage::WithoutQuorum))
    }

    pub fn is_complete(&self) -> bool {
        self.0.values().all(|stage| *stage == Stage::CaughtUp)
    }
}

/// Asks the leaders how far their groups are, and compares the local replicas with that.
pub(super) async fn observe(node: &Node) -> BTreeMap<u32, Observation> {
    let raft = node.cluster.raft();
    let gathered = node_states::gather(raft).await;
    let me = node.cluster.me().borrow().node;

    let mut connected = raft.connected_peers().into_iter();
    let have_all_answered = connected.all(|peer| u32::try_from(peer.0).is_ok_and(|peer| gathered.nodes.contains_key(&peer)));
    let without_leader = if have_all_answered { Observation::Leaderless } else { Observation::Silence };
    let mut observations: BTreeMap<_, _> = raft.stored_groups().into_iter().map(|group| (group.0, without_leader)).collect();

    for (group, line) in gathered.groups {
        if !line.voters.contains(&me) && !line.learners.contains(&me) {
            // The replica has moved away, or the leader has not added it yet.
            observations.remove(&group);
            continue;
        }

        // A new leader knows no commit index until it has committed an entry of its own.
        let executed = raft.group(GroupId(group)).and_then(|replica| replica.status().executed);
        let led = line.committed.map(|committed| Observation::Led { committed, executed });
        observations.insert(group, led.unwrap_or(without_leader));
    }
    observations
}

#[cfg(test)]
mod tests {
    use super::Observation::{Leaderless, Led, Silence};
    use super::*;

    #[test]
    fn a_replica_blocks_readiness_until_it_has_applied_its_log_or_its_group_has_no_quorum() {
        let start = Instant::now();
        let mut progress = CatchUp::default();
        for (second, observation, is_ready) in [
            (0, Silence, false),
            (60, Silence, false),
            (61, Led { committed: 50, executed: None }, false),
            (62, Leaderless, false),
            (71, Leaderless, false),
            (72, Leaderless, true),
            (73, Silence, true),
            (74, Led { committed: 5000, executed: Some(50) }, false),
            (75, Led { committed: 6000, executed: Some(4000) }, false),
            (76, Led { committed: 7000, executed: Some(6000) }, true),
        ] {
            assert!(second == 0 || !progress.is_complete());
            progress.observe([(1, observation)].into(), start + Duration::from_secs(second));
            assert_eq!(progress.is_ready(), is_ready, "second {second}");
        }
        assert!(progress.is_complete());
    }
}
