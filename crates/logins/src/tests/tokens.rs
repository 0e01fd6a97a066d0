use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use conclave_testkit::mock_issuer::{MockIssuer, TokenKey, jwt};
use proptest::prelude::*;
use ring::hmac;
use serde_json::{Value, json};

use super::{NOW, assert_verdict, load};
use crate::{Bearer, LoginError, is_jwt, keys, signatures};

const PUBLIC: &str = "token_key_file = 'file'";

/// The claims that `signatures.json` signs, with changes. Null removes a claim.
fn claims(changes: &Value) -> Value {
    let mut claims = json!({"aud": "chat", "exp": NOW + 300, "iss": "app", "sub": "ann"}).as_object().unwrap().clone();
    claims.extend(changes.as_object().cloned().unwrap_or_default());
    claims.into_iter().filter(|(_, value)| !value.is_null()).collect()
}

async fn verify(settings: &str, file: &str, token: &str) -> Result<Bearer, LoginError> {
    let (sources, _dir) = load(&format!("token_issuer = 'app'\ntoken_audience = 'chat'\n{settings}"), file).unwrap();
    sources.issuer.unwrap().verify(token, NOW).await
}

/// OpenSSL has made the keys and the signatures.
#[tokio::test]
async fn every_algorithm_verifies_its_own_signature_only() {
    let vectors: Value = serde_json::from_str(include_str!("signatures.json")).unwrap();
    let (pem, set, secret) = (include_str!("public_keys.pem"), vectors.to_string(), "x".repeat(32));
    let signatures = vectors["signatures"].as_object().unwrap();
    assert_eq!(signatures.len(), 12);
    for (algorithm, signature) in signatures {
        let signature = URL_SAFE_NO_PAD.decode(signature.as_str().unwrap()).unwrap();
        let token = |sub| jwt(&json!({"alg": algorithm}), &claims(&json!({"sub": sub})), |_| signature.clone());
        for (setting, file) in [(PUBLIC, pem), (PUBLIC, &set), ("token_secret_file = 'file'", &secret)] {
            let fits = algorithm.starts_with("HS") == (setting != PUBLIC);
            assert_eq!(verify(setting, file, &token("ann")).await.is_ok(), fits, "{algorithm} with {file}");
            assert_verdict(verify(setting, file, &token("bob")).await, "refused: no key");
        }
    }
}

#[tokio::test]
async fn the_key_decides_the_algorithm() {
    let (key, claims) = (TokenKey::generate("1"), claims(&Value::Null));
    let pem = key.pair.public_key_pem();
    for none in ["none", "None", ""] {
        assert_verdict(verify(PUBLIC, &pem, &jwt(&json!({"alg": none}), &claims, |_| Vec::new())).await, "refused: unsigned");
    }
    for secret in [pem.as_bytes(), key.pair.public_key_raw()] {
        let sign = |message: &[u8]| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), message).as_ref().to_vec();
        assert_verdict(verify(PUBLIC, &pem, &jwt(&json!({"alg": "HS256"}), &claims, sign)).await, "refused: no key");
    }
    for (field, value, expected) in [("alg", "EdDSA", "ok"), ("alg", "ES256", "refused"), ("use", "enc", "refused")] {
        let mut set = json!({"keys": [key.jwk(), TokenKey::generate("2").jwk()]});
        set["keys"][0][field] = json!(value);
        assert_verdict(verify(PUBLIC, &set.to_string(), &key.sign(&claims)).await, expected);
    }
}

#[tokio::test]
async fn the_claims_are_checked() {
    let key = TokenKey::generate("1");
    let with = async |settings: &str, changes| verify(settings, &key.pair.public_key_pem(), &key.sign(&claims(&changes))).await;
    for (changes, expected) in [
        (json!({"aud": ["mail", "chat"], "exp": NOW - 59, "nbf": NOW + 60}), "ok"),
        (json!({"exp": 1e300}), "ok"),
        (json!({"aud": "mail"}), "refused: audience is \"mail\""),
        (json!({"aud": []}), "refused: audience is []"),
        (json!({"aud": null}), "refused: audience is null"),
        (json!({"iss": "app/"}), "refused: issuer is \"app/\""),
        (json!({"iss": null}), "refused: lacks the claim `iss`"),
        (json!({"exp": null}), "refused: lacks the claim `exp`"),
        (json!({"exp": "never"}), "refused: `exp` is not a number"),
        (json!({"exp": NOW - 60}), "refused: expired 60 s ago"),
        (json!({"exp": -1}), "refused: expired"),
        (json!({"nbf": NOW + 61}), "refused: not valid for another 61 s"),
        (json!({"sub": ""}), "refused: claim `sub`"),
        (json!({"sub": "a".repeat(256)}), "refused: claim `sub`"),
        (json!({"cnf": {"jkt": "a"}}), "refused: bound to a key"),
        (json!({"events": {"http://schemas.openid.net/event/backchannel-logout": {}}}), "refused: not for logins"),
        (json!({"typ": "Refresh"}), "refused: not for logins"),
        (json!({"token_use": "refresh_token"}), "refused: not for logins"),
        (json!({"typ": "Bearer", "events": {"ball": "guest"}}), "ok"),
    ] {
        assert_verdict(with(PUBLIC, changes).await, expected);
    }
    let by_email = format!("{PUBLIC}\ntoken_name_claim = 'email'");
    let Bearer { name, subject, valid_for, .. } = with(&by_email, json!({"email": "a@localhost"})).await.unwrap();
    assert_eq!((&*name, &*subject, valid_for.unwrap().as_secs()), ("a@localhost", "app ann", 300));
    assert_verdict(with(&by_email, json!({"email": "a@localhost", "email_verified": false})).await, "refused: not verified");
}

