//! Each option of a PEP node has its effect, and survives an export.

use conclave_accounts::features::export::ExportPage;
use conclave_accounts::features::import::AccountPlan;
use conclave_accounts::{AccountData, AccountStep, Payloads};
use conclave_meta::FEATURE_LEVEL;
use conclave_xmpp::{Timestamp, ns, stanza_text};

use super::stanzas::*;
use super::world::{World, account};

const OPTIONS: [(&str, &str); 9] = [
    ("persist_items", "0"),
    ("deliver_payloads", "0"),
    ("notify_retract", "0"),
    ("notify_delete", "0"),
    ("title", "Diary"),
    ("type", "urn:example"),
    ("description", "Days"),
    ("item_expire", "60"),
    ("roster_groups_allowed", " Court,Family"),
];

/// Bob has subscribed to Ann's node `n`, which had the item `a` when it got these options.
fn node_with(options: &[(&str, &str)]) -> World {
    let mut world = World::with(&["ann/1", "bob/1"]);
    put(&mut world, "a", &[("access_model", "open"), ("max_items", "max")]);
    has(&world.ask("bob/1", &subscribe("bob", "ann", "n")), RESULT);
    has(&world.ask("ann/1", &configure("n", options)), RESULT);
    world
}

#[track_caller]
fn put(world: &mut World, id: &str, options: &[(&str, &str)]) {
    has(&world.ask("ann/1", &publish("n", id, &payload(20), options)), RESULT);
}

fn stored(world: &mut World) -> String {
    world.settle();
    world.data("ann").items.entries().iter().map(|((_, id), _)| &**id).collect()
}

#[test]
fn each_item_expires_on_its_date_also_at_the_next_home() {
    for crashes in [false, true] {
        let mut world = node_with(&[("item_expire", "1000")]);
        world.tick(10_000);
        put(&mut world, "b", &[("item_expire", "1000")]);
        if crashes {
            world.checkpoint(0);
            world.crash(0);
            world.settle();
        }

        for (ms, left) in [(989_999, "ab"), (1, "b"), (9_999, "b"), (1, "")] {
            world.tick(ms);
            assert_eq!(stored(&mut world), left);
        }
    }
}

#[test]
fn a_home_rests_only_until_the_next_expiry() {
    let mut world = node_with(&[("item_expire", "60")]);
    world.wait();
    assert_eq!([1000, 60_000].map(|ms| world.homes[0].replica.can_rest(ms)), [true, false]);
}

#[test]
fn a_new_lifetime_applies_to_the_stored_items() {
    for (lifetime, left) in [("max", "a"), ("0", "a"), ("61", "a"), ("99999999999", "a"), ("soon", "")] {
        let mut world = node_with(&[("item_expire", "60")]);
        has(&world.ask("ann/1", &configure("n", &[("item_expire", lifetime)])), RESULT);
        world.tick(60_000);
        assert_eq!(stored(&mut world), left, "{lifetime}");
    }
}

#[test]
fn a_transient_node_stores_only_what_no_event_can_carry() {
    let mut world = node_with(&[("persist_items", "false")]);
    put(&mut world, "b", &[]);
    has(&world.read("bob/1"), &payload(20));
    assert_eq!(stored(&mut world), "");

    world.ask("ann/1", &publish("n", "c", &payload(4097), &[]));
    assert_eq!(stored(&mut world), "c");
}

#[test]
fn a_transient_node_without_payloads_takes_only_a_publication_without_an_item() {
    let mut world = node_with(&[("persist_items", "0"), ("deliver_payloads", "0")]);
    world.read_all();
    has(&world.ask("ann/1", &publish("n", "b", &payload(20), &[])), "<item-forbidden");
    assert_eq!(world.read("bob/1"), "");

    has(&world.ask("ann/1", &set(&pubsub("<publish node='n'/>"))), RESULT);
    has(&world.read("bob/1"), "<items node='n'/>");
}

#[test]
fn a_persistent_node_without_payloads_takes_an_empty_item() {
    let mut world = node_with(&[("deliver_payloads", "0")]);
    has(&world.ask("ann/1", &publish("n", "b", "", &[])), RESULT);
    assert_eq!(item_ids(&world.read("bob/1")), "b");

    world.checkpoint(0);
    world.crash(0);
    assert_eq!(stored(&mut world), "ab");
}

