//! Roles, affiliations and reserved nicks (§7.10, §8, §9).

use crate::stage::{Stage, Transcript, admin, configure, join, list};
use expect_test::expect;

#[test]
fn roles_are_given_and_taken() {
    let mut stage = Stage::opened();
    stage.play(&format!("{}{}", join("ann", "Ann"), join("bob", "Bob")));
    stage.play(&admin("owner", "<item nick='Ann' role='visitor'><reason>hush</reason></item>")).assert_is(expect![[r#"
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='visitor' jid='ann@h/1'><actor nick='Owner'/><reason>hush</reason></item><status code='110'/></x></presence>
        bob < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='visitor'><actor nick='Owner'/><reason>hush</reason></item></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='visitor' jid='ann@h/1'><actor nick='Owner' jid='owner@h/1'/><reason>hush</reason></item></x></presence>
        owner < <iq from='r@c' id='a' type='result'/>
    "#]]);
    stage.play("ann: <message type='groupchat' to='r@c' id='1'><body>hi</body></message>").assert_is(expect![[r#"
        ann < <message from='r@c' id='1' type='error'><error type='auth'><forbidden/><text>you have no voice in this room; a moderator can give it to you</text></error></message>
    "#]]);
    stage.play(&admin("owner", "<item nick='Ann' role='moderator'/>")).assert_is(expect![[r#"
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='moderator' jid='ann@h/1'><actor nick='Owner'/></item><status code='110'/></x></presence>
        bob < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='moderator'><actor nick='Owner'/></item></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='moderator' jid='ann@h/1'><actor nick='Owner' jid='owner@h/1'/></item></x></presence>
        ann < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/></x></presence>
        ann < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator' jid='owner@h/1'/></x></presence>
        owner < <iq from='r@c' id='a' type='result'/>
    "#]]);
    stage.play(&admin("ann", "<item nick='Owner' role='none'/>")).assert_is(expect![[r#"
        ann < <iq from='r@c' id='a' type='error'><query #='admin'><item nick='Owner' role='none'/></query><error type='cancel'><not-allowed/><text>you cannot moderate an occupant with a higher affiliation</text></error></iq>
    "#]]);
    stage.play(&admin("ann", "<item nick='Bob' role='none'><reason>out</reason></item>")).assert_is(expect![[r#"
        bob < <presence from='r@c/Bob' type='unavailable'><x #='user'><status code='307'/><item affiliation='none' role='none' jid='bob@h/1'><actor nick='Ann'/><reason>out</reason></item><status code='110'/></x></presence>
        ann < <presence from='r@c/Bob' type='unavailable'><x #='user'><status code='307'/><item affiliation='none' role='none' jid='bob@h/1'><actor nick='Ann' jid='ann@h/1'/><reason>out</reason></item></x></presence>
        owner < <presence from='r@c/Bob' type='unavailable'><x #='user'><status code='307'/><item affiliation='none' role='none' jid='bob@h/1'><actor nick='Ann' jid='ann@h/1'/><reason>out</reason></item></x></presence>
        ann < <iq from='r@c' id='a' type='result'/>
    "#]]);
    stage.play(&list("ann", "<item role='moderator'/>")).assert_is(expect![[r#"
        ann < <iq from='r@c' id='l' type='result'><query #='admin'><item affiliation='none' jid='ann@h/1' nick='Ann' role='moderator'/><item affiliation='owner' jid='owner@h/1' nick='Owner' role='moderator'/></query></iq>
    "#]]);
    stage.play(&admin("bob", "<item nick='Ann' role='none'/>")).assert_is(expect![[r#"
        bob < <iq from='r@c' id='a' type='error'><query #='admin'><item nick='Ann' role='none'/></query><error type='auth'><forbidden/><text>only moderators may change roles</text></error></iq>
    "#]]);
}

#[test]
fn bans_hold_for_accounts_and_domains() {
    let mut stage = Stage::opened();
    stage.play(&format!("{}{}", join("ann", "Ann"), join("bob", "Bob")));
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='outcast'><reason>noise</reason></item>")).assert_is(expect![[r#"
        ann < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='301'/><item affiliation='outcast' role='none' jid='ann@h/1'><actor nick='Owner'/><reason>noise</reason></item><status code='110'/></x></presence>
        bob < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='301'/><item affiliation='outcast' role='none'><actor nick='Owner'/><reason>noise</reason></item></x></presence>
        owner < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='301'/><item affiliation='outcast' role='none' jid='ann@h/1'><actor nick='Owner' jid='owner@h/1'/><reason>noise</reason></item></x></presence>
        owner < <iq from='r@c' id='a' type='result'/>
    "#]]);
    stage.play(&admin("owner", "<item jid='eve@h' affiliation='outcast'/>")).assert_is(expect![[r#"
        owner < <message from='r@c'><x #='user'><status code='301'/><item jid='eve@h' affiliation='outcast'/></x></message>
        owner < <iq from='r@c' id='a' type='result'/>
    "#]]);
    stage.play(&list("owner", "<item affiliation='outcast'/>")).assert_is(expect![[r#"
        owner < <iq from='r@c' id='l' type='result'><query #='admin'><item affiliation='outcast' jid='ann@h'><reason>noise</reason></item><item affiliation='outcast' jid='eve@h'/></query></iq>
    "#]]);
    stage.play(&admin("owner", "<item jid='h' affiliation='outcast'/>")).assert_is(expect![[r#"
        bob < <presence from='r@c/Bob' type='unavailable'><x #='user'><status code='301'/><item affiliation='outcast' role='none' jid='bob@h/1'><actor nick='Owner'/></item><status code='110'/></x></presence>
        owner < <presence from='r@c/Bob' type='unavailable'><x #='user'><status code='301'/><item affiliation='outcast' role='none' jid='bob@h/1'><actor nick='Owner' jid='owner@h/1'/></item></x></presence>
        owner < <iq from='r@c' id='a' type='result'/>
    "#]]);
    assert_eq!(stage.room.occupant_count(), 1, "the owner has an affiliation of its own");
    stage.play(&admin("owner", "<item jid='owner@h' affiliation='outcast'/>")).assert_is(expect![[r#"
        owner < <iq from='r@c' id='a' type='error'><query #='admin'><item jid='owner@h' affiliation='outcast'/></query><error type='cancel'><conflict/><text>you cannot ban yourself</text></error></iq>
    "#]]);
    stage.play(&list("ann", "<item affiliation='outcast'/>")).assert_is(expect![[r#"
        ann < <iq from='r@c' id='l' type='error'><error type='auth'><forbidden/><text>you are not allowed to read this list</text></error></iq>
    "#]]);
}

#[test]
fn a_set_is_applied_whole_or_not_at_all() {
    let mut stage = Stage::opened();
    let items = "<item jid='ann@h' affiliation='owner'/><item jid='owner@h' affiliation='none'/>";
    let script = admin("owner", "<item jid='ann@h' affiliation='member'/><item jid='owner@h' affiliation='none'/>");
    stage.play(&script).assert_is(expect![[r#"
        owner < <iq from='r@c' id='a' type='error'><error type='cancel'><conflict/><text>a room must keep an owner</text></error></iq>
    "#]]);
    stage.play(&list("owner", "<item affiliation='member'/>")).assert_is(expect![[r#"
        owner < <iq from='r@c' id='l' type='result'><query #='admin'/></iq>
    "#]]);
    stage.play(&admin("owner", items)).assert_is(expect![[r#"
        owner < <message from='r@c'><x #='user'><item jid='ann@h' affiliation='owner'/></x></message>
        owner < <presence from='r@c/Owner'><x #='user'><item affiliation='none' role='participant' jid='owner@h/1'><actor nick='Owner'/></item><status code='110'/></x></presence>
        owner < <iq from='r@c' id='a' type='result'/>
    "#]]);
}

#[test]
fn one_set_cannot_reserve_a_nick_twice() {
    let mut stage = Stage::opened();
    let twice = "<item jid='ann@h' affiliation='member' nick='Star'/><item jid='bob@h' affiliation='member' nick='Star'/>";
    assert!(stage.play(&admin("owner", twice)).contains("<conflict/>"));
    let moved = "<item jid='ann@h' affiliation='member' nick='Star'/><item jid='ann@h' affiliation='member' nick=''/><item jid='bob@h' affiliation='member' nick='Star'/>";
    assert!(
        stage.play(&admin("owner", moved)).contains("type='result'"),
        "each item is judged in the room as the ones before leave it"
    );
    assert!(stage.play(&join("ann", "Star")).contains("<conflict/>"));
    assert!(stage.play(&join("bob", "Star")).contains("code='110'"));
}

#[test]
fn registering_reserves_a_nick() {
    let mut stage = Stage::opened();
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='member'/>"));
    stage.play(&join("ann", "Ann"));
    let register = |who: &str, nick: &str| {
        format!(
            "{who}: <iq id='r' type='set' to='r@c'><query xmlns='jabber:iq:register'><x xmlns='jabber:x:data' type='submit'>\
             <field var='FORM_TYPE'><value>http://jabber.org/protocol/muc#register</value></field>\
             <field var='muc#register_roomnick'><value>{nick}</value></field></x></query></iq>"
        )
    };
    stage.play(&register("bob", "Bob")).assert_is(expect![[r#"
        bob < <iq from='r@c' id='r' type='error'><error type='auth'><registration-required/><text>only affiliated users may register here</text></error></iq>
    "#]]);
    stage.play(&register("ann", "Owner")).assert_is(expect![[r#"
        ann < <iq from='r@c' id='r' type='error'><error type='cancel'><conflict/><text>this nickname belongs to another user</text></error></iq>
    "#]]);
    stage.play(&register("ann", "Ann")).assert_is(expect![[r#"
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='member' role='participant' jid='ann@h/1'/><status code='110'/></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='member' role='participant' jid='ann@h/1'/></x></presence>
        ann < <iq from='r@c' id='r' type='result'/>
    "#]]);
    stage.play(&register("ann", "Ann")).assert_is(expect![[r#"
        ann < <iq from='r@c' id='r' type='result'/>
    "#]]);
    stage.play("ann: <iq id='g' type='get' to='r@c'><query xmlns='jabber:iq:register'/></iq>").assert_is(expect![[r#"
        ann < <iq from='r@c' id='g' type='result'><query xmlns='jabber:iq:register'><registered/><username>Ann</username></query></iq>
    "#]]);
    let script = "ann: <iq id='u' type='set' to='r@c'><query xmlns='jabber:iq:register'><remove/></query></iq>";
    stage.play(script).assert_is(expect![[r#"
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/><status code='110'/></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/></x></presence>
        ann < <iq from='r@c' id='u' type='result'/>
    "#]]);
}

#[test]
fn members_only_removes_strangers_and_lost_members() {
    let mut stage = Stage::opened();
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='member'/>"));
    stage.play(&format!("{}{}", join("ann", "Ann"), join("bob", "Bob")));
    stage.play(&configure(&[("muc#roomconfig_membersonly", "1")])).assert_is(expect![[r#"
        bob < <presence from='r@c/Bob' type='unavailable'><x #='user'><status code='322'/><item affiliation='none' role='none' jid='bob@h/1'/><status code='110'/></x></presence>
        ann < <presence from='r@c/Bob' type='unavailable'><x #='user'><status code='322'/><item affiliation='none' role='none'/></x></presence>
        owner < <presence from='r@c/Bob' type='unavailable'><x #='user'><status code='322'/><item affiliation='none' role='none' jid='bob@h/1'/></x></presence>
        owner < <iq from='r@c' id='c' type='result'/>
        ann < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        owner < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
    "#]]);
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='none'/>")).assert_is(expect![[r#"
        ann < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='321'/><item affiliation='none' role='none' jid='ann@h/1'><actor nick='Owner'/></item><status code='110'/></x></presence>
        owner < <presence from='r@c/Ann' type='unavailable'><x #='user'><status code='321'/><item affiliation='none' role='none' jid='ann@h/1'><actor nick='Owner' jid='owner@h/1'/></item></x></presence>
        owner < <iq from='r@c' id='a' type='result'/>
    "#]]);
    let script = admin("owner", "<item jid='ann@h' affiliation='member'/><item jid='ann@h' affiliation='none'/>");
    stage.play(&script).assert_is(expect![[r#"
        owner < <message from='r@c'><x #='user'><item jid='ann@h' affiliation='member'/></x></message>
        owner < <message from='r@c'><x #='user'><status code='321'/><item jid='ann@h' affiliation='none'/></x></message>
        owner < <iq from='r@c' id='a' type='result'/>
    "#]]);
}

#[test]
fn setting_what_already_holds_alters_nothing() {
    let mut stage = Stage::opened();
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='member'><reason>kind</reason></item>"));
    stage.play(&join("ann", "Ann"));
    stage.play(&admin("owner", "<item nick='Ann' role='visitor'/>"));
    assert!(
        stage.play(&admin("owner", "<item jid='ann@h' affiliation='member'/>")).contains("role='visitor'"),
        "she is still mute"
    );
    assert!(stage.play(&list("owner", "<item affiliation='member'/>")).contains("<reason>kind</reason>"));
}

/// §10.3-10.8: affiliations belong to bare JIDs, also when a request names a full one.
#[test]
fn a_full_jid_stands_for_its_bare_one() {
    let mut stage = Stage::opened();
    for affiliation in ["owner", "admin", "member", "outcast", "none"] {
        let sent = stage.play(&admin("owner", &format!("<item jid='mel@h/phone' affiliation='{affiliation}'/>")));
        assert!(sent.contains("type='result'"), "{affiliation}: {sent}");
        let mut is_listed = |affiliation: &str| {
            let item = format!("<item affiliation='{affiliation}' jid='mel@h/phone'/>");
            stage.play(&list("owner", &item)).contains("jid='mel@h'")
        };
        let listed: Vec<&str> = ["owner", "admin", "member", "outcast"].into_iter().filter(|name| is_listed(name)).collect();
        assert_eq!(listed, [affiliation].into_iter().filter(|name| *name != "none").collect::<Vec<_>>());
    }
}

/// §9.1 and §10.3-10.8: each thing that an admin may not do, and the error condition for it.
#[test]
fn admins_are_refused_by_the_condition_of_the_use_case() {
    let mut stage = Stage::opened();
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='admin'/><item jid='bob@h' affiliation='admin'/>"));
    for (item, condition) in [
        ("jid='mel@h' affiliation='admin'", "forbidden"),
        ("jid='mel@h' affiliation='owner'", "forbidden"),
        ("jid='ann@h' affiliation='owner'", "forbidden"),
        ("jid='bob@h' affiliation='member'", "forbidden"),
        ("jid='owner@h' affiliation='none'", "forbidden"),
        ("jid='owner@h' affiliation='outcast'", "not-allowed"),
        ("jid='bob@h' affiliation='outcast'", "not-allowed"),
        ("jid='ann@h' affiliation='outcast'", "conflict"),
        ("jid='ann@h/phone' affiliation='outcast'", "conflict"),
    ] {
        let sent = stage.play(&admin("ann", &format!("<item {item}/>")));
        assert!(sent.contains(&format!("<{condition}/>")), "{item}: {sent}");
    }
}

/// §9.8: a request may grant a role that the occupant already has, even if the occupant ranks higher than the sender.
#[test]
fn a_role_may_be_granted_again() {
    let mut stage = Stage::opened();
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='admin'/>"));
    stage.play(&format!("{}{}{}", join("ann", "Ann"), join("bob", "Bob"), join("cat", "Cat")));
    stage.play(&admin("owner", "<item nick='Bob' role='moderator'/>"));
    for (who, nick, role) in
        [("ann", "Owner", "moderator"), ("ann", "Bob", "moderator"), ("bob", "Ann", "moderator"), ("bob", "Cat", "participant")]
    {
        let sent = stage.play(&admin(who, &format!("<item nick='{nick}' role='{role}'/>")));
        assert!(sent.contains("type='result'"), "{who} {nick}: {sent}");
    }
    // §9: Bob is a moderator, but not an admin.
    assert!(stage.play(&admin("bob", "<item nick='Cat' role='moderator'/>")).contains("<forbidden/>"));
    assert!(stage.play(&admin("bob", "<item nick='Ann' role='participant'/>")).contains("<not-allowed/>"));
}

/// §5.2.2: this room shows affiliates who are not in it.
#[test]
fn all_see_what_becomes_of_an_absent_affiliate() {
    let mut stage = Stage::opened();
    let field = "<field var='muc#roomconfig_presencebroadcast'><value>moderator</value><value>participant</value><value>none</value></field></x></query>";
    stage.play(&configure(&[]).replace("</x></query>", field));
    stage.play(&join("ann", "Ann"));
    stage.play(&admin("owner", "<item jid='mel@h' affiliation='member' nick='Mel'/>")).assert_is(expect![[r#"
        owner < <message from='r@c'><x #='user'><item jid='mel@h' affiliation='member'/></x></message>
        ann < <presence from='r@c/Mel' type='unavailable'><x #='user'><item affiliation='member' role='none' nick='Mel'/></x></presence>
        owner < <presence from='r@c/Mel' type='unavailable'><x #='user'><item affiliation='member' role='none' nick='Mel' jid='mel@h'/></x></presence>
        owner < <iq from='r@c' id='a' type='result'/>
    "#]]);
    stage.play(&admin("owner", "<item jid='mel@h' affiliation='admin' nick='Mia'/>")).assert_is(expect![[r#"
        owner < <message from='r@c'><x #='user'><item jid='mel@h' affiliation='admin'/></x></message>
        ann < <presence from='r@c/Mel' type='unavailable'><x #='user'><item affiliation='none' role='none' nick='Mel'/></x></presence>
        owner < <presence from='r@c/Mel' type='unavailable'><x #='user'><item affiliation='none' role='none' nick='Mel' jid='mel@h'/></x></presence>
        ann < <presence from='r@c/Mia' type='unavailable'><x #='user'><item affiliation='admin' role='none' nick='Mia'/></x></presence>
        owner < <presence from='r@c/Mia' type='unavailable'><x #='user'><item affiliation='admin' role='none' nick='Mia' jid='mel@h'/></x></presence>
        owner < <iq from='r@c' id='a' type='result'/>
    "#]]);
    let register =
        "mel: <iq id='r' type='set' to='r@c'><query xmlns='jabber:iq:register'><x xmlns='jabber:x:data' type='submit'>\
         <field var='muc#register_roomnick'><value>Moll</value></field></x></query></iq>
         mel: <iq id='u' type='set' to='r@c'><query xmlns='jabber:iq:register'><remove/></query></iq>";
    stage.play(register).assert_is(expect![[r#"
        ann < <presence from='r@c/Mia' type='unavailable'><x #='user'><item affiliation='none' role='none' nick='Mia'/></x></presence>
        owner < <presence from='r@c/Mia' type='unavailable'><x #='user'><item affiliation='none' role='none' nick='Mia' jid='mel@h'/></x></presence>
        ann < <presence from='r@c/Moll' type='unavailable'><x #='user'><item affiliation='admin' role='none' nick='Moll'/></x></presence>
        owner < <presence from='r@c/Moll' type='unavailable'><x #='user'><item affiliation='admin' role='none' nick='Moll' jid='mel@h'/></x></presence>
        mel < <iq from='r@c' id='r' type='result'/>
        ann < <presence from='r@c/Moll' type='unavailable'><x #='user'><item affiliation='none' role='none' nick='Moll'/></x></presence>
        owner < <presence from='r@c/Moll' type='unavailable'><x #='user'><item affiliation='none' role='none' nick='Moll' jid='mel@h'/></x></presence>
        owner < <presence from='r@c' type='unavailable'><x #='user'><item affiliation='admin' role='none' jid='mel@h'/></x></presence>
        mel < <iq from='r@c' id='u' type='result'/>
    "#]]);
    stage.play(&admin("owner", "<item jid='mel@h' affiliation='none'/>")).assert_is(expect![[r#"
        owner < <message from='r@c'><x #='user'><item jid='mel@h' affiliation='none'/></x></message>
        owner < <presence from='r@c' type='unavailable'><x #='user'><item affiliation='none' role='none' jid='mel@h'/></x></presence>
        owner < <iq from='r@c' id='a' type='result'/>
    "#]]);
    let script = admin("owner", "<item jid='eve@h' affiliation='outcast'/><item jid='h' affiliation='member'/>");
    stage.play(&script).assert_is(expect![[r#"
        owner < <message from='r@c'><x #='user'><status code='301'/><item jid='eve@h' affiliation='outcast'/></x></message>
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='member' role='participant' jid='ann@h/1'><actor nick='Owner'/></item><status code='110'/></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='member' role='participant' jid='ann@h/1'><actor nick='Owner' jid='owner@h/1'/></item></x></presence>
        owner < <iq from='r@c' id='a' type='result'/>
    "#]]);
}

#[test]
fn a_set_that_is_too_large_can_be_read_and_is_not_accepted() {
    let mut stage = Stage::opened();
    let long = format!("<item jid='mel@h' affiliation='member'><reason>{}</reason></item>", "x".repeat(1001));
    let many = "<item jid='mel@h' affiliation='member'/>".repeat(201);
    for items in [long, many] {
        assert!(stage.play(&admin("owner", &items)).contains("<error type='modify'><not-acceptable/>"));
    }
    assert!(stage.play(&admin("owner", "")).contains("<bad-request/>"));
}

#[test]
fn an_affiliation_that_stays_as_it_is_is_not_announced() {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_membersonly", "1")]));
    let given = "<item jid='ann@h' affiliation='member'/><item jid='mel@h' affiliation='admin' nick='Mel'/>\
                 <item jid='bad@h' affiliation='outcast'><reason>spam</reason></item><item jid='far' affiliation='outcast'/>";
    stage.play(&admin("owner", given));
    let repeated = [
        given,
        "<item jid='gus@h' affiliation='none'><reason>welcome</reason></item>",
        "<item jid='gus@far' affiliation='none'/>",
        "<item jid='bad@h' affiliation='outcast'/>",
    ];
    for items in repeated {
        assert_eq!(stage.play(&admin("owner", items)), "owner < <iq from='r@c' id='a' type='result'/>\n", "{items}");
    }
    let news = [
        "<item jid='mel@h' affiliation='admin' nick='Melanie'/>",
        "<item jid='bad@h' affiliation='outcast'><reason>floods</reason></item>",
        "<item jid='bad@h' affiliation='outcast'><ends xmlns='urn:conclave:moderation:1' after='60'/></item>",
        "<item jid='bad@h' affiliation='outcast'/>",
        "<item jid='gus@h' affiliation='none'/><item jid='gus@h' affiliation='member'/><item jid='gus@h' affiliation='member'/>",
    ];
    for items in news {
        assert_eq!(stage.play(&admin("owner", items)).matches("<item ").count(), 1, "{items}");
    }
    assert!(stage.play(&admin("ann", repeated[1])).contains("<forbidden/>"), "the rules still judge it");
    stage.play(&(configure(&[("muc#roomconfig_membersonly", "0")]) + &join("eve", "Eve")));
    assert!(!stage.play(&admin("owner", "<item nick='Eve' affiliation='none'/>")).contains("<presence"));
}
