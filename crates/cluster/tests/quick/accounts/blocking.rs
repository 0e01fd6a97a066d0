//! What a block ends, and what an unblock brings back (XEP-0191).

use conclave_accounts::{AccountStep, DataChange};
use conclave_xmpp::{StanzaName, StanzaWriter, ns};

use super::stanzas::*;
use super::world::{World, account};

#[test]
fn each_resource_of_a_blocked_contact_goes_offline_once() {
    let mut world = World::with(&["ann/1", "bob/1", "bob/2"]);
    world.befriend("ann", "bob");

    let got = world.ask("ann/1", &blocking("block", "bob"));
    has(&got, "from='bob@o/1' type='unavailable'");
    has(&got, "from='bob@o/2' type='unavailable'");

    world.log_out("bob/1");
    assert_eq!(world.read("ann/1"), "");
}

#[test]
fn blocking_a_stranger_shows_only_the_resource_that_has_sent_its_presence() {
    let mut world = World::with(&["ann/1", "bob/1", "bob/2"]);
    world.ask("bob/2", "<presence to='ann@o'/>");

    let got = world.ask("ann/1", &blocking("block", "bob"));
    has(&got, "from='bob@o/2' type='unavailable'");
    lacks(&got, "bob@o/1");
}

#[test]
fn an_unblock_brings_the_missed_items() {
    let mut world = World::with(&["ann/1", "bob/1"]);
    world.send_all("ann/1", wanting("keys"));
    world.befriend("ann", "bob");
    world.ask("ann/1", &blocking("block", "bob"));
    world.ask("bob/1", &publish("keys", "newer", &payload(20), &[]));

    assert_eq!(world.read("ann/1"), "");
    has(&world.ask("ann/1", &blocking("unblock", "bob")), "<item id='newer'");
}

#[test]
fn a_block_spares_earlier_offline_messages_and_hides_earlier_requests_until_the_unblock() {
    let mut world = World::with(&["bob/1", "cat/1"]);
    world.send_all(
        "bob/1",
        [chat("ann", "earlier"), hinted("ann", "unarchived", "no-permanent-store"), presence("ann", "subscribe")],
    );
    world.settle();
    world.ask("cat/1", &chat("ann", "welcome"));

    world.bind("ann/1", Some(Default::default()));
    world.ask("ann/1", &blocking("block", "bob"));
    has(&world.ask("bob/1", &chat("ann", "later")), "<service-unavailable");

    let got = world.ask("ann/1", "<presence/>");
    assert_eq!(bodies(&got), ["earlier", "unarchived", "welcome"]);
    lacks(&got, "type='subscribe'");

    has(&world.ask("ann/1", &blocking("unblock", "bob")), "type='subscribe'");
}

#[test]
fn blocked_requests_give_way_to_a_new_one() {
    let mut world = World::with(&["ann/1", "bob/1"]);
    let request = |number| {
        let sender = account(&format!("spam{number}"));
        AccountStep::Data(account("ann"), DataChange::Request(sender, Some(StanzaWriter::new(StanzaName::Presence).finish())))
    };
    world.preload(0, (0..200).map(request));
    world.ask("ann/1", &blocking("block", "spam7"));

    world.ask("bob/1", &presence("ann", "subscribe"));
    has(&world.read("ann/1"), "type='subscribe'");
    assert_eq!(world.data("ann").requests.entries().len(), 200);
}

#[test]
fn what_is_relayed_for_a_blocked_author_is_dropped_and_the_relay_cannot_tell() {
    let mut world = World::with(&["ann/1", "cat/1"]);
    world.ask("ann/1", &blocking("block", "bob"));

    for (author, arrives) in [("bob@o/1", false), ("dan@o/1", true)] {
        let forwarded =
            format!("<forwarded xmlns='{}'><message xmlns='jabber:client' from='{author}'/></forwarded>", ns::FORWARD);
        for payload in [
            format!("<x xmlns='{}'><invite from='{author}'/></x>", ns::MUC_USER),
            format!("<x xmlns='{}'><decline from='{author}'/></x>", ns::MUC_USER),
            format!("<mentions xmlns='{}'>{forwarded}</mentions>", ns::MENTIONS),
        ] {
            assert_eq!(world.ask("cat/1", &format!("<message to='ann@o'>{payload}</message>")), "");
            assert_eq!(world.read("ann/1").contains(author), arrives, "{payload}");
        }
    }
}

#[test]
fn no_answer_tells_a_stranger_or_a_blocked_contact_who_is_online() {
    let answers = |who: &str, to: &str, is_online: bool| {
        let mut world = World::with(&["ann/1", "bob/1", "cat/1"]);
        world.befriend("ann", "bob");
        world.ask("ann/1", &blocking("block", "bob"));
        if !is_online {
            world.log_out("ann/1");
        }
        world.read_all();

        let queries = [ns::DISCO_INFO, ns::DISCO_ITEMS, ns::LAST, ns::VERSION];
        let queries = queries.map(|namespace| iq("get", "ann", &format!("<query xmlns='{namespace}'/>")));
        let presences = ["probe", "subscribe", "unsubscribe", "unavailable", "error"].map(|kind| presence("ann", kind));
        let invitation = format!("<message to='ann@o'><x xmlns='{}' jid='r@rooms'/></message>", ns::CONFERENCE);
        let others = [invitation, chat("ann", "hi"), chat_state("ann", ""), blocking("block", "ann")];

        let stanzas = queries.iter().chain(&presences).chain(&others);
        world.send_all(who, stanzas.map(|stanza| stanza.replace("to='ann@o'", &format!("to='{to}'"))));
        world.read(who).lines().filter(|line| !line.contains("id='push-")).collect::<String>()
    };

    for (who, to) in [("cat/1", "ann@o"), ("bob/1", "ann@o"), ("bob/1", "ann@o/1")] {
        assert_eq!(answers(who, to, true), answers(who, to, false), "{who} to {to}");
    }
}
