use conclave_muc::Change;
use conclave_muc::consent::Verdict;

use super::{asked, assert_denied, has};
use crate::stage::{SERVICE, Stage, admin, configure, join};

const GUEST: &str = "guest-0123456789abcdef0123456789abcdef";

/// The owner's seat is from before the guard. Mem is a member.
fn guarded() -> Stage {
    let mut stage = Stage::opened();
    stage.play(&admin("owner", "<item jid='mem@h' affiliation='member'/><item jid='adm@h' affiliation='admin'/>"));
    stage.guard.joins = true;
    stage
}

fn yes(nick: Option<&str>, role: Option<&str>) -> Verdict {
    Verdict::allow(nick, role).expect("a valid answer")
}

fn nicks(stage: &Stage) -> Vec<&str> {
    stage.room.seats().map(|(nick, _)| nick.as_str()).collect()
}

/// Plays `script`, and returns the first self-presence.
fn own_presence(stage: &mut Stage, script: &str) -> String {
    let said = stage.play(script);
    said.lines().find(|line| line.contains("code='110'")).unwrap_or_else(|| panic!("{said}")).to_owned()
}

fn register(nick: &str) -> String {
    format!(
        "mem: <iq id='r' type='set' to='r@c'><query xmlns='jabber:iq:register'><x xmlns='jabber:x:data' type='submit'>\
         <field var='FORM_TYPE'><value>http://jabber.org/protocol/muc#register</value></field>\
         <field var='muc#register_roomnick'><value>{nick}</value></field></x></query></iq>"
    )
}

#[test]
fn nobody_enters_without_a_yes() {
    let people = [("ann", "none"), ("mem", "member"), ("adm", "admin"), ("admin", "none"), (GUEST, "none"), ("far@away", "none")];
    for (who, affiliation) in people {
        let mut stage = guarded();
        stage.play(&configure(&[("muc#roomconfig_guests", "participants")]));
        stage.verdict = Verdict::deny(Some("no <ticket>"));
        has(&stage.play(&join(who, "New")), "<forbidden/><text>no &lt;ticket&gt;</text>");
        assert_eq!(asked(&mut stage), [format!("{} as New, {affiliation}", stage.session(who).jid.to_bare())]);
        assert_eq!(nicks(&stage), ["Owner"]);

        stage.verdict = yes(None, None);
        has(&own_presence(&mut stage, &join(who, "New")), &format!("affiliation='{affiliation}'"));
    }
}

#[test]
fn a_join_that_the_room_refuses_is_no_question() {
    let mut stage = guarded();
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='outcast'/>"));
    has(&stage.play(&join("ann", "Ann")), "banned");
    assert!(stage.questions.is_empty());
}

#[test]
fn a_creation_needs_a_yes_without_a_role() {
    let mut stage = Stage::new();
    stage.guard.joins = true;
    stage.verdict = Verdict::deny(None);
    assert_denied(&stage.play(&join("ann", "Ann")), "ann");
    assert!(stage.room.is_absent());

    for role in ["visitor", "participant", "moderator"] {
        stage.verdict = yes(None, Some(role));
        has(&stage.play(&join("ann", "Ann")), "<not-allowed/>");
        assert!(stage.room.is_absent());
    }

    stage.verdict = yes(Some("Given"), None);
    has(&own_presence(&mut stage, &join("ann", "Ann")), "role='moderator'");
    assert_eq!(nicks(&stage), ["Given"]);
}

#[test]
fn a_service_admin_creates_a_room_despite_an_assigned_role() {
    let mut stage = Stage::new();
    stage.guard.joins = true;
    stage.verdict = yes(None, Some("visitor"));
    has(&own_presence(&mut stage, &join("admin", "Admin")), "role='moderator'");
}

#[test]
fn an_invite_token_replaces_no_yes_and_raises_no_role() {
    let mut stage = guarded();
    let issued = stage.play("owner: <iq id='t' type='set' to='r@c'><request xmlns='urn:xmpp:muc-token-invite:0'/></iq>");
    let token = issued.split("</token>").next().unwrap().rsplit('>').next().unwrap();
    let enter = |who: &str| join(who, "Ann").replace("/>", &format!("><password>{token}</password></x>"));

    stage.verdict = Verdict::deny(None);
    assert_denied(&stage.play(&enter("ann")), "ann");

    stage.verdict = yes(None, Some("visitor"));
    stage.play(&join("ann", "Ann"));
    has(&own_presence(&mut stage, &enter("ann/2")), "role='visitor'");

    stage.play("ann: GONE\nann/2: GONE");
    has(&own_presence(&mut stage, &enter("ann")), "affiliation='member'");
}

#[test]
fn a_conflict_counts_only_for_the_nick_of_the_verdict() {
    for taken in ["Owner", "Reserved"] {
        let mut stage = guarded();
        stage.play(&register("Reserved"));
        has(&stage.play(&join("ann", taken)), "<conflict/>");

        stage.verdict = yes(Some(taken), None);
        has(&stage.play(&join("ann", "Ann")), "<conflict/>");

        stage.verdict = yes(Some("Given"), None);
        has(&own_presence(&mut stage, &join("ann", taken)), "code='210'");
        assert_eq!(nicks(&stage), ["Given", "Owner"]);
    }
}

