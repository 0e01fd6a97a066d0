//! Logins with FAST tokens (XEP-0484). The client is written here, so that the server's own code does not judge itself.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use conclave_testkit::{Execute, send_signal, within};
use hmac::{Hmac, KeyInit, Mac};
use rustix::process::Signal;
use sha2::{Digest, Sha256};

use crate::common::account::{CHOSEN, chooser, resume_as_chooser, use_link};
use crate::common::resumption::{enable, resume};
use crate::common::tls::Secure;
use crate::common::{CONCLAVE, DevServer, LIMIT, RawClient, between};

const NONE: &str = "HT-SHA-256-NONE";
const FAST: &str = "<fast xmlns='urn:xmpp:fast:0'/>";
const EXPIRED: &str = "credentials-expired";
const LATER: &str = "temporary-auth-failure";

/// The content of `<success/>`, or the condition of `<failure/>`.
type Outcome = Result<String, String>;

fn connect(server: &DevServer, node: usize) -> Secure {
    let mut client = Secure::direct_at(server, &server.dev.address(node, "c2s_tls").to_string());
    client.header();
    client
}

fn authenticate(mut client: Secure, mechanism: &str, data: &[u8], more: &str) -> Outcome {
    let content = format!("<initial-response>{}</initial-response><user-agent id='phone'/>{more}", STANDARD.encode(data));
    let request = format!("<authenticate xmlns='urn:xmpp:sasl:2' mechanism='{mechanism}'>{content}</authenticate>");
    match client.ask(&request, ">").starts_with("<success") {
        true => Ok(client.until("</success>")),
        false => Err(between(&client.until("</failure>"), "<", " ")),
    }
}

fn request(mechanism: &str) -> String {
    format!("<request-token xmlns='urn:xmpp:fast:0' mechanism='{mechanism}'/>")
}

fn token_in(outcome: Outcome) -> String {
    between(&outcome.unwrap(), " token='", "'")
}

fn issue(server: &DevServer, mechanism: &str) -> String {
    token_in(authenticate(connect(server, 0), "PLAIN", b"\0user\0password", &request(mechanism)))
}

/// Also checks the server's proof.
fn log_in(mut client: Secure, mechanism: &str, token: &str, more: &str) -> Outcome {
    let bound_to = match mechanism {
        "HT-SHA-256-EXPR" => client.exported(),
        "HT-SHA-256-ENDP" => Sha256::digest(client.certificate()).to_vec(),
        _ => Vec::new(),
    };
    let key = Hmac::<Sha256>::new_from_slice(token.as_bytes()).unwrap();
    let hashed = |side: &str| key.clone().chain_update(side).chain_update(&bound_to).finalize().into_bytes();
    let success = authenticate(client, mechanism, &[&b"user\0"[..], &hashed("Initiator")].concat(), more)?;
    assert_eq!(between(&success, "<additional-data>", "<"), STANDARD.encode(hashed("Responder")));
    Ok(success)
}

/// A token of `user` without a channel binding.
pub fn issue_plain(server: &DevServer) -> String {
    issue(server, NONE)
}

pub fn is_accepted(server: &DevServer, plain_token: &str) -> bool {
    log_in(connect(server, 0), NONE, plain_token, FAST).is_ok()
}

#[test]
fn a_token_works_with_its_own_mechanism_until_the_password_changes() {
    let server = DevServer::start_with(&[("CONCLAVE_LOG", "debug")]);
    let mut token = String::new();
    for (own, other) in [("HT-SHA-256-EXPR", NONE), ("HT-SHA-256-ENDP", NONE), (NONE, "HT-SHA-256-EXPR")] {
        token = issue(&server, own);
        assert_eq!(log_in(connect(&server, 0), other, &token, FAST), Err(EXPIRED.into()));
        let success = log_in(connect(&server, 0), own, &token, &format!("{FAST}<bind xmlns='urn:xmpp:bind:0'/>")).unwrap();
        assert!(success.contains("<bound") && !success.contains("<token"), "{success}");
    }
    CONCLAVE.at(&server.dev.node_dir(1), &["user", "passwd", "user"]).env("CONCLAVE_PASSWORD", "new").execute().success();
    assert_eq!(log_in(connect(&server, 0), NONE, &token, FAST), Err(EXPIRED.into()));
    assert!(server.metrics().contains("\nconclave_login_failures_total 4\n"));
    assert!(!server.dev.said().contains(&token));
}

#[test]
fn a_reset_ends_tokens_and_parked_sessions_even_with_the_same_password() {
    let server = DevServer::start();
    let reset = || use_link(server.open(), &server.dev.user(&["reset", "user"]), "user", CHOSEN);
    reset();

    let token = token_in(authenticate(connect(&server, 0), "PLAIN", format!("\0user\0{CHOSEN}").as_bytes(), &request(NONE)));
    let c2s = server.dev.address(0, "c2s");
    let parked = enable(&mut chooser(c2s, "user"));
    reset();

    assert_eq!(log_in(connect(&server, 0), NONE, &token, FAST), Err(EXPIRED.into()));
    resume_as_chooser(c2s, &parked).until("<failed");
}

