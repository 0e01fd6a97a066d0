use conclave_testkit::mock_issuer::{DISCOVERY, MockIssuer, TokenKey};
use futures_util::FutureExt;
use serde_json::json;

use super::{NOW, assert_verdict, load, skip};
use crate::{Bearer, LoginError};

/// Returns a function that logs in with a token of a key.
fn logins(mock: &MockIssuer) -> impl AsyncFn(&TokenKey) -> Result<Bearer, LoginError> {
    let issuer = load(&mock.settings(), "").unwrap().0.issuer.unwrap();
    async move |key| issuer.verify(&key.sign(&mock.claims("ann")), NOW).await
}

#[tokio::test]
async fn unknown_keys_cause_one_fetch_a_minute_and_a_withdrawn_key_ends_within_an_hour() {
    let [first, second, third] = ["1", "2", "3"].map(TokenKey::generate);
    let mock = MockIssuer::start(&first);
    let log_in = logins(&mock);
    futures_util::future::try_join_all((0..5).map(|_| log_in(&first))).await.unwrap();
    mock.publish(&second);
    assert_verdict(log_in(&second).await, "ok");
    assert_verdict(log_in(&first).await, "refused: no key");
    mock.publish(&third);
    assert_verdict(log_in(&third).await, "later: unknown key");
    assert_eq!(mock.requests_with("GET /keys"), 2);
    skip(60).await;
    assert_verdict(log_in(&third).await, "ok");

    mock.publish(&first);
    assert_verdict(log_in(&third).await, "ok");
    skip(3600).await;
    assert_verdict(log_in(&third).await, "refused: no key");
}

#[tokio::test]
async fn the_last_good_keys_stay_while_the_issuer_is_down() {
    let key = TokenKey::generate("1");
    let mock = MockIssuer::start(&key);
    let log_in = logins(&mock);
    mock.set("/keys", "503 Down", "");
    assert_verdict(log_in(&key).await, "later: status 503");
    mock.publish(&key);
    skip(1).await;
    assert_verdict(log_in(&key).await, "ok");

    mock.set("/keys", "503 Down", "");
    skip(3600).await;
    assert_verdict(log_in(&key).await, "ok");
    assert_verdict(log_in(&TokenKey::generate("1")).await, "refused: no key");
    assert_verdict(log_in(&TokenKey::generate("2")).await, "later: status 503");
    assert_verdict(log_in(&key).await, "ok");
    assert_eq!(mock.requests_with("GET /keys"), 7, "one good fetch, and three failed ones with a retry each");
}

#[tokio::test]
async fn a_wrong_response_of_the_issuer_is_named() {
    let key = TokenKey::generate("1");
    let mock = MockIssuer::start(&key);
    let log_in = logins(&mock);
    for (path, status, body, expected) in [
        ("/keys", "200 OK", json!({"keys": []}).to_string(), "later: /keys has no usable signing key"),
        ("/keys", "200 OK", " ".repeat(300_000), "later: more than 262144 bytes"),
        ("/keys", "302 Found\r\nLocation: /other", String::new(), "later: status 302"),
        (DISCOVERY, "200 OK", "<html>".to_owned(), "later: does not answer with JSON"),
        (DISCOVERY, "200 OK", json!({"issuer": "other"}).to_string(), "later: names the issuer \"other\""),
        (DISCOVERY, "200 OK", json!({"issuer": mock.url}).to_string(), "later: no https URL in `jwks_uri`"),
    ] {
        mock.set(path, status, body);
        skip(1).await;
        assert_verdict(log_in(&key).await, expected);
    }
}

#[tokio::test]
async fn a_new_key_may_have_the_id_of_the_old_one() {
    let [old, new] = ["1", "1"].map(TokenKey::generate);
    let mock = MockIssuer::start(&old);
    let log_in = logins(&mock);
    assert_verdict(log_in(&old).await, "ok");

    mock.publish(&new);
    assert_verdict(log_in(&new).await, "ok");
    assert_verdict(log_in(&old).await, "refused: no key");
    assert_eq!(mock.requests_with("GET /keys"), 2);
}

#[tokio::test]
async fn a_fetch_outlives_the_login_that_began_it() {
    let [old, new] = ["1", "2"].map(TokenKey::generate);
    let mock = MockIssuer::start(&old);
    let log_in = logins(&mock);
    assert_verdict(log_in(&old).await, "ok");

    mock.publish(&new);
    assert!(log_in(&new).now_or_never().is_none());
    assert_verdict(log_in(&new).await, "ok");
}
