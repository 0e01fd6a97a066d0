//! Hats (XEP-0317), and the commands for them (XEP-0050).

use crate::stage::{Stage, Transcript, admin, join};
use conclave_xmpp::BareJid;
use expect_test::expect;

const SPEAKER: &str = "urn:x:speaker";

fn command(who: &str, name: &str, content: &str) -> String {
    let command =
        format!("<command xmlns='http://jabber.org/protocol/commands' sessionid='s' node='urn:xmpp:hats:commands:{name}'");
    format!("{who}: <iq id='h' type='set' to='r@c'>{command}>{content}</command></iq>\n")
}

fn form(fields: &[(&str, &str)]) -> String {
    let field = |(var, value): &(&str, &str)| format!("<field var='hats#{var}'><value>{value}</value></field>");
    format!("<x xmlns='jabber:x:data' type='submit'>{}</x>", fields.iter().map(field).collect::<String>())
}

fn create(uri: &str, title: &str) -> String {
    command("owner", "create", &form(&[("uri", uri), ("title", title)]))
}

fn assign(who: &str, uri: &str) -> String {
    command("owner", "assign", &form(&[("jid", &format!("{who}@h")), ("uri", uri)]))
}

fn disco(who: &str, what: &str, node: &str) -> String {
    format!("{who}: <iq id='d' type='get' to='r@c'><query xmlns='http://jabber.org/protocol/disco#{what}' node='{node}'/></iq>\n")
}

/// A room with Ann, who is an admin, and Bob.
fn with_guests() -> Stage {
    let mut stage = Stage::opened();
    stage.play(&(join("ann", "Ann") + &join("bob", "Bob") + &admin("owner", "<item nick='Ann' affiliation='admin'/>")));
    stage
}

