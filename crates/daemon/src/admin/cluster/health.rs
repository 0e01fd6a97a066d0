//! How healthy a cluster is, and why.

use conclave_meta::survival::{Fault, NodeFault};
use conclave_meta::wholeness::BEHIND_MAX;

use super::{ClusterHealth, ClusterStatus, NodeRow, RaftGroupRow, named};

impl ClusterStatus {
    /// Builds a status, and derives the health from the nodes and groups.
    pub fn new(
        cluster: String,
        told_by: u32,
        feature_level: u32,
        nodes: Vec<NodeRow>,
        groups: Vec<RaftGroupRow>,
    ) -> ClusterStatus {
        let mut status = ClusterStatus { cluster, told_by, feature_level, nodes, groups, ..ClusterStatus::default() };
        status.gateway = status.nodes.iter().find(|line| line.gateway().is_some() && !line.is_away()).map(|line| line.node);
        status.prefer_no_held_down_node();

        let view = status.view();
        let faults = view.faults();
        status.survives = status.survival(&view);
        status.reasons = faults.iter().flat_map(|fault| status.describe(fault)).chain(status.alarms()).collect();

        if faults.iter().any(Fault::is_outage) {
            status.health = ClusterHealth::Unavailable;
        } else if !status.reasons.is_empty() {
            status.health = ClusterHealth::Degraded;
        }
        status
    }

    /// The feature level to which the cluster can be raised: the highest that all joined nodes support. `None` if the cluster has
    /// already reached that level.
    pub fn next_feature_level(&self) -> Option<u32> {
        let came = self.nodes.iter().filter(|node| node.incarnation > 0);
        came.map(|node| node.feature_level).min().filter(|all_speak| *all_speak > self.feature_level)
    }

    /// Whether every group has a leader that responded to the status request.
    pub fn are_leaders_heard(&self) -> bool {
        self.groups.iter().all(RaftGroupRow::is_led)
    }

    /// The alarms of all nodes, as they appear in `reasons`.
    pub fn alarms(&self) -> Vec<String> {
        self.by_text(|_, figures| figures.alarms.values().cloned().collect())
    }

    /// Describes the faults that hold up a restart.
    pub fn faults(&self) -> Vec<String> {
        self.faults_where(|fault| !fault.is_gradual_removal())
    }

    pub fn faults_where(&self, matches: impl Fn(&Fault) -> bool) -> Vec<String> {
        self.view().faults().into_iter().filter(matches).flat_map(|fault| self.describe(&fault)).collect()
    }

    /// Tells the operator what is wrong, and how to fix it.
    fn describe(&self, fault: &Fault) -> Vec<String> {
        let sentence = match fault {
            Fault::NoLeader(groups) => {
                format!("{} no reachable leader; check that a majority of the replicas is running", have(groups))
            }
            Fault::OnlyTwoNodes => "the cluster has only two nodes and loses quorum if either fails; add a third node to \
                tolerate one failure"
                .to_owned(),
            Fault::SoleVoter(node) => format!(
                "the cluster has only two nodes, and is as safe as one machine: it stops without node {node}, which alone votes, \
                 and the loss of that disk can lose the last moments; add a third node to tolerate one failure"
            ),
            Fault::Node(node, fault) => describe_node(*node, *fault),
            Fault::LostQuorum => "the missing nodes cannot be removed, because their shards have lost quorum. Restart them. If \
                their disks are lost, recover the data of the other nodes with `conclave backup salvage`"
                .to_owned(),
            Fault::FewReplicas(groups, wanted) => format!("{} fewer than {wanted} replicas; more are being added", have(groups)),
            Fault::EmptyReplica(groups) => format!("a replica of {} has none of the log yet", named(groups)),
            Fault::LateReplica(groups) => format!("a replica of {} is more than {BEHIND_MAX} entries behind", named(groups)),
            Fault::Adoption(standby) => describe_adoption(*standby),
            Fault::Incomplete(node) => return self.shortfalls(*node),
        };
        vec![sentence]
    }
}

fn describe_node(node: u32, fault: NodeFault) -> String {
    let what = match fault {
        NodeFault::BehindBadLink => "runs, but not all nodes reach it",
        NodeFault::MayHaveOtherHistory => "is not responding: keep its data directory",
        NodeFault::DownAndMissed => "is down: restart it",
        NodeFault::SilentAndMissed => "is not responding: restart it if it is not running",
        NodeFault::DownAndLeaving => "is down, and is being removed: it stays in this list until other nodes have its shards",
        NodeFault::Down => &format!("is down: restart it, or remove it with `conclave cluster remove {node}`"),
        NodeFault::Silent => "is not responding; the other nodes have not declared it down yet",
        NodeFault::Drained => &format!("is drained: it accepts no clients until a restart or `conclave cluster undrain {node}`"),
        NodeFault::Leaving | NodeFault::LeavingGradually => {
            "is being removed: it stays in this list until its replicas have moved to other nodes"
        }
    };
    format!("node {node} {what}")
}

pub(super) fn describe_adoption(standby: u32) -> String {
    format!("node {standby} is still adopting the sessions of a node that has stopped")
}

/// Names the groups and appends the matching verb: `shard 3 has`, or `meta and shard 3 have`.
pub(super) fn have(groups: &[Option<u16>]) -> String {
    format!("{} {}", named(groups), if groups.len() == 1 { "has" } else { "have" })
}
