//! What a client can find out about a room (§6, §17.3), and what it cannot.

use crate::stage::{Stage, Transcript, admin, configure, join};
use expect_test::expect;

#[test]
fn a_room_can_be_discovered() {
    let mut stage = Stage::opened();
    let script = "ann: <iq id='1' type='get' to='r@c'><query xmlns='http://jabber.org/protocol/disco#info'/></iq>
         ann: <iq id='2' type='get' to='r@c'><query xmlns='http://jabber.org/protocol/disco#items'/></iq>
         ann: <iq id='3' type='get' to='r@c'><query xmlns='http://jabber.org/protocol/disco#info' node='x-roomuser-item'/></iq>
         ann: <iq id='4' type='get' to='r@c'><query xmlns='urn:example:what'/></iq>
         ann: <iq id='5' type='get' to='r@c'><ping xmlns='urn:xmpp:ping'/></iq>";
    stage.play(script).assert_is(expect![[r#"
        ann < <iq from='r@c' id='1' type='result'><query xmlns='http://jabber.org/protocol/disco#info'><identity category='conference' type='text' name='r'/><feature var='http://jabber.org/protocol/muc'/><feature var='http://jabber.org/protocol/disco#info'/><feature var='http://jabber.org/protocol/disco#items'/><feature var='http://jabber.org/protocol/muc#stable_id'/><feature var='http://jabber.org/protocol/muc#self-ping-optimization'/><feature var='http://jabber.org/protocol/muc#request'/><feature var='urn:xmpp:ping'/><feature var='http://jabber.org/protocol/rsm'/><feature var='jabber:iq:register'/><feature var='urn:xmpp:occupant-id:0'/><feature var='urn:xmpp:sid:0'/><feature var='urn:xmpp:mam:2'/><feature var='urn:xmpp:mam:2#extended'/><feature var='urn:xmpp:message-retract:1#tombstone'/><feature var='urn:xmpp:fulltext:0'/><feature var='urn:conclave:unread:1'/><feature var='urn:xmpp:message-retract:1'/><feature var='urn:xmpp:message-moderate:1'/><feature var='urn:xmpp:message-moderate:0'/><feature var='urn:xmpp:muc-token-invite:0'/><feature var='vcard-temp'/><feature var='http://jabber.org/protocol/commands'/><feature var='urn:xmpp:hats:0'/><feature var='urn:conclave:moderation:1'/><feature var='urn:xmpp:muc-presence-versioning:0'/><feature var='urn:xmpp:muc:affiliations:1'/><feature var='muc_hidden'/><feature var='muc_temporary'/><feature var='muc_open'/><feature var='muc_semianonymous'/><feature var='muc_unmoderated'/><feature var='muc_unsecured'/><x xmlns='jabber:x:data' type='result'><field type='hidden' var='FORM_TYPE'><value>http://jabber.org/protocol/muc#roominfo</value></field><field type='text-single' label='Description' var='muc#roominfo_description'><value/></field><field type='text-single' label='Number of occupants' var='muc#roominfo_occupants'><value>1</value></field><field type='text-single' label='Name' var='muc#roomconfig_roomname'><value/></field><field type='boolean' label='Participants may change the subject' var='muc#roomconfig_changesubject'><value>0</value></field><field type='boolean' label='Members may invite others' var='muc#roomconfig_allowinvites'><value>0</value></field><field type='text-single' label='Who may send private messages' var='muc#roomconfig_allowpm'><value>anyone</value></field><field type='text-single' label='Maximum number of history messages' var='muc#maxhistoryfetch'><value>20</value></field><field type='text-single' label='Creation date' var='x-muc#roominfo_creationdate'><value>2023-11-14T22:13:20.000Z</value></field></x></query></iq>
        ann < <iq from='r@c' id='2' type='result'><query xmlns='http://jabber.org/protocol/disco#items'/></iq>
        ann < <iq from='r@c' id='3' type='result'><query xmlns='http://jabber.org/protocol/disco#info' node='x-roomuser-item'/></iq>
        ann < <iq from='r@c' id='4' type='error'><error type='cancel'><service-unavailable/><text>the room does not support this request</text></error></iq>
        ann < <iq from='r@c' id='5' type='result'/>
    "#]]);
    let mut absent = Stage::new();
    let script = "ann: <iq id='1' type='get' to='r@c'><query xmlns='http://jabber.org/protocol/disco#info'/></iq>";
    absent.play(script).assert_is(expect![[r#"
        ann < <iq from='r@c' id='1' type='error'><error type='cancel' by='c'><item-not-found/><text>there is no such room</text></error></iq>
    "#]]);
}

const INFO: &str = "ann: <iq id='1' type='get' to='r@c'><query xmlns='http://jabber.org/protocol/disco#info'/></iq>";

/// The value of a field in the room's details.
fn told(stage: &mut Stage, var: &str) -> Option<String> {
    let details = stage.play(INFO);
    let field = details.split(&format!(" var='{var}'>")).nth(1)?.split("</field>").next()?;
    Some(field.replace("<value>", "").replace("</value>", " ").trim().to_owned())
}

#[test]
fn a_room_tells_what_its_owners_want_to_be_known() {
    let mut stage = Stage::opened();
    stage.service.web_chat = "https://chat.example.org/#{room}".to_owned();
    assert_eq!(told(&mut stage, "muc#roominfo_contactjid"), None, "owners are not shown unasked");
    stage.play(&admin("owner", "<item jid='bob@h' affiliation='owner'/>"));
    let contacts = "owner@h</value><value>ann@h</value><value>bob@h</value><value>";
    stage.play(&configure(&[("muc#roomconfig_contactjid", contacts), ("muc#roomconfig_logs", "https://h/?room=r&amp;all")]));
    let mut expect = |var: &str, value: Option<&str>| assert_eq!(told(&mut stage, var).as_deref(), value, "{var}");
    expect("muc#roominfo_contactjid", Some("owner@h bob@h"));
    expect("muc#roominfo_logs", Some("https://h/?room=r&amp;all"));
    expect("muc#roominfo_webchat_url", Some("https://chat.example.org/#r@c"));
    expect("x-muc#roominfo_creationdate", Some("2023-11-14T22:13:20.000Z"));
    expect("muc#maxhistoryfetch", Some("20"));
    // Somebody who cannot answer for the room any more is not shown.
    stage.play(&admin("owner", "<item jid='bob@h' affiliation='none'/>"));
    assert_eq!(told(&mut stage, "muc#roominfo_contactjid").as_deref(), Some("owner@h"));
    stage.play(&configure(&[("muc#roomconfig_roomsecret", "sesame"), ("muc#roomconfig_contactjid", "")]));
    assert_eq!(told(&mut stage, "muc#roominfo_webchat_url"), None, "a browser cannot enter");
    assert_eq!(told(&mut stage, "muc#roominfo_contactjid"), None);
}

#[test]
fn occupants_are_listed_if_an_owner_allows_it() {
    let mut stage = Stage::opened();
    stage.play(&(join("ann", "Ann") + &join("bob", "Bob &amp; Co") + &join("zoe", "Zoe")));
    let items = "eve: <iq id='2' type='get' to='r@c'><query xmlns='http://jabber.org/protocol/disco#items'/></iq>";
    assert!(stage.play(items).contains("<query xmlns='http://jabber.org/protocol/disco#items'/>"));
    stage.play(&configure(&[("muc#roomconfig_showoccupants", "1")]));
    let page = |set: &str| {
        let set = format!("<set xmlns='http://jabber.org/protocol/rsm'>{set}</set></query>");
        items.replace("/></iq>", &format!(">{set}</iq>"))
    };
    stage.play(&format!("{items}\n{}\n{}", page("<max>2</max>"), page("<max>x</max>"))).assert_is(expect![[r#"
        eve < <iq from='r@c' id='2' type='result'><query xmlns='http://jabber.org/protocol/disco#items'><item jid='r@c/Ann'/><item jid='r@c/Bob &amp; Co'/><item jid='r@c/Owner'/><item jid='r@c/Zoe'/></query></iq>
        eve < <iq from='r@c' id='2' type='result'><query xmlns='http://jabber.org/protocol/disco#items'><item jid='r@c/Ann'/><item jid='r@c/Bob &amp; Co'/><set xmlns='http://jabber.org/protocol/rsm'><first index='0'>Ann</first><last>Bob &amp; Co</last><count>4</count></set></query></iq>
        eve < <iq from='r@c' id='2' type='error'><error type='modify'><bad-request/><text>invalid max in the result set</text></error></iq>
    "#]]);
    stage.play(&configure(&[("muc#roomconfig_presencebroadcast", "moderator")]));
    assert_eq!(stage.play(items).matches("<item ").count(), 1, "whoever is unseen in the room is unseen from outside");
}

/// XEP-0502: only rooms that everybody may find and enter tell it.
#[test]
fn a_public_room_tells_how_much_people_talk() {
    const ACTIVITY: &str = "{urn:xmpp:muc-activity}message-activity";
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_persistentroom", "1"), ("muc#roomconfig_historylength", "5")]));
    assert_eq!(told(&mut stage, ACTIVITY), None, "a hidden room");
    stage.play(&configure(&[("muc#roomconfig_publicroom", "1")]));
    assert_eq!(told(&mut stage, ACTIVITY).as_deref(), Some("0.00"));
    let say = |content: &str| format!("owner: <message type='groupchat' to='r@c'>{content}</message>");
    let correction = "<body>three</body><replace xmlns='urn:xmpp:message-correct:0' id='1'/>";
    let marker = "<displayed xmlns='urn:xmpp:chat-markers:0' id='1'/>";
    stage.play(&[say("<body>one</body>"), say("<body>two</body>"), say(correction), say(marker)].join("\n"));
    assert_eq!(told(&mut stage, ACTIVITY).as_deref(), Some("0.08"), "2 messages in 24 hours");
    // The room now forgets older messages, so the time since the oldest one counts.
    for _ in 0..5 {
        stage.now = stage.now.plus(3_600_000);
        stage.play(&say("<body>more</body>"));
    }
    assert_eq!(told(&mut stage, ACTIVITY).as_deref(), Some("1.00"), "4 messages in 4 hours");
    stage.now = stage.now.plus(90_000_000);
    assert_eq!(told(&mut stage, ACTIVITY).as_deref(), Some("0.00"), "a day later");
    stage.play(&configure(&[("muc#roomconfig_membersonly", "1")]));
    assert_eq!(told(&mut stage, ACTIVITY), None, "a room for members");
}

#[test]
fn a_probe_shows_an_occupant() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    stage.play(&admin("owner", "<item jid='mel@h' affiliation='member' nick='Mel'/>"));
    let script = "ann: <presence type='probe' to='r@c/Owner'/>
         ann: <presence type='probe' to='r@c/Mel'/>
         ann: <presence type='probe' to='r@c/Nobody'/>";
    stage.play(script).assert_is(expect![[r#"
        ann < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        ann < <presence from='r@c/Mel' type='unavailable'><x #='user'><item affiliation='member' role='none' nick='Mel'/></x></presence>
    "#]]);
}

#[test]
fn a_probe_shows_nobody_whose_role_is_not_broadcast() {
    let mut stage = Stage::opened();
    stage.play(&(join("ann", "Ann") + &join("bob", "Bob") + &join("mel", "Mel")));
    stage.play(&admin("owner", "<item jid='mel@h' affiliation='member' nick='Mel'/>"));
    stage.play(&configure(&[("muc#roomconfig_presencebroadcast", "moderator")]));
    let script = "ann: <presence type='probe' to='r@c/Owner'/>
         ann: <presence type='probe' to='r@c/Ann'/>
         ann: <presence type='probe' to='r@c/Bob'/>
         ann: <presence type='probe' to='r@c/Mel'/>";
    stage.play(script).assert_is(expect![[r#"
        ann < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/></x></presence>
        ann < <presence from='r@c/Mel' type='unavailable'><x #='user'><item affiliation='member' role='none' nick='Mel'/></x></presence>
    "#]]);
}

#[test]
fn a_moderator_probes_those_whose_role_is_not_broadcast() {
    let mut stage = Stage::opened();
    stage.play(&(join("bob", "Bob") + &join("mel", "Mel")));
    stage.play(&admin("owner", "<item jid='mel@h' affiliation='member' nick='Mel'/>"));
    stage.play(&configure(&[("muc#roomconfig_presencebroadcast", "moderator")]));
    let script = "owner: <presence type='probe' to='r@c/Bob'/>
         owner: <presence type='probe' to='r@c/Mel'/>";
    stage.play(script).assert_is(expect![[r#"
        owner < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/></x></presence>
        owner < <presence from='r@c/Mel'><x #='user'><item affiliation='member' role='participant' jid='mel@h/1'/></x></presence>
    "#]]);
}

#[test]
fn a_domain_that_is_let_in_is_no_absent_person() {
    let mut stage = Stage::opened();
    stage.play(&admin("owner", "<item jid='h' affiliation='member'/><item jid='mel@h' affiliation='member' nick='Mel'/>"));
    let broadcast = "<value>moderator</value><value>none";
    let shown = stage.play(&configure(&[("muc#roomconfig_presencebroadcast", &format!("{}</value>{broadcast}", "participant"))]));
    assert!(shown.contains("from='r@c/Mel' type='unavailable'") && !shown.contains("jid='h'"), "{shown}");
    let shown = stage.play("owner: <presence to='r@c/Owner'><x xmlns='http://jabber.org/protocol/muc'/></presence>");
    assert!(shown.contains("from='r@c/Mel' type='unavailable'") && !shown.contains("jid='h'"), "{shown}");
}

#[test]
fn whoever_is_outside_learns_nothing() {
    let mut stage = Stage::opened();
    let asks = |stage: &mut Stage, nick: &str| {
        // The error repeats the item.
        stage.play(&admin("eve", &format!("<item nick='{nick}' affiliation='outcast'/>"))).replace(nick, "")
    };
    assert_eq!(asks(&mut stage, "Owner"), asks(&mut stage, "Nobody"), "who is in the room");
    let mut locked = Stage::new();
    locked.play(&join("owner", "Owner"));
    let mut absent = Stage::new();
    for stanza in [
        "<message type='groupchat' to='r@c'><body>hi</body></message>",
        "<message type='chat' to='r@c/Owner'><body>hi</body></message>",
        "<iq type='get' id='1' to='r@c/Owner'><query xmlns='jabber:iq:version'/></iq>",
        "<iq type='get' id='1' to='r@c'><query xmlns='http://jabber.org/protocol/disco#info'/></iq>",
        "<iq type='get' id='1' to='r@c/Eve'><ping xmlns='urn:xmpp:ping'/></iq>",
        "<presence type='probe' to='r@c/Owner'/>",
    ] {
        let line = format!("eve: {stanza}");
        assert_eq!(locked.play(&line), absent.play(&line), "a locked room looks like no room");
    }
}
