//! Joins and removals on disks that have an end.

use std::time::Duration;

use super::sized_site::{GB, SizedSite};
use super::*;

fn cancel(site: &mut SizedSite, node: u32) -> Result<MetaDone, MetaRefusal> {
    ask(&mut site.meta, MetaRequest::CancelRemoval { node })
}

#[test]
fn a_new_node_takes_what_fits() {
    let mut site = SizedSite::of("---");
    site.join(None, '-', 5 * GB / 2);
    site.settle();

    assert_eq!((site.shards_of(4).len(), site.obstacles()), (2, vec![]));
    assert_eq!(Vec::from_iter(site.plan().moves.iter().map(PlannedMove::obstacle)), [Some(Obstacle::NoSpace); 4]);
}

#[test]
fn a_removal_is_blocked_from_the_start_if_its_last_shard_would_not_fit() {
    for (disk, archive_bytes_max, obstacle) in
        [(15 * GB / 2, u64::MAX, Obstacle::NoSpace), (100 * GB, 7 * GB, Obstacle::ArchiveLimit)]
    {
        let mut site = SizedSite::of("----");
        site.disks.values_mut().for_each(|size| *size = disk);
        site.archive_bytes_max = archive_bytes_max;
        site.remove(4);
        assert_eq!(site.obstacles(), [obstacle]);

        site.settle();
        assert_eq!(site.shares(), [7, 7, 7, 3]);

        site.join(None, '-', disk);
        site.settle();
        assert_eq!(site.shares(), [6; 4]);
    }
}

#[test]
fn small_shards_move_together_and_large_ones_in_turn() {
    for (size, moves) in [(1_000_000, 8), (GB, 1)] {
        let mut site = SizedSite::of("-");
        site.sizes.fill(size);
        site.join(None, '-', 100 * GB);
        assert_eq!([site.begin_moves(), site.begin_moves()], [moves, 0]);

        site.join(None, '-', 100 * GB);
        site.settle();
        assert_eq!(site.shares(), [8; 3]);
    }
}

#[test]
fn a_leaving_node_serves_and_votes_until_its_shards_have_gone() {
    let mut site = SizedSite::of("----");
    site.remove(1);
    site.begin_moves();
    assert!(site.meta.topology().may_lead(1) && site.meta.topology().away(2).is_empty());
    assert_eq!(site.meta.topology().meta_voters(), [1, 2, 3]);

    site.make_moves();
    assert_eq!((site.meta.topology().nodes()[&1].draining, site.meta.topology().meta_voters()), (true, vec![2, 3, 4]));

    site.start(1);
    assert!(site.meta.topology().nodes()[&1].draining, "a restart does not end this drain");
    assert_eq!(cancel(&mut site, 1), Err(MetaRefusal::RemovalEnds(1)));

    site.settle();
    assert_eq!(cancel(&mut site, 1), Err(MetaRefusal::NoSuchNode(1)));
}

#[test]
fn a_cancelled_removal_gives_the_node_its_share_back() {
    for zones in ["---", "----", "aabbcc"] {
        let mut site = SizedSite::of(zones);
        let shares = site.shares();
        site.remove(1);
        site.begin_moves();
        (0..4).for_each(|shard| site.end_move(shard));

        assert_eq!([cancel(&mut site, 1), cancel(&mut site, 1)], [Ok(MetaDone::Done), Ok(MetaDone::Done)]);
        site.settle();
        assert_eq!(site.shares(), shares, "{zones}");
    }
}

#[test]
fn a_successor_takes_the_shards_of_the_lost_node_even_above_the_limit() {
    for archive_bytes_max in [u64::MAX, 2 * GB] {
        let mut site = SizedSite::of("-----");
        site.archive_bytes_max = archive_bytes_max;
        let shards = site.shards_of(2);
        site.kill(2);
        site.remove(2);
        let successor = site.join(Some(2), '-', 100 * GB);

        let mut while_starting = site.reports();
        while_starting.remove(&successor);
        assert_eq!(site.meta.topology().plan_moves(&while_starting).due().count(), 0);

        site.settle();
        assert_eq!(site.shards_of(successor), shards);
    }
}

