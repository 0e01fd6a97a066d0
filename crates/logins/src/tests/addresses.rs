//! Servers that are slow, fail once, or have a dead address.

use std::cell::RefCell;
use std::net::{SocketAddr, TcpListener};

use conclave_testkit::mock_directory::{Fault, MockDirectory, person};
use conclave_testkit::mock_issuer::{DISCOVERY, MockIssuer, TokenKey};
use serde_json::json;

use super::directory::{directory, log_in};
use super::{NOW, assert_verdict, load};
use crate::addresses::interleaved;

thread_local! {
    static ADDRESSES: RefCell<Option<Vec<SocketAddr>>> = const { RefCell::new(None) };
}

/// Replaces the system's resolver, if this test has set addresses.
pub fn of_every_host() -> Option<Vec<SocketAddr>> {
    ADDRESSES.with_borrow(Clone::clone)
}

/// Gives every host two addresses: that of the returned listener, which never answers, and that of `url`.
fn silent_address_before(url: &str) -> TcpListener {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let working = url.split_once("//").unwrap().1.parse().unwrap();
    ADDRESSES.set(Some(vec![silent.local_addr().unwrap(), working]));
    silent
}

#[tokio::test]
async fn the_directory_answers_at_its_second_address() {
    let mock = MockDirectory::start(person("ann", "1"));
    let _silent = silent_address_before(&mock.url);

    assert_verdict(log_in(&directory(&mock.settings()), "secret").await, "ok");
    assert_eq!(mock.state().passwords, ["secret"]);
}

#[tokio::test]
async fn the_issuer_answers_at_its_second_address() {
    let key = TokenKey::generate("1");
    let mock = MockIssuer::start(&key);
    let _silent = silent_address_before(&mock.url);
    mock.set(DISCOVERY, "200 OK", json!({"issuer": "http://localhost", "jwks_uri": "http://localhost/keys"}));

    let (sources, _dir) = load("token_issuer = 'http://localhost'\ntoken_audience = 'chat'", "").unwrap();
    let token = key.sign(&json!({"iss": "http://localhost", "aud": "chat", "sub": "ann", "exp": NOW}));
    assert_verdict(sources.issuer.unwrap().verify(&token, NOW).await, "ok");
}

#[tokio::test]
async fn one_broken_connection_to_the_directory_fails_no_login() {
    let mock = MockDirectory::start(person("ann", "1"));
    mock.state().fault = Some(Fault::ClosesOnce);

    assert_verdict(log_in(&directory(&mock.settings()), "secret").await, "ok");
}

#[tokio::test]
async fn a_transient_failure_of_the_issuer_is_retried() {
    let key = TokenKey::generate("1");
    let mock = MockIssuer::start(&key);
    for (response, expected) in [
        ("", "ok"),
        ("HTTP/1.1 502 Bad Gateway\r\n\r\n", "ok"),
        ("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{", "ok"),
        ("HTTP/1.1 404 Not Found\r\n\r\n", "later: status 404"),
    ] {
        mock.answer_once(response);
        let issuer = load(&mock.settings(), "").unwrap().0.issuer.unwrap();
        assert_verdict(issuer.verify(&key.sign(&mock.claims("ann")), NOW).await, expected);
    }
}

#[test]
fn the_families_of_addresses_alternate() {
    let addresses = ["[::1]:1", "[::1]:2", "127.0.0.1:3", "127.0.0.1:4", "127.0.0.1:5"].map(|text| text.parse().unwrap());
    let ports: Vec<u16> = interleaved(addresses.to_vec()).iter().map(SocketAddr::port).collect();
    assert_eq!(ports, [1, 3, 2, 4, 5]);
}