#[test]
fn after_a_lockout_no_node_takes_the_password_a_token_or_a_resumption() {
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 3, &[("CONCLAVE_LOGIN_FAILURES_PER_MINUTE", "0")]);
    let client = |node, steps, resource: &str| RawClient::after(server.dev.address(node, "c2s"), steps, "user", resource);
    let resumption = |parked: &str| format!("<resume xmlns='urn:xmpp:sm:3' previd='{parked}' h='0'/>");

    let nodes = [0, 1, 2];
    let token = issue(&server, NONE);
    let parked = nodes.map(|node| enable(&mut client(node, 4, &format!("phone{node}"))));
    let mut online = nodes.map(|node| client(node, 4, &format!("desk{node}")));
    let mut logged_in = nodes.map(|node| client(node, 3, "unbound"));

    let link = server.dev.on(2, &["user", "lockout", "user"]);

    for node in nodes {
        assert_eq!(authenticate(connect(&server, node), "PLAIN", b"\0user\0password", ""), Err("not-authorized".into()));
        assert_eq!(log_in(connect(&server, node), NONE, &token, FAST), Err(EXPIRED.into()));
        logged_in[node].ask(&resumption(&parked[node]), "<failed");
        online[node].until("</stream:stream>");
    }

    // Even the same password brings nothing back. The link refuses it, but an admin can set it.
    use_link(server.open(), &link, "user", "nightingale-4");
    let mut passwd = CONCLAVE.at(&server.dev.node_dir(1), &["user", "passwd", "user"]);
    passwd.env("CONCLAVE_PASSWORD", "password").execute().success();

    for node in nodes {
        assert_eq!(log_in(connect(&server, node), NONE, &token, FAST), Err(EXPIRED.into()));
        client(node, 3, "unbound").ask(&resumption(&parked[(node + 1) % 3]), "<failed");
    }
}

#[test]
fn guessed_passwords_do_not_delay_a_token() {
    let server = DevServer::start_with(&[("CONCLAVE_LOGIN_FAILURES_PER_MINUTE", "1")]);
    let token = issue(&server, NONE);
    authenticate(connect(&server, 0), "PLAIN", b"\0user\0guess", "").unwrap_err();
    log_in(connect(&server, 0), NONE, &token, FAST).unwrap();
    assert!(!server.dev.said().contains("login delayed"));
}

#[test]
fn a_lost_renewal_and_a_crash_cost_no_token_and_an_invalidation_holds_at_all_nodes() {
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 3, &[]);
    let at = |node, token: &str, more: &str| {
        within(LIMIT, "a decision", || {
            Some(log_in(connect(&server, node), NONE, token, more)).filter(|said| *said != Err(LATER.into()))
        })
    };
    let (first, renewal) = (issue(&server, NONE), request(NONE) + FAST);
    // The node crashes, and the client never stores this token.
    let lost = token_in(at(0, &first, &renewal));
    send_signal(server.dev.process_of(0), Signal::KILL);
    let second = token_in(at(1, &first, &renewal));
    assert_eq!(at(2, &lost, FAST), Err(EXPIRED.into()));
    at(2, &second, FAST).unwrap();
    assert_eq!(at(1, &first, FAST), Err(EXPIRED.into()));

    let last = token_in(at(1, &second, &(request(NONE) + "<fast xmlns='urn:xmpp:fast:0' invalidate='true'/>")));
    assert_eq!([1, 2].map(|node| at(node, &second, FAST).unwrap_err()), [EXPIRED; 2]);

    let client = connect(&server, 2);
    send_signal(server.dev.process_of(1), Signal::KILL);
    assert_eq!(log_in(client, NONE, &last, FAST), Err(LATER.into()), "without a majority, the client must keep its token");
    send_signal(server.dev.process_of(2), Signal::KILL);
}

#[test]
fn a_suspension_at_another_node_ends_all_sessions_and_holds_tokens_back() {
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 3, &[]);
    let user = |node, verb| CONCLAVE.run(&server.dev.node_dir(node), &["user", verb, "user"]).success();
    let (token, mut unbound) = (issue(&server, NONE), server.log_in("user"));
    let [mut desk, mut phone, mut other] =
        [("user", "desk"), ("user", "phone"), ("user2", "desk")].map(|(name, at)| server.bind(name, at));
    phone.create_room("hall", "Phone");
    other.enter("hall", "Other");
    let parked = enable(&mut phone);
    drop(phone);
    user(2, "suspend");
    desk.until("has suspended this account");
    other.until("type='unavailable'");
    unbound.ask("<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>", "<not-allowed");
    assert_eq!(log_in(connect(&server, 0), NONE, &token, FAST), Err("account-disabled".into()));
    assert_eq!(authenticate(connect(&server, 1), "PLAIN", b"\0user\0password", ""), Err("account-disabled".into()));
    assert_eq!(user(1, "rooms"), "hall@conference.localhost: owner\n");
    user(1, "unsuspend");
    log_in(connect(&server, 0), NONE, &token, FAST).unwrap();
    resume(&server, "user", &parked, 0).until("<failed");
}
