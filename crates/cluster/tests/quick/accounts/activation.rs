//! A new home serves before it has visited all its accounts, and still finds the timers of each.

use conclave_accounts::{AccountStep, DataChange};
use conclave_muc::steps;

use super::stanzas::{has, hinted, payload, publish};
use super::world::{World, account};

impl World {
    /// Adds accounts that sort before all others, and restarts the home.
    pub fn add_accounts(&mut self, shard: usize, count: usize) {
        let add = |number: usize| AccountStep::Data(account(&number.to_string()), DataChange::Synced(Some(1)));
        self.preload(shard, (0..count).map(add));
    }
}

#[test]
fn an_activation_and_a_tick_take_no_more_steps_among_more_accounts() {
    let counts = [1000, 3000].map(|count| {
        let mut world = World::with(&[]);
        steps::take();
        world.add_accounts(0, count);
        let activation = steps::take();

        world.tick(100);
        [activation, steps::take()]
    });
    assert_eq!(counts[0], counts[1]);
}

#[test]
fn the_scan_of_a_very_large_shard_ends_within_five_seconds() {
    let mut world = World::with(&[]);
    world.add_accounts(0, 26_000);
    assert!(!world.homes[0].replica.can_rest(1));

    (0..50).for_each(|_| world.tick(100));
    assert!(world.homes[0].replica.can_rest(1));
}

#[test]
fn a_home_does_not_rest_until_it_has_found_an_expiring_item_on_the_last_page() {
    let mut world = World::with(&["ann/1"]);
    world.ask("ann/1", &publish("n", "a", &payload(20), &[("item_expire", "1")]));
    world.add_accounts(0, 1000);
    assert_eq!(world.data("ann").items.entries().len(), 1);
    assert!(!world.homes[0].replica.can_rest(1));

    world.wait();
    assert_eq!(world.data("ann").items.entries(), []);
    assert!(world.homes[0].replica.can_rest(60_000));
}

#[test]
fn a_pending_message_without_a_holder_bounces_from_the_last_page() {
    let mut world = World::with(&["ann/1", "bob/1"]);
    world.befriend("ann", "bob");
    world.client("bob/1").is_parked.set(true);
    world.ask("ann/1", &hinted("bob", "hello", "no-store"));

    world.log_out("bob/1");
    world.add_accounts(1, 1000);
    assert_eq!(world.data("bob").pending.entries().len(), 1);

    world.wait();
    world.release();
    has(&world.read("ann/1"), "type='error'");
}
