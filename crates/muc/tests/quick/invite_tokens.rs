//! Tokens by which people enter and become members (XEP-0488).

use crate::stage::{Stage, Transcript, admin, configure, join};
use expect_test::expect;

const NS: &str = "urn:xmpp:muc-token-invite:0";

fn ask(who: &str, kind: &str, element: &str) -> String {
    format!("{who}: <iq id='t' type='{kind}' to='r@c'>{}</iq>\n", element.replacen("/>", &format!(" xmlns='{NS}'/>"), 1))
}

/// A room for members only, with Ann as a member.
fn closed() -> Stage {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_membersonly", "1")]));
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='member'/>"));
    stage
}

fn issue(stage: &mut Stage, who: &str, limits: &str) -> String {
    // Each request has a time of its own here, because the stage gives all of them the same number.
    stage.now = stage.now.plus(1);
    let result = stage.play(&ask(who, "set", &format!("<request{limits}/>")));
    let token = result.split("</token>").next().unwrap();
    token[token.rfind('>').unwrap() + 1..].to_owned()
}

fn enter(who: &str, token: &str) -> String {
    let x = format!("<x xmlns='http://jabber.org/protocol/muc'><password>{token}</password></x>");
    format!("{who}: <presence to='r@c/{who}'>{x}</presence>\n")
}

fn revoke(who: &str, token: &str) -> String {
    format!("{who}: <iq id='t' type='set' to='r@c'><revoke xmlns='{NS}'>{token}</revoke></iq>\n")
}

/// Whether somebody enters by a token.
fn enters(stage: &mut Stage, who: &str, token: &str) -> bool {
    stage.play(&enter(who, token)).contains("code='110'")
}

