//! Requests of owners (§10): configuring a room, choosing whose presence it shows, and destroying it.

mod defaults;

use crate::stage::{Stage, Transcript, admin, configure, join};
use conclave_muc::{RoomConfig, Service};
use conclave_xmpp::{DataForm, Feature, Field, FormKind, Timestamp};
use expect_test::expect;

#[test]
fn the_configuration_is_checked_field_by_field() {
    let mut stage = Stage::opened();
    let long = "x".repeat(3000);
    for (var, value, condition) in [
        // Values that cannot be read.
        ("muc#roomconfig_persistentroom", "for ever", "bad-request"),
        ("muc#roomconfig_publicroom", "perhaps", "bad-request"),
        ("muc#roomconfig_whois", "nobody", "bad-request"),
        ("muc#roomconfig_maxusers", "many", "bad-request"),
        ("muc#roomconfig_historylength", "-1", "bad-request"),
        ("muc#roomconfig_contactjid", "@h", "bad-request"),
        // §10.1.3: values that a rule forbids.
        ("muc#roomconfig_maxusers", "101", "not-acceptable"),
        ("muc#roomconfig_maxusers", "99999999999999999999", "not-acceptable"),
        ("muc#roomconfig_historylength", "51", "not-acceptable"),
        ("muc#roomconfig_passwordprotectedroom", "1", "not-acceptable"),
        ("muc#roomconfig_enablelogging", "1", "not-acceptable"),
        ("muc#roomconfig_roomname", "two&#xA;lines", "not-acceptable"),
        ("muc#roomconfig_roomdesc", &long, "not-acceptable"),
        ("muc#roomconfig_roomsecret", &long, "not-acceptable"),
        ("muc#roomconfig_contactjid", &"a@h</value><value>".repeat(11), "not-acceptable"),
        ("muc#roomconfig_logs", "javascript:alert(1)", "not-acceptable"),
        ("muc#roomconfig_logs", "https://h/a b", "not-acceptable"),
    ] {
        let sent = stage.play(&configure(&[(var, value)]));
        assert!(sent.contains(&format!("<error type='modify'><{condition}/>")), "{var}: {sent}");
    }
    stage.play(&configure(&[("muc#roomconfig_whois", "anyone")])).assert_is(expect![[r#"
        owner < <iq from='r@c' id='c' type='result'/>
        owner < <message from='r@c' type='groupchat'><x #='user'><status code='172'/></x></message>
    "#]]);
    stage.play(&configure(&[("muc#roomconfig_roomname", "Den"), ("muc#roomconfig_whois", "moderators")])).assert_is(expect![[
        r#"
        owner < <iq from='r@c' id='c' type='result'/>
        owner < <message from='r@c' type='groupchat'><x #='user'><status code='104'/><status code='173'/></x></message>
    "#
    ]]);
    stage.play(&configure(&[("muc#roomconfig_roomname", "Den")])).assert_is(expect![[r#"
        owner < <iq from='r@c' id='c' type='result'/>
    "#]]);
    let script = "owner: <iq id='f' type='get' to='r@c'><query xmlns='http://jabber.org/protocol/muc#owner'/></iq>";
    stage.play(script).assert_is(expect![[r#"
        owner < <iq from='r@c' id='f' type='result'><query #='owner'><x xmlns='jabber:x:data' type='form'><title>Configuration of this room</title><instructions>Fields that you omit keep their current value.</instructions><field type='hidden' var='FORM_TYPE'><value>http://jabber.org/protocol/muc#roomconfig</value></field><field type='text-single' label='Name' var='muc#roomconfig_roomname'><value>Den</value></field><field type='text-single' label='Description' var='muc#roomconfig_roomdesc'><value/></field><field type='text-single' label='Language (a tag such as en or de-AT)' var='muc#roomconfig_lang'><value/></field><field type='boolean' label='Persistent room (stays when the last occupant leaves)' var='muc#roomconfig_persistentroom'><value>0</value></field><field type='boolean' label='List the room publicly' var='muc#roomconfig_publicroom'><value>0</value></field><field type='boolean' label='Only members may join' var='muc#roomconfig_membersonly'><value>0</value></field><field type='boolean' label='Members may invite others, who then become members' var='muc#roomconfig_allowinvites'><value>0</value></field><field type='list-multi' label='Who may read the member list' var='muc#roomconfig_getmemberlist'><option label='Moderators'><value>moderator</value></option><option label='Participants'><value>participant</value></option><option label='Visitors'><value>visitor</value></option><value>moderator</value></field><field type='boolean' label='A password is required to join' var='muc#roomconfig_passwordprotectedroom'><value>0</value></field><field type='text-private' label='Password' var='muc#roomconfig_roomsecret'><value/></field><field type='list-single' label='Maximum number of occupants' var='muc#roomconfig_maxusers'><option label='10'><value>10</value></option><option label='20'><value>20</value></option><option label='50'><value>50</value></option><option label='100'><value>100</value></option><option label='Service maximum'><value>none</value></option><value>none</value></field><field type='boolean' label='New occupants need voice to speak' var='muc#roomconfig_moderatedroom'><value>0</value></field><field type='list-single' label='Who may see real JIDs' var='muc#roomconfig_whois'><option label='Moderators'><value>moderators</value></option><option label='Anyone'><value>anyone</value></option><value>moderators</value></field><field type='list-multi' label='Whose presence is shown' var='muc#roomconfig_presencebroadcast'><option label='Moderators'><value>moderator</value></option><option label='Participants'><value>participant</value></option><option label='Visitors'><value>visitor</value></option><option label='Members who are not in the room'><value>none</value></option><value>moderator</value><value>participant</value><value>visitor</value></field><field type='list-single' label='Who may send private messages' var='muc#roomconfig_allowpm'><option label='Anyone'><value>anyone</value></option><option label='Occupants with voice'><value>participants</value></option><option label='Moderators'><value>moderators</value></option><option label='Members'><value>affiliated</value></option><option label='Nobody'><value>none</value></option><value>anyone</value></field><field type='boolean' label='Members who are not in the room get messages that mention them' var='muc#roomconfig_forwardmentions'><value>0</value></field><field type='boolean' label='Participants may change the subject' var='muc#roomconfig_changesubject'><value>0</value></field><field type='text-single' label='Slow mode: seconds that each user must wait between messages; 0 to disable' var='muc#roomconfig_slow_mode_duration'><validate xmlns='http://jabber.org/protocol/xdata-validate' datatype='xs:integer'><range min='0' max='86400'/></validate><value>0</value></field><field type='text-single' label='Maximum number of history messages' var='muc#roomconfig_historylength'><value>20</value></field><field type='text-single' label='Default number of history messages sent on join' var='muc#roomconfig_defaulthistorymessages'><value>20</value></field><field type='boolean' label='Archive messages' var='muc#roomconfig_enablearchiving'><value>1</value></field><field type='text-single' label='Days to keep messages in the archive; 0 for the service limit' var='muc#roomconfig_archivedays'><value>0</value></field><field type='text-single' label='Maximum number of messages in the archive; 0 for no limit' var='muc#roomconfig_archivemessages'><value>0</value></field><field type='boolean' label='If this persistent room is destroyed, service admins can recover its archive for a month' var='muc#roomconfig_keeparchive'><value>0</value></field><field type='boolean' label='Members read no messages from before their membership' var='muc#roomconfig_archivesincemembership'><value>0</value></field><field type='boolean' label='Users must use their registered nickname' var='muc#roomconfig_reservednick'><value>0</value></field><field type='boolean' label='Non-occupants may see who is in the room' var='muc#roomconfig_showoccupants'><value>0</value></field><field type='jid-multi' label='Owners to list as public contacts' var='muc#roomconfig_contactjid'/><field type='text-single' label='URL of public logs' var='muc#roomconfig_logs'><value/></field><field type='list-single' label='Guests without an account' var='muc#roomconfig_guests'><option label='May not enter'><value>none</value></option><option label='Enter as visitors'><value>visitors</value></option><option label='Enter as participants'><value>participants</value></option><value>none</value></field><field type='list-single' label='Users of other servers need membership' var='muc#roomconfig_siteonly'><option label='As the service is set'><value>default</value></option><option label='Only as members'><value>yes</value></option><option label='Like the users of this site'><value>no</value></option><value>default</value></field><field type='boolean' label='Users may ask the admins for membership' var='muc#roomconfig_joinrequests'><value>0</value></field><field type='jid-multi' label='Admins of the room' var='muc#roomconfig_roomadmins'/><field type='jid-multi' label='Owners of the room' var='muc#roomconfig_roomowners'><value>owner@h</value></field></x></query></iq>
    "#]]);
}

/// XEP-0004 §3.1: clients may send back fields of other servers, and fields of their own.
#[test]
fn what_a_form_does_not_know_is_ignored() {
    let fields = [
        "<field var='muc#roomconfig_colour'><value>blue</value></field>",
        "<field var='muc#roomconfig_colour'/><field var='muc#roomconfig_colour'/>",
        "<field><value>1</value></field>",
        "<field type='fixed'><value>About the room</value></field>",
        "<field var='muc#roomconfig_enablelogging'><value>0</value></field>",
    ];
    let form_types = ["", "<field var='FORM_TYPE'><value>http://jabber.org/protocol/muc#roomconfig</value></field>"];
    for form_type in form_types {
        for field in fields {
            let mut stage = Stage::new();
            stage.play(&join("owner", "Owner"));
            let name = "<field var='muc#roomconfig_roomname'><value>Den</value></field>";
            let form = configure(&[]).replace("</x></query>", &format!("{field}{name}</x></query>"));
            let form = form
                .replace("<field var='FORM_TYPE'><value>http://jabber.org/protocol/muc#roomconfig</value></field>", form_type);
            let sent = stage.play(&form);
            assert!(sent.contains("type='result'"), "{form_type}{field}: {sent}");
            assert!(stage.play(&join("ann", "Ann")).contains("code='110'"), "the room is open");
            assert_eq!(stage.room.state().unwrap().config.name, "Den");
        }
    }
}

#[test]
fn a_form_offers_what_is_accepted() {
    for occupants_max in [5, 100, 5000] {
        let service = Service { occupants_max, history_max: 7, ..Stage::new().service };
        let config = RoomConfig { max_users: 2000, ..RoomConfig::default() };
        let form = config.form(&service);
        for field in &form.fields {
            for (label, value) in &field.options {
                let chosen = Field { values: vec![value.clone()], ..field.clone() };
                let answer = DataForm::new(FormKind::Submit, "").field(chosen);
                assert!(config.with(&answer, &service).is_ok(), "{occupants_max}: {} offers {label}", field.var);
            }
        }
        let unchanged = DataForm { kind: FormKind::Submit, ..form.clone() };
        assert_eq!(config.with(&unchanged, &service), Ok(config), "what was shown can be sent back");
    }
}

#[test]
fn a_field_is_not_there_below_its_feature_level() {
    let config = RoomConfig::default();
    let before = Service { feature_level: Feature::MembershipDates.level() - 1, ..Service::default() };
    let offered = |service: &Service| {
        config.form(service).fields.into_iter().find(|field| field.var == "muc#roomconfig_archivesincemembership")
    };
    assert_eq!(offered(&before), None);

    let chosen = offered(&Service::default()).unwrap();
    let answer = DataForm::new(FormKind::Submit, "").field(Field { values: vec!["1".to_owned()], ..chosen });
    assert_eq!(config.with(&answer, &before), Ok(config.clone()));
    assert!(config.with(&answer, &Service::default()).unwrap().archive_since_membership);
}

#[test]
fn visitors_have_a_voice_when_the_room_is_no_longer_moderated() {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_moderatedroom", "1")]));
    stage.play(&format!("{}{}", join("ann", "Ann"), join("bob", "Bob")));
    let talk = "ann: <message type='groupchat' to='r@c' id='1'><body>hi</body></message>";
    stage.play(talk).assert_is(expect![[r#"
        ann < <message from='r@c' id='1' type='error'><error type='auth'><forbidden/><text>you have no voice in this room; a moderator can give it to you</text></error></message>
    "#]]);
    stage.play(&configure(&[("muc#roomconfig_moderatedroom", "0")])).assert_is(expect![[r#"
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/><status code='110'/></x></presence>
        bob < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/></x></presence>
        bob < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/><status code='110'/></x></presence>
        ann < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        owner < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/></x></presence>
        owner < <iq from='r@c' id='c' type='result'/>
        ann < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        bob < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        owner < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
    "#]]);
    assert!(stage.play(talk).contains("bob < <message"));
    stage.play(&admin("owner", "<item nick='Ann' role='visitor'/>"));
    stage.play(&configure(&[("muc#roomconfig_roomname", "Den")]));
    assert!(stage.play(talk).contains("<forbidden/>"), "another field does not give the voice back");
}

/// If the old configuration showed an occupant's presence and the new one does not, the others see the occupant leave. Its new
/// role does not matter.
#[test]
fn a_voice_and_a_broadcast_may_change_together() {
    let broadcast = |values: &[&str], moderated: &str| {
        let values: String = values.iter().map(|value| format!("<value>{value}</value>")).collect();
        let field = format!("<field var='muc#roomconfig_presencebroadcast'>{values}</field></x></query>");
        configure(&[("muc#roomconfig_moderatedroom", moderated)]).replace("</x></query>", &field)
    };
    for (before, after, shown) in [
        (vec!["moderator", "visitor"], vec!["moderator"], false),
        (vec!["moderator"], vec!["moderator", "participant"], true),
        (vec!["moderator", "visitor"], vec!["moderator", "participant"], true),
    ] {
        let mut stage = Stage::opened();
        stage.play(&broadcast(&before, "1"));
        stage.play(&join("ann", "Ann"));
        let sent = stage.play(&broadcast(&after, "0"));
        let last = sent.lines().rfind(|line| line.starts_with("owner < <presence from='r@c/Ann'")).unwrap();
        assert_eq!(!last.contains("type='unavailable'"), shown, "{before:?} {after:?}: {sent}");
    }
}

#[test]
fn archiving_has_codes_of_its_own() {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_enablearchiving", "0")])).assert_is(expect![[r#"
        owner < <iq from='r@c' id='c' type='result'/>
        owner < <message from='r@c' type='groupchat'><x #='user'><status code='171'/></x></message>
    "#]]);
    let script = configure(&[("muc#roomconfig_enablearchiving", "1"), ("muc#roomconfig_whois", "anyone")]);
    stage.play(&script).assert_is(expect![[r#"
        owner < <iq from='r@c' id='c' type='result'/>
        owner < <message from='r@c' type='groupchat'><x #='user'><status code='170'/><status code='172'/></x></message>
    "#]]);
}

#[test]
fn absent_members_who_appear_have_codes_of_their_own() {
    let mut stage = Stage::opened();
    let mut told = |values: &str, others: &[(&str, &str)]| {
        let broadcast = [("muc#roomconfig_presencebroadcast", values)];
        stage.play(&configure(&[&broadcast, others].concat()))
    };
    let shown = "moderator</value><value>participant</value><value>visitor</value><value>none";
    let hidden = "moderator</value><value>participant</value><value>visitor";
    assert!(told(shown, &[]).contains("<x #='user'><status code='102'/></x>"));
    assert!(told(hidden, &[]).contains("<x #='user'><status code='103'/></x>"));
    assert!(told(shown, &[("muc#roomconfig_roomname", "Den")]).contains("<x #='user'><status code='104'/></x>"));
    assert!(told("moderator</value><value>participant", &[]).contains("<x #='user'><status code='104'/></x>"));
}

#[test]
fn the_broadcast_of_presence_is_chosen() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    stage.play(&admin("owner", "<item jid='mel@h' affiliation='member' nick='Mel'/><item jid='max@h' affiliation='member'/>"));
    let broadcast = |values: &str| {
        configure(&[])
            .replace("</x></query>", &format!("<field var='muc#roomconfig_presencebroadcast'>{values}</field></x></query>"))
    };
    stage.play(&broadcast("<value>moderator</value>")).assert_is(expect![[r#"
        owner < <presence from='r@c/Ann' type='unavailable'><x #='user'><item affiliation='none' role='none' jid='ann@h/1'/></x></presence>
        owner < <iq from='r@c' id='c' type='result'/>
        ann < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        owner < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
    "#]]);
    stage.play("ann: <presence to='r@c/Ann'><show>away</show></presence>").assert_is(expect![[r#"
        ann < <presence from='r@c/Ann'><show>away</show><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/><status code='110'/></x></presence>
    "#]]);
    stage.play(&broadcast("<value>moderator</value><value>participant</value><value>none</value>")).assert_is(expect![[r#"
        owner < <presence from='r@c/Ann'><show>away</show><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/></x></presence>
        owner < <presence from='r@c' type='unavailable'><x #='user'><item affiliation='member' role='none' jid='max@h'/></x></presence>
        ann < <presence from='r@c/Mel' type='unavailable'><x #='user'><item affiliation='member' role='none' nick='Mel'/></x></presence>
        owner < <presence from='r@c/Mel' type='unavailable'><x #='user'><item affiliation='member' role='none' nick='Mel' jid='mel@h'/></x></presence>
        owner < <iq from='r@c' id='c' type='result'/>
        ann < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        owner < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
    "#]]);
    stage.play(&join("bob", "Bob")).assert_is(expect![[r#"
        bob < <presence from='r@c/Ann'><show>away</show><x #='user'><item affiliation='none' role='participant'/></x></presence>
        bob < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        bob < <presence from='r@c/Mel' type='unavailable'><x #='user'><item affiliation='member' role='none' nick='Mel'/></x></presence>
        ann < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        owner < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/></x></presence>
        bob < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant' jid='bob@h/1'/><status code='110'/></x></presence>
        bob < <message from='r@c' type='groupchat'><subject/></message>
    "#]]);
}

#[test]
fn a_room_ends_with_its_last_occupant_or_by_its_owner() {
    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    let script = "ann: <iq id='d' type='set' to='r@c'><query xmlns='http://jabber.org/protocol/muc#owner'><destroy/></query></iq>
         owner: <iq id='d' type='set' to='r@c'><query xmlns='http://jabber.org/protocol/muc#owner'><destroy jid='s@c'><reason>moved</reason></destroy></query></iq>";
    stage.play(script).assert_is(expect![[r#"
        ann < <iq from='r@c' id='d' type='error'><error type='auth'><forbidden/><text>only owners may configure or destroy the room</text></error></iq>
        ann < <presence from='r@c/Ann' type='unavailable'><x #='user'><destroy jid='s@c'><reason>moved</reason></destroy><item affiliation='none' role='none' jid='ann@h/1'/><status code='110'/></x></presence>
        owner < <presence from='r@c/Owner' type='unavailable'><x #='user'><destroy jid='s@c'><reason>moved</reason></destroy><item affiliation='none' role='none' jid='owner@h/1'/><status code='110'/></x></presence>
        owner < <iq from='r@c' id='d' type='result'/>
    "#]]);
    assert!(stage.room.is_absent());
    let mut stage = Stage::opened();
    stage.play("owner: GONE");
    assert!(stage.room.is_absent());
    let mut stage = Stage::new();
    stage.play(&join("owner", "Owner"));
    let cancel = "owner: <iq id='x' type='set' to='r@c'><query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='cancel'/></query></iq>";
    stage.play(cancel).assert_is(expect![[r#"
        owner < <presence from='r@c/Owner' type='unavailable'><x #='user'><destroy/><item affiliation='none' role='none' jid='owner@h/1'/><status code='110'/></x></presence>
        owner < <iq from='r@c' id='x' type='result'/>
    "#]]);
    assert!(stage.room.is_absent());
}

#[test]
fn a_cancelled_form_ends_only_a_room_that_is_still_new() {
    let mut stage = Stage::new();
    stage.play(&join("owner", "Owner"));
    stage.now = Timestamp(stage.now.0 + 300_001);
    stage.play(&join("ann", "Ann"));
    stage.play("owner: <iq id='x' type='set' to='r@c'><query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='cancel'/></query></iq>");
    assert_eq!(stage.room.occupant_count(), 2);
}

#[test]
fn an_admin_of_the_service_that_cancels_a_form_destroys_nobody_elses_new_room() {
    let mut stage = Stage::new();
    stage.play("owner: <presence to='r@c/Owner'><x xmlns='http://jabber.org/protocol/muc'/></presence>");
    let cancel = "<iq id='c' type='set' to='r@c'><query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='cancel'/></query></iq>";
    let answer = stage.play(&format!("admin: {cancel}"));
    assert!(answer.contains("type='result'") && !stage.room.is_absent(), "{answer}");
    stage.play(&format!("owner: {cancel}"));
    assert!(stage.room.is_absent());
}

#[test]
fn the_service_may_leave_lasting_and_public_rooms_to_its_admins() {
    let mut stage = Stage::opened();
    let refused = |stage: &mut Stage, field: &str| stage.play(&configure(&[(field, "1")])).contains("<not-acceptable/>");
    let [lasting, listed] = ["muc#roomconfig_persistentroom", "muc#roomconfig_publicroom"];
    stage.service.persistence_restricted = true;
    assert!(refused(&mut stage, lasting) && !refused(&mut stage, listed));
    stage.service = Service { persistence_restricted: false, publicity_restricted: true, ..stage.service };
    assert!(!refused(&mut stage, listed), "the room is public already");
    stage.play(&configure(&[(listed, "0")]));
    assert!(refused(&mut stage, listed) && !refused(&mut stage, lasting));
    let by_admin = configure(&[(listed, "1")]).replace("owner: ", "admin: ");
    assert!(stage.play(&by_admin).contains("type='result'"));
}
