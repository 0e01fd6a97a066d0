//! The rules run in simulated time. The last tests run nodes.

use bytes::Bytes;
use futures_util::FutureExt as _;
use openraft::raft::AppendError;
use tokio::sync::mpsc;
use tokio_stream::wrappers::UnboundedReceiverStream;

use super::*;
use crate::consensus::codec;
use crate::consensus::trial::{Trial, TrialGroup};
use crate::consensus::types::{Entry, LeaderId, Proposal, Vote};
use crate::{Group, GroupId, Timing};

const PROMPT: NodeId = NodeId(2);
const LAZY: NodeId = NodeId(3);

fn id(index: u64) -> LogId {
    LogId::new(LeaderId { term: 1, node_id: 1 }, index)
}

fn proposal(bytes: usize) -> Payload {
    Payload::Normal(Proposal(Bytes::from(vec![0; bytes])))
}

fn one_lazy() -> Arc<LazyFollowers> {
    let lazy = Arc::<LazyFollowers>::default();
    lazy.nodes.send_replace([LAZY].into());
    lazy
}

/// Plays openraft's replication to one follower.
struct Replication {
    lazy: Arc<LazyFollowers>,
    input: mpsc::UnboundedSender<Append>,
    output: BoxStream<'static, Append>,
    last: u64,
    committed: u64,
}

impl Replication {
    fn to(follower: NodeId) -> Self {
        let lazy = one_lazy();
        let (input, receiver) = mpsc::unbounded_channel();
        let output = lazy.clone().pace(follower, UnboundedReceiverStream::new(receiver));
        Self { lazy, input, output, last: 0, committed: 0 }
    }

    fn append(&mut self, payload: Payload) {
        self.offer(vec![Entry { log_id: id(self.last + 1), payload }]);
        self.last += 1;
    }

    fn commit(&mut self) {
        self.committed = self.last;
        self.offer(Vec::new());
    }

    fn offer(&self, entries: Vec<Entry>) {
        let vote = Vote::new_committed(1, 1);
        let append = Append { vote, prev_log_id: Some(id(self.last)), entries, leader_commit: Some(id(self.committed)) };
        self.input.send(append).unwrap();
    }

    /// The number of entries in the append that is due now.
    fn sent(&mut self) -> Option<usize> {
        Some(tokio::task::unconstrained(self.output.next()).now_or_never()??.entries.len())
    }
}

#[tokio::test(start_paused = true)]
async fn a_lazy_follower_gets_entries_and_their_commit_in_one_append_at_the_pulse() {
    let mut link = Replication::to(LAZY);
    for _ in 0..3 {
        link.append(proposal(1));
        assert_eq!(link.sent(), None);
        link.commit();
        assert!(timeout(2 * LATE_AFTER, link.output.next()).await.is_err());
    }

    link.lazy.nodes.send_replace([LAZY].into());
    let append = link.output.next().await.unwrap();
    assert_eq!((append.prev_log_id, append.entries.len(), append.leader_commit), (Some(id(0)), 3, Some(id(3))));
}

#[tokio::test(start_paused = true)]
async fn a_late_commit_ends_all_waiting_although_entries_keep_coming() {
    let mut link = Replication::to(LAZY);
    for _ in 0..4 {
        link.append(proposal(1));
        assert_eq!(link.sent(), None);
        tokio::time::advance(LATE_AFTER / 4).await;
    }
    assert_eq!(link.sent(), Some(4));

    link.append(proposal(1));
    assert_eq!(link.sent(), Some(1));
}

#[tokio::test(start_paused = true)]
async fn only_a_few_small_proposals_wait_and_only_for_a_lazy_follower() {
    let sent = |follower, payload: Payload, count| {
        let mut link = Replication::to(follower);
        (0..count).for_each(|_| link.append(payload.clone()));
        link.sent()
    };

    assert_eq!(sent(PROMPT, proposal(1), 1), Some(1));
    assert_eq!(sent(LAZY, Payload::Blank, 1), Some(1));
    assert_eq!(sent(LAZY, proposal(1), HELD_ENTRIES_MAX - 1), None);
    assert_eq!(sent(LAZY, proposal(1), HELD_ENTRIES_MAX + 1), Some(HELD_ENTRIES_MAX));
    assert_eq!(sent(LAZY, proposal(HELD_BYTES_MAX / 2), 3), Some(2));
}

/// openraft's probes are streams of one append.
#[tokio::test(start_paused = true)]
async fn the_end_of_a_stream_releases_its_entries() {
    let mut link = Replication::to(LAZY);
    link.append(proposal(1));
    drop(link.input);

    assert_eq!(link.output.count().now_or_never(), Some(1));
}

