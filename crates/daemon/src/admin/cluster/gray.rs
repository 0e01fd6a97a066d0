//! What the status makes of bad links and disks. [`conclave_meta::scores`] has the rules that find them.

use conclave_meta::scores::ScoreVerdict;
use conclave_node::telemetry::alarms::Alarm;
use serde::{Deserialize, Serialize};

use super::{ClusterStatus, NodeStands};

const ALARMS: [Alarm; 3] = [Alarm::DiskStalled, Alarm::LinkDown, Alarm::LinkUnsteady];

/// A node's score, and its view of its peers.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug, Default)]
#[serde(default)]
pub struct ScoreFigures {
    /// The number of peers to which the node has a steady link, or 0 while its disk stalls.
    pub value: u32,
    /// The running peers to which its link is down or unsteady.
    pub bad_links: Vec<u32>,
    /// The peers to which it gives no homes for now.
    pub held_down: Vec<u32>,
    /// Whether most links of the cluster lose or delay probes.
    pub are_all_links_late: bool,
}

impl ScoreFigures {
    pub fn of(verdict: &ScoreVerdict) -> Option<ScoreFigures> {
        Some(ScoreFigures {
            value: verdict.score?,
            bad_links: verdict.cut.union(&verdict.unsteady).copied().collect(),
            held_down: verdict.held_down.iter().copied().collect(),
            are_all_links_late: verdict.are_all_links_late,
        })
    }
}

impl ClusterStatus {
    pub(crate) fn is_disk_stalled(&self, node: u32) -> bool {
        self.nodes.iter().any(|line| line.node == node && line.has_alarm(Alarm::DiskStalled))
    }

    pub(crate) fn silent_nodes(&self) -> impl Iterator<Item = u32> {
        self.nodes.iter().filter(|line| line.stands == NodeStands::Silent).map(|line| line.node)
    }

    /// Another node that has no bad link. Its disk must work too, or its replica of meta is stale.
    pub(crate) fn choose_witness(&self) -> Option<u32> {
        let has_good_links = |node: u32| self.score_of(node).is_some_and(|score| score.bad_links.is_empty());
        let mut others = self.nodes.iter().filter(|line| line.node != self.told_by && !line.is_away()).map(|line| line.node);
        others.find(|node| has_good_links(*node) && !self.is_disk_stalled(*node))
    }

    /// The alarms about links and disks, as they appear in `reasons`.
    pub(crate) fn gray_alarms(&self) -> Vec<String> {
        self.by_text(|_, figures| ALARMS.iter().filter_map(|alarm| figures.alarms.get(alarm.name())).cloned().collect())
    }

    /// A shard does not move to a node that its leader holds down, so nobody should wait for that.
    pub(super) fn prefer_no_held_down_node(&mut self) {
        let mut groups = std::mem::take(&mut self.groups);
        for group in &mut groups {
            if let Some(score) = group.leader.and_then(|leader| self.score_of(leader)) {
                group.preferred.take_if(|node| score.held_down.contains(node));
            }
        }
        self.groups = groups;
    }

    pub(super) fn gray_warnings(&self) -> Vec<String> {
        let running = self.nodes.iter().filter(|line| !line.is_away()).map(|line| line.node);
        let held_down = running.filter(|node| self.scores().any(|score| score.held_down.contains(node)));
        let mut warnings: Vec<String> = held_down
            .map(|node| format!("node {node} gets no homes until its links and its disk have been steady for a while"))
            .collect();

        if self.scores().any(|score| score.are_all_links_late) {
            let text = "most links between the nodes lose or delay packets, so moving homes would not help; check the network, \
                and the CPU of all nodes";
            warnings.push(text.to_owned());
        }
        warnings
    }

    fn score_of(&self, node: u32) -> Option<&ScoreFigures> {
        self.nodes.iter().find(|line| line.node == node)?.figures.as_ref()?.score.as_ref()
    }

    fn scores(&self) -> impl Iterator<Item = &ScoreFigures> {
        self.nodes.iter().filter_map(|line| line.figures.as_ref()?.score.as_ref())
    }
}

#[cfg(test)]
mod tests {
    use super::super::NodeStands::{self, Serving, Silent};
    use super::*;
    use crate::admin::cluster::NodeFigures;
    use crate::fixtures;

    /// A cluster in which node 1 reports an alarm and bad links.
    fn status(stands: &[NodeStands], alarm: Alarm, bad_links: &[u32]) -> ClusterStatus {
        let mut status = fixtures::status(stands);
        status.nodes[0].figures = Some(NodeFigures {
            alarms: [(alarm.name().to_owned(), "the cause".to_owned())].into(),
            score: Some(ScoreFigures { bad_links: bad_links.to_vec(), ..ScoreFigures::default() }),
            ..NodeFigures::default()
        });
        status
    }

    #[test]
    fn a_stop_must_leave_a_majority_with_working_disks_and_links() {
        for (size, alarm, bad_links, may_stop) in [
            (3, Alarm::DiskStalled, &[][..], &[1][..]),
            (3, Alarm::LinkDown, &[2], &[1, 2]),
            (3, Alarm::LinkUnsteady, &[2, 3], &[1]),
            (5, Alarm::DiskStalled, &[], &[1, 2, 3, 4, 5]),
        ] {
            let mut status = status(&vec![Serving; size], alarm, bad_links);
            status.look_ahead(0, None);
            assert_eq!(status.may_stop, may_stop, "{alarm:?}");
            assert!(size == 5 || status.against_stopping(3).contains(&"node 1: the cause".to_owned()));
        }
    }

    #[test]
    fn a_witness_is_another_node_with_working_links_and_disk() {
        for (told_by, alarm, bad_links, expected) in [
            (2, Alarm::ClockWrong, &[][..], Some(1)),
            (1, Alarm::ClockWrong, &[], None),
            (2, Alarm::DiskStalled, &[], None),
            (2, Alarm::LinkDown, &[3], None),
        ] {
            let status = ClusterStatus { told_by, ..status(&[Serving, Serving, Silent], alarm, bad_links) };
            assert_eq!(status.choose_witness(), expected, "{alarm:?}, asked at node {told_by}");
        }
    }

    #[test]
    fn a_node_behind_a_cut_link_is_no_case_for_a_salvage() {
        let mut cut = status(&[Serving, Silent, Serving], Alarm::LinkDown, &[2]);
        cut.groups[1].applied = None;

        let reasons = ClusterStatus::new(cut.cluster, 1, 1, cut.nodes, cut.groups).reasons.join("; ");
        assert!(reasons.contains("node 2 runs, but") && !reasons.contains("salvage"), "{reasons}");
    }
}
