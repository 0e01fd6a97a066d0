//! Zones, repairs and `shard_replicas`, on a cluster whose groups follow meta.

use std::collections::BTreeSet;
use std::time::Duration;

use super::super::membership::{GroupView, MembershipStep};
use super::*;

const DELAY: u64 = 600;

const GIB: u64 = 1 << 30;

const SHARD: DiskBytes = DiskBytes { total: 10 * GIB, files: 3 * GIB, archives: 3 * GIB };

struct Site {
    meta: Meta,
    timers: AbsenceTimers,
    term: u64,
    seconds: u64,
    full_disks: BTreeSet<u32>,
}

impl Site {
    /// `zones` has one character per node: its zone, or `-` for no zone.
    fn of(zones: &str) -> Site {
        let nodes = zones.len() as u32;
        let mut site =
            Site { meta: Meta::default(), timers: AbsenceTimers::default(), term: 1, seconds: 0, full_disks: BTreeSet::new() };
        site.ask(begin(nodes, nodes));
        site.set("repair_after_seconds", DELAY);
        site.restart_in(zones);
        site.follow();
        site
    }

    fn ask(&mut self, request: MetaRequest) {
        assert_eq!(wire::decode_request(&wire::encode_request(&request)).unwrap(), request);
        let Ok((changes, _)) = self.meta.decide(&request) else { return };
        let changes = wire::decode_entry(&wire::encode_entry(&changes)).unwrap();
        changes.iter().for_each(|change| self.meta.apply(change));
    }

    fn set(&mut self, key: &str, value: u64) {
        self.meta.apply(&MetaChange::Service(settings(&[(key, &value.to_string())])));
    }

    fn start(&mut self, node: u32, zone: char) {
        let mut request = register(node);
        if let MetaRequest::Register { location, .. } = &mut request {
            location.zone = zone.is_alphabetic().then(|| zone.to_string());
        }
        self.ask(request);
    }

    fn restart_in(&mut self, zones: &str) {
        (1..).zip(zones.chars()).for_each(|(node, zone)| self.start(node, zone));
    }

    fn kill(&mut self, node: u32) {
        self.ask(end(node, self.meta.topology().nodes().get(&node).map_or(0, |entry| entry.incarnation)));
    }

    /// Lets the time pass, and returns the nodes of the alarm about several outages.
    fn wait(&mut self, seconds: u64) -> Vec<u32> {
        self.timers.tick(self.meta.topology(), self.term, Duration::from_secs(self.seconds));
        self.seconds += seconds;

        let due = self.timers.tick(self.meta.topology(), self.term, Duration::from_secs(self.seconds));
        due.requests.into_iter().for_each(|request| self.ask(request));
        due.several_down
    }

    fn shards_of(&self, node: u32) -> Vec<u16> {
        self.meta.topology().placements().iter().filter(|(_, at)| at.voters.contains(&node)).map(|(shard, _)| *shard).collect()
    }

    fn reports(&self) -> BTreeMap<u32, NodeCapacity> {
        let report = |node: u32| NodeCapacity {
            spare: DiskBytes { total: if self.full_disks.contains(&node) { 9 * GIB } else { u64::MAX }, ..DiskBytes::UNLIMITED },
            whole: self.shards_of(node).into_iter().map(|shard| (shard, SHARD)).collect(),
            ..NodeCapacity::default()
        };
        self.meta
            .topology()
            .nodes()
            .keys()
            .filter(|node| self.meta.topology().runs(**node))
            .map(|node| (*node, report(*node)))
            .collect()
    }

    fn obstacles(&self) -> BTreeSet<Obstacle> {
        self.meta.topology().plan_moves(&self.reports()).blocked().into_keys().collect()
    }

    fn due(&self, reports: &BTreeMap<u32, NodeCapacity>) -> Vec<Move> {
        self.meta.topology().plan_moves(reports).due().map(PlannedMove::request).collect()
    }

