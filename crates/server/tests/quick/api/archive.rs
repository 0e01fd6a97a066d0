//! Reading and retracting messages, by the API and by commands.

use std::fs;
use std::os::unix::fs::FileExt;

use conclave_testkit::Execute;
use serde_json::json;

use super::{Api, JSON};
use crate::common::{CONCLAVE, Reach, between};

const MESSAGES: &str = "/v1/rooms/garden/messages";

/// Creates the rooms `hall` and `garden`, and posts three messages to the second. Returns a token, and the messages' ids.
fn post(api: &Api) -> (String, [String; 3]) {
    let token = api.token("backend", "rooms,messages,archive,moderate");
    for name in ["hall", "garden"] {
        assert_eq!(api.ask("POST /v1/rooms", &[&token, JSON], json!({"name": name}).to_string().as_bytes()).status, 201);
    }
    for body in ["Roses", "buy\nnow\u{9b}", "more roses"] {
        let post = json!({"body": body, "nick": "Gardener"}).to_string();
        assert_eq!(api.ask(&format!("POST {MESSAGES}"), &[&token, JSON], post.as_bytes()).status, 204);
    }

    let page = api.ask(&format!("GET {MESSAGES}"), &[&token], b"").json();
    (token, [0, 1, 2].map(|place: usize| page["messages"][place]["id"].as_str().unwrap().to_owned()))
}

