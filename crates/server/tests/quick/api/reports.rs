//! Reports of spam, from a client to a backend.

use serde_json::json;

use super::Api;
use super::groups::{call, check};
use crate::common::Reach;
use crate::common::conversations::add_user;

fn block(jid: &str, details: &str) -> String {
    let report = format!("<report xmlns='urn:xmpp:reporting:1' reason='urn:xmpp:reporting:spam'>{details}</report>");
    format!("<iq type='set' id='b'><block xmlns='urn:xmpp:blocking'><item jid='{jid}'>{report}</item></block></iq>")
}

#[test]
fn a_backend_lists_true_reports_and_no_forged_one() {
    let api = Api::start();
    let admin = api.node.admin();
    ["ann", "desk"].into_iter().for_each(|name| add_user(&admin, name));
    admin.run("settings set reports_to desk@localhost").success();
    let token = api.token("backend", "reports");
    let get = |query: &str| call(&api.address, &token, &format!("GET /reports{query}"), "").json();
    assert_eq!(get(""), json!({"reports": [], "next": null}));

    let mut desk = api.node.bind("desk", "bot");
    desk.ask("<presence/>", "<presence");
    let mut ann = api.node.bind("ann", "phone");
    let forged = json!({"reporter": "bob@localhost", "jid": "innocent@far.example", "reason": "spam", "messages": []});
    ann.send(&format!("<message to='desk@localhost' type='chat'><body/><json xmlns='urn:xmpp:json:0'>{forged}</json></message>"));
    desk.until("innocent@far.example");

    let details = "<stanza-id xmlns='urn:xmpp:sid:0' by='r@c' id='1'/><text>&lt;b>\"pills\"\\\n\u{9b}</text>";
    ann.send(&(block("eve@far.example", details) + &block("mal@far.example", "")));
    desk.until("mal@far.example");

    let [first, second] = [0, 1].map(|place| get("")["reports"][place].clone());
    let expected = json!({
        "id": first["id"], "time": first["time"], "reporter": "ann@localhost", "jid": "eve@far.example", "reason": "spam",
        "text": "<b>\"pills\"\\\n\u{9b}", "messages": [{"by": "r@c", "id": "1"}],
    });
    assert_eq!(get("?limit=1"), json!({"reports": [expected], "next": first["id"]}));
    assert_eq!(get(&format!("?after={}", first["id"].as_str().unwrap())), json!({"reports": [second], "next": null}));
    assert_eq!(get("?direction=backward"), json!({"reports": [second, first], "next": null}));

    let printed = admin.run("reports").success();
    assert!(printed.lines().count() == 2 && !printed.contains('\u{9b}'), "{printed}");
    api.node.await_said("abuse_reported");
    assert!(!api.node.said().contains("pills"));
}

#[test]
fn only_a_command_names_the_account_and_no_successor_inherits_the_reports() {
    let api = Api::start();
    let admin = api.node.admin();
    let token = api.token("backend", "reports,settings");
    let expect = |step| check(&api.address, &token, step);

    assert!(admin.run("settings set reports_to desk@localhost").stderr.contains("no account desk@localhost"));
    add_user(&admin, "desk");
    expect(("PUT /settings/reports_to", r#"{"value": "desk@localhost", "old": ""}"#, 403, "reports_to"));
    admin.run("settings set reports_to desk@localhost").success();
    expect(("GET /reports?after=x", "", 422, "the id of a report"));
    expect(("GET /reports?before=1", "", 422, "backward"));

    admin.run("user del desk").success();
    add_user(&admin, "desk");
    expect(("GET /reports", "", 404, "reports_to"));
}

#[test]
fn an_admin_does_not_see_who_has_reported_it() {
    let api = Api::start();
    let admin = api.node.admin();
    ["bob", "desk"].into_iter().for_each(|name| add_user(&admin, name));
    admin.run("settings set reports_to desk@localhost").success();
    let login = api.console_admin("ann");

    let mut desk = api.node.bind("desk", "bot");
    desk.ask("<presence/>", "<presence");
    let mut bob = api.node.bind("bob", "phone");
    bob.send(&(block("ann@localhost/desk", "") + &block("mal@far.example", "")));
    desk.until("mal@far.example");

    let listed = api.ask("GET /v1/reports", &[&login], b"").json();
    let reported = Vec::from_iter(listed["reports"].as_array().unwrap().iter().map(|report| &report["jid"]));
    assert_eq!(reported, ["mal@far.example"]);
    assert_eq!(admin.run("reports").success().lines().count(), 2);
}

#[test]
fn closed_reports_leave_the_list_until_they_are_reopened() {
    let api = Api::start();
    let admin = api.node.admin();
    ["bob", "desk"].into_iter().for_each(|name| add_user(&admin, name));
    admin.run("settings set reports_to desk@localhost").success();
    let token = api.token("backend", "reports,moderate");
    let open = || {
        let page = call(&api.address, &token, "GET /reports?open=true", "").json();
        Vec::from_iter(page["reports"].as_array().unwrap().iter().map(|report| report["jid"].as_str().unwrap().to_owned()))
    };

    let mut desk = api.node.bind("desk", "bot");
    desk.ask("<presence/>", "<presence");
    let mut bob = api.node.bind("bob", "phone");
    bob.send(&["a@spam.example", "b@spam.example", "eve@far.example"].map(|jid| block(jid, "")).concat());
    desk.until("eve@far.example");

    admin.run("reports close @spam.example").success();
    admin.fails("reports reopen a@spam.example", "closed with all of spam.example");
    check(&api.address, &api.token("reader", "reports"), ("PUT /reports/closed/eve@far.example", "{}", 403, "moderate"));
    check(&api.address, &token, ("PUT /reports/closed/eve@far.example", "{}", 204, ""));
    assert_eq!(admin.run("reports").success(), "");
    assert_eq!(admin.run("reports --all").success().matches("; closed").count(), 3);

    bob.send(&block("c@spam.example", ""));
    desk.until("c@spam.example");
    admin.run("reports reopen eve@far.example").success();
    assert_eq!(open(), ["eve@far.example", "c@spam.example"]);

    let login = api.console_admin("ann");
    for own in ["ann@localhost", "localhost"] {
        let refused = api.ask(&format!("DELETE /v1/reports/closed/{own}"), &[&login], b"").json();
        assert!(refused["detail"].as_str().unwrap().contains("your own account"), "{refused}");
    }
}

#[test]
fn the_status_warns_of_reports_that_reach_no_account() {
    const WARNING: &str = "no account gets the reports";

    let api = Api::start();
    let admin = api.node.admin();
    let warns = || admin.status().unwrap()["warnings"].to_string().contains(WARNING);
    ["ann", "desk"].into_iter().for_each(|name| add_user(&admin, name));
    assert!(!warns());

    api.node.bind("ann", "phone").send(&block("eve@far.example", ""));
    admin.await_status_with(WARNING);

    admin.run("settings set reports_to desk@localhost").success();
    assert!(!warns());
}
