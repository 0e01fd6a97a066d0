//! The contacts that a team gives (I37).

use conclave_accounts::features::export::ExportPage;
use conclave_accounts::features::roster::Contact;
use conclave_accounts::features::subscription::Subscription;
use conclave_accounts::{AccountStep, DataChange};
use conclave_meta::TeamEdit;

use super::stanzas::*;
use super::world::{Lane, World, account, after_each_step};

const BOB_IN_SALES: &str = "<item jid='bob@o' subscription='both'><group>Sales</group></item>";

/// Ann and Bob are online, and share the team Sales.
fn colleagues() -> World {
    let mut world = World::with(&["ann/1", "bob/1"]);
    world.join_team(&["ann", "bob"]);
    world.wait();
    world.read_all();
    world
}

fn remove_bob(world: &mut World) {
    world.leave_team(&["bob"]);
    world.wait();
}

fn item_of_bob(world: &World) -> Option<Contact> {
    world.data("ann").contacts.get(&account("bob")).cloned()
}

fn file_bob(attributes: &str, groups: &[&str]) -> String {
    let groups: String = groups.iter().map(|group| format!("<group>{group}</group>")).collect();
    set(&format!("<query xmlns='jabber:iq:roster'><item jid='bob@o' {attributes}>{groups}</item></query>"))
}

/// Ann and Bob each have an item in the node `n`, and want the events of that node.
fn publishers() -> World {
    let mut world = World::with(&["ann/1", "bob/1"]);
    for who in ["ann/1", "bob/1"] {
        world.send_all(who, wanting("n"));
        world.send(who, &publish("n", who, &payload(20), &[]));
    }
    world.read_all();
    world
}

fn check_greetings(world: &mut World) {
    for (who, other) in [("ann/1", "bob"), ("bob/1", "ann")] {
        let said = world.read(who);
        has(&said, &BOB_IN_SALES.replace("bob", other));
        has(&said, &format!("from='{other}@o/1'"));
        has(&said, &format!("<item id='{other}/1'"));
        lacks(&said, "unsubscribed");
    }
}

#[test]
fn both_sides_get_presences_and_items_although_one_shard_is_late() {
    let mut world = publishers();
    world.held = vec![(1, Lane::Meta)];
    world.join_team(&["ann", "bob"]);
    world.wait();
    assert_eq!(world.read("bob/1"), "");

    world.release();
    check_greetings(&mut world);
}

#[test]
fn both_sides_get_presences_and_items_whenever_a_home_crashes() {
    let begin = || {
        let mut world = publishers();
        world.join_team(&["ann", "bob"]);
        world
    };
    let fault = |world: &mut World| {
        world.checkpoint(0);
        world.crash(0);
    };
    after_each_step(begin, fault, check_greetings);
}

#[test]
fn the_items_of_an_offline_member_arrive_from_the_later_shard() {
    let mut world = publishers();
    world.log_out("bob/1");
    world.held = vec![(1, Lane::Meta)];
    world.join_team(&["ann", "bob"]);
    world.wait();

    world.release();
    assert_eq!(item_ids(&world.read("ann/1")), "bob/1");
}

#[test]
fn a_probe_of_the_earlier_side_cancels_no_request() {
    let mut world = World::with(&["ann/1", "bob/1"]);
    world.held = vec![(1, Lane::Meta), (0, Lane::Batches)];
    world.join_team(&["ann", "bob"]);
    world.wait();
    world.log_in("ann/2");
    world.ask("ann/2", &presence("bob", "subscribe"));

    world.held = vec![(1, Lane::Meta)];
    world.wait();
    assert!(item_of_bob(&world).unwrap().subscription.is_asked);
}

#[test]
fn a_removal_takes_the_item_the_presence_and_the_events() {
    let mut world = colleagues();
    world.ask("ann/1", &publish("n", "i", &payload(20), &[]));
    has(&world.ask("bob/1", &subscribe("bob", "ann", "n")), RESULT);
    remove_bob(&mut world);

    let said = world.read("bob/1");
    has(&said, "<item jid='ann@o' subscription='remove'/>");
    has(&said, "from='ann@o/1' type='unavailable'");

    world.send_all("ann/1", ["<presence/>", &publish("n", "j", &payload(20), &[])]);
    assert_eq!(world.read("bob/1"), "");
    assert_eq!(world.data("ann").subscribers.entries(), []);
    has(&world.ask("bob/1", &items("ann", "n")), "<not-authorized");
}

#[test]
fn friends_stay_as_they_were() {
    let mut world = World::with(&["ann/1", "bob/1"]);
    world.befriend("ann", "bob");
    world.ask("ann/1", &file_bob("", &["Sales"]));
    let before = item_of_bob(&world);

    world.join_team(&["ann", "bob"]);
    world.wait();
    has(&world.ask("ann/1", &file_bob("", &["Sales"])), BOB_IN_SALES);
    remove_bob(&mut world);

    assert_eq!(item_of_bob(&world), before);
    lacks(&world.read("bob/1"), "unavailable");
}

