//! A request past a limit gets the standard's error, and changes nothing.

use std::sync::Arc;

use conclave_accounts::features::pep::{Item, Payload};
use conclave_accounts::features::roster::Contact;
use conclave_accounts::{AccountStep, DataChange, Serial};
use conclave_cluster::unsaved::{BUSY_TEXT, UnsavedWrites};
use conclave_xmpp::{BareJid, Fragment, StanzaName, StanzaWriter, Timestamp, ns};

use super::stanzas::*;
use super::world::{World, account};

/// Ann has the open node `n`, and `count` further records.
fn filled(count: usize, record: impl Fn(&World, BareJid) -> DataChange) -> World {
    let mut world = World::with(&["ann/1", "bob/1", "cat/1"]);
    world.ask("ann/1", &publish("n", "i", &payload(20), &[("access_model", "open")]));
    let step = |number| AccountStep::Data(account("ann"), record(&world, account(&format!("{number:04}"))));
    world.preload(0, Vec::from_iter((0..count).map(step)));
    world
}

#[track_caller]
fn refuses(world: &mut World, who: &str, stanza: &str, error: &str) {
    let state = |world: &World| (world.data("ann"), world.archive("ann").len());
    let before = state(world);
    has(&world.ask(who, stanza), error);
    assert!(state(world) == before, "{stanza:.200} has changed something");
}

/// Ann's request for Bob is the last that fits.
#[track_caller]
fn takes_one_more(world: &mut World, request: impl Fn(&str) -> String, error: &str) {
    has(&world.ask("ann/1", &request("bob")), RESULT);
    refuses(world, "ann/1", &request("cat"), error);
    has(&world.ask("ann/1", &request("bob")), RESULT);
}

fn item(node: &str, id: &BareJid, bytes: usize) -> DataChange {
    let payload = Payload::Inline(Fragment::from_stored(&payload(bytes)));
    DataChange::Item((node.into(), id.as_str().into()), Some(Item { serial: Serial::default(), time: Timestamp(0), payload }))
}

#[test]
fn a_roster_has_2000_contacts_and_512_kib() {
    let mut world = filled(1999, |_, jid| DataChange::Contact(jid, Some(Contact::default())));
    takes_one_more(&mut world, |name| contact(name, ""), "<not-acceptable");
    ["subscribe", "subscribed"].iter().for_each(|kind| refuses(&mut world, "ann/1", &presence("cat", kind), "<not-acceptable"));
    let long = Contact { name: Some("x".repeat(512 * 1024 - 200).into()), ..Contact::default() };
    takes_one_more(
        &mut filled(1, |_, jid| DataChange::Contact(jid, Some(long.clone()))),
        |name| contact(name, ""),
        "<not-acceptable",
    );
}

#[test]
fn a_blocklist_has_1000_addresses() {
    let mut world = filled(999, |_, jid| DataChange::Blocked(jid.into(), Some(())));
    takes_one_more(&mut world, |name| blocking("block", name), "<not-acceptable");
    has(&world.ask("ann/1", &set("<unblock xmlns='urn:xmpp:blocking'/>")), RESULT);
    assert_eq!(world.data("ann").blocked.entries(), []);
}

#[test]
fn an_account_has_256_nodes_and_2_mib_of_items() {
    let mut world = filled(254, |world, jid| DataChange::Node(jid.as_str().into(), world.data("ann").nodes.get("n").cloned()));
    takes_one_more(&mut world, |node| publish(node, "i", &payload(20), &[]), "<max-nodes-exceeded");
    let mut world = filled(9, |_, id| item("n", &id, 200 * 1024));
    takes_one_more(&mut world, |node| publish(node, "i", &payload(200 * 1024), &[]), "<payload-too-big");
}

#[test]
fn an_account_has_1000_bookmarks_of_200_kib_together() {
    for (count, bytes) in [(999, 20), (49, 4050)] {
        let mut world = filled(count, |_, id| item(ns::BOOKMARKS, &id, bytes));
        takes_one_more(&mut world, |id| publish(ns::BOOKMARKS, id, &payload(bytes), &[]), "<node-full");
    }
}

#[test]
fn a_node_has_1000_subscribers() {
    let mut world = filled(999, |_, jid| DataChange::Subscriber(("n".into(), jid.clone()), Some([jid.into()].into())));
    has(&world.ask("bob/1", &subscribe("bob", "ann", "n")), RESULT);
    refuses(&mut world, "cat/1", &subscribe("cat", "ann", "n"), "<too-many-subscriptions");
}

#[test]
fn an_account_has_200_open_requests_and_a_further_one_is_not_left_pending() {
    let mut world = filled(199, |_, jid| DataChange::Request(jid, Some(StanzaWriter::new(StanzaName::Presence).finish())));
    lacks(&world.ask("bob/1", &presence("ann", "subscribe")), "<error");
    refuses(&mut world, "cat/1", &presence("ann", "subscribe"), WAIT);
    lacks(&world.ask("cat/1", ROSTER), "ask=");
}

