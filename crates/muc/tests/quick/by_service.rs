//! The service itself asks, for the people who run it.

use conclave_muc::change::Destruction;
use conclave_muc::service_request::{Listed, NS, RoomOptions, ServiceRequest, ShownOption};
use conclave_muc::{Context, Outcome};
use conclave_xmpp::{BareJid, Stanza, Timestamp};
use expect_test::expect;

use crate::stage::{Stage, admin, join, list};

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;

fn bare(text: &str) -> BareJid {
    BareJid::parse(text).unwrap()
}

fn options(options: &[(&str, &[&str])]) -> RoomOptions {
    let values = |values: &[&str]| values.iter().map(|value| (*value).to_owned()).collect();
    options.iter().map(|(name, given)| ((*name).to_owned(), values(given))).collect()
}

fn create(given: &[(&str, &[&str])], affiliations: &[(&str, &str)]) -> ServiceRequest {
    let affiliations = affiliations.iter().map(|(jid, affiliation)| (bare(jid), (*affiliation).to_owned())).collect();
    ServiceRequest::Create { options: options(given), affiliations }
}

fn say(body: &str, id: Option<&str>) -> ServiceRequest {
    ServiceRequest::Say { body: body.to_owned(), id: id.map(str::to_owned), nick: None }
}

fn say_as(nick: &str) -> ServiceRequest {
    ServiceRequest::Say { body: "news".to_owned(), id: None, nick: Some(nick.to_owned()) }
}

fn kick(nick: &str) -> ServiceRequest {
    ServiceRequest::GiveRole { nick: nick.to_owned(), role: "none".to_owned(), reason: Some("flood".to_owned()), seconds: None }
}

fn invite(jid: &str) -> ServiceRequest {
    ServiceRequest::Invite { jid: bare(jid), reason: Some("tea".to_owned()) }
}

fn affiliate(jid: &str, affiliation: &str) -> ServiceRequest {
    ServiceRequest::Affiliate { jid: bare(jid), affiliation: affiliation.to_owned(), reason: None, seconds: None, nick: None }
}

fn destroy_if_idle(days: u32) -> ServiceRequest {
    ServiceRequest::Destroy { end: Destruction::default(), idle_days: Some(days) }
}

/// What was sent because of each request, one after the other.
fn serve(stage: &mut Stage, requests: &[ServiceRequest]) -> String {
    requests.iter().map(|request| stage.serve(request)).collect()
}

/// The payload of the answer to a question.
fn answer(stage: &mut Stage, request: &ServiceRequest) -> conclave_xmpp::Element {
    let answer = stage.answers_to_service(request);
    Stanza::from_text(answer.as_bytes()).unwrap().payloads()[0].clone()
}

