use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};

use super::*;
use crate::wholeness::{BEHIND_MAX, Wholeness};

/// A cluster whose only group is shard 0. Each word describes a node, from 1 on, and `+` joins its facts.
fn view(nodes: &str) -> ClusterView {
    let mut view = ClusterView::default();
    let mut group = GroupView { name: Some(0), is_led: true, ..GroupView::default() };

    for (number, facts) in (1..).zip(nodes.split(' ')) {
        let mut node = NodeView::default();
        group.voters.push(number);
        group.replicas.insert(number, Wholeness::Whole);

        for fact in facts.split('+') {
            match fact {
                "ok" => {}
                "invited" => node.phase = NodePhase::Invited,
                "silent" => node.phase = NodePhase::Silent,
                "draining" => node.phase = NodePhase::Draining,
                "drained" => node.phase = NodePhase::Drained,
                "leaving" => node.phase = NodePhase::Leaving,
                "down" => node.phase = NodePhase::Down,
                "gradual" => node.leaves_gradually = true,
                "absent" => node.is_absent = true,
                "stalled" => node.is_disk_stalled = true,
                "gateway" => node.is_taking_over_gateway = true,
                "adopting" => node.is_adopting = true,
                "scored" => node.score = Some(1),
                "forked" => view.has_two_histories = true,
                "unled" => group.is_led = false,
                "growing" => group.is_growing = true,
                "nonvoter" => group.voters.retain(|voter| *voter != number),
                "incoming" => group.incoming.push(number),
                "fetching" => drop(group.replicas.insert(number, Wholeness::Fetching)),
                "lagging" => lag(&mut group, number, BEHIND_MAX),
                "late" => lag(&mut group, number, BEHIND_MAX + 1),
                "empty" => lag(&mut group, number, 1 << 32),
                _ => node.bad_links.push(fact.strip_prefix("cut").unwrap().parse().unwrap()),
            }
        }
        view.nodes.insert(number, node);
    }

    view.groups.push(group);
    view
}

fn lag(group: &mut GroupView, node: u32, entries: u64) {
    group.lags.insert(node, entries);
    group.replicas.insert(node, Wholeness::Unstored(entries));
}

/// The `Debug` form, without the name of the only group.
fn shown(verdict: impl std::fmt::Debug) -> String {
    format!("{verdict:?}").replace("([Some(0)])", "").replace("[Some(0)], ", "").replace(['[', ']'], "")
}

#[test]
fn each_action_counts_its_own_voters() {
    for (nodes, stop, restart, removal) in [
        ("ok ok ok", "", "", ""),
        ("fetching+stalled ok ok", "", "", ""),
        ("ok ok", "NoQuorum", "NoQuorum", ""),
        ("ok ok lagging", "NoQuorum", "", ""),
        ("ok ok fetching", "NoQuorum", "", ""),
        ("ok ok drained", "NodeAway(3, Drained), NoQuorum", "", ""),
        ("ok ok leaving", "NodeAway(3, Leaving), NoQuorum", "", ""),
        ("ok ok leaving+gradual", "", "", ""),
        ("ok ok silent", "NodeAway(3, Silent), NoQuorum", "NoQuorum", "NeedsSilentNode"),
        ("ok ok down", "NodeAway(3, Down), NoQuorum", "NoQuorum", "NoWorkingQuorum"),
        ("ok ok stalled", "NoWorkingQuorum", "", "NoWorkingQuorum"),
        ("ok ok cut2", "NoWorkingQuorum", "", "NoWorkingQuorum"),
        ("ok ok cut1", "", "", ""),
        ("ok ok gateway", "GatewayTakeover(3)", "", ""),
        ("adopting ok ok", "Adoption(1)", "", "Adoption(1)"),
        ("ok ok adopting down+absent+nonvoter", "Adoption(3)", "", ""),
        ("growing ok ok", "Growing", "", ""),
        ("unled ok", "NoLeader", "", ""),
        ("drained drained", "NodeAway(2, Drained), NoQuorum", "", ""),
        ("nonvoter+growing ok ok", "", "", ""),
        ("ok ok ok invited+nonvoter", "", "", ""),
        ("ok ok ok down+absent+nonvoter", "", "", ""),
        ("ok ok ok down+absent+nonvoter+incoming", "NodeAway(4, Down)", "", ""),
        ("ok ok ok ok down+absent", "NodeAway(5, Down)", "", ""),
        ("down ok ok down", "", "NoQuorum", ""),
    ] {
        let view = view(nodes);
        let future = [(Some(0), others(&view.groups[0], 1))].into();

        let found = [Action::Stop, Action::Restart, Action::Remove(&future)].map(|action| shown(view.check(action, 1)));
        assert_eq!(found, [stop, restart, removal], "{nodes}");
    }
    assert_eq!(view("ok").check(Action::Stop, 2), [Objection::NoSuchNode]);
    assert_eq!(view("ok").check(Action::Stop, 1)[0].groups(), [Some(0)]);
}

#[test]
fn a_drained_node_waits_only_if_that_can_help() {
    for (nodes, when_safe, expected) in [
        ("ok drained ok", false, "Safe"),
        ("ok drained drained", true, "Safe"),
        ("ok drained drained", false, "Harm"),
        ("drained drained ok", true, "Wait"),
        ("ok drained down", true, "Wait"),
        ("ok drained down", false, "Harm"),
        ("ok drained", true, "Harm"),
        ("lagging drained", true, "Wait"),
        ("ok ok silent", true, "Harm"),
        ("draining ok down", true, "NobodyServes"),
    ] {
        let found = shown(view(nodes).after_drain(2, when_safe));
        assert!(found.starts_with(expected), "{nodes}, {when_safe}: {found}");
    }
}

