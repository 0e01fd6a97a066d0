//! Nobody reads or forges what belongs to another account.

use conclave_xmpp::ns;

use super::stanzas::*;
use super::world::World;
use crate::bench::finds;

#[test]
fn a_blocked_sender_reaches_nothing_and_sees_an_account_that_does_not_exist() {
    finds("blocklist-ignored", "the sender is not refused", || {
        let mut world = World::with(&["ann/1", "bob/1"]);
        world.befriend("ann", "bob");
        world.ask("bob/1", &publish("n", "i", &payload(20), &[("access_model", "open")]));
        world.ask("bob/1", &blocking("block", "ann"));
        has(&world.read("ann/1"), "type='unavailable'");
        let queries = ["<vCard xmlns='vcard-temp'/>", "<query xmlns='jabber:iq:last'/>"].map(|query| iq("get", "bob", query));
        for stanza in [chat("bob", "1"), items("bob", "n"), subscribe("ann", "bob", "n")].iter().chain(&queries) {
            let of_nobody = world.ask("ann/1", &stanza.replace("bob", "eve"));
            has(&of_nobody, "<service-unavailable");
            assert_eq!(world.ask("ann/1", stanza), of_nobody.replace("eve", "bob"), "the sender is not refused");
        }
        for stanza in [presence("bob", "probe"), presence("bob", "subscribe"), "<presence/>".into()] {
            lacks(&world.ask("ann/1", &stanza), "bob");
        }
        assert_eq!((world.read("bob/1"), world.archive("bob").len()), (String::new(), 0));
        has(&world.ask("bob/1", &chat("ann", "2")), "<blocked");
    });
}

#[test]
fn bookmarks_stay_private_and_do_not_evict_each_other() {
    finds("bookmarks-shared", "a contact sees bookmarks", || {
        let (mut world, room) = (World::with(&["ann/1", "bob/1"]), "<conference xmlns='urn:xmpp:bookmarks:1'/>");
        world.send_all("bob/1", wanting(ns::BOOKMARKS));
        world.befriend("ann", "bob");
        world.send_all("ann/1", ["a@rooms", "b@rooms"].map(|id| publish(ns::BOOKMARKS, id, room, &[("max_items", "1")])));
        assert_eq!(world.read("bob/1"), "", "a contact sees bookmarks");
        has(&world.ask("ann/1", &publish(ns::BOOKMARKS, "c@rooms", room, &[("access_model", "open")])), "<precondition-not-met");
        assert_eq!(between(&world.ask("ann/1", &items("ann", ns::BOOKMARKS)), "<item id='", '@'), ["a", "b"]);
        for stanza in [items("ann", ns::BOOKMARKS), items("ann", ns::BOOKMARKS_OLD), subscribe("bob", "ann", ns::BOOKMARKS)] {
            has(&world.ask("bob/1", &stanza), "<closed-node");
        }
    });
}

#[test]
fn forged_elements_are_removed_and_forged_pushes_are_refused() {
    finds("forged-id-kept", "forged in", || {
        let mut world = World::with(&["ann/1", "bob/1"]);
        for forged in
            ["stanza-id xmlns='urn:xmpp:sid:0' by='BOB@o'", "sent xmlns='urn:xmpp:carbons:2'", "result xmlns='urn:xmpp:mam:2'"]
        {
            world.send("ann/1", &chat("bob", "1").replace("<body>", &format!("<{forged} id='forged'/><body>")));
        }
        for push in [contact("forged", ""), blocking("block", "forged")] {
            has(&world.ask("ann/1", &push.replace("<iq", "<iq to='bob@o/1'")), "<service-unavailable");
        }
        let got = world.ask("bob/1", &set("<query xmlns='urn:xmpp:mam:2'/>"));
        assert_eq!(bodies(&got).len(), 6);
        lacks(&got, "forged");
    });
}

#[test]
fn only_the_owner_reads_the_archive_and_the_lists_and_changes_anything() {
    let mut world = World::with(&["ann/1", "bob/1"]);
    world.befriend("ann", "bob");
    let private = "<iq type='get' id='p'><query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'/></query></iq>";
    let changes = [contact("cat", ""), publish("n", "i", &payload(20), &[]), set("<vCard xmlns='vcard-temp'/>")];
    for stanza in [ROSTER, BLOCKLIST, private, &set("<query xmlns='urn:xmpp:mam:2'/>")]
        .into_iter()
        .chain(changes.iter().map(String::as_str))
    {
        has(&world.ask("ann/1", &stanza.replace("<iq", "<iq to='bob@o'")), "<forbidden");
    }
}

#[test]
fn a_chat_state_to_a_blocked_address_is_dropped_in_silence() {
    let mut world = World::with(&["ann/1", "bob/1"]);
    world.ask("ann/1", &blocking("block", "bob"));
    assert_eq!(world.ask("ann/1", &chat_state("bob", "")) + &world.read("bob/1"), "");
}

#[test]
fn blocking_one_session_of_a_contact_cuts_off_only_that_one() {
    let mut world = World::with(&["ann/1", "bob/1", "bob/2"]);
    ["bob/1", "bob/2"].iter().for_each(|who| world.send_all(who, wanting("n")));
    world.befriend("ann", "bob");
    let [block, unblock] = ["block", "unblock"].map(|verb| blocking(verb, "bob").replace("@o", "@o/2"));
    has(&world.ask("ann/1", &block), "from='bob@o/2' type='unavailable'");
    world.send_all("ann/1", ["<presence><show>xa</show></presence>", &publish("n", "i", &payload(20), &[])]);
    assert_eq!(world.read("bob/2"), "<presence to='bob@o/2' from='ann@o/1' type='unavailable'/>");
    has(&world.ask("ann/1", &unblock), "from='bob@o/2'>");
    for got in ["bob/1", "bob/2"].map(|who| world.read(who)) {
        assert_eq!(["<presence", "<show>xa", "<event"].map(|part| got.matches(part).count()), [1; 3], "{got}");
    }
}

#[test]
fn only_those_who_see_a_session_may_ask_for_its_idle_time() {
    let mut world = World::with(&["ann/1", "ann/2", "bob/1", "cat/1", "dan/1"]);
    world.befriend("ann", "bob");
    world.ask("ann/1", "<presence to='cat@o'/>");
    let query = "<iq type='get' to='ann@o/1' id='q'><query xmlns='jabber:iq:last'/></iq>";
    for (who, may) in [("ann/2", true), ("bob/1", true), ("cat/1", true), ("dan/1", false)] {
        assert_eq!((world.ask(who, query).contains("<forbidden"), world.read("ann/1").contains(ns::LAST)), (!may, may), "{who}");
    }
}

#[test]
fn the_servers_error_reaches_a_sender_who_has_blocked_the_receiver_since() {
    let mut world = World::with(&["ann/1", "bob/1"]);
    world.homes[1].is_disk_full = true;
    world.send_all("ann/1", [chat("bob", "1"), chat("bob", "2").replace("@o", "@o/1"), blocking("block", "bob")]);
    assert_eq!(world.read("ann/1").matches(WAIT).count(), 2);
    world.send("bob/1", "<message type='error' to='ann@o/1' from='bob@o'><body>hi</body></message>");
    assert_eq!(world.read("ann/1"), "");
}

#[test]
fn a_contact_that_is_removed_and_blocked_at_once_goes_offline() {
    let mut world = World::with(&["ann/1", "bob/1"]);
    world.befriend("ann", "bob");
    world.send_all("ann/1", [contact("bob", "subscription='remove'"), blocking("block", "bob")]);
    has(&world.read("ann/1"), "from='bob@o' type='unavailable'");
}
