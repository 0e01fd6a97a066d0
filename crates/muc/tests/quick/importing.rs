//! The service imports a room of another server.

use conclave_muc::import_export::{ImportPlan, LaterDecisions, RoomHead};
use conclave_muc::service_request::ServiceRequest;
use conclave_muc::{Context, RoomConfig};
use conclave_xmpp::stanza_text;
use expect_test::expect;

use crate::stage::{Stage, Transcript, join};

/// `fields` are words of the form `NAME=VALUE`. `items` are the attributes and the content of each, separated by commas.
fn plan(stage: &Stage, fields: &str, items: &str) -> ImportPlan {
    let field = |(name, value)| format!("<field var='{name}'><value>{value}</value></field>");
    let fields: String = fields.split(' ').filter_map(|word| word.split_once('=')).map(field).collect();
    let items: String = items
        .split_terminator(',')
        .map(|item| format!("<item xmlns='http://jabber.org/protocol/muc#admin' {item}</item>"))
        .collect();
    let elements = stanza_text::elements(format!("<x xmlns='jabber:x:data' type='form'>{fields}</x>{items}").as_bytes()).unwrap();
    let head = RoomHead::of(stage.room.jid().clone(), elements).unwrap();
    ImportPlan::of(&head, LaterDecisions::NONE, &Context::outside_a_cluster(stage.service.clone().into(), stage.now)).unwrap()
}

/// Returns the remarks.
fn import(stage: &mut Stage, fields: &str, items: &str) -> Vec<String> {
    let plan = plan(stage, fields, items);
    stage.serve(&plan.creation());
    for request in plan.requests(&stage.room.head().unwrap()) {
        assert!(stage.serve(&request).contains("type='result'"), "{request:?}");
    }
    assert_eq!(plan.requests(&stage.room.head().unwrap()), [], "a second run has nothing to do");
    plan.losses.into_iter().chain(plan.dangers.iter().map(|danger| format!("CLOSED: {danger}"))).collect()
}

/// Each message is given by its id and its year.
fn batch(after: &str, messages: &[(&str, u32)]) -> ServiceRequest {
    let result = |(id, year): &(&str, u32)| {
        let xml = format!(
            "<result xmlns='urn:xmpp:mam:2' id='{id}'><forwarded xmlns='urn:xmpp:forward:0'>\
             <delay xmlns='urn:xmpp:delay' stamp='{year}-01-01T00:00:00Z'/></forwarded></result>"
        );
        stanza_text::element(xml.as_bytes()).unwrap()
    };
    ServiceRequest::Import {
        after: after.to_owned(),
        shows_jids: false,
        is_older: false,
        results: messages.iter().map(result).collect(),
    }
}