#[test]
fn persist_items_in_a_publication_holds_for_its_item_only() {
    let mut world = node_with(&[]);
    for (id, persists, left) in [("b", "0", "a"), ("c", "", "ac"), ("a", "0", "c"), ("d", "maybe", "cd")] {
        put(&mut world, id, &[("persist_items", persists)]);
        assert_eq!(item_ids(&world.read("bob/1")), id);
        assert_eq!(stored(&mut world), left);
    }
}

#[test]
fn no_option_makes_bookmarks_vanish() {
    let mut world = World::with(&["ann/1"]);
    let options = [("persist_items", "0"), ("item_expire", "max")];
    has(&world.ask("ann/1", &publish(ns::BOOKMARKS, "a", &payload(20), &options)), RESULT);
    has(&world.ask("ann/1", &configure(ns::BOOKMARKS, &OPTIONS)), RESULT);
    world.tick(60_000);
    assert_eq!(stored(&mut world), "a");
}

#[test]
fn options_turn_events_and_their_payloads_off() {
    let retract = |notify: &str| set(&pubsub(&format!("<retract node='n' {notify}><item id='a'/></retract>")));
    for (option, request, part) in [
        ("deliver_payloads", publish("n", "b", &payload(20), &[]), "<x "),
        ("notify_retract", retract(""), "<retract"),
        ("notify_retract", set(&as_owner("<purge node='n'/>")), "<purge"),
        ("notify_delete", set(&as_owner("<delete node='n'/>")), "<delete"),
    ] {
        for is_on in [true, false] {
            let mut world = node_with(&[(option, &is_on.to_string())]);
            has(&world.ask("ann/1", &request), RESULT);
            assert_eq!(world.read("bob/1").contains(part), is_on, "{request}");
        }
    }

    let mut world = node_with(&[("notify_retract", "0")]);
    world.send("ann/1", &retract("notify='true'"));
    has(&world.read("bob/1"), "<retract");
}

#[test]
fn readers_discover_the_texts_of_a_node_and_only_the_owner_its_groups() {
    let mut world = node_with(&OPTIONS);
    let info = world.ask("bob/1", &iq("get", "ann", &format!("<query xmlns='{}' node='n'/>", ns::DISCO_INFO)));
    assert_eq!(between(&info, "<value>", '<')[1..], ["open", "Diary", "Days", "urn:example"]);
    has(&world.ask("bob/1", &iq("get", "ann", &format!("<query xmlns='{}'/>", ns::DISCO_ITEMS))), "name='Diary'");
    has(&world.ask("ann/1", &iq("get", "ann", &as_owner("<configure node='n'/>"))), "<option label='Family'>");
}

fn plan(content: &str) -> AccountPlan {
    let user = stanza_text::element(format!("<user>{content}</user>").as_bytes()).unwrap();
    AccountPlan::of(account("ann"), &user, Timestamp(1), FEATURE_LEVEL)
}

#[test]
fn an_export_and_an_import_keep_all_options() {
    let mut world = node_with(&OPTIONS);
    has(&world.ask("ann/1", &configure("n", &[("access_model", "roster")])), RESULT);
    put(&mut world, "b", &[("persist_items", "1")]);
    let exported = ExportPage::storage(&world.data("ann"), &Payloads::new(&|_| None)).xml + "</archive>";

    let mut imported = AccountData::default();
    for step in plan(&exported).steps() {
        let AccountStep::Data(_, change) = step else { panic!("{step:?}") };
        imported.apply(&change);
    }
    assert_eq!(imported.nodes, world.data("ann").nodes);
    assert_eq!(imported.items.entries().len(), 1);
}

#[test]
fn too_many_groups_are_refused_and_close_an_imported_node() {
    let many: String = (0..33).map(|number| format!("{number},")).collect();
    for groups in [many, "x".repeat(4097)] {
        let options = [("roster_groups_allowed", groups.as_str()), ("access_model", "roster")];
        has(&node_with(&options[..1]).ask("ann/1", &configure("n", &options)), "<not-acceptable");

        let plan = plan(&as_owner(&format!("<configure node='n'>{}</configure>", form("node_config", &options))));
        has(&plan.pages()[1].xml, "<value>roster</value>");
        lacks(&plan.pages()[1].xml, "roster_groups_allowed");
        assert_eq!(plan.omissions.len(), 1);
    }
}
