//! Logins by tokens and by LDAP, with key files and mock servers. The slow tier has real servers.

use std::time::Duration;

use conclave_testkit::mock_directory::{Fault, MockDirectory, person};
use conclave_testkit::mock_issuer::{MockIssuer, TokenKey, jwt};
use conclave_testkit::within;
use hmac::{Hmac, KeyInit, Mac};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::common::monitor::Monitor;
use crate::common::outside::{LATER, REFUSED, Site, attempt};
use crate::common::{HEADER, RawClient, between};

const KEY_FILE: &str = "token_issuer = 'app'\ntoken_audience = 'chat'\ntoken_name_claim = 'name'\ntoken_key_file = 'keys.pem'";

fn claims(name: &str, sub: &str) -> Value {
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    json!({"iss": "app", "aud": "chat", "iat": now, "exp": 4_000_000_000_u64, "name": name, "sub": sub})
}

fn with_key_file() -> (tempfile::TempDir, Site, TokenKey) {
    let (dir, key) = (tempfile::tempdir().unwrap(), TokenKey::generate("1"));
    std::fs::write(dir.path().join("keys.pem"), key.pair.public_key_pem()).unwrap();
    let site = Site::start(dir.path(), &format!("{KEY_FILE}\nusers_delete_accounts = true"));
    (dir, site, key)
}

#[test]
fn a_bad_token_gets_no_account_and_reaches_no_log() {
    let (dir, site, key) = with_key_file();
    let good = claims("ann", "1");
    let with = |claim: &str, value: Value| {
        let mut claims = good.clone();
        claims[claim] = value;
        key.sign(&claims)
    };
    let mac = Hmac::<sha2::Sha256>::new_from_slice(key.pair.public_key_raw()).unwrap();
    for (token, reason) in [
        (jwt(&json!({"alg": "none"}), &good, |_| Vec::new()), "the token is unsigned"),
        (jwt(&json!({"alg": "HS256"}), &good, |text| mac.chain_update(text).finalize().into_bytes().to_vec()), "HS256 signature"),
        (TokenKey::generate("1").sign(&good), "EdDSA signature"),
        (with("aud", json!("mail")), "the token's audience is \"mail\""),
        (with("exp", json!(1)), "the token expired"),
        (with("name", json!("ann@example.org")), "is not an account of this server"),
        (with("name", json!("local")), "local@localhost has another source"),
        (with("name", json!("root")), "no login creates root@localhost"),
        (with("name", json!(format!("guest-{:032}", 0))), "no login creates guest-"),
        ("opaque-token".to_owned(), "`token_introspection_url` is not set"),
    ] {
        assert_eq!([site.bearer(&token), site.plain("ann", &token)], [REFUSED; 2], "{reason}");
        site.node.await_said(reason);
        assert!(!site.node.said().contains(&token));
    }
    assert_eq!(site.plain("bob", &key.sign(&good)), REFUSED);
    assert_eq!(site.user("list").success(), "local@localhost\n");
    assert_eq!(site.bearer(&with("groups", json!("g".repeat(12_000)))), "ann");

    let (new, file) = (TokenKey::generate("2"), dir.path().join("keys.pem"));
    std::fs::write(&file, "").unwrap();
    assert_eq!(site.bearer(&key.sign(&good)), LATER);
    assert!(site.check(&[]).failure().contains("logins: `token_key_file`: "));
    std::fs::write(&file, new.pair.public_key_pem()).unwrap();
    assert_eq!([site.bearer(&key.sign(&good)), site.bearer(&new.sign(&good))], [REFUSED, "ann"]);
}

