//! Groups of accounts.

use crate::simulation::teams::TeamsPlay;

pub fn groups_survive_failovers_old_meta_and_restores(seed: u64) {
    let mut play = TeamsPlay::start(seed);
    play.endure_faults();
    play.fail_over_to_old_meta();
    play.check_at_rest();

    // The admin works on after the first restore, and so uses revisions that the shard has logged already.
    play.restore();
    play.endure_faults();
    play.check_at_rest();

    play.restore();
    play.check_at_rest();
}
