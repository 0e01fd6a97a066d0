//! Full names in the HTTP API, the commands and exports.

use conclave_testkit::Execute;

use super::groups::{Step, call, check};
use super::{Api, CONCLAVE};

const NAMESAKES: &[Step] = &[
    ("POST /accounts", r#"{"name": "ann", "password": "password"}"#, 201, ""),
    ("POST /accounts", r#"{"name": "lee", "password": "password"}"#, 201, ""),
    ("GET /accounts/ann/name", "", 200, r#""full_name":null"#),
    ("PUT /accounts/ann/name", r#"{"full_name": " Ann <Lee> "}"#, 200, r#""nick":"Ann <Lee>""#),
    ("PUT /accounts/lee/name", r#"{"full_name": "Ann <Lee>"}"#, 200, r#""nick":"Ann <Lee> (lee)""#),
    ("POST /groups", r#"{"name": "a", "members": ["ann", "lee"], "rooms": ["lab"]}"#, 200, ""),
    ("POST /invitations", r#"{"full_name": "Bob <Lee>"}"#, 200, ""),
];

const CHANGES: &[Step] = &[
    ("PUT /accounts/eve/name", r#"{"full_name": "Eve"}"#, 404, "no account eve@localhost"),
    ("PUT /accounts/ann/name", r#"{"full_name": "A\nB"}"#, 422, "U+000A"),
    ("POST /invitations", r#"{"full_name": " "}"#, 422, "1 to 64 characters"),
    ("GET /accounts", "", 200, r#""full_name":"Ann <Lee>""#),
    ("GET /invitations", "", 200, r#""full_name":"Bob <Lee>""#),
    ("PATCH /rooms/lab", r#"{"options": {"roomname": "The <Lab>"}}"#, 204, ""),
    ("GET /rooms", "", 200, r#""title":"The <Lab>""#),
    ("GET /names?limit=1", "", 200, r#""next":"ann@localhost""#),
    ("GET /names?after=ann@localhost", "", 200, r#"[{"account":"lee@localhost""#),
    ("DELETE /groups/1/members/ann", "", 200, ""),
    ("GET /names?group=1", "", 200, r#"[{"account":"lee@localhost""#),
    ("GET /names?group=9", "", 404, "there is no group 9"),
    ("PUT /accounts/lee/name", r#"{"full_name": null}"#, 200, r#""nick":null"#),
    ("DELETE /accounts/ann", "", 204, ""),
    ("GET /names", "", 200, r#""names":[]"#),
];

fn after(steps: &[Step]) -> Api {
    let api = Api::start();
    let token = api.token("all", "names,groups,rooms,accounts");
    steps.iter().for_each(|step| check(&api.address, &token, *step));
    api
}

#[test]
fn a_program_sets_lists_and_removes_names() {
    after(&[NAMESAKES, CHANGES].concat());
}

#[test]
fn a_token_without_the_permission_sees_and_gives_no_name() {
    let api = after(NAMESAKES);
    let token = api.token("other", "accounts,groups");

    for request in
        ["GET /accounts", "GET /accounts/ann/suspension", "GET /accounts/ann/export", "GET /invitations", "GET /groups/1"]
    {
        let said = call(&api.address, &token, request, "");
        assert!(said.status == 200 && !said.body.contains("Lee"), "{request}: {said:?}");
    }
    check(&api.address, &token, ("POST /invitations", r#"{"full_name": "Eve"}"#, 403, "names"));
    check(&api.address, &api.token("names", "names"), ("GET /names?group=1", "", 403, "groups"));
}

#[test]
fn an_export_takes_names_to_another_cluster() {
    let (old, new) = (after(NAMESAKES), Api::start());
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().to_str().unwrap();
    let run = |api: &Api, words: &[&str]| CONCLAVE.at(&api.node.dir, words).execute().success();

    assert_eq!(run(&old, &["user", "name", "lee"]), "lee@localhost: Ann <Lee>; nick: Ann <Lee> (lee)\n");
    assert_eq!(run(&old, &["user", "name", "lee", "--remove"]), "lee@localhost has no full name\n");

    run(&old, &["export", "--accept-loss", path]);
    run(&new, &["import", path]);
    assert_eq!(run(&new, &["user", "names"]), "ann@localhost: Ann <Lee>\n");
}