#[test]
fn an_account_belongs_to_its_subject_until_the_operator_changes_that() {
    let (_dir, site, key) = with_key_file();
    let log_in = |name, sub| site.bearer(&key.sign(&claims(name, sub)));
    let mut ann = site.session("ann", &key.sign(&claims("Ann@localhost", "1")));
    let change = "<query xmlns='jabber:iq:register'><username>ann</username><password>of my own</password></query>";
    ann.ask(&format!("<iq type='set' id='p'>{change}</iq>"), "<not-allowed ");
    ann.ask("<iq type='set' id='r'><query xmlns='jabber:iq:register'><remove/></query></iq>", "only an operator can delete");
    assert!(site.user("passwd ann").failure().contains("another source verifies the logins"));
    assert_eq!([log_in("ann", "2"), site.plain("ann", "password")], [REFUSED; 2]);
    assert_eq!(site.user("source ann").success(), "ann@localhost: token, subject 1 of app\n");
    site.user("del ann --now").success();
    ann.until("<stream:error>");
    assert_eq!([log_in("ann", "2"), log_in("anna", "1")], ["account-disabled"; 2]);
    site.user("source ann token").success();
    assert_eq!([log_in("ann", "2"), log_in("ann", "1")], ["ann", REFUSED]);

    // The issuer renames the person.
    assert_eq!([log_in("anne", "2"), site.plain("ann", &key.sign(&claims("anne", "2")))], [REFUSED, "ann"]);

    site.user("source root token --subject 7").success();
    assert_eq!([log_in("root", "8"), log_in("root", "7")], [REFUSED, "root"]);
    assert_eq!(
        site.user("source local token").success(),
        "local@localhost: token; the next login sets the subject; before: password\n"
    );
    assert_eq!([site.plain("local", "password"), log_in("local", "3"), log_in("local", "4")], [REFUSED, "local", REFUSED]);
    site.user("source local password").success();
    assert_eq!([site.plain("local", "password"), log_in("local", "3")], [REFUSED; 2]);
    site.user("passwd local").success();
    assert_eq!(site.plain("local", "password"), "local");
}

#[test]
fn no_token_creates_a_deleted_account_again_even_after_a_crash() {
    let (dir, mut site, key) = with_key_file();
    let mut old = claims("ann", "1");
    old["iat"] = json!(1_000);
    assert_eq!(site.bearer(&key.sign(&old)), "ann");
    site.user("del ann --now").success();
    site.node.end(Signal::KILL);

    let site = Site::start(dir.path(), KEY_FILE);
    assert_eq!([old, claims("ann", "1")].map(|claims| site.bearer(&key.sign(&claims))), ["account-disabled"; 2]);
    site.node.await_said("the deleted account ann@localhost had this name");
}

#[test]
fn each_of_many_first_logins_at_once_gets_its_own_answer() {
    let (_dir, site, key) = with_key_file();
    let names: [String; 40] = std::array::from_fn(|number| if number == 20 { "root".to_owned() } else { format!("fan{number}") });
    let messages = names.each_ref().map(|name| format!("\0{name}\0{}", key.sign(&claims(name, name))));

    let c2s = site.c2s;
    let answers = std::thread::scope(|scope| {
        let logins = messages.map(|message| scope.spawn(move || attempt(c2s, "PLAIN", &message)));
        logins.map(|login| login.join().unwrap())
    });
    assert_eq!(answers, names.map(|name| name.replace("root", REFUSED)));
}

