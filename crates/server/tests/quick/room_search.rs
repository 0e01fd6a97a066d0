//! A client's search in many rooms with one request.

use conclave_testkit::{CLUSTER_LIMIT, within};
use conclave_xmpp::{Element, stanza_text};

use crate::common::api::Api;
use crate::common::conversations::{add_user, address};
use crate::common::{RawClient, Reach};

fn site() -> (Api, RawClient) {
    let api = Api::start();
    add_user(&api.node.admin(), "ann");
    let ann = api.node.bind("ann", "desk");
    (api, ann)
}

fn create(api: &Api, room: &str, options: &str, lines: &[&str]) {
    let admin = api.node.admin();
    admin.run(format!("room create {room} {options}").trim()).success();
    for line in lines {
        admin.run(&format!("room say {room} {line} --nick Bot")).success();
    }
}

fn named(rooms: &[&str]) -> String {
    rooms.iter().map(|room| format!("<room jid='{}'/>", address(room))).collect()
}

/// The answer, or the text of the error.
fn search(client: &mut RawClient, attributes: &str, rooms: &str) -> Result<Element, String> {
    let request = format!("<search xmlns='urn:conclave:search:1' {attributes}>{rooms}</search>");
    client.ask(&format!("<iq type='get' id='hits'>{request}</iq>"), "id='hits'");

    let said = client.until("</iq>");
    match said.find("<search") {
        Some(start) if !said.contains("<error") => {
            Ok(stanza_text::element(said[start..].trim_end_matches("</iq>").as_bytes()).unwrap())
        }
        _ => Err(said),
    }
}

/// A hit as `garden: tea`, and a room as `garden forbidden` or `garden more`.
fn summary(answer: &Element) -> Vec<String> {
    let name = |jid: &str| jid.split('@').next().unwrap().to_owned();
    let line = |row: &Element| match row.attribute("room") {
        Some(room) => format!("{}: {}", name(room), row.text()),
        None => format!("{} {}", name(row.attribute("jid").unwrap()), row.attribute("error").unwrap_or("more")),
    };
    answer.children().map(line).collect()
}

#[test]
fn one_request_gives_the_newest_hits_and_the_cursors_for_the_rest() {
    let (api, mut ann) = site();
    create(&api, "garden", "", &["tea1", "milk", "TEA2"]);
    create(&api, "hall", "", &["tea3"]);
    create(&api, "void", "", &[]);

    let first = search(&mut ann, "words='tea' max='2'", &named(&["garden", "hall", "void"])).unwrap();
    assert_eq!(summary(&first), ["hall: tea3", "garden: TEA2", "garden more"]);

    let rows = Vec::from_iter(first.children());
    let id = ann.archive("garden").pop().unwrap().0;
    assert_eq!([rows[1].attribute("id"), rows[2].attribute("before")], [Some(id.as_str()); 2]);
    assert_eq!(rows[1].attribute("nick"), Some("Bot"));

    let rest = format!("<room jid='{}' before='{id}'/>", address("garden"));
    assert_eq!(summary(&search(&mut ann, "words='tea'", &rest).unwrap()), ["garden: tea1"]);
}

#[test]
fn each_room_admits_a_search_as_it_admits_its_own_query() {
    let (api, mut ann) = site();
    let rooms = [
        ("banned", ""),
        ("club", "membersonly=1"),
        ("guarded", ""),
        ("late", "membersonly=1 archivesincemembership=1"),
        ("secret", "passwordprotectedroom=1 roomsecret=word"),
        ("unkept", "enablearchiving=0"),
    ];
    for (room, options) in rooms {
        create(&api, room, options, &["tea"]);
    }

    let run = |words: &str| api.node.admin().run(words).success();
    run("room affiliate banned ann outcast");
    run("settings set guarded_joins guarded");
    run("room affiliate late ann member");
    run("room say late teapot");

    let all = named(&rooms.map(|(room, _)| room)) + &named(&["void"]) + "<room jid='yonder@rooms.example.test'/>";
    let closed = ["banned forbidden", "club forbidden", "guarded forbidden", "secret forbidden"];
    let expected = [&["late: teapot"], &closed[..], &["unkept no-archive", "void gone", "yonder remote"]].concat();
    assert_eq!(summary(&search(&mut ann, "words='tea'", &all).unwrap()), expected);

    // A seat admits only the session that has it.
    let muc = "<x xmlns='http://jabber.org/protocol/muc'><password>word</password></x>";
    ann.ask(&format!("<presence to='{}/Ann'>{muc}</presence>", address("secret")), "<subject");
    assert_eq!(summary(&search(&mut ann, "words='tea'", &named(&["secret"])).unwrap()), ["secret: tea"]);

    let mut phone = api.node.bind("ann", "phone");
    assert_eq!(summary(&search(&mut phone, "words='tea'", &named(&["secret"])).unwrap()), ["secret forbidden"]);
}

#[test]
fn the_audit_trail_has_a_search_that_only_a_service_admin_may_make() {
    let (api, mut ann) = site();
    create(&api, "club", "membersonly=1", &["tea"]);
    api.node.admin().run("settings set admins ann@localhost").success();

    let is_admitted = || (summary(&search(&mut ann, "words='tea'", &named(&["club"])).ok()?) == ["club: tea"]).then_some(());
    within(CLUSTER_LIMIT, "the admin's hit", is_admitted);

    let is_audited = || api.node.admin().run("audit").success().contains("read the archive of the room club@").then_some(());
    within(CLUSTER_LIMIT, "the audit row", is_audited);
}

#[test]
fn searches_use_up_the_lists_of_their_account() {
    let (api, mut ann) = site();
    for _ in 0..30 {
        search(&mut ann, "words='tea'", &named(&["void"])).unwrap();
    }

    // The bucket has leaked a little meanwhile. A bucket of its own would give the phone 30 lists.
    let mut phone = api.node.bind("ann", "phone");
    assert!((0..30).any(|_| phone.conversations("", "").is_err()));

    let refusal = (0..30).find_map(|_| search(&mut ann, "words='tea'", &named(&["void"])).err()).unwrap();
    assert!(refusal.contains("type='wait'") && refusal.contains("30 lists a minute"), "{refusal}");
}

#[test]
fn a_wrong_search_names_its_fault() {
    let (_api, mut ann) = site();
    let one = named(&["garden"]);

    for (attributes, rooms, fault) in [
        ("", one.clone(), "at least one word"),
        ("words='a b c d e f g h i j k'", one.clone(), "10 words"),
        ("words='tea' max='0'", one, "positive number"),
        ("words='tea'", String::new(), "at least one room"),
        ("words='tea'", (0..251).map(|room| format!("<room jid='{room}@c'/>")).collect(), "at most 250 rooms"),
        ("words='tea'", "<room jid='a@c' before=''/>".to_owned(), "1 to 1024 bytes"),
    ] {
        let said = search(&mut ann, attributes, &rooms).unwrap_err();
        assert!(said.contains(fault), "{said}");
    }
}
