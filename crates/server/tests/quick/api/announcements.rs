//! Announcements, and the commands of XEP-0133.

use conclave_testkit::Execute;
use serde_json::{Value, json};

use super::{Api, JSON};
use crate::common::{CONCLAVE, RawClient, Reach};

fn run(api: &Api, words: &[&str]) -> String {
    CONCLAVE.at(&api.node.dir, words).env("CONCLAVE_PASSWORD", "password").execute().success()
}

fn start_with_accounts() -> Api {
    let api = Api::start();
    for name in ["ann", "bob", "eve"] {
        run(&api, &["user", "add", name]);
    }
    api
}

fn available(api: &Api, name: &str) -> RawClient {
    let mut client = api.node.bind(name, "desk");
    client.send("<presence/>");
    client
}

#[test]
fn an_announcement_reaches_each_account_once_however_often_it_is_retried() {
    let api = start_with_accounts();
    run(&api, &["user", "suspend", "eve"]);
    run(&api, &["settings", "set", "direct_messages", "false"]);
    let token = api.token("herald", "announce,cluster");
    let post = |body: Value| api.ask("POST /v1/announcements", &[&token, JSON], body.to_string().as_bytes());
    let ann = available(&api, "ann");

    assert_eq!(post(json!({"text": "x".repeat(4097)})).status, 422);
    assert_eq!(post(json!({"id": "1", "text": "hurry"})).json(), json!({"id": "1", "recipients": 1, "taken": 1}));
    for _ in 0..3 {
        assert_eq!(post(json!({"id": "1", "text": "<ten", "all": true})).json(), json!({"id": "1", "recipients": 2, "taken": 2}));
    }
    assert_eq!(run(&api, &["announce", "--all", "farewell"]), "the announcement has reached 2 of 2 accounts\n");

    for (mut client, expected) in [(ann, [1, 1]), (available(&api, "bob"), [0, 1])] {
        let heard = client.until("farewell");
        assert_eq!(["<body>hurry", "<body>&lt;ten"].map(|body| heard.matches(body).count()), expected, "{heard}");
        assert!(heard.contains(" from='localhost'") && !heard.contains(" from='localhost/"), "{heard}");
    }

    let status = api.ask("GET /v1/cluster", &[&token], b"").json();
    for counter in ["stanzas", "commits", "commit_micros"] {
        assert!(status["nodes"][0]["figures"][counter].as_u64() >= Some(2), "{counter}: {status}");
    }
}

#[track_caller]
fn submit(client: &mut RawClient, name: &str, values: &[&str], expected: &str) {
    let var = if name == "announce" { "announcement" } else { "accountjids" };
    let values: String = values.iter().map(|value| format!("<value>{value}</value>")).collect();
    let iq = format!(
        "<iq type='set' id='c' to='localhost'>\
         <command xmlns='http://jabber.org/protocol/commands' node='http://jabber.org/protocol/admin#{name}'>\
         <x xmlns='jabber:x:data' type='submit'><field var='{var}'>{values}</field></x></command></iq>"
    );

    let answer = client.ask(&iq, " id='c'") + &client.until("</iq>");
    assert!(answer.contains(expected), "{answer}");
}

#[test]
fn only_a_console_admin_administers_from_a_client() {
    let api = start_with_accounts();
    run(&api, &["settings", "set", "admins", "eve@localhost"]);
    run(&api, &["user", "admin", "ann"]);
    run(&api, &["user", "passwd", "ann"]);
    let [mut ann, mut bob, mut eve] = ["ann", "bob", "eve"].map(|name| available(&api, name));

    let list = "<iq type='get' id='l' to='localhost'>\
        <query xmlns='http://jabber.org/protocol/disco#items' node='http://jabber.org/protocol/commands'/></iq>";
    let counts = |items: String| ["<item ", ":invite#", "/admin#"].map(|mark| items.matches(mark).count());
    assert_eq!(counts(ann.ask(list, "</query>")), [4, 0, 4]);
    assert_eq!(counts(eve.ask(list, "</query>")), [2, 2, 0]);

    submit(&mut eve, "disable-user", &["bob@localhost"], "<forbidden");
    submit(&mut ann, "disable-user", &["bob@localhost", "typo@localhost"], "there is no account typo@localhost");
    submit(&mut ann, "disable-user", &["bob"], "write name@domain");
    submit(&mut ann, "disable-user", &["bob@localhost", "ann@localhost"], "is a console admin");
    submit(&mut ann, "end-user-session", &["bob@localhost", "ann@localhost"], "<not-allowed");
    submit(&mut ann, "announce", &["still here"], "Accounts reached: 3<");
    bob.until("still here");

    submit(&mut ann, "end-user-session", &["eve@localhost/desk"], "Sessions closed: 1<");
    eve.until("</stream:stream>");
    submit(&mut ann, "disable-user", &["bob@localhost"], "Accounts suspended: 1<");
    bob.until("</stream:stream>");
    submit(&mut ann, "reenable-user", &["bob@localhost"], "Accounts unsuspended: 1<");
    api.node.bind("bob", "again");

    let trail = run(&api, &["audit", "--actor", "ann@"]);
    assert_eq!([": refused", ": done", "still here"].map(|text| trail.matches(text).count()), [4, 4, 0], "{trail}");
    assert!(trail.ends_with("reinstate bob@localhost (unsuspend_account jids=[\"bob@localhost\"]): done\n"), "{trail}");
}