#[test]
fn each_secret_goes_only_to_its_own_source() {
    let (dir, key) = (tempfile::tempdir().unwrap(), TokenKey::generate("1"));
    let (issuer, directory) = (MockIssuer::start(&key), MockDirectory::start(person("ann", "1")));
    issuer.set("/ask", "200 OK", json!({"active": true, "aud": "chat", "sub": "cat"}));
    std::fs::write(dir.path().join("client"), "client").unwrap();
    let endpoint =
        format!("token_introspection_url = '{}/ask'\ntoken_client_id = 'a'\ntoken_client_secret_file = 'client'", issuer.url);
    let site = Site::start(dir.path(), &[issuer.settings(), directory.settings(), endpoint].concat());
    let features = RawClient::connect(site.c2s).ask(&HEADER, "</stream:features>");
    assert!(features.contains(">PLAIN<") && features.contains(">OAUTHBEARER<") && !features.contains("SCRAM"), "{features}");

    let token = |sub| key.sign(&issuer.claims(sub));
    assert_eq!([site.plain("ann", "secret"), site.plain("bob", &token("bob")), site.bearer("opaque")], ["ann", "bob", "cat"]);
    assert_eq!(site.plain("ann", &token("ann")), REFUSED);
    directory.state().entries = vec![person("local", "2")];
    assert_eq!([site.plain("local", "secret"), site.plain("cat", "secret")], [REFUSED; 2]);
    assert_eq!(directory.state().passwords, ["secret"]);
    site.node.await_said("the source of local@localhost is its stored password");
    assert_eq!([issuer.requests_with("token=secret"), issuer.requests_with("token=opaque")], [0, 1]);

    directory.state().fault = Some(Fault::Closes);
    issuer.set("/ask", "503 Down", "");
    assert_eq!([site.plain("ann", "secret"), site.bearer("opaque")], [LATER; 2]);
    assert_eq!([site.plain("local", "password"), site.bearer(&token("bob"))], ["local", "bob"]);
    assert_eq!(site.check(&[]).success().matches("warning  logins: ").count(), 2);
}

#[test]
fn subjects_and_invitations_survive_a_crash() {
    let (dir, mut site, key) = with_key_file();
    assert_eq!(site.bearer(&key.sign(&claims("ann", "1"))), "ann");
    let link = site.user("invite Zoë?").success();
    let token = link.trim_end().strip_prefix("xmpp:zo%C3%AB%3F@localhost?register;preauth=").unwrap();
    assert!(!site.node.said().contains(token));
    site.node.end(Signal::KILL);

    let site = Site::start(dir.path(), KEY_FILE);
    assert_eq!(["2", "1"].map(|sub| site.bearer(&key.sign(&claims("ann", sub)))), [REFUSED, "ann"]);
    let mut invitee = RawClient::after(site.c2s, 1, "any", "any");
    let account = "<query xmlns='jabber:iq:register'><username>zoë?</username><password>chosen</password></query>";
    for request in [&format!("<preauth xmlns='urn:xmpp:pars:0' token='{token}'/>"), account] {
        invitee.ask(&format!("<iq type='set' id='i'>{request}</iq>"), "type='result'");
    }
    assert_eq!(site.plain("zoë?", "chosen"), "zoë?");
}

#[test]
fn no_source_logs_a_suspended_account_in() {
    let (dir, key) = (tempfile::tempdir().unwrap(), TokenKey::generate("1"));
    let (issuer, directory) = (MockIssuer::start(&key), MockDirectory::start(person("ann", "1")));
    let site = Site::start(dir.path(), &[issuer.settings(), directory.settings()].concat());
    for words in ["source ann ldap", "source bob token", "suspend ann", "suspend bob", "suspend local", "passwd local"] {
        site.user(words).success();
    }
    let logins = [site.plain("ann", "secret"), site.bearer(&key.sign(&issuer.claims("bob"))), site.plain("local", "password")];
    assert_eq!(logins, ["account-disabled"; 3]);
    assert_eq!([site.plain("ann", "guess"), site.plain("local", "guess")], [REFUSED; 2]);
    site.user("check local").failure();
    let listed: Value = serde_json::from_str(&site.user("list --json").success()).unwrap();
    assert_eq!(
        json!([listed[0]["account"], listed[0]["source"], listed[0]["suspended"]]),
        json!(["ann@localhost", "ldap", true])
    );
    assert!(listed[0]["suspended_since"].is_u64());
}

