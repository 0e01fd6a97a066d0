//! Invitations through the room and answers to them (§7.8.2), also out of a one-to-one chat (§7.9).

use crate::stage::{Stage, Transcript, admin, configure, join};
use conclave_xmpp::BareJid;
use expect_test::expect;

fn invite(who: &str, invites: &str) -> String {
    format!("{who}: <message to='r@c' id='i'><x xmlns='http://jabber.org/protocol/muc#user'>{invites}</x></message>\n")
}

fn decline(who: &str, to: &str) -> String {
    invite(who, &format!("<decline to='{to}'><reason>too busy</reason></decline>"))
}

#[test]
fn an_invitation_goes_through_the_room_without_the_real_jid_of_the_inviter() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    stage.play(&invite("ann", "<invite to='gus@h'><reason/></invite>")).assert_is(expect![[r#"
        gus < <message from='r@c' id='i'><x #='user'><invite from='r@c/Ann'><reason/></invite></x><body>r@c/Ann invited you to the room r@c</body><x xmlns='jabber:x:conference' jid='r@c'/></message>
    "#]]);
    let script = invite("ann", "<invite to='gus@h/2'><reason>the roses &lt;3</reason></invite><invite to='hen@h'/>");
    stage.play(&script).assert_is(expect![[r#"
        gus/2 < <message from='r@c' id='i'><x #='user'><invite from='r@c/Ann'><reason>the roses &lt;3</reason></invite></x><body>r@c/Ann invited you to the room r@c (the roses &lt;3)</body><x xmlns='jabber:x:conference' jid='r@c' reason='the roses &lt;3'/></message>
        hen < <message from='r@c' id='i'><x #='user'><invite from='r@c/Ann'><reason/></invite></x><body>r@c/Ann invited you to the room r@c</body><x xmlns='jabber:x:conference' jid='r@c'/></message>
    "#]]);
    stage.play(&configure(&[("muc#roomconfig_whois", "anyone"), ("muc#roomconfig_roomsecret", "moon")]));
    stage.play(&invite("ann", "<invite to='gus@h'/>")).assert_is(expect![[r#"
        gus < <message from='r@c' id='i'><x #='user'><invite from='ann@h/1'><reason/></invite><password>moon</password></x><body>ann@h/1 invited you to the room r@c</body><x xmlns='jabber:x:conference' jid='r@c' password='moon'/></message>
    "#]]);
}

#[test]
fn an_invitation_continues_a_chat() {
    let mut stage = Stage::opened();
    let script = invite("owner", "<invite to='gus@h/2'><continue thread='t1'/></invite><invite to='hen@h'><continue/></invite>");
    stage.play(&script).assert_is(expect![[r#"
        gus/2 < <message from='r@c' id='i'><x #='user'><invite from='r@c/Owner'><reason/><continue thread='t1'/></invite></x><body>r@c/Owner invited you to the room r@c</body><x xmlns='jabber:x:conference' jid='r@c' continue='true' thread='t1'/></message>
        hen < <message from='r@c' id='i'><x #='user'><invite from='r@c/Owner'><reason/><continue/></invite></x><body>r@c/Owner invited you to the room r@c</body><x xmlns='jabber:x:conference' jid='r@c' continue='true'/></message>
    "#]]);
}

#[test]
fn into_a_room_for_members_only_an_invitation_brings_a_membership() {
    let mut stage = Stage::opened();
    let members_only = ("muc#roomconfig_membersonly", "1");
    stage.play(&configure(&[members_only]));
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='member'/><item jid='bad@h' affiliation='outcast'/>"));
    stage.play(&join("ann", "Ann"));
    stage.play(&invite("owner", "<invite to='gus@h/2'/><invite to='ann@h'/>")).assert_is(expect![[r#"
        owner < <message from='r@c'><x #='user'><item jid='gus@h' affiliation='member'/></x></message>
        gus/2 < <message from='r@c' id='i'><x #='user'><invite from='r@c/Owner'><reason/></invite></x><body>r@c/Owner invited you to the room r@c</body><x xmlns='jabber:x:conference' jid='r@c'/></message>
        ann < <message from='r@c' id='i'><x #='user'><invite from='r@c/Owner'><reason/></invite></x><body>r@c/Owner invited you to the room r@c</body><x xmlns='jabber:x:conference' jid='r@c'/></message>
    "#]]);
    let script =
        format!("{}{}", invite("ann", "<invite to='hen@h'/>"), invite("owner", "<invite to='ida@h'/><invite to='bad@h'/>"));
    stage.play(&script).assert_is(expect![[r#"
        ann < <message from='r@c' id='i' type='error'><error type='auth'><forbidden/><text>only admins and owners may invite others to this room</text></error></message>
        owner < <message from='r@c' id='i' type='error'><error type='cancel'><not-allowed/><text>this user is banned from the room; lift the ban first</text></error></message>
    "#]]);
    stage.play(&configure(&[("{http://prosody.im/protocol/muc}roomconfig_allowmemberinvites", "1")]));
    stage.play(&invite("ann", "<invite to='hen@h'/>")).assert_is(expect![[r#"
        owner < <message from='r@c'><x #='user'><item jid='hen@h' affiliation='member'/></x></message>
        hen < <message from='r@c' id='i'><x #='user'><invite from='r@c/Ann'><reason/></invite></x><body>r@c/Ann invited you to the room r@c</body><x xmlns='jabber:x:conference' jid='r@c'/></message>
    "#]]);
    stage.play(&join("hen", "Hen")).assert_is(expect![[r#"
        hen < <presence from='r@c/Ann'><x #='user'><item affiliation='member' role='participant'/></x></presence>
        hen < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        ann < <presence from='r@c/Hen'><x #='user'><item affiliation='member' role='participant'/></x></presence>
        owner < <presence from='r@c/Hen'><x #='user'><item affiliation='member' role='participant' jid='hen@h/1'/></x></presence>
        hen < <presence from='r@c/Hen'><x #='user'><item affiliation='member' role='participant' jid='hen@h/1'/><status code='110'/></x></presence>
        hen < <message from='r@c' type='groupchat'><subject/></message>
    "#]]);
}

#[test]
fn the_inviter_hears_that_nobody_was_reached() {
    let mut stage = Stage::opened();
    stage.play(&invite("owner", "<invite to='absent@h'/><invite to='gus@h'/>")).assert_is(expect![[r#"
        owner < <message from='r@c' id='i' type='error'><error type='wait'><recipient-unavailable/><text>the invitation did not reach absent@h: there is no such account, or it takes no message now</text></error></message>
        gus < <message from='r@c' id='i'><x #='user'><invite from='r@c/Owner'><reason/></invite></x><body>r@c/Owner invited you to the room r@c</body><x xmlns='jabber:x:conference' jid='r@c'/></message>
    "#]]);
}

#[test]
fn bad_invitations_are_refused_as_a_whole() {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_moderatedroom", "1")]));
    stage.play(&join("vic", "Vic"));
    let many = "<invite to='gus@h'/>".repeat(21);
    let long = format!("<invite to='gus@h'><reason>{}</reason></invite>", "a".repeat(1001));
    let bad = [
        "<invite/>",
        "<invite to='@h'/>",
        "<invite to='gus@elsewhere'/>",
        "<invite to='r2@c'/>",
        "<invite to='h'/>",
        &many,
        &long,
    ];
    let all: String = bad.into_iter().map(|bad| invite("owner", &format!("<invite to='hen@h'/>{bad}"))).collect();
    stage.play(&all).assert_is(expect![[r#"
        owner < <message from='r@c' id='i' type='error'><error type='modify'><bad-request/><text>an invitation must name the invitee in `to`</text></error></message>
        owner < <message from='r@c' id='i' type='error'><error type='modify'><jid-malformed/><text>"@h" is not a JID: nodepart empty despite the presence of a @</text></error></message>
        owner < <message from='r@c' id='i' type='error'><error type='cancel'><item-not-found/><text>"gus@elsewhere" is not an account on this server</text></error></message>
        owner < <message from='r@c' id='i' type='error'><error type='cancel'><item-not-found/><text>"r2@c" is not an account on this server</text></error></message>
        owner < <message from='r@c' id='i' type='error'><error type='cancel'><item-not-found/><text>"h" is not an account on this server</text></error></message>
        owner < <message from='r@c' id='i' type='error'><error type='modify'><not-acceptable/><text>a message may have at most 20 invitations</text></error></message>
        owner < <message from='r@c' id='i' type='error'><error type='modify'><not-acceptable/><text>a reason may have at most 1000 characters</text></error></message>
    "#]]);
    let script = format!("{}{}", invite("vic", "<invite to='gus@h'/>"), invite("eve", "<invite to='gus@h'/>"));
    stage.play(&script).assert_is(expect![[r#"
        vic < <message from='r@c' id='i' type='error'><error type='auth'><forbidden/><text>you need voice in this room to invite others</text></error></message>
        eve < <message from='r@c' id='i' type='error'><error type='cancel'><not-acceptable/><text>You are not currently connected to this chat</text></error></message>
    "#]]);
}

#[test]
fn who_declines_tells_the_inviter_through_the_room() {
    let mut stage = Stage::opened();
    stage.play(&(join("ann", "Ann") + &invite("ann", "<invite to='gus@h'/>")));
    stage.play(&decline("gus", "r@c/Ann")).assert_is(expect![[r#"
        ann < <message from='r@c' id='i'><x #='user'><decline from='gus@h'><reason>too busy</reason></decline></x></message>
    "#]]);
    assert_eq!(stage.play(&decline("hen", "ann@h")), "");
    assert_eq!(stage.play(&decline("gus", "r@c/Nobody")), "");
    stage.play(&configure(&[("muc#roomconfig_whois", "anyone")]));
    stage.play(&invite("gus", "<decline to='ann@h/1'/>")).assert_is(expect![[r#"
        ann < <message from='r@c' id='i'><x #='user'><decline from='gus@h'/></x></message>
    "#]]);
}

#[test]
fn bad_declines_are_refused() {
    let mut stage = Stage::opened();
    stage.play(&admin("owner", "<item jid='bad@h' affiliation='outcast'/>"));
    let script = format!("{}{}{}", decline("bad", "r@c/Owner"), decline("gus", "@"), invite("gus", "<decline/>"));
    stage.play(&script).assert_is(expect![[r#"
        bad < <message from='r@c' id='i' type='error'><error type='auth'><forbidden/><text>you are banned from this room</text></error></message>
        gus < <message from='r@c' id='i' type='error'><error type='modify'><jid-malformed/><text>"@" is not a JID: nodepart empty despite the presence of a @</text></error></message>
        gus < <message from='r@c' id='i' type='error'><error type='modify'><bad-request/><text>a decline must name the inviter in `to`</text></error></message>
    "#]]);
    stage.play(&configure(&[("muc#roomconfig_membersonly", "1")]));
    stage.play(&decline("gus", "r@c/Owner")).assert_is(expect![[r#"
        gus < <message from='r@c' id='i' type='error'><error type='auth'><registration-required/><text>this room is for members only</text></error></message>
    "#]]);
}

#[test]
fn a_room_says_what_it_takes() {
    let mut stage = Stage::opened();
    let script = "owner: <message to='r@c' id='m'><body>hello?</body></message>
         eve: <message to='r@c' id='m'><body>hello?</body></message>";
    stage.play(script).assert_is(expect![[r#"
        owner < <message from='r@c' id='m' type='error'><error type='cancel'><feature-not-implemented/><text>a message to the room must be of type groupchat, unless it is an invitation, a decline or a voice request</text></error></message>
        eve < <message from='r@c' id='m' type='error'><error type='cancel'><not-acceptable/><text>You are not currently connected to this chat</text></error></message>
    "#]]);
}

#[test]
fn only_invitations_of_admins_are_in_the_list_of_moderations() {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_membersonly", "1"), ("muc#roomconfig_allowinvites", "1")]));
    stage.play(&(invite("owner", "<invite to='ann@h'/>") + &join("ann", "Ann")));
    assert!(stage.play(&invite("ann", "<invite to='gus@h'/>")).contains("affiliation='member'"));
    assert_eq!(stage.room.state().unwrap().moderated.len(), 1);
}

#[test]
fn a_participant_cannot_tell_a_banned_person_from_an_absent_one() {
    let mut stage = Stage::opened();
    stage.play(&(admin("owner", "<item jid='bad@h' affiliation='outcast'/>") + &join("ann", "Ann")));
    // An invitation waits for an absent account, so the inviter hears nothing.
    assert_eq!(stage.play(&invite("ann", "<invite to='bad@h'/>")), "");
}

#[test]
fn a_decline_is_no_way_around_the_rule_for_private_messages() {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_allowpm", "participants"), ("muc#roomconfig_moderatedroom", "1")]));
    stage.play(&invite("owner", "<invite to='gus@h'/>"));
    assert!(stage.play(&decline("gus", "r@c/Owner")).contains("<decline from='gus@h'/>"));
    stage.play(&admin("owner", "<item jid='gus@h' affiliation='member'/>"));
    assert!(stage.play(&decline("gus", "r@c/Owner")).contains("too busy"));
    stage.play(&configure(&[("muc#roomconfig_allowpm", "anyone"), ("muc#roomconfig_roomsecret", "moon")]));
    stage.play(&configure(&[("muc#roomconfig_whois", "anyone"), ("muc#roomconfig_moderatedroom", "0")]));
    assert!(stage.play(&decline("eve", "owner@h")).contains("<decline from='eve@h'/>"));
    stage.play(&invite("owner", "<invite to='eve@h'/>"));
    assert!(stage.play(&decline("eve", "owner@h")).contains("too busy"), "an invitation brings the password");
}

const DAY_MS: u64 = 86_400_000;

/// Ann has invited Gus under the nick Ann.
fn invited() -> Stage {
    let mut stage = Stage::opened();
    stage.play(&(join("ann", "Ann") + &invite("ann", "<invite to='gus@h/2'/>")));
    stage
}

/// The sessions that get a decline.
fn told(stage: &mut Stage, who: &str, to: &str) -> Vec<String> {
    stage.play(&decline(who, to)).lines().map(|line| line.split_once(" < ").unwrap().0.to_owned()).collect()
}

fn remembered(stage: &Stage) -> usize {
    stage.room.state().unwrap().invitations.size()
}

#[test]
fn a_decline_follows_the_account_that_invited_and_not_its_nick() {
    let mut stage = invited();
    stage.play(&format!("ann: <presence to='r@c/Anna'/>\n{}", join("eve", "Ann")));
    assert_eq!(told(&mut stage, "gus", "r@c/Ann"), ["ann"]);
    assert_eq!(told(&mut stage, "gus", "ann@h/1"), ["ann"]);
    stage.play("ann: GONE");
    assert!(told(&mut stage, "gus", "r@c/Ann").is_empty());
    stage.play(&join("ann/2", "Annie"));
    assert_eq!(told(&mut stage, "gus", "r@c/Ann"), ["ann/2"]);
}

#[test]
fn a_nick_gets_no_decline_without_an_invitation() {
    let mut stage = invited();
    assert!(told(&mut stage, "hen", "r@c/Ann").is_empty());
    assert!(told(&mut stage, "gus", "r@c/Owner").is_empty());
    assert!(told(&mut stage, "gus", "r@c").is_empty());
}

#[test]
fn who_takes_the_nick_and_invites_the_same_person_does_not_get_the_reason() {
    let mut stage = invited();
    stage.play(&format!("ann: <presence to='r@c/Anna'/>\n{}{}", join("eve", "Ann"), invite("eve", "<invite to='gus@h'/>")));
    assert_eq!(told(&mut stage, "gus", "r@c/Ann"), ["eve", "ann"]);
    assert!(!stage.play(&decline("gus", "r@c/Ann")).contains("too busy"));
}

#[test]
fn an_invitation_is_remembered_for_a_week_after_its_last_repeat() {
    let mut stage = invited();
    stage.now = stage.now.plus(DAY_MS);
    stage.play(&invite("ann", "<invite to='gus@h'/><invite to='gus@h/3'/>"));
    assert_eq!(remembered(&stage), 1);
    stage.now = stage.now.plus(7 * DAY_MS - 1);
    assert_eq!(told(&mut stage, "gus", "r@c/Ann"), ["ann"]);
    stage.now = stage.now.plus(1);
    assert!(told(&mut stage, "gus", "r@c/Ann").is_empty());
    stage.play(&join("bob", "Bob"));
    assert_eq!(remembered(&stage), 0);
}

#[test]
fn an_inviter_who_fills_the_list_pushes_out_only_its_own_invitations() {
    let mut stage = invited();
    for number in 0..1044 {
        let nick = format!("Eve{}", number / 10);
        stage.play(&(join("eve", &nick) + &invite("eve", &format!("<invite to='guest{number}@h'/>"))));
    }
    stage.play(&invite("ann", "<invite to='hen@h'/>"));
    assert_eq!(remembered(&stage), 1000);
    assert_eq!([told(&mut stage, "gus", "r@c/Ann"), told(&mut stage, "hen", "r@c/Ann")], [["ann"], ["ann"]]);
    assert!(told(&mut stage, "guest45", "r@c/Eve4").is_empty());
    assert_eq!(told(&mut stage, "guest46", "r@c/Eve4"), ["eve"]);
}

#[test]
fn the_invitations_by_and_for_a_deleted_account_are_forgotten() {
    for deleted in ["ann@h", "gus@h"] {
        let mut stage = invited();
        stage.play(&invite("owner", "<invite to='hen@h'/>"));
        while let Some(change) = stage.room.forgetting(&BareJid::parse(deleted).unwrap()) {
            stage.happen(change);
        }
        stage.play(&join("ann", "Ann"));
        assert!(told(&mut stage, "gus", "r@c/Ann").is_empty());
        assert_eq!(told(&mut stage, "hen", "r@c/Owner"), ["owner"]);
    }
}
