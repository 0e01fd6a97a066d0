//! Seats in a room of another server, which the accounts' homes repair.

use crate::simulation::resumption::RemoteRoomPlay;

/// Most seeds need one round. In some, the room drops no seat at first.
const ROUNDS_MAX: usize = 8;

pub fn seats_in_a_remote_room_are_repaired_after_each_gap(seed: u64) {
    let mut remote = RemoteRoomPlay::start(seed);

    // Among other faults, a stall often meets an unreported gap, and then no line gets as far as the edge.
    remote.endure(&[|remote| remote.play.stall_past_timeout()]);
    remote.check();

    for _ in 0..ROUNDS_MAX {
        remote.endure(&[
            RemoteRoomPlay::break_stream,
            RemoteRoomPlay::break_stream,
            RemoteRoomPlay::break_stream,
            |remote| remote.play.disturb_shard(),
            |remote| remote.play.disturb_shard(),
            |remote| remote.play.disturb_shard(),
            |remote| remote.play.crash(),
            |remote| remote.play.stall_past_timeout(),
        ]);
        remote.check();

        if remote.has_tested_all() {
            return;
        }
    }
    panic!("no line has timed out, no home has joined again, or no archive has closed a gap");
}