#[test]
fn long_values_and_options_that_do_not_fit_are_refused() {
    let (mut world, small) = (World::with(&["ann/1"]), payload(20));
    world.ask("ann/1", &publish("n", "i", &small, &[]));
    world.send_all("ann/1", (0..100).map(|number| format!("<presence to='{number}@o'/>")));
    assert_eq!(world.read("ann/1"), "");
    for (stanza, error) in [
        ("<presence to='bob@o'/>".into(), "<not-acceptable"),
        (format!("<presence>{}</presence>", payload(8 * 1024)), "<not-acceptable"),
        (chat("bob", &"x".repeat(448 * 1024)), "<policy-violation"),
        (contact("bob", &format!("name='{}'", "x".repeat(257))), "<not-acceptable"),
        (publish("new", "i", &payload(200 * 1024 + 1), &[]), "<payload-too-big"),
        (publish(ns::BOOKMARKS, "i", &payload(4097), &[]), "<payload-too-big"),
        (publish(&"x".repeat(257), "i", &small, &[]), "<not-acceptable"),
        (publish("new", &"x".repeat(1025), &small, &[]), "<not-acceptable"),
        (publish("n", "j", &small, &[("access_model", "open")]), "<precondition-not-met"),
        (publish("new", "j", &small, &[("access_model", "authorize")]), "<precondition-not-met"),
        (publish("new", "j", &small, &[("max_items", "0")]), "<precondition-not-met"),
        (publish("new", "j", &small, &[("colour", "red")]), "<precondition-not-met"),
    ] {
        refuses(&mut world, "ann/1", &stanza, error);
    }
}

#[test]
fn a_full_disk_refuses_what_adds_data_and_lets_the_rest_pass() {
    let mut world = filled(1, |_, jid| DataChange::Blocked(jid.into(), Some(())));
    world.befriend("ann", "cat");
    world.homes[0].is_disk_full = true;
    let vcard = set("<vCard xmlns='vcard-temp'><FN>Ann</FN></vCard>");
    let own = [contact("bob", ""), blocking("block", "bob"), publish("n", "j", &payload(20), &[]), vcard];
    for stanza in own.into_iter().chain([chat("bob", "1"), presence("bob", "subscribe")]) {
        refuses(&mut world, "ann/1", &stanza, WAIT);
    }
    for stanza in [chat("ann", "2"), presence("ann", "subscribe"), subscribe("bob", "ann", "n")] {
        refuses(&mut world, "bob/1", &stanza, WAIT);
    }
    world.log_in("ann/2");
    has(&world.read("cat/1"), "from='ann@o/2'");
    let retract = set(&pubsub("<retract node='n'><item id='i'/></retract>"));
    for stanza in [items("ann", "n"), retract, blocking("unblock", "0000"), contact("cat", "subscription='remove'")] {
        has(&world.ask("ann/1", &stanza), RESULT);
    }
}

#[test]
fn the_budget_counts_what_an_account_sends_and_not_what_it_gets() {
    let mut world = World::with(&["ann/1", "bob/1"]);
    Arc::make_mut(&mut world.context.service).budgets.bytes_per_minute = 10_000;
    let long = "x".repeat(10_000);
    assert_eq!(world.ask("ann/1", &chat("bob", &long)), "");
    refuses(&mut world, "ann/1", &chat("bob", &long), WAIT);
    lacks(&world.ask("bob/1", &chat("ann", &long)), "<error");
    assert_eq!(bodies(&world.read("ann/1")), [long]);
}

#[test]
fn a_slow_store_refuses_all_kinds_of_stored_data_but_no_talk_login_or_deletion() {
    let mut world = World::with(&["ann/1", "bob/1", "cat/1"]);
    world.befriend("ann", "cat");
    world.homes[0].replica.count_writes_in(Arc::new(UnsavedWrites::with_limit(80_000)));
    for _ in 0..4 {
        has(&world.ask("ann/1", &publish("n", "i", &payload(10_000), &[])), RESULT);
    }

    for stanza in [
        publish("n", "j", &payload(20), &[]),
        set("<vCard xmlns='vcard-temp'><FN>Ann</FN></vCard>"),
        set("<query xmlns='jabber:iq:private'><x xmlns='x'>secret</x></query>"),
        set("<block xmlns='urn:xmpp:blocking'><item jid='eve@o'/><item jid='fay@o'/></block>"),
        contact("bob", ""),
        presence("bob", "subscribe"),
    ] {
        refuses(&mut world, "ann/1", &stanza, BUSY_TEXT);
    }

    world.log_in("ann/2");
    has(&world.read("cat/1"), "from='ann@o/2'");
    world.ask("ann/1", &chat("bob", "hello"));
    assert_eq!(bodies(&world.read("bob/1")), ["hello"]);

    lacks(&world.ask("ann/1", &presence("cat", "unsubscribed")), WAIT);
    has(&world.ask("ann/1", &contact("cat", "subscription='remove'")), RESULT);
    has(&world.ask("ann/1", &blocking("block", "eve")), RESULT);
    has(&world.ask("ann/1", &set(&pubsub("<retract node='n'><item id='i'/></retract>"))), RESULT);
}
