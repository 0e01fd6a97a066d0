//! Who gets the items of a PEP node, at which devices, and in which pages.

use std::sync::Arc;

use conclave_accounts::{Content, RemoteStanza, remote};
use conclave_cluster::delivery::request::RequestKind;
use conclave_muc::OwnDomains;
use conclave_xmpp::{BareJid, ns};

use super::stanzas::*;
use super::world::World;

fn put_in_group(world: &mut World, name: &str, group: &str) {
    world.ask(
        "ann/1",
        &set(&format!("<query xmlns='jabber:iq:roster'><item jid='{name}@o'><group>{group}</group></item></query>")),
    );
}

#[test]
fn the_access_model_roster_follows_the_groups() {
    let mut world = World::with(&["ann/1", "bob/1", "cat/1", "dan/1"]);
    for (name, group) in [("bob", "Court"), ("cat", "Work"), ("dan", "Family")] {
        put_in_group(&mut world, name, group);
    }
    let options = [("access_model", "roster"), ("roster_groups_allowed", "Family,Court")];
    has(&world.ask("ann/1", &publish("n", "a", &payload(20), &options)), RESULT);
    world.befriend("ann", "bob");
    world.befriend("ann", "cat");
    let events = |world: &mut World| ["bob/1", "cat/1", "dan/1"].map(|who| item_ids(&world.read(who)));

    world.send_all("bob/1", wanting("n"));
    world.send_all("cat/1", wanting("n"));
    world.send("dan/1", &subscribe("dan", "ann", "n"));
    assert_eq!(events(&mut world), ["a", "", "a"]);

    world.send("ann/1", &publish("n", "b", &payload(20), &[("roster_groups_allowed", "Court,Family")]));
    assert_eq!(events(&mut world), ["b", "", "b"]);
    assert_eq!(item_ids(&world.ask("bob/1", &items("ann", "n"))), "b");
    has(&world.ask("cat/1", &items("ann", "n")), "<not-in-roster-group");
    has(&world.ask("cat/1", &subscribe("cat", "ann", "n")), "<not-in-roster-group");
    has(&world.ask("ann/1", &publish("n", "x", &payload(20), &[("roster_groups_allowed", "Family")])), "<precondition-not-met");

    for (name, group) in [("bob", "Work"), ("cat", "Court"), ("dan", "Work")] {
        put_in_group(&mut world, name, group);
    }
    world.send("ann/1", &publish("n", "c", &payload(20), &[]));
    assert_eq!(events(&mut world), ["", "c", ""]);
    assert!(world.data("ann").subscribers.entries().is_empty());
}

#[test]
fn discovery_of_a_closed_node_does_not_tell_a_stranger_that_the_account_exists() {
    let mut world = World::with(&["ann/1", "bob/1"]);
    world.ask("ann/1", &publish("n", "a", &payload(20), &[]));
    for node in ["n", "missing", ns::BOOKMARKS] {
        let query = format!("<query xmlns='{}' node='{node}'/>", ns::DISCO_INFO);
        let [existing, absent] = ["ann", "eve"].map(|name| world.ask("bob/1", &iq("get", name, &query)).replace(name, ""));
        assert_eq!(existing, absent);
    }
}

fn with_open_node() -> World {
    let mut world = World::with(&["ann/1", "bob/1", "bob/2"]);
    world.ask("ann/1", &publish("n", "a", &payload(20), &[("access_model", "open"), ("max_items", "max")]));
    world
}

/// `verb` is `subscribe` or `unsubscribe`.
fn change_subscription(world: &mut World, verb: &str, jid: &str) {
    has(&world.ask("bob/1", &iq("set", "ann", &pubsub(&format!("<{verb} node='n' jid='{jid}'/>")))), RESULT);
    world.read_all();
}

#[test]
fn each_subscribed_device_gets_an_event_once() {
    let mut world = with_open_node();
    for (verb, jid, events) in [
        ("subscribe", "bob@o/1", ["b", ""]),
        ("subscribe", "bob@o/2", ["b", "b"]),
        ("subscribe", "bob@o", ["b", "b"]),
        ("unsubscribe", "bob@o", ["b", "b"]),
        ("unsubscribe", "bob@o/1", ["", "b"]),
        ("unsubscribe", "bob@o/1", ["", "b"]),
        ("unsubscribe", "bob@o", ["", ""]),
    ] {
        change_subscription(&mut world, verb, jid);
        world.send("ann/1", &publish("n", "b", &payload(20), &[]));
        assert_eq!(["bob/1", "bob/2"].map(|who| item_ids(&world.read(who))), events, "{verb} {jid}");
    }
}

