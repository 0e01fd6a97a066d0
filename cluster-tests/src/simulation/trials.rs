//! The trials of the simulation. Each is a play of some clients and some faults, and a seed decides everything in it.

mod absence;
mod accounts;
mod answers;
mod backend;
mod backpressure;
mod ban_lists;
mod bans;
mod blocking;
mod destruction;
mod entry_rules;
mod gateway;
mod jobs;
mod membership;
mod packing;
mod reach;
mod remote_rooms;
mod resuming;
mod rivals;
mod talk;
mod teams;
mod trimming;
mod users;

use std::panic::{self, UnwindSafe, catch_unwind};
use std::time::{Duration, Instant};

use conclave_xmpp::{Element, ns};

use super::job_faults::JobFaults;
use super::{Chaos, SimulatedFault, World, WorldSettings};
use crate::judge::{Event, RunJudgement, judge};
use crate::traffic::{Profile, simulated};

#[derive(Clone, Copy, Debug)]
pub struct Trial {
    pub name: &'static str,
    /// How many seeds both tiers of tests play together. A longer run plays as many as it has time for.
    pub seeds: u64,
    play: fn(u64),
}

/// A seed with which a trial failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{trial}, seed {seed}: {why}\n  again: {}", self.command())]
pub struct FailedSeed {
    pub trial: &'static str,
    pub seed: u64,
    /// The message of the panic.
    pub why: String,
}

/// A trial with the name of its function.
macro_rules! trial {
    ($module:ident::$play:ident, $seeds:literal) => {
        Trial { name: stringify!($play), seeds: $seeds, play: $module::$play }
    };
    ($module:ident::$play:ident, $seeds:literal, with_job_faults) => {
        Trial { name: stringify!($play), seeds: $seeds, play: |seed| $module::$play(seed, &JobFaults::new(seed)) }
    };
}

