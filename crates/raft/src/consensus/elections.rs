//! Tests of elections after links are cut, and after a transfer.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::future::join_all;
use openraft::raft::VoteRequest;

use super::codec;
use super::trial::{MANY_GROUPS, Trial, TrialGroup};
use super::types::Vote;
use crate::{Group, GroupId, Leader, NodeId};

/// For each node from 1 on, the higher nodes to which it keeps its links. Every graph of up to five nodes is an induced subgraph
/// of this one, so a single cut tries them all.
const LINKS: [&[u64]; 10] =
    [&[2, 3, 4, 5, 8], &[3, 4, 5, 6, 7, 8, 9], &[4, 5, 6, 7, 10], &[5, 7], &[], &[10], &[10], &[10], &[], &[]];

const NODES: u64 = LINKS.len() as u64;

/// More groups at once would overload a small machine.
const GROUPS_MAX: usize = 16;

fn are_linked(one: u64, other: u64) -> bool {
    one == other || LINKS[one.min(other) as usize - 1].contains(&one.max(other))
}

/// All sequences of `length` different nodes out of `nodes`.
fn sequences(nodes: &[u64], length: usize) -> Vec<Vec<u64>> {
    if length == 0 {
        return vec![Vec::new()];
    }

    let mut all = Vec::new();
    for shorter in sequences(nodes, length - 1) {
        let unused = nodes.iter().filter(|node| !shorter.contains(node));
        all.extend(unused.map(|node| [&shorter[..], &[*node]].concat()));
    }
    all
}

fn adjacency(nodes: &[u64]) -> Vec<bool> {
    nodes.iter().flat_map(|one| nodes.iter().map(|other| are_linked(*one, *other))).collect()
}

/// One list of voters for each shape of graph and leader. The leader comes first.
fn shapes(voters: usize) -> Vec<Vec<u64>> {
    let mut by_shape = BTreeMap::new();
    for nodes in sequences(&Vec::from_iter(1..=NODES), voters).into_iter().filter(|nodes| nodes[1..].is_sorted()) {
        let orders = sequences(&nodes[1..], voters - 1);
        let shape = orders.iter().map(|followers| adjacency(&[&nodes[..1], followers].concat())).min();
        by_shape.insert(shape, nodes);
    }
    by_shape.into_values().collect()
}

/// Whether a majority all reach each other. Less is not enough: Raft cannot elect the hub of a star if its log is stale.
fn must_serve(voters: &[u64]) -> bool {
    sequences(voters, voters.len() / 2 + 1).iter().any(|majority| !adjacency(majority).contains(&false))
}

fn reaches_majority(node: u64, voters: &[u64]) -> bool {
    voters.iter().filter(|voter| are_linked(node, **voter)).count() * 2 > voters.len()
}

struct Case {
    voters: Vec<u64>,
    group: TrialGroup,
}

impl Case {
    async fn ride_out_cut(&self, is_writing: bool) {
        let former = &self.group.0[&self.voters[0]];
        if is_writing && let Leader::Us(leadership) = former.leader().now() {
            // Only the leader's neighbours get this entry, so the logs differ.
            let _ = former.submit(leadership, Bytes::from("late")).await;
        }
        if !must_serve(&self.voters) {
            return;
        }

        let what = format!("{:?} serve (writing: {is_writing})", self.voters);
        self.group
            .at_leader(&what, async |_, leadership| reaches_majority(leadership.node().0, &self.voters).then_some(()))
            .await;
        self.group.commit(&what).await;
    }
}

/// Plays the shapes that need a new leader, or with `CONCLAVE_EVERY_RUN` all.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_majority_that_reach_each_other_get_a_leader_whichever_links_are_cut() {
    let all = [shapes(3), shapes(5)];
    assert_eq!(all.each_ref().map(Vec::len), [6, 90], "the numbers of rooted graphs");

    let mut played = all.concat();
    if std::env::var_os("CONCLAVE_EVERY_RUN").is_none() {
        played.retain(|voters| must_serve(voters) && !reaches_majority(voters[0], voters));
    }
    for some in played.chunks(GROUPS_MAX) {
        cut_and_mend(some).await;
    }
}

async fn cut_and_mend(shapes: &[Vec<u64>]) {
    let _alone = MANY_GROUPS.lock().await;
    let trial = Trial::without_groups(NODES, &[]).await;
    let mut cases = Vec::new();
    for (id, voters) in (1..).zip(shapes.to_vec()) {
        let group = trial.create(GroupId(id), &voters, &[]).await;
        cases.push(Case { voters, group });
    }

    let knows_voters = |replica: &Group| !replica.status().voters.is_empty();
    trial
        .within("all groups have formed", || cases.iter().all(|case| case.group.0.values().all(knows_voters)).then_some(()))
        .await;

    for is_writing in [false, true] {
        for case in &cases {
            case.group.make_leader(case.voters[0]).await;
        }

        trial.set_links(are_linked);
        join_all(cases.iter().map(|case| case.ride_out_cut(is_writing))).await;

        trial.set_links(|_, _| true);
        join_all(cases.iter().map(|case| case.group.commit("a group serves with all links back"))).await;
    }
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_late_request_of_an_earlier_transfer_overrides_no_lease() {
    let trial = Trial::start().await;
    let group = TrialGroup(trial.groups.clone());
    group.make_leader(1).await;
    let candidate = &trial.groups[&1].0;
    let earlier = candidate.vote();

    group.make_leader(2).await;
    let index = group.commit("the next leader serves").await;
    let voter = &trial.groups[&3];
    trial.within("the voter follows", || (voter.status().applied >= Some(index)).then_some(())).await;
    let current = voter.0.vote();

    let is_granted = async |from: Vote| {
        let mut request = VoteRequest::new(Vote::new(current.leader_id.term + 1, 1), voter.0.last());
        request.leadership_transfer_from = Some(from);
        let mut client = candidate.transport.client(NodeId(3)).unwrap();
        client.vote(codec::write_vote_request(voter.id().0, &request)).await.unwrap().into_inner().granted
    };
    assert!(!is_granted(earlier).await);
    assert!(is_granted(current).await);
    trial.end().await;
}