#[test]
fn the_backend_assigns_the_role_of_all_but_admins_and_the_muted() {
    let mute = admin("owner", "<item nick='Mut' role='visitor'><ends xmlns='urn:conclave:moderation:1' after='60'/></item>");
    for (who, assigned, role) in [
        ("ann", "visitor", "visitor"),
        ("ann", "moderator", "moderator"),
        ("mem", "visitor", "visitor"),
        ("adm", "visitor", "moderator"),
        ("mut", "participant", "visitor"),
        ("mut", "moderator", "visitor"),
    ] {
        let mut stage = guarded();
        stage.play(&(join("mut", "Mut") + &mute + "mut: GONE"));
        stage.verdict = yes(None, Some(assigned));
        has(&own_presence(&mut stage, &join(who, "New")), &format!("role='{role}'"));
    }
}

#[test]
fn the_end_of_a_mute_restores_the_assigned_voice_unless_a_moderator_has_changed_it() {
    let mute = admin("owner", "<item nick='Ann' role='visitor'><ends xmlns='urn:conclave:moderation:1' after='60'/></item>");
    let give = |role: &str| admin("owner", &format!("<item nick='Ann' role='{role}'/>"));
    for (moderated, first, change, second, has_voice) in [
        ("0", "visitor", String::new(), None, false),
        ("0", "visitor", give("participant"), None, true),
        ("0", "participant", String::new(), Some("visitor"), false),
        ("1", "participant", String::new(), None, true),
        ("1", "participant", give("visitor"), None, false),
        ("1", "visitor", String::new(), Some("participant"), true),
    ] {
        let mut stage = guarded();
        stage.play(&configure(&[("muc#roomconfig_moderatedroom", moderated)]));
        stage.verdict = yes(None, Some(first));
        stage.play(&(join("ann", "Ann") + &change + &mute));
        if second.is_some() {
            stage.verdict = yes(None, second);
            stage.play("ann: GONE");
            stage.play(&join("ann", "Ann"));
        }

        let end = stage.room.next_end().unwrap();
        stage.happen(stage.room.ended(end).unwrap());
        let said = stage.play("ann: <message to='r@c' type='groupchat'><body>hi</body></message>");
        assert_eq!(said.contains("owner < "), has_voice, "{moderated} {first} {change} {second:?}");
    }
}

/// A join from before feature level 20.
fn without_visitor_mark(change: &mut Change) {
    if let Change::Join(entered) = change {
        entered.is_assigned_visitor = false;
    }
}

#[test]
fn no_option_or_membership_gives_an_assigned_visitor_voice() {
    let set = |option: &str, values: [&str; 2]| values.map(|value| configure(&[(option, value)])).concat();
    let give = |kind: &str, values: [&str; 2]| {
        values.map(|value| admin("owner", &format!("<item nick='New' {kind}='{value}'/>"))).concat()
    };
    let moderation = set("muc#roomconfig_moderatedroom", ["1", "0"]);

    for (is_old, who, script) in [
        (true, "ann", moderation.clone()),
        (true, GUEST, set("muc#roomconfig_guests", ["visitors", "participants"])),
        (true, "ann", give("affiliation", ["member", "none"])),
        (false, "ann", give("affiliation", ["admin", "member"])),
        (false, "adm", give("affiliation", ["member", "none"])),
        (false, "ann", give("role", ["participant", "visitor"]) + &moderation),
    ] {
        let mut stage = guarded();
        if is_old {
            stage.as_logged = without_visitor_mark;
        }
        stage.play(&configure(&[("muc#roomconfig_guests", "participants")]));
        stage.verdict = yes(None, Some("visitor"));

        let said = stage.play(&(join(who, "New") + &script));
        assert!(!said.contains("<error"), "{said}");
        has(&stage.play(&format!("{who}: <message to='r@c' type='groupchat'><body>hi</body></message>")), "no voice");
    }
}

#[test]
fn the_end_of_a_mute_restores_no_voice_whose_source_has_ended() {
    let mute = admin("owner", "<item nick='New' role='visitor'><ends xmlns='urn:conclave:moderation:1' after='60'/></item>");
    for (who, moderated, loss) in [
        ("mem", "1", admin("owner", "<item jid='mem@h' affiliation='none'/>")),
        (GUEST, "0", configure(&[("muc#roomconfig_guests", "visitors")])),
    ] {
        let mut stage = guarded();
        stage.play(&configure(&[("muc#roomconfig_guests", "participants"), ("muc#roomconfig_moderatedroom", moderated)]));
        stage.play(&(join(who, "New") + &mute + &loss));

        stage.happen(stage.room.ended(stage.room.next_end().unwrap()).unwrap());
        has(&stage.play(&format!("{who}: <message to='r@c' type='groupchat'><body>hi</body></message>")), "no voice");
    }
}

