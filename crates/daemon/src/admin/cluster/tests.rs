use super::*;
use crate::fixtures;

#[track_caller]
fn check(nodes: &[NodeRow], groups: &[RaftGroupRow], health: ClusterHealth, reasons: &[&str]) {
    let status = ClusterStatus::new("c".to_owned(), 1, 1, nodes.to_vec(), groups.to_vec());
    assert_eq!(status.health, health);
    assert_eq!(status.reasons, reasons);
}

#[test]
fn an_empty_replica_of_a_restored_cluster_is_not_counted_in_entries() {
    let nodes = [1, 2, 3].map(|node| fixtures::node(node, NodeStands::Serving));
    let meta = fixtures::group(None, Some(1), &[1, 2, 3], &[(3, LAG_OF_EMPTY_MIN)]);

    check(&nodes, &[meta], ClusterHealth::Degraded, &["a replica of meta has none of the log yet"]);
}

#[test]
fn health_is_as_bad_as_its_worst_reason() {
    use ClusterHealth::{Degraded, Healthy, Unavailable};
    use NodeStands::{Down, Invited, Serving};
    let (node, group) = (fixtures::node, fixtures::group);
    let all = [node(1, Serving), node(2, Serving), node(3, Serving), node(4, Invited)];
    let well = group(None, Some(1), &[1, 2, 3], &[(2, 10_000)]);
    check(&all, std::slice::from_ref(&well), Healthy, &[]);
    let reasons =
        ["shard 0 has fewer than 3 replicas; more are being added", "a replica of shard 1 is more than 10000 entries behind"];
    let groups = [well.clone(), group(Some(0), Some(1), &[1, 2], &[]), group(Some(1), Some(1), &[1, 2, 3], &[(3, 10_001)])];
    check(&all, &groups, Degraded, &reasons);
    let one_down = [node(1, Serving), node(2, Serving), node(3, Down)];
    let reasons = ["node 3 is down: restart it, or remove it with `conclave cluster remove 3`"];
    check(&one_down, &[group(None, Some(1), &[1, 2, 3], &[(3, 99_999)])], Degraded, &reasons);
    let homeless = [None, Some(0), Some(1)].map(|shard| group(shard, None, &[1, 2, 3], &[]));
    let reasons = [
        "meta and shards 0-1 have no reachable leader; check that a majority of the replicas is running",
        "node 3 is down: restart it",
        "the missing nodes cannot be removed, because their shards have lost quorum. Restart them. If their disks are lost, \
         recover the data of the other nodes with `conclave backup salvage`",
    ];
    check(&one_down, &homeless, Unavailable, &reasons);
    let unheard = RaftGroupRow { committed: None, applied: None, ..well.clone() };
    let reasons = [
        "meta has no reachable leader; check that a majority of the replicas is running",
        "the cluster has only two nodes and loses quorum if either fails; add a third node to tolerate one failure",
    ];
    check(&[node(1, Serving), node(2, Serving)], &[RaftGroupRow { voters: vec![1, 2], ..unheard }], Unavailable, &reasons);
    check(&[node(1, Serving)], &[group(Some(0), Some(1), &[1], &[])], Healthy, &[]);
}

#[test]
fn ranges_are_compact() {
    for (numbers, expected) in
        [(&[][..], ""), (&[4], "4"), (&[0, 1], "0-1"), (&[0, 2, 3, 4, 9], "0, 2-4, 9"), (&[65_534, 65_535], "65534-65535")]
    {
        assert_eq!(ranges(numbers), expected);
    }
}

#[test]
fn the_status_advises_no_removal_while_there_are_two_histories() {
    let mut nodes = [1, 2, 3].map(|node| fixtures::node(node, NodeStands::Serving));
    let alarms = [("two_histories".to_owned(), "two histories".to_owned())].into();
    nodes[0].figures = Some(NodeFigures { alarms, ..NodeFigures::default() });
    nodes[2].stands = NodeStands::Down;

    let reasons = ["node 3 is not responding: keep its data directory", "node 1: two histories"];
    check(&nodes, &[fixtures::group(None, Some(1), &[1, 2, 3], &[])], ClusterHealth::Degraded, &reasons);
}
