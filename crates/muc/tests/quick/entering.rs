//! Entering and leaving (§7.2, §7.14, §11.1): who gets in, what each client is told, and who stays.

use crate::stage::{JOIN, Stage, Transcript, admin, configure, join};
use conclave_muc::{Room, RoomState};
use conclave_xmpp::Timestamp;
use expect_test::expect;

#[test]
fn a_new_room_is_locked_until_its_creator_opens_it() {
    let mut stage = Stage::new();
    stage.play(&join("owner", "Owner")).assert_is(expect![[r#"
        owner < <presence from='r@c/Owner'><x #='user'><status code='201'/><item affiliation='owner' role='moderator' jid='owner@h/1'/><status code='110'/></x></presence>
        owner < <message from='r@c' type='groupchat'><subject/></message>
    "#]]);
    stage.play(&join("ann", "Ann")).assert_is(expect![[r#"
        ann < <presence from='r@c/Ann' type='error'><x #='muc'/><error type='cancel' by='c'><item-not-found/><text>there is no such room</text></error></presence>
    "#]]);
    stage.play(&configure(&[])).assert_is(expect![[r#"
        owner < <iq from='r@c' id='c' type='result'/>
    "#]]);
    stage.play(&join("ann", "Ann")).assert_is(expect![[r#"
        ann < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/></x></presence>
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/><status code='110'/></x></presence>
        ann < <message from='r@c' type='groupchat'><subject/></message>
    "#]]);
}

#[test]
fn a_lock_that_nobody_lifts_opens_by_itself() {
    let mut stage = Stage::new();
    stage.play(&join("owner", "Owner"));
    stage.now = Timestamp(stage.now.0 + 299_999);
    assert!(stage.play(&join("ann", "Ann")).contains("item-not-found"));
    assert_eq!(stage.room.summary(stage.now).traits, ["locked", "hidden"]);
    stage.now = Timestamp(stage.now.0 + 2);
    assert_eq!(stage.room.summary(stage.now).traits, ["hidden"]);
    assert!(stage.play(&join("ann", "Ann")).contains("code='110'"));
}

#[test]
fn a_setting_of_later_locks_nobody_out_of_a_room() {
    let mut stage = Stage::new();
    stage.play(&join("owner", "Owner"));
    stage.service.lock_milliseconds = 86_400_000;
    stage.now = Timestamp(stage.now.0 + 300_000);
    assert!(stage.play(&join("ann", "Ann")).contains("code='110'"), "the room keeps its time to open");
    // A room that was stored at feature level 1 does not know when it opens. An occupant other than its creator shows that it is
    // open.
    let level_1 = |stage: &Stage| {
        Room::with_state(stage.room.jid().clone(), RoomState { locked_until: None, ..stage.room.state().unwrap() })
    };
    stage.room = level_1(&stage);
    assert!(stage.play(&join("bob", "Bob")).contains("code='110'"));
    stage.play("ann: GONE\nbob: DETACHED");
    assert!(stage.play(&join("ann", "Ann")).contains("code='110'"));
    let mut stage = Stage::new();
    stage.play(&join("owner", "Owner"));
    stage.room = level_1(&stage);
    assert!(stage.play(&join("ann", "Ann")).contains("item-not-found"), "the new setting holds for a new room");
    stage.service.lock_milliseconds = 0;
    assert!(stage.play(&join("ann", "Ann")).contains("code='110'"));
}

#[test]
fn a_room_that_was_never_configured_is_destroyed_when_its_creator_leaves() {
    let leaving = "<presence type='unavailable' to='r@c/Owner'><status>bye</status></presence>";
    let mut stage = Stage::new();
    stage.play(&(join("owner", "Owner") + &join("owner/2", "Owner")));
    stage.play(&format!("owner/2: {leaving}\nowner: {leaving}")).assert_is(expect![[r#"
        owner/2 < <presence from='r@c/Owner' type='unavailable'><status>bye</status><x #='user'><item affiliation='owner' role='none' jid='owner@h/2'/><status code='110'/></x></presence>
        owner < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator' jid='owner@h/1'/><status code='110'/></x></presence>
        owner < <presence from='r@c/Owner' type='unavailable'><status>bye</status><x #='user'><destroy/><item affiliation='none' role='none' jid='owner@h/1'/><status code='110'/></x></presence>
    "#]]);
    assert!(stage.room.is_absent());
    for how in [leaving, "GONE"] {
        let mut locked = Stage::new();
        locked.play(&join("owner", "Owner"));
        assert!(locked.play(&format!("owner: {how}")).contains("<destroy/>"), "{how}");
        let mut open = Stage::opened();
        assert!(!open.play(&format!("owner: {how}")).contains("<destroy/>"), "{how}");
    }
}

#[test]
fn a_presence_keeps_its_language_also_for_those_who_come_later() {
    let mut stage = Stage::opened();
    let away = "<presence xml:lang='de' to='r@c/Ann'><status>weg</status></presence>";
    stage.play(&join("ann", "Ann"));
    assert!(stage.play(&format!("ann: {away}")).contains("owner < <presence from='r@c/Ann' xml:lang='de'><status>weg</status>"));
    stage.play(&join("bob", "Bob")).assert_is(expect![[r#"
        bob < <presence from='r@c/Ann' xml:lang='de'><status>weg</status><x #='user'><item affiliation='none' role='participant'/></x></presence>
        bob < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        ann < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        owner < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/></x></presence>
        bob < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/><status code='110'/></x></presence>
        bob < <message from='r@c' type='groupchat'><subject/></message>
    "#]]);
    stage.play("ann: <presence xml:lang='fr' to='r@c/Anne'><status>ici</status></presence>").assert_is(expect![[r#"
        ann < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='participant' jid='ann@h/1' nick='Anne'/><status code='110'/></x></presence>
        bob < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='participant' nick='Anne'/></x></presence>
        owner < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='participant' jid='ann@h/1' nick='Anne'/></x></presence>
        bob < <presence from='r@c/Anne' xml:lang='fr'><status>ici</status><x #='user'><item affiliation='none' role='participant'/></x></presence>
        owner < <presence from='r@c/Anne' xml:lang='fr'><status>ici</status><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/></x></presence>
        ann < <presence from='r@c/Anne' xml:lang='fr'><status>ici</status><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/><status code='110'/></x></presence>
    "#]]);
    let script = "ann: <presence xml:lang='it' type='unavailable' to='r@c/Anne'><status>ciao</status></presence>";
    stage.play(script).assert_is(expect![[r#"
        ann < <presence from='r@c/Anne' type='unavailable' xml:lang='it'><status>ciao</status><x #='user'><item affiliation='none' role='none' jid='ann@h/1'/><status code='110'/></x></presence>
        bob < <presence from='r@c/Anne' type='unavailable' xml:lang='it'><status>ciao</status><x #='user'><item affiliation='none' role='none'/></x></presence>
        owner < <presence from='r@c/Anne' type='unavailable' xml:lang='it'><status>ciao</status><x #='user'><item affiliation='none' role='none' jid='ann@h/1'/></x></presence>
    "#]]);
}

#[test]
fn the_id_of_a_presence_comes_back_to_the_session_that_sent_it() {
    let mut stage = Stage::opened();
    stage.play(&join("ann/2", "Ann"));
    for (presence, answer) in [
        (format!("<presence id='p1' to='r@c/Ann'>{JOIN}</presence>"), "from='r@c/Ann' id='p1'"),
        ("<presence id='p1' to='r@c/Ann'><show>away</show></presence>".to_owned(), "from='r@c/Ann' id='p1'"),
        (format!("<presence id='p1' to='r@c/Ann'>{JOIN}</presence>"), "from='r@c/Ann' id='p1'"),
        ("<presence id='p1' to='r@c/Anna'/>".to_owned(), "from='r@c/Anna' id='p1'"),
        ("<presence id='p1' to='r@c/Ann'/>".to_owned(), "from='r@c/Ann' id='p1'"),
        (format!("<presence id='p1' to='r@c/Anna'>{JOIN}</presence>"), "from='r@c/Anna' id='p1'"),
        ("<presence id='p1' to='r@c/Ann'/>".to_owned(), "from='r@c/Ann' id='p1'"),
        ("<presence id='p1' type='unavailable' to='r@c/Ann'/>".to_owned(), "from='r@c/Ann' id='p1' type='unavailable'"),
    ] {
        let sent = stage.play(&format!("ann: {presence}"));
        let answers: Vec<&str> = sent.lines().filter(|line| line.contains("id='p1'")).collect();
        assert!(matches!(answers[..], [line] if line.starts_with(&format!("ann < <presence {answer}"))), "{presence}\n{sent}");
    }
}

#[test]
fn the_door_refuses_in_order() {
    let mut stage = Stage::opened();
    stage.play(&admin("owner", "<item affiliation='outcast' jid='bad@h'/><item affiliation='member' jid='mel@h' nick='Mel'/>"));
    stage.play(&format!("{}{}", join("bad", "Bad"), join("ann", "Mel"))).assert_is(expect![[r#"
        bad < <presence from='r@c/Bad' type='error'><x #='muc'/><error type='auth' code='403' by='r@c'><forbidden/><text>you are banned from this room</text></error></presence>
        ann < <presence from='r@c/Mel' type='error'><x #='muc'/><error type='cancel' code='409' by='r@c'><conflict/><text>this nickname is reserved by another user</text></error></presence>
    "#]]);
    stage.play(&join("ann", "Owner")).assert_is(expect![[r#"
        ann < <presence from='r@c/Owner' type='error'><x #='muc'/><error type='cancel' code='409' by='r@c'><conflict/><text>this nickname is in use by another occupant</text></error></presence>
    "#]]);
    stage.play(&format!("ann: <presence to='r@c'>{JOIN}</presence>")).assert_is(expect![[r#"
        ann < <presence from='r@c' type='error'><x #='muc'/><error type='modify' by='r@c'><jid-malformed/><text>a nickname is required to join: room@service/nick</text></error></presence>
    "#]]);
    stage.play("ann: <presence to='r@c/Ann'/>").assert_is(expect![[r#"
        ann < <presence from='r@c/Ann' type='error'><error type='cancel' by='c'><item-not-found/><text>to join, send a presence with the muc element</text></error></presence>
    "#]]);
    stage.play(&configure(&[("muc#roomconfig_roomsecret", "sesame"), ("muc#roomconfig_membersonly", "1")]));
    stage.play(&format!("{}{}", join("ann", "Ann"), join("mel", "Mel"))).assert_is(expect![[r#"
        ann < <presence from='r@c/Ann' type='error'><x #='muc'/><error type='auth' code='407' by='r@c'><registration-required/><text>this room is for members only</text></error></presence>
        mel < <presence from='r@c/Mel' type='error'><x #='muc'/><error type='auth' code='401' by='r@c'><not-authorized/><text>the password is missing or wrong</text></error></presence>
    "#]]);
    let script =
        "mel: <presence to='r@c/Mel'><x xmlns='http://jabber.org/protocol/muc'><password>sesame</password></x></presence>";
    stage.play(script).assert_is(expect![[r#"
        mel < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        owner < <presence from='r@c/Mel'><x #='user'><item affiliation='member' role='participant' jid='mel@h/1'/></x></presence>
        mel < <presence from='r@c/Mel'><x #='user'><item affiliation='member' role='participant' jid='mel@h/1'/><status code='110'/></x></presence>
        mel < <message from='r@c' type='groupchat'><subject/></message>
    "#]]);
}

#[test]
fn a_full_room_still_takes_admins() {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_maxusers", "1")]));
    stage.play(&admin("owner", "<item affiliation='admin' jid='ann@h'/>"));
    stage.play(&join("bob", "Bob")).assert_is(expect![[r#"
        bob < <presence from='r@c/Bob' type='error'><x #='muc'/><error type='wait' by='r@c'><service-unavailable/><text>the room is full (`muc#roomconfig_maxusers`); try again later</text></error></presence>
    "#]]);
    assert!(stage.play(&join("ann", "Ann")).contains("code='110'"));
    assert!(stage.play(&join("ann/2", "Ann")).contains("code='110'"), "a second session of an occupant takes no further place");
}

#[test]
fn several_sessions_share_a_nick() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    stage.play(&join("ann/2", "Ann")).assert_is(expect![[r#"
        ann/2 < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/><item affiliation='none' role='participant' jid='ann@h/2'/></x></presence>
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/><item affiliation='none' role='participant' jid='ann@h/2'/><status code='110'/></x></presence>
        ann/2 < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/><item affiliation='none' role='participant' jid='ann@h/2'/><status code='110'/></x></presence>
        ann/2 < <message from='r@c' type='groupchat'><subject/></message>
    "#]]);
    stage.play("ann/2: <presence to='r@c/Two'/>").assert_is(expect![[r#"
        ann/2 < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='participant' jid='ann@h/2' nick='Two'/><status code='110'/></x></presence>
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/><status code='110'/></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/></x></presence>
        ann/2 < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        ann < <presence from='r@c/Two'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        owner < <presence from='r@c/Two'><x #='user'><item affiliation='none' role='participant' jid='ann@h/2'/></x></presence>
        ann/2 < <presence from='r@c/Two'><x #='user'><item affiliation='none' role='participant' jid='ann@h/2'/><status code='110'/></x></presence>
    "#]]);
    stage.play("ann/2: <presence to='r@c/Ann'/>").assert_is(expect![[r#"
        ann/2 < <presence from='r@c/Two' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='participant' jid='ann@h/2' nick='Ann'/><status code='110'/></x></presence>
        ann < <presence from='r@c/Two' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='participant' nick='Ann'/></x></presence>
        owner < <presence from='r@c/Two' type='unavailable'><x #='user'><status code='303'/><item affiliation='none' role='participant' jid='ann@h/2' nick='Ann'/></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/><item affiliation='none' role='participant' jid='ann@h/2'/></x></presence>
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/><item affiliation='none' role='participant' jid='ann@h/2'/><status code='110'/></x></presence>
        ann/2 < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/><item affiliation='none' role='participant' jid='ann@h/2'/><status code='110'/></x></presence>
    "#]]);
    stage.play("ann: GONE").assert_is(expect![[r#"
        ann < <presence from='r@c/Ann' type='unavailable'><x #='user'><item affiliation='none' role='none' jid='ann@h/1'/><status code='110'/></x></presence>
        ann/2 < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/2'/><status code='110'/></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/2'/></x></presence>
    "#]]);
    stage.play("ann/2: GONE").assert_is(expect![[r#"
        ann/2 < <presence from='r@c/Ann' type='unavailable'><x #='user'><item affiliation='none' role='none' jid='ann@h/2'/><status code='110'/></x></presence>
        owner < <presence from='r@c/Ann' type='unavailable'><x #='user'><item affiliation='none' role='none' jid='ann@h/2'/></x></presence>
    "#]]);
}

#[test]
fn a_jid_that_is_bound_anew_is_another_session() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    stage.play("ann: BOUND ANEW");
    stage.play("ann: <message type='groupchat' to='r@c' id='1'><body>hi</body></message>").assert_is(expect![[r#"
        ann < <message from='r@c' id='1' type='error'><error type='cancel'><not-acceptable/><text>You are not currently connected to this chat</text></error></message>
    "#]]);
    assert!(stage.play(&join("ann", "Other")).contains("r@c/Ann' type='unavailable'"));
    assert_eq!(stage.room.occupant_count(), 2);
}

#[test]
fn a_session_that_was_replaced_takes_nothing_from_the_new_one() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    stage.play("ann: BOUND ANEW");
    stage.play(&join("ann", "Ann"));
    stage.play("ann: FORMER");
    assert_eq!(stage.play(&format!("{}ann: GONE", join("ann", "Ann"))), "");
    assert_eq!(stage.room.occupant_count(), 2);
}

#[test]
fn a_bounced_stanza_removes_the_session() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    let script = "ann: <message type='error' to='r@c/Owner'><error type='cancel'><item-not-found xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error></message>";
    stage.play(script).assert_is(expect![[r#"
        ann < <presence from='r@c/Ann' type='unavailable'><status>Kicked: item not found</status><x #='user'><status code='333'/><item affiliation='none' role='none' jid='ann@h/1'/><status code='110'/></x></presence>
        owner < <presence from='r@c/Ann' type='unavailable'><status>Kicked: item not found</status><x #='user'><status code='333'/><item affiliation='none' role='none' jid='ann@h/1'/></x></presence>
    "#]]);
    stage.play(&join("ann", "Ann"));
    let script = "ann: <message type='error' to='r@c'><error type='modify'><bad-request xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error></message>";
    assert_eq!(stage.play(script), "");
}

#[test]
fn an_outcast_is_no_member_either() {
    let mut stage = Stage::opened();
    stage.play(&admin("owner", "<item affiliation='outcast' jid='bad@h'/>"));
    assert!(stage.play(&join("bad", "Bad")).contains("<forbidden/>"));
    stage.play(&configure(&[("muc#roomconfig_membersonly", "1")]));
    assert!(stage.play(&join("bad", "Bad")).contains("<registration-required/>"), "membership is asked for first");
}

#[test]
fn everybody_is_warned_for_as_long_as_there_are_public_logs() {
    let mut stage = Stage::opened();
    let mut codes = |script: String| {
        let sent = stage.play(&script);
        ["104", "170", "171"].into_iter().filter(|code| sent.contains(&format!("code='{code}'"))).collect::<Vec<_>>().join(" ")
    };
    let logs = |address| configure(&[("muc#roomconfig_logs", address)]);
    assert_eq!(codes(logs("https://h/a")), "170");
    assert_eq!(codes(join("ann", "Ann")), "170");
    assert_eq!(codes(logs("https://h/b")), "104");
    assert_eq!(codes(configure(&[("muc#roomconfig_enablearchiving", "0")])), "104");
    assert_eq!(codes(logs("")), "171");
    assert_eq!(codes(join("bob", "Bob")), "");
}
