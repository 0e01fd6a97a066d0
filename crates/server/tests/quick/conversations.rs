//! The list of conversations, by XMPP, by the API and by the command.

use serde_json::{Value, json};

use crate::common::api::Api;
use crate::common::conversations::{MARKERS, add_user, address, summary};
use crate::common::{RawClient, Reach};

const PATH: &str = "GET /v1/accounts/ann/conversations";

fn site() -> (Api, RawClient) {
    let api = Api::start();
    add_user(&api.node.admin(), "ann");
    let ann = api.node.bind("ann", "desk");
    (api, ann)
}

/// Creates a room with the messages `one` and `two`.
fn create(api: &Api, room: &str, options: &str) {
    let admin = api.node.admin();
    admin.run(format!("room create {room} {options}").trim()).success();
    for text in ["one", "two"] {
        admin.run(&format!("room say {room} {text} --nick Bot")).success();
    }
}

#[test]
fn the_client_the_api_and_the_command_count_from_the_marker() {
    let (api, mut ann) = site();
    create(&api, "garden", "");
    ann.add_bookmark(&address("garden"));
    ann.add_bookmark("no address");
    ann.publish_item(MARKERS, &address("garden"), "<nonsense xmlns='urn:example'/>");
    assert_eq!(ann.unread_counts(), ["garden 2"]);

    let archive = ann.archive("garden");
    ann.mark_read("garden", &archive[0].0);
    assert_eq!(ann.unread_counts(), ["garden 1"]);
    let named = format!("<room jid='Garden@conference.localhost' after='{}'/>", archive[1].0);
    assert_eq!(summary(&ann.conversations("", &named).unwrap()), ["garden 0"]);

    let token = api.token("backend", "accounts,archive");
    let page = api.ask(PATH, &[&token], b"").json();
    let time = page["conversations"][0]["last"]["time"].as_str().unwrap();
    let last = json!({"id": archive[1].0, "time": time, "nick": "Bot", "text": "two", "encrypted": false});
    let row = json!({"jid": address("garden"), "count": 1, "exact": true, "error": null, "last": last});
    assert_eq!(page, json!({"conversations": [row], "next": null}));
    api.node.admin().succeeds("user conversations ann", &format!("garden@conference.localhost: 1 unread; {time} Bot: two"));

    add_user(&api.node.admin(), "bob");
    api.node
        .bind("bob", "desk")
        .ask("<message to='ann@localhost/desk' type='chat'><body>hi</body></message><presence/>", "<presence");
    ann.until("<body>hi</body>");
    assert_eq!(summary(&ann.conversations("direct='true'", "").unwrap()), ["bob 1"]);
    assert_eq!(api.ask(&format!("{PATH}?direct=true"), &[&token], b"").json()["conversations"][0]["last"]["text"], "hi");
}

#[test]
fn a_bookmark_opens_no_room_and_the_api_waives_only_passwords_and_guards() {
    let (api, mut ann) = site();
    let rooms = [
        ("banned", ""),
        ("club", "membersonly=1"),
        ("guarded", ""),
        ("secret", "passwordprotectedroom=1 roomsecret=word"),
        ("unkept", "enablearchiving=0"),
    ];
    for (room, options) in rooms {
        create(&api, room, options);
        ann.add_bookmark(&address(room));
    }
    ann.add_bookmark(&address("void"));
    ann.add_bookmark("yonder@rooms.example.test");
    api.node.admin().run("room affiliate banned ann outcast").success();
    api.node.admin().run("settings set guarded_joins guarded").success();

    let closed = ["banned forbidden", "club forbidden", "guarded forbidden", "secret forbidden"];
    assert_eq!(ann.unread_counts(), [&closed[..], &["unkept no-archive", "void gone", "yonder remote"]].concat());
    let named: String = rooms[..4].iter().map(|(room, _)| format!("<room jid='{}'/>", address(room))).collect();
    assert_eq!(summary(&ann.conversations("", &named).unwrap()), closed);

    let token = api.token("backend", "accounts,archive");
    let previews = |query: &str| -> Value {
        let page = api.ask(&format!("{PATH}{query}"), &[&token], b"").json();
        page["conversations"].as_array().unwrap()[..4].iter().map(|row| row["last"]["text"].clone()).collect()
    };
    assert_eq!(previews(""), json!([null, null, null, null]));
    assert_eq!(previews("?rooms=banned%20club%20guarded%20secret"), json!([null, null, "two", "two"]));

    // The seat opens the room to this session only.
    let join = "<x xmlns='http://jabber.org/protocol/muc'><password>word</password></x>";
    ann.ask(&format!("<presence to='secret@conference.localhost/Ann'>{join}</presence>"), "<subject");
    assert_eq!(ann.unread_counts()[3], "secret 2");
    assert_eq!(api.node.bind("ann", "phone").unread_counts()[3], "secret forbidden");
}

#[test]
fn bookmarks_come_in_pages_and_an_account_gets_thirty_lists_a_minute() {
    let (api, mut ann) = site();
    let rooms: String = (0..251).map(|number| format!("<conference jid='{number:03}@conference.localhost'/>")).collect();
    let storage = format!("<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'>{rooms}</storage></query>");
    ann.ask(&format!("<iq type='set' id='all'>{storage}</iq>"), "id='all'");

    let first = ann.conversations("", "").unwrap();
    assert_eq!(first.children().count(), 250);
    let cursor = format!("after='{}'", first.attribute("next").unwrap());
    for _ in 1..30 {
        let second = ann.conversations(&cursor, "").unwrap();
        assert_eq!(summary(&second), ["250 gone"]);
        assert_eq!(second.attribute("next"), None);
    }

    // The bucket has leaked a little meanwhile. A bucket of its own would give the phone 30 lists.
    let mut phone = api.node.bind("ann", "phone");
    let refusal = (0..30).find_map(|_| phone.conversations(&cursor, "").err()).unwrap();
    assert!(refusal.contains("type='wait'") && refusal.contains("30 lists a minute"), "{refusal}");
    assert_eq!(api.node.admin().run("user conversations ann").success().lines().count(), 251);
}

#[test]
fn a_wrong_request_names_its_fault() {
    let (api, mut ann) = site();
    let many: Vec<String> = (0..251).map(|number| number.to_string()).collect();

    for (attributes, children, fault) in [
        ("", many.iter().map(|room| format!("<room jid='{room}@c'/>")).collect(), "at most 250 rooms"),
        ("", "<room jid='a@c'/><room jid='a b@c'/>".to_owned(), "room 2"),
        ("", "<room/>".to_owned(), "child 1"),
        ("", format!("<room jid='a@c' after='{}'/>", "x".repeat(1025)), "1024 bytes"),
        ("direct='yes'", String::new(), "true or false"),
    ] {
        let said = ann.conversations(attributes, &children).unwrap_err();
        assert!(said.contains("<bad-request") && said.contains(fault), "{said}");
    }
    let said = ann.ask("<iq type='get' id='o' to='bob@localhost'><conversations xmlns='urn:conclave:unread:1'/></iq>", "</iq>");
    assert!(said.contains("<service-unavailable"), "{said}");

    let token = api.token("backend", "accounts,archive");
    for query in [format!("rooms={}", many.join("%20")).as_str(), "rooms=a@b@c", "rooms=a&direct=true", "direct=true&page=x"] {
        let said = api.ask(&format!("{PATH}?{query}"), &[&token], b"");
        assert_eq!(said.status, 422, "{query}: {said:?}");
    }
}
