//! Blocking on two shards, while the blocker's session moves.

use crate::simulation::resumption::{BlockingPlay, Play};

pub fn a_blocked_user_gets_through_no_room(seed: u64) {
    let mut blocking = BlockingPlay::start(seed);
    blocking.check_without_faults();

    for fault in [Play::disturb_shard, Play::crash, Play::stop] {
        blocking.endure(fault);
    }
    blocking.check();
    blocking.check_pushes();
}
