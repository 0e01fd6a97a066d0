//! Posts, reserved nicks and mutes, by the API and by commands.

use conclave_testkit::Execute;
use serde_json::json;

use super::JSON;
use crate::common::CONCLAVE;
use crate::common::api::with_room;

const POST: &str = "POST /v1/rooms/inn/messages";

#[test]
fn a_backend_reserves_nicks_posts_and_mutes() {
    let (api, all) = with_room();
    let poster = api.token("poster", "messages");
    let manager = api.token("manager", "rooms");
    let affiliate = "PUT /v1/rooms/inn/affiliations/john.falstaff";
    let mute = "PUT /v1/rooms/inn/mutes/john.falstaff";
    let from_john = r#"{"body": "Sack!", "json": [{"cups": 2}], "from": "john.falstaff", "id": "1"}"#;
    let deep = format!(r#"{{"json": {}{}}}"#, "[".repeat(33), "]".repeat(33));

    for (token, request, body, status, part) in [
        (&all, affiliate, r#"{"affiliation": "outcast"}"#, 422, "could be a domain"),
        (&all, "POST /v1/accounts", r#"{"name": "john.falstaff", "password": "more sack"}"#, 201, ""),
        (&all, affiliate, r#"{"affiliation": "outcast", "domain": 1}"#, 400, "#/domain must be true or false"),
        (&all, affiliate, r#"{"affiliation": "outcast", "domain": true}"#, 204, ""),
        (&all, "GET /v1/rooms/inn/affiliations", "", 200, r#""jid":"john.falstaff""#),
        (&all, POST, from_john, 422, "no reserved nick"),
        (&all, affiliate, r#"{"affiliation": "none", "nick": "John"}"#, 422, "can have a reserved nick"),
        (&all, affiliate, r#"{"affiliation": "member", "nick": ".."}"#, 422, "dots"),
        (&all, affiliate, r#"{"affiliation": "member", "nick": "John"}"#, 204, ""),
        (&all, "PUT /v1/rooms/inn/affiliations/hal", r#"{"affiliation": "member", "nick": "John"}"#, 409, "reserved"),
        (&poster, POST, from_john, 403, "lacks the permission `rooms`"),
        (&poster, POST, "{}", 400, "#/body is missing"),
        (&poster, POST, r#"{"body": null, "json": null}"#, 400, "#/body is missing"),
        (&poster, POST, r#"{"json": 1}"#, 204, ""),
        (&poster, POST, r#"{"subject": ""}"#, 403, "lacks the permission `moderate`"),
        (&all, POST, r#"{"subject": ""}"#, 204, ""),
        (&poster, POST, r#"{"subject": "\u0001"}"#, 400, "#/subject contains the character U+0001"),
        (&poster, POST, r#"{"json": {"a": ["\uffff"]}}"#, 400, "#/json contains the character U+FFFF"),
        (&poster, POST, r#"{"json": {"\u0000": 1}}"#, 400, "#/json contains the character U+0000"),
        (&poster, POST, &deep, 400, "#/json is nested deeper"),
        (&manager, mute, r#"{"seconds": 60}"#, 403, "lacks the permission `moderate`"),
        (&all, mute, "{}", 400, "#/seconds is missing"),
        (&all, mute, r#"{"seconds": 60}"#, 204, ""),
        (&all, "PUT /v1/rooms/inn/mutes/nell.quickly", r#"{"seconds": 60}"#, 422, "cannot be muted"),
        (&all, "DELETE /v1/rooms/inn/mutes/john.falstaff", "", 204, ""),
        (&all, "GET /v1/rooms/inn/moderations", "", 200, r#""role":"participant""#),
    ] {
        let said = api.ask(request, &[token, JSON], body.as_bytes());
        assert!(said.status == status && said.body.contains(part), "{request} {body}: {said:?}");
    }

    let [location, of_retry] = [(); 2].map(|()| {
        let said = api.ask(POST, &[&all, JSON], from_john.as_bytes());
        said.head.lines().find_map(|line| line.strip_prefix("location: ")).unwrap().to_owned()
    });
    assert_eq!(location, of_retry);

    let message = api.ask(&format!("GET {location}"), &[&all], b"").json();
    assert_eq!(
        json!([message["nick"], message["jid"], message["json"]]),
        json!(["John", "john.falstaff@localhost", [{"cups": 2}]])
    );
}

#[test]
fn an_operator_does_the_same_by_commands() {
    let (api, _) = with_room();
    for (words, expected) in [
        ("room affiliate inn hal member --nick Hal", "is member now"),
        ("room say inn --payload [1] --from hal", "message sent"),
        ("room say inn --payload [1", "not valid JSON"),
        ("room say inn --subject Sack", "message sent"),
        ("room affiliate inn hal member --nick=", "is member now"),
        ("room say inn Anon --from hal", "no reserved nick"),
        ("room affiliate inn hal@localhost outcast --domain", "not a domain"),
        ("room mute inn hal --for 10m", "hal is muted"),
        ("room unmute inn hal", "hal has no timed mute now"),
    ] {
        let output = CONCLAVE.at(&api.node.dir, &words.split(' ').collect::<Vec<_>>()).execute();
        let printed = output.stdout + &output.stderr;
        assert!(printed.contains(expected), "{words}: {printed}");
    }
}
