//! Gathers the facts for the rules in [`conclave_meta::survival`]. They all come from the status, so a command can judge a
//! status too.

use conclave_meta::survival::{ClusterView, GroupView, NodePhase, NodeView};
use conclave_node::telemetry::alarms::Alarm;

use super::{ClusterStatus, NodeRow, NodeStands, RaftGroupRow};

impl ClusterStatus {
    pub fn view(&self) -> ClusterView {
        ClusterView {
            nodes: self.nodes.iter().map(|line| (line.node, line.view())).collect(),
            groups: self.groups.iter().map(|group| self.group_view(group)).collect(),
            has_two_histories: self.nodes.iter().any(|line| line.has_alarm(Alarm::TwoHistories)),
        }
    }

    fn group_view(&self, group: &RaftGroupRow) -> GroupView {
        let replicas = self.replicas(group);
        let holders = self.nodes.iter().map(|line| line.node).filter(|node| group.has(*node));

        GroupView {
            name: group.shard,
            is_led: group.is_led(),
            voters: group.voters.clone(),
            incoming: group.incoming.clone(),
            is_growing: group.is_moving() || self.is_about_to_grow(group),
            replicas: holders.map(|node| (node, replicas.wholeness(node))).collect(),
            lags: replicas.unstored,
        }
    }
}

impl NodeRow {
    pub(super) fn view(&self) -> NodeView {
        let score = self.figures.as_ref().and_then(|figures| figures.score.as_ref());
        let phase = match self.stands {
            NodeStands::Invited => NodePhase::Invited,
            NodeStands::Serving => NodePhase::Serving,
            NodeStands::Silent => NodePhase::Silent,
            NodeStands::Draining => NodePhase::Draining,
            NodeStands::Drained => NodePhase::Drained,
            NodeStands::Leaving => NodePhase::Leaving,
            NodeStands::Down => NodePhase::Down,
        };

        NodeView {
            phase,
            leaves_gradually: self.leaves_gradually,
            is_absent: self.absent,
            is_disk_stalled: self.has_alarm(Alarm::DiskStalled),
            score: score.map(|score| score.value),
            bad_links: score.map(|score| score.bad_links.clone()).unwrap_or_default(),
            is_taking_over_gateway: self.gateway().is_some_and(|gateway| gateway.is_taking_over),
            is_adopting: self.figures.as_ref().is_some_and(|figures| figures.is_adopting),
        }
    }

    pub(super) fn has_alarm(&self, alarm: Alarm) -> bool {
        self.figures.as_ref().is_some_and(|figures| figures.alarms.contains_key(alarm.name()))
    }
}