#[test]
fn a_form_is_translated_and_a_lost_protection_closes_the_room() {
    let forms = [
        "moderatedroom=1 members_by_default=1",
        "moderatedroom=1 members_by_default=0",
        "roomsecret=x passwordprotectedroom=0",
        "muc#roomconfig_roomsecret=x membersonly=",
        "mam=0 public_list=1 allow_private_messages=0 allow_query_users=1",
        "allow_private_messages_from_visitors=anyone",
        "allow_private_messages_from_visitors=nobody",
        "allow_private_messages_from_visitors=moderators allowpm=moderators",
        "allow_subscription=1 maxusers=5000 roomname=Hall",
        "{xmpp:prosody.im}muc#allow_modpm=0",
        "{xmpp:prosody.im}muc#allow_modpm=1",
        "publicroom=1 passwordprotectedroom=1",
        "publicroom=1 whois=none",
        "membersonly=yes",
        "captcha_protected=1",
    ];
    let line = |form| {
        let mut stage = Stage::new();
        let remarks = import(&mut stage, form, "");
        let (config, usual) = (stage.room.state().unwrap().config, RoomConfig { persistent: true, ..RoomConfig::default() });
        let changed = config.fields().zip(usual.fields()).filter(|(field, usual)| field != usual);
        let changed: Vec<String> = changed.map(|(field, _)| format!("{}={}", field.var, field.values.concat())).collect();
        format!("{form}\n  {:?} {remarks:?}\n", changed.join(" ").replace("muc#roomconfig_", ""))
    };
    forms.map(line).concat().assert_is(expect![[r#"
        moderatedroom=1 members_by_default=1
          "" []
        moderatedroom=1 members_by_default=0
          "moderatedroom=1" []
        roomsecret=x passwordprotectedroom=0
          "" []
        muc#roomconfig_roomsecret=x membersonly=
          "passwordprotectedroom=1 roomsecret=x" []
        mam=0 public_list=1 allow_private_messages=0 allow_query_users=1
          "allowpm=none enablearchiving=0 showoccupants=1" []
        allow_private_messages_from_visitors=anyone
          "" []
        allow_private_messages_from_visitors=nobody
          "allowpm=participants" []
        allow_private_messages_from_visitors=moderators allowpm=moderators
          "allowpm=moderators" []
        allow_subscription=1 maxusers=5000 roomname=Hall
          "roomname=Hall" ["the option allow_subscription has no equivalent", "the option maxusers must be an integer from 0 to 100"]
        {xmpp:prosody.im}muc#allow_modpm=0
          "" []
        {xmpp:prosody.im}muc#allow_modpm=1
          "" ["the option {xmpp:prosody.im}muc#allow_modpm has no equivalent"]
        publicroom=1 passwordprotectedroom=1
          "membersonly=1" ["CLOSED: the room needs a password, but the form has no usable one"]
        publicroom=1 whois=none
          "membersonly=1" ["CLOSED: the option whois must be one of: moderators, anyone"]
        membersonly=yes
          "membersonly=1" ["CLOSED: the option membersonly must be 0, 1, false or true"]
        captcha_protected=1
          "membersonly=1" ["CLOSED: the option captcha_protected has no equivalent"]
    "#]]);
}

#[test]
fn a_second_file_replaces_the_affiliations_of_the_first() {
    let mut stage = Stage::new();
    let first =
        "jid='a@h' affiliation='owner' nick='A'>,jid='b@h' affiliation='member' nick='B'>,jid='gone@h' affiliation='admin'>";
    assert_eq!(import(&mut stage, "", first), [""; 0]);
    let second = format!(
        "jid='a@h' affiliation='member' nick='B'>,jid='b@h' affiliation='owner' nick='A'>,jid='c d@h' affiliation='member'>,\
         jid='loud@h' affiliation='outcast'><reason>{}</reason>,jid='admin@h' affiliation='outcast'>",
        "x".repeat(1001)
    );
    let remarks = import(&mut stage, "", &second).into_iter();
    Vec::from_iter(remarks.chain(stage.room.head().unwrap().items.iter().map(ToString::to_string))).join("\n").assert_is(
        expect![[r#"
            the nick and the reason of loud@h: a reason may have at most 1000 characters
            the member c d@h: "c d@h" is not a JID: ' ' (U+0020) is not allowed before the @
            CLOSED: the ban of admin@h: this user is a service admin, who may join every room
            <item xmlns='http://jabber.org/protocol/muc#admin' affiliation='member' jid='a@h' nick='B'/>
            <item xmlns='http://jabber.org/protocol/muc#admin' affiliation='owner' jid='b@h' nick='A'/>
            <item xmlns='http://jabber.org/protocol/muc#admin' affiliation='outcast' jid='loud@h'/>"#]],
    );
}

#[test]
fn a_banned_user_cannot_enter_after_any_step() {
    let mut stage = Stage::new();
    let bans: String = (0..450).map(|number| format!("jid='z{number}@h' affiliation='outcast'>,")).collect();
    let plan = plan(&stage, "publicroom=1", &format!("jid='h' affiliation='member'>,{bans}"));
    stage.serve(&plan.creation());
    for request in plan.requests(&stage.room.head().unwrap()) {
        assert!(stage.play(&join("z99", "Z")).contains("type='error'"));
        stage.serve(&request);
    }
    assert!(stage.play(&join("z99", "Z")).contains("forbidden") && stage.play(&join("ann", "Ann")).contains("code='110'"));
}

#[test]
fn a_retry_adds_only_what_is_missing_and_a_live_message_ends_the_import() {
    let mut stage = Stage::new();
    import(&mut stage, "", "");
    let all = [("a", 2020), ("b", 2019), ("c", 2999)];
    for request in [batch("", &all[..1]), batch("", &all), batch("", &all)] {
        assert!(stage.serve(&request).contains("type='result'"));
    }
    assert!(stage.serve(&batch("x", &[("y", 2021)])).contains("another import"));
    let kept =
        Vec::from_iter(stage.kept.iter().map(|kept| format!("{} {:.4}", kept.message.stanza_id, kept.message.time.to_string())));
    assert_eq!(kept, ["a 2020", "b 2020", "c 2023"], "times never go back, and end at the present");
    stage.play(&(join("ann", "Ann") + "ann: <message to='r@c' type='groupchat'><body>live</body></message>"));
    assert!(stage.serve(&batch("c", &[("d", 2021)])).contains("has had a message"));
}

#[test]
fn only_the_service_imports() {
    let mut stage = Stage::new();
    let creation = plan(&stage, "", "").creation();
    assert!(stage.serve(&creation).contains("type='result'"));
    let said = stage.play("admin: <iq id='i' type='set' to='r@c'><import xmlns='urn:conclave:service:1' after=''/></iq>");
    assert!(said.contains("service-unavailable"), "{said}");
}

#[test]
fn a_shortened_nick_is_reported() {
    let remarks = import(&mut Stage::new(), "", "jid='🦊@far' affiliation='member' nick='Puck 🦊'>");
    assert_eq!(remarks, ["characters of the nick \"Puck 🦊\", which becomes \"Puck\""]);
}
