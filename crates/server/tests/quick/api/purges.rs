//! Cleaning up after one sender: its messages in all rooms, and a file.

use serde_json::{Value, json};

use crate::common::api::{Api, JSON};
use crate::common::files::{uploader, web};
use crate::common::{CONCLAVE, Reach};

const MESSAGES: &str = "/v1/accounts/user/messages?since=2020-01-01T00:00:00Z";

/// Follows the cursor, and returns the list `key` of each page.
fn pages(api: &Api, token: &str, request: &str, key: &str) -> Vec<Vec<Value>> {
    let mut pages = Vec::new();
    let mut cursor = String::new();
    loop {
        let page = api.ask(&format!("{request}{cursor}"), &[token], b"").json();
        assert_eq!(page["failures"], json!([]), "{page}");
        pages.push(page[key].as_array().unwrap().clone());

        let Some(next) = page["next"].as_str() else { return pages };
        cursor = format!("&cursor={next}");
    }
}

#[test]
fn a_purge_takes_only_the_messages_of_its_sender_and_period_in_bounded_steps() {
    let api = Api::start();
    let token = api.token("cleaner", "rooms,archive,moderate");
    let run = |words: &str| api.node.admin().run(words);
    for room in 10..33 {
        let body = json!({"name": format!("r{room}")}).to_string();
        assert_eq!(api.ask("POST /v1/rooms", &[&token, JSON], body.as_bytes()).status, 201);
        run(&format!("room say r{room} welcome")).success();
    }

    let mut spammer = uploader(&api.node);
    for (room, lines) in [("r30", 22), ("r32", 1)] {
        spammer.enter(room, "Spammer");
        (0..lines).for_each(|line| spammer.say(room, &format!("spam {line}")));
    }
    run("user del user").success();

    // The nick does not identify the sender.
    run("user add ann").success();
    let mut ann = api.node.bind("ann", "desk");
    ann.enter("r31", "Spammer");
    ann.say("r31", "innocent");
    ann.enter("r30", "Ann");
    ann.say("r30", "innocent");

    let list = |filter: &str| pages(&api, &token, &format!("GET {MESSAGES}{filter}"), "messages");
    let found = list("");
    assert_eq!(found[0].len(), 23, "the rooms without a match take no step: {found:?}");
    assert_eq!(list("&room=r32").concat()[0]["message"]["body"], "spam 0");
    assert!(list("&until=2021-01-01T00:00:00Z").concat().is_empty());
    assert_eq!(run("room purge --sender user --since 2999-01-01T00:00:00Z --yes").success(), "retracted 0 messages\n");
    assert_eq!(run("room purge --sender user --since 2h --json").success().lines().count(), 23);

    let (succeeded, said) = run("room purge --sender user --since 2h absent r32").outcome();
    assert!(!succeeded && said.contains("there is no room absent@") && said.contains("found 1 "), "{said}");

    let retracted = pages(&api, &token, &format!("DELETE {MESSAGES}&reason=advert"), "retracted");
    assert!(retracted.iter().all(|page| page.len() <= 20) && retracted.concat().len() == 23, "{retracted:?}");
    ann.until("advert");
    assert!(list("").concat().is_empty());
    for room in ["r30", "r31"] {
        let left = run(&format!("room messages {room}")).success();
        assert!(left.contains("innocent") && !left.contains("spam "), "{left}");
    }

    let lost = api.ask(&format!("GET {MESSAGES}&cursor=r30@conference.localhost/expired"), &[&token], b"").json();
    assert_eq!(lost["failures"][0]["room"], "r30@conference.localhost", "{lost}");
}

#[test]
fn a_purge_spends_no_step_on_rooms_without_messages_of_its_period() {
    let api = Api::start();
    let token = api.token("cleaner", "rooms,archive");
    for room in 10..33 {
        let body = json!({"name": format!("r{room}")}).to_string();
        assert_eq!(api.ask("POST /v1/rooms", &[&token, JSON], body.as_bytes()).status, 201);
    }

    let mut spammer = uploader(&api.node);
    spammer.enter("r32", "Spammer");
    spammer.say("r32", "spam");

    let page = api.ask(&format!("GET {MESSAGES}"), &[&token], b"").json();
    assert_eq!((&page["messages"][0]["message"]["body"], &page["next"]), (&json!("spam"), &Value::Null), "{page}");
}

#[test]
fn a_purge_finds_each_room_with_a_match_among_those_without() {
    let api = Api::start();
    let token = api.token("cleaner", "rooms,archive");
    let mut spammer = uploader(&api.node);

    let mut spammed = Vec::new();
    for number in 10..76_u32 {
        let room = format!("r{number}");
        let body = json!({"name": room}).to_string();
        assert_eq!(api.ask("POST /v1/rooms", &[&token, JSON], body.as_bytes()).status, 201);

        if number.is_multiple_of(3) {
            spammer.enter(&room, "Spammer");
            spammer.say(&room, "spam");
            spammed.push(json!(format!("{room}@conference.localhost")));
        } else {
            api.node.admin().run(&format!("room say {room} welcome")).success();
        }
    }

    let found = pages(&api, &token, &format!("GET {MESSAGES}"), "messages");
    assert!(found.len() > 1, "{found:?}");
    assert_eq!(Vec::from_iter(found.iter().flatten().map(|row| row["room"].clone())), spammed);
}

