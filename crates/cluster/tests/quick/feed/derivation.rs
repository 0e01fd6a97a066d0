//! Which changes make which events.

use conclave_cluster::delivery::request::{RequestKind, Resume};
use conclave_cluster::feed::ShardCursor;
use conclave_meta::Incarnation;
use conclave_xmpp::{Element, FullJid, Session, ns};
use expect_test::expect;

use super::{now, read_on, room_with_events};
use crate::bench::{HERE, admin, configure, iq, item, join, say, session, to_room};

fn to(name: &'static str, address: &str) -> Element {
    Element::new(name, ns::CLIENT).with("to", address)
}

fn groupchat(payload: Element) -> Element {
    to("message", "r@c").with("type", "groupchat").with_child(payload)
}

fn role(nick: &str, role: &str) -> Element {
    admin([Element::new("item", ns::MUC_ADMIN).with("nick", nick).with("role", role)])
}

fn destroy() -> Element {
    iq("set", "d", Element::new("query", ns::MUC_OWNER).with_child(Element::new("destroy", ns::MUC_OWNER)))
}

#[test]
fn each_change_of_a_room_makes_its_events_also_for_hidden_occupants() {
    let mut bench = room_with_events("*");
    let mut cursor = ShardCursor::default();
    let mut lines = read_on(&mut bench, &mut cursor);

    for (what, who, stanza) in [
        ("hiding", "ann", configure("muc#roomconfig_presencebroadcast", "moderator")),
        ("a join", "bob", join("Bob")),
        ("a presence", "bob", to("presence", "r@c/Bob")),
        ("a message", "bob", say("hello")),
        ("a chat state", "bob", groupchat(Element::new("composing", ns::CHAT_STATES))),
        ("a private message", "ann", to("message", "r@c/Bob").with_child(Element::new("body", ns::CLIENT))),
        ("a subject", "ann", groupchat(Element::new("subject", ns::CLIENT).with_text("news"))),
        ("a mute", "ann", role("Bob", "visitor")),
        ("voice", "ann", role("Bob", "participant")),
        ("a membership", "ann", admin([item("bob@h", "member")])),
        ("the same again", "ann", admin([item("bob@h", "member")])),
        ("a new nick", "bob", to("presence", "r@c/Rob")),
        ("a ban", "ann", admin([item("bob@h", "outcast")])),
        ("a password", "ann", configure("muc#roomconfig_roomsecret", "hush")),
        ("the last leave", "ann", to("presence", "r@c/Ann").with("type", "unavailable")),
    ] {
        bench.ask_each(who, [stanza]);
        lines.push(format!("{what}: [{}]", read_on(&mut bench, &mut cursor).join("; ")));
    }

    expect![[r#"
        changed to 11 kinds
        room.created
        affiliation.changed ann@h owner
        occupant.joined ann@h Ann moderator owner
        hiding: [room.changed]
        a join: [occupant.joined bob@h Bob participant none]
        a presence: []
        a message: [message.sent bob@h hello]
        a chat state: []
        a private message: []
        a subject: [message.sent ann@h news]
        a mute: [occupant.changed bob@h Bob visitor none]
        voice: [occupant.changed bob@h Bob participant none]
        a membership: [affiliation.changed bob@h member]
        the same again: []
        a new nick: [occupant.changed bob@h Rob participant member, was Bob]
        a ban: [affiliation.changed bob@h outcast; occupant.left bob@h Rob none outcast]
        a password: [room.changed with a password]
        the last leave: [occupant.left ann@h Ann none owner; room.destroyed]"#]]
    .assert_eq(&lines.join("\n"));
}

#[test]
fn a_failover_and_a_second_device_make_no_event_but_an_expired_seat_does() {
    let mut bench = room_with_events("*");
    bench.living(&[(1, 1), (2, 1)]);
    for who in ["bob", "cy", "eve"] {
        bench.ask_by(Incarnation { node: 2, number: 1 }, who, "r@c", join(who));
    }
    bench.commit_all();
    let mut cursor = now(&mut bench);

    bench.living(&[(1, 1), (2, 2)]);
    bench.commit_all();
    bench.restart();
    bench.commit_all();

    bench.put_by(HERE, Session { id: 9000, ..session("bob") }, to_room(join("bob")));
    bench.put("cy", RequestKind::Resume(Resume { moves: 1, after: bench.index, of_account: false, revision: 2 }));
    bench.put_by(HERE, Session { jid: FullJid::parse("ann@h/2").unwrap(), id: 9001 }, to_room(join("Ann")));
    bench.leave("ann");
    bench.commit_all();
    assert_eq!(now(&mut bench), cursor);

    // The home notes the time of a move at its next tick.
    let time = bench.context.now;
    bench.run(|replica, out| replica.tick(0, time, out));
    bench.after_grace();
    bench.commit_all();
    assert_eq!(read_on(&mut bench, &mut cursor), ["occupant.left eve@h eve none none"]);
}

#[test]
fn a_hint_hides_no_text_from_the_backend_but_still_from_newcomers() {
    for (kinds, expected) in [("message.sent", &["message.sent ann@h hush"][..]), ("room.created", &[])] {
        let mut bench = room_with_events(kinds);
        let mut cursor = now(&mut bench);
        bench.ask_each("ann", [say("hush").with_child(Element::new("no-store", ns::HINTS))]);

        assert_eq!(read_on(&mut bench, &mut cursor), expected);
        assert_eq!(bench.kept().len(), expected.len());
        assert!(!bench.ask_together([("bob", join("Bob"))]).concat().contains("hush"));
    }
}

#[test]
fn a_text_is_erased_by_a_retraction_and_by_the_end_of_its_room() {
    let mut bench = room_with_events("message.sent message.retracted");
    let start = now(&mut bench);
    bench.ask_each("ann", ["one", "two", "three"].map(say));

    let [first, second] = [0, 1].map(|at| bench.kept()[at].message.stanza_id.clone());
    let retract = Element::new("retract", ns::RETRACT);
    let reason = Element::new("reason", ns::MODERATE).with_text("spam");
    let moderate = Element::new("moderate", ns::MODERATE).with("id", &first).with_children([retract.clone(), reason]);
    bench.ask_each("ann", [iq("set", "m", moderate), say("fallback").with_child(retract.with("id", &second))]);
    bench.ask_each("ann", [configure("muc#roomconfig_enablearchiving", "0"), say("unarchived")]);

    let mut cursor = start;
    expect![[r#"
        message.sent ann@h erased
        message.sent ann@h erased
        message.sent ann@h three
        message.retracted ann@h spam
        message.sent ann@h fallback
        message.retracted ann@h
        message.sent ann@h erased"#]]
    .assert_eq(&read_on(&mut bench, &mut cursor).join("\n"));

    bench.ask_each("ann", [destroy(), join("Ann"), say("a new room")]);
    cursor = start;
    assert_eq!(read_on(&mut bench, &mut cursor)[2], "message.sent ann@h erased");
}

#[test]
fn a_full_disk_counts_the_events_of_entries_that_archive_nothing_else() {
    let mut bench = room_with_events("occupant.joined room.destroyed");
    bench.ask_each("ann", [say("hello")]);
    let mut cursor = now(&mut bench);

    bench.replica.note_disk_full(true);
    bench.ask_together([("bob", join("Bob")), ("cy", join("Cy"))]);
    assert_eq!(read_on(&mut bench, &mut cursor), ["lost 3 to 4"]);

    bench.ask_together([("eve", join("Eve")), ("ann", destroy())]);
    assert_eq!(read_on(&mut bench, &mut cursor), ["lost 5 to 5", "room.destroyed"]);
}

#[test]
fn a_destroyed_room_that_keeps_its_archive_keeps_the_text_of_its_events() {
    let mut bench = room_with_events("message.sent room.destroyed");
    let mut cursor = now(&mut bench);
    bench.ask_each("ann", [configure("muc#roomconfig_persistentroom", "1"), configure("muc#roomconfig_keeparchive", "1")]);
    bench.ask_each("ann", [say("hello"), destroy()]);

    assert_eq!(read_on(&mut bench, &mut cursor), ["message.sent ann@h hello", "room.destroyed"]);
}
