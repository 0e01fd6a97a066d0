//! Settings and searches, as a console uses them.

use conclave_testkit::Execute;
use serde_json::json;

use super::{Api, JSON};
use crate::common::CONCLAVE;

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
