//! The audit trail has a row for each change, and no secret.

use serde_json::{Value, json};

use super::{Api, JSON};
use crate::common::CONCLAVE;
use crate::common::files::{uploader, web};

/// The calls that change nothing, although their method is not GET.
const QUESTIONS: [&str; 2] = ["/accounts/{account}/check", "/invitations/preview"];

/// The calls that read people's messages.
const PRIVATE_READS: [&str; 5] = [
    "/accounts/{account}/conversations",
    "/accounts/{account}/export",
    "/accounts/{account}/messages",
    "/rooms/{room}/messages",
    "/rooms/{room}/messages/{id}",
];

/// Commands and their rows. Each password is `secret`.
const COMMANDS: &[(&str, &str)] = &[
    ("user add ann", r#"add the account "ann": done"#),
    ("user add ann", r#"add the account "ann": refused"#),
    ("user passwd ann", r#"set the password of the account "ann": done"#),
    ("user name ann secret", r#"set the full name of the account "ann": done"#),
    ("user name ann --remove", r#"set the full name of the account "ann" to none: done"#),
    ("user admin ann --keep-password", r#"make the account "ann" a console admin: done"#),
    ("user admin ann --revoke", r#"revoke the console admin "ann": done"#),
    ("user reset ann", r#"create a reset link for the account "ann": done, link "#),
    ("user lockout ann", r#"lock out the devices of the account "ann": done, link "#),
    ("user export ann", r#"export the account "ann": done"#),
    ("user source ann ldap", r#"set the source of the account "ann" to ldap; before: password: done"#),
    ("user del ann", r#"delete the account "ann": done"#),
    ("user invite bob", r#"invite "bob": done, link "#),
    ("user uninvite secret", "withdraw an invitation: refused"),
    ("room create inn roomsecret=secret", "create the room inn with roomsecret: done"),
    ("room set inn maxusers=many", "set maxusers=many of the room inn: refused"),
    ("room say inn secret", "send a message to the room inn: done"),
    ("room say attic secret --from ann", r#"send a message to the room attic as "ann": refused"#),
    ("group set Sales --name Trade", r#"set name="Trade" of the group "Sales": refused"#),
    ("room messages inn --contains secret", "read the archive of the room inn: done"),
    ("file delete https://localhost/files/secret/secret", "delete a file: refused"),
    ("announce secret", "send an announcement: done"),
    ("token add bot --may rooms", r#"add the token "bot" for rooms: done"#),
    ("settings set rooms_max 7", r#"set rooms_max to "7": done"#),
];

fn rows(api: &Api, header: &str, query: &str) -> Vec<Value> {
    let said = api.ask(&format!("GET /v1/audit?{query}"), &[header], b"");
    assert_eq!(said.status, 200, "{said:?}");
    said.json()["rows"].as_array().unwrap().clone()
}

/// The path and query of an operation of the OpenAPI document, with its examples.
fn example_target(path: &str, operation: &Value) -> String {
    let mut path = path.to_owned();
    let mut query = Vec::new();
    for parameter in operation["parameters"].as_array().into_iter().flatten() {
        let Some(example) = parameter.get("example") else { continue };
        let name = parameter["name"].as_str().unwrap();
        let value = example.to_string().trim_matches('"').replace('/', "%2F").replace(' ', "%20");

        if parameter["in"] == "path" {
            path = path.replace(&format!("{{{name}}}"), &value);
        } else {
            query.push(format!("{name}={value}"));
        }
    }
    if query.is_empty() { path } else { format!("{path}?{}", query.join("&")) }
}

#[test]
fn every_changing_call_of_an_admin_leaves_one_row_without_secrets() {
    let api = Api::start();
    let reader = api.token("reader", "audit");
    let admin = api.console_admin("root");
    let document = api.ask("GET /v1/openapi.json", &[], b"").json();
    let mut expected = vec![json!(["log_in", "done"])];

    for (path, operations) in document["paths"].as_object().unwrap().iter().filter(|(path, _)| *path != "/login") {
        for (method, operation) in operations.as_object().unwrap() {
            let request = format!("{} /v1{}", method.to_uppercase(), example_target(path, operation));
            let body = operation["requestBody"]["content"]["application/json"].get("example").map(Value::to_string);
            let said = api.ask(&request, &[&admin, JSON], body.unwrap_or_default().as_bytes());

            let has_row = if method == "get" { PRIVATE_READS.contains(&&**path) } else { !QUESTIONS.contains(&&**path) };
            if has_row {
                let success = if operation["operationId"] == "delete_ban" { "unchanged" } else { "done" };
                expected.push(json!([operation["operationId"], if said.status < 300 { success } else { "refused" }]));
            }
        }
    }
    api.ask("DELETE /v1/login", &[&admin], b"");
    expected.push(json!(["log_out", "done"]));

    let rows = rows(&api, &reader, "actor=ROOT@");
    assert_eq!(Vec::from_iter(rows.iter().rev().map(|row| json!([row["action"], row["outcome"]]))), expected);

    assert!(rows.iter().all(|row| row["description"].is_string()), "{rows:?}");

    let text = json!(rows).to_string();
    assert!(text.contains("roomname") && text.contains("address=127.0.0.1"), "{text}");
    for secret in
        ["secret", "correct horse", "The garden closes", "spring cleaning", "22:00", "contains=", "full_name=", "conclave_"]
    {
        assert!(!text.contains(secret), "{secret}: {text}");
    }
}

#[test]
fn commands_leave_rows_without_secrets() {
    let api = Api::start();
    for (words, _) in COMMANDS {
        CONCLAVE.run(&api.node.dir, &Vec::from_iter(words.split(' ')));
    }

    let trail = CONCLAVE.run(&api.node.dir, &["audit"]).success();
    assert_eq!(trail.lines().count(), COMMANDS.len(), "{trail}");
    for (line, (_, expected)) in trail.lines().zip(COMMANDS) {
        let (_, text) = line.split_once(" admin socket at node 1: ").unwrap();
        let link_id = text.strip_prefix(expected).unwrap_or_else(|| panic!("{expected}: {line}"));
        assert_eq!(link_id.len(), if expected.ends_with("link ") { 16 } else { 0 }, "{line}");
    }
}

#[test]
fn the_rows_of_a_token_name_its_links_and_omit_its_routine_calls() {
    let api = Api::start();
    let token = api.token("bot", "accounts,rooms,audit");
    let invitation = api.ask("POST /v1/invitations", &[&token, JSON], b"{}").json();
    let id = invitation["id"].as_str().unwrap();
    assert_eq!(api.ask("POST /v1/rooms", &[&token, JSON], br#"{"name": "inn"}"#).status, 201);

    // A caller may mistake the secret for the id.
    let secret = invitation["token"].as_str().unwrap();
    for name in [secret, id] {
        api.ask(&format!("DELETE /v1/invitations/{name}"), &[&token], b"");
    }

    let all = rows(&api, &token, "actor=bot");
    assert_eq!(Value::from_iter(all.iter().map(|row| row["link"].clone())), json!([id, null, id]));
    assert!(!json!(all).to_string().contains(secret));

    let first = api.ask(&format!("GET /v1/audit?contains={id}&limit=1"), &[&token], b"").json();
    assert_eq!(first["rows"], json!([all[0]]));
    assert_eq!(rows(&api, &token, &format!("contains={id}&after={}", first["next"].as_str().unwrap())), all[2..]);
    assert_eq!(api.ask("GET /v1/audit?after=yesterday", &[&token], b"").status, 422);

    api.ask(&format!("DELETE /v1/accounts/%E2%80%AE{}", "x".repeat(900)), &[&token], b"");
    let newest = rows(&api, &token, "limit=1").remove(0);
    let arguments = newest["arguments"].as_str().unwrap();
    assert!(arguments.starts_with(r#"account="\u{202e}x"#) && arguments.ends_with("x…"), "{arguments}");
}

#[test]
fn a_row_says_what_a_token_has_destroyed() {
    let api = Api::with_settings("websocket = ['127.0.0.1:0']\nfiles_url = 'http://localhost/files'\n");
    let token = api.token("bot", "rooms,archive,moderate,groups,files,audit");
    let file = json!({"url": uploader(&api.node).upload(web(&api.node), b"plan").url}).to_string();
    CONCLAVE.run(&api.node.dir, &["group", "create", "Sales", "--room", "inn"]).success();

    let retention = "set archivedays=1 of the room inn; before: archivedays=0";
    let purge = r#"begin to retract the messages of "user" from 2020-05-04T00:00:00Z until now in all rooms; 0 retracted"#;
    let calls = [
        ("POST /v1/files/deletions", file.as_str(), Some("delete a file of user@localhost with 4 bytes")),
        ("DELETE /v1/groups/1", "", Some(r#"delete the group "Sales""#)),
        ("DELETE /v1/accounts/user/messages?since=2020-05-04T00:00:00Z", "", Some(purge)),
        ("PATCH /v1/rooms/inn", r#"{"options": {"roomname": "Inn"}}"#, None),
        ("PATCH /v1/rooms/inn", r#"{"options": {"archivedays": 1}}"#, Some(retention)),
        ("DELETE /v1/rooms/inn/messages/7", "", Some(r#"retract the message "7" in the room inn"#)),
        ("DELETE /v1/rooms?idle_days=9", "", Some("destroy the rooms that have been idle for 9 days")),
        ("DELETE /v1/rooms/inn", "", Some("destroy the room inn")),
    ];
    for (request, body, _) in calls {
        api.ask(request, &[&token, JSON], body.as_bytes());
    }

    let rows = rows(&api, &token, "actor=bot");
    let descriptions = Vec::from_iter(rows.iter().rev().map(|row| row["description"].as_str().unwrap()));
    assert_eq!(descriptions, Vec::from_iter(calls.into_iter().filter_map(|(_, _, description)| description)));

    let trail = CONCLAVE.run(&api.node.dir, &["audit"]).success();
    assert!(trail.ends_with("bot at node 1: destroy the room inn (destroy_room room=\"inn\"): done\n"), "{trail}");
}
