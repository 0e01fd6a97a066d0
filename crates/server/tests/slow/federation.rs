//! Two clusters federate. Ann is `user@a.example`, and Bob is `user@b.example`.

use std::io::ErrorKind;
use std::net::TcpListener;

use conclave_testkit::authority::Issued;
use rustix::process::Signal;

use crate::common::sites::{ALLOWS_LOOPBACK, World};
use crate::common::{CONCLAVE, RawClient};

const ANN: &str = "user@a.example";
const BOB: &str = "user@b.example";
const ROOM: &str = "hall@conference.a.example";

/// What a node logs when a peer has used dialback instead of EXTERNAL.
const DIALBACK: &str = "verifying a dialback key of ";

fn message(kind: &str, to: &str, body: &str) -> String {
    format!("<message type='{kind}' to='{to}' id='m'><body>{body}</body></message>")
}

fn enter(room: &str, nick: &str) -> String {
    format!("<presence to='{room}/{nick}'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
}

fn pubsub(kind: &str, content: &str) -> String {
    format!("<iq type='{kind}' to='{ANN}' id='pep'><pubsub xmlns='http://jabber.org/protocol/pubsub'>{content}</pubsub></iq>")
}

fn publish(nick: &str) -> String {
    let node = "http://jabber.org/protocol/nick";
    pubsub("set", &format!("<publish node='{node}'><item><nick xmlns='{node}'>{nick}</nick></item></publish>"))
}

fn subscribe(asker: &mut RawClient, from: &str, asked: &mut RawClient, to: &str) {
    asker.send(&format!("<presence type='subscribe' to='{to}'/>"));
    asked.until("type='subscribe'");
    asked.send(&format!("<presence type='subscribed' to='{from}'/>"));
    asker.until(&format!("from='{to}/desk'"));
}

#[test]
fn a_remote_user_enters_a_room_talks_in_order_and_leaves_with_the_connection() {
    let world = World::new();
    let (a, b) = world.pair();
    let (mut ann, mut bob) = (a.user(), b.user());
    bob.ask(&enter(ROOM, "Bob"), "<not-allowed");
    ann.ask(&enter(ROOM, "Ann"), "<subject");
    ann.ask(&message("groupchat", ROOM, "earlier"), "earlier");
    bob.send(&enter(ROOM, "Bob"));
    for next in [&format!("from='{ROOM}/Ann'"), "code='110'", "earlier", "<subject"] {
        bob.until(next);
    }
    ann.until(&format!("jid='{BOB}/desk'"));
    (0..30).for_each(|number| bob.send(&message("groupchat", ROOM, &number.to_string())));
    for client in [&mut ann, &mut bob] {
        (0..30).for_each(|number| assert!(client.until("</body>").ends_with(&format!("<body>{number}</body>"))));
    }
    ann.send(&message("chat", &format!("{ROOM}/Bob"), "whispered"));
    bob.until("whispered");
    let archive = bob.ask(&format!("<iq type='set' id='q' to='{ROOM}'><query xmlns='urn:xmpp:mam:2'/></iq>"), "</fin>");
    assert!(archive.contains("<message xmlns='jabber:client'") && archive.contains("earlier"), "{archive}");
    drop(bob);
    ann.until("type='unavailable'");
    assert!(!a.node.said().contains(DIALBACK) && !b.node.said().contains(DIALBACK));
}

#[test]
fn remote_contacts_share_presence_and_pep() {
    let world = World::new();
    let (a, b) = world.pair();
    let (mut ann, mut bob) = (a.user(), b.user());
    let items = pubsub("get", "<items node='http://jabber.org/protocol/nick'/>");
    ann.ask(&publish("Annie"), "id='pep'");
    bob.ask(&items, "<error");
    subscribe(&mut bob, BOB, &mut ann, ANN);
    subscribe(&mut ann, ANN, &mut bob, BOB);
    bob.ask(&items, "id='pep'");
    bob.until("Annie");
    ann.send(&publish("Anna"));
    bob.until("Anna");
    ann.send("<presence><status>reading</status></presence>");
    bob.until("reading");
    drop(bob);
    ann.until("type='unavailable'");
    // The answer to the new session's probe.
    b.user().until("reading");
}

#[test]
fn messages_reach_a_remote_user_now_or_at_the_next_login_until_the_domain_is_denied() {
    let world = World::new();
    let (a, b) = world.pair();
    let mut ann = a.user();
    ann.send(&message("chat", BOB, "while away"));
    ann.ask(&format!("<iq type='get' id='1' to='{BOB}/desk'><ping xmlns='urn:xmpp:ping'/></iq>"), "<service-unavailable");
    let mut bob = b.user();
    let stored = bob.until("</message>");
    assert!(
        stored.contains("while away") && stored.contains("<delay") && stored.contains(&format!("from='{ANN}/desk'")),
        "{stored}"
    );
    bob.send(&message("chat", &format!("{ANN}/desk"), "back"));
    ann.until("<body>back");
    ann.ask(
        "<iq type='get' id='2' to='b.example'><query xmlns='http://jabber.org/protocol/disco#items'/></iq>",
        "conference.b.example",
    );
    CONCLAVE.run(&a.node.dir, &["settings", "set", "s2s_deny", "b.example"]).success();
    b.node.await_said("no longer allow this stream");
    ann.ask(&message("chat", BOB, "denied"), "<remote-server-not-found");
}

/// A cluster shows one certificate in both directions, so only a twin can make its peer fall back to dialback.
#[test]
fn a_sender_without_a_valid_certificate_is_proven_by_dialback() {
    let world = World::new();
    let [receiving, sending] = world.twins("a.example", [Issued::Valid, Issued::SelfSigned]);
    let b = world.site("b.example", Issued::Valid, ALLOWS_LOOPBACK);
    [&receiving, &b].iter().for_each(|site| world.publish(site, "xmpp-server"));
    let (mut ann, mut bob) = (sending.user(), b.user());
    ann.send(&message("chat", BOB, "vouched for"));
    bob.until("vouched for");
    assert!(b.node.await_said(DIALBACK).starts_with("a.example"));
}

#[test]
fn a_bad_certificate_bounces_messages_both_ways_until_it_is_renewed() {
    let world = World::new();
    let a = world.site("a.example", Issued::Valid, ALLOWS_LOOPBACK);
    world.publish(&a, "xmpp-server");
    let mut ann = a.user();
    for (domain, kind, why) in [("b.example", Issued::Expired, "expired"), ("c.example", Issued::ForAnotherName, "not valid for")]
    {
        let other = world.site(domain, kind, ALLOWS_LOOPBACK);
        world.publish(&other, "xmpp-server");
        let (mut user, to) = (other.user(), format!("user@{domain}"));
        ann.ask(&message("chat", &to, "unsafe"), "<remote-server-not-found");
        a.node.await_said(&format!("certificate {why}"));
        user.ask(&message("chat", ANN, "unproven"), "<remote-server-not-found");
        world.authority.issue(other.dir.path(), domain, Issued::Valid);
        other.node.signal(Signal::HUP);
        other.node.await_said("reloaded the certificate");
        ann.send(&message("chat", &to, "renewed"));
        assert!(!user.until("renewed").contains("unsafe"));
    }
}

#[test]
fn a_domain_at_a_loopback_address_is_not_connected_and_looks_like_an_unknown_one() {
    let (world, listener) = (World::new(), TcpListener::bind("127.0.0.1:0").unwrap());
    listener.set_nonblocking(true).unwrap();
    world.names.point("xmpp-server", "inside.example", listener.local_addr().unwrap());
    let a = world.site("a.example", Issued::Valid, "");
    let mut ann = a.user();
    let [inside, unknown] = ["inside.example", "unknown.example"].map(|domain| {
        ann.ask(&message("chat", &format!("user@{domain}"), "hello"), "<remote-server-not-found");
        ann.until("</error>").replace(domain, "DOMAIN")
    });
    assert_eq!(inside, unknown);
    a.node.await_said("this address is loopback; to allow it, add it to `s2s_networks`");
    assert_eq!(listener.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
    ann.ask(&enter("hall@conference.unknown.example", "Ann"), "<remote-server-not-found");
}