#[test]
fn a_room_is_made_as_a_whole_or_not_at_all() {
    let mut stage = Stage::new();
    let said = serve(
        &mut stage,
        &[
            create(&[("colour", &["red"])], &[]),
            create(&[("membersonly", &["maybe"])], &[]),
            create(&[("persistentroom", &["0"])], &[]),
            create(&[], &[("owner@h", "owner"), ("bob@h", "friend")]),
            create(&[], &[("h", "owner")]),
            ServiceRequest::ListOccupants { after: None, max: 9, seats: false },
            create(
                &[
                    ("roomname", &["Garden"]),
                    ("muc#roomconfig_membersonly", &["1"]),
                    ("presencebroadcast", &["moderator", "none"]),
                ],
                &[("bob@h", "member"), ("owner@h", "owner")],
            ),
            create(&[], &[]),
        ],
    );
    expect![[r#"
        SERVICE < <iq from='r@c' id='service' type='error'><error type='modify'><bad-request/><text>colour is not a room configuration field; valid fields are roomname, roomdesc, lang, persistentroom, publicroom, membersonly, allowinvites, getmemberlist, passwordprotectedroom, roomsecret, maxusers, moderatedroom, whois, presencebroadcast, allowpm, forwardmentions, changesubject, slow_mode_duration, historylength, defaulthistorymessages, enablearchiving, archivedays, archivemessages, keeparchive, archivesincemembership, reservednick, showoccupants, contactjid, logs, guests, siteonly, joinrequests</text></error></iq>
        SERVICE < <iq from='r@c' id='service' type='error'><error type='modify'><bad-request/><text>muc#roomconfig_membersonly must be 0, 1, false or true</text></error></iq>
        SERVICE < <iq from='r@c' id='service' type='error'><error type='cancel'><not-acceptable/><text>a room that is created without occupants must be persistent</text></error></iq>
        SERVICE < <iq from='r@c' id='service' type='error'><error type='modify'><bad-request/><text>unknown affiliation "friend"; use owner, admin, member, outcast or none</text></error></iq>
        SERVICE < <iq from='r@c' id='service' type='error'><error type='cancel'><not-allowed/><text>only accounts can be admins or owners</text></error></iq>
        SERVICE < <iq from='r@c' id='service' type='error'><error type='cancel' by='c'><item-not-found/><text>there is no such room</text></error></iq>
        SERVICE < <iq from='r@c' id='service' type='result'/>
        SERVICE < <iq from='r@c' id='service' type='error'><error type='cancel'><conflict/><text>the room already exists</text></error></iq>
    "#]].assert_eq(&said);
    stage.rooms_full = true;
    stage.room = conclave_muc::Room::absent(bare("r@c"));
    expect![[r#"
        SERVICE < <iq from='r@c' id='service' type='error'><error type='wait' by='c'><resource-constraint/><text>the service has reached its maximum number of rooms (`rooms_max`); try again later</text></error></iq>
    "#]].assert_eq(&stage.serve(&create(&[], &[])));
}

#[test]
fn the_room_that_was_made_is_open_at_once() {
    let mut stage = Stage::new();
    stage.serve(&create(&[("membersonly", &["1"])], &[("bob@h", "member"), ("owner@h", "owner")]));
    let script = join("ann", "Ann") + &join("bob", "Bob") + &join("owner", "Owner");
    expect![[r#"
        ann < <presence from='r@c/Ann' type='error'><x #='muc'/><error type='auth' code='407' by='r@c'><registration-required/><text>this room is for members only</text></error></presence>
        bob < <presence from='r@c/Bob'><x #='user'><item affiliation='member' role='participant' jid='bob@h/1'/><status code='110'/></x></presence>
        bob < <message from='r@c' type='groupchat'><subject/></message>
        owner < <presence from='r@c/Bob'><x #='user'><item affiliation='member' role='participant' jid='bob@h/1'/></x></presence>
        bob < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        owner < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator' jid='owner@h/1'/><status code='110'/></x></presence>
        owner < <message from='r@c' type='groupchat'><subject/></message>
    "#]].assert_eq(&stage.play(&script));
}

#[test]
fn nobody_else_can_ask_for_these_things() {
    let mut stage = Stage::opened();
    let ask =
        |name: &str| format!("<iq id='1' type='set' to='r@c'><{name} xmlns='{NS}' jid='x@h' idle-days='1'>hi</{name}></iq>");
    let said: String = ["owner", "admin", "ann"]
        .iter()
        .flat_map(|who| ["create", "say", "invite", "destroy", "affiliations"].map(|name| format!("{who}: {}", ask(name))))
        .map(|line| stage.play(&line))
        .collect();
    assert_eq!((said.lines().count(), said.matches("<service-unavailable/>").count()), (15, 15), "{said}");
    assert!(!stage.room.is_absent());
}

#[test]
fn the_room_itself_speaks_and_says_nothing_twice() {
    let mut stage = Stage::opened();
    stage.play(&join("bob", "Bob"));
    let said =
        serve(&mut stage, &[say("tea & cake", Some("7")), say("tea & cake", Some("7")), say("more", None), say(" ", None)]);
    expect![[r#"
        bob < <message from='r@c' id='7' type='groupchat'><body>tea &amp; cake</body><stanza-id xmlns='urn:xmpp:sid:0' id='00000000000000047b99679d55deb41a' by='r@c'/></message>
        owner < <message from='r@c' id='7' type='groupchat'><body>tea &amp; cake</body><stanza-id xmlns='urn:xmpp:sid:0' id='00000000000000047b99679d55deb41a' by='r@c'/></message>
        SERVICE < <iq from='r@c' id='service' type='result'><posted xmlns='urn:conclave:service:1' id='00000000000000047b99679d55deb41a'/></iq>
        SERVICE < <iq from='r@c' id='service' type='result'><posted xmlns='urn:conclave:service:1' id='00000000000000047b99679d55deb41a'/></iq>
        bob < <message from='r@c' id='000000000000000513fa645b2ee2b4c7' type='groupchat'><body>more</body><stanza-id xmlns='urn:xmpp:sid:0' id='000000000000000513fa645b2ee2b4c7' by='r@c'/></message>
        owner < <message from='r@c' id='000000000000000513fa645b2ee2b4c7' type='groupchat'><body>more</body><stanza-id xmlns='urn:xmpp:sid:0' id='000000000000000513fa645b2ee2b4c7' by='r@c'/></message>
        SERVICE < <iq from='r@c' id='service' type='result'><posted xmlns='urn:conclave:service:1' id='000000000000000513fa645b2ee2b4c7'/></iq>
        SERVICE < <iq from='r@c' id='service' type='error'><error type='modify'><bad-request/><text>the message has no text</text></error></iq>
    "#]].assert_eq(&said);
    expect![[r#"
        ann < <presence from='r@c/Bob'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        ann < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator'/></x></presence>
        bob < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant'/></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/></x></presence>
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='none' role='participant' jid='ann@h/1'/><status code='110'/></x></presence>
        ann < <message from='r@c' id='7' type='groupchat'><body>tea &amp; cake</body><stanza-id xmlns='urn:xmpp:sid:0' id='00000000000000047b99679d55deb41a' by='r@c'/><delay xmlns='urn:xmpp:delay' from='r@c' stamp='2023-11-14T22:13:20.000Z'/></message>
        ann < <message from='r@c' id='000000000000000513fa645b2ee2b4c7' type='groupchat'><body>more</body><stanza-id xmlns='urn:xmpp:sid:0' id='000000000000000513fa645b2ee2b4c7' by='r@c'/><delay xmlns='urn:xmpp:delay' from='r@c' stamp='2023-11-14T22:13:20.000Z'/></message>
        ann < <message from='r@c' type='groupchat'><subject/></message>
    "#]].assert_eq(&stage.play(&join("ann", "Ann")));
    // The room remembers the ids even if it keeps no history, and the last 64 of them.
    stage.serve(&ServiceRequest::Configure(options(&[("historylength", &["0"])])));
    let counts = |stage: &mut Stage, id: usize| stage.serve(&say("news", Some(&format!("n{id}")))).matches("news").count();
    assert!((0..64).all(|id| counts(&mut stage, id) == 3));
    stage.now = stage.now.plus(HOUR_MS);
    assert!((0..64).all(|id| counts(&mut stage, id) == 0));
    assert_eq!((counts(&mut stage, 64), counts(&mut stage, 0)), (3, 3));
}

#[test]
fn the_service_moderates_without_being_there() {
    let mut stage = Stage::opened();
    stage.play(&(join("bob", "Bob") + &join("ann", "Ann")));
    let said = serve(
        &mut stage,
        &[
            kick("Bob"),
            kick("Nobody"),
            affiliate("ann@h", "admin"),
            affiliate("ann@h", "queen"),
            affiliate("owner@h", "none"),
            affiliate("admin@h", "outcast"),
            ServiceRequest::Configure(options(&[("colour", &["red"])])),
            ServiceRequest::Configure(options(&[("moderatedroom", &["true"])])),
            kick("Owner"),
        ],
    );
    expect![[r#"
        bob < <presence from='r@c/Bob' type='unavailable'><x #='user'><status code='307'/><item affiliation='none' role='none' jid='bob@h/1'><reason>flood</reason></item><status code='110'/></x></presence>
        ann < <presence from='r@c/Bob' type='unavailable'><x #='user'><status code='307'/><item affiliation='none' role='none'><reason>flood</reason></item></x></presence>
        owner < <presence from='r@c/Bob' type='unavailable'><x #='user'><status code='307'/><item affiliation='none' role='none' jid='bob@h/1'><actor jid='c/administration'/><reason>flood</reason></item></x></presence>
        SERVICE < <iq from='r@c' id='service' type='result'/>
        SERVICE < <iq from='r@c' id='service' type='error'><query #='admin'><item nick='Nobody' role='none'><reason>flood</reason></item></query><error type='cancel'><item-not-found/><text>no occupant has that nickname</text></error></iq>
        ann < <presence from='r@c/Ann'><x #='user'><item affiliation='admin' role='moderator' jid='ann@h/1'/><status code='110'/></x></presence>
        owner < <presence from='r@c/Ann'><x #='user'><item affiliation='admin' role='moderator' jid='ann@h/1'><actor jid='c/administration'/></item></x></presence>
        ann < <presence from='r@c/Owner'><x #='user'><item affiliation='owner' role='moderator' jid='owner@h/1'/></x></presence>
        SERVICE < <iq from='r@c' id='service' type='result'/>
        SERVICE < <iq from='r@c' id='service' type='error'><query #='admin'><item jid='ann@h' affiliation='queen'/></query><error type='modify'><bad-request/><text>unknown affiliation "queen"; use owner, admin, member, outcast or none</text></error></iq>
        SERVICE < <iq from='r@c' id='service' type='error'><error type='cancel'><conflict/><text>a room must keep an owner</text></error></iq>
        SERVICE < <iq from='r@c' id='service' type='error'><query #='admin'><item jid='admin@h' affiliation='outcast'/></query><error type='cancel'><not-allowed/><text>this user is a service admin, who may join every room</text></error></iq>
        SERVICE < <iq from='r@c' id='service' type='error'><error type='modify'><bad-request/><text>colour is not a room configuration field; valid fields are roomname, roomdesc, lang, persistentroom, publicroom, membersonly, allowinvites, getmemberlist, passwordprotectedroom, roomsecret, maxusers, moderatedroom, whois, presencebroadcast, allowpm, forwardmentions, changesubject, slow_mode_duration, historylength, defaulthistorymessages, enablearchiving, archivedays, archivemessages, keeparchive, archivesincemembership, reservednick, showoccupants, contactjid, logs, guests, siteonly, joinrequests</text></error></iq>
        SERVICE < <iq from='r@c' id='service' type='result'/>
        ann < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        owner < <message from='r@c' type='groupchat'><x #='user'><status code='104'/></x></message>
        owner < <presence from='r@c/Owner' type='unavailable'><x #='user'><status code='307'/><item affiliation='owner' role='none' jid='owner@h/1'><reason>flood</reason></item><status code='110'/></x></presence>
        ann < <presence from='r@c/Owner' type='unavailable'><x #='user'><status code='307'/><item affiliation='owner' role='none' jid='owner@h/1'><actor jid='c/administration'/><reason>flood</reason></item></x></presence>
        SERVICE < <iq from='r@c' id='service' type='result'/>
    "#]].assert_eq(&said);
}

#[test]
fn the_service_sees_everybody_and_all_options() {
    let mut stage = Stage::opened();
    stage.play(&(join("bob", "Bob") + &join("bob/2", "Bob")));
    stage.serve(&affiliate("h", "member"));
    stage.serve(&affiliate("eve@h", "outcast"));
    let lines = |element| {
        let line = |line: Listed| format!("{} {:?} {} {:?}\n", line.jid, line.nick, line.affiliation, line.role);
        Listed::read(&element).into_iter().map(line).collect::<String>()
    };
    expect![[r#"
        bob@h/2 Some("Bob") member Some("participant")
        owner@h/1 Some("Owner") owner Some("moderator")
    "#]]
    .assert_eq(&lines(answer(&mut stage, &ServiceRequest::ListOccupants { after: None, max: 9, seats: false })));
    for (after, expected) in [("A", &["bob@h/2"][..]), ("Bob", &["owner@h/1"]), ("Owner", &[])] {
        let page = answer(&mut stage, &ServiceRequest::ListOccupants { after: Some(after.to_owned()), max: 1, seats: false });
        let jids: Vec<String> = Listed::read(&page).into_iter().map(|row| row.jid).collect();
        assert_eq!(jids, expected, "after {after}");
    }
    expect![[r#"
        eve@h None outcast None
        h None member None
        owner@h None owner None
    "#]]
    .assert_eq(&lines(answer(&mut stage, &ServiceRequest::ListAffiliations { after: None, max: 9 })));
    let second = ServiceRequest::ListAffiliations { after: conclave_xmpp::BareJid::parse("eve@h").ok(), max: 1 };
    assert_eq!(lines(answer(&mut stage, &second)), "h None member None\n");
    let shown = ShownOption::read(&answer(&mut stage, &ServiceRequest::ReadOptions));
    let whois = shown.iter().find(|option| option.name == "whois").unwrap();
    assert_eq!(
        (&whois.values[..], &whois.choices[..]),
        (&["moderators".to_owned()][..], &["moderators".to_owned(), "anyone".to_owned()][..])
    );
    // What is shown can be given back as it is.
    let same = shown.into_iter().map(|option| (option.name, option.values)).collect();
    expect![[r#"
        SERVICE < <iq from='r@c' id='service' type='result'/>
    "#]]
    .assert_eq(&stage.serve(&ServiceRequest::Configure(same)));
}

#[test]
fn an_invitation_opens_a_members_only_room_to_the_person() {
    let mut stage = Stage::opened();
    let mut said = serve(&mut stage, &[invite("bob@h")]);
    stage.serve(&ServiceRequest::Configure(options(&[("membersonly", &["1"]), ("roomsecret", &["sesame"])])));
    stage.serve(&affiliate("eve@h", "outcast"));
    said += &serve(&mut stage, &[invite("bob@h"), invite("bob@h"), invite("admin@h"), invite("eve@h")]);
    said += &stage.play(&list("owner", "<item affiliation='member'/>"));
    expect![[r#"
        SERVICE < <iq from='r@c' id='service' type='result'><x xmlns='jabber:x:conference' jid='r@c' reason='tea'/></iq>
        owner < <message from='r@c'><x #='user'><item jid='bob@h' affiliation='member'/></x></message>
        SERVICE < <iq from='r@c' id='service' type='result'/>
        SERVICE < <iq from='r@c' id='service' type='result'><x xmlns='jabber:x:conference' jid='r@c' password='sesame' reason='tea'/></iq>
        SERVICE < <iq from='r@c' id='service' type='result'><x xmlns='jabber:x:conference' jid='r@c' password='sesame' reason='tea'/></iq>
        SERVICE < <iq from='r@c' id='service' type='error'><error type='cancel'><not-allowed/><text>this user is banned from the room; lift the ban first</text></error></iq>
        owner < <iq from='r@c' id='l' type='result'><query #='admin'><item affiliation='member' jid='bob@h'/></query></iq>
    "#]].assert_eq(&said);
}

#[test]
fn a_room_is_idle_if_nobody_has_used_it_for_so_long() {
    let mut stage = Stage::new();
    stage.serve(&create(&[], &[("owner@h", "owner")]));
    let made = stage.now;
    let days = |days: u64| Timestamp(made.0 + days * DAY_MS + HOUR_MS);
    let idle_for = |stage: &Stage, days_gone| stage.room.idle_for(30, days(days_gone), &stage.service.clock_gaps).is_some();
    assert!(!idle_for(&stage, 29) && idle_for(&stage, 30), "since it was made");
    stage.now = days(20);
    stage.play(&join("owner", "Owner"));
    assert!(!idle_for(&stage, 300), "somebody is there");
    stage.now = days(40);
    stage.play("owner: <presence type='unavailable' to='r@c/Owner'/>");
    assert!(!idle_for(&stage, 69) && idle_for(&stage, 71), "since everybody left");
    stage.now = days(69);
    let early = stage.serve(&destroy_if_idle(30));
    assert!(early.contains("<conflict/>") && !stage.room.is_absent(), "{early}");
    stage.now = days(71);
    stage.service.clock_gaps.add(days(69)..days(71));
    assert!(!idle_for(&stage, 71), "the clock jumped");
    assert!(stage.serve(&destroy_if_idle(30)).contains("<conflict/>"), "after a jump of the clock");
    stage.service.clock_gaps.confirm_until(days(71));
    stage.serve(&destroy_if_idle(30));
    assert!(stage.room.is_absent());
}

#[test]
fn a_posted_message_may_have_any_nick_but_a_user_s() {
    let mut stage = Stage::opened();
    stage.play(&admin("owner", "<item jid='ann@h' affiliation='member' nick='Ann'/>"));
    for (nick, expected) in [
        (" Herald", "owner < <message from='r@c/Herald'"),
        ("Owner", "<conflict/>"),
        ("Owner ", "<conflict/>"),
        ("Ann", "<conflict/>"),
        ("", "<jid-malformed/>"),
        (" ", "visible character"),
        ("..", "dots"),
    ] {
        let said = stage.serve(&say_as(nick));
        assert!(said.contains(expected), "{nick:?}: {said}");
    }

    assert_eq!(stage.kept.len(), 1);
}

#[test]
fn who_takes_the_nick_of_a_posted_message_has_no_claim_on_it() {
    let mut stage = Stage::opened();
    stage.serve(&say_as("Herald"));
    let posted = stage.kept[0].clone();
    assert!(posted.message.occupant_id.is_some() && posted.sender.is_none());

    stage.play(&join("bob", "Herald"));
    let retract = format!("<retract xmlns='urn:xmpp:message-retract:1' id='{}'/>", posted.message.stanza_id);
    let said = stage.play(&format!("bob: <message to='r@c' type='groupchat'>{retract}</message>"));
    assert!(said.contains("only your own messages"), "{said}");
}

#[test]
fn a_posted_message_wakes_the_absent_members_of_a_private_group() {
    for (members_only, expected) in [("0", false), ("1", true)] {
        let mut stage = Stage::opened();
        stage.serve(&ServiceRequest::Configure(options(&[("membersonly", &[members_only])])));

        let context = Context::outside_a_cluster(stage.service.clone().into(), stage.now);
        let Ok(Outcome::Log(posted)) = say("news", None).decided_by(&stage.room, &context) else { panic!("nothing is posted") };
        assert_eq!(stage.room.wakes_members(&posted), expected);
    }
}

#[test]
fn the_written_list_of_affiliations_reads_like_the_parsed_one() {
    let mut stage = Stage::opened();
    for (jid, affiliation, reason, seconds, nick) in [
        ("ann@h", "member", None, None, Some("A'n<n>")),
        ("bob@h", "admin", Some("<b> & 'c'"), None, None),
        ("eve@h", "outcast", None, Some(60), None),
    ] {
        let said = stage.serve(&ServiceRequest::Affiliate {
            jid: bare(jid),
            affiliation: affiliation.to_owned(),
            reason: reason.map(str::to_owned),
            seconds,
            nick: nick.map(str::to_owned),
        });
        assert!(said.contains("type='result'"), "{said}");
    }

    let list = answer(&mut stage, &ServiceRequest::ListAffiliations { after: None, max: 9 });
    let rows = Listed::read_written(&list.to_string());
    assert_eq!(rows, Listed::read(&list));
    assert!(rows[0].nick.is_some() && rows[1].reason.is_some() && rows[2].until.is_some(), "{rows:?}");
}
