//! The next account of a name gets nothing that was meant for the deleted one.

use conclave_accounts::AccountData;

use super::stanzas::*;
use super::world::{Lane, World, after_each_step};
use crate::bench::finds;

/// Bob is being deleted. Ann is his contact, he has subscribed to her node, and Dan has approved him in advance.
fn deleting() -> World {
    deleting_after(0)
}

/// Like `deleting`, in homes that have just deleted this many other accounts.
fn deleting_after(others: usize) -> World {
    let mut world = World::with(&["ann/1", "bob/1", "dan/1"]);
    if others > 0 {
        (0..others).for_each(|number| world.delete(&format!("u{number}")));
        world.wait();
    }

    world.befriend("ann", "bob");
    world.send("ann/1", &publish("n", "i", &payload(20), &[("access_model", "open")]));
    world.send_all("dan/1", [presence("bob", "subscribed"), "<presence to='bob@o'/>".into()]);
    world.send_all("bob/1", [chat("ann", "1"), subscribe("bob", "ann", "n"), presence("cat", "subscribe")]);
    world.read_all();
    world.delete("bob");
    world
}

fn starts_afresh(world: &mut World) {
    has(&world.read("ann/1"), "from='bob@o/1' type='unavailable'");
    assert_eq!(["bob", "cat"].map(|name| world.data(name)), [(); 2].map(|()| AccountData::default()), "data is inherited");
    assert_eq!(["ann", "bob"].map(|name| world.archive(name).len()), [1, 0]);
    world.create("bob");
    world.log_in("bob/2");
    world.send_all("bob/2", [presence("ann", "subscribe"), presence("dan", "subscribe")]);
    has(&world.ask("bob/1", &chat("ann", "2")), "<not-authorized");
    world.send_all("ann/1", ["<presence/>", &publish("n", "j", &payload(20), &[])]);
    world.log_out("dan/1");
    assert_eq!(between(&world.read("bob/2"), " from='", '\''), ["bob@o/2"]);
    has(&world.read("ann/1"), "type='subscribe'");
}

#[test]
fn the_next_account_inherits_nothing_whenever_the_homes_crash() {
    finds("contacts-inherited", "data is inherited", || {
        after_each_step(deleting, |world| (0..2).for_each(|shard| world.crash(shard)), starts_afresh)
    });
}

#[test]
fn a_home_finds_the_contacts_that_are_newer_than_its_index() {
    let mut world = deleting_after(10);
    world.release();
    starts_afresh(&mut world);
}

#[test]
fn a_late_envelope_keeps_the_name_taken() {
    finds("cleared-early", "is_being_deleted", || {
        let mut world = World::with(&["ann/1"]);
        world.held.push((0, Lane::Batches));
        world.ask("ann/1", &chat("bob", "1"));
        world.delete("bob");
        world.wait();
        assert!(world.is_being_deleted("bob"));
        world.release();
        has(&world.read("ann/1"), "<service-unavailable");
        assert!(!world.is_being_deleted("bob") && world.archive("bob").is_empty());
    });
}

#[test]
fn a_home_whose_meta_lags_cannot_bring_a_subscription_back() {
    let mut world = deleting();
    world.held.push((1, Lane::Meta));
    world.wait();
    world.send_all("bob/1", [presence("cat", "subscribe"), subscribe("bob", "ann", "n")]);
    world.settle();
    world.release();
    starts_afresh(&mut world);
}

#[test]
fn a_request_to_an_account_that_is_missing_or_just_deleted_is_denied() {
    for name in ["eve", "bob"] {
        let mut world = World::with(&["ann/1"]);
        world.held.push((1, Lane::Meta));
        world.delete("bob");
        world.wait();
        world.send("ann/1", &presence(name, "subscribe"));
        world.settle();
        world.release();
        has(&world.read("ann/1"), "type='unsubscribed'");
        lacks(&world.ask("ann/1", ROSTER), "ask=");
    }
}

#[test]
fn the_items_of_an_account_in_the_trash_reach_no_contact() {
    let mut world = World::with(&["ann/1", "bob/1"]);
    world.befriend("ann", "bob");
    world.ask("bob/1", &publish("place", "current", "<place xmlns='x'>Verona</place>", &[]));
    world.log_out("bob/1");

    for is_trashed in [true, false] {
        world.set_trashed("bob", is_trashed);
        world.log_in("ann/2");
        world.send_all("ann/2", wanting("place"));
        assert_eq!(world.read("ann/2").contains("Verona"), !is_trashed);
        world.log_out("ann/2");
    }
}
