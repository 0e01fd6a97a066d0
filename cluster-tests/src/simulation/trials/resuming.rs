//! Clients that resume their sessions (I17).

use crate::simulation::resumption::{Play, Talk};

pub fn clients_resume_at_any_node_while_homes_change(seed: u64) {
    let mut play = Play::start(seed);
    (play.talk, play.are_restless) = (Talk::Messages, true);
    for _ in 0..4 {
        play.run(500);
        play.disturb_shard();
    }
    play.check_nobody_is_lost();
}

pub fn sessions_survive_the_crash_of_their_node(seed: u64) {
    let mut play = Play::start(seed);
    play.talk = if seed % 3 == 2 { Talk::Presences } else { Talk::Messages };
    play.are_restless = seed % 3 == 1;
    play.run(800);
    play.crash();
    play.run(600);
    play.check_nobody_is_lost();
}

/// With an even seed, the clients come back only after both faults. Otherwise they race with the migration.
pub fn sessions_survive_a_stop_and_the_crash_of_the_target(seed: u64) {
    let mut play = Play::start(seed);
    (play.talk, play.stay_away) = (Talk::Messages, seed.is_multiple_of(2));
    play.run(500);
    play.stop();
    play.run(600);
    play.recover();
    play.crash();
    play.check_nobody_is_lost();
}

/// With an odd seed, a second node crashes before the clients are back.
pub fn clients_resume_long_after_the_grace_period(seed: u64) {
    let mut play = Play::with_short_grace(seed);
    play.stay_away = true;
    for _ in 0..=seed % 2 {
        play.talk = Talk::Messages;
        play.run(500);
        play.crash();
        play.run(4000);
        play.outlast_grace();
    }
    play.check_nobody_is_lost();
}

pub fn clients_that_log_in_anew_after_an_adoption_are_not_seen_leaving(seed: u64) {
    let mut play = Play::with_short_grace(seed);
    play.stay_away = true;
    match seed % 2 {
        0 => play.stop(),
        _ => play.crash(),
    }
    play.outlast_grace();

    play.log_in_anew();
    play.outlast_grace();

    play.talk = Talk::Messages;
    play.run(500);
    play.check_nobody_is_lost();
}

/// The second devices join while the seats of the first ones are detached, or before or after that.
pub fn a_second_device_that_joins_during_a_fault_costs_the_first_no_seat(seed: u64) {
    let mut play = Play::start(seed);
    (play.talk, play.stay_away) = (Talk::Messages, true);
    play.run(500);
    match seed % 3 {
        0 | 1 => play.crash(),
        _ => play.stop(),
    }

    play.run(1500);
    play.join_with_second_devices();
    play.run(1000);
    play.check_nobody_is_lost();
}

/// Faults overlap here, so the server may refuse to resume.
pub fn a_resumed_stream_has_no_gap_whatever_goes_wrong(seed: u64) {
    let mut play = Play::start(seed);
    (play.talk, play.are_restless) = (Talk::Messages, true);
    for _ in 0..5 {
        play.run(600);
        play.strike_any();
    }
    play.check_streams();
}
