//! Nicks (§7.6, §17.1): changing them, sharing one between sessions, and telling them apart.

use std::sync::Arc;

use crate::stage::{JOIN, Stage, Transcript, admin, join};
use conclave_muc::{Room, RoomState};
use conclave_xmpp::Nick;
use expect_test::expect;

#[test]
fn nicks_change_with_303_and_keep_the_role() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    stage.play("ann: <presence to='r@c/Anna'><show>away</show></presence>").assert_is(expect![[r#"
        ann < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='participant' jid='ann@h/1' nick='Anna'/><status code='110'/></x></presence>
        owner < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='participant' jid='ann@h/1' nick='Anna'/></x></presence>
        owner < <presence from='r@c/Anna'><show>away</show><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/></x></presence>
        ann < <presence from='r@c/Anna'><show>away</show><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/><status code='110'/></x></presence>
    "#]]);
    stage.play("ann: <presence to='r@c/Owner'/>").assert_is(expect![[r#"
        ann < <presence from='r@c/Owner' type='error'><error type='cancel' code='409' by='r@c'><conflict/><text>this nickname is in use by another occupant</text></error></presence>
    "#]]);
}

#[test]
fn entering_again_by_another_nick_changes_it_and_sends_everything() {
    let mut stage = Stage::opened();
    stage.play(&(join("ann", "Ann") + "owner: <message type='groupchat' id='m' to='r@c'><body>hi</body></message>"));
    stage.play(&admin("owner", "<item nick='Ann' role='visitor'/>"));
    stage.play(&join("ann", "Anna")).assert_is(expect![[r#"
        ann < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='visitor' jid='ann@h/1' nick='Anna'/><status code='110'/></x></presence>
        owner < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='visitor' jid='ann@h/1' nick='Anna'/></x></presence>
        ann < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        owner < <presence from='r@c/Anna'><x #='user'><item affiliation='none' role='visitor' jid='ann@h/1'/></x></presence>
        ann < <presence from='r@c/Anna'><x #='user'><item affiliation='none' role='visitor' jid='ann@h/1'/><status code='110'/></x></presence>
        ann < <message from='r@c/Owner' id='m' type='groupchat'><body>hi</body><stanza-id xmlns='urn:xmpp:sid:0' id='00000000000000047b9996eab033d577' by='r@c'/><delay xmlns='urn:xmpp:delay' from='r@c' stamp='2023-11-14T22:13:20.000Z'/></message>
        ann < <message from='r@c' type='groupchat'><subject/></message>
    "#]]);
    // One of two sessions takes another nick, and the other session stays.
    stage.play(&join("ann/2", "Anna"));
    let script = "ann: <presence to='r@c/Ann'><x xmlns='http://jabber.org/protocol/muc'><history maxstanzas='0'/></x></presence>";
    stage.play(script).assert_is(expect![[r#"
        ann < <presence from='r@c/Anna' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='visitor' jid='ann@h/1' nick='Ann'/><status code='110'/></x></presence>
        ann/2 < <presence from='r@c/Anna'><x #='user'><item affiliation='none' role='visitor' jid='ann@h/2'/><status code='110'/></x></presence>
        owner < <presence from='r@c/Anna'><x #='user'><item affiliation='none' role='visitor' jid='ann@h/2'/></x></presence>
        ann < <presence from='r@c/Anna'><x #='user'><item affiliation='none' role='visitor'/></x></presence>
        ann < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        ann/2 < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='visitor'/></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='visitor' jid='ann@h/1'/></x></presence>
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='visitor' jid='ann@h/1'/><status code='110'/></x></presence>
        ann < <message from='r@c' type='groupchat'><subject/></message>
    "#]]);
    assert!(stage.play(&join("ann", "Owner")).contains("<conflict/>"));
    assert_eq!(stage.room.occupant_count(), 3);
}

#[test]
fn a_session_that_joins_a_moderator_of_its_own_sees_real_jids() {
    let mut stage = Stage::opened();
    stage.play(&(join("bob", "Bob") + &join("ann", "Ann") + &join("ann/2", "Two")));
    stage.play(&admin("owner", "<item nick='Ann' role='moderator'/>"));
    stage.play("ann/2: <presence to='r@c/Ann'/>").assert_is(expect![[r#"
        ann/2 < <presence from='r@c/Two' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='participant' jid='ann@h/2' nick='Ann'/><status code='110'/></x></presence>
        ann < <presence from='r@c/Two' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='participant' jid='ann@h/2' nick='Ann'/></x></presence>
        bob < <presence from='r@c/Two' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='participant' nick='Ann'/></x></presence>
        owner < <presence from='r@c/Two' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='participant' jid='ann@h/2' nick='Ann'/></x></presence>
        ann/2 < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/></x></presence>
        ann/2 < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator' jid='owner@h/1'/></x></presence>
        bob < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='moderator'/></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='moderator' jid='ann@h/1'/><item affiliation='none' role='moderator' jid='ann@h/2'/></x></presence>
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='moderator' jid='ann@h/1'/><item affiliation='none' role='moderator' jid='ann@h/2'/><status code='110'/></x></presence>
        ann/2 < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='moderator' jid='ann@h/1'/><item affiliation='none' role='moderator' jid='ann@h/2'/><status code='110'/></x></presence>
    "#]]);
    stage.play("ann/2: <presence to='r@c/Two'/>").assert_is(expect![[r#"
        ann/2 < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='moderator' jid='ann@h/2' nick='Two'/><status code='110'/></x></presence>
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='moderator' jid='ann@h/1'/><status code='110'/></x></presence>
        bob < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='moderator'/></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='moderator' jid='ann@h/1'/></x></presence>
        ann/2 < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='moderator' jid='ann@h/1'/></x></presence>
        ann < <presence from='r@c/Two'><x #='user'><item affiliation='none' role='moderator' jid='ann@h/2'/></x></presence>
        bob < <presence from='r@c/Two'><x #='user'><item affiliation='none' role='moderator'/></x></presence>
        owner < <presence from='r@c/Two'><x #='user'><item affiliation='none' role='moderator' jid='ann@h/2'/></x></presence>
        ann/2 < <presence from='r@c/Two'><x #='user'><item affiliation='none' role='moderator' jid='ann@h/2'/><status code='110'/></x></presence>
    "#]]);
}

#[test]
fn nobody_can_pass_for_somebody_else_by_what_is_not_seen() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    for nick in ["Ann ", " Ann", "Ann\u{2800}", "\u{3164}Ann", "A\u{ad}nn", "Owner  "] {
        let sent = stage.play(&join("eve", nick));
        assert!(sent.contains("<conflict/>"), "{nick:?}: {sent}");
    }
    for (nick, seen) in [(" Eve ", "Eve"), ("Eve  the\u{2800}First", "Eve the First"), ("E\u{ad}ve", "Eve")] {
        let sent = stage.play(&join("eve", nick));
        assert!(
            sent.contains(&format!("eve < <presence from='r@c/{seen}'><x #='user'><status code='210'/>")),
            "{nick:?}: {sent}"
        );
        assert!(!sent.lines().any(|line| line.starts_with("owner") && line.contains("210")), "{sent}");
        // The client did not understand that its nick was changed, and goes on with the one that it asked for.
        let sent = stage.play(&format!("eve: <presence to='r@c/{nick}'><show>away</show></presence>"));
        assert!(sent.contains(&format!("owner < <presence from='r@c/{seen}'><show>away</show>")), "{sent}");
        assert!(stage.play(&join("eve", nick)).contains("code='210'"));
        stage.play("eve: GONE");
    }
    stage.play(&join("eve", "Eve"));
    stage.play("eve: <presence to='r@c/ Eva '/>").assert_is(expect![[r#"
        eve < <presence from='r@c/Eve' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='participant' jid='eve@h/1' nick='Eva'/><status code='110'/></x></presence>
        ann < <presence from='r@c/Eve' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='participant' nick='Eva'/></x></presence>
        owner < <presence from='r@c/Eve' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='participant' jid='eve@h/1' nick='Eva'/></x></presence>
        ann < <presence from='r@c/Eva'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        owner < <presence from='r@c/Eva'><x #='user'><item affiliation='none' role='participant' jid='eve@h/1'/></x></presence>
        eve < <presence from='r@c/Eva'><x #='user'><status code='210'/><item affiliation='none' role='participant' jid='eve@h/1'/><status code='110'/></x></presence>
    "#]]);
    assert!(stage.play("eve: <presence to='r@c/Ann '/>").contains("<conflict/>"));
    let mut created = Stage::new();
    assert!(created.play(&join("eve", " Eve")).contains("<status code='201'/><status code='210'/>"));
}

#[test]
fn nobody_reserves_what_reads_like_the_nick_of_somebody_else() {
    let mut stage = Stage::opened();
    stage.play(&(join("ann", "Ann") + &admin("owner", "<item jid='mel@h' affiliation='member' nick=' Mel '/>")));
    let register = |nick: &str| {
        format!(
            "mel: <iq id='r' type='set' to='r@c'><query xmlns='jabber:iq:register'><x xmlns='jabber:x:data' type='submit'>\
             <field var='muc#register_roomnick'><value>{nick}</value></field></x></query></iq>"
        )
    };
    assert!(stage.play(&register("Ann\u{2800}")).contains("<conflict/>"));
    assert!(stage.play(&register("\u{3164}Melanie")).contains("type='result'"));
    assert!(stage.play(&join("ann", "Melanie ")).contains("<conflict/>"));
    assert!(stage.play(&join("mel", "Melanie")).contains("from='r@c/Melanie'><x #='user'><item affiliation='member'"));
    assert!(stage.play(&admin("owner", "<item jid='bob@h' affiliation='member' nick='Melanie '/>")).contains("<conflict/>"));
    assert!(
        stage.play(&admin("owner", "<item jid='bob@h' affiliation='member' nick='Ann '/>")).contains("This nickname is reserved")
    );
}

#[test]
fn nicks_that_older_rooms_have_go_on_as_they_are() {
    let mut stage = Stage::opened();
    stage.play(&(join("ann", "Ann") + &join("bob", "Bob")));
    let state = stage.room.state().unwrap();
    let (ann, old) = (Nick::from_stored("Ann"), Nick::from_stored(" Ann"));
    let mut occupants = state.occupants.to_map();
    let occupant = conclave_muc::Occupant { nick: old.clone(), ..conclave_muc::Occupant::clone(occupants.get(&ann).unwrap()) };
    occupants.remove_mut(&ann);
    occupants.insert_mut(old, Arc::new(occupant));
    let occupants = occupants.values().cloned().collect();
    stage.room = Room::with_state(stage.room.jid().clone(), RoomState { occupants, ..state });
    stage.play("ann: REATTACHED");
    assert!(stage.play("ann: <presence to='r@c/ Ann'><show>away</show></presence>").contains("from='r@c/ Ann'><show>away"));
    assert!(stage.play("bob: <message type='chat' to='r@c/ Ann'><body>hi</body></message>").contains("<body>hi"));
    let again = stage.play(&format!("ann: <presence to='r@c/ Ann'>{JOIN}</presence>"));
    assert!(again.contains("from='r@c/ Ann'") && !again.contains("210"), "{again}");
    assert!(stage.play(&join("ann/2", " Ann")).contains("jid='ann@h/1'/><item"), "another session joins it");
    assert!(stage.play(&join("eve", "Ann")).contains("<conflict/>"));
    assert!(stage.play(&admin("owner", "<item nick=' Ann' role='none'/>")).contains("307"));
}

/// §17.3: a client that has lost track sends the same join again, and gets the same nick.
#[test]
fn a_room_that_insists_on_registered_nicks_lets_its_bearer_enter_again() {
    let mut stage = Stage::opened();
    stage.play(
        "owner: <iq id='f' type='set' to='r@c'><query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'><field var='muc#roomconfig_reservednick'><value>1</value></field></x></query></iq>
         owner: <iq id='m' type='set' to='r@c'><query xmlns='http://jabber.org/protocol/muc#admin'><item affiliation='member' jid='bob@h' nick='Bob'/></query></iq>",
    );
    for _ in 0..2 {
        let shown = stage.play("bob: <presence to='r@c/Stranger'><x xmlns='http://jabber.org/protocol/muc'/></presence>");
        assert!(shown.contains("bob < <presence from='r@c/Bob'") && shown.contains("code='210'"), "{shown}");
    }
}

#[test]
fn an_absent_member_has_the_occupant_id_with_which_it_enters() {
    let mut stage = Stage::opened();
    stage.play(&crate::stage::admin("owner", "<item jid='gus@h' nick='Gus' affiliation='member'/>"));
    let id = |stage: &mut Stage| {
        let presence = stage.answers("owner", "<presence to='r@c/Gus' type='probe'/>").remove(0);
        presence.split_once("<occupant-id ").map(|(_, id)| id.to_owned())
    };
    let absent = id(&mut stage).unwrap();
    stage.play(&join("gus", "Gus"));
    assert_eq!(id(&mut stage), Some(absent));
}

#[test]
fn nobody_gives_itself_a_hat_of_any_version() {
    for namespace in ["urn:xmpp:hats:0", "urn:xmpp:hats:1", "xmpp:prosody.im/protocol/hats:1"] {
        let hats = format!("<hats xmlns='{namespace}'><hat title='Staff' uri='x:staff'/></hats>");
        let sent = Stage::opened().play(&format!("ann: <presence to='r@c/Ann'>{}{hats}</presence>", crate::stage::JOIN));
        assert!(sent.contains("owner < ") && !sent.contains("Staff"), "{sent}");
    }
}