#[test]
fn a_purge_displaces_no_message_from_a_full_archive() {
    let api = Api::start();
    let run = |words: &str| api.node.admin().run(words).success();
    run("room create inn archivemessages=4");
    run("room say inn innocent");
    run("room say inn innocent");
    let mut spammer = uploader(&api.node);
    spammer.enter("inn", "Spammer");
    (0..2).for_each(|line| spammer.say("inn", &format!("pills {line}")));

    run("room purge --sender user --since 1h --yes");

    spammer.until("<moderated");
    let left = run("room messages inn");
    assert_eq!(["innocent", "[retracted]", "pills"].map(|text| left.matches(text).count()), [2, 2, 0], "{left}");
}

#[test]
fn a_purge_reaches_hidden_lines_and_the_rooms_in_the_trash() {
    let api = Api::start();
    let run = |words: &str| api.node.admin().run(words).success();
    let mut spammer = uploader(&api.node);

    // The temporary room has more lines than a step retracts, so a cursor points into the trash.
    for (room, is_persistent, lines) in [("hall", true, 2), ("inn", true, 2), ("tent", false, 22)] {
        if is_persistent {
            run(&format!("room create {room} archivemessages=1"));
        }
        spammer.enter(room, "Spammer");
        (0..lines).for_each(|line| spammer.say(room, &format!("pills {line}")));
    }
    run("room say hall innocent");
    run("room destroy hall");
    run("room destroy tent");

    assert!(run("room purge hall --sender user --since 1h").contains("found 2 messages"));
    assert!(run("room purge --sender user --since 1h --yes").contains("retracted 26 messages"));

    for room in ["hall", "inn", "tent"] {
        if room != "inn" {
            run(&format!("trash undo {room}"));
        }
        run(&format!("room set {room} archivemessages=0"));

        let left = run(&format!("room messages {room}"));
        assert!(!left.contains("pills") && left.contains("innocent") == (room == "hall"), "{left}");
    }
}

#[test]
fn a_purge_refuses_what_could_take_too_much() {
    let api = Api::start();
    let token = api.token("cleaner", "rooms,archive,moderate");
    for (target, status, part) in [
        ("/v1/accounts/user/messages".to_owned(), 400, "since is missing"),
        (MESSAGES.replace("user", "inn@conference.localhost"), 422, "not an account"),
        (format!("{MESSAGES}&cursor=nonsense"), 422, "the cursor"),
        (format!("{MESSAGES}&room=inn&cursor=other@conference.localhost/1"), 422, "the cursor"),
        (format!("{MESSAGES}&room=inn"), 404, "there is no room"),
    ] {
        let said = api.ask(&format!("DELETE {target}"), &[&token], b"");
        assert!(said.status == status && said.body.contains(part), "{target}: {said:?}");
    }

    for rights in ["rooms,archive", "rooms,moderate", "archive,moderate"] {
        let token = api.token(&rights.replace(',', "-"), rights);
        assert_eq!(api.ask(&format!("DELETE {MESSAGES}"), &[&token], b"").status, 403, "{rights}");
    }
}

#[test]
fn a_dry_run_shows_the_uploader_and_nothing_records_the_url() {
    let api = Api::with_settings("websocket = ['127.0.0.1:0']\nfiles_url = 'http://localhost/files'\n");
    let token = api.token("cleaner", "files");
    let web = web(&api.node);
    let mut client = uploader(&api.node);
    let [spam, innocent] = [(); 2].map(|()| client.upload(web, b"picture"));
    let delete = |dry_run: bool| {
        let body = json!({"url": format!("{}#{}", spam.url, innocent.url), "dry_run": dry_run});
        api.ask("POST /v1/files/deletions", &[&token, JSON], body.to_string().as_bytes())
    };

    assert_eq!(delete(true).json(), json!({"name": "my café", "size": 7, "uploader": "user@localhost", "deleted": false}));
    assert!(CONCLAVE.run(&api.node.dir, &["file", "delete", "--dry-run", &spam.url]).success().starts_with("would delete"));
    spam.get(web).has(b"picture");

    let waiting = delete(false).json();
    assert!(waiting["deleted"] == true && waiting["trash_id"].is_string(), "{waiting}");
    spam.get(web).is(404, "no such file");
    innocent.get(web).has(b"picture");
    assert_eq!(delete(false).json()["trash_id"], waiting["trash_id"]);

    api.node.await_said("dry_run=false");
    assert!(!api.node.said().contains(spam.url.rsplit('/').nth(1).unwrap()));
}

#[test]
fn a_purge_cleans_the_history_of_a_room_without_an_archive() {
    let api = Api::start();
    let run = |words: &str| api.node.admin().run(words).success();
    run("room create hall enablearchiving=0");
    run("user add ann");

    let mut spammer = uploader(&api.node);
    spammer.enter("hall", "Spammer");
    let mut ann = api.node.bind("ann", "desk");
    ann.enter("hall", "Ann");
    ann.say("hall", "innocent");
    ["pills 1", "pills 2"].into_iter().for_each(|line| spammer.say("hall", line));
    run("user del user");

    assert!(run("room purge --sender user --since 2h --yes").ends_with("retracted 2 messages\n"));
    assert_eq!(run("room purge --sender user --since 2h --yes"), "retracted 0 messages\n");

    let mut newcomer = api.node.bind("ann", "phone");
    let history = newcomer
        .ask("<presence to='hall@conference.localhost/Ann'><x xmlns='http://jabber.org/protocol/muc'/></presence>", "<subject");
    assert!(history.contains("innocent") && !history.contains("pills"), "{history}");
}