#[test]
fn an_admin_makes_a_hat_and_gives_it_to_somebody() {
    let mut stage = with_guests();
    stage.play(&command("ann", "create", "")).assert_is(expect![[r#"
        ann < <iq from='r@c' id='h' type='result'><command xmlns='http://jabber.org/protocol/commands' node='urn:xmpp:hats:commands:create' sessionid='s' status='executing'><actions execute='complete'><complete/></actions><x xmlns='jabber:x:data' type='form'><title>Create or change a hat</title><instructions>If a hat with this URI exists, its title and colour are updated.</instructions><field type='hidden' var='FORM_TYPE'><value>urn:xmpp:hats:commands</value></field><field type='text-single' label='Title' var='hats#title'><required/></field><field type='text-single' label='URI that identifies the hat' var='hats#uri'><required/></field><field type='text-single' label='Colour: an angle from 0 to 360 degrees' var='hats#hue'/></x></command></iq>
    "#]]);
    let filled = form(&[("uri", SPEAKER), ("title", "Speaker"), ("hue", "327.25")]);
    stage.play(&command("ann", "create", &filled)).assert_is(expect![[r#"
        ann < <iq from='r@c' id='h' type='result'><command xmlns='http://jabber.org/protocol/commands' node='urn:xmpp:hats:commands:create' sessionid='s' status='completed'/></iq>
        ann < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        bob < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        owner < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
    "#]]);
    stage.play(&command("ann", "assign", "")).assert_is(expect![[r#"
        ann < <iq from='r@c' id='h' type='result'><command xmlns='http://jabber.org/protocol/commands' node='urn:xmpp:hats:commands:assign' sessionid='s' status='executing'><actions execute='complete'><complete/></actions><x xmlns='jabber:x:data' type='form'><title>Give somebody a hat</title><instructions>Everybody in the room sees who wears it.</instructions><field type='hidden' var='FORM_TYPE'><value>urn:xmpp:hats:commands</value></field><field type='jid-single' label='Address (JID)' var='hats#jid'><required/></field><field type='list-single' label='Hat' var='hats#uri'><required/><option label='Speaker'><value>urn:x:speaker</value></option></field></x></command></iq>
    "#]]);
    stage.play(&assign("bob", SPEAKER)).assert_is(expect![[r#"
        bob < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/><status code='110'/></x><hats xmlns='urn:xmpp:hats:0'><hat title='Speaker' uri='urn:x:speaker' hue='327.25'/></hats></presence>
        ann < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/></x><hats xmlns='urn:xmpp:hats:0'><hat title='Speaker' uri='urn:x:speaker' hue='327.25'/></hats></presence>
        owner < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/></x><hats xmlns='urn:xmpp:hats:0'><hat title='Speaker' uri='urn:x:speaker' hue='327.25'/></hats></presence>
        owner < <iq from='r@c' id='h' type='result'><command xmlns='http://jabber.org/protocol/commands' node='urn:xmpp:hats:commands:assign' sessionid='s' status='completed'/></iq>
    "#]]);
    stage.play(&join("eve", "Eve")).assert_is(expect![[r#"
        eve < <presence from='r@c/Ann'><x #='user'><item affiliation='admin' role='moderator'/></x></presence>
        eve < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant'/></x><hats xmlns='urn:xmpp:hats:0'><hat title='Speaker' uri='urn:x:speaker' hue='327.25'/></hats></presence>
        eve < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        ann < <presence from='r@c/Eve'><x #='user'><item affiliation='none' role='participant' jid='eve@h/1'/></x></presence>
        bob < <presence from='r@c/Eve'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        owner < <presence from='r@c/Eve'><x #='user'><item affiliation='none' role='participant' jid='eve@h/1'/></x></presence>
        eve < <presence from='r@c/Eve'><x #='user'><item affiliation='none' role='participant' jid='eve@h/1'/><status code='110'/></x></presence>
        eve < <message from='r@c' type='groupchat'><subject/></message>
    "#]]);
    stage.play(&(command("eve", "list", "") + &command("ann", "list-assigned", ""))).assert_is(expect![[r#"
        eve < <iq from='r@c' id='h' type='result'><command xmlns='http://jabber.org/protocol/commands' node='urn:xmpp:hats:commands:list' sessionid='s' status='completed'><x xmlns='jabber:x:data' type='result'><title>Hats</title><reported><field var='hats#title'/><field var='hats#uri'/><field var='hats#hue'/></reported><item><field var='hats#title'><value>Speaker</value></field><field var='hats#uri'><value>urn:x:speaker</value></field><field var='hats#hue'><value>327.25</value></field></item></x></command></iq>
        ann < <iq from='r@c' id='h' type='result'><command xmlns='http://jabber.org/protocol/commands' node='urn:xmpp:hats:commands:list-assigned' sessionid='s' status='completed'><x xmlns='jabber:x:data' type='result'><title>Who wears which hat</title><reported><field var='hats#jid'/><field var='hats#uri'/><field var='hats#title'/><field var='hats#hue'/></reported><item><field var='hats#jid'><value>bob@h</value></field><field var='hats#uri'><value>urn:x:speaker</value></field><field var='hats#title'><value>Speaker</value></field><field var='hats#hue'><value>327.25</value></field></item></x></command></iq>
    "#]]);
}

#[test]
fn a_hat_changes_and_goes() {
    let mut stage = with_guests();
    stage.play(
        &(create(SPEAKER, "Speaker") + &create("urn:x:host", "Host") + &assign("bob", SPEAKER) + &assign("bob", "urn:x:host")),
    );
    stage.play(&create(SPEAKER, "Orator")).assert_is(expect![[r#"
        bob < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/><status code='110'/></x><hats xmlns='urn:xmpp:hats:0'><hat title='Host' uri='urn:x:host'/><hat title='Orator' uri='urn:x:speaker'/></hats></presence>
        ann < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/></x><hats xmlns='urn:xmpp:hats:0'><hat title='Host' uri='urn:x:host'/><hat title='Orator' uri='urn:x:speaker'/></hats></presence>
        owner < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/></x><hats xmlns='urn:xmpp:hats:0'><hat title='Host' uri='urn:x:host'/><hat title='Orator' uri='urn:x:speaker'/></hats></presence>
        owner < <iq from='r@c' id='h' type='result'><command xmlns='http://jabber.org/protocol/commands' node='urn:xmpp:hats:commands:create' sessionid='s' status='completed'/></iq>
        ann < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        bob < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        owner < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
    "#]]);
    stage.play(&command("owner", "unassign", &form(&[("jid", "bob@h"), ("uri", "urn:x:host")]))).assert_is(expect![[r#"
        bob < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/><status code='110'/></x><hats xmlns='urn:xmpp:hats:0'><hat title='Orator' uri='urn:x:speaker'/></hats></presence>
        ann < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/></x><hats xmlns='urn:xmpp:hats:0'><hat title='Orator' uri='urn:x:speaker'/></hats></presence>
        owner < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/></x><hats xmlns='urn:xmpp:hats:0'><hat title='Orator' uri='urn:x:speaker'/></hats></presence>
        owner < <iq from='r@c' id='h' type='result'><command xmlns='http://jabber.org/protocol/commands' node='urn:xmpp:hats:commands:unassign' sessionid='s' status='completed'/></iq>
    "#]]);
    stage.play(&command("owner", "destroy", &form(&[("uri", SPEAKER)]))).assert_is(expect![[r#"
        bob < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/><status code='110'/></x></presence>
        ann < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/></x></presence>
        owner < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/></x></presence>
        owner < <iq from='r@c' id='h' type='result'><command xmlns='http://jabber.org/protocol/commands' node='urn:xmpp:hats:commands:destroy' sessionid='s' status='completed'/></iq>
        ann < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        bob < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        owner < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
    "#]]);
    // Nothing is left to do, so nobody is told.
    stage.play(&command("owner", "unassign", &form(&[("jid", "bob@h"), ("uri", "urn:x:host")]))).assert_is(expect![[r#"
        owner < <iq from='r@c' id='h' type='result'><command xmlns='http://jabber.org/protocol/commands' node='urn:xmpp:hats:commands:unassign' sessionid='s' status='completed'/></iq>
    "#]]);
}

#[test]
fn the_hash_of_the_hats_changes_with_the_list() {
    let mut stage = with_guests();
    let mut hashes = Vec::new();
    for step in [String::new(), create(SPEAKER, "Speaker"), create(SPEAKER, "Orator"), create("urn:x:host", "Host")] {
        stage.play(&step);
        let info = stage.play("eve: <iq id='i' type='get' to='r@c'><query xmlns='http://jabber.org/protocol/disco#info'/></iq>");
        assert!(info.contains("<feature var='urn:xmpp:hats:0'/>"), "{info}");
        hashes.push(info.split("hats#hash'><value>").nth(1).map(|rest| rest[..40].to_owned()));
    }
    assert_eq!(hashes[0], None, "a room without hats");
    hashes.sort();
    hashes.dedup();
    assert_eq!(hashes.len(), 4, "{hashes:?}");
    let same = stage.play(
        &(assign("bob", SPEAKER)
            + "eve: <iq id='i' type='get' to='r@c'><query xmlns='http://jabber.org/protocol/disco#info'/></iq>"),
    );
    assert!(hashes.iter().flatten().any(|hash| same.contains(hash)), "who wears a hat is not in the list");
}

#[test]
fn each_account_is_shown_the_commands_that_it_may_run() {
    let mut stage = with_guests();
    let commands = "http://jabber.org/protocol/commands";
    let create = "urn:xmpp:hats:commands:create";
    let script = [
        disco("ann", "items", commands),
        disco("bob", "items", commands),
        disco("bob", "info", commands),
        disco("ann", "info", create),
        disco("bob", "info", create),
        disco("bob", "info", "urn:x:other"),
        command("bob", "create", ""),
        command("bob", "other", ""),
    ];
    stage.play(&script.concat()).assert_is(expect![[r#"
        ann < <iq from='r@c' id='d' type='result'><query xmlns='http://jabber.org/protocol/disco#items' node='http://jabber.org/protocol/commands'><item jid='r@c' node='urn:xmpp:hats:commands:create' name='Create or change a hat'/><item jid='r@c' node='urn:xmpp:hats:commands:destroy' name='Destroy a hat'/><item jid='r@c' node='urn:xmpp:hats:commands:list' name='List the hats'/><item jid='r@c' node='urn:xmpp:hats:commands:assign' name='Give somebody a hat'/><item jid='r@c' node='urn:xmpp:hats:commands:unassign' name='Take somebody&apos;s hat'/><item jid='r@c' node='urn:xmpp:hats:commands:list-assigned' name='List who wears which hat'/></query></iq>
        bob < <iq from='r@c' id='d' type='result'><query xmlns='http://jabber.org/protocol/disco#items' node='http://jabber.org/protocol/commands'><item jid='r@c' node='urn:xmpp:hats:commands:list' name='List the hats'/></query></iq>
        bob < <iq from='r@c' id='d' type='result'><query xmlns='http://jabber.org/protocol/disco#info' node='http://jabber.org/protocol/commands'><identity category='automation' type='command-list' name='Commands'/><feature var='http://jabber.org/protocol/commands'/></query></iq>
        ann < <iq from='r@c' id='d' type='result'><query xmlns='http://jabber.org/protocol/disco#info' node='urn:xmpp:hats:commands:create'><identity category='automation' type='command-node' name='Create or change a hat'/><feature var='http://jabber.org/protocol/commands'/><feature var='jabber:x:data'/></query></iq>
        bob < <iq from='r@c' id='d' type='error'><error type='cancel'><forbidden/><text>this command requires a higher affiliation</text></error></iq>
        bob < <iq from='r@c' id='d' type='error'><error type='cancel'><service-unavailable/><text>the room has no such node</text></error></iq>
        bob < <iq from='r@c' id='h' type='error'><error type='cancel'><forbidden/><text>this command requires a higher affiliation</text></error></iq>
        bob < <iq from='r@c' id='h' type='error'><error type='cancel'><item-not-found/><text>the room has no such command</text></error></iq>
    "#]]);
}

#[test]
fn a_command_can_be_cancelled_and_takes_no_unknown_action() {
    let mut stage = with_guests();
    let with = |action: &str| command("owner", "create", "").replace(" sessionid", &format!(" action='{action}' sessionid"));
    let script = [
        with("cancel"),
        with("prev"),
        with("dance"),
        command("owner", "create", "").replace("sessionid='s'", &format!("sessionid='{}'", "s".repeat(300))),
        command("owner", "create", "").replace("type='set'", "type='get'"),
        command("owner", "create", "").replace("node=", "nodes="),
    ];
    stage.play(&script.concat()).assert_is(expect![[r#"
        owner < <iq from='r@c' id='h' type='result'><command xmlns='http://jabber.org/protocol/commands' node='urn:xmpp:hats:commands:create' sessionid='s' status='canceled'/></iq>
        owner < <iq from='r@c' id='h' type='error'><error type='modify'><bad-request/><text>the command has no previous step</text><bad-action xmlns='http://jabber.org/protocol/commands'/></error></iq>
        owner < <iq from='r@c' id='h' type='error'><error type='modify'><bad-request/><text>unknown action "dance"; use execute, complete, next, prev or cancel</text><malformed-action xmlns='http://jabber.org/protocol/commands'/></error></iq>
        owner < <iq from='r@c' id='h' type='error'><error type='modify'><bad-request/><text>a sessionid may have at most 200 characters</text><bad-sessionid xmlns='http://jabber.org/protocol/commands'/></error></iq>
        owner < <iq from='r@c' id='h' type='error'><error type='modify'><bad-request/><text>a command must be sent in an IQ set</text></error></iq>
        owner < <iq from='r@c' id='h' type='error'><error type='modify'><bad-request/><text>the command has no node attribute</text></error></iq>
    "#]]);
    // The room names an execution that the client has not named, and no other has this name.
    let unnamed = command("ann", "list", "").replace("sessionid='s' ", "");
    let mut name = || {
        let sent = stage.play(&format!("ann: BOUND ANEW\n{unnamed}"));
        sent.split("sessionid='").nth(1).unwrap().split('\'').next().unwrap().to_owned()
    };
    let names = [name(), name()];
    assert!(names[0].len() == 16 && names[0] != names[1], "{names:?}");
}

#[test]
fn a_form_that_asks_for_no_hat_is_refused_field_by_field() {
    let mut stage = with_guests();
    stage.play(&create(SPEAKER, "Speaker"));
    let long = "x".repeat(300);
    let mut refusals = String::new();
    for (name, fields) in [
        ("create", &[("uri", "urn:x:a")][..]),
        ("create", &[("uri", "urn:x:a"), ("title", " ")]),
        ("create", &[("uri", "speaker"), ("title", "A")]),
        ("create", &[("uri", "urn:x:a b"), ("title", "A")]),
        ("create", &[("uri", "urn:x:a"), ("title", &long)]),
        ("create", &[("uri", "urn:x:a"), ("title", "two&#xA;lines")]),
        ("create", &[("uri", "urn:x:a"), ("title", "A"), ("hue", "red")]),
        ("create", &[("uri", "urn:x:a"), ("title", "A"), ("hue", "361")]),
        ("create", &[("uri", "urn:x:a"), ("title", "A"), ("hue", "1e2")]),
        ("destroy", &[("uri", "urn:x:b")]),
        ("assign", &[("uri", SPEAKER)]),
        ("assign", &[("uri", SPEAKER), ("jid", "@")]),
        ("assign", &[("uri", SPEAKER), ("jid", "h")]),
        ("unassign", &[("uri", "urn:x:b"), ("jid", "bob@h")]),
    ] {
        let sent = stage.play(&command("owner", name, &form(fields)));
        refusals += &sent.replace("owner < <iq from='r@c' id='h' type='error'>", &format!("{name}: ")).replace("</iq>", "");
    }
    expect![[r#"
        create: <error type='modify'><bad-request/><text>hats#title is missing</text><bad-payload xmlns='http://jabber.org/protocol/commands'/></error>
        create: <error type='modify'><bad-request/><text>hats#title is missing</text><bad-payload xmlns='http://jabber.org/protocol/commands'/></error>
        create: <error type='modify'><bad-request/><text>hats#uri must be a URI, such as https://example.org/hats#speaker</text><bad-payload xmlns='http://jabber.org/protocol/commands'/></error>
        create: <error type='modify'><bad-request/><text>hats#uri must be a URI, such as https://example.org/hats#speaker</text><bad-payload xmlns='http://jabber.org/protocol/commands'/></error>
        create: <error type='modify'><not-acceptable/><text>hats#title must have at most 50 characters</text></error>
        create: <error type='modify'><not-acceptable/><text>hats#title must be a single line</text></error>
        create: <error type='modify'><bad-request/><text>hats#hue must be an angle from 0 to 360, such as 327.25</text><bad-payload xmlns='http://jabber.org/protocol/commands'/></error>
        create: <error type='modify'><bad-request/><text>hats#hue must be an angle from 0 to 360, such as 327.25</text><bad-payload xmlns='http://jabber.org/protocol/commands'/></error>
        create: <error type='modify'><bad-request/><text>hats#hue must be an angle from 0 to 360, such as 327.25</text><bad-payload xmlns='http://jabber.org/protocol/commands'/></error>
        destroy: <error type='cancel'><item-not-found/><text>the room has no hat "urn:x:b"</text></error>
        assign: <error type='modify'><bad-request/><text>hats#jid is missing</text><bad-payload xmlns='http://jabber.org/protocol/commands'/></error>
        assign: <error type='modify'><jid-malformed/><text>hats#jid: "@" is not a JID: nodepart empty despite the presence of a @</text></error>
        assign: <error type='modify'><jid-malformed/><text>hats#jid: a hat cannot be assigned to a domain; name a user</text></error>
        unassign: <error type='cancel'><item-not-found/><text>the room has no hat "urn:x:b"</text></error>
    "#]].assert_eq(&refusals);
    let mut bare = Stage::opened();
    bare.play(&command("owner", "destroy", "")).assert_is(expect![[r#"
        owner < <iq from='r@c' id='h' type='error'><error type='cancel'><item-not-found/><text>the room has no hats; create one first</text></error></iq>
    "#]]);
}

#[test]
fn a_full_jid_stands_for_its_account() {
    let mut stage = with_guests();
    stage.play(&create(SPEAKER, "Speaker"));
    for (name, jid, wears) in [("assign", "bob@h/1", true), ("unassign", "bob@h/another", false)] {
        let sent = stage.play(&command("owner", name, &form(&[("jid", jid), ("uri", SPEAKER)])));
        assert!(sent.contains("ann < <presence from='r@c/Bob'>"), "{sent}");
        assert_eq!(sent.contains("<hat title='Speaker'"), wears, "{sent}");
    }
    let sent = stage.play(&command("owner", "assign", &form(&[("jid", "h/1"), ("uri", SPEAKER)])));
    assert!(sent.contains("cannot be assigned to a domain"), "{sent}");
}

#[test]
fn a_hue_may_have_all_digits_of_a_double() {
    let mut stage = with_guests();
    let mut set = |hue: &str| {
        stage.play(
            &(command("owner", "create", &form(&[("uri", SPEAKER), ("title", "A"), ("hue", hue)])) + &assign("bob", SPEAKER)),
        )
    };
    for hue in ["327.25524902343756", "0.0000012345678901234567"] {
        let sent = set(hue);
        assert!(sent.contains(&format!("hue='{hue}'")), "{sent}");
    }
    assert!(set(&format!("1.{}", "0".repeat(31))).contains("hats#hue must have at most 32 characters"));
}

#[test]
fn hats_are_few() {
    let mut stage = with_guests();
    let all: String = (0..32).map(|number| create(&format!("urn:x:{number}"), "Hat")).collect();
    assert!(!stage.play(&all).contains("<error"));
    stage.play(&create("urn:x:more", "Hat")).assert_is(expect![[r#"
        owner < <iq from='r@c' id='h' type='error'><error type='modify'><not-acceptable/><text>a room may have at most 32 hats; destroy one first</text></error></iq>
    "#]]);
    let worn: String = (0..8).map(|number| assign("bob", &format!("urn:x:{number}"))).collect();
    assert!(!stage.play(&worn).contains("<error"));
    stage.play(&assign("bob", "urn:x:9")).assert_is(expect![[r#"
        owner < <iq from='r@c' id='h' type='error'><error type='modify'><not-acceptable/><text>bob@h already wears the maximum of 8 hats; remove one first</text></error></iq>
    "#]]);
    let crowd: String = (0..500).map(|number| assign(&format!("u{number}"), "urn:x:20")).collect();
    assert!(!stage.play(&crowd).contains("<error"));
    stage.play(&assign("mel", "urn:x:20")).assert_is(expect![[r#"
        owner < <iq from='r@c' id='h' type='error'><error type='modify'><not-acceptable/><text>at most 500 users may wear the same hat</text></error></iq>
    "#]]);
}

#[test]
fn the_next_account_of_a_name_inherits_no_hat() {
    let mut stage = with_guests();
    stage.play(&(create(SPEAKER, "Speaker") + &assign("bob", SPEAKER)));
    let bob = BareJid::parse("bob@h").unwrap();
    while let Some(change) = stage.room.forgetting(&bob) {
        stage.happen(change);
    }
    assert!(!stage.play(&join("bob", "Bob")).contains("urn:xmpp:hats:0"));
    assert_eq!(stage.room.state().unwrap().hats.values().next().unwrap().wearers.len(), 0);
}

#[test]
fn a_list_that_was_sent_before_shows_the_new_hat_and_affiliation() {
    let mut stage = with_guests();
    let leave = |who, nick| format!("{who}: <presence to='r@c/{nick}' type='unavailable'/>\n");
    let visits = leave("ann", "Ann") + &join("ann", "Ann") + &join("eve", "Eve") + &leave("eve", "Eve");
    stage.play(&(visits.clone() + &create(SPEAKER, "Speaker") + &assign("bob", SPEAKER)));
    for (affiliation, change) in [("none", String::new()), ("member", admin("owner", "<item nick='Bob' affiliation='member'/>"))]
    {
        stage.play(&change);
        let sent = stage.play(&visits);
        for (who, jid) in [("ann", " jid='bob@h/1'"), ("eve", "")] {
            let item = format!("<item affiliation='{affiliation}' role='participant'{jid}/>");
            assert!(sent.contains(&format!("{who} < <presence from='r@c/Bob'><x #='user'>{item}</x><hats")), "{who}: {item}");
        }
    }
}
