//! The HTTP API as programs use it.

mod admins;
mod announcements;
mod archive;
mod audit;
mod groups;
mod join_requests;
mod names;
mod operating;
mod posts;
mod purges;
mod reports;
mod rights;
mod spreadsheets;

use std::io::BufReader;
use std::net::TcpStream;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::common::CONCLAVE;
use crate::common::api::{Api, JSON, Said, ask, conclave};

/// A request with its headers and its body, the status of the answer, and words of its detail.
type Refused<'a> = (&'a str, &'a [&'a str], &'a [u8], u16, &'a str);

#[test]
fn a_program_sets_sources_and_invites_users() {
    let api = Api::start();
    let token = api.token("accounts", "accounts");
    let source = "PUT /v1/accounts/ann/source";
    for (request, body, status, part) in [
        (source, r#"{"source": "password"}"#, 404, "there is no account ann@localhost"),
        (source, r#"{"source": "pam"}"#, 400, "must be one of password, ldap, token"),
        (source, r#"{"source": "token", "subject": "1"}"#, 422, "set `token_issuer`"),
        (source, r#"{"source": "password", "subject": "1"}"#, 422, "only the sources ldap and token"),
        (source, r#"{"source": "ldap", "subject": "A-1"}"#, 200, r#""source":"ldap""#),
        ("GET /v1/accounts/ann/source", "", 200, r#""subject":"a-1""#),
        ("PUT /v1/accounts/bob/suspension", "", 404, "there is no account bob@localhost"),
        ("PUT /v1/accounts/ann/suspension", "", 204, ""),
        (source, r#"{"source": "token"}"#, 200, r#""source":"token""#),
        ("GET /v1/accounts/ann/suspension", "", 200, r#""suspended":true"#),
        ("DELETE /v1/accounts/ann/suspension", "", 204, ""),
        ("GET /v1/accounts/ann/suspension", "", 200, r#""suspended":false"#),
        ("POST /v1/invitations", r#"{"name": "ann"}"#, 409, "already exists"),
        ("POST /v1/invitations", r#"{"name": "bob@example.org"}"#, 422, "not an account of this server"),
        ("POST /v1/invitations", "{}", 200, r#""uri":"xmpp:localhost?register;preauth="#),
    ] {
        let said = api.ask(request, &[&token, JSON], body.as_bytes());
        assert!(said.status == status && said.body.contains(part), "{request} {body}: {said:?}");
    }
}

#[test]
fn a_reset_ends_with_its_token_but_a_plain_invitation_does_not() {
    let api = Api::start();
    let [helpdesk, auditor] = ["helpdesk", "auditor"].map(|name| api.token(name, "accounts"));
    for (request, body, status, part) in [
        ("POST /v1/accounts/ann/reset", "", 404, "there is no account"),
        ("POST /v1/accounts/%3Cb%3E/reset", "", 422, ""),
        ("PUT /v1/accounts/bob/source", r#"{"source": "ldap"}"#, 200, ""),
        ("POST /v1/accounts/bob/reset", "", 409, "another source"),
        ("POST /v1/accounts", r#"{"name": "ann", "password": "secret"}"#, 201, ""),
        ("PUT /v1/accounts/ann/suspension", "", 204, ""),
        ("POST /v1/accounts/ann/reset", "", 409, "is suspended"),
        ("POST /v1/accounts/bob/lockout", r#"{"reinstate": true}"#, 200, r#""suspended":true"#),
        ("POST /v1/accounts/ann/lockout", "{}", 200, r#""reset":null"#),
        ("POST /v1/accounts/ann/lockout", r#"{"reinstate": true}"#, 200, "xmpp:ann@localhost?register;preauth="),
        ("POST /v1/accounts/ann/check", r#"{"password": "secret"}"#, 200, r#""fits":false"#),
        ("DELETE /v1/accounts/ann/suspension", "", 204, ""),
        ("POST /v1/accounts/ann/reset", "", 200, "xmpp:ann@localhost?register;preauth="),
        ("GET /v1/invitations", "", 200, r#""issuer":"helpdesk""#),
        ("POST /v1/invitations", "{}", 200, ""),
    ] {
        let said = api.ask(request, &[&helpdesk, JSON], body.as_bytes());
        assert!(said.status == status && said.body.contains(part), "{request}: {said:?}");
    }

    CONCLAVE.run(&api.node.dir, &["token", "del", "helpdesk"]).success();
    let left = api.ask("GET /v1/invitations", &[&auditor], b"").body;
    assert!(left.contains(r#""kind":"account""#) && !left.contains("reset"), "{left}");
}

#[test]
fn only_a_token_for_accounts_lists_and_withdraws_invitations() {
    let api = Api::start();
    let accounts = api.token("accounts", "accounts");
    let others = api.token("others", "rooms,messages,cluster");
    let list = |query: &str| api.ask(&format!("GET /v1/invitations{query}"), &[&accounts], b"").json();

    let mut made = [(); 2].map(|()| api.ask("POST /v1/invitations", &[&accounts, JSON], b"{}").json());
    made.sort_by_key(|made| made["id"].to_string());
    let [first, second] = made.map(|made| {
        json!({
            "id": made["id"], "account": null, "inviter": null, "until": made["until"], "usable": true,
            "kind": "account", "issuer": null, "groups": [],
        })
    });
    let id = first["id"].as_str().unwrap();
    let last_page = json!({"invitations": [second], "next": null});
    assert_eq!(list("?limit=1"), json!({"invitations": [first], "next": id}));
    assert_eq!(list(&format!("?after={id}")), last_page);

    let withdrawal = format!("DELETE /v1/invitations/{id}");
    for (request, token, status) in [
        ("GET /v1/invitations", &others, 403),
        (&withdrawal, &others, 403),
        (&withdrawal, &accounts, 204),
        (&withdrawal, &accounts, 404),
        ("DELETE /v1/invitations/juliet", &accounts, 404),
    ] {
        assert_eq!(api.ask(request, &[token], b"").status, status, "{request}");
    }
    assert_eq!(list(""), last_page);
}

#[test]
fn calls_that_cannot_be_carried_out_say_why() {
    let api = Api::start();
    let accounts = api.token("accounts", "accounts");
    let accounts = accounts.as_str();
    let wrong = "Authorization: Bearer conclave_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";
    let account = r#"{"name": "romeo", "password": "secret"}"#;
    let long = format!("{{\"name\": \"{}\"}}", "a".repeat(70_000));
    let cases: &[Refused<'_>] = &[
        ("GET /v1/accounts", &[], b"", 401, "missing token"),
        ("GET /v1/accounts", &[wrong], b"", 401, "unknown token"),
        ("GET /v1/accounts", &["Authorization: Basic YTpi"], b"", 401, "expected Bearer TOKEN"),
        ("GET /v1/rooms", &[accounts], b"", 403, "lacks the permission `rooms`"),
        ("PUT /v1/accounts", &[accounts], b"", 405, "allowed methods are GET, POST, HEAD"),
        ("GET /v1/account", &[accounts], b"", 404, "/v1/openapi.json lists all endpoints"),
        ("GET /v1", &[accounts], b"", 404, "unknown path"),
        ("GET /v1/", &[accounts], b"", 404, "unknown path"),
        ("GET /v1/rooms/", &[accounts], b"", 404, "unknown path"),
        ("GET /v1/rooms//occupants", &[accounts], b"", 404, "unknown path"),
        ("GET /v2/rooms", &[accounts], b"", 404, "unknown path"),
        ("GET /v1/sessions/a@b/c", &[accounts], b"", 404, "unknown path"),
        ("GET /v1rooms", &[accounts], b"", 404, "unknown path"),
        ("POST /v1/rooms/garden", &[accounts], b"", 405, "allowed methods are GET, PATCH, DELETE, HEAD"),
        ("GET /v1/accounts?limit=0&after", &[accounts], b"", 400, "limit must be an integer from 1 to 200; after is empty"),
        ("POST /v1/accounts", &[accounts], account.as_bytes(), 415, "Content-Type: application/json"),
        ("POST /v1/accounts", &[accounts, JSON], b"", 400, "the body is not valid JSON"),
        ("POST /v1/accounts", &[accounts, JSON], b"name=romeo", 400, "the body is not valid JSON"),
        ("POST /v1/accounts", &[accounts, JSON], b"\xff\xfe{\0}\0", 400, "UTF-16"),
        ("POST /v1/accounts", &[accounts, JSON], b"{\"name\": \"a\"}", 400, "#/password is missing"),
        ("POST /v1/accounts", &[accounts, JSON], long.as_bytes(), 413, "limit of 65536 bytes"),
        (
            "POST /v1/accounts",
            &[accounts, JSON],
            br#"{"name": "a b", "password": "x"}"#,
            422,
            "' ' (U+0020) is not allowed before the @",
        ),
        ("DELETE /v1/accounts/nobody", &[accounts], b"", 404, "there is no account nobody@localhost"),
    ];
    for (request, headers, body, status, detail) in cases {
        let said = api.ask(request, headers, body);
        assert_eq!(said.status, *status, "{request}: {said:?}");
        assert!(said.head.contains("content-type: application/problem+json\r\n"), "{request}: {said:?}");
        let problem = said.json();
        assert_eq!(problem["status"], *status);
        assert!(problem["detail"].as_str().unwrap().contains(detail), "{request}: {problem}");
        assert_eq!(said.head.contains("www-authenticate: Bearer "), [401, 403].contains(status), "{request}: {said:?}");
        let allow = said.head.lines().find_map(|line| line.strip_prefix("allow: "));
        assert_eq!(allow, detail.strip_prefix("allowed methods are "), "{request}");
    }
    assert_eq!(api.ask("HEAD /v1/accounts", &[accounts], b"").status, 200);
}

#[test]
fn a_program_keeps_accounts_and_the_log_tells_who_it_was() {
    let api = Api::start();
    let token = api.token("billing", "accounts");
    let headers = [token.as_str(), JSON];
    // All on one connection. The first body has the byte order mark of editors on Windows.
    let mut stream = BufReader::new(TcpStream::connect(&api.address).unwrap());
    let mut ask = |request: &str, body: &str| ask(&mut stream, request, &headers, body.as_bytes());
    let made = ask("POST /v1/accounts", "\u{feff}{\"name\": \"roméo\", \"password\": \"hidden\"}");
    assert_eq!((made.status, made.json()), (201, json!({"account": "roméo@localhost"})));
    assert!(made.head.contains("location: /v1/accounts/rom%C3%A9o@localhost\r\n"), "{made:?}");
    assert_eq!(ask("POST /v1/accounts", r#"{"name": "roméo", "password": "hidden"}"#).status, 409);
    assert_eq!(ask("POST /v1/accounts", r#"{"name": "juliet", "password": "hidden"}"#).status, 201);
    let details = |jid: &str| json!([{"account": jid, "source": "password", "suspended": false, "admin": false}]);
    let first = ask("GET /v1/accounts?limit=1", "").json();
    assert_eq!(
        first,
        json!({"accounts": ["juliet@localhost"], "details": details("juliet@localhost"), "next": "juliet@localhost"})
    );
    let second = ask("GET /v1/accounts?limit=1&after=juliet%40localhost", "").json();
    assert_eq!(second, json!({"accounts": ["roméo@localhost"], "details": details("roméo@localhost"), "next": null}));
    let changed = ask("PUT /v1/accounts/rom%C3%A9o%40localhost/password", r#"{"password": "hidden too"}"#);
    assert_eq!((changed.status, changed.body.as_str()), (204, ""));
    assert_eq!(ask("DELETE /v1/accounts/rom%C3%A9o", "").status, 204);

    let log = api.node.said();
    let lines: Vec<&str> = log.lines().filter(|line| line.contains("token=\"billing\"") && line.contains("call=")).collect();
    let told = ["name=\"roméo\"", "status=409", "name=\"juliet\"", "call=\"set_password\"", "call=\"delete_account\""];
    assert_eq!(lines.len(), told.len(), "{log}");
    assert!(lines.iter().zip(told).all(|(line, told)| line.contains(told)), "{log}");
    assert!(!log.contains("hidden") && !log.contains(token.rsplit(' ').next().unwrap()), "{log}");
}

#[test]
fn the_last_owner_stays_and_the_description_says_so() {
    let api = Api::start();
    let token = api.token("rooms", "rooms");
    let headers = [token.as_str(), JSON];
    assert_eq!(api.ask("POST /v1/rooms", &headers, br#"{"name": "garden", "owner": "romeo"}"#).status, 201);
    let described = api.ask("GET /v1/openapi.json", &[], b"").json();
    let said = api.ask("PUT /v1/rooms/garden/affiliations/romeo", &headers, br#"{"affiliation": "member"}"#);
    assert_eq!(said.status, 409, "{said:?}");
    let call = &described["paths"]["/rooms/{room}/affiliations/{jid}"]["put"];
    assert!(call["responses"]["409"].is_object(), "{call}");
}

#[test]
fn a_message_id_may_be_as_long_as_the_description_says() {
    let api = Api::start();
    let token = api.token("herald", "rooms, messages");
    let headers = [token.as_str(), JSON];
    assert_eq!(api.ask("POST /v1/rooms", &headers, br#"{"name": "garden"}"#).status, 201);
    let described = api.ask("GET /v1/openapi.json", &[], b"").json();
    let schema = &described["paths"]["/rooms/{room}/messages"]["post"]["requestBody"]["content"]["application/json"]["schema"];
    let max = usize::try_from(schema["properties"]["id"]["maxLength"].as_u64().unwrap()).unwrap();
    for (chars, is_sent) in [(max, true), (max + 1, false)] {
        let body = json!({"body": "hello", "id": "\u{1f339}".repeat(chars)}).to_string();
        let said = api.ask("POST /v1/rooms/garden/messages", &headers, body.as_bytes());
        assert_eq!(said.status == 204, is_sent, "{said:?}");
    }
}

#[test]
fn an_invitation_that_reaches_nobody_gets_404() {
    let api = Api::start();
    let token = api.token("host", "rooms, accounts");
    let headers = [token.as_str(), JSON];
    assert_eq!(api.ask("POST /v1/rooms", &headers, br#"{"name": "garden"}"#).status, 201);
    assert_eq!(api.ask("POST /v1/accounts", &headers, br#"{"name": "tybalt", "password": "prince of cats"}"#).status, 201);
    let invite =
        |name| api.ask("POST /v1/rooms/garden/invitations", &headers, format!(r#"{{"jid": "{name}@localhost"}}"#).as_bytes());
    let said = invite("nobody");
    assert_eq!(said.status, 404, "{said:?}");
    assert!(said.json()["detail"].as_str().unwrap().contains("there is no account nobody@localhost"), "{said:?}");
    assert_eq!(invite("tybalt").status, 204, "an invitation waits for an account that is offline");
}

#[test]
fn an_empty_name_in_a_path_gets_404_and_the_description_says_so() {
    let api = Api::start();
    let token = api.token("login", "accounts");
    assert_eq!(api.ask("POST /v1/accounts//check", &[&token, JSON], br#"{"password": "x"}"#).status, 404);
    let described = api.ask("GET /v1/openapi.json", &[], b"").json();
    for (path, calls) in described["paths"].as_object().unwrap().iter().filter(|(path, _)| path.contains('{')) {
        for (method, call) in calls.as_object().unwrap() {
            assert!(call["responses"]["404"].is_object(), "{method} {path}");
        }
    }
}

#[test]
fn a_token_is_listed_and_refused_once_it_is_deleted() {
    let api = Api::start();
    let token = api.token("billing", "cluster, rooms");
    let dir = &api.node.dir;
    assert_eq!(api.ask("GET /v1/cluster", &[&token], b"").json()["health"], "healthy");
    let listed = conclave(dir, &["list"]).unwrap();
    assert!(listed.starts_with("billing: rooms, cluster; expires on 20"), "{listed}");
    let listed: Value = serde_json::from_str(&conclave(dir, &["list", "--json"]).unwrap()).unwrap();
    assert_eq!(listed[0]["has_run_out"], false);
    let complaint = |arguments: &[&str]| conclave(dir, arguments).unwrap_err();
    assert!(complaint(&["add", "billing", "--may", "rooms"]).contains("a token named \"billing\" already exists"));
    assert!(complaint(&["add", "two words", "--may", "rooms"]).contains("invalid token name"));
    assert!(complaint(&["add", "other", "--may", "all"]).contains("unknown permission \"all\""));
    assert_eq!(conclave(dir, &["del", "billing"]).unwrap(), "billing deleted\n");
    let asked = Instant::now();
    assert_eq!(api.ask("GET /v1/cluster", &[&token], b"").status, 401);
    assert!(asked.elapsed() >= Duration::from_millis(250), "whoever guesses does not wait");
}

#[test]
fn dots_name_no_room_or_account_and_a_shortened_kick_destroys_nothing() {
    let api = Api::start();
    let token = api.token("backend", "rooms,accounts");
    for (request, body, status) in [
        ("POST /v1/rooms", r#"{"name": "."}"#, 422),
        ("POST /v1/rooms", r#"{"name": "\u2025"}"#, 422),
        ("POST /v1/accounts", r#"{"name": "..", "password": "password"}"#, 422),
        ("POST /v1/rooms", r#"{"name": "garden"}"#, 201),
        // What `fetch` makes of the kicks of ".." and ".".
        ("DELETE /v1/rooms/garden/", "", 404),
        ("DELETE /v1/rooms/garden/occupants/", "", 404),
        ("GET /v1/rooms/garden", "", 200),
    ] {
        let said = api.ask(request, &[&token, JSON], body.as_bytes());
        assert_eq!(said.status, status, "{request} {body}: {said:?}");
    }
}
