//! The election of the gateway, and its lease.

use crate::simulation::gateway::{Overlap, Play};

/// The gateway stays out until another node has taken over, and then comes back.
pub fn two_gateways_never_write_at_once(seed: u64) {
    let mut play = Play::start(seed, Overlap::Never);
    play.disturb_shard();
    play.settle();
    play.run_up_to(300);

    play.begin_outage();
    play.run_up_to(1200);
    play.disturb_shard();
    play.await_successor();

    play.run_up_to(200);
    play.settle();
}

/// The second outage interrupts the search for ghosts. If the first was a drain, its mark must not cover the second.
pub fn a_successor_reports_the_gap_and_removes_the_ghosts(seed: u64) {
    let mut play = Play::start(seed, Overlap::Never);
    play.settle();
    play.seat_remote_users();

    for _ in 0..2 {
        play.begin_outage();
        play.await_successor();
        play.settle();
    }
    play.await_end_of_ghosts();
}

/// Faults overlap and end at any time, so meta also declares gateways dead that renew their lease.
pub fn a_gateway_that_is_wrongly_declared_dead_stops_within_its_lease(seed: u64) {
    let mut play = Play::start(seed, Overlap::OneLease);
    for _ in 0..2 {
        play.run_up_to(600);
        play.disturb_anything();
        play.run_up_to(200);

        play.begin_outage();
        play.run_up_to(1000);
        play.disturb_anything();
        play.run_up_to(1000);
        play.end_outage();
    }

    play.settle();
}

/// If the offer or the move fails, the gray node takes the session back, and keeps it for a while.
pub fn a_gray_node_is_the_gateway_only_if_no_better_one_takes_over(seed: u64) {
    let mut play = Play::start(seed, Overlap::Never);
    play.settle();

    let gray = play.turn_gateway_gray();
    play.disturb_shard();
    play.await_next_writer();
    play.settle();

    let gateway = play.await_writer();
    play.expect_writer(gateway, 300);
    if gateway != gray {
        play.crash(gateway);
        assert_ne!(play.await_next_writer(), gray, "a better node runs");
    }

    play.settle();
}
