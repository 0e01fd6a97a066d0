//! Whole clusters of `Scores`, with homes that move as a node would move them.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

/// The steps of a second.
const STEPS: u32 = EXTRA_PROBES + 1;

/// Faults strike node 1, or its link to node 2, unless their name says otherwise.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Fault {
    None,
    Cut,
    ClosedPort,
    HungDisk,
    /// Only node 1 has something to write.
    AllDisksHang,
    Loss,
    Starved,
    /// It is as late as a starved node, but gets all the CPU.
    Saturated,
    SaturatedWithHungDisk,
    /// The percentage of late probes.
    LossEverywhere(u64),
    Frozen,
}

struct Cluster {
    nodes: BTreeMap<u32, Scores>,
    syncs_began: BTreeMap<u32, Duration>,
    usage_of_first: Usage,
    /// The home of each shard, by the node that meta prefers. That node and the next two are the voters.
    homes: BTreeMap<u32, u32>,
    handovers: usize,
    has_had_link_alarm: bool,
    now: Duration,
    random: u64,
}

impl Cluster {
    fn start(size: u32, seed: u64) -> Cluster {
        let node = |me| {
            let mut scores = Scores::new(me);
            scores.set_peers(&(1..=size).filter(|peer| *peer != me).map(|peer| (peer, 1)).collect(), Duration::ZERO);
            (me, scores)
        };
        let mut cluster = Cluster {
            nodes: (1..=size).map(node).collect(),
            syncs_began: BTreeMap::new(),
            usage_of_first: Usage::default(),
            homes: (1..=size).map(|node| (node, node)).collect(),
            handovers: 0,
            has_had_link_alarm: false,
            now: Duration::ZERO,
            random: seed,
        };
        cluster.run(Fault::None, 6);
        cluster
    }

    fn below(&mut self, limit: u64) -> u64 {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.random >> 33) % limit
    }

    fn run(&mut self, fault: Fault, seconds: u32) {
        let size = self.nodes.len() as u32;
        let mut order: Vec<u32> = (1..=size).collect();
        order.sort_by_cached_key(|_| self.below(1000));

        for step in 0..seconds * STEPS {
            self.now += Duration::from_secs(1) / STEPS;
            self.work(fault, Duration::from_secs(1) / STEPS);
            for (phase, node) in (step..).zip(order.iter().copied()).filter(|(_, node)| fault != Fault::Frozen || *node != 1) {
                let begins_round = phase.is_multiple_of(STEPS);
                if begins_round {
                    self.judge(fault, node);
                }
                if begins_round || self.nodes[&node].extra_probes() > 0 {
                    (1..=size).filter(|peer| *peer != node).for_each(|peer| self.probe(fault, node, peer));
                }
            }
            assert!(self.unfit().len() * 2 < self.nodes.len(), "a majority stays ready");
        }
    }

    fn work(&mut self, fault: Fault, time: Duration) {
        self.usage_of_first.cpu += match fault {
            Fault::Starved => time / 10,
            Fault::Saturated | Fault::SaturatedWithHungDisk => time,
            _ => return,
        };
        self.usage_of_first.busy += time;
    }

    fn judge(&mut self, fault: Fault, node: u32) {
        let size = self.nodes.len() as u32;
        let scores = self.nodes.get_mut(&node).unwrap();
        let hangs = fault == Fault::AllDisksHang || matches!(fault, Fault::HungDisk | Fault::SaturatedWithHungDisk) && node == 1;
        if !hangs {
            self.syncs_began.remove(&node);
        } else if node == 1 || scores.should_try_disk(self.now) {
            self.syncs_began.entry(node).or_insert(self.now);
        }

        let sync_age = self.syncs_began.get(&node).map_or(Duration::ZERO, |began| self.now - *began);
        let usage = if node == 1 { self.usage_of_first } else { Usage::default() };
        let verdict = scores.judge(sync_age, usage, self.now);
        self.has_had_link_alarm |= !verdict.cut.is_empty() || !verdict.unsteady.is_empty();

        for (preferred, home) in self.homes.iter_mut().filter(|(_, home)| **home == node) {
            let voters = (0..3).map(|next| (preferred - 1 + next) % size + 1);
            let able: BTreeSet<u32> = voters.filter(|voter| *voter != node && reaches(fault, node, *voter)).collect();
            let balanced = Some(*preferred).filter(|to| able.contains(to) && verdict.may_balance_to(*to));
            if let Some(to) = verdict.successors_among(&able, *preferred).first().copied().or(balanced) {
                *home = to;
                self.handovers += 1;
            }
        }
    }

    fn probe(&mut self, fault: Fault, from: u32, to: u32) {
        if !reaches(fault, from, to) {
            return self.nodes.get_mut(&from).unwrap().unanswered(to, self.now);
        }

        let percent_late = match fault {
            Fault::Loss if from == 1 || to == 1 => 20,
            Fault::Starved | Fault::Saturated if from == 1 || to == 1 => 60,
            Fault::LossEverywhere(percent) => percent,
            _ => 0,
        };
        let delay = if self.below(100) < percent_late { 200 } else { 0 };
        let round_trip = Duration::from_millis(delay + self.below(20));

        self.nodes.get_mut(&to).unwrap().probed_by(from, self.now);
        let report = self.nodes[&to].report(self.now);
        self.nodes.get_mut(&from).unwrap().answered(to, round_trip, report, self.now);
    }

    fn unfit(&self) -> Vec<u32> {
        self.nodes.iter().filter(|(_, scores)| scores.verdict.is_unfit).map(|(node, _)| *node).collect()
    }
}