#[test]
fn a_visitor_gets_no_voice_by_giving_up_its_membership() {
    let mut stage = guarded();
    stage.verdict = yes(None, Some("visitor"));
    stage.play(&join("mem", "Mem"));
    let removal = "mem: <iq id='r' type='set' to='r@c'><query xmlns='jabber:iq:register'><remove/></query></iq>";
    has(&own_presence(&mut stage, removal), "role='visitor'");
}

#[test]
fn an_account_with_a_seat_joins_unasked_with_its_nick_and_role() {
    for (before, who, seats) in [
        ("", "ann", 1),
        ("", "ann/2", 2),
        ("ann: BOUND ANEW", "ann", 1),
        ("ann: DETACHED\nann: ELSEWHERE", "ann", 1),
        ("ann: DETACHED", "ann/2", 2),
    ] {
        let mut stage = guarded();
        stage.verdict = yes(Some("Given"), Some("visitor"));
        stage.play(&(join("ann", "Ann") + before));

        let said = stage.play(&join(who, "Ann"));
        has(said.lines().find(|line| line.contains("code='210'")).unwrap(), "role='visitor'");
        assert_eq!(nicks(&stage), [vec!["Given"; seats], vec!["Owner"]].concat(), "{before}");
        assert_eq!(stage.questions.len(), 1, "{before}");
    }
}

#[test]
fn a_yes_ends_with_the_seat() {
    let kick = admin("owner", "<item nick='Ann' role='none'/>");
    for end in ["ann: <presence to='r@c/Ann' type='unavailable'/>", "ann: GONE", "ann: DETACHED\nann: EXPIRED", &kick] {
        let mut stage = guarded();
        stage.play(&join("ann", "Ann"));
        stage.verdict = Verdict::deny(None);
        stage.play(end);
        assert_denied(&stage.play(&join("ann", "Ann")), "ann");
    }
}

#[test]
fn a_new_nick_needs_a_yes_and_a_new_status_does_not() {
    let mut stage = guarded();
    stage.play(&join("ann", "Ann"));
    stage.verdict = Verdict::deny(None);
    has(&stage.play("owner: <presence to='r@c/Owner'><status>busy</status></presence>"), "busy");
    assert_denied(&stage.play("owner: <presence to='r@c/Rude'/>"), "owner");
    assert_eq!(asked(&mut stage), ["ann@h as Ann, none", "owner@h as Rude, owner"]);

    stage.verdict = yes(None, None);
    has(&stage.play("owner: <presence to='r@c/Ann'/>"), "<conflict/>");

    stage.verdict = yes(Some("Given"), None);
    stage.play("owner: <presence to='r@c/Ann'/>\nowner: <presence to='r@c/Rude'/>");
    assert_eq!(nicks(&stage), ["Ann", "Given"]);
}

#[test]
fn a_registered_nick_needs_a_yes() {
    let mut stage = guarded();
    has(&stage.play(&register("Owner")), "<conflict/>");

    stage.verdict = Verdict::deny(None);
    assert_denied(&stage.play(&register("Rude")), "mem");

    stage.verdict = yes(Some("Given"), None);
    stage.play(&register("Owner"));
    has(&stage.play("mem: <iq id='r' type='get' to='r@c'><query xmlns='jabber:iq:register'/></iq>"), "<username>Given<");
}

#[test]
fn only_occupants_and_the_service_read() {
    let mut stage = guarded();
    stage.play(&configure(&[("muc#roomconfig_publicroom", "1")]));
    stage.play(&admin("owner", "<item jid='own@h' affiliation='owner'/>"));
    stage.play("owner: <message to='r@c' type='groupchat'><subject>for buyers</subject></message>");

    for (who, reads) in [("owner", true), ("admin", true), (SERVICE, true), ("ann", false), ("mem", false), ("own", false)] {
        for (kind, namespace) in [("set", "urn:xmpp:mam:2"), ("get", "http://jabber.org/protocol/disco#info")] {
            let said = stage.play(&format!("{who}: <iq id='q' type='{kind}' to='r@c'><query xmlns='{namespace}'/></iq>"));
            assert_eq!(said.contains("for buyers"), reads, "{said}");
        }
    }
}

#[test]
fn an_outsider_sees_no_open_room_and_gives_no_reason() {
    let script = "eve: <iq id='q' type='get' to='r@c'><query xmlns='http://jabber.org/protocol/disco#info'/></iq>
        eve: <message to='r@c'><x xmlns='http://jabber.org/protocol/muc#user'><decline to='owner@h'><reason>psst</reason>\
        </decline></x></message>";
    let mut stage = guarded();
    stage.service.web_chat = "https://chat.example.org/{room}".to_owned();
    stage.play(&configure(&[("muc#roomconfig_publicroom", "1"), ("muc#roomconfig_persistentroom", "1")]));
    stage.play(&configure(&[("muc#roomconfig_whois", "anyone")]));

    for is_guarded in [false, true] {
        stage.guard.joins = is_guarded;
        let said = stage.play(script);
        assert_eq!(["psst", "webchat_url", "Messages per hour"].map(|part| said.contains(part)), [!is_guarded; 3], "{said}");
    }
}
