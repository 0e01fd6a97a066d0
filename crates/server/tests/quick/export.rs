//! The export of an account (XEP-0227), by the command and by the HTTP API.

use conclave_testkit::{net, within};
use conclave_xmpp::{Element, stanza_text};
use expect_test::expect_file;
use serde_json::Value;

use crate::common::account::{furnish, large_text, request};
use crate::common::{CONCLAVE, LIMIT, Reach, small};

/// The `<user/>` element of a well-formed document.
fn user(document: &str) -> Element {
    let root = stanza_text::element(document.split_once('\n').unwrap().1.as_bytes()).unwrap();
    root.into_children().flat_map(Element::into_children).next().unwrap()
}

#[test]
fn an_export_has_all_data_of_the_account() {
    let dir = tempfile::tempdir().unwrap();
    let node = small::serve(dir.path(), "");
    request(&mut furnish(&node), "set", "<prefs xmlns='urn:xmpp:mam:2' default='roster'/>");
    let subscribe = "<subscribe node='urn:example:keys' jid='user@localhost'/>";
    request(
        &mut node.bind("user", "r"),
        "set",
        &format!("<pubsub xmlns='http://jabber.org/protocol/pubsub'>{subscribe}</pubsub>"),
    );
    let mut other = node.bind("user2", "r");
    other.send("<presence type='subscribe' to='user@localhost'><status>It is I</status></presence>");
    let export = |name| CONCLAVE.run(&node.dir, &["user", "export", name]);
    let document = within(LIMIT, "the request", || Some(export("user").success()).filter(|xml| xml.contains("It is I")));
    assert!(user(&document).is("user", "urn:xmpp:pie:0"));
    expect_file![concat!(env!("CARGO_MANIFEST_DIR"), "/tests/quick/export.xml")]
        .assert_eq(&document.replace(&large_text(), "LARGE"));
    assert!(export("user").outcome().1.contains("`conclave room purge --sender user --since 1970-01-01T00:00:00Z --json` lists"));
    node.admin().run("room purge --sender user --since 1970-01-01T00:00:00Z --json").success();
    assert!(export("nobody").failure().contains("nobody@localhost"));
}

#[test]
fn a_full_account_is_exported_in_pages_with_each_message_once() {
    let dir = tempfile::tempdir().unwrap();
    let node = small::serve(
        dir.path(),
        "api = [\"127.0.0.1:0\"]\n[limits]\nsession_stanzas_per_second = 0\naccount_bytes_per_minute = 0\n",
    );
    let mut owner = furnish(&node);
    for number in 0..30 {
        let notes = format!("<notes xmlns='urn:example:{number}'>{}</notes>", large_text());
        request(&mut owner, "set", &format!("<query xmlns='jabber:iq:private'>{notes}</query>"));
    }
    let bodies: Vec<String> = (0..100).map(|number| format!("{number:06000}")).collect();
    bodies
        .iter()
        .for_each(|body| owner.send(&format!("<message type='chat' to='user2@localhost'><body>{body}</body></message>")));
    request(&mut owner, "get", "<query xmlns='jabber:iq:roster'/>");
    let document = CONCLAVE.run(&node.dir, &["user", "export", "user"]).success();
    assert_eq!(document.matches(&large_text()).count(), 32);
    let archive = user(&document).into_children().filter(|child| child.is("archive", "urn:xmpp:pie:0#mam"));
    let forwarded = archive.flat_map(Element::into_children).flat_map(Element::into_children);
    let found =
        forwarded.flat_map(Element::into_children).filter_map(|message| Some(message.child("body", "jabber:client")?.text()));
    assert!(found.eq(bodies));

    let disk: Value = serde_json::from_str(&CONCLAVE.run(&node.dir, &["disk", "--json"]).success()).unwrap();
    assert!(disk["rooms"][0].is_null() && disk["accounts"].to_string().contains("user@localhost"), "{disk}");

    let (url, token) =
        (node.await_said("HTTP API on http://"), CONCLAVE.run(&node.dir, &["token", "add", "t", "--may", "accounts"]).success());
    let get = |query: &str| -> Value {
        let head = format!(
            "GET /v1/accounts/user/export{query} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nAuthorization: Bearer {}\r\n",
            token.trim()
        );
        let response = net::request(url.split_once("/v1").unwrap().0, &head, Some(LIMIT));
        serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap()
    };
    let pages = std::iter::successors(Some(get("")), |page| Some(get(&format!("?page={}", page["next"].as_str()?))));
    let pages: Vec<String> = pages.map(|page| page["xml"].as_str().unwrap().to_owned()).collect();
    assert_eq!((pages.len(), pages.concat() == document), (5, true));
    assert_eq!(get("?page=storage.999999")["status"], 404, "a page of another account of this name");
    assert_eq!(get("?page=archive-x")["status"], 422);
    assert_eq!(get(&format!("?page=archive-{}", u64::MAX))["xml"], "\n</archive>\n</user></host></server-data>\n");
}
