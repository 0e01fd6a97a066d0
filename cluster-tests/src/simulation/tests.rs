//! Invariants of a cluster under faults, each tested with many seeds. A failure names its seed, and `CONCLAVE_SEED` plays that
//! seed alone.

use super::{TRIALS, Trial};

/// Makes a test for each trial, with the same name.
macro_rules! trials {
    ($($name:ident)*) => {
        $(
            #[test]
            fn $name() {
                play(stringify!($name));
            }
        )*

        #[test]
        fn every_trial_is_a_test() {
            let tests = [$(stringify!($name)),*];
            for trial in TRIALS {
                assert!(tests.contains(&trial.name), "the trial {} has no test", trial.name);
            }
        }
    };
}

trials! {
    a_crowd_talks_while_the_home_changes_and_streams_break
    a_crowd_talks_while_everything_goes_wrong
    a_crowd_talks_on_one_node_and_on_five
    markers_keep_their_place_among_the_messages_of_their_sender
    replicas_agree_byte_by_byte_whatever_they_were_restored_from
    a_crowd_talks_while_a_writer_outruns_the_store
    a_crowd_talks_while_its_shard_is_packed
    of_two_that_want_a_nick_one_gets_it
    of_two_that_make_a_room_one_does
    whoever_is_banned_says_nothing_and_hears_nothing_from_then_on
    whoever_enters_after_a_change_of_the_password_knew_the_new_one
    an_edge_dies_and_its_occupants_leave_once_or_come_back_unseen
    a_node_that_ends_on_purpose_says_so_first_and_its_clients_come_back_unseen
    a_node_that_is_taken_for_dead_by_mistake_goes_on_without_a_gap
    at_rest_exactly_the_addresses_without_a_ban_have_a_seat
    two_gateways_never_write_at_once
    a_successor_reports_the_gap_and_removes_the_ghosts
    a_gateway_that_is_wrongly_declared_dead_stops_within_its_lease
    a_gray_node_is_the_gateway_only_if_no_better_one_takes_over
    an_edge_that_is_cut_off_from_the_home_alone_hears_by_way_of_another_replica
    an_edge_without_a_replica_leaves_a_silent_home_for_the_announced_one
    what_a_new_home_lacks_comes_from_another_replica
    an_edge_that_missed_frames_for_good_is_told_so
    whoever_lost_the_seat_while_its_node_was_taken_for_dead_is_told_so
    a_question_between_occupants_is_answered_once
    a_private_message_reaches_its_occupant_alone
    answers_come_in_the_order_of_what_was_asked
    a_deposed_home_answers_nothing
    contacts_talk_while_homes_change
    direct_messages_are_taken_or_go_back
    contacts_talk_while_everything_goes_wrong
    a_private_group_reaches_its_absent_members
    each_request_to_join_gets_one_outcome
    a_blocked_user_gets_through_no_room
    seats_in_a_remote_room_are_repaired_after_each_gap
    clients_resume_at_any_node_while_homes_change
    sessions_survive_the_crash_of_their_node
    sessions_survive_a_stop_and_the_crash_of_the_target
    clients_resume_long_after_the_grace_period
    clients_that_log_in_anew_after_an_adoption_are_not_seen_leaving
    a_second_device_that_joins_during_a_fault_costs_the_first_no_seat
    a_resumed_stream_has_no_gap_whatever_goes_wrong
    a_backend_reads_and_guards_while_everything_goes_wrong
    a_list_silences_and_changes_no_room
    seats_follow_the_settings_whatever_meta_a_home_has
    a_member_reads_exactly_what_follows_its_admission
    groups_survive_failovers_old_meta_and_restores
    destroyed_rooms_wait_in_the_trash
    jobs_fail_while_rooms_are_destroyed
    jobs_fail_while_limits_erase
    jobs_fail_while_people_talk
    jobs_fail_while_contacts_talk
    jobs_fail_while_devices_vanish
    jobs_fail_while_a_backend_reads_and_guards
    people_chat
    people_churn
    people_moderation
    people_rooms
    people_nicks
    people_presence
    people_reconnect_storm
    people_whispers
    people_two_devices
    people_mixed
}

/// Plays a trial with its first seeds, or only with the seed in `CONCLAVE_SEED`.
fn play(name: &str) {
    let trial = Trial::named(name).expect("a trial has this name");
    let played = match std::env::var("CONCLAVE_SEED") {
        Ok(seed) => trial.run_seed(seed.parse().unwrap_or_else(|error| panic!("CONCLAVE_SEED is a number: {error}"))),
        Err(_) => trial.run_seeds(0..trial.quick_seeds()).map(|_| ()),
    };
    played.unwrap_or_else(|failure| panic!("{failure}"));
}
