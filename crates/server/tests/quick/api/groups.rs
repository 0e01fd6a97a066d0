//! The calls below `/groups`.

use std::io::BufReader;
use std::net::TcpStream;
use std::thread;

use super::{Api, JSON, Said, ask};

/// A request below `/v1`, its body, the status of the answer, and a part of the answer.
pub(super) type Step<'a> = (&'a str, &'a str, u16, &'a str);

const LIFE: &[Step] = &[
    ("POST /accounts", r#"{"name": "ann", "password": "password"}"#, 201, ""),
    ("POST /accounts", r#"{"name": "bob", "password": "password"}"#, 201, ""),
    ("POST /rooms", r#"{"name": "open"}"#, 201, ""),
    ("POST /groups", r#"{"name": "..", "rooms": ["lab"]}"#, 422, "the name of a group must not be"),
    ("POST /groups", r#"{"name": "a", "rooms": ["lab", "open"]}"#, 422, "must be members-only"),
    ("POST /groups", r#"{"name": "a", "rooms": ["lab"], "members": ["eve"]}"#, 404, "no account eve@localhost"),
    ("GET /rooms/lab", "", 404, ""),
    ("POST /groups", r#"{"name": "<b>R&D</b>", "rooms": ["lab"]}"#, 200, r#""name":"<b>R&D</b>""#),
    ("GET /rooms/lab", "", 200, r#""whois":["anyone"]"#),
    ("POST /groups/1/members", r#"{"accounts": ["ann", "eve"]}"#, 404, "no account eve@localhost"),
    ("POST /groups/1/members", r#"{"accounts": ["ann", 7]}"#, 400, "at index 1 that must be a string"),
    ("POST /groups/1/members", r#"{"accounts": "ann"}"#, 400, "must be an array"),
    ("GET /groups?account=ann", "", 200, r#""groups":[]"#),
    ("POST /groups/1/members", r#"{"accounts": ["ann", "bob"]}"#, 200, r#""members":["ann@localhost","bob@localhost"]"#),
    ("GET /groups?account=ann", "", 200, r#""member_count":2"#),
    ("GET /rooms/lab/affiliations", "", 200, "bob@localhost"),
    ("PATCH /groups/1", r#"{"name": "Lab"}"#, 200, r#""contacts":true"#),
    ("PATCH /groups/1", r#"{"contacts": false}"#, 200, r#""name":"Lab""#),
    ("GET /groups/Lab", "", 400, "must be an integer"),
    ("PUT /groups/1/rooms/none", "", 404, "there is no room"),
    ("PUT /groups/1/rooms/lab@example.org", "", 422, "not a room of this server"),
    ("PATCH /rooms/open", r#"{"options": {"membersonly": true, "passwordprotectedroom": true, "roomsecret": "a"}}"#, 204, ""),
    ("PUT /groups/1/rooms/open", "", 422, "without a password"),
    ("DELETE /groups/1/rooms/open", "", 404, "is not a room of group"),
    ("DELETE /groups/1/rooms/lab", "", 200, r#""remaining":[],"rooms":[]"#),
    ("PUT /groups/1/rooms/lab", "", 200, "lab@conference.localhost"),
    ("PUT /rooms/lab/affiliations/ann", r#"{"affiliation": "admin"}"#, 204, ""),
    ("DELETE /groups/1/members/ann", "", 200, r#""remaining":[{"affiliation":"admin","jid":"ann@localhost""#),
    ("DELETE /groups/1/members/ann", "", 404, "is not a member"),
    ("DELETE /accounts/bob?now=true", "", 204, ""),
    ("GET /groups/1", "", 200, r#""members":[]"#),
    ("POST /invitations", r#"{"groups": [1, 99]}"#, 404, "there is no group 99"),
    ("POST /invitations", r#"{"groups": [1, 1]}"#, 200, ""),
    ("GET /invitations", "", 200, r#""groups":[1]"#),
    ("DELETE /groups/1", "", 200, r#""pending":[]"#),
    ("GET /groups/1", "", 404, "there is no group 1"),
    ("POST /groups", r#"{"name": "b", "rooms": ["lab"]}"#, 409, "lab@conference.localhost already exists and is in use"),
    ("PUT /rooms/lab/affiliations/ann", r#"{"affiliation": "none"}"#, 204, ""),
    ("POST /groups", r#"{"name": "b", "rooms": ["lab"]}"#, 200, "lab@conference.localhost"),
];

const USED_ROOMS: &[Step] = &[
    ("POST /groups", r#"{"name": "a", "rooms": ["lab"]}"#, 200, ""),
    ("POST /groups", r#"{"name": "b", "rooms": ["lab"]}"#, 409, "belongs to the group"),
    ("POST /rooms/lab/messages", r#"{"body": "a secret"}"#, 204, ""),
    ("DELETE /groups/1", "", 200, ""),
    ("POST /groups", r#"{"name": "a", "rooms": ["lab"]}"#, 409, "already exists and is in use"),
    ("PATCH /rooms/lab", r#"{"options": {"keeparchive": "1"}}"#, 204, ""),
    ("DELETE /rooms/lab", "", 204, ""),
    ("POST /groups", r#"{"name": "a", "rooms": ["lab"]}"#, 409, "the archive of a destroyed room is kept"),
    ("GET /rooms/lab", "", 404, ""),
];

/// A request, its body, and the permission that it needs besides `groups`.
const GUARDED: [(&str, &str, Option<&str>); 12] = [
    ("GET /groups", "", None),
    ("POST /groups", r#"{"name": "b"}"#, None),
    ("GET /groups/1", "", None),
    ("PATCH /groups/1", r#"{"name": "b"}"#, None),
    ("DELETE /groups/1", "", None),
    ("POST /groups/1/members", r#"{"accounts": ["ann"]}"#, None),
    ("DELETE /groups/1/members/ann", "", None),
    ("DELETE /groups/1/rooms/lab", "", None),
    ("PUT /groups/1/rooms/lab", "", Some("rooms")),
    ("POST /groups", r#"{"name": "b", "rooms": ["lab"]}"#, Some("rooms")),
    ("POST /invitations", r#"{"groups": [1]}"#, Some("accounts")),
    ("PUT /accounts/ann/source", r#"{"source": "ldap"}"#, Some("accounts")),
];

pub(super) fn call(address: &str, token: &str, request: &str, body: &str) -> Said {
    let mut stream = BufReader::new(TcpStream::connect(address).unwrap());
    ask(&mut stream, &request.replace(" /", " /v1/"), &[token, JSON], body.as_bytes())
}

pub(super) fn check(address: &str, token: &str, (request, body, status, part): Step) {
    let said = call(address, token, request, body);
    assert!(said.status == status && said.body.contains(part), "{request} {body}: {said:?}");
}

#[test]
fn a_program_manages_a_group_and_a_refused_call_changes_nothing() {
    let api = Api::start();
    let token = api.token("all", "groups,rooms,accounts");
    LIFE.iter().for_each(|step| check(&api.address, &token, *step));
}

#[test]
fn a_new_group_gets_no_room_with_the_messages_of_others() {
    let api = Api::start();
    let token = api.token("all", "groups,rooms,messages");
    USED_ROOMS.iter().for_each(|step| check(&api.address, &token, *step));
}

#[test]
fn no_older_permission_reaches_a_group_and_groups_includes_no_other() {
    let api = Api::start();
    let address = api.address.as_str();
    let old = &api.token("old", "rooms,messages,accounts,cluster,archive,moderate,events");
    let new = &api.token("new", "groups");
    check(address, new, ("POST /groups", r#"{"name": "a", "ldap": true}"#, 200, ""));

    // In parallel, because the node delays each refusal.
    thread::scope(|scope| {
        for (request, body, further) in GUARDED {
            scope.spawn(move || check(address, old, (request, body, 403, "groups")));
            if let Some(right) = further {
                scope.spawn(move || check(address, new, (request, body, 403, right)));
            }
        }
    });
    check(address, old, ("POST /invitations", r#"{"groups": []}"#, 200, ""));
}

#[test]
fn two_admins_at_once_create_one_group_and_keep_both_edits() {
    let api = Api::start();
    let address = api.address.as_str();
    let token = &api.token("admins", "groups");
    let at_once = |request: &str, bodies: [&str; 2]| {
        let mut statuses = thread::scope(|scope| {
            let calls = bodies.map(|body| scope.spawn(move || call(address, token, request, body).status));
            calls.map(|call| call.join().unwrap())
        });
        statuses.sort();
        statuses
    };

    assert_eq!(at_once("POST /groups", [r#"{"name": "a"}"#; 2]), [200, 409]);
    assert_eq!(at_once("PATCH /groups/1", [r#"{"contacts": false}"#, r#"{"ldap": true}"#]), [200, 200]);
    check(address, token, ("GET /groups", "", 200, r#""id":1,"name":"a","contacts":false,"ldap":true"#));
}