#[test]
fn an_edit_keeps_neither_the_subscription_nor_the_name_of_the_team() {
    let edited = Contact { name: Some("B".into()), groups: [Box::from("Golf")].into(), ..Contact::default() };
    let cases = [(file_bob("subscription='both'", &["Sales"]), None), (file_bob("name='B'", &["Sales", "Golf"]), Some(edited))];

    for (request, left) in cases {
        let mut world = colleagues();
        has(&world.ask("ann/1", &request), "subscription='both'");
        let export = |world: &World| ExportPage::contacts(&account("ann"), &world.data("ann"));
        let as_member = export(&world);

        remove_bob(&mut world);
        assert_eq!(item_of_bob(&world), left);
        assert_eq!(export(&world), as_member);
    }
}

#[test]
fn a_request_waits_for_the_end_of_the_team() {
    let mut world = colleagues();
    lacks(&world.ask("bob/1", &presence("ann", "subscribe")), "ask=");
    assert_eq!(world.read("ann/1"), "");
    world.log_in("ann/2");
    lacks(&world.read("ann/2"), "type='subscribe'");

    remove_bob(&mut world);
    has(&world.read("ann/2"), "type='subscribe'");
    has(&world.read("bob/1"), "subscription='none' ask='subscribe'");
    assert_eq!(item_of_bob(&world), None);
}

#[test]
fn the_end_of_an_own_subscription_hides_nobody_while_the_team_lasts() {
    let mut world = colleagues();
    world.befriend("ann", "bob");
    assert!(item_of_bob(&world).unwrap().subscription.from);

    world.send_all("ann/1", [presence("bob", "unsubscribe"), presence("bob", "unsubscribed")]);
    lacks(&(world.read("ann/1") + &world.read("bob/1")), "type='un");
    assert_eq!(item_of_bob(&world).unwrap().subscription, Subscription::default());
}

#[test]
fn a_contact_can_be_blocked_but_not_deleted() {
    let mut world = colleagues();
    let said = world.ask("ann/1", &contact("bob", "subscription='remove'"));
    has(&said, "<not-allowed");
    has(&said, "Sales");

    world.ask("ann/1", &blocking("block", "bob"));
    has(&world.read("bob/1"), "from='ann@o/1' type='unavailable'");
    remove_bob(&mut world);
    world.join_team(&["bob"]);
    world.wait();
    lacks(&(world.read("ann/1") + &world.read("bob/1")), "<presence");

    has(&world.ask("ann/1", &blocking("unblock", "bob")), "from='bob@o/1'");
    has(&world.read("bob/1"), "from='ann@o/1'");
}

#[test]
fn a_new_name_is_only_pushed_and_opens_no_node() {
    let mut world = colleagues();
    let options = [("access_model", "roster"), ("roster_groups_allowed", "R&amp;D")];
    has(&world.ask("ann/1", &publish("n", "i", &payload(20), &options)), RESULT);
    world.edit_team(TeamEdit { name: Some("R&D".into()), ..TeamEdit::default() });
    world.wait();

    let said = world.read("ann/1");
    has(&said, &BOB_IN_SALES.replace("Sales", "R&amp;D"));
    assert_eq!(said.lines().count(), 1);
    has(&world.ask("bob/1", &items("ann", "n")), "<not-authorized");
}

#[test]
fn a_client_that_missed_the_last_push_gets_the_whole_roster() {
    let mut world = World::with(&["ann/1"]);
    world.join_team(&["ann", "bob", "cat"]);
    world.wait();

    let versions = between(&world.read("ann/1"), "ver='", '\'');
    let items =
        |version: &String| world.ask("ann/1", &ROSTER.replace("/>", &format!(" ver='{version}'/>"))).matches("<item").count();
    assert_eq!(Vec::from_iter(versions.iter().map(items)), [2, 0]);
}

#[test]
fn a_deleted_member_leaves_no_item() {
    let mut world = colleagues();
    world.leave_team(&["bob"]);
    world.delete("bob");
    world.wait();

    assert!(!world.is_being_deleted("bob"));
    assert_eq!((item_of_bob(&world), world.data("bob")), Default::default());
}

#[test]
fn a_contact_that_did_not_fit_comes_with_a_later_login() {
    let mut world = World::with(&["ann/1"]);
    let filler = |number: u32| DataChange::Contact(account(&format!("{number:04}")), Some(Contact::default()));
    world.preload(0, (0..2000).map(|number| AccountStep::Data(account("ann"), filler(number))));
    world.join_team(&["ann", "bob"]);
    world.wait();
    assert_eq!(item_of_bob(&world), None);

    world.ask("ann/1", &contact("0000", "subscription='remove'"));
    world.log_in("ann/2");
    has(&world.read("ann/2"), BOB_IN_SALES);
}
