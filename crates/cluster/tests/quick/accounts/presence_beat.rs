//! A home holds changes of presence until the beat. Any other envelope to the same shard releases them.

use super::stanzas::*;
use super::world::{Lane, World};

const AWAY: &str = "<show>away</show>";

/// Ann has gone away, and her contact Bob does not know it yet.
fn held() -> World {
    let mut world = World::with(&["ann/1", "bob/1"]);
    world.befriend("ann", "bob");
    world.read_all();
    world.held = vec![(0, Lane::Beat), (1, Lane::Beat)];

    has(&world.ask("ann/1", &format!("<presence>{AWAY}</presence>")), AWAY);
    assert_eq!(world.read("bob/1"), "");
    world
}

#[test]
fn the_changes_of_one_beat_arrive_in_order_and_share_an_entry() {
    let mut world = held();
    world.ask("ann/1", "<presence><show>xa</show></presence>");
    let entries = world.homes[1].log.len();

    world.held.clear();
    assert_eq!(between(&world.read("bob/1"), "<show>", '<'), ["away", "xa"]);
    assert_eq!(world.homes[1].log.len(), entries + 1);
}

#[test]
fn a_message_takes_the_held_presence_along() {
    let mut world = held();
    world.ask("ann/1", &chat("bob", "1"));

    let got = world.read("bob/1");
    assert_eq!(bodies(got.split_once(AWAY).unwrap().1), ["1"]);
}

#[test]
fn a_login_waits_for_no_beat() {
    let mut world = held();
    world.log_in("bob/2");

    has(&world.read("bob/2"), AWAY);
    has(&world.read("ann/1"), "from='bob@o/2'");
}

#[test]
fn a_flood_of_presences_waits_for_no_beat() {
    let mut world = held();
    world.send_all("ann/1", ["<presence/>"; 32]);

    has(&world.read("bob/1"), AWAY);
}

#[test]
fn the_next_home_sends_a_held_presence_once() {
    let mut world = held();
    world.crash(0);
    world.release();

    assert_eq!(world.read("bob/1").matches(AWAY).count(), 1);
}