pub const TRIALS: &[Trial] = &[
    trial!(talk::a_crowd_talks_while_the_home_changes_and_streams_break, 100),
    trial!(talk::a_crowd_talks_while_everything_goes_wrong, 100),
    trial!(talk::a_crowd_talks_on_one_node_and_on_five, 100),
    trial!(talk::markers_keep_their_place_among_the_messages_of_their_sender, 30),
    trial!(talk::replicas_agree_byte_by_byte_whatever_they_were_restored_from, 100),
    trial!(backpressure::a_crowd_talks_while_a_writer_outruns_the_store, 20),
    trial!(packing::a_crowd_talks_while_its_shard_is_packed, 6),
    trial!(rivals::of_two_that_want_a_nick_one_gets_it, 100),
    trial!(rivals::of_two_that_make_a_room_one_does, 100),
    trial!(rivals::whoever_is_banned_says_nothing_and_hears_nothing_from_then_on, 100),
    trial!(rivals::whoever_enters_after_a_change_of_the_password_knew_the_new_one, 100),
    trial!(absence::an_edge_dies_and_its_occupants_leave_once_or_come_back_unseen, 100),
    trial!(absence::a_node_that_ends_on_purpose_says_so_first_and_its_clients_come_back_unseen, 100),
    trial!(absence::a_node_that_is_taken_for_dead_by_mistake_goes_on_without_a_gap, 100),
    trial!(bans::at_rest_exactly_the_addresses_without_a_ban_have_a_seat, 20),
    trial!(gateway::two_gateways_never_write_at_once, 40),
    trial!(gateway::a_successor_reports_the_gap_and_removes_the_ghosts, 20),
    trial!(gateway::a_gateway_that_is_wrongly_declared_dead_stops_within_its_lease, 40),
    trial!(gateway::a_gray_node_is_the_gateway_only_if_no_better_one_takes_over, 20),
    trial!(reach::an_edge_that_is_cut_off_from_the_home_alone_hears_by_way_of_another_replica, 100),
    trial!(reach::an_edge_without_a_replica_leaves_a_silent_home_for_the_announced_one, 20),
    trial!(reach::what_a_new_home_lacks_comes_from_another_replica, 100),
    trial!(reach::an_edge_that_missed_frames_for_good_is_told_so, 100),
    trial!(reach::whoever_lost_the_seat_while_its_node_was_taken_for_dead_is_told_so, 100),
    trial!(users::a_question_between_occupants_is_answered_once, 300),
    trial!(answers::a_private_message_reaches_its_occupant_alone, 100),
    trial!(answers::answers_come_in_the_order_of_what_was_asked, 100),
    trial!(answers::a_deposed_home_answers_nothing, 100),
    trial!(accounts::contacts_talk_while_homes_change, 3),
    trial!(accounts::direct_messages_are_taken_or_go_back, 4),
    trial!(accounts::contacts_talk_while_everything_goes_wrong, 3),
    trial!(accounts::a_private_group_reaches_its_absent_members, 5),
    trial!(accounts::each_request_to_join_gets_one_outcome, 5),
    trial!(blocking::a_blocked_user_gets_through_no_room, 4),
    trial!(remote_rooms::seats_in_a_remote_room_are_repaired_after_each_gap, 5),
    trial!(resuming::clients_resume_at_any_node_while_homes_change, 15),
    trial!(resuming::sessions_survive_the_crash_of_their_node, 15),
    trial!(resuming::sessions_survive_a_stop_and_the_crash_of_the_target, 15),
    trial!(resuming::clients_resume_long_after_the_grace_period, 5),
    trial!(resuming::clients_that_log_in_anew_after_an_adoption_are_not_seen_leaving, 6),
    trial!(resuming::a_second_device_that_joins_during_a_fault_costs_the_first_no_seat, 15),
    trial!(resuming::a_resumed_stream_has_no_gap_whatever_goes_wrong, 15),
    trial!(backend::a_backend_reads_and_guards_while_everything_goes_wrong, 4),
    trial!(ban_lists::a_list_silences_and_changes_no_room, 4),
    trial!(entry_rules::seats_follow_the_settings_whatever_meta_a_home_has, 20),
    trial!(membership::a_member_reads_exactly_what_follows_its_admission, 30),
    trial!(teams::groups_survive_failovers_old_meta_and_restores, 4),
    trial!(destruction::destroyed_rooms_wait_in_the_trash, 10),
    trial!(jobs::jobs_fail_while_rooms_are_destroyed, 10, with_job_faults),
    trial!(jobs::jobs_fail_while_limits_erase, 10, with_job_faults),
    trial!(jobs::jobs_fail_while_people_talk, 3, with_job_faults),
    trial!(jobs::jobs_fail_while_contacts_talk, 3, with_job_faults),
    trial!(jobs::jobs_fail_while_devices_vanish, 3, with_job_faults),
    trial!(jobs::jobs_fail_while_a_backend_reads_and_guards, 3, with_job_faults),
    Trial { name: "people_chat", seeds: 5, play: |seed| people(Profile::Chat, seed) },
    Trial { name: "people_churn", seeds: 5, play: |seed| people(Profile::Churn, seed) },
    Trial { name: "people_moderation", seeds: 5, play: |seed| people(Profile::Moderation, seed) },
    Trial { name: "people_rooms", seeds: 5, play: |seed| people(Profile::Rooms, seed) },
    Trial { name: "people_nicks", seeds: 5, play: |seed| people(Profile::Nicks, seed) },
    Trial { name: "people_presence", seeds: 5, play: |seed| people(Profile::Presence, seed) },
    Trial { name: "people_reconnect_storm", seeds: 5, play: |seed| people(Profile::ReconnectStorm, seed) },
    Trial { name: "people_whispers", seeds: 5, play: |seed| people(Profile::Whispers, seed) },
    Trial { name: "people_two_devices", seeds: 5, play: |seed| people(Profile::TwoDevices, seed) },
    Trial { name: "people_mixed", seeds: 5, play: |seed| people(Profile::Mixed, seed) },
];

