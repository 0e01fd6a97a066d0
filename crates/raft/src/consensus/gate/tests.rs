//! Each change of up to five voters, beside each fault. Node 1 leads at first, and the others take all roles.

use std::collections::BTreeSet;
use std::sync::mpsc;

use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use openraft::async_runtime::watch::WatchReceiver as _;

use crate::consensus::trial::{MANY_GROUPS, Trial, TrialGroup};
use crate::{Group, GroupId, GroupRefusal, NodeId, NotCommitted, ReplicaStatus, planted};

const SOUND: [u64; 3] = [1, 2, 3];
const FAULTY: [u64; 2] = [4, 5];

/// More changes at once would overload a small machine.
const CHANGES_MAX: usize = 12;

#[derive(Debug)]
struct Change {
    voters: Vec<u64>,
    old: Option<u64>,
    new: Option<u64>,
}

impl Change {
    /// All changes of groups that serve despite the faults.
    fn all() -> Vec<Change> {
        let mut all = Vec::new();
        for sound in 1..=SOUND.len() {
            for faulty in 0..sound {
                let voters = [&SOUND[..sound], &FAULTY[..faulty]].concat();
                // The leader, a sound follower, or a faulty one.
                let leaving = [SOUND[0], SOUND[1], FAULTY[0]].into_iter().filter(|old| voters.len() > 1 && voters.contains(old));
                for old in leaving.map(Some).chain([None]) {
                    let joining = BTreeSet::from([None, SOUND.get(sound).copied(), FAULTY.get(faulty).copied()]);
                    all.extend(joining.into_iter().map(|new| Change { voters: voters.clone(), old, new }));
                }
            }
        }
        all.retain(|change| change.old != change.new);
        all
    }

    fn future(&self) -> Vec<NodeId> {
        let staying = self.voters.iter().copied().filter(|voter| Some(*voter) != self.old);
        BTreeSet::from_iter(staying.chain(self.new)).into_iter().map(NodeId).collect()
    }

    async fn ask(&self, leader: &Group) -> Result<(), NotCommitted> {
        match (self.old.map(NodeId), self.new.map(NodeId)) {
            (Some(old), Some(new)) => leader.replace(old, new).await,
            (Some(old), None) => leader.remove(old).await,
            (None, new) => leader.promote(new.unwrap()).await,
        }
    }

    async fn prepare(&self, trial: &Trial, id: u32) -> TrialGroup {
        let group = trial.create(GroupId(id), &self.voters, self.new.as_slice()).await;
        if let Some(new) = self.new {
            group.at_leader("a learner is added", async |leader, _| leader.add_learner(NodeId(new)).await.ok()).await;
        }
        group
    }

    async fn succeeds(&self, group: &TrialGroup) {
        let attempt = async |leader: &Group, _| {
            let _ = self.ask(leader).await;
            leader.check_voters(self.future()).await.ok()
        };
        group.at_leader(&format!("{self:?} succeeds"), attempt).await;
    }

    /// Returns the leader's status after the refusal.
    async fn is_refused(&self, group: &TrialGroup, lagging: &[NodeId]) -> ReplicaStatus {
        let refusal = Err(GroupRefusal::VotersNotReady { lagging: lagging.to_vec() }.into());
        let attempt = async |leader: &Group, _| {
            let mut changes = leader.0.role_changes.clone();
            let is_joint = || leader.0.server.borrow_watched().membership_config.get_joint_config().len() > 1;
            tokio::select! {
                outcome = self.ask(leader) => (outcome == refusal).then(|| leader.status()),
                _ = changes.wait_for(|()| is_joint()) => panic!("{self:?} has stopped the group"),
            }
        };
        group.at_leader(&format!("{self:?} is refused"), attempt).await
    }

    async fn check(&self, group: &TrialGroup) {
        let faulty: Vec<NodeId> = self.future().into_iter().filter(|node| FAULTY.contains(&node.0)).collect();
        if faulty.len() * 2 < self.future().len() {
            self.succeeds(group).await;
        } else {
            let first = self.is_refused(group, &faulty).await;
            let second = self.is_refused(group, &faulty).await;
            assert_eq!(second.stalled, faulty);
            assert!(first.last == second.last || first.term != second.term, "{self:?}: a retry appended an entry");
        }
        group.commit(&format!("the group serves after {self:?}")).await;
    }
}

/// Tries all changes during a fault, and again after it. Dropping the result of `fault` must end a fault of the disks.
async fn try_all_beside<T>(fault: impl FnOnce(&Trial) -> T) {
    let _alone = MANY_GROUPS.lock().await;
    let trial = Trial::without_groups(5, &[]).await;
    let changes = Change::all();
    let mut groups = Vec::new();
    for (id, change) in (1..).zip(&changes) {
        groups.push(change.prepare(&trial, id).await);
    }
    join_all(groups.iter().map(|group| group.make_leader(1))).await;

    let lasting = fault(&trial);
    let cases = || stream::iter(changes.iter().zip(&groups));
    cases().for_each_concurrent(CHANGES_MAX, |(change, group)| change.check(group)).await;

    drop(lasting);
    trial.set_links(|_, _| true);
    cases().for_each_concurrent(CHANGES_MAX, |(change, group)| change.succeeds(group)).await;
    trial.end().await;
}

/// Blocks the node's log writer until the result is dropped.
fn hang_disk(trial: &Trial, node: u64) -> mpsc::Sender<()> {
    let (lasting, ended) = mpsc::channel();
    let (begins, has_begun) = mpsc::channel();
    trial.nodes[&node].0.disk.log.trial_sync(Some(Box::new(move || {
        begins.send(()).unwrap();
        let _ = ended.recv();
    })));

    has_begun.recv().unwrap();
    lasting
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_change_of_voters_stops_a_group_beside_hung_disks() {
    try_all_beside(|trial| FAULTY.map(|node| hang_disk(trial, node))).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_change_of_voters_stops_a_group_beside_unreachable_nodes() {
    try_all_beside(|trial| trial.set_links(|one, other| SOUND.contains(&one) && SOUND.contains(&other))).await;
}

#[test]
fn a_change_to_unproven_voters_is_found() {
    let _alone = MANY_GROUPS.blocking_lock();
    let output = planted::output_of_test("no_change_of_voters_stops_a_group_beside_hung_disks", planted::VOTERS_UNPROVEN);
    assert!(output.contains("has stopped the group"), "{output}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leaving_leader_never_hands_over_to_a_low_score() {
    let trial = Trial::start().await;
    let group = TrialGroup(trial.groups.clone());
    let leave_beside = async |low_scored: &[u64]| {
        group.make_leader(1).await;
        trial.nodes[&1].set_low_scored(low_scored.iter().copied().map(NodeId).collect());
        trial.groups[&1].remove(NodeId(1)).await.unwrap_err()
    };

    assert_eq!(leave_beside(&[2, 3]).await, GroupRefusal::VotersNotReady { lagging: vec![NodeId(2), NodeId(3)] }.into());
    for (low, sound) in [(2, 3), (3, 2)] {
        // On a busy machine, a transfer may time out.
        let handed_over = async {
            loop {
                if let NotCommitted::Refused(GroupRefusal::NotLeader { leader: Some(leader) }) = leave_beside(&[low]).await {
                    return leader;
                }
            }
        };
        assert_eq!(trial.limited("a handover", handed_over).await, NodeId(sound));
    }
    trial.end().await;
}
