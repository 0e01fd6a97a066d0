//! The bookmarks that a team gives (I37).

use conclave_accounts::Payloads;
use conclave_accounts::features::export::ExportPage;
use conclave_accounts::features::import::ImportRequest;
use conclave_cluster::delivery::request::RequestKind;
use conclave_meta::TeamEdit;
use conclave_xmpp::{BareJid, ns};

use super::stanzas::*;
use super::world::{World, account};

const ROOM: &str = "sales@rooms";

fn join(world: &mut World) {
    world.edit_team(TeamEdit { attach: [(BareJid::from_stored(ROOM), None)].into(), ..TeamEdit::default() });
    world.join_team(&["ann", "bob"]);
    world.wait();
}

fn leave(world: &mut World) {
    world.leave_team(&["ann"]);
    world.wait();
}

fn bookmark(id: &str) -> String {
    publish(ns::BOOKMARKS, id, &format!("<conference xmlns='{}' name='Mine'/>", ns::BOOKMARKS), &[])
}

fn ids(world: &mut World) -> String {
    item_ids(&world.ask("ann/1", &items("ann", ns::BOOKMARKS)))
}

#[test]
fn new_and_old_clients_are_told_of_a_bookmark_and_of_its_end() {
    let mut world = World::with(&["ann/1", "ann/2"]);
    world.send_all("ann/1", wanting(ns::BOOKMARKS));
    world.send_all("ann/2", wanting(ns::BOOKMARKS_OLD));
    world.read_all();

    join(&mut world);
    has(&world.read("ann/1"), "<item id='sales@rooms'><conference xmlns='urn:xmpp:bookmarks:1' autojoin='true'/>");
    has(&world.read("ann/2"), "<conference autojoin='true' jid='sales@rooms'/>");
    has(&world.ask("ann/1", &items("bob", ns::BOOKMARKS)), "type='error'");

    leave(&mut world);
    has(&world.read("ann/1"), "<retract id='sales@rooms'/>");
    has(&world.read("ann/2"), "<storage xmlns='storage:bookmarks'/>");
    assert!(!world.data("ann").has_team_marks());
}

#[test]
fn a_team_makes_a_bookmark_once_and_retracts_only_its_own() {
    let own = bookmark(ROOM);
    let other_spelling = bookmark("Sales@rooms");
    let retraction = set(&pubsub(&format!("<retract node='{}'><item id='{ROOM}'/></retract>", ns::BOOKMARKS)));
    let deletion = set(&as_owner(&format!("<delete node='{}'/>", ns::BOOKMARKS)));
    let stale_list = set("<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'/></query>");

    // The requests before and during the membership, and the bookmarks during and after it.
    let cases = [
        (vec![], vec![&own], [ROOM, ""]),
        (vec![], vec![&stale_list], [ROOM, ""]),
        (vec![], vec![&retraction], ["", ""]),
        (vec![], vec![&retraction, &own], [ROOM, ROOM]),
        (vec![], vec![&deletion, &own], [ROOM, ROOM]),
        (vec![&own], vec![], [ROOM, ROOM]),
        (vec![&own], vec![&stale_list], ["", ""]),
        (vec![&other_spelling], vec![], ["Sales@rooms", "Sales@rooms"]),
    ];
    for (before, during, expected) in cases {
        let mut world = World::with(&["ann/1"]);
        before.iter().for_each(|request| has(&world.ask("ann/1", request), RESULT));
        join(&mut world);
        during.iter().for_each(|request| has(&world.ask("ann/1", request), RESULT));

        // A new home compares everything again.
        world.checkpoint(0);
        world.crash(0);
        world.wait();
        let as_member = ids(&mut world);

        leave(&mut world);
        assert_eq!([as_member, ids(&mut world)], expected, "{before:?}, then {during:?}");
    }
}

#[test]
fn an_export_omits_what_the_team_gave_and_an_import_gets_it_again() {
    let export = |world: &World| ExportPage::storage(&world.data("ann"), &Payloads::new(&|_| None));
    let mut world = World::with(&["ann/1"]);
    let before = export(&world);
    join(&mut world);
    assert_eq!(export(&world), before);

    world.ask("ann/1", &bookmark("other@rooms"));
    let request =
        ImportRequest { account: account("ann"), generation: 0, replaces: true, can_wait: false, steps: Some(Vec::new()) };
    world.ask_own(0, RequestKind::Import(Box::new(request)));
    world.wait();

    assert_eq!(ids(&mut world), ROOM);
    has(&world.ask("ann/1", ROSTER), "<group>Sales</group>");
}