#[test]
fn a_token_lets_people_in_and_makes_them_members() {
    let mut stage = closed();
    stage.play(&ask("owner", "set", "<request delay='60' counter='2'/>")).assert_is(expect![[r#"
        owner < <iq from='r@c' id='t' type='result'><token xmlns='urn:xmpp:muc-token-invite:0' delay='60' counter='2'>7f799e3cec3959bd996456337d1632ac</token></iq>
    "#]]);
    let token = issue(&mut stage, "owner", " counter='1'");
    stage.play(&enter("gus", &token)).assert_is(expect![[r#"
        owner < <message from='r@c'><x #='user'><item jid='gus@h' affiliation='member'/></x></message>
        gus < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        owner < <presence from='r@c/gus'><x #='user'><item affiliation='member' role='participant' jid='gus@h/1'/></x></presence>
        gus < <presence from='r@c/gus'><x #='user'><item affiliation='member' role='participant' jid='gus@h/1'/><status code='110'/></x></presence>
        gus < <message from='r@c' type='groupchat'><subject/></message>
    "#]]);
    assert!(!enters(&mut stage, "hen", &token), "it was for one person");
    stage.play("gus: GONE");
    stage.play(&join("gus", "gus")).assert_is(expect![[r#"
        gus < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        owner < <presence from='r@c/gus'><x #='user'><item affiliation='member' role='participant' jid='gus@h/1'/></x></presence>
        gus < <presence from='r@c/gus'><x #='user'><item affiliation='member' role='participant' jid='gus@h/1'/><status code='110'/></x></presence>
        gus < <message from='r@c' type='groupchat'><subject/></message>
    "#]]);
}

#[test]
fn a_token_ends_with_its_time_and_with_its_creator_s_right() {
    let mut stage = closed();
    let short = issue(&mut stage, "owner", " delay='60'");
    stage.now = stage.now.plus(59_000);
    assert!(enters(&mut stage, "gus", &short));
    stage.now = stage.now.plus(1_000);
    assert!(!enters(&mut stage, "hen", &short));
    stage.play(&admin("owner", "<item jid='adi@h' affiliation='admin'/>"));
    let token = issue(&mut stage, "adi", "");
    stage.play(&admin("owner", "<item jid='adi@h' affiliation='member'/>"));
    assert!(!enters(&mut stage, "hen", &token));
    stage.play(&configure(&[("muc#roomconfig_allowinvites", "1")]));
    assert!(enters(&mut stage, "hen", &token));
}

#[test]
fn members_issue_tokens_if_they_may_invite() {
    let mut stage = closed();
    stage.play(&format!("{}{}", ask("ann", "set", "<request/>"), ask("eve", "get", "<tokens/>"))).assert_is(expect![[r#"
        ann < <iq from='r@c' id='t' type='error'><error type='auth'><forbidden/><text>you may not add members to this room, so you may not issue tokens</text></error></iq>
        eve < <iq from='r@c' id='t' type='error'><error type='auth'><forbidden/><text>you may not add members to this room, so you may not issue tokens</text></error></iq>
    "#]]);
    stage.play(&configure(&[("muc#roomconfig_allowinvites", "1")]));
    let (own, other) = (issue(&mut stage, "ann", ""), issue(&mut stage, "owner", " counter='3'"));
    stage.play(&format!("{}{}", ask("ann", "get", "<tokens/>"), ask("owner", "get", "<tokens/>"))).assert_is(expect![[r#"
        ann < <iq from='r@c' id='t' type='result'><tokens xmlns='urn:xmpp:muc-token-invite:0'><token delay='604799'>e08883e83d7e73e37a1620a718952f03</token></tokens></iq>
        owner < <iq from='r@c' id='t' type='result'><tokens xmlns='urn:xmpp:muc-token-invite:0'><token delay='604799'>e08883e83d7e73e37a1620a718952f03</token><token delay='604800' counter='3'>ba86af74bd6357423af92496dfd34535</token></tokens></iq>
    "#]]);
    stage.play(&format!("{}{}", revoke("ann", &other), revoke("ann", &own))).assert_is(expect![[r#"
        ann < <iq from='r@c' id='t' type='error'><error type='cancel'><item-not-found/><text>the token does not exist, or you may not revoke it</text></error></iq>
        ann < <iq from='r@c' id='t' type='result'/>
    "#]]);
    assert!(!enters(&mut stage, "gus", &own) && enters(&mut stage, "gus", &other));
}

#[test]
fn bad_requests_are_refused() {
    let mut stage = closed();
    let bad = ["<request delay='0'/>", "<request counter='many'/>", "<revoke/>", "<other/>"];
    let all: String = bad.into_iter().map(|bad| ask("owner", "set", bad)).collect();
    stage.play(&all).assert_is(expect![[r#"
        owner < <iq from='r@c' id='t' type='error'><error type='modify'><bad-request/><text>delay must be a positive integer</text></error></iq>
        owner < <iq from='r@c' id='t' type='error'><error type='modify'><bad-request/><text>counter must be a positive integer</text></error></iq>
        owner < <iq from='r@c' id='t' type='error'><error type='cancel'><item-not-found/><text>the token does not exist, or you may not revoke it</text></error></iq>
        owner < <iq from='r@c' id='t' type='error'><error type='cancel'><service-unavailable/><text>the room does not support this request</text></error></iq>
    "#]]);
    (0..50).for_each(|_| drop(issue(&mut stage, "owner", "")));
    stage.play(&ask("owner", "set", "<request/>")).assert_is(expect![[r#"
        owner < <iq from='r@c' id='t' type='error'><error type='wait'><resource-constraint/><text>this room already has the maximum of 50 tokens; revoke one first</text></error></iq>
    "#]]);
}

#[test]
fn a_token_does_not_stand_for_the_password() {
    let mut stage = Stage::opened();
    let token = issue(&mut stage, "owner", "");
    stage.play(&configure(&[("muc#roomconfig_roomsecret", "moon")]));
    assert!(stage.play(&enter("gus", &token)).contains("<not-authorized/>"));
    assert!(stage.play(&ask("owner", "set", "<request/>")).contains("<not-allowed/>"));
}

#[test]
fn tokens_leave_the_last_places_to_admins() {
    let mut stage = closed();
    let token = issue(&mut stage, "owner", "");
    let items: Vec<String> = (2..19_799).map(|number| format!("<item jid='m{number}@h' affiliation='member'/>")).collect();
    for set in items.chunks(200) {
        stage.play(&admin("owner", &set.concat()));
    }
    assert!(enters(&mut stage, "gus", &token) && !enters(&mut stage, "hen", &token));
}

fn affiliate(stage: &mut Stage, jid: &str, affiliation: &str) {
    let answer = stage.play(&admin("owner", &format!("<item jid='{jid}' affiliation='{affiliation}'/>")));
    assert!(answer.contains("type='result'"), "{answer}");
}

#[test]
fn a_removed_member_returns_only_by_a_newer_token() {
    for steps in [
        &[("gus@h", "member"), ("gus@h", "none")][..],
        &[("gus@h", "admin"), ("gus@h", "none")],
        &[("gus@h", "outcast"), ("gus@h", "none")],
        &[("h", "member"), ("h", "none")],
    ] {
        let mut stage = closed();
        let [older, revoked] = [(); 2].map(|()| issue(&mut stage, "owner", ""));
        steps.iter().for_each(|(jid, affiliation)| affiliate(&mut stage, jid, affiliation));
        stage.play(&revoke("owner", &revoked));
        let newer = issue(&mut stage, "owner", "");

        assert!(!enters(&mut stage, "gus", &older), "{steps:?}");
        assert_eq!(enters(&mut stage, "hen", &older), steps[0].0 != "h", "{steps:?}");
        assert!(enters(&mut stage, "gus", &newer), "{steps:?}");
    }
}

#[test]
fn a_room_that_cannot_note_another_removal_revokes_its_tokens() {
    let mut stage = closed();
    let token = issue(&mut stage, "owner", "");
    for number in 0..1000 {
        affiliate(&mut stage, &format!("spammer{number}@h"), "outcast");
    }
    assert!(enters(&mut stage, "gus", &token));

    affiliate(&mut stage, "gus@h", "none");
    assert!(!enters(&mut stage, "gus", &token) && !enters(&mut stage, "hen", &token));
}