/// Plays the traffic of a profile under all faults. Every invariant must hold, and those of the profile must have been tested.
fn people(profile: Profile, seed: u64) {
    let judgement = judge(&simulated::play(profile, seed));
    assert!(judgement.outcome == RunJudgement::Pass, "{judgement}");
}

impl Trial {
    /// How many of the seeds the quick tier plays. The slow tier plays the rest.
    pub fn quick_seeds(&self) -> u64 {
        self.seeds.div_ceil(10)
    }

    pub fn named(name: &str) -> Option<&'static Trial> {
        TRIALS.iter().find(|trial| trial.name == name)
    }

    /// Plays the trial with a seed. The same seed plays the same on any machine.
    pub fn run_seed(&self, seed: u64) -> Result<(), FailedSeed> {
        let play = self.play;
        catch(move || play(seed)).map_err(|why| FailedSeed { trial: self.name, seed, why })
    }
}

impl FailedSeed {
    /// The command that plays this seed again, and no other.
    pub fn command(&self) -> String {
        format!("CONCLAVE_SEED={} cargo test --workspace --lib simulation::tests::{}", self.seed, self.trial)
    }
}

/// Plays to the end. A play that fails ends with a panic, which says why.
fn catch(play: impl FnOnce() + UnwindSafe) -> Result<(), String> {
    catch_unwind(play).map_err(|cause| match (cause.downcast_ref::<String>(), cause.downcast_ref::<&str>()) {
        (Some(why), _) => why.clone(),
        (None, Some(why)) => (*why).to_owned(),
        (None, None) => "a panic without words".to_owned(),
    })
}

/// An open room, whose owner is on the first node.
fn open_room(seed: u64, settings: WorldSettings) -> (World, usize) {
    let (world, crowd) = World::with_crowd(seed, settings, 1);
    (world, crowd.members[0])
}

/// Faults that clients need not be told of.
const LIGHT: [SimulatedFault; 2] = [SimulatedFault::Move, SimulatedFault::Break];

/// Causes a few light faults, a little apart.
fn with_light_faults(world: &mut World) {
    let mut chaos = Chaos::of(&LIGHT);
    for _ in 0..world.up_to(2) {
        chaos.strike(world);
        world.run_up_to(30);
    }
}

fn nobody_has_left(world: &World) {
    let left = world.history.lines.iter().find(|line| matches!(line.event, Event::Left { .. }));
    assert_eq!(left, None, "I15: nobody has a reason to leave");
}

fn is_result(stanza: &Element, id: &str) -> bool {
    stanza.is("iq", ns::CLIENT) && stanza.attribute("id") == Some(id) && stanza.attribute("type") == Some("result")
}

/// Which seeds [`seek`] plays. It stops at the first limit that it reaches.
pub struct Search {
    pub trials: Vec<&'static Trial>,
    pub first_seed: u64,
    /// The seeds of all trials count together.
    pub seeds_max: usize,
    pub time_max: Duration,
}

/// Plays the trials in turn with seed after seed. Prints each seed that fails with the command that plays it again, and at the
/// end how many seeds were played. Returns whether none failed.
pub fn seek(search: &Search) -> bool {
    assert!(!search.trials.is_empty(), "a search needs a trial");
    let start = Instant::now();
    let plays = (search.first_seed..=u64::MAX).flat_map(|seed| search.trials.iter().map(move |trial| (trial, seed)));
    let mut played = 0_u64;
    let mut failed = 0_u64;

    // A play that fails ends with a panic. Its message is printed with the seed, so the panic itself need not print it.
    panic::set_hook(Box::new(|_| {}));
    for (trial, seed) in plays.take(search.seeds_max).take_while(|_| start.elapsed() < search.time_max) {
        played += 1;
        if let Err(failure) = trial.run_seed(seed) {
            failed += 1;
            println!("{failure}");
        }
    }
    drop(panic::take_hook());

    let seconds = start.elapsed().as_secs_f64();
    let an_hour = played as f64 * 3600.0 / seconds;
    println!("{played} seeds in {seconds:.0} s, {an_hour:.0} an hour; {failed} failed");
    failed == 0
}
