//! No token gains a call by an upgrade: each call for applications takes only its own permission.

use std::io::BufReader;
use std::net::TcpStream;
use std::thread;

use super::{Api, JSON, ask};

const RIGHTS: [&str; 10] =
    ["rooms", "messages", "accounts", "cluster", "archive", "moderate", "events", "operate", "settings", "announce"];

/// A request, its body, its permission, and its status with that permission. The room does not exist, and the node is alone.
const CALLS: [(&str, &str, &str, u16); 11] = [
    ("GET /v1/rooms/garden/messages", "", "archive", 404),
    ("GET /v1/rooms/garden/messages/1", "", "archive", 404),
    ("DELETE /v1/rooms/garden/messages/1", "", "moderate", 404),
    ("PUT /v1/rooms/garden/mutes/tybalt", r#"{"seconds": 60}"#, "moderate", 404),
    ("DELETE /v1/rooms/garden/mutes/tybalt", "", "moderate", 404),
    ("GET /v1/events", "", "events", 200),
    ("PUT /v1/nodes/1/drain", "", "operate", 409),
    ("DELETE /v1/nodes/9/drain", "", "operate", 404),
    ("GET /v1/settings", "", "settings", 200),
    ("PUT /v1/settings/rooms_max", r#"{"old": "1", "value": "2"}"#, "settings", 409),
    ("POST /v1/announcements", r#"{"text": "a"}"#, "announce", 200),
];

#[test]
fn each_permission_opens_only_its_own_calls() {
    let api = Api::start();
    let address = api.address.as_str();

    // In parallel, because the node delays each refusal.
    thread::scope(|scope| {
        for right in RIGHTS {
            let token = api.token(right, right);
            scope.spawn(move || try_all_calls(address, right, &token));
        }
    });
}

fn try_all_calls(address: &str, right: &str, token: &str) {
    let mut stream = BufReader::new(TcpStream::connect(address).unwrap());
    for (request, body, needed, status) in CALLS {
        let said = ask(&mut stream, request, &[token, JSON], body.as_bytes());
        assert_eq!(said.status, if right == needed { status } else { 403 }, "{request} with {right}: {said:?}");
    }

    let post = ask(&mut stream, "POST /v1/rooms/garden/messages", &[token, JSON], br#"{"body": "a", "from": "romeo"}"#);
    assert_eq!(post.status, 403, "{right} alone must not post as an account: {post:?}");
}
