//! The limits on rooms hold in whatever order the homes of several nodes count and commit.

use std::sync::Arc;

use conclave_cluster::home::JobResult;
use conclave_cluster::room_quota::{ReplicaCount, RoomQuota};
use conclave_meta::{Incarnation, Lives};
use conclave_muc::{Budgets, OwnDomains, Service};
use conclave_xmpp::BareJid;
use proptest::prelude::*;

use crate::bench::{Bench, HERE, join, open, say};

const NODES: usize = 4;
const LIMIT: u64 = 5;

#[derive(Clone, Copy, PartialEq, Debug)]
enum Limited {
    Service,
    Account,
    Domain,
}

/// A node with the only replica of one shard.
struct Node {
    home: Bench,
    quota: Arc<RoomQuota>,
    /// What the other nodes have answered to the oldest count so far.
    answers: Vec<ReplicaCount>,
}

fn node(number: usize, limited: Limited) -> Node {
    let (mut home, quota) = (Bench::new(), Arc::<RoomQuota>::default());
    let (rooms_max, accounts) = match limited {
        Limited::Service => (0, "h"),
        Limited::Account => (LIMIT, "h"),
        Limited::Domain => (LIMIT, "elsewhere"),
    };
    let [accounts, rooms] = [accounts, "c"].map(BareJid::from_stored);
    home.context.service = Arc::new(Service {
        budgets: Budgets { rooms_max, ..Budgets::default() },
        domains: OwnDomains { accounts, rooms, ..OwnDomains::default() },
        remote_domain_factor: 1,
        foreigners_create: true,
        ..Service::default()
    });
    home.replica.count_rooms_in(quota.clone(), number as u16);
    let (me, now) = (Incarnation { node: number as u32 + 1, number: 1 }, home.context.now);
    home.run(|replica, out| replica.living(Lives::new([(HERE, true), (me, true)], 9), out));
    home.run(|replica, out| replica.begin(me, now, out));
    home.commit_all();
    Node { home, quota, answers: Vec::new() }
}

/// The oldest count of node `at` gets one more answer, or ends if it has all.
fn count(nodes: &mut [Node], at: usize, limited: Limited) {
    let Some(asked) = nodes[at].home.counts.front().cloned() else { return };
    let peer = (at + 1 + nodes[at].answers.len()) % nodes.len();
    if peer != at {
        let answer = nodes[peer].quota.answer(&asked.query);
        return nodes[at].answers.extend(answer);
    }
    let Node { home, answers, .. } = &mut nodes[at];
    let rooms_max = if limited == Limited::Service { LIMIT } else { u64::MAX };
    home.counts.pop_front();
    home.finish(JobResult::Count { asked, answers: std::mem::take(answers), rooms_max });
}

proptest! {
    #[test]
    fn a_burst_at_several_nodes_creates_exactly_as_many_rooms_as_allowed(
        limited in prop::sample::select(&[Limited::Service, Limited::Account, Limited::Domain][..]),
        steps in prop::collection::vec((0..NODES, 0..6), 0..120),
    ) {
        let (mut nodes, mut asked): (Vec<_>, _) = ((0..NODES).map(|number| node(number, limited)).collect(), 0);
        for (at, step) in steps {
            match step {
                0 => {
                    asked += 1;
                    let who = if limited == Limited::Account { "ann".to_owned() } else { "u".repeat(asked) };
                    nodes[at].home.ask_by(HERE, &who, &format!("r{asked}@c"), join("").with("to", &format!("r{asked}@c/A")));
                }
                1 => drop(nodes[at].home.commit_all()),
                _ => count(&mut nodes, at, limited),
            }
        }
        for at in 0..NODES {
            while !nodes[at].home.counts.is_empty() {
                count(&mut nodes, at, limited);
            }
            nodes[at].home.commit_all();
        }
        let rooms: usize = nodes.iter().map(|node| node.home.replica.shard().room_count()).sum();
        prop_assert_eq!(rooms, asked.min(LIMIT as usize));
    }
}

#[test]
fn a_session_keeps_its_order_while_its_creation_waits() {
    let mut nodes = [node(0, Limited::Service)];
    assert!(nodes[0].home.ask_together([join("A"), open(), say("first")].map(|stanza| ("ann", stanza))).is_empty());
    count(&mut nodes, 0, Limited::Service);
    let said = nodes[0].home.commit_all();
    assert!(said[1].contains("201") && said.last().unwrap().contains("first") && !said.concat().contains("error"), "{said:?}");
}

#[test]
fn a_room_counts_after_a_restart_and_until_it_ends_and_a_lost_creation_does_not() {
    let mut nodes = [node(0, Limited::Account)];
    nodes[0].home.ask("ann", join("A"));
    let mut query = nodes[0].home.counts[0].query.clone();
    count(&mut nodes, 0, Limited::Account);
    let [Node { home, quota, .. }] = &mut nodes;
    let mut rooms = || {
        query.ticket.clock += 1000;
        quota.answer(&query).iter().map(|answer| (answer.rooms.all, answer.rooms.of_creator)).collect::<Vec<_>>()
    };
    home.commit_all();
    home.ask_by(HERE, "bob", "q@c", join("").with("to", "q@c/B"));
    assert_eq!(rooms(), [(2, 1)]);
    home.restart();
    home.commit_all();
    assert_eq!(rooms(), [(1, 1)]);
    home.leave("ann");
    home.commit_all();
    assert_eq!(rooms(), [(0, 0)]);
}

#[test]
fn a_crowd_at_one_absent_room_counts_once_and_a_silent_shard_keeps_its_count() {
    let mut nodes = [0, 1].map(|number| node(number, Limited::Service));
    (1..=9).for_each(|number| drop(nodes[0].home.ask(&"u".repeat(number), join(&number.to_string()))));
    nodes[1].quota.answer(&nodes[0].home.counts[8].query);
    for room in 0..LIMIT {
        nodes[1].home.ask_by(HERE, "ann", &format!("r{room}@c"), join("").with("to", &format!("r{room}@c/A")));
        // Only the first count reaches the other node.
        if room == 0 {
            count(&mut nodes, 1, Limited::Service);
        }
        count(&mut nodes[1..], 0, Limited::Service);
        nodes[1].home.commit_all();
    }
    assert_eq!(nodes[1].home.replica.shard().room_count() as u64, LIMIT - 1);
}

#[test]
fn rooms_that_only_a_lagging_follower_still_has_refuse_a_burst_but_not_its_first_creation() {
    let create = |node: &mut Node, room| {
        node.home.ask_by(HERE, "ann", &format!("r{room}@c"), join("").with("to", &format!("r{room}@c/A")))
    };
    let (mut nodes, ledger) = ([0, 1, 2].map(|number| node(number, Limited::Account)), Arc::default());
    nodes.iter_mut().for_each(|node| node.home.replica.count_in(Arc::clone(&ledger)));
    // The first replica plays the follower: its rooms are in the ledger, and in no answer.
    for room in 0..LIMIT {
        create(&mut nodes[0], room);
        count(&mut nodes[..1], 0, Limited::Account);
        nodes[0].home.commit_all();
    }
    let quota = nodes[1].quota.clone();
    nodes[2].home.replica.count_rooms_in(quota, 2);
    create(&mut nodes[1], LIMIT);
    let refused = [create(&mut nodes[2], LIMIT + 1), nodes[2].home.commit_all()].concat().concat();
    assert!(nodes[2].home.counts.is_empty() && refused.contains("error"), "{refused}");
    count(&mut nodes[1..2], 0, Limited::Account);
    assert!(nodes[1].home.commit_all().concat().contains("201"));
}
