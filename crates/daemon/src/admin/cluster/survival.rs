//! What the cluster survives now, by the voters that its groups really have.

use std::collections::BTreeSet;

use conclave_meta::ZONES_MIN;
use conclave_meta::survival::{ClusterView, FailureDomains, Flaw, GroupView, Votes, nodes_survived};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::health::have;
use super::{ClusterStatus, NodeRow, NodeStands, RaftGroupRow, named};

/// The further failures after which all rooms and accounts would still be served.
#[derive(Clone, Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug, Default)]
pub struct Survival {
    /// How many nodes may fail at once, whichever they are.
    pub nodes: u32,
    /// Whether any one zone may fail. False without the setting `zone`.
    pub zone: bool,
    /// Whether any one machine may fail. False without the setting `machine`.
    pub machine: bool,
    /// The same in words, such as `any one zone` or `no failure, because node 3 is down`.
    pub summary: String,
}

impl ClusterStatus {
    pub(super) fn survival(&self, view: &ClusterView) -> Survival {
        let groups: Vec<Votes> = view.groups.iter().map(|group| view.votes(group)).collect();
        let nodes = nodes_survived(&groups);
        let zones = self.domains(|line| &line.zone);
        let machines = self.domains(|line| &line.machine);
        let zone = zones.any_may_fail(&groups);

        let mut summary = match (nodes, zone) {
            (0, _) => format!("no failure, because {}", weaknesses(view).join(", and ")),
            (1, true) => "any one zone".to_owned(),
            (1, false) => "any one node".to_owned(),
            (_, true) => "any one zone, or any two nodes".to_owned(),
            (_, false) => "any two nodes".to_owned(),
        };

        let mut fatal = Vec::new();
        for (kind, domains) in [("zone", &zones), ("machine", &machines)] {
            let needed = domains.named.iter().filter(|(_, lost)| !groups.iter().all(|group| group.survives(lost)));
            fatal.extend(needed.map(|(name, _)| format!("{kind} {name}")));
        }
        if nodes > 0 && !fatal.is_empty() {
            summary += &format!(", but not {}", fatal.join(" or "));
        }

        Survival { nodes: nodes.try_into().unwrap_or(0), zone, machine: machines.any_may_fail(&groups), summary }
    }

    fn domains(&self, name: fn(&NodeRow) -> &Option<String>) -> FailureDomains {
        let joined = self.nodes.iter().filter(|line| line.stands != NodeStands::Invited);
        FailureDomains::of(joined.map(|line| (line.node, name(line).clone())))
    }

    /// The warnings about zones, machines and moves of replicas.
    pub(super) fn placement_warnings(&self) -> Vec<String> {
        let mut warnings = Vec::from_iter(self.zone_warning());

        for (machine, nodes) in self.domains(|line| &line.machine).named {
            let votes = |group: &RaftGroupRow| group.voters.iter().filter(|voter| nodes.contains(voter)).count();
            let stopped = self.groups.iter().filter(|group| votes(group) > 1 && votes(group) * 2 >= group.voters.len());
            let stopped: Vec<Option<u16>> = stopped.map(|group| group.shard).collect();
            if !stopped.is_empty() {
                warnings.push(format!(
                    "{} share the machine {machine}, whose failure would stop {}; give each node a machine of its own",
                    listed(&nodes),
                    named(&stopped)
                ));
            }
        }

        let view = self.view();
        for node in view.nodes.keys().filter(|node| view.is_replaced(**node)) {
            warnings.push(format!(
                "node {node} is down, and other nodes have replaced its replicas: restart it, or remove it with `conclave \
                 cluster remove {node}`"
            ));
        }
        warnings
    }

    fn zone_warning(&self) -> Option<String> {
        let zones = self.domains(|line| &line.zone);
        let names: Vec<&str> = zones.named.keys().map(String::as_str).collect();
        if !names.is_empty() && !zones.unknown.is_empty() {
            let nodes = listed(&zones.unknown);
            return Some(format!(
                "`zone` is not set on {nodes}; until all nodes have one, no replicas move for zones or for even shares"
            ));
        }

        // A site with one zone does not expect to survive it.
        (2..ZONES_MIN).contains(&names.len()).then(|| {
            format!("there are only the zones {}; the cluster needs three to survive the loss of one", names.join(" and "))
        })
    }
}

