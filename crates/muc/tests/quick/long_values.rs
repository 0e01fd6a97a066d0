//! The limits on the strings and lists that users send to rooms and to the service.

use conclave_muc::discovery::{self, CommandCaller, ServiceReply, plan_command};
use conclave_muc::service_request::ServiceRequest;
use conclave_muc::{Affiliation, Change, Room};
use conclave_xmpp::{BareJid, Contacts, Nick, Stanza, ns};

use crate::stage::{JOIN, Stage, admin, configure, join};

/// The words of the refusal with `N` for the limit, the limit, and what is sent because of a value of some length.
type Row = (&'static str, usize, fn(&mut Stage, usize) -> String);

const LIMITS: &[Row] = &[
    ("the text of a request to join may have at most N characters", 500, |stage, n| {
        stage.play(&configure(&[("muc#roomconfig_persistentroom", "1"), ("muc#roomconfig_joinrequests", "1")]));
        stage.play(&crate::asking_to_join::ask_with("bob", "Bob", &text(n)))
    }),
    ("a nickname may have at most N characters", 128, |stage, n| stage.play(&join("bob", &text(n)))),
    ("a nickname may have at most N characters", 128, |_, n| Stage::new().play(&join("bob", &text(n)))),
    ("a nickname may have at most N characters", 128, |stage, n| stage.play(&format!("ann: <presence to='r@c/{}'/>", text(n)))),
    ("a nickname may have at most N characters", 128, |stage, n| {
        set(stage, "query", ns::REGISTER, &form([("muc#register_roomnick", text(n))]))
    }),
    ("a nickname may have at most N characters", 128, |stage, n| {
        stage.play(&admin("owner", &format!("<item jid='bob@h' affiliation='member' nick='{}'/>", text(n))))
    }),
    ("a presence in a room may have at most N bytes", 8192, |stage, n| {
        stage.play(&format!("bob: <presence to='r@c/Bob'>{JOIN}{}</presence>", xml("status", n)))
    }),
    ("a presence in a room may have at most N bytes", 8192, |stage, n| {
        stage.play(&format!("ann: <presence to='r@c/Ann'>{}</presence>", xml("status", n)))
    }),
    ("a password may have at most N characters", 256, |_, n| {
        Stage::new().play(&format!(
            "bob: <presence to='r@c/Bob'><x xmlns='{}'><password>{}</password></x></presence>",
            ns::MUC,
            text(n)
        ))
    }),
    ("to the room may have at most N bytes", 65_536, |stage, n| say(stage, &xml("body", n))),
    ("a subject may have at most N characters", 4000, |stage, n| say(stage, &format!("<subject>{}</subject>", text(n)))),
    ("a message id may have at most N bytes", 1024, |stage, n| say(stage, &naming("origin-id", ns::STANZA_ID, n))),
    ("a message id may have at most N bytes", 1024, |stage, n| say(stage, &naming("replace", ns::CORRECT, n))),
    ("a message id may have at most N bytes", 1024, |stage, n| say(stage, &naming("retract", ns::RETRACT, n))),
    ("a message id may have at most N characters", 255, |stage, n| {
        stage.serve(&ServiceRequest::Say { body: "hi".into(), id: Some(text(n)), nick: None })
    }),
    ("a nickname may have at most N characters", 128, |stage, n| {
        stage.serve(&ServiceRequest::Say { body: "hi".into(), id: None, nick: Some(text(n)) })
    }),
    ("a reason may have at most N characters", 1000, |stage, n| {
        stage.play(&admin("owner", &format!("<item nick='Ann' role='none'>{}</item>", reason(n))))
    }),
    ("a reason may have at most N characters", 1000, |stage, n| {
        stage.play(&admin("owner", &format!("<item jid='bob@h' affiliation='outcast'>{}</item>", reason(n))))
    }),
    ("a reason may have at most N characters", 1000, |stage, n| {
        say(stage, "<body>oops</body>");
        let moderate = format!("moderate id='{}'", stage.kept[0].message.stanza_id);
        set(stage, &moderate, ns::MODERATE, &format!("<retract xmlns='{}'/>{}", ns::RETRACT, reason(n)))
    }),
    ("a reason may have at most N characters", 1000, |stage, n| {
        tell(stage, &format!("<invite to='bob@h'>{}</invite>", reason(n)))
    }),
    ("a reason may have at most N characters", 1000, |stage, n| {
        tell(stage, &format!("<decline to='ann@h'>{}</decline>", reason(n)))
    }),
    ("a reason may have at most N characters", 1000, |stage, n| {
        stage.serve(&ServiceRequest::Invite { jid: bare("bob@h"), reason: Some(text(n)) })
    }),
    ("a reason may have at most N characters", 1000, |_, n| {
        destroy_rooms("s", &form([("rooms", "r@c".into()), ("reason", text(n))]))
    }),
    ("a reason or a password may have at most N characters", 1000, |stage, n| {
        set(stage, "query", ns::MUC_OWNER, &format!("<destroy>{}</destroy>", reason(n)))
    }),
    ("a reason or a password may have at most N characters", 1000, |stage, n| {
        set(stage, "query", ns::MUC_OWNER, &format!("<destroy><password>{}</password></destroy>", text(n)))
    }),
    ("a message may have at most N invitations", 20, |stage, n| tell(stage, &"<invite to='bob@h'/>".repeat(n))),
    ("a thread id may have at most N bytes", 1024, |stage, n| {
        tell(stage, &format!("<invite to='bob@h'><continue thread='{}'/></invite>", id(n)))
    }),
    ("the request may have at most N items", 200, |stage, n| {
        stage.play(&admin("owner", &each(n, |number| format!("<item jid='m{number}@h' affiliation='member'/>"))))
    }),
    ("at most N items that concern the same occupant", 4, |stage, n| {
        let item = |number: usize| format!("<item nick='Ann' role='{}'/>", ["moderator", "participant"][number % 2]);
        stage.play(&admin("owner", &each(n, item)))
    }),
    ("at most N items that concern the same occupant", 4, |stage, n| {
        stage.play(&admin("owner", &"<item jid='h' affiliation='member'/>".repeat(n)))
    }),
    ("a form may have at most N fields", 200, |stage, n| {
        set(stage, "query", ns::MUC_OWNER, &form(vec![("unknown", String::new()); n]))
    }),
    ("roomname must have at most N characters", 100, |stage, n| choose(stage, "roomname", &text(n))),
    ("roomdesc must have at most N characters", 2000, |stage, n| choose(stage, "roomdesc", &text(n))),
    ("lang must have at most N characters", 64, |stage, n| choose(stage, "lang", &text(n))),
    ("roomsecret must have at most N characters", 256, |stage, n| choose(stage, "roomsecret", &text(n))),
    ("logs must have at most N characters", 1000, |stage, n| choose(stage, "logs", &format!("https://{}", id(n - 8)))),
    ("contactjid must have at most N addresses", 10, |stage, n| choose(stage, "contactjid", &values("a@h", n))),
    ("without the picture; the maximum is N", 8192, |stage, n| {
        set(stage, "vCard", ns::VCARD, &xml("NOTE", n - " xmlns='vcard-temp'".len()))
    }),
    ("a room may have at most N pictures", 5, |stage, n| {
        set(stage, "vCard", ns::VCARD, &"<PHOTO><BINVAL>R0lGODlh</BINVAL></PHOTO>".repeat(n))
    }),
    ("title must have at most N characters", 50, |stage, n| hat(stage, "create", [("uri", "u:1".into()), ("title", text(n))])),
    ("uri must have at most N characters", 200, |stage, n| {
        hat(stage, "create", [("uri", format!("u:{}", text(n - 2))), ("title", text(1))])
    }),
    ("hue must have at most N characters", 32, |stage, n| {
        hat(stage, "create", [("uri", "u:1".into()), ("title", text(1)), ("hue", "0".repeat(n))])
    }),
    ("a room may have at most N hats", 32, |stage, n| each(n, |number| create_hat(stage, &format!("u:{number}")))),
    ("wears the maximum of N hats", 8, |stage, n| {
        each(n, |number| create_hat(stage, &format!("u:{number}")) + &assign_hat(stage, "bob", &format!("u:{number}")))
    }),
    ("at most N users may wear the same hat", 500, |stage, n| {
        create_hat(stage, "u:1") + &each(n, |number| assign_hat(stage, &format!("m{number}"), "u:1"))
    }),
    ("a sessionid may have at most N characters", 200, |stage, n| {
        set(stage, &format!("command node='urn:xmpp:hats:commands:list' sessionid='{}'", text(n)), ns::COMMANDS, "")
    }),
    ("a sessionid may have at most N characters", 200, |_, n| destroy_rooms(&text(n), "")),
    ("must have 1 to N addresses", 100, |_, n| destroy_rooms("s", &form([("rooms", values("r@c", n))]))),
    ("the maximum of N tokens", 50, |stage, n| each(n, |_| set(stage, "request", ns::INVITE_TOKENS, ""))),
    ("a queryid may have at most N bytes", 1024, |stage, n| set(stage, &format!("query queryid='{}'", id(n)), ns::MAM, "")),
    ("a search may have at most N words", 10, |stage, n| set(stage, "query", ns::MAM, &form([("withtext", "a ".repeat(n))]))),
    ("a search may have at most N characters", 500, |stage, n| set(stage, "query", ns::MAM, &form([("withtext", text(n))]))),
    ("ids must have at most N ids", 250, |stage, n| set(stage, "query", ns::MAM, &form([("ids", values("x", n))]))),
    ("a message id may have at most N bytes", 1024, |stage, n| set(stage, "query", ns::MAM, &form([("ids", id(n))]))),
    ("a message id may have at most N bytes", 1024, |stage, n| set(stage, "query", ns::MAM, &form([("after-id", id(n))]))),
    ("a message id may have at most N bytes", 1024, |stage, n| set(stage, "query", ns::MAM, &form([("before-id", id(n))]))),
    ("an id in a result set may have at most N bytes", 4096, |stage, n| set(stage, "query", ns::MAM, &page("before", n))),
    ("an id in a result set may have at most N bytes", 4096, |stage, n| {
        stage.play(&format!("ann: {}", iq("get", "r@c", "query", ns::DISCO_ITEMS, &page("after", n))))
    }),
    ("an id in a result set may have at most N bytes", 4096, |_, n| ask_service("query", ns::DISCO_ITEMS, &page("after", n))),
    ("words and at most N characters", 500, |_, n| ask_service("search", ns::CHANNEL_SEARCH, &form([("q", text(n))]))),
    ("a search must have 1 to N words", 10, |_, n| ask_service("search", ns::CHANNEL_SEARCH, &form([("q", "a ".repeat(n))]))),
];

#[test]
fn each_value_passes_at_its_limit_and_is_refused_above_it_by_name() {
    let mut wrong = Vec::new();
    for (row, (words, max, send)) in LIMITS.iter().enumerate() {
        let words = words.replace('N', &max.to_string());
        let (within, above) = (send(&mut with_ann(), *max), send(&mut with_ann(), max + 1));
        // No archive has a message with such an id.
        let passes = !within.contains("<error ") || within.contains("there is no message");
        if !passes || !above.contains(&words) {
            wrong.push(format!("row {row}, {words}: {within:.300} and then {above:.300}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn longer_values_that_a_room_already_has_stay_usable() {
    let (mut stage, long, nick) = (with_ann(), text(5000), text(300));
    stage.happen(Change::Register {
        jid: bare("bob@h"),
        nick: Nick::parse(&nick).unwrap(),
        affiliation: Affiliation::Member,
        is_of_domain: false,
        wants_copies: false,
    });
    say(&mut stage, "<subject>short</subject>");
    let mut state = stage.room.state().unwrap();
    state.subject.as_mut().unwrap().text = long.as_str().into();
    std::sync::Arc::make_mut(&mut state.config).description.clone_from(&long);
    stage.room = Room::with_state(stage.room.jid().clone(), state);
    let sent = [
        stage.play(&join("bob", &nick)),
        stage.play(&format!("bob: <presence to='r@c/{nick}'><show>away</show></presence>")),
        stage.play(&admin("owner", &format!("<item jid='bob@h' affiliation='admin' nick='{nick}'/>"))),
        stage.play(&admin("owner", &format!("<item nick='{nick}' role='none'/>"))),
        say(&mut stage, &format!("<subject>{long}</subject>")),
        choose(&mut stage, "roomdesc", &long),
    ];
    sent.iter().for_each(|sent| assert!(!sent.is_empty() && !sent.contains("<error "), "{sent}"));
}

#[test]
fn an_error_quotes_only_the_ends_of_a_long_value() {
    let sent = set(&mut with_ann(), "query", ns::MAM, &form([("with", format!("@{}", text(50_000)))]));
    assert!(sent.len() < 5000 && sent.contains("with \"@ää") && sent.contains("ää\" is not a JID"), "{sent:.200}");
}

#[test]
fn a_room_keeps_a_repeated_choice_once() {
    let mut stage = with_ann();
    choose(&mut stage, "getmemberlist", &values("visitor", 1000));
    assert_eq!(stage.room.state().unwrap().config.member_list.len(), 1);
}

#[test]
fn few_affiliations_with_long_reasons_fill_the_lists_and_can_be_removed() {
    let mut stage = with_ann();
    let mut ban = |set: usize| {
        let item =
            |number| format!("<item jid='b{set}-{number}@h' affiliation='outcast'><reason>{}</reason></item>", ">".repeat(1000));
        stage.play(&admin("owner", &each(200, item)))
    };
    assert!(!ban(0).contains("<error "));
    assert!(ban(1).contains("affiliation lists may have at most 2097152 bytes"));
    assert!(!stage.play(&admin("owner", "<item jid='b0-0@h' affiliation='none'/>")).contains("<error "));
}

#[test]
fn the_list_of_who_wears_which_hat_has_a_limit_in_bytes() {
    let mut stage = with_ann();
    let uris = [1, 2].map(|number| format!("u:{number}{}", ">".repeat(197)));
    let sent = each(2, |hat| {
        create_hat(&mut stage, &uris[hat]) + &each(500, |number| assign_hat(&mut stage, &format!("{number:01023}"), &uris[hat]))
    });
    assert!(!sent.contains("<error "));
    let more = format!("u:3{}", ">".repeat(197));
    let sent = create_hat(&mut stage, &more) + &each(100, |number| assign_hat(&mut stage, &format!("{number:01023}"), &more));
    assert!(sent.contains("the list of who wears which hat may have at most 2097152 bytes"));
    assert!(hat(&mut stage, "list-assigned", []).len() < 2_097_152);
}

fn with_ann() -> Stage {
    let mut stage = Stage::opened();
    stage.service.groupchat_bytes_max = 65_536;
    stage.play(&join("ann", "Ann"));
    stage
}

fn bare(jid: &str) -> BareJid {
    BareJid::parse(jid).unwrap()
}

/// Has more bytes than characters.
fn text(chars: usize) -> String {
    "ä".repeat(chars)
}

fn id(bytes: usize) -> String {
    "i".repeat(bytes)
}

/// An element that has so many bytes after escaping, and far fewer before.
fn xml(name: &str, bytes: usize) -> String {
    let inside = bytes - format!("<{name}></{name}>").len();
    format!("<{name}>{}{}</{name}>", ">".repeat(inside / 4), id(inside % 4))
}

fn reason(chars: usize) -> String {
    format!("<reason>{}</reason>", text(chars))
}

fn naming(name: &str, namespace: &str, bytes: usize) -> String {
    format!("<{name} xmlns='{namespace}' id='{}'/>", id(bytes))
}

fn page(name: &str, bytes: usize) -> String {
    format!("<set xmlns='{}'><{name}>{}</{name}></set>", ns::RSM, id(bytes))
}

fn each(count: usize, one: impl FnMut(usize) -> String) -> String {
    (0..count).map(one).collect()
}

fn values(value: &str, count: usize) -> String {
    vec![value; count].join("</value><value>")
}

fn form<'a>(fields: impl IntoIterator<Item = (&'a str, String)>) -> String {
    let field = |(var, value)| format!("<field var='{var}'><value>{value}</value></field>");
    format!("<x xmlns='jabber:x:data' type='submit'>{}</x>", fields.into_iter().map(field).collect::<String>())
}

/// `tag` is the name of the payload, with its attributes.
fn iq(kind: &str, to: &str, tag: &str, namespace: &str, content: &str) -> String {
    let name = tag.split(' ').next().unwrap();
    format!("<iq id='i' type='{kind}' to='{to}'><{tag} xmlns='{namespace}'>{content}</{name}></iq>")
}

fn set(stage: &mut Stage, tag: &str, namespace: &str, content: &str) -> String {
    stage.play(&format!("owner: {}", iq("set", "r@c", tag, namespace, content)))
}

fn say(stage: &mut Stage, content: &str) -> String {
    stage.play(&format!("owner: <message to='r@c' type='groupchat'>{content}</message>"))
}

fn tell(stage: &mut Stage, content: &str) -> String {
    stage.play(&format!("owner: <message to='r@c'><x xmlns='{}'>{content}</x></message>", ns::MUC_USER))
}

fn choose(stage: &mut Stage, field: &str, value: &str) -> String {
    stage.play(&configure(&[(&format!("muc#roomconfig_{field}"), value)]))
}

fn hat<const N: usize>(stage: &mut Stage, command: &str, fields: [(&str, String); N]) -> String {
    let form = form(fields).replace("var='", "var='hats#");
    set(stage, &format!("command node='urn:xmpp:hats:commands:{command}'"), ns::COMMANDS, &form)
}

fn create_hat(stage: &mut Stage, uri: &str) -> String {
    hat(stage, "create", [("uri", uri.into()), ("title", text(1))])
}

fn assign_hat(stage: &mut Stage, who: &str, uri: &str) -> String {
    hat(stage, "assign", [("uri", uri.into()), ("jid", format!("{who}@h"))])
}

/// The service's answer, unless it needs the list of rooms.
fn ask_service(name: &str, namespace: &str, content: &str) -> String {
    let stanza = Stanza::from_text(iq("get", "c", name, namespace, content).as_bytes()).unwrap();
    match discovery::reply(&stanza, &Contacts::default(), "name") {
        ServiceReply::Now(answer) => format!("{answer:?}"),
        ServiceReply::Rooms(_) => String::new(),
    }
}

/// The error of the service's command, if any.
fn destroy_rooms(session_id: &str, form: &str) -> String {
    let command = format!("command node='http://prosody.im/protocol/muc#destroy' sessionid='{session_id}'");
    let stanza = Stanza::from_text(iq("set", "c", &command, ns::COMMANDS, form).as_bytes()).unwrap();
    let caller = CommandCaller { account: &bare("admin@h"), service: &Stage::new().service, domain: &bare("c") };
    plan_command(&stanza, &caller, "id").unwrap().err().map(|error| error.to_element().to_string()).unwrap_or_default()
}
