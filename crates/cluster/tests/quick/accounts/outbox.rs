//! Stanzas cross between shards once and in order, whichever home crashes.

use conclave_meta::Incarnation;

use super::stanzas::*;
use super::world::{Lane, World, account, after_each_step};
use crate::bench::finds;

/// Ann writes to Bob, to Cat in her own shard, and to nobody. She also asks for Bob's presence, which he has approved.
fn under_way() -> World {
    let mut world = World::with(&["ann/1", "bob/2"]);
    world.ask("bob/2", &presence("ann", "subscribed"));
    world.send_all(
        "ann/1",
        [chat("bob", "1"), chat("cat", "2"), presence("bob", "subscribe"), chat("eve", "3"), chat("bob", "4")],
    );
    world
}

fn has_arrived_once(world: &mut World) {
    assert_eq!(["ann", "bob", "cat"].map(|name| world.archived(name).concat()), ["1234", "14", "2"], "lost or duplicated");
    assert_eq!(bodies(&world.read("bob/2")), ["1", "4"]);
    let got = world.read("ann/1");
    for once in ["<service-unavailable", "type='subscribed'", "subscription='to'", "from='bob@o/2'"] {
        assert_eq!(got.matches(once).count(), 1, "{once} in {got}");
    }
    assert!(world.data("bob").contacts.get(&account("ann")).unwrap().subscription.from);
}

fn crashes(shard: usize) {
    let fault = |world: &mut World| {
        world.checkpoint(shard);
        world.crash(shard);
    };
    after_each_step(under_way, fault, has_arrived_once);
}

#[test]
fn a_crash_of_the_senders_home_after_any_step_loses_and_doubles_nothing() {
    finds("heard-ignored", "lost or duplicated", || crashes(0));
}

#[test]
fn a_crash_of_the_receivers_home_after_any_step_loses_and_doubles_nothing() {
    finds("heard-unlogged", "lost or duplicated", || {
        let mut world = under_way();
        world.held.push((1, Lane::Log));
        world.wait();
        world.crash(1);
        world.release();
        has_arrived_once(&mut world);
        crashes(1);
    });
}

#[test]
fn a_restored_shard_that_is_older_than_its_receiver_loses_no_new_message() {
    finds("numbers-reused", "a message is missing", || {
        let mut world = World::with(&["ann/1"]);
        let backup = world.homes[0].log.clone();
        world.ask("ann/1", &chat("bob", "1"));
        (world.homes[0].log, world.homes[0].leader) = (backup, Incarnation { node: 3, number: 1 });
        world.restart(0);
        (1..=2).for_each(|node| world.kill(node));
        world.log_in("ann/1");
        world.ask("ann/1", &chat("bob", "2"));
        assert_eq!(world.archived("bob"), ["1", "2"], "a message is missing");
    });
}

#[test]
fn a_confirmation_shares_the_entry_of_an_arriving_envelope() {
    let has_envelopes = |world: &World| world.homes[0].replica.shard().accounts().outbox().oldest().is_some();
    let mut world = World::with(&["ann/1", "bob/2"]);
    world.ask("ann/1", &chat("bob", "1"));
    world.tick(100);
    world.settle();
    assert!(has_envelopes(&world));

    let entries = world.homes[0].log.len();
    world.ask("bob/2", &chat("cat", "2"));
    assert!(!has_envelopes(&world));
    assert_eq!(world.homes[0].log.len(), entries + 1);
}

#[test]
fn a_full_outbox_refuses_stanzas_for_its_shard_only_and_loses_none() {
    let mut world = World::with(&["ann/1", "bob/1", "cat/1"]);
    world.befriend("ann", "bob");
    world.held.push((1, Lane::Requests));
    let long = chat("dan", &"x".repeat(420 * 1024));
    (0..10).for_each(|_| assert_eq!(world.ask("ann/1", &long), ""));
    for refused in [chat("bob", "1"), presence("dan", "subscribe"), subscribe("ann", "bob", "n")] {
        has(&world.ask("ann/1", &refused), WAIT);
    }
    for taken in [chat("cat", "2"), "<presence><show>xa</show></presence>".into(), publish("n", "i", &payload(20), &[])] {
        lacks(&world.ask("ann/1", &taken), "<error");
    }
    assert_eq!(bodies(&world.read("cat/1")), ["2"]);
    world.release();
    assert_eq!(["ann", "bob", "dan"].map(|name| world.archive(name).len()), [11, 0, 10]);
    has(&world.read("bob/1"), "<show>xa</show>");
    assert_eq!(world.ask("ann/1", &chat("bob", "3")), "");
}

#[test]
fn a_shard_without_a_home_times_out_its_requests_and_gets_its_envelopes_later() {
    let mut world = World::with(&["ann/1", "bob/2"]);
    world.held.push((1, Lane::Log));
    world.crash(1);
    world.ask("ann/1", &chat("bob", "1"));
    world.send_all("bob/2", [chat("ann", "2"), contact("cat", ""), ROSTER.into()]);
    world.time_out(1);
    assert_eq!(world.read("bob/2").matches(WAIT).count(), 3);
    world.release();
    assert_eq!((world.archived("bob").concat(), world.data("bob").contacts.entries().len()), ("1".into(), 0));
}
