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
