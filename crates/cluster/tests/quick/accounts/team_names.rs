//! The full names and nicks that a team gives (I37).

use conclave_meta::TeamEdit;
use conclave_xmpp::{BareJid, ns};

use super::stanzas::*;
use super::world::World;

const ROOM: &str = "sales@rooms";

fn join(world: &mut World) {
    world.edit_team(TeamEdit { attach: [(BareJid::from_stored(ROOM), None)].into(), ..TeamEdit::default() });
    world.join_team(&["ann", "bob"]);
    world.wait();
}

fn colleagues() -> World {
    let mut world = World::with(&["ann/1", "bob/1"]);
    world.rename("bob", "Bob Ray");
    join(&mut world);
    world.read_all();
    world
}

fn label_bob(world: &mut World, name: &str) {
    let query = format!("<query xmlns='jabber:iq:roster'><item jid='bob@o' name='{name}'><group>Sales</group></item></query>");
    has(&world.ask("ann/1", &set(&query)), RESULT);
}

fn conference(nick: &str) -> String {
    format!("<conference xmlns='{}' name='Mine'>{nick}<extensions><pin xmlns='p'/></extensions></conference>", ns::BOOKMARKS)
}

fn bookmarks(world: &mut World) -> String {
    world.ask("bob/1", &items("bob", ns::BOOKMARKS))
}

#[test]
fn contacts_and_bookmarks_follow_a_name_and_no_vcard_has_it() {
    let mut world = colleagues();
    has(&world.ask("ann/1", ROSTER), "name='Bob Ray'");
    has(&bookmarks(&mut world), "<nick>Bob Ray</nick>");
    assert_eq!(world.data("bob").vcard, None);

    world.rename("bob", "Bob & Co");
    has(&world.read("ann/1"), "name='Bob &amp; Co'");
    has(&bookmarks(&mut world), "<nick>Bob &amp; Co</nick>");

    world.rename("bob", "");
    has(&world.read("ann/1"), "<item jid='bob@o' subscription='both'>");
    lacks(&bookmarks(&mut world), "<nick");
}

#[test]
fn an_echo_of_the_name_is_no_edit() {
    let mut world = colleagues();
    label_bob(&mut world, "Bob Ray");
    world.rename("bob", "Bob Lee");
    has(&world.ask("ann/1", ROSTER), "name='Bob Lee'");

    world.leave_team(&["bob"]);
    world.wait();
    assert!(world.data("ann").contacts.entries().is_empty());
}

#[test]
fn a_label_hides_the_name_and_the_name_ends_with_the_team() {
    let mut world = colleagues();
    label_bob(&mut world, "Boss");
    world.rename("bob", "Bob Lee");
    has(&world.ask("ann/1", ROSTER), "name='Boss'");

    label_bob(&mut world, "");
    has(&world.ask("ann/1", ROSTER), "name='Bob Lee'");

    world.leave_team(&["bob"]);
    world.wait();
    has(&world.ask("ann/1", ROSTER), "<item jid='bob@o' subscription='none'/>");
}

#[test]
fn a_new_name_replaces_only_the_login_name_or_the_previous_name() {
    for (written, expected) in [
        ("", "<nick>Bob Lee</nick>"),
        ("<nick>bob</nick>", "<nick>Bob Lee</nick>"),
        ("<nick>Bob Ray</nick>", "<nick>Bob Lee</nick>"),
        ("<nick>Bobby</nick>", "<nick>Bobby</nick>"),
    ] {
        let mut world = colleagues();
        has(&world.ask("bob/1", &publish(ns::BOOKMARKS, ROOM, &conference(written), &[])), RESULT);

        // The previous name must outlast the home.
        for shard in 0..2 {
            world.checkpoint(shard);
            world.crash(shard);
        }
        world.rename("bob", "Bob Lee");
        has(&bookmarks(&mut world), &conference(expected));
    }
}

#[test]
fn a_bookmark_of_the_user_gets_no_nick() {
    let mut world = World::with(&["bob/1"]);
    world.ask("bob/1", &publish(ns::BOOKMARKS, ROOM, &conference(""), &[]));
    join(&mut world);

    world.rename("bob", "Bob Ray");
    has(&bookmarks(&mut world), &conference(""));
}
