//! Events, avatars, and decisions with more events than one entry holds.

use conclave_xmpp::ns;

use super::stanzas::*;
use super::world::{Lane, World, account};

#[test]
fn the_error_for_a_missing_node_has_the_legacy_code() {
    has(&World::with(&["ann/1"]).ask("ann/1", &items("ann", "n")), "<error type='cancel' code='404'><item-not-found");
}

#[test]
fn contacts_get_one_presence_for_each_change_of_the_avatar() {
    let mut world = World::with(&["ann/1", "ann/2", "bob/1"]);
    world.ask("ann/1", "<presence><show>xa</show></presence>");
    world.ask("ann/2", "<presence><x xmlns='vcard-temp:x:update'><photo/></x></presence>");
    world.befriend("ann", "bob");
    for (hash, photo) in [("a", "<photo>a</photo>"), ("b", "<photo>b</photo>"), ("", "<photo/>"), ("c", "<photo>c</photo>")] {
        let mut info = String::new();
        if !hash.is_empty() {
            world.send("ann/1", &publish(ns::AVATAR_DATA, hash, "<data xmlns='urn:xmpp:avatar:data'>AAAA</data>", &[]));
            info = format!("<info id='{hash}' bytes='3' type='image/png'/>");
        }
        let metadata = format!("<metadata xmlns='urn:xmpp:avatar:metadata'>{info}</metadata>");
        world.send("ann/1", &publish(ns::AVATAR_METADATA, hash, &metadata, &[]));
        let shown =
            format!("<presence to='bob@o' from='ann@o/1'><show>xa</show><x xmlns='vcard-temp:x:update'>{photo}</x></presence>");
        assert_eq!(world.read("bob/1"), shown);
    }
    has(&world.ask("bob/1", &presence("ann", "probe")), "<photo>c</photo>");
}

#[test]
fn rooms_keep_the_old_hash_until_the_new_metadata_comes() {
    let mut world = World::with(&["ann/1", "ann/2", "cat/1"]);
    let picture = "<data xmlns='urn:xmpp:avatar:data'>AAAA</data>";
    let metadata = "<metadata xmlns='urn:xmpp:avatar:metadata'><info bytes='3'/></metadata>";

    for (node, id, item, expected) in [
        (ns::AVATAR_DATA, "a", picture, None),
        (ns::AVATAR_METADATA, "a", metadata, Some("a")),
        (ns::AVATAR_DATA, "b", picture, Some("a")),
        (ns::AVATAR_METADATA, "b", metadata, Some("b")),
        (ns::AVATAR_METADATA, "off", "<metadata xmlns='urn:xmpp:avatar:metadata'/>", Some("")),
    ] {
        world.ask("ann/1", &publish(node, id, item, &[("access_model", "open")]));
        assert_eq!(world.client("ann/2").profile.borrow().avatar.as_deref(), expected, "{node} {id}");
    }

    world.send("ann/2", "<presence to='cat@o'/>");
    has(&world.read("cat/1"), "<photo/>");
}

#[test]
fn a_directed_presence_has_the_hash_if_its_receiver_may_see_the_avatar() {
    let mut world = World::with(&["ann/1", "bob/1", "cat/1"]);
    world.send("ann/1", &publish(ns::AVATAR_DATA, "a", &payload(20), &[]));
    world.send(
        "ann/1",
        &publish(ns::AVATAR_METADATA, "a", "<metadata xmlns='urn:xmpp:avatar:metadata'><info id='a'/></metadata>", &[]),
    );
    world.befriend("ann", "bob");
    world.send_all("ann/1", ["<presence to='bob@o'/>", "<presence to='cat@o'/>"]);
    has(&world.read("bob/1"), "<photo>a</photo>");
    assert_eq!(world.read("cat/1"), "<presence to='cat@o' from='ann@o/1'/>");
}

#[test]
fn a_client_can_store_the_vcard_that_it_has_read() {
    let large = format!("R0lGODlh{}", "AAAA".repeat(40_000));
    for (hash, picture) in [("a", large.as_str()), ("1c3ba3b813e1080e9721846f23a21c09e5c3fd27", "PHN2Zy8+")] {
        let mut world = World::with(&["ann/1"]);
        let metadata = format!("<metadata xmlns='urn:xmpp:avatar:metadata'><info id='{hash}'/></metadata>");
        world.ask("ann/1", &publish(ns::AVATAR_DATA, hash, &format!("<data xmlns='urn:xmpp:avatar:data'>{picture}</data>"), &[]));
        world.ask("ann/1", &publish(ns::AVATAR_METADATA, hash, &metadata, &[]));

        let get = iq("get", "ann", "<vCard xmlns='vcard-temp'/>");
        let read = world.ask("ann/1", &get);
        let fields = &read[read.find("<vCard").unwrap()..read.find("</vCard>").unwrap()];
        has(&world.ask("ann/1", &set(&format!("{fields}<FN>Ann</FN></vCard>"))), RESULT);

        let read = world.ask("ann/1", &get);
        has(&read, "<FN>Ann</FN>");
        has(&read, picture);
    }
}

