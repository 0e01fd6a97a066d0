//! A test cluster: four nodes in one process on loopback. The first three are the voters of one group.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use tempfile::TempDir;
use tokio::net::TcpListener;

use crate::transport::tests::authority::TrialCa;
use crate::transport::tests::line::{NearEnd, SlowLine};
use crate::transport::tests::settings;
use crate::{Applied, Group, GroupId, Leader, NodeId, RaftNode, Step};

const GROUP: GroupId = GroupId(1);

/// The timeout of every wait, long enough for a slow machine.
const LIMIT: Duration = Duration::from_secs(30);

/// A running test cluster. Call `end` to shut it down.
pub(super) struct Trial {
    pub nodes: BTreeMap<u64, RaftNode>,
    pub groups: BTreeMap<u64, Group>,
    _lines: Vec<NearEnd>,
    _root: TempDir,
}

impl Trial {
    pub async fn start() -> Trial {
        Self::start_behind(&[]).await
    }

    /// Starts a cluster in which the listed nodes are reached over slow links.
    pub async fn start_behind(behind: &[(u64, SlowLine)]) -> Trial {
        let (root, authority) = (tempfile::tempdir().unwrap(), TrialCa::new());
        let (mut nodes, mut addresses) = (BTreeMap::new(), BTreeMap::new());
        for id in 1..=4 {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            addresses.insert(NodeId(id), listener.local_addr().unwrap().to_string());
            let settings = settings(&root.path().join(id.to_string()), authority.identity("trial", NodeId(id)));
            nodes.insert(id, RaftNode::open(settings, listener).await.unwrap());
        }
        let mut lines = Vec::new();
        for (node, line) in behind {
            let line = line.to(addresses[&NodeId(*node)].parse().unwrap());
            addresses.insert(NodeId(*node), line.address.to_string());
            lines.push(line);
        }
        nodes.values().for_each(|node| node.set_peers(addresses.clone(), None));
        let mut groups = BTreeMap::new();
        for (id, node) in nodes.iter().rev() {
            let started = if *id == 1 { node.create(GROUP, &[1, 2, 3].map(NodeId)).await } else { node.start(GROUP).await };
            let (group, applied) = started.unwrap();
            tokio::spawn(follow(applied));
            groups.insert(*id, group);
        }
        Trial { nodes, groups, _lines: lines, _root: root }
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

pub(super) async fn follow(mut applied: Applied) {
    while let Some(step) = applied.next().await {
        match step {
            Step::Changes(answer) => answer.give(Vec::new()),
            Step::Freeze(answer) => answer.give(Box::new(std::iter::empty())),
            Step::State { .. } | Step::Entry { .. } => {}
        }
    }
}
