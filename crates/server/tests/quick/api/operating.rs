//! Settings, drains, the status and searches, as a console uses them.

use std::io::BufReader;
use std::net::TcpStream;
use std::thread;

use conclave_testkit::{Execute, within};
use serde_json::json;

use super::{Api, JSON, ask};
use crate::common::{CONCLAVE, DevServer, LIMIT};

#[test]
fn a_setting_changes_only_from_its_old_value_and_only_if_it_gives_no_access() {
    let api = Api::start();
    let token = api.token("editor", "settings");
    for (key, old, value, status, part) in [
        ("rooms_max", "10000", "7", 200, r#"{"value":"7"}"#),
        ("rooms_max", "10000", "8", 409, "was changed meanwhile"),
        ("rooms_max", "7", "many", 422, "`rooms_max` cannot be"),
        ("room_defaults", "", "roomsecret=x", 422, "roomsecret"),
        ("web_url", "", "https://example.org", 403, "affects access"),
        ("admins", "", "eve@localhost", 403, "affects access"),
        ("ldap_urls", "", "", 404, "has no setting"),
    ] {
        let body = json!({"old": old, "value": value}).to_string();
        let said = api.ask(&format!("PUT /v1/settings/{key}"), &[&token, JSON], body.as_bytes());
        assert!(said.status == status && said.body.contains(part), "{key} {body}: {said:?}");
    }

    let set = |value| CONCLAVE.at(&api.node.dir, &["settings", "set", "admins", value, "--old", ""]).execute();
    set("ann@localhost").success();
    assert!(set("bob@localhost").failure().contains("was changed meanwhile"));

    let list = api.ask("GET /v1/settings", &[&token], b"").json();
    let shown = |key: &str| {
        let setting = list["settings"].as_array().unwrap().iter().find(|setting| setting["key"] == key)?;
        Some(json!([setting["value"], setting["default"], setting["writable"]]))
    };
    assert_eq!(shown("rooms_max"), Some(json!(["7", "10000", true])));
    assert_eq!(shown("admins"), Some(json!(["ann@localhost", "", false])));
    assert_eq!(shown("backend_url"), None);
}

#[test]
fn lists_take_a_prefix_and_reads_of_messages_are_logged() {
    let api = Api::start();
    let token = api.token("reader", "accounts,rooms,archive");
    let ask = |request: &str, body: &str| api.ask(request, &[&token, JSON], body.as_bytes());
    for name in ["ann", "ro", "romeo", "zoe"] {
        ask(&format!("PUT /v1/accounts/{name}/source"), r#"{"source": "ldap"}"#);
        ask("POST /v1/rooms", &json!({"name": name}).to_string());
    }

    for (list, domain) in [("accounts", "localhost"), ("rooms", "conference.localhost")] {
        let first = format!("ro@{domain}");
        for (query, count, next) in [
            ("prefix=", 4, None),
            ("prefix=RO", 2, None),
            ("prefix=ro&limit=1", 1, Some(&first)),
            (&format!("prefix=ro&limit=1&after={first}"), 1, None),
            (&format!("prefix={first}"), 1, None),
            ("prefix=ro%2F", 0, None),
        ] {
            let page = ask(&format!("GET /v1/{list}?{query}"), "").json();
            assert_eq!((page[list].as_array().unwrap().len(), &page["next"]), (count, &json!(next)), "{list}?{query}");
        }
    }
    assert_eq!(CONCLAVE.at(&api.node.dir, &["user", "list", "--prefix", "z"]).execute().success(), "zoe@localhost\n");

    for (path, logged) in [
        ("rooms/ann/messages?contains=poison", r#"room="ann""#),
        ("rooms/zoe/messages/1", r#"room="zoe" id="1""#),
        ("accounts/ro/export?page=storage", r#"account="ro" page="storage""#),
    ] {
        ask(&format!("GET /v1/{path}"), "");
        let line = api.node.await_said(logged);
        assert!(line.contains("reader") && !line.contains("poison"), "{line}");
    }
}

#[test]
fn of_simultaneous_drains_one_passes_and_an_undrain_brings_its_node_back() {
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 3, &[]);
    let secret = server.dev.on(1, &["token", "add", "operator", "--may", "operate,cluster"]);
    let token = format!("Authorization: Bearer {}", secret.trim_end());
    let addresses = [0, 1, 2].map(|index| server.dev.address(index, "api"));
    let call = |index: usize, request: &str| {
        ask(&mut BufReader::new(TcpStream::connect(addresses[index]).unwrap()), request, &[&token], b"")
    };

    // Each node is asked to drain the next. All refuse while the new cluster still moves its homes.
    let drain_next = |index: usize| call(index, &format!("PUT /v1/nodes/{}/drain", (index + 1) % 3 + 1)).status;
    let statuses = within(LIMIT, "a drain", || {
        (0..3).all(|index| call(index, "PUT /v1/nodes/9/drain").status == 404).then_some(())?;
        let statuses = thread::scope(|scope| {
            let calls = [0, 1, 2].map(|index| scope.spawn(move || drain_next(index)));
            calls.map(|call| call.join().unwrap())
        });
        statuses.contains(&204).then_some(statuses)
    });
    assert_eq!(statuses.iter().filter(|status| **status == 409).count(), 2, "{statuses:?}");

    let asked = statuses.iter().position(|status| *status == 204).unwrap();
    let drained = (asked + 1) % 3;
    let await_state = |state: &str| {
        let nodes = || call(asked, "GET /v1/cluster").json()["nodes"].take();
        within(LIMIT, state, || Some(nodes()).filter(|nodes| nodes[drained]["stands"] == state))
    };
    assert_eq!(drain_next(asked), 204, "a retry");
    await_state("drained");
    assert!(call(drained, "GET /v1/cluster").head.contains("connection: close"));
    let complaint = CONCLAVE.at(&server.dev.node_dir(drained + 1), &["announce", "hello"]).execute().failure();
    assert!(complaint.contains("this node is drained"), "{complaint}");

    assert_eq!(call(asked, &format!("DELETE /v1/nodes/{}/drain", drained + 1)).status, 204);
    let nodes = await_state("serving");
    assert!(nodes[(asked + 2) % 3]["figures"]["counted_ms"].as_u64() > Some(0), "{nodes}");
}