#[test]
fn the_17th_subscription_of_a_user_replaces_the_oldest_full_jid() {
    let mut world = with_open_node();
    change_subscription(&mut world, "subscribe", "bob@o");
    (1..=16).for_each(|device| change_subscription(&mut world, "subscribe", &format!("bob@o/{device}")));

    let jids = world.data("ann").subscribers.entries()[0].1.clone();
    assert_eq!((jids.len(), jids[0].as_str(), jids[1].as_str()), (16, "bob@o", "bob@o/2"));
}

/// Takes a stanza of `eve@far/1` to Ann, and returns the receivers of all events for other servers so far.
fn remote_events_after(world: &mut World, stanza: &str) -> Vec<String> {
    let stanza = stanza.replacen(' ', " from='eve@far/1' ", 1);
    world.ask_own(0, RequestKind::Remote(RemoteStanza::from_text(stanza.as_bytes()).unwrap().into()));
    world.settle();

    let envelopes = world.homes[0].replica.shard().accounts().outbox().after(remote::LANE, 0);
    let events = envelopes.filter(|envelope| matches!(envelope.content, Content::Event { .. }));
    events.map(|envelope| envelope.to[0].to_string()).collect()
}

#[test]
fn a_remote_contact_gets_events_at_all_devices_and_last_items_only_as_configured() {
    let mut world = with_open_node();
    let [accounts, rooms] = ["o", "rooms"].map(BareJid::from_stored);
    Arc::make_mut(&mut world.context.service).domains =
        OwnDomains { accounts, rooms, more_rooms: Vec::new(), has_accounts: true, has_gateway: true };
    world.crash(0);
    world.ask("ann/1", &configure("n", &[("send_last_published_item", "on_sub")]));
    world.ask("ann/1", "<presence to='eve@far' type='subscribed'/>");

    assert_eq!(remote_events_after(&mut world, &presence("ann", "subscribe")), ["eve@far"]);
    let subscribe = iq("set", "ann", &pubsub("<subscribe node='n' jid='eve@far/1'/>"));
    assert_eq!(remote_events_after(&mut world, &subscribe)[1..], ["eve@far/1"]);

    world.ask("ann/1", &publish("n", "b", &payload(20), &[]));
    assert_eq!(remote_events_after(&mut world, &presence("ann", "probe"))[2..], ["eve@far", "eve@far/1"]);
}

#[test]
fn a_partial_list_says_so_and_can_be_paged() {
    let mut world = with_open_node();
    world.send_all("ann/1", ["d", "c", "b"].map(|id| publish("n", id, &payload(180 * 1024), &[])));
    world.settle();
    let newest = world.ask("bob/1", &items("ann", "n"));
    assert_eq!(item_ids(&newest), "cb");
    has(&newest, "<first index='2'>c</first><last>b</last><count>4</count>");

    let page = |set: &str| iq("get", "ann", &pubsub(&format!("<set xmlns='{}'>{set}</set><items node='n'/>", ns::RSM)));
    for (set, ids) in [
        ("", "adc"),
        ("<before>c</before>", "ad"),
        ("<after>c</after>", "b"),
        ("<after>b</after>", ""),
        ("<max>1</max><before/>", "b"),
        ("<max>1</max><index>1</index>", "d"),
        ("<index>9</index>", ""),
        ("<max>0</max>", ""),
    ] {
        let result = world.ask("bob/1", &page(set));
        assert_eq!(item_ids(&result), ids, "{set}");
        has(&result, "<count>4</count>");
    }
    has(&world.ask("bob/1", &page("<after>z</after>")), "<item-not-found");

    let query = format!("<query xmlns='{}' node='n'><set xmlns='{}'><after>b</after></set></query>", ns::DISCO_ITEMS, ns::RSM);
    assert_eq!(between(&world.ask("bob/1", &iq("get", "ann", &query)), "name='", '\''), ["c", "d"]);
}
