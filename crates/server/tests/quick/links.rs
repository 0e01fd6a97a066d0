//! Links for browsers, and resets of passwords.

use conclave_xmpp::FullJid;
use serde_json::Value;

use crate::common::account::{link_token, preauth, registration};
use crate::common::{CONCLAVE, DevServer, RawClient, between};
use crate::invited::{command, present};
use crate::resuming::{enable, resume};

#[test]
fn web_url_is_an_origin_and_needs_its_level() {
    let check = |text| conclave_config::check_service_setting("web_url", text);
    assert_eq!(check("HTTPS://Chat.Example:443/").unwrap(), "https://chat.example");
    assert_eq!(check("http://[::1]:8080").unwrap(), "http://[::1]:8080");
    for wrong in ["chat.example", "https://", "https://h/chat", "https://h#a", "https://a@h", "https://h;a", "https://<b>"] {
        assert!(check(wrong).unwrap_err().contains("without a path"), "{wrong}");
    }

    let is_taken = |level| conclave_config::check_in_cluster("web_url", "https://h", &Default::default(), level).is_ok();
    assert_eq!([18, 19].map(is_taken), [false, true]);
}

#[test]
fn with_web_url_each_way_to_invite_gives_a_link_for_browsers() {
    let server = DevServer::start_with(&[("CONCLAVE_WEB_URL", "https://chat.example"), ("CONCLAVE_LOG", "debug")]);
    let form = command(&mut server.bind("admin", "desk"), "invite", "");
    let token = between(&form, "preauth=", ";");
    assert!(between(&form, "'landing-url'", "</value>").ends_with(&format!(">https://chat.example/join#{token}")), "{form}");

    let made: Value = serde_json::from_str(&server.dev.user(&["invite", "ann", "--json"])).unwrap();
    let url = made["url"].as_str().unwrap();
    let token = link_token(url);
    let rows: Vec<String> = serde_json::from_value(made["qr"].clone()).unwrap();
    assert!(rows[0].starts_with("11111110") && rows.iter().all(|row| row.len() == rows.len()), "{rows:?}");

    let details = server.open().ask(&preauth(&token, "<details xmlns='urn:conclave:invitation:1'/>"), "</iq>");
    assert_eq!(between(&details, " account='", "'"), "ann@localhost");
    assert_eq!(between(&details, " qr='", "'"), rows.join(" "));

    server.dev.user(&["uninvite", url]);
    present(&server, 0, &token, "item-not-found");
    assert!(!server.dev.said().contains(&token));

    let mut invitee = present(&server, 0, &link_token(&server.dev.user(&["invite"])), "type='result'/>");
    invitee.ask(&registration("..", "password"), "<conflict");
    invitee.ask(&registration("&lt;b&gt;", "password"), "<not-acceptable");
    invitee.ask(&registration("bob", "password"), "type='result'/>");

    CONCLAVE.run(&server.dev.node_dir(1), &["settings", "set", "web_url", ""]).success();
    assert!(server.dev.user(&["reset", "bob"]).starts_with("xmpp:bob@localhost?register;preauth="));
}

#[test]
fn one_reset_at_two_nodes_sets_one_password_and_ends_the_logins_at_the_third() {
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 3, &[]);
    let token = link_token(&server.dev.user(&["reset", "user"]));
    assert!(server.dev.user(&["invitations"]).contains(" resets user@localhost, "));
    let mut unbound = server.log_in("user");
    let mut thief = server.bind("user", "stolen");

    let mut rivals = [(1, "first"), (2, "second")].map(|(node, new)| (new, present(&server, node, &token, "type='result'/>")));
    rivals.iter_mut().for_each(|(new, client)| client.send(&registration("user", new)));
    let mut answers = rivals.map(|(new, mut client)| (client.until("/>"), new));
    answers.sort();
    let [(refusal, _), (result, password)] = answers;
    assert!(refusal.contains("item-not-found") && result.contains("type='result'"), "{refusal} {result}");

    thief.until("the password was changed");
    unbound.ask("<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>", "the password was reset");

    // A later session may change the password, and takes its count of resets along to another node.
    let jid = FullJid::parse("user@localhost/phone").unwrap();
    let mut owner = RawClient::logging_in(server.dev.address(1, "c2s"), 4, &jid, password);
    owner.ask(&registration("user", "password"), "type='result'");
    let parked = enable(&mut owner);
    drop(owner);
    resume(&server, "user", &parked, 0).until("<resumed");
}