#[tokio::test]
async fn an_opaque_token_must_be_active_and_for_this_audience() {
    let mock = MockIssuer::start(&TokenKey::generate("1"));
    let endpoint =
        format!("token_introspection_url = '{}/ask'\ntoken_client_id = 'a:b'\ntoken_client_secret_file = 'file'", mock.url);
    let (sources, _dir) = load(&(mock.settings() + &endpoint), "c+d").unwrap();
    for (status, response, expected) in [
        ("200 OK", json!({"active": true, "aud": "chat", "sub": "ann"}), "ok"),
        ("200 OK", json!({"active": false, "aud": "chat", "sub": "ann"}), "refused: not active"),
        ("200 OK", json!({"active": true, "sub": "ann"}), "refused: audience is null"),
        ("200 OK", json!({"aud": "chat", "sub": "ann"}), "later: without `active`"),
        ("401 Unauthorized", json!({}), "later: status 401"),
    ] {
        mock.set("/ask", status, response);
        assert_verdict(sources.issuer.as_ref().unwrap().verify("a&b", NOW).await, expected);
    }
    assert_eq!([mock.requests_with("token=a%26b&"), mock.requests_with(&STANDARD.encode("a%3Ab:c%2Bd"))], [5, 5]);
}

#[tokio::test]
async fn a_jwt_of_another_type_is_no_login() {
    let secret = "x".repeat(32);
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
    for (typ, expected) in [
        ("JWT", "ok"),
        ("at+jwt", "ok"),
        ("logout+jwt", "refused: not for logins"),
        ("application/SecEvent+JWT", "refused: not for logins"),
    ] {
        let header = json!({"alg": "HS256", "typ": typ});
        let token = jwt(&header, &claims(&Value::Null), |message| hmac::sign(&key, message).as_ref().to_vec());
        assert_verdict(verify("token_secret_file = 'file'", &secret, &token).await, expected);
    }
}

#[tokio::test]
async fn with_a_name_domain_only_its_addresses_log_in() {
    let key = TokenKey::generate("1");
    let settings = format!("{PUBLIC}\ntoken_name_domain = 'strasse.example'");
    let with = async |name: &str| verify(&settings, &key.pair.public_key_pem(), &key.sign(&claims(&json!({"sub": name})))).await;

    assert_eq!(with("Ann@Strasse.example").await.unwrap().name, "Ann");
    for name in ["ann", "ann@localhost", "ann@straße.example", "ann@a.strasse.example", "ann@localhost@strasse.example"] {
        assert_verdict(with(name).await, "refused: `token_name_domain`");
    }
}

#[tokio::test]
async fn an_introspected_jwt_needs_its_signature_and_the_word_of_the_issuer() {
    let key = TokenKey::generate("1");
    let mock = MockIssuer::start(&key);
    let client = "token_client_id = 'node'\ntoken_client_secret_file = 'file'\ntoken_introspect_jwts = true";
    let (sources, _dir) =
        load(&format!("{}token_introspection_url = '{}/ask'\n{client}", mock.settings(), mock.url), "a").unwrap();
    let issuer = sources.issuer.unwrap();

    assert_verdict(issuer.verify(&TokenKey::generate("1").sign(&mock.claims("ann")), NOW).await, "refused: no key");
    assert_eq!(mock.requests_with("POST /ask"), 0);

    let active = || json!({"active": true, "aud": "chat", "sub": "ann"});
    for (mut changes, response, expected) in [
        (json!({}), json!({"active": true}), "ok"),
        (json!({"aud": null, "sub": null}), active(), "ok"),
        (json!({"aud": null}), json!({"active": true}), "refused: audience is null"),
        (json!({"aud": "mail"}), active(), "refused: audience is \"mail\""),
        (json!({"exp": 1}), active(), "refused: expired"),
        (json!({"active": true}), json!({"active": false}), "refused: not active"),
        (json!({}), json!({}), "later: without `active`"),
    ] {
        changes["iss"] = json!(mock.url);
        mock.set("/ask", "200 OK", response);
        assert_verdict(issuer.verify(&key.sign(&claims(&changes)), NOW).await, expected);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_password_with_dots_is_no_jwt(password in r"[a-zA-Z0-9]{0,10}\.\PC{0,10}\.\PC{0,10}") {
        prop_assert!(!is_jwt(&password));
    }

    #[test]
    fn a_token_with_one_changed_character_is_not_authentic(at: prop::sample::Index, text in r"[a-zA-Z0-9._=é-]?") {
        signatures::install();
        let key = TokenKey::generate("1");
        let (keys, token) = (keys::from_set(&json!({"keys": [key.jwk()]})).unwrap(), key.sign(&claims(&Value::Null)));
        let at = at.index(token.len());
        let changed = [&token[..at], &text, &token[at + 1..]].concat();
        let claims = jsonwebtoken::decode_header(&changed).ok().and_then(|header| keys::signed_claims(&keys, &header, &changed));
        prop_assert_eq!(claims.is_some(), changed == token);
    }
}
