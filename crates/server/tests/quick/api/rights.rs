//! No token gains a call by an upgrade, and none takes over a console admin.

use std::io::BufReader;
use std::net::TcpStream;
use std::thread;

use conclave_meta::ApiRight;

use super::{Api, JSON, ask};

/// The node delays each refusal, so each caller uses several connections. All together stay below the limit of one address.
const CONNECTIONS_PER_CALLER: usize = 3;

/// A request, its body, the permissions that it needs, and its status with them.
type Call = (&'static str, &'static str, &'static str, u16);

/// The node is alone. It has no room and no group, and its only account is the console admin `root`.
const CALLS: &[Call] = &[
    ("GET /v1/rooms/garden/messages", "", "archive", 404),
    ("GET /v1/rooms/garden/messages/1", "", "archive", 404),
    ("DELETE /v1/rooms/garden/messages/1", "", "moderate", 404),
    ("PUT /v1/rooms/garden/mutes/tybalt", r#"{"seconds": 60}"#, "moderate", 404),
    ("DELETE /v1/rooms/garden/mutes/tybalt", "", "moderate", 404),
    ("GET /v1/rooms/garden/requests", "", "rooms", 404),
    ("POST /v1/rooms/garden/requests/paris/approval", "", "rooms", 404),
    ("DELETE /v1/rooms/garden/requests/paris", "", "rooms", 404),
    ("GET /v1/accounts/romeo/messages?since=2026-01-01T00:00:00Z", "", "archive rooms", 200),
    ("DELETE /v1/accounts/romeo/messages?since=2026-01-01T00:00:00Z", "", "archive rooms moderate", 200),
    ("POST /v1/files/deletions", r#"{"url": "/files/a/b"}"#, "files", 404),
    ("GET /v1/events", "", "events", 200),
    ("PUT /v1/nodes/1/drain", "", "operate", 409),
    ("DELETE /v1/nodes/9/drain", "", "operate", 404),
    ("GET /v1/settings", "", "settings", 200),
    ("PUT /v1/settings/rooms_max", r#"{"old": "1", "value": "2"}"#, "settings", 409),
    ("POST /v1/announcements", r#"{"text": "a"}"#, "announce", 200),
    ("POST /v1/rooms/garden/messages", r#"{"body": "a", "from": "romeo"}"#, "messages rooms", 404),
    ("GET /v1/accounts/romeo/conversations", "", "accounts archive", 404),
    ("GET /v1/bans", "", "bans", 200),
    ("GET /v1/bans/a@b", "", "bans", 200),
    ("PUT /v1/bans/a@b", "{}", "bans", 204),
    ("DELETE /v1/bans/a@b", "", "bans", 204),
    ("GET /v1/reports", "", "reports", 404),
    ("GET /v1/audit", "", "audit", 200),
    ("GET /v1/login", "", "", 200),
    ("POST /v1/accounts/romeo/reset", "", "accounts", 404),
    ("POST /v1/accounts/romeo/lockout", "{}", "accounts", 404),
    ("POST /v1/invitations/preview", r#"{"csv": ""}"#, "accounts groups names", 422),
    ("POST /v1/invitations", r#"{"groups": [9]}"#, "accounts groups", 404),
    ("GET /v1/groups", "", "groups", 200),
    ("POST /v1/groups", r#"{"name": "a", "members": ["romeo"]}"#, "groups", 404),
    ("POST /v1/groups", r#"{"name": "a", "rooms": ["no name"]}"#, "groups rooms", 422),
    ("GET /v1/groups/9", "", "groups", 404),
    ("PATCH /v1/groups/9", r#"{"name": "a"}"#, "groups", 404),
    ("DELETE /v1/groups/9", "", "groups", 404),
    ("POST /v1/groups/9/members", r#"{"accounts": ["root"]}"#, "groups", 404),
    ("DELETE /v1/groups/9/members/root", "", "groups", 404),
    ("PUT /v1/groups/9/rooms/garden", "", "groups rooms", 404),
    ("DELETE /v1/groups/9/rooms/garden", "", "groups", 404),
    // Every way to the admin's account.
    ("POST /v1/accounts", r#"{"name": "root", "password": "stolen"}"#, "accounts", 409),
    ("POST /v1/invitations", r#"{"name": "root"}"#, "accounts", 409),
    ("PUT /v1/accounts/Root@localhost/password", r#"{"password": "stolen"}"#, "accounts", 403),
    ("POST /v1/accounts/root/check", r#"{"password": "secret"}"#, "accounts", 403),
    ("POST /v1/accounts/root/reset", "", "accounts", 403),
    ("POST /v1/accounts/root/lockout", "{}", "accounts", 403),
    ("PUT /v1/accounts/root/source", r#"{"source": "ldap"}"#, "accounts", 403),
    ("PUT /v1/accounts/root/suspension", "", "accounts", 403),
    ("DELETE /v1/accounts/root/suspension", "", "accounts", 403),
    ("DELETE /v1/accounts/root", "", "accounts", 403),
    ("PUT /v1/settings/web_url", r#"{"old": "", "value": "https://example.org"}"#, "settings", 403),
];

/// The calls that only a console admin may make.
const OF_ADMINS: [(&str, &str); 2] =
    [("PUT /v1/login/password", r#"{"old": "secret", "new": "stolen"}"#), ("DELETE /v1/login", "")];

struct Caller {
    header: String,
    rights: Vec<&'static str>,
}

#[test]
fn each_permission_opens_only_its_own_calls() {
    let api = Api::start();
    let address = api.address.as_str();
    let rights = ApiRight::ALL.map(|(name, _)| name);
    let admin = Caller { header: api.console_admin("root"), rights: rights.into() };
    let tokens = rights.map(|right| Caller { header: api.token(right, right), rights: vec![right] });

    thread::scope(|scope| {
        for caller in &tokens {
            for calls in CALLS.chunks(CALLS.len().div_ceil(CONNECTIONS_PER_CALLER)) {
                scope.spawn(move || try_calls(address, caller, calls));
            }
        }
    });
    // Not beside the tokens, because a node sends only one announcement at a time.
    try_calls(address, &admin, CALLS);

    for caller in &tokens {
        for (request, body) in OF_ADMINS {
            assert_eq!(api.ask(request, &[&caller.header, JSON], body.as_bytes()).status, 422, "{request}");
        }
    }
    assert_eq!(api.ask("GET /v1/login", &[&admin.header], b"").status, 200, "a change of the account would end the login");
}

fn try_calls(address: &str, Caller { header, rights }: &Caller, calls: &[Call]) {
    let mut stream = BufReader::new(TcpStream::connect(address).unwrap());
    for &(request, body, needed, status) in calls {
        let is_allowed = needed.split_whitespace().all(|right| rights.contains(&right));
        let said = ask(&mut stream, request, &[header, JSON], body.as_bytes());
        assert_eq!(said.status, if is_allowed { status } else { 403 }, "{request} with {rights:?}: {said:?}");
    }
}
