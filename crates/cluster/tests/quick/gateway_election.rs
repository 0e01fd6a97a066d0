//! The timings and the rarer decisions of the gateway's election, lease and takeover. The simulation plays the races.

use conclave_cluster::delivery::answer::BoundAt;
use conclave_cluster::gateway::election::{ElectionDriver, ElectionOutput, Fitness};
use conclave_cluster::gateway::lease::{Lease, LeaseTiming, Renewal, StreamsChange};
use conclave_cluster::gateway::leftovers::{LeftoverState, Leftovers};
use conclave_cluster::gateway::step_down::StepDowns;
use conclave_meta::Incarnation;
use conclave_xmpp::{FullJid, Session};

const TIMING: LeaseTiming = LeaseTiming { node_silent_ms: 5000 };

fn running_at(node: u32) -> BoundAt {
    let session = Session { jid: FullJid::parse("rooms.example/gateway").unwrap(), id: 7 };
    BoundAt { session, node, moves: Some(0), is_detached: false, is_marked: false }
}

fn detached_at(node: u32) -> BoundAt {
    BoundAt { is_detached: true, ..running_at(node) }
}

fn last_output(driver: &mut ElectionDriver) -> ElectionOutput {
    std::iter::from_fn(|| driver.next_output()).last().unwrap()
}

fn lease_from(asked_at: u64) -> Lease {
    let mut lease = Lease::new(1, running_at(1).session);
    assert!(!lease.holds(asked_at));
    assert_eq!(lease.renew(Some(&running_at(1)), asked_at, TIMING, asked_at + 100), Renewal::Confirmed);
    lease
}

#[test]
fn a_candidate_takes_only_a_vacant_or_offered_session_and_none_while_it_drains() {
    use ElectionOutput::{Bind, Locate, Move, WaitUntil};
    use Fitness::{Draining, Gray, Sound};

    for (holder, offered_by, fitness, expected) in [
        (None, None, Sound, Bind),
        (None, None, Draining, WaitUntil(50)),
        (Some(detached_at(2)), None, Sound, Move(detached_at(2))),
        (Some(running_at(2)), None, Sound, WaitUntil(50)),
        (Some(running_at(2)), Some(2), Sound, Move(running_at(2))),
        (Some(running_at(2)), Some(2), Draining, WaitUntil(50)),
        (Some(running_at(2)), Some(3), Sound, WaitUntil(50)),
        (Some(running_at(2)), Some(2), Gray, Move(running_at(2))),
    ] {
        let mut driver = ElectionDriver::new(1, 0);
        if let Some(by) = offered_by {
            driver.offered(by);
        }
        driver.begin_round(true, Vec::new(), 0);
        assert_eq!(last_output(&mut driver), Locate);

        driver.located(holder.clone(), fitness, 0);
        assert_eq!(last_output(&mut driver), expected, "{holder:?}, offered by {offered_by:?}, {fitness:?}");
    }
}

#[test]
fn a_gray_node_takes_the_session_only_after_three_seconds_without_a_gateway() {
    use ElectionOutput::{Bind, Locate, Move, TakeBack, WaitUntil};

    for (vacant, fitness, expected) in [
        (None, Fitness::Gray, Bind),
        (Some(detached_at(2)), Fitness::Gray, Move(detached_at(2))),
        (Some(running_at(1)), Fitness::Sound, TakeBack(running_at(1))),
        (Some(running_at(1)), Fitness::Draining, TakeBack(running_at(1))),
    ] {
        let mut driver = ElectionDriver::new(1, 0);
        let mut round = |holder: &Option<BoundAt>, now| {
            driver.begin_round(true, Vec::new(), now);
            assert_eq!(last_output(&mut driver), Locate);

            driver.located(holder.clone(), fitness, now);
            last_output(&mut driver)
        };

        for (holder, now) in [(&vacant, 0), (&Some(running_at(3)), 500), (&vacant, 1000), (&vacant, 3999)] {
            assert_eq!(round(holder, now), WaitUntil(now + 50));
        }
        assert_eq!(round(&vacant, 4000), expected);
    }
}

#[test]
fn a_node_steps_down_ever_more_seldom_and_tries_the_better_nodes_in_turn() {
    let mut step_downs = StepDowns::default();
    assert_eq!(step_downs.begin_if_due(Vec::new(), 0), None);

    let gray_seconds = (0..1600).chain(3000..3020);
    let offers = gray_seconds.filter_map(|second| Some((second, step_downs.begin_if_due(vec![2, 3], second * 1000)?[0])));
    let expected = [(0, 2), (15, 3), (45, 2), (105, 3), (225, 2), (465, 3), (945, 2), (1545, 3), (3000, 2), (3015, 3)];
    assert_eq!(offers.collect::<Vec<_>>(), expected);
}

#[test]
fn a_candidate_asks_often_for_five_seconds_after_a_node_has_come_or_gone() {
    let mut driver = ElectionDriver::new(1, 0);
    for (now, incarnation, pause) in [(0, 1, 50), (4999, 1, 50), (5000, 1, 1000), (6000, 2, 50), (11_000, 2, 1000)] {
        driver.begin_round(true, vec![Incarnation { node: 2, number: incarnation }], now);
        assert_eq!(last_output(&mut driver), ElectionOutput::Locate);

        driver.unanswered(now);
        assert_eq!(last_output(&mut driver), ElectionOutput::WaitUntil(now + pause));
    }
}

#[test]
fn streams_rest_when_the_lease_expires_and_close_when_the_node_may_be_declared_dead() {
    let lease = lease_from(1000);
    for (now, are_open, expected) in [
        (3999, false, Some(StreamsChange::Open)),
        (4000, false, None),
        (5999, true, None),
        (6000, true, Some(StreamsChange::Abort)),
    ] {
        assert_eq!(lease.streams_change(are_open, TIMING, now), expected, "at {now}");
    }
}

#[test]
fn an_answer_that_does_not_confirm_the_gateway_ends_its_lease_at_once() {
    for (holder, has_resigned, expected) in [
        (Some(detached_at(1)), false, Renewal::Uncertain),
        (Some(running_at(2)), false, Renewal::Lost),
        (None, false, Renewal::Lost),
        (Some(running_at(1)), true, Renewal::Lost),
    ] {
        let mut lease = lease_from(0);
        if has_resigned {
            lease.resign();
        }
        assert!(lease.holds(500));

        assert_eq!(lease.renew(holder.as_ref(), 500, TIMING, 500), expected, "{holder:?}");
        assert!(!lease.holds(500));
    }
}

#[test]
fn a_former_gateway_keeps_a_session_until_it_is_taken_or_expires() {
    use LeftoverState::{Ended, Movable, Taken};

    for (state, now, is_done, is_kept) in
        [(Movable, 99, false, true), (Ended, 99, true, true), (Taken, 99, true, false), (Movable, 100, true, false)]
    {
        let mut leftovers = Leftovers::default();
        leftovers.put(7, state, 100);

        assert_eq!(leftovers.sweep(|state| *state, now, 300), is_done, "{state:?} at {now}");
        assert_eq!(leftovers.remove(7).is_some(), is_kept, "{state:?} at {now}");
    }
}
