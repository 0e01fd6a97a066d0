//! What a session gets, and what its contacts see of it.

use conclave_accounts::BindOptions;

use super::stanzas::*;
use super::world::{Lane, World, after_each_step};
use crate::bench::finds;

fn friends() -> World {
    let mut world = World::with(&["ann/1", "bob/1", "bob/2"]);
    world.befriend("ann", "bob");
    world
}

#[test]
fn a_crowded_session_gets_every_archived_message() {
    finds("message-skipped", "a message is missing", || {
        let (mut world, sent) = (World::with(&["ann/1", "bob/1"]), Vec::from_iter((0..40).map(|number| number.to_string())));
        world.client("bob/1").is_crowded.set(true);
        world.send_all("ann/1", sent.iter().map(|body| chat("bob", body)));
        assert_eq!(bodies(&world.read("bob/1")), sent, "a message is missing");
    });
}

#[test]
fn carbons_survive_a_failover_and_a_node_that_was_taken_for_dead() {
    finds("carbons-forgotten", "a carbon is missing", || {
        let mut world = friends();
        world.ask("bob/2", &carbons("enable"));
        world.checkpoint(1);
        world.crash(1);
        world.declare_dead(2);
        world.ask("bob/1", &chat("ann", "1"));
        world.ask("ann/1", &chat("bob", "2"));
        world.revive(2);
        world.wait();
        world.ask("bob/1", &chat("ann", "3"));
        assert_eq!(bodies(&world.read("bob/2")), ["1", "2", "3"], "a carbon is missing");
        lacks(&world.read("ann/1"), "unavailable");
    });
}

#[test]
fn a_replaced_session_cannot_turn_off_the_carbons_of_the_next() {
    let mut world = friends();
    world.clients[2].name = "former".into();
    world.bind("bob/2", Some(BindOptions { syncs: false, carbons: true }));
    world.send("former", &carbons("disable"));
    world.send("bob/1", &chat("ann", "1"));
    assert_eq!(bodies(&world.read("bob/2")), ["1"]);
}

#[test]
fn a_dead_nodes_sessions_end_as_unavailable_whenever_a_contact_probes_them() {
    finds("unavailable-unsent", "no type='unavailable' in", || {
        let probing = || {
            let mut world = friends();
            world.send("ann/1", &presence("bob", "probe"));
            world
        };
        let fault = |world: &mut World| {
            world.kill(2);
            world.crash(1);
        };
        after_each_step(probing, fault, |world| {
            has(world.read("ann/1").lines().rfind(|stanza| stanza.contains("from='bob@o/2'")).unwrap(), "type='unavailable'");
        });
    });
}

/// The session would miss the contact's next change, and so keep a stale presence.
#[test]
fn the_answer_to_a_probe_does_not_reach_an_unavailable_session() {
    let mut world = friends();
    world.held.push((1, Lane::Batches));
    world.ask("ann/1", &presence("bob", "probe"));
    world.bind("ann/1", Some(BindOptions::default()));
    world.settle();
    world.release();
    assert_eq!(world.read("ann/1"), "");
}

#[test]
fn a_result_is_never_older_than_a_push_before_it() {
    finds("result-stale", "no cat@o in", || {
        let mut world = friends();
        world.held.push((1, Lane::Barrier));
        world.send("bob/1", ROSTER);
        world.send("bob/2", &contact("cat", ""));
        let got = world.read("bob/1");
        has(&got, RESULT);
        has(got.lines().last().unwrap(), "cat@o");
    });
}

#[test]
fn a_session_of_level_9_talks_with_new_ones_and_keeps_its_features() {
    let mut world = friends();
    world.ask("ann/1", &carbons("enable"));
    world.bind("ann/2", None);
    world.ask("ann/2", "<presence/>");
    has(&world.read("ann/1"), "from='ann@o/2'");
    lacks(&world.ask("ann/2", ROSTER), "<item");
    has(&world.ask("ann/2", &carbons("enable")), "<service-unavailable");

    world.ask("ann/2", &chat("bob", "1"));
    world.checkpoint(0);
    world.crash(0);
    world.send("bob/1", &chat("ann", "2"));
    assert_eq!(["bob/2", "ann/1", "ann/2"].map(|who| bodies(&world.read(who)).concat()), ["1", "2", "2"]);
    assert_eq!(["ann", "bob"].map(|name| world.archived(name).concat()), ["2", "12"]);

    world.log_out("ann/2");
    has(&world.read("ann/1"), "from='ann@o/2' type='unavailable'");
    lacks(&world.read("bob/1"), "<presence to='bob@o' from='ann@o/2'");
}

#[test]
fn a_session_of_level_9_cannot_leave_a_message_that_is_too_long_to_fetch() {
    let mut world = World::with(&[]);
    world.bind("ann/1", None);
    has(&world.ask("ann/1", &chat("bob", &"x".repeat(490 * 1024))), "<policy-violation");
}