    /// Begins the next moves, checks them, and returns their number.
    fn begin_moves(&mut self) -> usize {
        let moves = self.due(&self.reports());
        let mut receivers = BTreeSet::new();
        for planned in &moves {
            let voters = &self.meta.topology().placements()[&planned.shard].voters;
            for node in planned.to.iter().filter(|node| !planned.from.contains(node) && !voters.contains(node)) {
                assert!(receivers.insert(*node), "node {node} receives two shards: {moves:?}");
                assert!(self.meta.topology().runs(*node) && !self.full_disks.contains(node), "{planned:?}");
                // A shard that shrinks has no choice of nodes.
                let shrinks = planned.to.len() < planned.from.len();
                assert!(shrinks || self.survives_zones(&planned.to) || !self.survives_zones(&planned.from), "{planned:?}");
            }
            self.ask(MetaRequest::Move(planned.clone()));
        }
        moves.len()
    }

    /// Ends the moves whose receivers run.
    fn follow(&mut self) {
        for (shard, at) in self.meta.topology().placements().clone() {
            if at.voters != at.target && at.target.iter().all(|node| self.meta.topology().runs(*node) || at.voters.contains(node))
            {
                self.ask(MetaRequest::Made { shard, voters: at.target });
            }
        }
    }

    /// Makes all moves, and returns their number.
    fn settle(&mut self) -> usize {
        let mut moves = 0;
        loop {
            self.follow();
            match self.begin_moves() {
                0 => return moves,
                begun => moves += begun,
            }
            assert!(moves < 60, "shards move to and fro");
        }
    }

    /// Holds too if there are fewer than three zones.
    fn survives_zones(&self, voters: &[u32]) -> bool {
        let zones: BTreeSet<_> = self.meta.topology().members().map(|(_, entry)| &entry.location.zone).collect();
        let votes = |zone| voters.iter().filter(|node| &self.meta.topology().nodes()[*node].location.zone == zone).count();
        zones.len() < 3 || zones.into_iter().all(|zone| votes(zone) * 2 < voters.len())
    }

    fn all_survive_zones(&self) -> bool {
        self.survives_zones(&self.meta.topology().meta_voters())
            && self.meta.topology().placements().values().all(|at| self.survives_zones(&at.voters))
    }

    fn shares(&self) -> Vec<usize> {
        self.meta.topology().nodes().keys().map(|node| self.shards_of(*node).len()).collect()
    }
}

#[test]
fn a_new_cluster_is_placed_by_its_zones() {
    for (zones, shares, meta_voters) in [
        ("aabbcc", &[4; 6][..], &[1, 2, 3, 4, 5][..]),
        ("aabbc", &[4, 4, 4, 4, 8], &[1, 2, 3, 4, 5]),
        ("aaaabc", &[2, 2, 2, 2, 8, 8], &[1, 5, 6]),
        ("aaab", &[6; 4], &[1, 2, 3]),
    ] {
        let mut site = Site::of(zones);
        assert!(site.all_survive_zones(), "{zones}");
        assert_eq!(
            (site.settle(), &site.shares()[..], &site.meta.topology().meta_voters()[..]),
            (0, shares, meta_voters),
            "{zones}"
        );
    }
}

#[test]
fn replicas_move_only_once_all_nodes_have_a_zone() {
    let mut site = Site::of("------");
    for zones in ["a", "aa", "aab", "aabb", "aabbc"] {
        site.restart_in(zones);
        assert_eq!(site.meta.topology().shards_to_move(), BTreeSet::new(), "{zones}");
    }

    site.start(6, 'c');
    assert!(!site.all_survive_zones());
    site.settle();
    assert!(site.all_survive_zones());
    assert_eq!(site.shares(), [4; 6]);
}

#[test]
fn no_replica_moves_for_zones_during_an_outage() {
    let mut site = Site::of("------");
    site.restart_in("aabbcc");
    site.kill(6);
    assert_eq!(site.meta.topology().shards_to_move(), BTreeSet::new());

    site.start(6, 'c');
    assert_ne!(site.begin_moves(), 0);
}

/// Older releases gave meta three voters on any number of nodes.
#[test]
fn a_first_location_and_two_more_voters_of_meta_move_no_replica() {
    let mut site = Site::of("-----");
    site.meta.apply(&MetaChange::MetaVoters(vec![1, 2, 3]));

    let location = Location { zone: Some("a".to_owned()), machine: Some("m".to_owned()) };
    site.ask(MetaRequest::Locate { node: 1, location: location.clone() });
    assert_eq!(site.meta.topology().nodes()[&1].location, location);
    assert_eq!((site.meta.topology().meta_voters().len(), site.meta.topology().shards_to_move().len()), (5, 0));
}

