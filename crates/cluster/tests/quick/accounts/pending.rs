//! A message is taken by a client, waits for one, or goes back (I34).

use conclave_accounts::BindOptions;
use conclave_cluster::edge::Undelivered;
use conclave_cluster::routing::bounce::{BounceContext, way_back};
use conclave_xmpp::BareJid;

use super::stanzas::*;
use super::world::{Lane, World, after_each_step};

const NEVER: &str = "<prefs xmlns='urn:xmpp:mam:2' default='never'/>";

/// Ann is Bob's contact, and Cat is a stranger. Bob is offline.
fn contacts() -> World {
    let mut world = World::with(&["ann/1", "bob/1", "cat/1"]);
    world.befriend("ann", "bob");
    world.log_out("bob/1");
    world.read_all();
    world
}

fn log_in_and_park(world: &mut World, who: &str) {
    world.log_in(who);
    world.ask(who, &carbons("enable"));
    world.client(who).is_parked.set(true);
}

/// What Bob gets at a login, after which he leaves.
fn visit(world: &mut World) -> Vec<String> {
    world.log_in("bob/1");
    world.release();
    let got = bodies(&world.read("bob/1"));
    world.log_out("bob/1");
    got
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum Outcome {
    Waits,
    GoesBack,
    IsDropped,
    IsTaken,
}

#[test]
fn the_outcome_of_a_message_does_not_depend_on_how_its_holders_end() {
    // The sender, the hint, whether Bob archives, and the outcome if no client takes the message.
    let cases = [
        ("ann/1", "store", true, Outcome::Waits),
        ("cat/1", "store", false, Outcome::Waits),
        ("ann/1", "no-permanent-store", true, Outcome::Waits),
        ("ann/1", "no-store", true, Outcome::GoesBack),
        ("cat/1", "no-store", true, Outcome::IsDropped),
    ];
    for (sender, hint, archives, untaken) in cases {
        for ending in ["before", "expiry", "crash", "carbon taken"] {
            let mut world = contacts();
            log_in_and_park(&mut world, "bob/1");
            log_in_and_park(&mut world, "bob/2");
            if !archives {
                world.ask("bob/1", &set(NEVER));
            }
            if ending == "before" {
                world.log_out("bob/1");
                world.log_out("bob/2");
            }
            world.client("bob/2").is_parked.set(ending != "carbon taken");
            world.settle();

            world.send(sender, &hinted("bob", "hello", hint).replace("@o", "@o/1"));
            world.wait();
            world.log_out("bob/1");
            world.wait();
            if ending == "crash" {
                world.checkpoint(1);
                world.kill(2);
                world.crash(1);
            } else {
                world.log_out("bob/2");
            }
            world.release();

            let errors = world.read(sender).matches("type='error'").count();
            let dropped = world.homes[1].replica.take_refused().dropped;
            let outcome = match (visit(&mut world).len(), errors, dropped) {
                (1, 0, 0) => Outcome::Waits,
                (0, 1, 0) => Outcome::GoesBack,
                (0, 0, 1) => Outcome::IsDropped,
                (0, 0, 0) => Outcome::IsTaken,
                other => panic!("{hint}, {ending}: {other:?}"),
            };
            assert_eq!(outcome, if ending == "carbon taken" { Outcome::IsTaken } else { untaken }, "{hint}, {ending}");
            assert_eq!(world.archive("bob").len(), usize::from(archives && hint == "store"), "{hint}, {ending}");
            assert_eq!(world.data("bob").pending.entries(), []);
        }
    }
}

#[test]
fn archived_and_unarchived_messages_arrive_once_and_in_order_through_any_crash_of_the_home() {
    let begin = || {
        let mut world = World::with(&["ann/1"]);
        world.send_all("ann/1", [chat("bob", "1"), hinted("bob", "2", "no-permanent-store"), chat("bob", "3")]);
        world.settle();
        world.checkpoint(1);
        world.log_in("bob/2");
        world
    };
    let fault = |world: &mut World| {
        world.checkpoint(1);
        world.crash(1);
    };
    after_each_step(begin, fault, |world| {
        assert_eq!(bodies(&world.read("bob/2")), ["1", "2", "3"]);
        assert_eq!(world.data("bob").pending.entries(), []);

        world.checkpoint(1);
        assert!(!world.homes[1].store.keys().any(|key| key.starts_with(b"value/")), "the text stays on disk");
    });
}

#[test]
fn an_unarchived_message_is_read_from_the_state_store_also_for_a_client_that_reads_the_archive() {
    let mut world = World::with(&["ann/1"]);
    world.send_all("ann/1", [chat("bob", "1"), hinted("bob", "2", "no-permanent-store")]);
    world.settle();
    world.checkpoint(1);
    world.homes[1].replica.release_values(u64::MAX);

    world.bind("bob/1", Some(BindOptions { syncs: true, carbons: false }));
    assert_eq!(bodies(&world.ask("bob/1", "<presence/>")), ["2"]);
}

#[test]
fn another_device_gets_what_an_ended_session_has_not_taken_but_not_what_it_has_sent() {
    let mut world = World::with(&["ann/1", "bob/1", "bob/2"]);
    let to_phone = |body| chat("bob", body).replace("@o", "@o/2");
    world.ask("ann/1", &to_phone("1"));
    world.client("bob/2").is_parked.set(true);
    world.ask("ann/1", &to_phone("2"));
    world.ask("bob/2", &chat("ann", "3"));
    world.ask("ann/1", &to_phone("4"));

    world.log_out("bob/2");
    world.release();
    assert_eq!(bodies(&world.read("bob/1")), ["2", "4"]);
}

#[test]
fn a_long_backlog_takes_one_entry_and_arrives_page_by_page() {
    let mut world = World::with(&["ann/1"]);
    let numbers: Vec<String> = (0..502).map(|number| number.to_string()).collect();
    numbers[..501].iter().for_each(|number| drop(world.ask("ann/1", &chat("bob", number))));
    assert_eq!(world.data("bob").pending.entries().len(), 1);

    world.log_in("bob/2");
    assert_eq!(bodies(&world.read("bob/2")), numbers[..500]);
    world.ask("ann/1", &chat("bob", "501"));
    world.release();
    assert_eq!(bodies(&world.read("bob/2")), numbers[500..]);
}

#[test]
fn a_session_that_takes_no_page_gets_the_next_after_a_timeout() {
    let mut world = World::with(&["ann/1"]);
    world.send_all("ann/1", ["1", "2", "3"].map(|digit| chat("bob", &digit.repeat(400 * 1024))));
    world.settle();
    world.log_in("bob/2");
    world.client("bob/2").is_parked.set(true);
    assert_eq!(bodies(&world.read("bob/2")).len(), 2);

    (0..3).for_each(|_| world.wait());
    assert_eq!(bodies(&world.read("bob/2")).len(), 1);
}

#[test]
fn an_unarchived_message_outlasts_a_failed_read() {
    let mut world = World::with(&["ann/1"]);
    world.ask("ann/1", &hinted("bob", "1", "no-permanent-store"));
    world.checkpoint(1);
    world.homes[1].replica.release_values(u64::MAX);

    let store = std::mem::take(&mut world.homes[1].store);
    assert_eq!(visit(&mut world), [""; 0]);
    world.homes[1].store = store;
    assert_eq!(visit(&mut world), ["1"]);
}

#[test]
fn neither_markers_nor_strangers_use_up_the_room_for_a_contacts_unarchived_text() {
    let mut world = contacts();
    let text = hinted("bob", &"x".repeat(400 * 1024), "no-permanent-store");
    let marker = text.replace("<body>", "<displayed xmlns='urn:xmpp:chat-markers:0'>").replace("</body>", "</displayed>");
    for (sender, message, is_refused) in [("ann/1", &marker, true), ("cat/1", &text, false), ("ann/1", &text, true)] {
        assert_eq!([(); 3].map(|()| world.ask(sender, message).contains(WAIT)), [false, false, is_refused]);
    }
    assert_eq!(world.archive("bob").len(), 1, "only the stranger's excess");
    assert_eq!(visit(&mut world).len(), 5);
}

#[test]
fn the_offline_and_untaken_messages_of_level_14_arrive_after_the_upgrade() {
    let mut world = World::with(&["ann/1", "bob/2"]);
    world.held.push((1, Lane::Frames));
    world.preload_untracked("1", Some("bob/2"));
    world.declare_dead(2);
    world.release();
    world.preload_untracked("2", None);
    assert_eq!(world.data("bob").offline.entries().len(), 2);

    world.ask("ann/1", &chat("bob", "3"));
    assert_eq!(visit(&mut world), ["1", "2", "3"]);
    assert_eq!(visit(&mut world), [""; 0]);
}

#[test]
fn a_stranger_gets_no_error_for_a_resource_that_is_or_becomes_unbound() {
    // The type, the hint, and whether the message waits if its session ends without taking it. Otherwise it is dropped.
    for (kind, hint, may_wait) in [("normal", "store", true), ("normal", "no-store", false), ("groupchat", "store", false)] {
        for is_bound in [false, true] {
            let mut world = contacts();
            let message = hinted("bob", "hello", hint).replace("@o' type='chat'", &format!("@o/1' type='{kind}'"));
            has(&world.ask("ann/1", &message), "<service-unavailable");

            if is_bound {
                log_in_and_park(&mut world, "bob/1");
            }
            world.send("cat/1", &message);
            if is_bound {
                has(&world.read("bob/1"), "hello");
                world.log_out("bob/1");
            }
            world.release();

            let waits = may_wait && is_bound;
            assert_eq!(world.read("cat/1"), "", "{message}");
            assert_eq!(world.homes[1].replica.take_refused().dropped, u64::from(!waits), "{message}");
            assert_eq!(visit(&mut world).len(), usize::from(waits), "{message}");
        }
    }
}

#[test]
fn a_stranger_gets_no_error_when_a_parked_session_has_no_room() {
    let mut world = contacts();
    log_in_and_park(&mut world, "bob/1");

    let message = hinted("bob", &"x".repeat(440 * 1024), "no-store");
    (0..19).for_each(|_| assert_eq!(world.ask("cat/1", &message), ""));
    assert_eq!(world.homes[1].replica.take_refused().dropped, 1);
}

#[test]
fn the_end_of_a_session_bounces_no_headline() {
    let [domain, service_domain] = &["o", "rooms"].map(BareJid::from_stored);
    let world = World::with(&["bob/1"]);
    let session = &world.client("bob/1").session;
    let context = BounceContext { node: &session.jid, domain, service_domain, service: &world.context.service };

    for (kind, bounces) in [("headline", false), ("normal", true)] {
        let message = format!("<message from='cat@o/1' to='bob@o/1' type='{kind}'><body>hello</body></message>");
        assert_eq!(way_back(&context, session.clone(), message.as_bytes(), Undelivered::Gone).is_some(), bounces, "{kind}");
    }
}