#[test]
fn each_login_copies_a_valid_full_name_from_the_directory() {
    let dir = tempfile::tempdir().unwrap();
    let mock = MockDirectory::start(Vec::new());
    let site = Site::start(dir.path(), &format!("{}ldap_full_name_attribute = 'displayName'", mock.settings()));

    for (value, stored) in [("Ann Lee", "Ann Lee"), ("Ann Ray", "Ann Ray"), ("Ann\u{202e}", "Ann Ray")] {
        mock.state().entries = vec![[person("ann", "1"), vec![("displayName", value.as_bytes())]].concat()];
        site.session("ann", "secret");

        let expected = format!("ann@localhost: {stored}\n");
        within(Duration::from_secs(30), stored, || (site.user("name ann").success() == expected).then_some(()));
    }
    site.node.await_said("ann@localhost: a full name must not contain the character U+202E");
}

const PING: &str = "<iq type='get' id='still-here' to='localhost'><ping xmlns='urn:xmpp:ping'/></iq>";

/// A site that asks its directory each second, and a session of each of its people.
fn with_staff(dir: &std::path::Path, names: &[&'static str]) -> (MockDirectory, Site, Vec<RawClient>) {
    let mock = MockDirectory::start(Vec::new());
    mock.state().entries = names.iter().map(|name| person(name, name)).collect();
    mock.state().matches_names = true;

    let site = Site::start(dir, &format!("{}ldap_recheck_seconds = 1\nhttp = ['127.0.0.1:0']", mock.settings()));
    let sessions = names.iter().map(|name| site.session(name, "secret")).collect();
    (mock, site, sessions)
}

#[test]
fn who_leaves_the_directory_loses_the_session_and_returns_with_the_entry() {
    let dir = tempfile::tempdir().unwrap();
    let (mock, site, mut sessions) = with_staff(dir.path(), &["ann", "bob", "eve"]);

    mock.state().entries = vec![person("bob", "another"), person("eve", "eve")];
    for leaver in &mut sessions[..2] {
        leaver.until("<stream:error>");
    }
    sessions[2].ask(PING, "still-here");

    mock.state().entries.push(person("ann", "ann"));
    assert_eq!([site.plain("ann", "secret"), site.plain("bob", "secret")], ["ann", REFUSED]);
}

#[test]
fn a_leaver_without_a_session_loses_its_room_tokens_each_time() {
    const ROOM: &str = "vault@conference.localhost";

    let dir = tempfile::tempdir().unwrap();
    let (mock, site, mut sessions) = with_staff(dir.path(), &["bob", "eve"]);
    let everybody = ["ann", "bob", "eve"].map(|name| person(name, name)).to_vec();
    site.node.admin().run(&format!("room create {ROOM} membersonly=1 --owner ann@localhost")).success();

    for (earlier_leaves, stranger) in sessions.iter_mut().enumerate() {
        mock.state().entries = everybody.clone();
        let mut ann = site.session("ann", "secret");
        ann.ask(&format!("<iq type='set' id='t' to='{ROOM}'><request xmlns='urn:xmpp:muc-token-invite:0'/></iq>"), "<token ");
        let token = between(&ann.until("</token>"), ">", "</token>").to_owned();
        ann.ask("</stream:stream>", "</stream:stream>");

        mock.state().entries.remove(0);
        let rows = || site.node.admin().run("audit").success().matches("which has left the directory").count();
        within(Duration::from_secs(30), "the audit row", || (rows() > earlier_leaves).then_some(()));

        let password = format!("<x xmlns='http://jabber.org/protocol/muc'><password>{token}</password></x>");
        stranger.ask(&format!("<presence to='{ROOM}/stranger'>{password}</presence>"), "<registration-required ");
    }
}

#[test]
fn a_directory_that_is_down_or_has_lost_most_people_ends_no_session_and_raises_the_alarm() {
    for (fault, left) in [(Some(Fault::Closes), 4), (None, 0), (None, 1)] {
        let dir = tempfile::tempdir().unwrap();
        let (mock, site, mut sessions) = with_staff(dir.path(), &["ann", "bob", "eve", "joe"]);

        {
            let mut state = mock.state();
            state.fault = fault;
            state.entries.truncate(left);
        }
        Monitor::of(&site.node).await_alarm("ldap_failing", true);
        sessions.iter_mut().for_each(|session| drop(session.ask(PING, "still-here")));
    }
}