#[test]
fn a_repair_replaces_only_the_absent_voter_and_is_undone_after_the_same_delay() {
    let mut site = Site::of("aabbcc");
    site.kill(1);
    site.wait(DELAY - 1);
    assert_eq!((site.settle(), site.meta.topology().away(2)), (0, vec![1]));

    site.wait(1);
    assert_eq!((site.settle(), site.shares()), (4, vec![0, 8, 4, 4, 4, 4]));
    assert_eq!((site.meta.topology().meta_voters(), site.meta.topology().away(2)), (vec![2, 3, 4, 5, 6], vec![]));

    site.start(1, 'a');
    site.wait(DELAY - 1);
    assert_eq!(site.settle(), 0);
    site.wait(1);
    assert_eq!((site.settle(), site.shares()), (4, vec![4; 6]));
}

#[test]
fn a_node_receives_one_shard_at_a_time_and_a_return_cancels_the_rest() {
    let mut site = Site::of("aabbcc");
    site.kill(1);
    site.wait(DELAY);
    assert_eq!([site.begin_moves(), site.begin_moves()], [1, 0]);

    site.follow();
    let mut still_fetching = site.reports();
    still_fetching.get_mut(&2).unwrap().whole.pop_first();
    assert_eq!(site.due(&still_fetching), []);

    site.start(1, 'a');
    assert_eq!((site.settle(), site.shards_of(1).len()), (0, 3));
}

#[test]
fn a_repair_goes_on_without_a_receiver_that_dies() {
    let mut site = Site::of("aaabc");
    site.kill(1);
    site.wait(DELAY);
    assert_eq!(site.begin_moves(), 2);

    site.kill(2);
    site.settle();
    assert_eq!(site.shards_of(1), []);
}

#[test]
fn a_repair_does_not_wait_for_a_busy_receiver_while_another_is_idle() {
    let mut site = Site::of("aaabc");
    site.kill(1);
    site.wait(DELAY);

    for _ in site.shards_of(1) {
        let mut still_fetching = site.reports();
        still_fetching.get_mut(&2).unwrap().whole.pop_first();
        for planned in site.due(&still_fetching) {
            site.ask(MetaRequest::Move(planned));
        }
        site.follow();
    }
    assert_eq!(site.shards_of(1), []);
}

#[test]
fn no_shard_shrinks_onto_a_node_that_does_not_report() {
    let mut site = Site::of("aabbc");
    site.set(SHARD_REPLICAS, 5);
    site.settle();
    site.set(SHARD_REPLICAS, 3);

    let mut reports = site.reports();
    reports.remove(&5);
    assert_eq!(site.due(&reports), []);
}

#[test]
fn a_drained_node_a_new_leader_and_a_delay_of_zero_start_no_repair() {
    let causes: [fn(&mut Site); 3] =
        [|site| site.ask(MetaRequest::Drain { node: 1 }), |site| site.term += 1, |site| site.set("repair_after_seconds", 0)];
    for cause in causes {
        let mut site = Site::of("-----");
        site.kill(1);
        site.wait(DELAY - 1);
        cause(&mut site);
        site.wait(DELAY - 1);
        assert!(!site.meta.topology().is_absent(1));
    }
}

#[test]
fn several_outages_only_raise_the_alarm() {
    let mut site = Site::of("aabbcc");
    site.kill(1);
    site.kill(2);
    assert_eq!((site.wait(DELAY), site.settle()), (vec![1, 2], 0));

    site.start(2, 'a');
    assert_eq!((site.wait(299), site.settle()), (vec![], 0), "the other node may be starting too");
    assert_eq!((site.wait(1), site.settle()), (vec![], 4));
}

#[test]
fn a_repair_waits_and_says_why() {
    for (zones, full, obstacle) in [("---", 0, Obstacle::NoNode), ("abbcc", 0, Obstacle::NoNode), ("aabc", 2, Obstacle::NoSpace)]
    {
        let mut site = Site::of(zones);
        site.full_disks.insert(full);
        site.kill(1);
        site.wait(DELAY);
        assert_eq!((site.settle(), site.obstacles()), (0, [obstacle].into()), "{zones}");

        site.kill(3);
        assert!(site.obstacles().contains(&Obstacle::NoMajority), "{zones}");
    }
}

