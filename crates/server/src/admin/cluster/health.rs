//! How healthy a cluster is, and why.

use std::ops::RangeBounds;

use conclave_cluster::meta::REPLICAS;
use conclave_cluster::wholeness::BEHIND_MAX;
use conclave_node::telemetry::alarms::Alarm;

use super::{ClusterHealth, ClusterStatus, GroupLine, LAG_OF_EMPTY_MIN, NodeLine, NodeStands, named};

impl ClusterStatus {
    /// Builds a status, and derives the health from the nodes and groups.
    pub fn new(cluster: String, told_by: u32, feature_level: u32, nodes: Vec<NodeLine>, groups: Vec<GroupLine>) -> ClusterStatus {
        let mut status = ClusterStatus { cluster, told_by, feature_level, nodes, groups, ..ClusterStatus::default() };
        status.gateway = status.nodes.iter().find(|line| line.gateway().is_some() && !line.is_away()).map(|line| line.node);
        status.prefer_no_held_down_node();
        status.judge_leaders();
        status.judge_nodes();
        status.judge_replicas();
        status.judge_contents();
        status.judge_alarms();
        status.survives = status.survival();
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
        self.groups.iter().all(GroupLine::is_led)
    }

    /// The alarms of all nodes, as they appear in `reasons`.
    pub fn alarms(&self) -> Vec<String> {
        self.by_text(|_, figures| figures.alarms.values().cloned().collect())
    }

    /// The entries of `reasons` for the nodes that serve while they are being removed.
    pub(super) fn gradual_removals(&self) -> Vec<String> {
        self.nodes.iter().filter(|line| line.leaves_gradually && line.serves()).filter_map(|line| self.against(line)).collect()
    }

    /// The entries of `reasons` that hold up a restart. Alarms and gradual removals do not, because either may last until a node
    /// restarts.
    pub fn faults(&self) -> Vec<String> {
        let ignored = [self.alarms(), self.gradual_removals()].concat();
        self.reasons.iter().filter(|reason| !ignored.contains(reason)).cloned().collect()
    }

    /// Reports the groups whose leader did not respond.
    fn judge_leaders(&mut self) {
        let homeless: Vec<Option<u16>> = self.groups.iter().filter(|group| !group.is_led()).map(|group| group.shard).collect();
        if !homeless.is_empty() {
            let text = format!("{} no reachable leader; check that a majority of the replicas is running", have(&homeless));
            self.degrade(ClusterHealth::Unavailable, text);
        }
    }

    fn judge_nodes(&mut self) {
        let all_serve = !self.nodes.iter().any(NodeLine::is_away);
        if self.members() == 2 && all_serve {
            let text =
                "the cluster has only two nodes and loses quorum if either fails; add a third node to tolerate one failure";
            self.degrade(ClusterHealth::Degraded, text.to_owned());
        }
        let said: Vec<String> = self.nodes.iter().filter_map(|line| self.against(line)).collect();
        said.into_iter().for_each(|text| self.degrade(ClusterHealth::Degraded, text));
        if !self.has_two_histories() && self.nodes.iter().any(|line| self.is_missed(line)) {
            let text = "the missing nodes cannot be removed, because their shards have lost quorum. Restart them. If \
                their disks are lost, recover the data of the other nodes with `conclave backup salvage`";
            self.degrade(ClusterHealth::Unavailable, text.to_owned());
        }
    }

    /// A message that tells the operator what is wrong with a node and how to fix it; `None` if there is nothing to report.
    fn against(&self, line: &NodeLine) -> Option<String> {
        let node = line.node;
        Some(match line.stands {
            NodeStands::Down | NodeStands::Silent if self.is_behind_bad_link(node) => {
                format!("node {node} runs, but not all nodes reach it")
            }
            NodeStands::Down | NodeStands::Silent if self.has_two_histories() => {
                format!("node {node} is not responding: keep its data directory")
            }
            NodeStands::Down if self.is_replaced(line) => return None,
            NodeStands::Down if self.is_missed(line) => {
                format!("node {node} is down: restart it")
            }
            NodeStands::Silent if self.is_missed(line) => {
                format!("node {node} is not responding: restart it if it is not running")
            }
            NodeStands::Down if line.leaves_gradually => {
                format!("node {node} is down, and is being removed: it stays in this list until other nodes have its shards")
            }
            NodeStands::Down => format!("node {node} is down: restart it, or remove it with `conclave cluster remove {node}`"),
            NodeStands::Silent => format!("node {node} is not responding; the other nodes have not declared it down yet"),
            NodeStands::Drained => {
                format!("node {node} is drained: it accepts no clients until a restart or `conclave cluster undrain {node}`")
            }
            NodeStands::Leaving => {
                format!("node {node} is being removed: it stays in this list until its replicas have moved to other nodes")
            }
            NodeStands::Invited | NodeStands::Serving | NodeStands::Draining => return None,
        })
    }