#[test]
fn an_untouched_roster_has_a_version() {
    has(&World::with(&["ann/1"]).ask("ann/1", ROSTER), "ver='0'");
}

#[test]
fn a_new_account_has_an_empty_list_of_bookmarks() {
    has(&World::with(&["ann/1"]).ask("ann/1", &items("ann", ns::BOOKMARKS)), "<items node='urn:xmpp:bookmarks:1'></items>");
}

#[test]
fn a_subscriber_who_loses_access_loses_the_subscription() {
    let mut world = World::with(&["ann/1", "bob/1", "cat/1"]);
    world.send("ann/1", &publish("n", "i", &payload(20), &[("access_model", "open")]));
    world.befriend("ann", "bob");
    ["ann", "bob", "cat"].iter().for_each(|name| has(&world.ask(&format!("{name}/1"), &subscribe(name, "ann", "n")), RESULT));
    let close = configure("n", &[("access_model", "presence")]);
    for (stanza, left) in [(close, "ann@o bob@o"), (presence("bob", "unsubscribed"), "ann@o")] {
        lacks(&world.ask("ann/1", &stanza), "<error");
        assert_eq!(
            Vec::from_iter(world.data("ann").subscribers.entries().iter().map(|(_, jids)| jids[0].as_str())).join(" "),
            left
        );
    }
}

/// Bob has got the last item of Ann's node `n`.
fn subscribed() -> World {
    let mut world = World::with(&["ann/1", "bob/1"]);
    world.ask("ann/1", &publish("n", "i", &payload(20), &[]));
    world.befriend("ann", "bob");
    world.send_all("bob/1", wanting("n"));
    has(&world.read("bob/1"), "<item id='i'");
    world
}

/// No budget refuses an IQ result, and each answer would probe all contacts.
#[test]
fn a_query_for_caps_takes_only_one_answer() {
    let mut world = subscribed();
    world.send_all("bob/1", [wanting("other"), wanting("n")].concat());
    let got = world.read("bob/1");
    lacks(&got, "<event");
    lacks(&got, "<iq");
}

#[test]
fn a_repeated_subscription_request_brings_no_last_items() {
    lacks(&subscribed().ask("bob/1", &presence("ann", "subscribe")), "<event");
}

#[test]
fn an_approval_is_one_entry_however_many_last_items_there_are() {
    let mut world = World::with(&["ann/1", "bob/1"]);
    world.send_all("ann/1", (0..130).map(|node| publish(&node.to_string(), "i", &payload(4096), &[])));
    world.ask("bob/1", &presence("ann", "subscribe"));
    let entries = world.homes[0].log.len();
    world.ask("ann/1", &presence("bob", "subscribed"));
    assert_eq!(world.homes[0].log.len(), entries + 1);
    assert!(world.data("bob").contacts.get(&account("ann")).unwrap().subscription.to);
}

/// Ann has sent 50 long bookmarks at once. With the events for an old and a new client, they exceed one entry.
fn too_large_for_one_entry(query: Option<&str>) -> World {
    let mut world = World::with(&["ann/1", "ann/2"]);
    world.send_all("ann/1", wanting(ns::BOOKMARKS_OLD));
    world.send_all("ann/2", wanting(ns::BOOKMARKS));
    world.read_all();
    world.held = vec![(0, Lane::Barrier), (0, Lane::Log)];
    world.send_all("ann/2", query);
    let rooms: String = (0..50).map(|room| format!("<conference jid='{room}@rooms' name='{}'/>", "x".repeat(3800))).collect();
    world.ask(
        "ann/1",
        &set(&format!("<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'>{rooms}</storage></query>")),
    );
    world.held.pop();
    world
}

#[test]
fn a_decision_in_several_entries_changes_all_or_nothing() {
    let mut world = too_large_for_one_entry(None);
    let entries = world.homes[0].log.len();
    (0..3).for_each(|_| assert!(world.step(0)));
    world.crash(0);
    assert_eq!((world.homes[0].log.len(), world.data("ann").items.entries().len()), (entries + 3, 0));
    world.release();
    assert_eq!(world.data("ann").items.entries().len(), 50);
    assert_eq!(world.read("ann/1").matches(RESULT).count(), 1);
    let events = world.read("ann/2");
    (0..50).for_each(|room| has(&events, &format!("<item id='{room}@rooms'")));
}

#[test]
fn an_older_result_precedes_the_events_of_a_decision_in_several_entries() {
    let got = too_large_for_one_entry(Some(&items("ann", ns::BOOKMARKS))).read("ann/2");
    has(got.lines().next().unwrap(), RESULT);
}
