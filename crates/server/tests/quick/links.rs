//! Links for browsers, and resets of passwords.

use serde_json::Value;

use crate::common::account::{CHOSEN, link_token, preauth, registration};
use crate::common::invitations::{command, present};
use crate::common::{CONCLAVE, DevServer, between};

#[test]
fn web_url_is_an_origin() {
    let check = |text| conclave_config::check_service_setting("web_url", text);
    assert_eq!(check("HTTPS://Chat.Example:443/").unwrap(), "https://chat.example");
    assert_eq!(check("http://[::1]:8080").unwrap(), "http://[::1]:8080");
    for wrong in ["chat.example", "https://", "https://h/chat", "https://h#a", "https://a@h", "https://h;a", "https://<b>"] {
        assert!(check(wrong).unwrap_err().contains("without a path"), "{wrong}");
    }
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
    invitee.ask(&registration("..", CHOSEN), "<conflict");
    invitee.ask(&registration("&lt;b&gt;", CHOSEN), "<not-acceptable");
    invitee.ask(&registration("bob", CHOSEN), "type='result'/>");

    CONCLAVE.run(&server.dev.node_dir(1), &["settings", "set", "web_url", ""]).success();
    assert!(server.dev.user(&["reset", "bob"]).starts_with("xmpp:bob@localhost?register;preauth="));
}
