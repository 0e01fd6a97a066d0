use super::HolderOutput::{Close, Forget, Release, Send, SetMode};
use super::*;

fn life(node: u32) -> Incarnation {
    Incarnation { node, number: 1 }
}

fn outputs(driver: &mut HolderDriver) -> Vec<HolderOutput> {
    std::iter::from_fn(|| driver.next_output()).collect()
}

/// Sends a batch to node 2 or 3 at the time `ms`. Returns the node, whether the batch is whole, and the timeout in milliseconds.
fn send(driver: &mut HolderDriver, ms: u64) -> (u32, bool, u128) {
    let now = Duration::from_millis(ms);
    driver.note_candidates(vec![life(2), life(3)], true);
    driver.hurry();
    driver.wake(now);
    let Some(Send(next)) = outputs(driver).pop() else { panic!("no batch is due at {ms} ms") };
    (next.standby.node, next.is_whole, driver.sending(&Batch::default(), 1, now).as_millis())
}

#[test]
fn a_silent_standby_is_replaced_and_told_to_forget_once_the_next_has_confirmed() {
    let mut driver = HolderDriver::default();
    assert_eq!(send(&mut driver, 0), (2, true, 250));
    driver.failed(true);
    assert_eq!(outputs(&mut driver), [Close]);
    assert_eq!(send(&mut driver, 250), (3, true, 500));
    driver.confirmed(Duration::from_millis(251));
    assert_eq!(outputs(&mut driver), [Release(2), Forget { node: 2, number: 2 }]);
    assert_eq!(send(&mut driver, 252), (3, false, 250));
}

#[test]
fn stanzas_wait_half_a_second_over_all_standbys_and_nothing_waits_on_a_node_alone() {
    let mut driver = HolderDriver::default();
    send(&mut driver, 0);
    driver.failed(true);
    send(&mut driver, 250);
    assert_eq!(driver.deadline(), Some(WITHHELD_MAX));
    driver.wake(WITHHELD_MAX);
    driver.failed(true);
    assert_eq!((outputs(&mut driver), driver.waits_since()), (vec![SetMode(Mode::Late), Close], Some(Duration::ZERO)));
    driver.note_candidates(Vec::new(), true);
    assert_eq!((outputs(&mut driver), driver.waits_since(), driver.deadline()), (vec![SetMode(Mode::Alone)], None, None));
}

#[test]
fn successors_follow_in_a_cycle_and_drain_only_if_all_do() {
    for (draining, expected) in [(&[][..], &[3, 4, 1][..]), (&[3], &[4, 1]), (&[1, 3, 4], &[3, 4, 1])] {
        let found = successors(2, (1..=4).map(|node| (life(node), draining.contains(&node))));
        assert_eq!(found.iter().map(|life| life.node).collect::<Vec<_>>(), expected);
    }
}

#[test]
fn the_nodes_of_a_zone_prefer_different_standbys_outside_it_and_a_low_score_comes_last() {
    let risk = |node| StandbyRisk { shares_zone: node <= 3, has_low_score: node == 4, shares_machine: false };

    for (me, expected) in [(1, [5, 6, 2, 3, 4]), (2, [6, 5, 3, 1, 4]), (3, [5, 6, 1, 2, 4])] {
        let mut found = successors(me, (1..=6).map(|node| (life(node), false)));
        sort_by_risk(&mut found, me, 1..=6, risk);
        assert_eq!(found, expected.map(life), "for node {me}");
    }
}

#[test]
fn a_holder_leaves_a_standby_in_its_own_zone_after_ten_seconds() {
    let risk = |node| StandbyRisk { shares_zone: node == 3, ..StandbyRisk::default() };
    let mut driver = HolderDriver::default();
    send(&mut driver, 0);
    driver.failed(false);
    send(&mut driver, 1_000);

    for (ms, standby) in [(10_000, 3), (11_000, 2), (30_000, 2)] {
        driver.confirmed(Duration::from_millis(ms));

        driver.reconsider(risk, Duration::from_millis(ms));
        assert_eq!(send(&mut driver, ms + 100).0, standby, "at {ms} ms");
    }
}
