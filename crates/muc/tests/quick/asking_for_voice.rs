//! A visitor asks for voice (§7.13), and a moderator gives it (§8.6).

use crate::stage::{Stage, Transcript, admin, configure, join};
use conclave_muc::Role;
use expect_test::expect;

/// A moderated room with a second moderator and a visitor.
fn moderated() -> Stage {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_moderatedroom", "1")]));
    stage.play(&admin("owner", "<item jid='mod@h' affiliation='admin'/>"));
    stage.play(&format!("{}{}", join("mod", "Mod"), join("vic", "Vic")));
    stage
}

fn form(who: &str, fields: &[(&str, &str)]) -> String {
    let field = |(var, value): &(&str, &str)| format!("<field var='{var}'><value>{value}</value></field>");
    let fields: String = fields.iter().map(field).collect();
    format!(
        "{who}: <message to='r@c' id='v'><x xmlns='jabber:x:data' type='submit'>\
         <field var='FORM_TYPE'><value>http://jabber.org/protocol/muc#request</value></field>{fields}</x></message>\n"
    )
}

const ROLE: (&str, &str) = ("muc#role", "participant");
const ALLOW: (&str, &str) = ("muc#request_allow", "true");
const VIC: (&str, &str) = ("muc#jid", "vic@h/1");