    /// Replacing a node could then destroy the only copy of one history.
    pub(crate) fn has_two_histories(&self) -> bool {
        let mut figures = self.nodes.iter().filter_map(|line| line.figures.as_ref());
        figures.any(|figures| figures.alarms.contains_key(Alarm::TwoHistories.name()))
    }

    /// Whether the node is an unreachable voter of a group without a leader. Such a node cannot be removed, because removal needs
    /// a quorum in each of the node's groups.
    fn is_missed(&self, line: &NodeLine) -> bool {
        line.is_away()
            && !self.is_behind_bad_link(line.node)
            && self.groups.iter().any(|group| !group.is_led() && group.voters.contains(&line.node))
    }

    /// How many nodes belong to the cluster, and will stay in it.
    pub(super) fn members(&self) -> usize {
        self.nodes.iter().filter(|line| line.is_member()).count()
    }

    fn judge_replicas(&mut self) {
        let replicas = self.members().min(REPLICAS);
        let short = |group: &&GroupLine| group.voters.len() < replicas;
        let few: Vec<Option<u16>> = self.groups.iter().filter(short).map(|group| group.shard).collect();
        if !few.is_empty() {
            self.degrade(ClusterHealth::Degraded, format!("{} fewer than {replicas} replicas; more are being added", have(&few)));
        }

        let empty = self.groups_with_lag(LAG_OF_EMPTY_MIN..);
        if !empty.is_empty() {
            self.degrade(ClusterHealth::Degraded, format!("a replica of {} has none of the log yet", named(&empty)));
        }

        let late = self.groups_with_lag(BEHIND_MAX + 1..LAG_OF_EMPTY_MIN);
        if !late.is_empty() {
            self.degrade(
                ClusterHealth::Degraded,
                format!("a replica of {} is more than {BEHIND_MAX} entries behind", named(&late)),
            );
        }
    }

    /// The groups in which the replica of a serving node lags by a number of entries within `lags`.
    fn groups_with_lag(&self, lags: impl RangeBounds<u64>) -> Vec<Option<u16>> {
        let is_up = |node: u32| self.nodes.iter().any(|line| line.node == node && line.serves());
        let has_lag = |group: &&GroupLine| group.behind.iter().any(|behind| lags.contains(&behind.entries) && is_up(behind.node));
        self.groups.iter().filter(has_lag).map(|group| group.shard).collect()
    }

    fn judge_contents(&mut self) {
        let mut texts: Vec<String> = self.nodes.iter().flat_map(|line| self.shortfalls(line.node)).collect();

        // An older node reports only this count.
        texts.extend(self.by_text(|line, figures| match figures.files_missing {
            missing @ 1.. if line.inventory.is_none() => {
                vec![format!("has yet to fetch {missing} of the uploaded files; if that lasts, check the free disk space")]
            }
            _ => Vec::new(),
        }));
        texts.into_iter().for_each(|text| self.degrade(ClusterHealth::Degraded, text));
    }

    fn judge_alarms(&mut self) {
        for text in self.alarms() {
            self.degrade(ClusterHealth::Degraded, text);
        }
    }

    fn degrade(&mut self, health: ClusterHealth, reason: String) {
        self.health = self.health.max(health);
        self.reasons.push(reason);
    }
}

/// Names the groups and appends the matching verb: `shard 3 has`, or `meta and shard 3 have`.
pub(super) fn have(groups: &[Option<u16>]) -> String {
    format!("{} {}", named(groups), if groups.len() == 1 { "has" } else { "have" })
}
