//! Bans of remote addresses, by the API and by commands.

use conclave_testkit::Execute;
use serde_json::json;

use crate::common::api::{Api, JSON};
use crate::common::peer::{ROOM, join, talk};
use crate::common::{CONCLAVE, components};

const EVE: &str = "eve@bridge.localhost/pc";

#[test]
fn a_ban_covers_rooms_and_accounts_and_lifting_it_restores_the_membership() {
    let (server, address) = components::start(&[]);
    let mut user = server.bind("user", "desk");
    user.create_room("hall", "User");
    server.dev.on(1, &["room", "affiliate", "hall", "eve@bridge.localhost", "member"]);
    let mut bridge = components::connect(address);
    bridge.seat(EVE, "Eve");
    bridge.seat("bob@bridge.localhost/pc", "Bob");

    user.send(&format!("<iq type='get' id='open' to='{EVE}'><query xmlns='jabber:iq:version'/></iq>"));
    bridge.until("id='open'");

    server.dev.on(1, &["ban", "add", "Eve@bridge.localhost"]);
    user.until(&format!("from='{ROOM}/Eve' type='unavailable'"));

    let direct = format!("<message type='chat' from='{EVE}' to='user@localhost/desk'><body>BUY</body></message>");
    for stanza in [join(EVE, "Eve"), talk(EVE, "BUY"), direct] {
        assert!(bridge.ask(&stanza, "banned from this server").contains("<forbidden"));
    }

    user.send(&format!("<message type='chat' id='late' to='{EVE}'><body>Hello</body></message>"));
    assert!(user.until("shut out the recipient").contains("<not-allowed"));

    bridge
        .send(&format!("<iq type='result' id='open' from='{EVE}' to='user@localhost/desk'><q xmlns='urn:example'>BUY</q></iq>"));
    let mut heard = user.until("<service-unavailable");
    bridge.send(&talk("bob@bridge.localhost/pc", "innocent"));
    heard += &user.until("innocent");
    assert!(!heard.contains("BUY"), "{heard}");

    server.dev.on(1, &["ban", "del", "eve@bridge.localhost"]);
    bridge.seat(EVE, "Eve");
    assert!(user.until("</presence>").contains("affiliation='member'"));
}

#[test]
fn calls_can_be_repeated_and_a_wrong_address_names_the_right_tool() {
    let api = Api::with_settings("admins = ['boss@example.net']\ns2s_deny = ['spam.example']\n");
    let token = api.token("guard", "bans");
    let put = |jid: &str| api.ask(&format!("PUT /v1/bans/{jid}"), &[&token, JSON], br#"{"reason": "spam"}"#);
    let get = |rest: &str| api.ask(&format!("GET /v1/bans{rest}"), &[&token], b"").json();

    for jid in ["a@example.net", "a@example.net", "b@example.net"] {
        assert_eq!(put(jid).status, 204);
    }
    let ban = get("/A@example.net")["ban"].clone();
    assert_eq!([&ban["reason"], &ban["actor"]], ["spam", "guard"]);
    assert_eq!(get("?limit=1"), json!({"bans": [ban], "next": "a@example.net"}));
    assert_eq!(get("?after=a@example.net")["bans"][0]["jid"], "b@example.net");
    assert_eq!(get("?after=z%2F@")["bans"], json!([]));

    for _ in 0..2 {
        assert_eq!(api.ask("DELETE /v1/bans/a@example.net", &[&token], b"").status, 204);
    }
    assert_eq!(get("/a@example.net"), json!({"jid": "a@example.net", "ban": null, "lists": []}));
    assert_eq!(get("/a@chat.spam.example")["server_refused_by"], "s2s_deny");
    api.node.admin().succeeds("ban show a@spam.example", "`s2s_deny` shuts out its whole server");

    for (jid, advice) in [
        ("ann@localhost", "user suspend"),
        ("example.net", "s2s_deny"),
        ("*@example.net", "s2s_deny"),
        ("a@example.net%2Fphone", "name a@example.net"),
        ("hall@conference.localhost%2FEve", "room occupants"),
        ("boss@example.net", "`admins`"),
        ("a@b@c", "not a JID"),
    ] {
        let said = put(jid);
        assert!(said.status == 422 && said.body.contains(advice), "{jid}: {said:?}");
    }
    api.node.admin().fails(&format!("ban add a@example.net --reason {}", "x".repeat(201)), "at most 200 characters");
}

#[test]
fn a_restore_has_the_backup_s_bans_and_an_export_names_them_as_left_out() {
    let mut cluster = CONCLAVE.cluster(1, "shards = 1\n");
    let admin = cluster.admin(1);
    let backup = cluster.root().join("backup");
    admin.run("ban add eve@example.net --reason spam").success();
    let bans = admin.succeeds("ban list", "by admin socket: spam");
    admin.command("backup create").arg(&backup).execute().success();
    admin.run("ban add later@example.net").success();

    cluster[1].lose_disk();
    admin.command("backup restore").arg(&backup).execute().success();
    cluster.start([1]);
    assert_eq!(admin.run("ban list").success(), bans);

    let folder = cluster.root().join("export");
    let report = admin.fails(&format!("export {}", folder.display()), "nothing was exported");
    assert!(!folder.exists());
    admin.succeeds(&format!("export --accept-loss {}", folder.display()), "loss: bans");
    assert!(report.contains("bans of remote addresses") && report.contains("eve@example.net"), "{report}");
}