#[test]
fn a_third_replica_may_exceed_the_limit_with_ceilings_but_never_the_disk() {
    for (disk, shards) in [(100 * GB, 8), (6 * GB, 5)] {
        let mut site = SizedSite::of("--");
        site.archive_bytes_max = 2 * GB;
        site.join(None, '-', disk);

        site.settle();
        assert_eq!((site.shards_of(3).len(), site.obstacles().is_empty()), (shards, shards == 8));
    }
}

#[test]
fn damage_in_all_copies_does_not_keep_a_dead_voter() {
    for (zones, shares) in [("---", &[8; 2][..]), ("----", &[8; 3])] {
        let mut site = SizedSite::of(zones);
        site.damaged = (0..8).collect();
        site.kill(1);
        site.remove(1);

        site.settle();
        assert_eq!(site.shares(), shares);
    }
}

#[test]
fn the_dead_nodes_of_a_zone_do_not_wait_for_each_other() {
    let mut site = SizedSite::of("aabbcc");
    site.kill(5);
    site.kill(6);
    for node in [5, 6] {
        site.remove(node);
        site.settle();
        assert!(!site.meta.topology().nodes().contains_key(&node));
    }
    assert_eq!(site.shares(), [6; 4]);
}

#[test]
fn of_two_leaving_nodes_a_receiver_replaces_the_one_in_its_zone() {
    let mut site = SizedSite::of("aaccb");
    site.kill(3);
    site.remove(2);
    site.remove(4);

    site.settle();
    assert_eq!((site.meta.topology().nodes().contains_key(&2), site.shares()), (false, vec![8, 4, 4, 8]));
}

#[test]
fn no_shard_gives_up_a_voter_that_its_majority_needs() {
    let mut site = SizedSite::of("---");
    site.remove(2);
    let mut reports = site.reports();
    reports.remove(&3);
    assert_eq!(site.meta.topology().plan_moves(&reports).blocked(), [(Obstacle::Unresponsive, (0..8).collect())].into());

    site.begin_moves();
    site.kill(3);
    site.settle();
    assert_eq!(site.obstacles(), [Obstacle::NoMajority]);
    assert!(site.meta.topology().placements().values().all(|at| at.target == [1, 2, 3]));
}

#[test]
fn a_move_is_withdrawn_when_its_learner_runs_short_but_not_for_its_own_download() {
    let mut site = SizedSite::of("---");
    site.join(None, '-', 2 * GB);
    assert_eq!(site.begin_moves(), 1);

    site.disks.insert(4, GB / 2);
    let mut downloading = site.reports();
    downloading.get_mut(&4).unwrap().is_idle = false;
    assert_eq!(site.meta.topology().plan_moves(&downloading).due().count(), 0);

    site.settle();
    assert!(!site.meta.topology().has_shards(4));
}

#[test]
fn the_receiver_of_a_move_that_the_shard_has_withdrawn_gets_a_pause() {
    let mut site = SizedSite::of("---");
    let mut retries = MoveRetries::default();
    site.join(None, '-', 100 * GB);
    let first = site.plan().due().next().unwrap().request();
    site.begin_moves();
    retries.note_begun(first.clone());
    assert!(!retries.pause_repeated(&site.plan(), Duration::ZERO));

    site.ask(MetaRequest::Move(Move { shard: first.shard, from: first.to, to: first.from })).unwrap();
    assert!(retries.pause_repeated(&site.plan(), Duration::ZERO));
    assert_eq!([29, 30].map(|seconds| retries.paused(Duration::from_secs(seconds)).contains(&4)), [true, false]);
    assert!(!retries.pause_repeated(&site.plan(), Duration::from_secs(30)), "it gets another attempt");
}