fn reaches(fault: Fault, from: u32, to: u32) -> bool {
    match fault {
        Fault::Cut => from.max(to) != 2,
        Fault::ClosedPort | Fault::Frozen => to != 1,
        _ => true,
    }
}

#[derive(Clone, Copy, Debug)]
struct Outage {
    fault: Fault,
    seconds: u32,
    without_homes: &'static [u32],
    unfit: &'static [u32],
    is_named: fn(&ScoreVerdict) -> bool,
}

const OUTAGES: &[Outage] = &[
    Outage { fault: Fault::Cut, seconds: 11, without_homes: &[1, 2], unfit: &[], is_named: |own| own.cut.iter().eq(&[2]) },
    Outage { fault: Fault::ClosedPort, seconds: 11, without_homes: &[1], unfit: &[1], is_named: |own| own.cut.len() > 1 },
    Outage { fault: Fault::HungDisk, seconds: 12, without_homes: &[1], unfit: &[1], is_named: |own| own.is_disk_stalled },
    Outage { fault: Fault::Loss, seconds: 30, without_homes: &[1], unfit: &[1], is_named: |own| own.unsteady.len() > 1 },
];

/// The seed is fixed, because a rare draw of late probes may rightly cost a handover, or delay one.
fn config() -> ProptestConfig {
    ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::with_cases(12) }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn homes_leave_a_gray_node_in_time_stay_away_and_return(outage in prop::sample::select(OUTAGES), size in 3..7_u32, seed: u64) {
        let mut cluster = Cluster::start(size, seed);
        for seconds in [outage.seconds, 20] {
            cluster.run(outage.fault, seconds);
            prop_assert!(!cluster.homes.values().any(|home| outage.without_homes.contains(home)), "{:?}", cluster.homes);
            prop_assert_eq!(cluster.unfit(), outage.unfit);
        }
        prop_assert!((outage.is_named)(&cluster.nodes[&1].verdict));

        cluster.run(Fault::None, 60);
        prop_assert!(cluster.homes.iter().all(|(preferred, home)| preferred == home));
        prop_assert!(cluster.handovers <= 2 * size as usize);
        for scores in cluster.nodes.values() {
            prop_assert_eq!(&scores.verdict, &ScoreVerdict { score: Some(size - 1), ..ScoreVerdict::default() });
        }
    }

    #[test]
    fn a_fault_that_lowers_all_scores_alike_moves_nothing(
        fault in prop_oneof![Just(Fault::Frozen), Just(Fault::AllDisksHang), (1..=100_u64).prop_map(Fault::LossEverywhere)],
        seconds in 1..60_u32,
        size in 2..7_u32,
        seed: u64,
    ) {
        let mut cluster = Cluster::start(size, seed);
        cluster.run(fault, seconds);
        prop_assert!(cluster.unfit().is_empty());

        cluster.run(Fault::None, 25);
        prop_assert_eq!(cluster.handovers, 0);
        prop_assert!(!cluster.has_had_link_alarm);
    }
}

#[test]
fn half_an_hour_of_late_probes_on_all_links_moves_nothing() {
    for percent in [3, 40] {
        let mut cluster = Cluster::start(3, percent);
        cluster.run(Fault::LossEverywhere(percent), 1800);
        assert_eq!(cluster.handovers, 0, "at {percent} %");
        assert!(percent < 40 || cluster.nodes[&1].verdict.are_all_links_late);
    }
}

#[test]
fn a_saturated_node_stays_ready_and_keeps_its_homes() {
    for size in [3, 5] {
        let mut cluster = Cluster::start(size, 0);
        cluster.run(Fault::Saturated, 60);
        assert!(cluster.unfit().is_empty());
        assert!(cluster.has_had_link_alarm);

        cluster.run(Fault::None, 40);
        assert_eq!(cluster.handovers, 0);
    }
}

#[test]
fn a_busy_node_loses_its_homes_if_it_lacks_cpu_or_its_disk_hangs() {
    for fault in [Fault::Starved, Fault::SaturatedWithHungDisk] {
        let mut cluster = Cluster::start(3, 0);
        cluster.run(fault, 15);
        assert_ne!(cluster.homes[&1], 1, "{fault:?}");
    }
}

#[test]
fn a_node_counts_as_gray_only_while_its_fault_lasts() {
    let mut cluster = Cluster::start(3, 0);
    for (fault, gray) in [(Fault::HungDisk, &[1][..]), (Fault::None, &[]), (Fault::AllDisksHang, &[2])] {
        cluster.run(fault, 15);
        assert!(cluster.nodes[&2].verdict.gray_nodes(2).iter().eq(gray), "{fault:?}");
    }
}

#[test]
fn one_slow_sync_moves_nothing() {
    let mut cluster = Cluster::start(3, 0);
    cluster.run(Fault::HungDisk, 8);
    cluster.run(Fault::None, 10);
    assert_eq!(cluster.handovers, 0);
}

#[test]
fn peers_vouch_for_a_node_behind_a_cut_but_not_for_a_frozen_one() {
    for (fault, expected) in [(Fault::Cut, true), (Fault::Frozen, false)] {
        let mut cluster = Cluster::start(3, 0);
        cluster.run(fault, 6);
        assert_eq!(cluster.nodes[&2].is_reached_by_others(1, Duration::from_secs(5), cluster.now), expected);
    }
}