#[test]
fn a_command_waits_for_each_fault_that_can_end() {
    for (nodes, faults, is_settled) in [
        ("ok", "", true),
        ("ok ok", "OnlyTwoNodes", true),
        ("ok ok invited", "OnlyTwoNodes", true),
        ("ok draining", "OnlyTwoNodes", false),
        ("ok nonvoter", "SoleVoter(1)", true),
        ("ok nonvoter+fetching", "SoleVoter(1), Incomplete(2)", false),
        ("ok nonvoter+incoming", "SoleVoter(1), FewReplicas(2)", false),
        ("ok nonvoter+down+absent", "Node(2, Down)", false),
        ("ok ok lagging", "", true),
        ("ok ok late", "LateReplica", false),
        ("ok ok empty", "EmptyReplica", false),
        ("ok ok nonvoter", "FewReplicas(3)", false),
        ("ok ok fetching", "Incomplete(3)", false),
        ("ok ok adopting", "Adoption(3)", false),
        ("ok adopting down", "Node(3, Down)", false),
        ("ok ok drained", "Node(3, Drained)", false),
        ("ok ok silent", "Node(3, Silent)", false),
        ("ok ok down+late+fetching", "Node(3, Down)", false),
        ("ok ok down+gradual", "Node(3, DownAndLeaving)", false),
        ("ok ok ok leaving", "Node(4, Leaving)", false),
        ("ok ok leaving+gradual", "OnlyTwoNodes, Node(3, LeavingGradually)", true),
        ("ok ok ok down+absent+nonvoter", "", true),
        ("unled down silent", "NoLeader, Node(2, DownAndMissed), Node(3, SilentAndMissed), LostQuorum", false),
        ("unled cut3 silent", "NoLeader, Node(3, BehindBadLink)", false),
        ("unled forked down", "NoLeader, Node(3, MayHaveOtherHistory)", false),
    ] {
        let view = view(nodes);
        assert_eq!(shown(view.faults()), faults, "{nodes}");
        assert_eq!(view.is_settled(), is_settled, "{nodes}");
        assert_eq!(view.faults().iter().any(Fault::is_outage), nodes.contains("unled"), "{nodes}");
    }
}

#[test]
fn a_voter_with_a_flaw_carries_no_group_through_a_failure() {
    for (nodes, flaw, has_caught_up) in [
        ("ok down", None, true),
        ("drained ok", None, false),
        ("lagging ok", None, false),
        ("late ok", Some(Flaw::CatchingUp), false),
        ("silent ok", Some(Flaw::Silent), false),
        ("down+stalled ok", Some(Flaw::Down), false),
        ("stalled ok", Some(Flaw::StalledDisk), true),
        ("ok cut1", Some(Flaw::BadLink), true),
        ("scored cut1", None, true),
    ] {
        let mut view = view(nodes);
        assert_eq!(view.flaw(&view.groups[0], 1), flaw, "{nodes}");
        assert_eq!(view.votes(&view.groups[0]).sound.contains(&1), flaw.is_none(), "{nodes}");
        assert_eq!(view.has_caught_up(1), has_caught_up, "{nodes}");

        view.nodes.remove(&1);
        assert_eq!(view.flaw(&view.groups[0], 1), Some(Flaw::Removed));
    }
}

fn others(group: &GroupView, node: u32) -> Vec<u32> {
    group.voters.iter().copied().filter(|voter| *voter != node).collect()
}

fn clusters() -> impl Strategy<Value = String> {
    let phase =
        prop_oneof![4 => Just("ok"), 1 => select(&["silent", "draining", "drained", "leaving", "down", "down+absent"][..])];
    let facts = &["gradual", "stalled", "nonvoter", "fetching", "lagging", "cut1", "cut2", "cut3"][..];
    let node = (phase, subsequence(facts, 0..2)).prop_map(|(phase, facts)| [vec![phase], facts].concat().join("+"));
    vec(node, 1..=5).prop_map(|nodes| nodes.join(" "))
}

/// Whether some leader among `voters` can commit an entry while `stopped` does not run.
fn can_commit(view: &ClusterView, voters: &[u32], stopped: Option<u32>) -> bool {
    let works = |voter: &&u32| Some(**voter) != stopped && !view.nodes[voter].is_away() && !view.nodes[voter].is_disk_stalled;
    let hears = |one: &u32, other: &u32| !view.nodes[one].bad_links.contains(other);

    voters.iter().filter(works).any(|leader| {
        let storing = voters.iter().filter(works).filter(|voter| hears(leader, voter) && hears(voter, leader));
        storing.count() > voters.len() / 2
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn after_an_allowed_action_a_serving_group_has_a_working_majority(nodes in clusters()) {
        let view = view(&nodes);
        let group = &view.groups[0];
        let serves = can_commit(&view, &group.voters, None);
        let future: FutureVoters = [(group.name, others(group, 1))].into();

        // The exceptions.
        let cannot_spare_any_voter = group.voters.len() <= 2;
        let has_no_clients = !view.nodes.values().any(NodeView::serves);
        let has_bad_disk_or_link = view.nodes.values().any(|node| node.is_disk_stalled || !node.bad_links.is_empty());

        for (action, voters, is_exception) in [
            (Action::Stop, &group.voters, false),
            (Action::Drain, &group.voters, cannot_spare_any_voter),
            (Action::Restart, &group.voters, has_no_clients || has_bad_disk_or_link),
            (Action::Remove(&future), &future[&group.name], false),
        ] {
            if serves && !is_exception && view.check(action, 1).is_empty() {
                prop_assert!(can_commit(&view, voters, Some(1)), "{action:?}");
            }
        }
    }
}
