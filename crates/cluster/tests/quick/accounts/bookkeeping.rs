//! Reports and confirmations ride on other entries, and no client can tell (I34).

use conclave_cluster::delivery::request::RequestKind;

use super::stanzas::*;
use super::world::{World, account};

/// Bob has taken a message with this hint, and his edge has reported that.
fn reported(hint: &str) -> World {
    let mut world = World::with(&["ann/1", "bob/1"]);
    world.ask("ann/1", &hinted("bob", "1", hint));
    assert_eq!(bodies(&world.read("bob/1")), ["1"]);

    pass(&mut world, 100);
    world
}

fn held() -> World {
    let world = reported("store");
    assert!(is_pending(&world));
    world
}

fn pass(world: &mut World, ms: u64) {
    world.tick(ms);
    world.settle();
}

fn is_pending(world: &World) -> bool {
    !world.data("bob").pending.entries().is_empty()
}

fn entries(world: &World) -> usize {
    world.homes.iter().map(|home| home.log.len()).sum()
}

#[test]
fn a_report_and_a_confirmation_ride_on_the_next_entries_of_their_shards() {
    let mut world = held();
    let before = entries(&world);

    world.ask("ann/1", &carbons("enable"));
    world.ask("bob/1", &carbons("enable"));
    assert!(!is_pending(&world));

    world.release();
    assert_eq!(entries(&world), before + 2);
}

#[test]
fn a_quiet_home_logs_a_report_after_two_seconds_and_only_then_rests() {
    let mut world = held();
    pass(&mut world, 100);
    pass(&mut world, 1900);
    assert!(is_pending(&world));
    assert!(!world.homes[1].replica.can_rest(10_000));

    pass(&mut world, 100);
    assert!(!is_pending(&world));
    assert!(world.homes[1].replica.can_rest(10_000));
}

#[test]
fn a_held_report_is_logged_before_its_message_can_become_an_offline_message() {
    for event in ["logout", "replacement", "node dies", "node stops", "backup"] {
        let mut world = held();
        match event {
            "logout" => world.log_out("bob/1"),
            "replacement" => world.log_in("bob/1"),
            "node dies" => world.kill(1),
            "node stops" => _ = world.ask_own(1, RequestKind::EdgeEnds),
            _ => _ = world.ask_own(1, RequestKind::Unconfirmed(Vec::new())),
        }

        while world.step(0) {
            assert!(!world.homes[1].replica.shard().accounts().has_offline(&account("bob")), "{event}");
        }
        assert!(!is_pending(&world), "{event}");
    }
}

#[test]
fn the_edge_repeats_a_held_report_to_the_next_home() {
    let mut world = held();
    world.crash(1);
    world.release();

    assert!(!is_pending(&world));
    assert_eq!(world.read("bob/1"), "");
}

#[test]
fn a_report_that_frees_a_quota_is_not_held() {
    for hint in ["no-store", "no-permanent-store"] {
        assert!(!is_pending(&reported(hint)), "{hint}");
    }
}

#[test]
fn the_report_of_an_offline_message_is_not_held() {
    let mut world = World::with(&["ann/1"]);
    world.ask("ann/1", &chat("bob", "1"));
    world.log_in("bob/1");
    assert_eq!(bodies(&world.read("bob/1")), ["1"]);

    pass(&mut world, 100);
    assert!(!is_pending(&world));
}