/// Why some groups can spare no voter.
fn weaknesses(view: &ClusterView) -> Vec<String> {
    match view.members().count() {
        1 => return vec!["the cluster has only one node".to_owned()],
        2 => return vec!["the cluster has only two nodes".to_owned()],
        _ => {}
    }

    let weak: Vec<&GroupView> = view.groups.iter().filter(|group| view.votes(group).spare() < Some(1)).collect();
    let mut flaws = BTreeSet::new();
    for group in &weak {
        flaws.extend(group.voters.iter().filter_map(|voter| Some((*voter, described(view.flaw(group, *voter)?)))));
    }
    if !flaws.is_empty() {
        return flaws.into_iter().map(|(node, flaw)| format!("node {node} {flaw}")).collect();
    }

    let unled: Vec<Option<u16>> = weak.iter().filter(|group| !group.is_led).map(|group| group.name).collect();
    if !unled.is_empty() {
        return vec![format!("{} no reachable leader", have(&unled))];
    }
    let small: Vec<Option<u16>> = weak.iter().map(|group| group.name).collect();
    vec![format!("{} fewer than three voters", have(&small))]
}

fn described(flaw: Flaw) -> &'static str {
    match flaw {
        Flaw::Removed => "was removed",
        Flaw::Down => "is down",
        Flaw::StalledDisk => "has a stalled disk",
        Flaw::BadLink => "has a bad link",
        Flaw::Silent => "is not responding",
        Flaw::CatchingUp => "is catching up",
    }
}

/// `node 1`, or `nodes 1, 4`.
fn listed(nodes: &BTreeSet<u32>) -> String {
    let numbers: Vec<String> = nodes.iter().map(u32::to_string).collect();
    format!("node{} {}", if numbers.len() > 1 { "s" } else { "" }, numbers.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures;

    /// `zones` has one character per node: its zone, or `-` for no zone. The node of a capital letter is down and absent.
    fn status(zones: &str, voters: &[u32]) -> ClusterStatus {
        let nodes = (1..).zip(zones.chars()).map(|(node, zone)| NodeRow {
            zone: zone.is_alphabetic().then(|| zone.to_lowercase().to_string()),
            absent: zone.is_uppercase(),
            ..fixtures::node(node, if zone.is_uppercase() { NodeStands::Down } else { NodeStands::Serving })
        });
        ClusterStatus::new("c".to_owned(), 1, 14, nodes.collect(), vec![fixtures::group(Some(0), Some(1), voters, &[])])
    }

    #[test]
    fn the_summary_goes_by_the_voters_that_work() {
        for (zones, voters, summary) in [
            ("-", &[1][..], "no failure, because the cluster has only one node"),
            ("---", &[1, 2], "no failure, because shard 0 has fewer than three voters"),
            ("---", &[1, 2, 3], "any one node"),
            ("ab-", &[1, 2, 3], "any one node"),
            ("abca", &[1, 2, 3], "any one zone"),
            ("abca", &[1, 2, 4], "any one node, but not zone a"),
            ("abCa", &[1, 2, 3], "no failure, because node 3 is down"),
            ("-----", &[1, 2, 3, 4, 5], "any two nodes"),
            ("abcab", &[1, 2, 3, 4, 5], "any one zone, or any two nodes"),
            ("abCab", &[1, 2, 3, 4, 5], "any one node, but not zone a or zone b"),
        ] {
            assert_eq!(status(zones, voters).survives.summary, summary, "{zones} {voters:?}");
        }
    }

    #[test]
    fn warnings_name_missing_zones_and_shared_machines() {
        let warning = |status: ClusterStatus| status.placement_warnings().concat();
        assert_eq!(["abc", "aaa", "---"].map(|zones| warning(status(zones, &[1, 2, 3]))), [""; 3]);
        assert!(warning(status("aba", &[1, 2, 3])).starts_with("there are only the zones a and b;"));
        assert!(warning(status("abc-", &[1, 2, 3])).starts_with("`zone` is not set on node 4;"));

        let mut shared = status("abab", &[1, 2, 3]);
        shared.nodes.iter_mut().for_each(|line| line.machine = line.zone.take());
        assert_eq!(shared.placement_warnings().len(), 1);
        assert!(warning(shared).starts_with("nodes 1, 3 share the machine a, whose failure would stop shard 0;"));
    }

    #[test]
    fn a_replaced_node_holds_up_no_stop() {
        assert_eq!(status("abcC", &[1, 2, 4]).against_stopping(1)[0], "node 4 is down");

        let repaired = status("abcC", &[1, 2, 3]);
        assert!(repaired.against_stopping(1).is_empty() && repaired.view().is_settled());
        assert!(repaired.placement_warnings()[0].starts_with("node 4 is down, and other nodes have replaced"));
    }
}