#[test]
fn a_repair_keeps_to_the_limits_of_files_and_archives() {
    let mut site = Site::of("aabc");
    site.kill(1);
    site.wait(DELAY);

    let enough = DiskBytes { total: 11 * GIB, ..SHARD };
    for (spare, moves) in
        [(enough, 1), (DiskBytes { files: 2 * GIB, ..enough }, 0), (DiskBytes { archives: 2 * GIB, ..enough }, 0)]
    {
        let mut reports = site.reports();
        reports.get_mut(&2).unwrap().spare = spare;
        assert_eq!(site.due(&reports).len(), moves, "{spare:?}");
    }
}

#[test]
fn five_replicas_come_and_go_where_the_nodes_allow_it() {
    for (zones, replicas) in [("-----", 5), ("aabbcc", 5), ("----", 3), ("aaabc", 3)] {
        let mut site = Site::of(zones);
        assert_eq!(site.meta.topology().against_five_replicas().is_none(), replicas == 5, "{zones}");

        for (setting, replicas) in [(5, replicas), (3, 3)] {
            site.set(SHARD_REPLICAS, setting);
            site.settle();
            assert!(site.meta.topology().placements().values().all(|at| at.voters.len() == replicas), "{zones}");
            assert!(site.all_survive_zones(), "{zones}");
        }
    }
}

#[test]
fn a_new_voter_replaces_the_one_in_its_zone() {
    let view = GroupView {
        me: 5,
        voters: [1, 3, 5].into(),
        learners: [2, 4].into(),
        wanted_voters: [2, 4, 5].into(),
        reached: (1..=6).collect(),
        caught_up: [4].into(),
        zones: Site::of("aabbcc").meta.topology().zones(),
        ..GroupView::default()
    };
    assert_eq!(view.next_step(), Some(MembershipStep::Replace { old: 3, new: 4 }));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    #[test]
    fn any_history_comes_to_rest_within_the_rule(
        zones in "[a-d]{9}",
        first in 3..8_usize,
        history in proptest::collection::vec((0..10_u8, 1..10_u32), 0..40),
    ) {
        let mut site = Site::of(&zones[..first]);
        let zone_of = |node: u32| zones.chars().cycle().nth(node as usize - 1).unwrap();
        for (event, node) in history {
            match event {
                0 => site.ask(MetaRequest::Invite { peer: "h:1".to_owned() }),
                1 | 2 => site.start(node, zone_of(node)),
                3 => site.kill(node),
                4 => site.ask(MetaRequest::Remove { node }),
                5 => site.set(SHARD_REPLICAS, if node % 2 == 0 { 3 } else { 5 }),
                6 => site.full_disks = [node].into(),
                7 => _ = site.wait(DELAY),
                8 => _ = site.begin_moves(),
                _ => _ = site.settle(),
            }
        }

        site.full_disks.clear();
        site.restart_in(&zones);
        site.wait(DELAY);
        site.settle();
        prop_assert!(site.all_survive_zones() && site.meta.topology().shards_to_move().is_empty(), "{:?}", site.meta);

        let replicas = site.meta.topology().shard_replicas().min(site.meta.topology().members().count());
        prop_assert!(site.meta.topology().placements().values().all(|at| at.voters.len() >= replicas));
        for (one, _) in site.meta.topology().members() {
            let mut neighbours = site.meta.topology().members().filter(|(other, _)| zone_of(*other) == zone_of(one));
            prop_assert!(neighbours.all(|(other, _)| site.shards_of(one).len() <= site.shards_of(other).len() + 1));
        }
    }

    #[test]
    fn a_removal_moves_few_replicas(nodes in 2..9_u32, gone in 0..8_u32) {
        let mut site = Site::of(&"-".repeat(nodes as usize));
        let gone = gone % nodes + 1;
        let had = site.shards_of(gone).len();
        site.ask(MetaRequest::Remove { node: gone });

        prop_assert!(site.settle() <= had + 2);
        prop_assert!(!site.meta.topology().nodes().contains_key(&gone) && site.meta.topology().shards_to_move().is_empty());
    }
}