#[test]
fn shares_even_out_while_another_shard_is_blocked() {
    let mut site = SizedSite::of("---");
    site.sizes[0] = 50 * GB;
    (0..2).for_each(|_| _ = site.join(None, '-', 20 * GB));
    site.remove(1);

    site.settle();
    assert_eq!((site.shards_of(1), site.obstacles()), (vec![0], vec![Obstacle::NoSpace]));
    assert!(site.shares()[1..].iter().all(|share| (5..=6).contains(share)), "{:?}", site.shares());
}

#[test]
fn a_move_that_waits_for_a_dead_learner_holds_up_no_other() {
    let mut site = SizedSite::of("-");
    (0..2).for_each(|_| _ = site.join(None, '-', 100 * GB));
    site.begin_moves();
    site.kill(3);

    site.settle();
    assert!(site.plan().moves.iter().all(|planned| planned.obstacle().is_some()), "{:?}", site.plan());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(150))]

    #[test]
    fn no_history_overfills_a_node_and_each_ends_at_rest_or_with_an_obstacle(
        zones in "[a-d]{8}|-{8}",
        first in 1..8_usize,
        // Another number of choices could change the cases that the regression seeds generate.
        level in prop::sample::select(vec![FEATURE_LEVEL_MIN, FEATURE_LEVEL_MIN, FEATURE_LEVEL, FEATURE_LEVEL]),
        sizes in prop::collection::vec(prop_oneof![1..GB / 50, 1..GB], 8),
        spares in prop::collection::vec(prop_oneof![0..GB / 10, 0..4 * GB], 8),
        archive_bytes_max in GB..6 * GB,
        history in prop::collection::vec((0..13_u8, 0..8_usize), 0..50),
    ) {
        let mut site = SizedSite::of(&zones[..first]);
        site.meta.apply(&MetaChange::FeatureLevel(level));
        site.meta.apply(&MetaChange::Service(settings(&[("repair_after_seconds", "600")])));
        site.sizes = sizes;
        site.archive_bytes_max = archive_bytes_max;
        site.disks = (1..).zip(&spares[..first]).map(|(node, spare)| (node, site.used(node) + spare)).collect();

        for (event, choice) in history {
            let node = *site.meta.topology().nodes().keys().cycle().nth(choice).unwrap();
            let incarnation = Incarnation { node, number: site.meta.topology().nodes()[&node].incarnation };
            match event {
                0 | 1 => _ = site.join(Some(node), zones.as_bytes()[choice].into(), spares[choice]),
                2 => site.start(node),
                3 => site.kill(node),
                4 => _ = site.ask(MetaRequest::Remove { node }),
                5 => _ = site.ask(MetaRequest::CancelRemoval { node }),
                6 => _ = site.ask(MetaRequest::MarkAbsent { incarnation, is_absent: !site.meta.topology().runs(node) }),
                7 => site.meta.apply(&MetaChange::Service(settings(&[(SHARD_REPLICAS, ["3", "5"][choice % 2])]))),
                8 | 9 => _ = site.begin_moves(),
                10 | 11 => site.end_move(choice as u16),
                _ => site.settle(),
            }
        }

        site.settle();
        let plan = site.plan();
        prop_assert!(plan.moves.iter().all(|planned| planned.obstacle().is_some()), "{:?}", plan);
        for node in site.meta.topology().nodes().keys().filter(|node| site.meta.topology().is_leaving(**node)) {
            prop_assert!(plan.moves.iter().any(|planned| planned.is_needed() && planned.from.contains(node)), "{:?}", plan);
        }

        // The remedies work.
        site.disks.values_mut().for_each(|disk| *disk = 100 * GB);
        site.archive_bytes_max = u64::MAX;
        site.meta.topology().nodes().clone().into_keys().for_each(|node| site.start(node));
        site.settle();
        prop_assert_eq!(site.plan(), MovePlan::default());

        let replicas = site.meta.topology().shard_replicas().min(site.meta.topology().nodes().len());
        prop_assert_eq!(site.meta.topology().members().count(), site.meta.topology().nodes().len());
        prop_assert!(site.meta.topology().placements().values().all(|at| at.voters.len() >= replicas));
    }
}