#[test]
fn a_moderator_gives_voice_to_a_visitor_who_asks() {
    let mut stage = moderated();
    stage.play(&form("vic", &[ROLE])).assert_is(expect![[r#"
        mod < <message from='r@c' id='v'><x xmlns='jabber:x:data' type='form'><title>Voice request</title><instructions>Vic would like to speak in this room.</instructions><field type='hidden' var='FORM_TYPE'><value>http://jabber.org/protocol/muc#request</value></field><field type='list-single' label='Requested role' var='muc#role'><value>participant</value></field><field type='jid-single' label='User ID' var='muc#jid'><value>vic@h/1</value></field><field type='text-single' label='Room Nickname' var='muc#roomnick'><value>Vic</value></field><field type='boolean' label='Grant voice to this person?' var='muc#request_allow'><value>false</value></field></x></message>
        owner < <message from='r@c' id='v'><x xmlns='jabber:x:data' type='form'><title>Voice request</title><instructions>Vic would like to speak in this room.</instructions><field type='hidden' var='FORM_TYPE'><value>http://jabber.org/protocol/muc#request</value></field><field type='list-single' label='Requested role' var='muc#role'><value>participant</value></field><field type='jid-single' label='User ID' var='muc#jid'><value>vic@h/1</value></field><field type='text-single' label='Room Nickname' var='muc#roomnick'><value>Vic</value></field><field type='boolean' label='Grant voice to this person?' var='muc#request_allow'><value>false</value></field></x></message>
    "#]]);
    stage.play("vic: <presence to='r@c/Victor'/>");
    stage.play(&form("mod", &[ROLE, VIC, ("muc#roomnick", "Vic"), ALLOW])).assert_is(expect![[r#"
        vic < <presence from='r@c/Victor'><x #='user'><item affiliation='none' role='participant' jid='vic@h/1'><actor nick='Mod'/></item><status code='110'/></x></presence>
        mod < <presence from='r@c/Victor'><x #='user'><item affiliation='none' role='participant' jid='vic@h/1'><actor nick='Mod' jid='mod@h/1'/></item></x></presence>
        owner < <presence from='r@c/Victor'><x #='user'><item affiliation='none' role='participant' jid='vic@h/1'><actor nick='Mod' jid='mod@h/1'/></item></x></presence>
    "#]]);
    assert_eq!(stage.play(&form("owner", &[ROLE, VIC, ALLOW])), "");
}

#[test]
fn a_moderator_may_skip_the_request() {
    let mut stage = moderated();
    stage.play(&form("vic", &[ROLE]));
    let script = format!(
        "{}mod: <message to='r@c'><x xmlns='jabber:x:data' type='cancel'/></message>",
        form("mod", &[ROLE, VIC, ("muc#request_allow", "0")])
    );
    assert_eq!(stage.play(&script), "");
}

#[test]
fn only_visitors_ask_and_only_moderators_give() {
    let mut stage = moderated();
    let script = format!("{}{}{}", form("mod", &[ROLE]), form("vic", &[ROLE, VIC, ALLOW]), form("eve", &[ROLE]));
    stage.play(&script).assert_is(expect![[r#"
        mod < <message from='r@c' id='v' type='error'><error type='cancel'><not-acceptable/><text>you already have voice</text></error></message>
        vic < <message from='r@c' id='v' type='error'><error type='auth'><forbidden/><text>only moderators may give voice</text></error></message>
        eve < <message from='r@c' id='v' type='error'><error type='cancel'><not-acceptable/><text>You are not currently connected to this chat</text></error></message>
    "#]]);
    stage.play("mod: GONE\nowner: GONE");
    stage.play(&form("vic", &[ROLE])).assert_is(expect![[r#"
        vic < <message from='r@c' id='v' type='error'><error type='wait'><recipient-unavailable/><text>no moderator is in the room at the moment; ask again later</text></error></message>
    "#]]);
}

#[test]
fn a_bad_form_is_refused() {
    let mut stage = moderated();
    let forms = [
        form("vic", &[]),
        form("vic", &[("muc#role", "moderator")]),
        form("mod", &[ROLE, ALLOW]),
        form("mod", &[ROLE, VIC, ("muc#request_allow", "maybe")]),
        form("mod", &[ROLE, ("muc#jid", "@h"), ALLOW]),
        form("mod", &[ROLE, ("muc#jid", "gone@h/1"), ALLOW]),
        form("mod", &[ROLE, ("muc#roomnick", "Gone"), ALLOW]),
        "vic: <message to='r@c' id='v'><x xmlns='jabber:x:data' type='submit'><field var='FORM_TYPE'><value>urn:other</value></field></x></message>".to_owned(),
    ];
    stage.play(&forms.concat()).assert_is(expect![[r#"
        vic < <message from='r@c' id='v' type='error'><error type='modify'><bad-request/><text>muc#role is missing</text></error></message>
        vic < <message from='r@c' id='v' type='error'><error type='modify'><not-acceptable/><text>muc#role must be participant: no other role can be requested</text></error></message>
        mod < <message from='r@c' id='v' type='error'><error type='modify'><bad-request/><text>muc#roomnick is missing</text></error></message>
        mod < <message from='r@c' id='v' type='error'><error type='modify'><bad-request/><text>muc#request_allow must be 0, 1, false or true</text></error></message>
        mod < <message from='r@c' id='v' type='error'><error type='modify'><bad-request/><text>muc#jid must be a JID: "@h" is not a JID: nodepart empty despite the presence of a @</text></error></message>
        mod < <message from='r@c' id='v' type='error'><error type='cancel'><item-not-found/><text>the user who requested voice is no longer in the room</text></error></message>
        mod < <message from='r@c' id='v' type='error'><error type='cancel'><item-not-found/><text>the user who requested voice is no longer in the room</text></error></message>
        vic < <message from='r@c' id='v' type='error'><error type='modify'><bad-request/><text>FORM_TYPE must be http://jabber.org/protocol/muc#request</text></error></message>
    "#]]);
}

/// The participants after `meanwhile` has happened and a moderator has approved Vic's request, with this JID in the form.
fn heard_after(meanwhile: &str, jid: &str) -> Vec<String> {
    let mut stage = moderated();
    stage.play(&format!("{}{meanwhile}", form("vic", &[ROLE])));
    stage.play(&form("mod", &[ROLE, ("muc#jid", jid), ("muc#roomnick", "Vic"), ALLOW]));
    let occupants = stage.room.state().unwrap().occupants;
    occupants.values().filter(|occupant| occupant.role == Role::Participant).map(|occupant| occupant.nick.to_string()).collect()
}

#[test]
fn an_approval_follows_the_account_to_another_session_or_nick() {
    for jid in ["vic@h/1", "vic@h"] {
        assert_eq!(heard_after("", jid), ["Vic"]);
        assert_eq!(heard_after(&format!("vic: GONE\n{}", join("vic/2", "Vic")), jid), ["Vic"]);
        assert_eq!(heard_after(&format!("vic: GONE\n{}", join("vic/2", "Victor")), jid), ["Victor"]);
    }
}

#[test]
fn an_approval_never_goes_to_another_bearer_of_the_nick() {
    let taken = format!("vic: GONE\n{}", join("eve", "Vic"));
    for jid in ["vic@h/1", "vic@h"] {
        assert!(heard_after(&taken, jid).is_empty());
        assert_eq!(heard_after(&format!("{taken}{}", join("vic/2", "Victor")), jid), ["Victor"]);
    }
}

#[test]
fn of_two_nicks_of_one_account_the_one_that_asked_gets_voice() {
    let second = join("vic/2", "Second");
    assert_eq!(heard_after(&second, "vic@h"), ["Vic"]);
    assert_eq!(heard_after(&format!("vic: <presence to='r@c/Victor'/>\n{}", join("vic/2", "Vic")), "vic@h/1"), ["Victor"]);
    assert_eq!(heard_after(&format!("{second}vic: GONE\n{}", join("vic/3", "Vic")), "vic@h/1"), ["Vic"]);
    assert_eq!(heard_after(&format!("{second}vic: GONE\n{}", join("vic/3", "Third")), "vic@h/1"), ["Second", "Third"]);
}
