//! Requests to join, by commands and by the API.

use serde_json::Value;

use crate::common::api::{Api, JSON};
use crate::common::{CONCLAVE, RawClient, Reach, ask_to_join, components};

#[test]
fn commands_answer_a_user_of_the_site_and_one_of_another_server() {
    let (server, address) = components::start(&[]);
    let run = |command: &str| CONCLAVE.run(&server.dev.node_dir(1), &Vec::from_iter(command.split(' ')));
    run("settings set events request.created").success();
    run("room create hall siteonly=yes joinrequests=1").success();

    let mut user = server.bind("user", "desk");
    user.ask("<presence/>", "<presence");
    user.ask(&ask_to_join(None, "Paris", "first line</value><value>second line"), "type='result'");
    let mut bridge = components::connect(address);
    bridge.ask(&ask_to_join(Some("eve@bridge.localhost/pc"), "Eve", ""), "type='result'");

    let listed = run("room requests hall").success();
    assert_eq!(listed.lines().count(), 2, "an applicant's text has made a line of its own: {listed}");
    assert!(listed.starts_with("eve@bridge.localhost: as Eve, until ") && listed.contains("second line"), "{listed}");

    let export = format!("export {}", server.dev.node_dir(1).with_file_name("exported").display());
    server.dev.admin(1).fails(&export, "loss: requests to join");

    run("room approve hall eve@bridge.localhost").success();
    assert!(bridge.until("code='101'").contains("to='eve@bridge.localhost'"));
    run("room decline hall user").success();
    user.until("was declined");
    run(&export).success();

    assert!(run("room approve hall user").failure().contains("no such request is waiting"));
    assert!(run("room affiliations hall").success().starts_with("eve@bridge.localhost: member, with the nick Eve"));
    assert!(run("room audit hall").success().contains("user@localhost is none now (the request to join was declined)"));

    let events = run("events --after oldest --no-follow --json").success();
    let asked = Vec::from_iter(events.lines().filter(|line| line.contains(r#""type":"request.created""#)));
    assert!(asked.len() == 2 && asked[0].contains(r#""nick":"Paris""#) && !events.contains("first line"), "{events}");
}

#[test]
fn a_backend_lists_and_answers_requests() {
    let api = Api::start();
    let token = api.token("manager", "rooms,accounts");
    let call = |request: &str, body: &str| api.ask(request, &[&token, JSON], body.as_bytes());
    CONCLAVE.run(&api.node.dir, &["room", "create", "hall", "membersonly=1", "joinrequests=1"]).success();

    for name in ["paris", "tybalt"] {
        assert_eq!(call("POST /v1/accounts", &format!(r#"{{"name": "{name}", "password": "password"}}"#)).status, 201);
        let mut applicant = RawClient::after(api.node.status().addresses.c2s[0], 4, name, "desk");
        applicant.ask(&ask_to_join(None, name, "a friend"), "type='result'");
    }

    let first = call("GET /v1/rooms/hall/requests?limit=1", "").json();
    let Value::Array(rows) = &first["requests"] else { panic!("{first}") };
    assert!(rows.len() == 1 && rows[0]["text"] == "a friend" && first["next"] == "paris@localhost", "{first}");

    let approve = |time: u64| call("POST /v1/rooms/hall/requests/paris/approval", &format!(r#"{{"time": {time}}}"#)).status;
    let time = rows[0]["time"].as_u64().unwrap();
    assert_eq!([approve(time - 1), approve(time)], [404, 204]);

    for (request, status, part) in [
        ("DELETE /v1/rooms/hall/requests/tybalt?time=1", 404, "no such request"),
        ("DELETE /v1/rooms/hall/requests/paris", 404, "no such request"),
        ("DELETE /v1/rooms/hall/requests/tybalt@localhost", 204, ""),
        ("POST /v1/rooms/hall/requests/tybalt/approval", 404, "no such request"),
        ("POST /v1/rooms/hall/requests/localhost/approval", 404, "no such request"),
        ("GET /v1/rooms/hall/requests", 200, r#""requests":[]"#),
        ("GET /v1/rooms/hall/affiliations", 200, r#""nick":"paris""#),
    ] {
        let said = call(request, "");
        assert!(said.status == status && said.body.contains(part), "{request}: {said:?}");
    }
}
