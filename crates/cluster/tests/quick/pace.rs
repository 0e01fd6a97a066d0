//! Who pays for what at the home of a room. The bench takes two short lines a second, and its clock stands still.

use conclave_xmpp::{Element, ns};

use crate::bench::{Bench, admin, configure, item, join, say};

/// Ann owns the room, and Bob is in it.
fn room() -> Bench {
    let mut bench = Bench::new();
    for (who, stanza) in [("ann", join("Ann")), ("ann", configure("muc#roomconfig_forwardmentions", "1")), ("bob", join("Bob"))] {
        assert!(passes(&mut bench, who, stanza));
    }
    bench
}

/// Whether the room takes the stanza. Any refusal has to be that of the pace.
fn passes(bench: &mut Bench, who: &str, stanza: Element) -> bool {
    let sent = [bench.ask(who, stanza), bench.commit_all()].concat().concat();
    assert_eq!(sent.contains("type='error'"), sent.contains("try again in"), "{sent}");
    !sent.contains("type='error'")
}

/// How many of twenty such stanzas the room takes.
fn taken(bench: &mut Bench, who: &str, stanza: &Element) -> usize {
    (0..20).filter(|_| passes(bench, who, stanza.clone())).count()
}

fn make_member(bench: &mut Bench, jid: &str, nick: &str) {
    assert!(passes(bench, "ann", admin([item(jid, "member").with("nick", nick)])));
}

fn through_the_room(name: &'static str, receivers: &[&str]) -> Element {
    let children = receivers.iter().map(|to| Element::new(name, ns::MUC_USER).with("to", to));
    Element::new("message", ns::CLIENT).with("to", "r@c").with_child(Element::new("x", ns::MUC_USER).with_children(children))
}

fn presence(to: &str, status: &str) -> Element {
    Element::new("presence", ns::CLIENT).with("to", to).with_child(Element::new("status", ns::CLIENT).with_text(status))
}

#[test]
fn members_are_exempt_unless_the_whole_domain_is_one() {
    let mut bench = room();
    make_member(&mut bench, "h", "");
    assert_eq!(taken(&mut bench, "bob", &say("hi")), 3);
    make_member(&mut bench, "bob@h", "");
    assert_eq!(taken(&mut bench, "bob", &say("hi")), 20);
    assert_eq!(taken(&mut bench, "bob", &presence("r@c/Bob", "here")), 20);
}

#[test]
fn presences_cost_by_size_and_keep_nobody_from_talking_entering_or_leaving() {
    assert_eq!(taken(&mut room(), "bob", &presence("r@c/Bob", "one\ntwo\nthree")), 3);
    let mut bench = room();
    assert_eq!(taken(&mut bench, "bob", &presence("r@c/Bob", "here")), 9);
    assert!(!passes(&mut bench, "bob", presence("r@c/Robert", "here")));
    assert_eq!(taken(&mut bench, "bob", &say("hi")), 3);
    assert_eq!(taken(&mut bench, "eve", &join("Eve")), 1, "entering again is a change of presence");
    assert!(passes(&mut bench, "bob", presence("r@c/Bob", "bye").with("type", "unavailable")));
}

#[test]
fn each_invitation_costs_and_strangers_cannot_use_up_those_of_affiliates() {
    let (mut bench, twenty) = (room(), through_the_room("invite", &["gus@h"; 20]));
    assert_eq!(taken(&mut bench, "bob", &twenty), 1);
    assert_eq!(taken(&mut bench, "bob", &say("hi")), 3);
    assert_eq!(taken(&mut bench, "ann", &twenty), 1);
    for (milliseconds, expected) in [(8999, 0), (1, 1)] {
        bench.context.now = bench.context.now.plus(milliseconds);
        assert_eq!(taken(&mut bench, "bob", &twenty), expected);
    }
}

#[test]
fn each_mention_costs_and_invitations_do_not_use_up_that_budget() {
    let (mut bench, members) = (room(), ["gus@h", "hen@h"]);
    let mention = |jid| Element::new("reference", ns::REFERENCE).with("type", "mention").with("uri", &format!("xmpp:{jid}"));
    let message = say("hi").with_children(members.map(mention));
    assert_eq!(taken(&mut bench, "ann", &through_the_room("invite", &["gus@h"; 20])), 1);
    assert_eq!(taken(&mut bench, "ann", &message), 2);
}

#[test]
fn a_decline_costs_whether_the_inviter_is_there_or_not() {
    for inviter in ["r@c/Ann", "r@c/Nobody"] {
        let mut bench = room();
        assert_eq!(taken(&mut bench, "eve", &through_the_room("decline", &[inviter])), 2);
        assert_eq!(taken(&mut bench, "bob", &say("hi")), 3);
    }
}

#[test]
fn a_granted_request_for_voice_does_not_count_against_the_next() {
    use conclave_xmpp::stanza_text::element;
    let role = |role| admin([Element::new("item", ns::MUC_ADMIN).with("nick", "Bob").with("role", role)]);
    let request = "<message to='r@c'><x xmlns='jabber:x:data' type='submit'><field var='FORM_TYPE'>\
        <value>http://jabber.org/protocol/muc#request</value></field><field var='muc#role'><value>participant</value></field></x></message>";
    let mut bench = Bench::new();
    for (who, stanza) in [("ann", join("Ann")), ("ann", configure("muc#roomconfig_moderatedroom", "1")), ("bob", join("Bob"))] {
        bench.ask(who, stanza);
    }
    let passes = |bench: &mut Bench| {
        bench.commit_all();
        bench.ask("bob", element(request.as_bytes()).unwrap())[0].contains("Voice request")
    };
    assert!(passes(&mut bench) && !passes(&mut bench));
    ["participant", "visitor"].into_iter().for_each(|given| drop(bench.ask("ann", role(given))));
    assert!(passes(&mut bench));
}