#[tokio::test(start_paused = true)]
async fn a_barrier_asks_a_lazy_follower_only_when_it_is_late() {
    let lazy = one_lazy();
    let leases = Mutex::new(Leases::new(Timing::default()));
    let began = Instant::now();
    held(&leases).is_proving = true;
    lazy.await_barrier(PROMPT, &leases).await;

    let mut waiting = Box::pin(lazy.await_barrier(LAZY, &leases));
    assert_eq!(waiting.as_mut().now_or_never(), None);
    held(&leases).is_proving = false;
    lazy.barrier_ended.notify_waiters();
    waiting.await;
    assert_eq!(began.elapsed(), Duration::ZERO);

    held(&leases).is_proving = true;
    for _ in 0..2 {
        lazy.await_barrier(LAZY, &leases).await;
        assert_eq!(began.elapsed(), LATE_AFTER, "only the first barrier waits");
    }
}

fn spare(times: &AnswerTimes, leader: u64, voters: usize, sound: &[u64]) -> Vec<u64> {
    times.spare(NodeId(leader), voters, sound.iter().copied().map(NodeId).collect()).iter().map(|node| node.0).collect()
}

#[test]
fn the_next_sound_followers_make_the_majority() {
    let times = AnswerTimes::default();
    assert_eq!(spare(&times, 1, 3, &[2, 3]), [3]);
    assert_eq!(spare(&times, 2, 3, &[1, 3]), [1]);
    assert_eq!(spare(&times, 1, 4, &[2, 3, 4]), [4]);
    assert_eq!(spare(&times, 4, 5, &[1, 2, 3, 5]), [2, 3]);
    assert_eq!(spare(&times, 4, 5, &[1, 2, 3]), [3]);
    assert!(spare(&times, 1, 3, &[3]).is_empty());
    assert!(spare(&times, 1, 2, &[2]).is_empty());
}

#[test]
fn a_follower_is_lazy_while_it_is_steadily_slower() {
    let times = AnswerTimes::default();
    times.record(NodeId(3), Duration::from_millis(1));

    let lazy = [2, 8, 8, 2].map(|millis| {
        times.record(NodeId(2), Duration::from_millis(millis));
        spare(&times, 1, 3, &[2, 3])
    });
    assert_eq!(lazy.concat(), [3, 3, 2, 3]);
}

async fn lazy_of(trial: &Trial, leader: &Group, count: usize) -> BTreeSet<NodeId> {
    let chosen = || Some(leader.0.lazy.nodes.borrow().clone()).filter(|nodes| nodes.len() == count);
    trial.within(&format!("{count} lazy followers"), chosen).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn five_voters_go_on_without_their_prompt_followers() {
    let trial = Trial::without_groups(5, &[]).await;
    let group = trial.create(GroupId(1), &[1, 2, 3, 4, 5], &[]).await;
    group.make_leader(1).await;
    let leader = &group.0[&1];
    let lazy = lazy_of(&trial, leader, 2).await;

    for node in (2..=5).filter(|node| !lazy.contains(&NodeId(*node))) {
        trial.nodes[&node].stop(leader.id()).await;
    }
    group.at_leader("a barrier", async |group, _| group.read_barrier().await.ok()).await;
    group.commit("a commit").await;

    lazy_of(&trial, leader, 0).await;
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_relies_on_no_learner_and_no_gray_voter() {
    let trial = Trial::start().await;
    TrialGroup(trial.groups.clone()).make_leader(1).await;
    trial.adds(1, 4).await;
    assert!(!lazy_of(&trial, &trial.groups[&1], 1).await.contains(&NodeId(4)));

    trial.nodes[&1].set_low_scored([NodeId(2)].into());
    lazy_of(&trial, &trial.groups[&1], 0).await;
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_stops_leaves_its_commits_at_the_lazy_follower() {
    let mut trial = Trial::start().await;
    let group = TrialGroup(trial.groups.clone());
    group.make_leader(1).await;
    // No later leader can bring the entry.
    trial.set_links(|one, other| one == 1 || other == 1);
    lazy_of(&trial, &group.0[&1], 1).await;

    let index = group.commit("a commit").await;
    trial.nodes.remove(&1).unwrap().shutdown().await;

    let have_it = || [2, 3].iter().all(|node| group.0[node].status().last >= Some(index)).then_some(());
    trial.within("both followers have the entry", have_it).await;
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_lacks_entries_tells_where_its_log_ends() {
    let trial = Trial::start().await;
    let group = TrialGroup(trial.groups.clone());
    group.make_leader(1).await;
    let index = group.commit("a commit").await;
    trial.within("the follower has it", || (group.0[&3].status().applied >= Some(index)).then_some(())).await;

    let leader = &group.0[&1].0;
    let ahead = LogId::new(leader.vote().leader_id, index + 5);
    let probe = Append { vote: leader.vote(), prev_log_id: Some(ahead), entries: Vec::new(), leader_commit: None };
    let mut client = leader.transport.client(NodeId(3)).unwrap();
    let reply = client.append(codec::write_append(leader.group.0, &probe)).await.unwrap().into_inner();

    let AppendError::Conflict { hint: Some(hint), .. } = codec::read_conflict(ahead, &reply.hint) else { panic!("{reply:?}") };
    assert_eq!(hint.log_ids.last().copied(), leader.last());
    assert!(matches!(codec::read_conflict(ahead, &[]), AppendError::Conflict { hint: None, .. }), "a reply without a hint");
    trial.end().await;
}
