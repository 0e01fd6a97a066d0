//! The rights of the service's admins in rooms of others.

use crate::stage::{Stage, Transcript, admin, configure, join, list};
use expect_test::expect;

/// A request that is written for the owner, sent by `who` instead.
fn from(who: &str, request: &str) -> String {
    request.replace("owner: ", &format!("{who}: "))
}

/// Rooms that ordinary users cannot enter, each because of another rule.
fn closed_rooms() -> Vec<(&'static str, Stage)> {
    let closed_by = |name, request: String| {
        let mut stage = Stage::opened();
        stage.play(&request);
        (name, stage)
    };
    let mut locked = Stage::new();
    locked.play(&join("owner", "Owner"));
    let mut full = Stage::opened();
    full.service.occupants_max = 1;
    vec![
        closed_by("banned", admin("owner", "<item jid='h' affiliation='outcast'/>")),
        closed_by("password", configure(&[("muc#roomconfig_roomsecret", "sesame")])),
        closed_by("members only", configure(&[("muc#roomconfig_membersonly", "1")])),
        ("locked", locked),
        ("full", full),
    ]
}

#[test]
fn they_enter_every_room_and_are_owners_there() {
    for (name, mut stage) in closed_rooms() {
        assert!(stage.play(&join("ann", "Ann")).contains("type='error'"), "{name}");
        let entered = stage.play(&join("admin", "Admin"));
        assert!(entered.contains("role='moderator' jid='admin@h/1'/><status code='110'/>"), "{name}: {entered}");
        assert!(stage.play(&join("ann", "Ann")).contains("type='error'"), "{name}: it stays closed to others");
        let sent = stage.play(&from("admin", &configure(&[("muc#roomconfig_roomname", "Den")])));
        assert!(sent.contains("admin < <iq from='r@c' id='c' type='result'/>"), "{name}: {sent}");
    }
}

#[test]
fn they_need_not_be_in_the_room() {
    let mut stage = Stage::opened();
    stage.play(&admin("admin", "<item jid='ann@h' affiliation='owner'/>")).assert_is(expect![[r#"
        owner < <message from='r@c'><x #='user'><item jid='ann@h' affiliation='owner'/></x></message>
        admin < <iq from='r@c' id='a' type='result'/>
    "#]]);
    stage.play(&list("admin", "<item affiliation='owner'/>")).assert_is(expect![[r#"
        admin < <iq from='r@c' id='l' type='result'><query #='admin'><item affiliation='owner' jid='ann@h'/><item affiliation='owner' jid='owner@h'/></query></iq>
    "#]]);
    let end = "admin: <iq id='d' type='set' to='r@c'><query xmlns='http://jabber.org/protocol/muc#owner'><destroy/></query></iq>";
    stage.play(end).assert_is(expect![[r#"
        owner < <presence from='r@c/Owner' type='unavailable'><x #='user'><destroy/><item affiliation='none' role='none' jid='owner@h/1'/><status code='110'/></x></presence>
        admin < <iq from='r@c' id='d' type='result'/>
    "#]]);
}

#[test]
fn a_room_without_an_owner_can_be_taken_over() {
    let mut stage = Stage::opened();
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='admin'/>"));
    let mut state = stage.room.state().unwrap();
    state.affiliates.remove_mut(&conclave_xmpp::BareJid::parse("owner@h").unwrap());
    stage.room = conclave_muc::Room::with_state(stage.room.jid().clone(), state);
    assert!(
        stage.play(&admin("ann", "<item jid='eve@h' affiliation='outcast'/>")).contains("type='result'"),
        "its admins still moderate it"
    );
    assert!(stage.play(&admin("ann", "<item jid='ann@h' affiliation='owner'/>")).contains("<forbidden/>"));
    assert!(stage.play(&admin("admin", "<item jid='ann@h' affiliation='owner'/>")).contains("type='result'"));
    assert!(
        stage.play(&admin("admin", "<item jid='ann@h' affiliation='none'/>")).contains("<conflict/>"),
        "§10: it must keep an owner"
    );
}

#[test]
fn nobody_throws_them_out_for_being_strangers() {
    let mut stage = Stage::opened();
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='admin'/><item jid='admin@h' affiliation='member'/>"));
    stage.play(&format!("{}{}", join("ann", "Ann"), join("admin", "Admin")));
    stage.play(&configure(&[("muc#roomconfig_membersonly", "1")]));
    stage.play(&admin("owner", "<item jid='admin@h' affiliation='none'/>"));
    stage.play(&admin("owner", "<item jid='h' affiliation='outcast'/>"));
    assert!(stage.room.seats().any(|(nick, _)| nick.as_str() == "Admin"));
    assert!(stage.play(&admin("ann", "<item nick='Admin' role='none'/>")).contains("<not-allowed/>"), "by an admin of the room");
    assert!(stage.play(&admin("owner", "<item jid='admin@h' affiliation='outcast'/>")).contains("<not-allowed/>"));
}

#[test]
fn a_service_may_keep_its_admins_out_of_rooms() {
    for (name, mut stage) in closed_rooms() {
        stage.service.admins_own_rooms = false;
        assert!(stage.play(&join("admin", "Admin")).contains("type='error'"), "{name}");
        let sent = stage.play(&from("admin", &configure(&[])));
        assert!(sent.contains("<forbidden/>") || sent.contains("<item-not-found/>"), "{name}: {sent}");
    }
}