#[test]
fn a_backend_reads_searches_and_retracts() {
    let api = Api::start();
    let (token, [first, spam, last]) = post(&api);
    let get = |rest: &str| api.ask(&format!("GET {MESSAGES}{rest}"), &[&token], b"").json();
    let [oldest, newest] = [&first, &last].map(|id| get(&format!("/{id}")));
    assert_eq!(oldest["body"], "Roses");

    assert_eq!(get("?limit=1"), json!({"messages": [oldest], "next": first}));
    assert_eq!(get("?limit=1&direction=backward"), json!({"messages": [newest], "next": last}));
    assert_eq!(get(&format!("?after={spam}")), json!({"messages": [newest], "next": null}));
    assert_eq!(get(&format!("?before={spam}")), json!({"messages": [oldest], "next": null}));
    assert_eq!(get("?contains=ROSES"), json!({"messages": [oldest, newest], "next": null}));
    for query in ["?sender=romeo", "?start=2999-01-01T00:00:00Z", "?end=2001-01-01T00:00:00Z"] {
        assert_eq!(get(query), json!({"messages": [], "next": null}), "{query}");
    }

    for (request, status, part) in [
        ("GET /v1/rooms/hall/messages".to_owned(), 200, "[]"),
        ("GET /v1/rooms/cellar/messages".to_owned(), 404, "there is no room"),
        (format!("GET /v1/rooms/hall/messages/{spam}"), 404, "no message"),
        (format!("DELETE /v1/rooms/hall/messages/{spam}"), 404, "no message"),
        (format!("GET {MESSAGES}?after=nothing"), 404, "no message"),
        (format!("GET {MESSAGES}?start=yesterday"), 400, "start must be a time"),
        (format!("GET {MESSAGES}?contains=%00"), 400, "U+0000"),
        (format!("DELETE {MESSAGES}/{spam}?reason=%01"), 400, "U+0001"),
        (format!("DELETE {MESSAGES}/{spam}?reason=spam"), 204, ""),
        (format!("DELETE {MESSAGES}/{spam}"), 204, ""),
        (format!("GET {MESSAGES}/{spam}"), 200, r#""retracted":true"#),
        (format!("GET {MESSAGES}?contains=buy"), 200, "[]"),
        (format!("GET {MESSAGES}?content_kind=retraction"), 200, &format!(r#""target":"{spam}""#)),
        (format!("GET {MESSAGES}?content_kind=text"), 200, r#""content_kind":"text""#),
        (format!("GET {MESSAGES}?content_kind=reaction"), 200, "[]"),
        (format!("GET {MESSAGES}?content_kind=poem"), 400, "must be one of"),
    ] {
        let said = api.ask(&request, &[&token], b"");
        assert!(said.status == status && said.body.contains(part), "{request}: {said:?}");
    }
    assert_eq!(get("")["messages"].as_array().unwrap().len(), 4, "three posts and one notice");
}

#[test]
fn only_a_backend_that_knows_its_id_reads_a_message_that_asks_not_to_be_stored() {
    let api = Api::start();
    let token = api.token("filter", "archive");
    CONCLAVE.at(&api.node.dir, &["user", "add", "ann"]).env("CONCLAVE_PASSWORD", "password").execute().success();
    CONCLAVE.at(&api.node.dir, &["settings", "set", "events", "message.sent"]).execute().success();

    let mut ann = api.node.bind("ann", "desk");
    ann.create_room("garden", "Ann");
    let to = "to='garden@conference.localhost'";
    ann.ask(
        &format!("<message type='groupchat' {to}><body>hush</body><no-store xmlns='urn:xmpp:hints'/></message>"),
        "<stanza-id",
    );
    let id = between(&ann.until("</message>"), " id='", "'");

    let get = |rest: &str| api.ask(&format!("GET {MESSAGES}{rest}"), &[&token], b"").json();
    assert_eq!(get(&format!("/{id}"))["body"], "hush");
    assert_eq!(get(""), json!({"messages": [], "next": null}));

    let form = format!(
        "<x xmlns='jabber:x:data' type='submit'><field var='FORM_TYPE'><value>urn:xmpp:mam:2</value></field>\
         <field var='ids'><value>{id}</value></field></x>"
    );
    ann.ask(&format!("<iq type='set' id='q' {to}><query xmlns='urn:xmpp:mam:2'>{form}</query></iq>"), "<item-not-found");
}

#[test]
fn a_posted_payload_comes_back_unchanged() {
    let api = Api::start();
    let (token, _) = post(&api);
    let send = |body: &str| api.ask(&format!("POST {MESSAGES}"), &[&token, JSON], body.as_bytes());

    let payload = r#""json":[-93.31137037688033,18446744073709551615,"a\r\n\t<é"]"#;
    assert_eq!(send(&format!("{{{payload}}}")).status, 204);
    let listed = api.ask(&format!("GET {MESSAGES}"), &[&token], b"").body;
    assert!(listed.contains(payload), "{listed}");
}

/// Overwrites the first byte of `text` in the node's archive.
fn damage(api: &Api, text: &[u8]) {
    let shards = fs::read_dir(api.node.dir.join("archive")).unwrap().flatten();
    let mut files = shards.filter_map(|shard| fs::read_dir(shard.path()).ok()).flatten().flatten();
    let found = files.find_map(|file| {
        let offset = fs::read(file.path()).ok()?.windows(text.len()).position(|part| part == text)?;
        Some((file.path(), offset as u64))
    });

    let (segment, offset) = found.unwrap();
    fs::File::options().write(true).open(segment).unwrap().write_all_at(b"?", offset).unwrap();
}

#[test]
fn a_gap_in_the_archive_fails_a_read_but_not_a_retraction() {
    let api = Api::start();
    let (token, [_, spam, _]) = post(&api);
    damage(&api, b"<body>buy");

    for rest in [String::new(), "?contains=buy".to_owned(), format!("/{spam}")] {
        let said = api.ask(&format!("GET {MESSAGES}{rest}"), &[&token], b"");
        assert!(said.status == 503 && said.body.contains("missing here or damaged"), "{rest}: {said:?}");
    }
    assert_eq!(api.ask(&format!("DELETE {MESSAGES}/{spam}"), &[&token], b"").status, 204);
}

#[test]
fn the_commands_print_each_message_on_one_line() {
    let api = Api::start();
    let (_, [_, spam, _]) = post(&api);
    let room = |words: &[&str]| CONCLAVE.at(&api.node.dir, &[&["room"], words].concat()).execute();

    let newest = room(&["messages", "garden", "--direction", "backward", "--limit", "2"]);
    let texts: Vec<&str> = newest.stdout.lines().map(|line| line.split_once("Gardener: ").unwrap().1).collect();
    assert_eq!(texts, [r"buy\nnow\u{9b}", "more roses"]);
    assert!(newest.stderr.contains(&format!("continue with --before {spam}")), "{}", newest.stderr);

    assert!(room(&["messages", "garden", "--start", "yesterday"]).stderr.contains("must be a timestamp"));
    assert!(room(&["messages", "garden", "--contains", "\u{1}"]).stderr.contains("XML does not allow"));
    assert!(room(&["message", "garden", ""]).stderr.contains("no message"));

    assert!(room(&["retract", "garden", &spam]).status.success());
    assert!(room(&["message", "garden", &spam]).stdout.ends_with("Gardener: [retracted]\n"));
}
