//! A retracted or purged direct message leaves every copy, and an undelivered one outlasts the period of the archive.

use std::sync::Arc;

use conclave_accounts::features::wipes::Undelivered;
use conclave_cluster::delivery::request::RequestKind;
use conclave_muc::Service;
use conclave_xmpp::{Feature, Timestamp, ns};

use super::stanzas::*;
use super::world::{Lane, World, account, after_each_step};
use crate::bench::finds;

const DAY_MS: u64 = 24 * 3_600_000;

fn retraction(to: &str, id: &str) -> String {
    format!("<message to='{to}@o' type='chat' id='r'><retract xmlns='{}' id='{id}'/></message>", ns::RETRACT)
}

fn correction(to: &str, body: &str, id: &str) -> String {
    chat(to, body).replace("</body>", &format!("</body><replace xmlns='{}' id='{id}'/>", ns::CORRECT))
}

/// What Bob gets at a login.
fn visit(world: &mut World) -> String {
    world.log_in("bob/1");
    world.release();
    world.read("bob/1")
}

/// Whether the state store of Bob's shard has `text`.
fn is_stored(world: &mut World, text: &str) -> bool {
    world.release();
    world.checkpoint(1);
    world.homes[1].store.values().any(|value| String::from_utf8_lossy(value).contains(text))
}

#[test]
fn a_retraction_wipes_both_archives_and_the_offline_message() {
    finds("direct-retraction-unwiped", "secret", || {
        let mut world = World::with(&["ann/1"]);
        world.send_all("ann/1", [chat("bob", "one"), chat("bob", "secret"), chat("bob", "two"), retraction("bob", "secret")]);
        world.release();

        for name in ["ann", "bob"] {
            assert_eq!(world.archived(name), ["one", "two"]);
            has(&format!("{:?}", world.archive(name)[1].stanza), "id='secret' type='chat'><retracted");
            assert!(world.data(name).wipes.entries().is_empty());
        }

        let got = visit(&mut world);
        assert_eq!(bodies(&got), ["one", "two"]);
        has(&got, "<retract ");
        lacks(&got, "<retracted");
    });
}

#[test]
fn a_retraction_wipes_what_it_names_and_nothing_else() {
    let origin = chat("bob", "text").replace("</body>", &format!("</body><origin-id xmlns='{}' id='o'/>", ns::STANZA_ID));
    let forged = chat("bob", "text").replace("</body>", &format!("</body><retracted xmlns='{}'/>", ns::RETRACT));
    let reused = chat("bob", "newer").replace("id='newer'", "id='text'");
    let revisions = vec![chat("bob", "first"), correction("bob", "second", "first"), correction("bob", "third", "second")];

    // What Ann has sent, who retracts which id, and what stays.
    let cases = [
        (vec![origin], "ann/1", "o", vec![]),
        (vec![forged], "ann/1", "text", vec![]),
        (vec![chat("bob", "text"), reused], "ann/1", "text", vec!["text"]),
        (revisions.clone(), "ann/1", "first", vec![]),
        (revisions.clone(), "ann/1", "second", vec![]),
        (revisions.clone(), "ann/1", "third", vec![]),
        (revisions[1..].to_vec(), "ann/1", "first", vec![]),
        (vec![chat("bob", "text")], "ann/1", "unknown", vec!["text"]),
        (vec![chat("bob", "text")], "cat/1", "text", vec!["text"]),
    ];
    for (sent, who, id, left) in cases {
        let mut world = World::with(&["ann/1", "cat/1"]);
        world.send_all("ann/1", &sent);
        world.settle();
        world.send(who, &retraction("bob", id));
        world.release();

        assert_eq!(world.archived("ann"), left, "{sent:?}, {id}");
        assert_eq!(world.archived("bob"), left, "{sent:?}, {id}");
    }
}

#[test]
fn the_recipient_cannot_retract_a_message() {
    let mut world = World::with(&["ann/1", "bob/1"]);
    world.ask("ann/1", &chat("bob", "text"));
    world.send("bob/1", &retraction("ann", "text"));
    world.release();

    assert_eq!([world.archived("ann"), world.archived("bob")], [["text"], ["text"]]);
}

#[test]
fn a_retraction_removes_an_unarchived_offline_message() {
    for is_on_disk in [false, true] {
        let mut world = World::with(&["ann/1"]);
        world.send_all("ann/1", ["kept", "the secret"].map(|body| hinted("bob", body, "no-permanent-store")));
        if is_on_disk {
            assert!(is_stored(&mut world, "the secret"));
            world.crash(1);
        }
        world.send("ann/1", &retraction("bob", "the secr"));

        assert!(!is_stored(&mut world, "the secret"));
        assert_eq!(bodies(&visit(&mut world)), ["kept"]);
    }
}

#[test]
fn a_retraction_reaches_an_account_in_the_trash() {
    let mut world = World::with(&["ann/1"]);
    world.send_all("ann/1", [chat("bob", "secret"), chat("bob", "kept")]);
    world.release();

    world.set_trashed("bob", true);
    world.send("ann/1", &retraction("bob", "secret"));
    world.release();

    world.set_trashed("bob", false);
    assert_eq!(bodies(&visit(&mut world)), ["kept"]);
}

