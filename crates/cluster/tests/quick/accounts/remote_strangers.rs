//! What rooms and users of other servers can send to an account that does not know them.

use std::sync::Arc;

use conclave_accounts::{AccountStep, DataChange, RemoteStanza, remote};
use conclave_cluster::delivery::request::RequestKind;
use conclave_muc::OwnDomains;
use conclave_xmpp::{BareJid, StanzaName, StanzaWriter, ns};

use super::stanzas::*;
use super::world::{World, account};

fn federated() -> World {
    let mut world = World::with(&["ann/1", "bob/1", "cat/1"]);
    let [accounts, rooms] = ["o", "rooms"].map(BareJid::from_stored);
    Arc::make_mut(&mut world.context.service).domains =
        OwnDomains { accounts, rooms, more_rooms: Vec::new(), has_accounts: true, has_gateway: true };
    world.crash(0);
    world.read_all();
    world
}

/// Takes a stanza to Ann's home, and returns whether the home answers it. Cat's session stands in for the gateway's.
fn is_refused(world: &mut World, stanza: &str) -> bool {
    let answers = |world: &World| world.homes[0].replica.shard().accounts().outbox().after(remote::LANE, 0).count();
    let before = answers(world);

    world.put("cat/1", &account("ann"), RequestKind::Remote(RemoteStanza::from_text(stanza.as_bytes()).unwrap().into()));
    world.read("cat/1").contains("<error") || answers(world) > before
}

fn message(from: &str, to: &str, kind: &str, payload: &str) -> String {
    format!("<message from='{from}' to='{to}' type='{kind}'><body>hello</body>{payload}</message>")
}

fn of_room(content: &str) -> String {
    format!("<x xmlns='{}'>{content}</x>", ns::MUC_USER)
}

#[test]
fn a_notice_of_a_room_to_the_bare_jid_arrives_or_waits() {
    let mut world = federated();
    let notice = message("r@far", "ann@o", "normal", &of_room("<status code='101'/>"));
    assert!(!is_refused(&mut world, &notice));
    has(&world.read("ann/1"), "code='101'");

    world.log_out("ann/1");
    world.settle();
    assert!(!is_refused(&mut world, &notice));
    world.log_in("ann/1");
    has(&world.read("ann/1"), "code='101'");
}

#[test]
fn of_normal_messages_to_an_unbound_resource_only_an_invitation_reaches_another_device() {
    for (from, payload, arrives) in [("eve@far/1", String::new(), false), ("r@far", of_room("<invite from='eve@far'/>"), true)] {
        let mut world = federated();
        assert!(!is_refused(&mut world, &message(from, "ann@o/gone", "normal", &payload)));

        assert_eq!(world.read("ann/1").contains("hello"), arrives, "{from}");
        assert_eq!(world.homes[0].replica.take_refused().dropped, u64::from(!arrives), "{from}");
    }
}

#[test]
fn a_room_that_nobody_has_joined_cannot_tell_which_resource_is_bound() {
    for (from, kind, payload, goes_back) in [
        ("r@far/Eve", "groupchat", String::new(), true),
        ("r@far/Eve", "chat", of_room(""), true),
        ("r@far", "normal", of_room("<status code='101'/>"), false),
        ("r@far", "normal", format!("<result xmlns='{}'/>", ns::MAM), false),
    ] {
        let mut world = federated();
        for to in ["ann@o/1", "ann@o/gone"] {
            assert_eq!(is_refused(&mut world, &message(from, to, kind, &payload)), goes_back, "{kind} to {to}: {payload}");
        }
        assert_eq!(world.read("ann/1").is_empty(), goes_back, "{kind}: {payload}");
    }
}

#[test]
fn a_room_that_changes_a_nick_unasked_is_still_heard() {
    let mut world = federated();
    world.ask("ann/1", &format!("<presence to='r@far/Ann'><x xmlns='{}'/></presence>", ns::MUC));

    let change = of_room("<item nick='Guest'/><status code='303'/><status code='110'/>");
    assert!(!is_refused(&mut world, &format!("<presence from='r@far/Ann' to='ann@o/1' type='unavailable'>{change}</presence>")));
    assert!(!is_refused(&mut world, &message("r@far/Eve", "ann@o/1", "groupchat", "")));
    has(&world.read("ann/1"), "hello");
}

#[test]
fn each_domain_has_a_share_of_the_requests_and_all_together_keep_no_local_user_out() {
    let mut world = federated();
    let of_bridge = |number| {
        let sender = BareJid::from_stored(&format!("{number}@bridge"));
        AccountStep::Data(account("ann"), DataChange::Request(sender, Some(StanzaWriter::new(StanzaName::Presence).finish())))
    };
    world.preload(0, (0..199).map(of_bridge));

    let mut admitted = |domain: &str| {
        let request = |number| format!("<presence from='user{number}@{domain}' to='ann@o' type='subscribe'/>");
        (0..11).filter(|number| !is_refused(&mut world, &request(*number))).count()
    };
    assert_eq!(admitted("bridge"), 1);
    (0..10).for_each(|number| assert_eq!(admitted(&format!("far{number}")), 10));
    assert_eq!(admitted("last"), 0);

    world.ask("bob/1", &presence("ann", "subscribe"));
    has(&world.read("ann/1"), "from='bob@o'");
}
