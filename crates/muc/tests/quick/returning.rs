//! Sessions that have lost their connection. They stay, come back unnoticed, or leave once. Also persistent rooms, which stay
//! when they are empty.

use conclave_muc::Change;
use conclave_xmpp::Attachment;
use expect_test::expect;
use proptest::prelude::*;

use crate::stage::{JOIN, SERVICE, Stage, Transcript, admin, configure, join};

/// `owner` sees real JIDs, `bob` does not, and `ann` is detached.
fn with_detached_ann() -> Stage {
    let mut stage = Stage::opened();
    stage.play(&join("bob", "Bob"));
    stage.play(&join("ann", "Ann"));
    assert_eq!(stage.play("ann: DETACHED"), "");
    stage
}

#[test]
fn whoever_is_detached_is_still_there_for_everybody() {
    let mut stage = with_detached_ann();
    assert_eq!((stage.room.occupant_count(), stage.room.detached().count()), (3, 1));
    let script = "bob: <message to='r@c/Ann' type='chat' id='1'><body>psst</body></message>
         bob: <presence to='r@c/Ann' type='probe'/>
         bob: <iq to='r@c/Ann' type='get' id='2'><query xmlns='jabber:iq:version'/></iq>";
    stage.play(script).assert_is(expect![[r#"
        bob < <message from='r@c/Ann' id='1' type='error'><error type='wait'><recipient-unavailable/><text>the recipient is temporarily disconnected; try again in a moment</text></error></message>
        bob < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        bob < <iq from='r@c/Ann' id='2' type='error'><error type='wait'><recipient-unavailable/><text>the recipient is disconnected; try again later</text></error></iq>
    "#]]);
    stage.play(&join("eve", "Ann")).assert_is(expect![[r#"
        eve < <presence from='r@c/Ann' type='error'><x #='muc'/><error type='cancel' code='409' by='r@c'><conflict/><text>this nickname is in use by another occupant</text></error></presence>
    "#]]);
    stage.play(&join("eve", "Eve")).assert_is(expect![[r#"
        eve < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        eve < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        eve < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        ann < <presence from='r@c/Eve'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        bob < <presence from='r@c/Eve'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        owner < <presence from='r@c/Eve'><x #='user'><item affiliation='none' role='participant' jid='eve@h/1'/></x></presence>
        eve < <presence from='r@c/Eve'><x #='user'><item affiliation='none' role='participant' jid='eve@h/1'/><status code='110'/></x></presence>
        eve < <message from='r@c' type='groupchat'><subject/></message>
    "#]]);
    stage.play("bob: <message to='r@c' type='groupchat' id='3'><body>hi</body></message>").assert_is(expect![[r#"
        ann < <message from='r@c/Bob' id='3' type='groupchat'><body>hi</body><stanza-id xmlns='urn:xmpp:sid:0' id='0000000000000007442390f5a66849a2' by='r@c'/></message>
        bob < <message from='r@c/Bob' id='3' type='groupchat'><body>hi</body><stanza-id xmlns='urn:xmpp:sid:0' id='0000000000000007442390f5a66849a2' by='r@c'/></message>
        eve < <message from='r@c/Bob' id='3' type='groupchat'><body>hi</body><stanza-id xmlns='urn:xmpp:sid:0' id='0000000000000007442390f5a66849a2' by='r@c'/></message>
        owner < <message from='r@c/Bob' id='3' type='groupchat'><body>hi</body><stanza-id xmlns='urn:xmpp:sid:0' id='0000000000000007442390f5a66849a2' by='r@c'/></message>
    "#]]);
}

#[test]
fn the_same_client_that_enters_again_is_seen_by_itself_alone() {
    let mut stage = with_detached_ann();
    stage.play("bob: <message to='r@c' type='groupchat' id='1'><body>missed</body></message>");
    stage.play(&format!("ann: ELSEWHERE\n{}", join("ann", "Ann"))).assert_is(expect![[r#"
        ann < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='333'/><item affiliation='none' role='none' jid='ann@h/1'/><status code='110'/></x></presence>
        ann < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        ann < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/><status code='110'/></x></presence>
        ann < <message from='r@c/Bob' id='1' type='groupchat'><body>missed</body><stanza-id xmlns='urn:xmpp:sid:0' id='0000000000000006b964c57ba90878b7' by='r@c'/><delay xmlns='urn:xmpp:delay' from='r@c' stamp='2023-11-14T22:13:20.000Z'/></message>
        ann < <message from='r@c' type='groupchat'><subject/></message>
    "#]]);
    assert_eq!((stage.room.occupant_count(), stage.room.detached().count()), (3, 0));
    assert_eq!(stage.play("ann: FORMER\nann: EXPIRED\nann: GONE"), "");
}

/// The last requests of the former session were still under way when the full JID was bound again, and those of the new session
/// arrived first.
#[test]
fn a_former_session_that_comes_too_late_takes_nothing_from_the_newer_one() {
    let mut stage = Stage::opened();
    stage.play(&format!("ann: ELSEWHERE\n{}", join("ann", "Ann")));
    let former = stage.attachment("ann");
    stage.go_to("ann", Attachment(former.0 + 1));
    assert_eq!(stage.play(&format!("ann: FORMER\n{}\n{}\nann: GONE", join("ann", "Ann"), join("ann", "Other"))), "");
    assert_eq!((stage.room.occupant_count(), stage.room.detached().count()), (2, 0));
}

#[test]
fn what_a_client_says_of_itself_when_it_comes_back_is_shown() {
    let mut stage = with_detached_ann();
    let away = format!("ann: ELSEWHERE\nann: <presence to='r@c/Ann'>{JOIN}<show>away</show></presence>");
    stage.play(&away).assert_is(expect![[r#"
        ann < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='333'/><item affiliation='none' role='none' jid='ann@h/1'/><status code='110'/></x></presence>
        ann < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        ann < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        bob < <presence from='r@c/Ann'><show>away</show><x #='user'><item affiliation='none' role='participant'/></x></presence>
        owner < <presence from='r@c/Ann'><show>away</show><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/></x></presence>
        ann < <presence from='r@c/Ann'><show>away</show><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/><status code='110'/></x></presence>
        ann < <message from='r@c' type='groupchat'><subject/></message>
    "#]]);
}

#[test]
fn another_device_leaves_a_detached_seat_to_its_session() {
    let mut stage = with_detached_ann();

    let seen = stage.play(&format!("ann/phone: ELSEWHERE\n{}", join("ann/phone", "Ann")));
    assert!(!seen.contains("unavailable"), "{seen}");
    assert_eq!((stage.room.seats().count(), stage.room.detached().count()), (4, 1));

    stage.play("ann: REATTACHED");
    let seen = stage.play("bob: <message to='r@c' type='groupchat'><body>both</body></message>");
    assert!(seen.contains("ann < ") && seen.contains("ann/phone < "), "{seen}");
}

#[test]
fn a_session_replaces_only_the_detached_seat_of_its_own_full_jid() {
    let mut stage = Stage::opened();
    for who in ["ann/a", "ann/b"] {
        stage.play(&format!("{who}: ELSEWHERE\n{}{who}: DETACHED", join(who, "Ann")));
    }

    for who in ["ann/c", "ann/b"] {
        stage.play(&format!("{who}: ELSEWHERE\n{}", join(who, "Ann")));
    }

    let seats: Vec<String> = stage.room.seats().map(|(_, seat)| seat.session.jid.to_string()).collect();
    let detached: Vec<String> = stage.room.detached().map(|seat| seat.session.jid.to_string()).collect();
    assert_eq!(seats, ["ann@h/a", "ann@h/b", "ann@h/c", "owner@h/1"]);
    assert_eq!(detached, ["ann@h/a"]);
}

#[test]
fn the_door_holds_for_those_who_come_back_too_but_the_room_is_never_full() {
    let mut stage = with_detached_ann();
    stage.play(&configure(&[("muc#roomconfig_maxusers", "3")]));
    assert!(stage.play(&join("eve", "Eve")).contains("service-unavailable"));
    stage.play(&configure(&[("muc#roomconfig_roomsecret", "sesame")]));
    stage.play("ann: ELSEWHERE");
    assert!(stage.play(&join("ann", "Ann")).contains("not-authorized"));
    let password = "<x xmlns='http://jabber.org/protocol/muc'><password>sesame</password></x>";
    stage.play(&format!("ann: <presence to='r@c/Ann'>{password}</presence>"));
    assert_eq!((stage.room.occupant_count(), stage.room.detached().count()), (3, 0));
    let mut stage = with_detached_ann();
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='outcast'/>"));
    stage.play("ann: ELSEWHERE");
    assert!(stage.play(&join("ann", "Ann")).contains("forbidden"));
}

#[test]
fn the_role_is_kept_also_one_that_was_given_by_hand() {
    let mut stage = with_detached_ann();
    stage.play(&admin("owner", "<item nick='Ann' role='visitor'/>"));
    stage.play("ann: ELSEWHERE");
    let seen = stage.play(&join("ann", "Ann"));
    assert!(seen.contains("role='visitor' jid='ann@h/1'/><status code='110'/>"), "{seen}");
}

#[test]
fn a_session_that_moves_is_seen_by_nobody() {
    let mut stage = with_detached_ann();
    assert_eq!(stage.play("ann: REATTACHED"), "");
    assert_eq!(stage.room.detached().count(), 0);
    assert_eq!(stage.play("ann: EXPIRED"), "");
    let at = stage.attachment("ann");
    assert!(stage.room.attachments().contains(&at));
    // The end of its former attachment does not concern the session.
    stage.happen(Change::Detach { attachment: Attachment(at.0 - 1) });
    assert_eq!(stage.room.detached().count(), 0);
    // A later presence does not move the session back to its former attachment.
    stage.play("ann: <presence to='r@c/Ann'><show>away</show></presence>");
    assert!(stage.room.attachments().contains(&at));
    // A session that is not in the room cannot move.
    assert_eq!(stage.play("eve: REATTACHED"), "");
}

#[test]
fn a_grace_that_ends_is_one_departure() {
    let mut stage = with_detached_ann();
    stage.play("ann: EXPIRED").assert_is(expect![[r#"
        ann < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='333'/><item affiliation='none' role='none' jid='ann@h/1'/><status code='110'/></x></presence>
        bob < <presence from='r@c/Ann' type='unavailable'><x #='user'><item affiliation='none' role='none'/></x></presence>
        owner < <presence from='r@c/Ann' type='unavailable'><x #='user'><item affiliation='none' role='none' jid='ann@h/1'/></x></presence>
    "#]]);
    assert_eq!(stage.play("ann: EXPIRED"), "");
    assert_eq!(stage.room.occupant_count(), 2);
}

#[test]
fn a_grace_is_counted_from_when_the_connection_went() {
    let mut stage = with_detached_ann();
    let (session, since) = (stage.session("ann"), stage.index);
    // A second `Detach` of the same session changes nothing.
    stage.play("ann: DETACHED");
    assert_eq!(stage.room.detached().map(|detached| detached.since).collect::<Vec<_>>(), [since]);
    // The session comes back and is detached again. That is another grace, which the end of the first one does not end.
    stage.play("ann: REATTACHED\nann: DETACHED");
    stage.happen(Change::Expire { session, since });
    assert_eq!(stage.play(""), "");
    assert!(stage.play("ann: EXPIRED").contains("unavailable"));
}

#[test]
fn a_client_that_is_back_before_anybody_missed_it_is_not_news_either() {
    let mut stage = Stage::opened();
    stage.play(&(join("bob", "Bob") + &join("ann", "Ann")));
    stage.play("ann: ELSEWHERE");
    let seen = stage.play(&join("ann", "Ann"));
    assert!(seen.lines().all(|line| line.starts_with("ann < ")), "{seen}");
}

#[test]
fn a_grace_that_ends_for_one_of_two_sessions_leaves_the_other() {
    let mut stage = with_detached_ann();
    stage.play(&format!("ann: REATTACHED\nann/2: ELSEWHERE\n{}ann/2: DETACHED", join("ann/2", "Ann")));
    stage.play("ann/2: EXPIRED").assert_is(expect![[r#"
        ann/2 < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='333'/><item affiliation='none' role='none' jid='ann@h/2'/><status code='110'/></x></presence>
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/><status code='110'/></x></presence>
        bob < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/></x></presence>
    "#]]);
}

#[test]
fn whose_frames_are_lost_is_told_and_leaves_once() {
    let mut stage = Stage::opened();
    stage.play(&(join("bob", "Bob") + &join("ann", "Ann") + &join("ann/2", "Ann")));
    stage.play("ann: LOST").assert_is(expect![[r#"
        ann < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='333'/><item affiliation='none' role='none' jid='ann@h/1'/><item affiliation='none' role='none' jid='ann@h/2'/><status code='110'/></x></presence>
        ann/2 < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='333'/><item affiliation='none' role='none' jid='ann@h/1'/><item affiliation='none' role='none' jid='ann@h/2'/><status code='110'/></x></presence>
        bob < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='333'/><item affiliation='none' role='none'/></x></presence>
        owner < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='333'/><item affiliation='none' role='none' jid='ann@h/1'/><item affiliation='none' role='none' jid='ann@h/2'/></x></presence>
    "#]]);
    let mut stage = Stage::opened();
    stage.play(&(join("bob", "Bob") + &join("ann", "Ann") + "ann/2: ELSEWHERE\n" + &join("ann/2", "Ann")));
    stage.play("ann/2: LOST").assert_is(expect![[r#"
        ann/2 < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='333'/><item affiliation='none' role='none' jid='ann@h/2'/><status code='110'/></x></presence>
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/><status code='110'/></x></presence>
        bob < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/></x></presence>
    "#]]);
}

#[test]
fn a_temporary_room_lives_as_long_as_somebody_may_come_back() {
    let mut stage = Stage::opened();
    stage.play("owner: DETACHED");
    assert!(!stage.room.is_absent());
    stage.play("owner: EXPIRED");
    assert!(stage.room.is_absent());
    // Changes that come too late do not bring the room back.
    assert_eq!(stage.play("owner: EXPIRED\nowner: REATTACHED\nowner: DETACHED\nowner: LOST"), "");
    assert!(stage.room.is_absent());
}

#[test]
fn a_persistent_room_waits_for_the_next_who_enters() {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_persistentroom", "1"), ("muc#roomconfig_roomname", "Den")]));
    stage.play(&admin("owner", "<item jid='mel@h' affiliation='member' nick='Mel'/>"));
    stage.play("owner: <message to='r@c' type='groupchat' id='s'><subject>foxes</subject></message>");
    stage.play("owner: <message to='r@c' type='groupchat' id='m'><body>hi</body></message>\nowner: GONE");
    assert_eq!((stage.room.is_absent(), stage.room.occupant_count()), (false, 0));
    stage.play(&(join("ann", "Mel") + &join("ann", "Ann"))).assert_is(expect![[r#"
        ann < <presence from='r@c/Mel' type='error'><x #='muc'/><error type='cancel' code='409' by='r@c'><conflict/><text>this nickname is reserved by another user</text></error></presence>
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/><status code='110'/></x></presence>
        ann < <message from='r@c/Owner' id='m' type='groupchat'><body>hi</body><stanza-id xmlns='urn:xmpp:sid:0' id='0000000000000006b964b497835c6efb' by='r@c'/><delay xmlns='urn:xmpp:delay' from='r@c' stamp='2023-11-14T22:13:20.000Z'/></message>
        ann < <message from='r@c/Owner' id='s' type='groupchat'><subject>foxes</subject><stanza-id xmlns='urn:xmpp:sid:0' id='000000000000000513fa4cc42236e21a' by='r@c'/><delay xmlns='urn:xmpp:delay' from='r@c' stamp='2023-11-14T22:13:20.000Z'/></message>
    "#]]);
    stage.play(&join("owner", "Owner")).assert_is(expect![[r#"
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/></x></presence>
        ann < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        owner < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator' jid='owner@h/1'/><status code='110'/></x></presence>
        owner < <message from='r@c/Owner' id='m' type='groupchat'><body>hi</body><stanza-id xmlns='urn:xmpp:sid:0' id='0000000000000006b964b497835c6efb' by='r@c'/><delay xmlns='urn:xmpp:delay' from='r@c' stamp='2023-11-14T22:13:20.000Z'/></message>
        owner < <message from='r@c/Owner' id='s' type='groupchat'><subject>foxes</subject><stanza-id xmlns='urn:xmpp:sid:0' id='000000000000000513fa4cc42236e21a' by='r@c'/><delay xmlns='urn:xmpp:delay' from='r@c' stamp='2023-11-14T22:13:20.000Z'/></message>
    "#]]);
    // The room becomes temporary, and ends with its last occupant.
    stage.play(&configure(&[("muc#roomconfig_persistentroom", "0")]));
    stage.play("owner: GONE\nann: GONE");
    assert!(stage.room.is_absent());
}

#[test]
fn an_empty_room_ends_when_its_owner_makes_it_temporary() {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_persistentroom", "1")]));
    stage.play("owner: GONE");
    stage.play(&configure(&[("muc#roomconfig_persistentroom", "0")]));
    assert!(stage.room.is_absent());
}

const PEOPLE: [&str; 4] = ["ann", "ann/2", "bob", "eve"];

/// Counts the departures and the arrivals of `nick` that `who` is told of.
fn told(sent: &str, who: &str, nick: &str) -> (usize, usize) {
    let of = |line: &&str| line.starts_with(&format!("{who} < <presence from='r@c/{nick}'"));
    let (gone, there): (Vec<&str>, _) = sent.lines().filter(of).partition(|line| line.contains("type='unavailable'"));
    (gone.len(), there.len())
}

proptest! {
    /// A detached occupant leaves exactly once for everybody, or never if it comes back first.
    #[test]
    fn a_detached_occupant_leaves_once_or_never(
        before in prop::collection::vec((0..PEOPLE.len(), 0..3usize), 0..8),
        returns: bool,
    ) {
        let mut stage = Stage::opened();
        for (who, what) in before {
            let who = PEOPLE[who];
            let nick = &who[..3];
            stage.play(&match what {
                0 => join(who, nick),
                1 => format!("{who}: <presence to='r@c/{nick}'><status>{who}</status></presence>"),
                _ => format!("{who}: <presence to='r@c/{nick}' type='unavailable'/>"),
            });
        }
        stage.play(&format!("zoe: ELSEWHERE\n{}", join("zoe", "Zoe")));
        let witnesses: Vec<String> = stage.room.seats().map(|(_, seat)| seat.session.jid.to_string()).collect();
        let mut sent = stage.play("zoe: DETACHED");
        prop_assert_eq!(&sent, "");
        let since = stage.index;
        let former = stage.session("zoe");
        if returns {
            sent += &stage.play(&format!("zoe: ELSEWHERE\n{}", join("zoe", "Zoe")));
        }
        stage.happen(Change::Expire { session: former.clone(), since });
        stage.happen(Change::Expire { session: former, since });
        sent += &stage.play("");
        for witness in witnesses.iter().filter(|witness| !witness.starts_with("zoe")) {
            let name = witness.replace("@h/1", "").replace("@h", "");
            prop_assert_eq!(told(&sent, &name, "Zoe"), if returns { (0, 0) } else { (1, 0) }, "{} of\n{}", name, sent);
        }
    }
}

#[test]
fn only_the_service_can_tell_an_inviter_in_the_name_of_the_room_that_an_invitation_is_lost() {
    let error = "<error type='wait'><recipient-unavailable xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error>";
    let tell = |who: &str, nick: &str| format!("{who}: <message to='r@c/{nick}' id='1' type='error'>{error}</message>\n");
    let script = [tell(SERVICE, "Owner"), tell(SERVICE, "Nobody"), tell("eve", "Owner")].concat();
    Stage::opened().play(&script).assert_is(expect![[r#"
        owner < <message from='r@c' id='1' type='error'><error type='wait'><recipient-unavailable/></error></message>
    "#]]);
}
