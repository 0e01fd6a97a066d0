//! §10.9: the address of a destroyed persistent room, and who can make a room there again.

use crate::stage::{Stage, Transcript, configure, join};
use conclave_muc::change::Destruction;
use conclave_muc::service_request::ServiceRequest;
use expect_test::expect;

const DAY_MS: u64 = 24 * 3_600_000;

/// A persistent room that its owner has just destroyed with this element.
fn destroyed(element: &str) -> Stage {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_persistentroom", "1")]));
    stage.play(&format!(
        "owner: <iq id='d' type='set' to='r@c'><query xmlns='http://jabber.org/protocol/muc#owner'>{element}</query></iq>"
    ));
    assert!(stage.room.is_absent());
    stage
}

#[test]
fn the_address_tells_everybody_where_the_room_has_gone() {
    let moved = "<destroy jid='d\\27art{Ä}@c'><password>secret</password><reason>§1: moved</reason></destroy>";
    let mut stage = destroyed(moved);
    let script = [
        join("owner", "Owner").as_str(),
        "ann: <presence to='r@c/Ann'/>",
        "ann: <presence to='r@c/Ann' type='probe'/>",
        "ann: <presence to='r@c/Ann' type='unavailable'/>",
        "ann: <presence to='r@c/Ann' type='error'/>",
        "ann: <message to='r@c' type='groupchat'><body>hi</body></message>",
        "ann: <message to='r@c/Owner' type='chat'><body>hi</body></message>",
        "ann: <message to='r@c' type='error'/>",
        "ann: <iq id='p' to='r@c/Ann' type='get'><ping xmlns='urn:xmpp:ping'/></iq>",
        "ann: <iq id='i' to='r@c' type='get'><query xmlns='http://jabber.org/protocol/disco#info'/></iq>",
        "ann: GONE",
    ]
    .join("\n");
    stage.play(&script).assert_is(expect![[r#"
        owner < <presence from='r@c/Owner' type='error'><x #='muc'/><error type='cancel' by='c'><gone>xmpp:d%5C27art%7B%C3%A4%7D@c?join</gone><text>§1: moved</text></error></presence>
        ann < <presence from='r@c/Ann' type='error'><error type='cancel' by='c'><gone>xmpp:d%5C27art%7B%C3%A4%7D@c?join</gone><text>§1: moved</text></error></presence>
        ann < <presence from='r@c/Ann' type='error'><error type='cancel' by='c'><gone>xmpp:d%5C27art%7B%C3%A4%7D@c?join</gone><text>§1: moved</text></error></presence>
        ann < <message from='r@c' type='error'><error type='cancel' by='c'><gone>xmpp:d%5C27art%7B%C3%A4%7D@c?join</gone><text>§1: moved</text></error></message>
        ann < <message from='r@c/Owner' type='error'><error type='cancel' by='c'><gone>xmpp:d%5C27art%7B%C3%A4%7D@c?join</gone><text>§1: moved</text></error></message>
        ann < <iq from='r@c/Ann' id='p' type='error'><error type='cancel' by='c'><gone>xmpp:d%5C27art%7B%C3%A4%7D@c?join</gone><text>§1: moved</text></error></iq>
        ann < <iq from='r@c' id='i' type='error'><error type='cancel' by='c'><gone>xmpp:d%5C27art%7B%C3%A4%7D@c?join</gone><text>§1: moved</text></error></iq>
    "#]]);
    let mut stage = destroyed("<destroy/>");
    stage.play(&join("ann", "Ann")).assert_is(expect![[r#"
        ann < <presence from='r@c/Ann' type='error'><x #='muc'/><error type='cancel' by='c'><gone/><text>this room was destroyed</text></error></presence>
    "#]]);
}

#[test]
fn the_address_is_free_after_a_month() {
    let mut stage = destroyed("<destroy/>");
    stage.now = stage.now.plus(31 * DAY_MS - 1);
    assert!(stage.play(&join("ann", "Ann")).contains("<gone/>"));
    stage.now = stage.now.plus(1);
    assert!(stage.play(&join("ann", "Ann")).contains("<status code='201'/>"));
}

#[test]
fn those_who_run_the_service_can_make_a_room_there_before() {
    let mut stage = destroyed("<destroy/>");
    let said = stage.play("admin: <message to='r@c' type='groupchat'><body>hi</body></message>");
    assert!(said.contains("<gone/>"), "only by entering: {said}");
    assert!(stage.play(&join("admin", "Dora")).contains("<status code='201'/>"));
    stage.play("admin: <presence to='r@c/Dora' type='unavailable'/>");
    assert!(stage.play(&join("ann", "Ann")).contains("<status code='201'/>"), "that room was temporary");

    let mut stage = destroyed("<destroy/>");
    let again = ServiceRequest::Destroy { end: Destruction::default(), idle_days: None };
    assert!(stage.serve(&again).contains("<item-not-found/>"), "an administrator sees that there is no room");
    let made = stage.serve(&ServiceRequest::Create { options: Default::default(), affiliations: Vec::new() });
    assert!(made.contains("type='result'") && stage.room.tombstone().is_none(), "{made}");
    assert!(stage.play(&join("ann", "Ann")).contains("affiliation='none' role='participant'"));
}

#[test]
fn a_temporary_room_leaves_nothing() {
    let mut stage = Stage::opened();
    stage.play(
        "owner: <iq id='d' type='set' to='r@c'><query xmlns='http://jabber.org/protocol/muc#owner'><destroy/></query></iq>",
    );
    assert!(stage.room.is_absent() && stage.room.tombstone().is_none());
    assert!(stage.play(&join("ann", "Ann")).contains("<status code='201'/>"));
}
