//! A test cluster: nodes in one process on loopback. Usually there are four, and the first three are the voters of one group.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use bytes::Bytes;
use openraft::async_runtime::watch::WatchReceiver as _;
use tempfile::TempDir;
use tokio::net::TcpListener;

use crate::transport::tests::authority::TrialCa;
use crate::transport::tests::line::{NearEnd, SlowLine};
use crate::transport::tests::settings;
use crate::{Applied, Group, GroupId, Leader, Leadership, NodeId, RaftNode, Step};

const GROUP: GroupId = GroupId(1);

/// The timeout of every wait, long enough for a slow machine.
const LIMIT: Duration = Duration::from_secs(30);

/// Tests with many groups take turns, so that they do not starve each other into endless elections.
pub(super) static MANY_GROUPS: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// A running test cluster. Call `end` to shut it down.
pub(super) struct Trial {
    pub nodes: BTreeMap<u64, RaftNode>,
    pub groups: BTreeMap<u64, Group>,
    addresses: BTreeMap<NodeId, String>,
    _lines: Vec<NearEnd>,
    _root: TempDir,
}

impl Trial {
    pub async fn start() -> Trial {
        Self::start_behind(&[]).await
    }

    /// Starts a cluster in which the listed nodes are reached over slow links.
    pub async fn start_behind(behind: &[(u64, SlowLine)]) -> Trial {
        let mut trial = Self::without_groups(4, behind).await;
        trial.groups = trial.create(GROUP, &[1, 2, 3], &[4]).await.0;
        trial
    }

    pub async fn without_groups(count: u64, behind: &[(u64, SlowLine)]) -> Trial {
        let (root, authority) = (tempfile::tempdir().unwrap(), TrialCa::new());
        let (mut nodes, mut addresses) = (BTreeMap::new(), BTreeMap::new());
        for id in 1..=count {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            addresses.insert(NodeId(id), listener.local_addr().unwrap().to_string());
            let settings = settings(&root.path().join(id.to_string()), authority.identity("trial", NodeId(id)));
            nodes.insert(id, RaftNode::open(settings, listener, Default::default()).await.unwrap());
        }
        let mut lines = Vec::new();
        for (node, line) in behind {
            let line = line.to(addresses[&NodeId(*node)].parse().unwrap());
            addresses.insert(NodeId(*node), line.address.to_string());
            lines.push(line);
        }
        nodes.values().for_each(|node| node.set_peers(addresses.clone(), None));
        Trial { nodes, groups: BTreeMap::new(), addresses, _lines: lines, _root: root }
    }

    /// Creates a group at its first voter. The nodes in `spare` run it too, but are no members yet.
    pub async fn create(&self, id: GroupId, voters: &[u64], spare: &[u64]) -> TrialGroup {
        let voter_ids: Vec<NodeId> = voters.iter().copied().map(NodeId).collect();
        let mut groups = BTreeMap::new();
        for number in voters.iter().chain(spare).rev() {
            let node = &self.nodes[number];
            let started = if *number == voters[0] { node.create(id, &voter_ids).await } else { node.start(id).await };
            let (group, applied) = started.unwrap();
            tokio::spawn(follow(applied));
            groups.insert(*number, group);
        }
        TrialGroup(groups)
    }

    /// Connects the pairs of nodes that `are_linked` accepts, and disconnects all others.
    pub fn set_links(&self, are_linked: impl Fn(u64, u64) -> bool) {
        for (number, node) in &self.nodes {
            let mut peers = self.addresses.clone();
            peers.retain(|peer, _| are_linked(*number, peer.0));
            node.set_peers(peers, None);
        }
    }

    /// Waits for a leader that has committed the initial membership, and returns its id. Only then can the membership change.
    pub async fn leader(&self) -> u64 {
        let begun = |group: &Group| group.0.raft.server_metrics().borrow_watched().committed_membership_config.log_id().is_some();
        let leads = |id: &&u64| matches!(self.groups[id].leader().now(), Leader::Us(_)) && begun(&self.groups[id]);
        self.within("a leader", || self.groups.keys().find(leads).copied()).await
    }

    /// Awaits `ending`, and fails the test on a timeout.
    pub async fn limited<T>(&self, what: &str, ending: impl Future<Output = T>) -> T {
        match tokio::time::timeout(LIMIT, ending).await {
            Ok(ended) => ended,
            Err(_) => panic!("{what}: not within {LIMIT:?}; {}", self.state()),
        }
    }

    /// Describes all nodes, for the message of a failed test.
    fn state(&self) -> String {
        let of = |(id, group): (&u64, &Group)| {
            format!("\nnode {id}: {:?} {:?}", group.leader().now(), group.0.raft.server_metrics().borrow_watched().clone())
        };
        self.groups.iter().map(of).collect()
    }

    pub async fn within<T>(&self, what: &str, look: impl Fn() -> Option<T>) -> T {
        let looking = async {
            loop {
                if let Some(there) = look() {
                    return there;
                }
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        self.limited(what, looking).await
    }

    /// The voters in the latest membership entry of node `at`.
    pub fn voters(&self, at: u64) -> BTreeSet<u64> {
        self.groups[&at].0.raft.server_metrics().borrow_watched().membership_config.voter_ids().collect()
    }

    pub async fn adds(&self, leader: u64, learner: u64) {
        self.limited("a learner is added", self.groups[&leader].add_learner(NodeId(learner))).await.unwrap();
    }

    pub async fn end(self) {
        for node in self.nodes.values() {
            node.shutdown().await;
        }
    }
}

/// The replicas of one group, by node.
pub(super) struct TrialGroup(pub BTreeMap<u64, Group>);

impl TrialGroup {
    /// Repeats `attempt` at the current leader until it gives a result. Fails the test on a timeout.
    pub async fn at_leader<T>(&self, what: &str, attempt: impl AsyncFn(&Group, Leadership) -> Option<T>) -> T {
        let deadline = Instant::now() + 2 * LIMIT;
        while Instant::now() < deadline {
            for group in self.0.values() {
                if let Leader::Us(leadership) = group.leader().now()
                    && let Some(result) = attempt(group, leadership).await
                {
                    return result;
                }
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        panic!("{what}: not within {:?}; {:?}", 2 * LIMIT, self.0.values().map(Group::status).collect::<Vec<_>>());
    }

    pub async fn commit(&self, what: &str) -> u64 {
        self.at_leader(what, async |group, leadership| group.propose(leadership, Bytes::from("x")).await.ok()).await
    }

    pub async fn make_leader(&self, node: u64) {
        let hand_over = async |group: &Group, leadership: Leadership| {
            if leadership.node() == NodeId(node) {
                return Some(());
            }
            let _ = group.transfer(Some(NodeId(node)), Vec::new()).await;
            None
        };
        self.at_leader("the chosen node leads", hand_over).await;
    }
}

pub(super) async fn follow(mut applied: Applied) {
    while let Some(step) = applied.next().await {
        match step {
            Step::Changes(answer) => answer.give(Vec::new()),
            Step::Freeze(answer) => answer.give(Box::new(std::iter::empty())),
            Step::State { .. } | Step::Entry { .. } => {}
        }
    }
}
