use expect_test::{Expect, expect};

use super::*;

fn node(node: u32, stands: NodeStands) -> NodeLine {
    NodeLine::for_tests(node, stands)
}

fn group(shard: Option<u16>, leader: Option<u32>, voters: &[u32], behind: &[(u32, u64)]) -> GroupLine {
    let behind = behind.iter().map(|&(node, entries)| Behind { node, entries }).collect();
    let (preferred, voters, learners) = (None, voters.to_vec(), Vec::new());
    GroupLine { shard, leader, preferred, voters, learners, committed: Some(9), applied: Some(9), behind }
}

fn check(nodes: &[NodeLine], groups: &[GroupLine], expected: Expect) {
    let status = ClusterStatus::new("c".to_owned(), 1, 1, nodes.to_vec(), groups.to_vec());
    expected.assert_eq(&format!("{:?}\n{}\n", status.health, status.reasons.join("\n")));
}

#[test]
fn health_is_as_bad_as_its_worst_reason() {
    use NodeStands::{Down, Invited, Serving};
    let all = [node(1, Serving), node(2, Serving), node(3, Serving), node(4, Invited)];
    let well = group(None, Some(1), &[1, 2, 3], &[(2, 10_000)]);
    check(
        &all,
        std::slice::from_ref(&well),
        expect![[r#"
        Healthy

    "#]],
    );
    check(
        &all,
        &[well.clone(), group(Some(0), Some(1), &[1, 2], &[]), group(Some(1), Some(1), &[1, 2, 3], &[(3, 10_001)])],
        expect![[r#"
            Degraded
            shard 0 has fewer than 3 replicas; more are being added
            a replica of shard 1 is more than 10000 entries behind
        "#]],
    );
    let one_down = [node(1, Serving), node(2, Serving), node(3, Down)];
    check(
        &one_down,
        &[group(None, Some(1), &[1, 2, 3], &[(3, 99_999)])],
        expect![[r#"
        Degraded
        node 3 is down: restart it, or remove it with `conclave cluster remove 3`
    "#]],
    );
    let homeless =
        [group(None, None, &[1, 2, 3], &[]), group(Some(0), None, &[1, 2, 3], &[]), group(Some(1), None, &[1, 2, 3], &[])];
    check(
        &one_down,
        &homeless,
        expect![[r#"
            Unavailable
            meta and shards 0-1 have no reachable leader; check that a majority of the replicas is running
            node 3 is down: restart it
            the missing nodes cannot be removed, because their shards have lost quorum. Restart them. If their disks are lost, recover the data of the other nodes with `conclave backup salvage`
        "#]],
    );
    let unheard = GroupLine { committed: None, applied: None, ..well.clone() };
    check(
        &[node(1, Serving), node(2, Serving)],
        &[GroupLine { voters: vec![1, 2], ..unheard }],
        expect![[r#"
            Unavailable
            meta has no reachable leader; check that a majority of the replicas is running
            the cluster has only two nodes and loses quorum if either fails; add a third node to tolerate one failure
        "#]],
    );
    check(
        &[node(1, Serving)],
        &[group(Some(0), Some(1), &[1], &[])],
        expect![[r#"
        Healthy

    "#]],
    );
}

#[test]
fn ranges_are_compact() {
    for (numbers, expected) in
        [(&[][..], ""), (&[4], "4"), (&[0, 1], "0-1"), (&[0, 2, 3, 4, 9], "0, 2-4, 9"), (&[65_534, 65_535], "65534-65535")]
    {
        assert_eq!(ranges(numbers), expected);
    }
}