#[test]
fn a_login_waits_for_the_wipe() {
    let mut world = World::with(&["ann/1"]);
    world.held.push((1, Lane::Disk));
    world.send_all("ann/1", [chat("bob", "secret"), chat("bob", "kept"), retraction("bob", "secret")]);
    world.settle();
    world.log_in("bob/1");
    world.settle();

    world.release();
    assert_eq!(bodies(&world.read("bob/1")), ["kept"]);
}

#[test]
fn a_wipe_survives_a_crash_after_any_step() {
    for shard in 0..2 {
        let begin = || {
            let mut world = World::with(&["ann/1"]);
            world.send_all("ann/1", [chat("bob", "secret"), chat("bob", "kept")]);
            world.settle();
            world.send("ann/1", &retraction("bob", "secret"));
            world
        };
        after_each_step(
            begin,
            |world| world.crash(shard),
            |world| {
                assert_eq!([world.archived("ann"), world.archived("bob")], [["kept"], ["kept"]]);
                assert_eq!(bodies(&visit(world)), ["kept"]);
            },
        );
    }
}

#[test]
fn a_strangers_flood_of_retractions_leaves_room_for_the_user() {
    let mut world = World::with(&["bob/1", "dan/1"]);
    world.ask("bob/1", &chat("ann", "secret"));
    world.held.push((1, Lane::Disk));
    world.send_all("dan/1", (0..250).map(|number| retraction("bob", &number.to_string())));
    has(&world.read("dan/1"), "too many retractions");

    lacks(&world.ask("bob/1", &retraction("ann", "secret")), "too many retractions");
    world.release();
    assert!(world.archived("bob").is_empty());
}

#[test]
fn an_older_level_sets_no_mark() {
    let mut world = World::with(&["ann/1"]);
    world.set_level(Feature::DirectWipes.level() - 1);
    world.send_all("ann/1", [chat("bob", "text"), retraction("bob", "text")]);
    world.release();

    assert_eq!(world.archived("bob"), ["text"]);
}

#[test]
fn a_purge_wipes_only_the_senders_undelivered_messages_of_its_period() {
    let mut world = World::with(&["ann/1", "bob/1", "cat/1"]);
    world.ask("cat/1", &chat("bob", "taken"));
    world.release();
    world.log_out("bob/1");
    world.ask("cat/1", &chat("bob", "early"));
    world.wait();

    let since = world.context.now;
    world.ask("ann/1", &chat("bob", "of ann"));
    world.ask("cat/1", &hinted("bob", "unarchived", "no-permanent-store"));
    for number in 0..1100 {
        world.ask("cat/1", &chat("bob", &number.to_string()));
    }
    world.ask_own(1, RequestKind::PurgeUndelivered(Undelivered { sender: account("cat"), since, until: Timestamp(u64::MAX) }));
    world.settle();

    assert_eq!(bodies(&visit(&mut world)), ["early", "of ann"]);
    assert_eq!(world.archived("bob"), ["taken", "early", "of ann"]);
}

/// Bob is offline, and archives keep their messages for three days.
fn expiring() -> World {
    let mut world = World::with(&["ann/1", "cat/1"]);
    world.context.service = Arc::new(Service { archive_days: 3, ..Service::default() });
    world.context.now = world.context.now.plus(3 * DAY_MS);
    world.wait();
    world
}

/// Lets time pass, and erases the archived messages that expire meanwhile.
fn pass_days(world: &mut World, days: u64) {
    for _ in 0..4 * days {
        world.tick(DAY_MS / 4);
        world.wait();

        let since = world.context.service.archives_since(world.context.now);
        world.homes[1].archives.retain(|_, message| Some(message.time) >= since);
    }
}

#[test]
fn an_undelivered_message_outlasts_the_archive() {
    finds("undelivered-expires", "may have been deleted", || {
        let mut world = expiring();
        for body in ["one", "two", "three"] {
            world.ask("ann/1", &chat("bob", body));
            pass_days(&mut world, 2);
        }
        assert_eq!(world.archived("bob"), ["three"]);

        assert_eq!(bodies(&visit(&mut world)), ["one", "two", "three"]);
        assert!(world.data("bob").pending.entries().is_empty());
    });
}

#[test]
fn a_retraction_reaches_a_message_that_has_outlasted_the_archive() {
    let mut world = expiring();
    world.ask("ann/1", &chat("bob", "the secret"));
    pass_days(&mut world, 4);
    assert!(is_stored(&mut world, "the secret"));

    world.send("ann/1", &retraction("bob", "the secr"));
    assert!(!is_stored(&mut world, "the secret"));
}

#[test]
fn a_flood_beyond_the_quota_spares_a_contacts_message_and_causes_one_notice() {
    let mut world = expiring();
    world.log_in("bob/1");
    world.befriend("ann", "bob");
    world.log_out("bob/1");
    for number in 0..1100 {
        world.ask("cat/1", &chat("bob", &number.to_string()));
    }
    world.ask("ann/1", &chat("bob", "contract"));
    pass_days(&mut world, 4);

    let got = bodies(&visit(&mut world));
    assert_eq!(got.len(), 502);
    has(&got[500], "may have been deleted");
    assert_eq!(got[501], "contract");
}
