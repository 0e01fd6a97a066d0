//! Both sources, against files and mock servers.

pub mod addresses;
mod certificates;
mod directory;
mod discovery;
mod tokens;

use std::time::Duration;

use conclave_config::{SettingFlags, Settings};
use conclave_testkit::WITHOUT_TLS;
use conclave_testkit::mock_issuer::TokenKey;
use tempfile::TempDir;

use crate::{LoginError, Sources};

const NOW: u64 = 1_800_000_000;

/// Loads settings that may name one file, `file`, which gets this content.
fn load(settings: &str, content: &str) -> Result<(Sources, TempDir), String> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("conclave.toml");
    std::fs::write(&path, format!("{WITHOUT_TLS}{settings}")).unwrap();
    std::fs::write(dir.path().join("file"), content).unwrap();
    let settings = Settings::load(Some(&path), [], &SettingFlags::default()).map_err(|error| error.to_string())?;
    Ok((Sources::load(&settings)?, dir))
}

/// `expected` is "ok", or "refused: " or "later: " and a part of the reason.
#[track_caller]
fn assert_verdict<T>(verdict: Result<T, LoginError>, expected: &str) {
    let (kind, reason) = match verdict {
        Ok(_) => ("ok", String::new()),
        Err(LoginError::Refused(reason) | LoginError::Disabled(reason)) => ("refused", reason),
        Err(LoginError::TryLater(reason)) => ("later", reason),
    };
    let (expected_kind, part) = expected.split_once(": ").unwrap_or((expected, ""));
    assert!(kind == expected_kind && reason.contains(part), "expected {expected}, but got {kind}: {reason}");
}

/// Moves the clock forward. A clock that stayed paused would end each call to a mock at once.
async fn skip(seconds: u64) {
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(seconds)).await;
    tokio::time::resume();
}

#[test]
fn a_wrong_setting_is_named_and_no_secret_is_quoted() {
    let ldap = |line: &str| format!("ldap_urls = ['ldap://127.0.0.1']\nldap_base = 'dc=test'\n{line}");
    let issuer = |name: &str, line: &str| format!("token_issuer = '{name}'\ntoken_audience = 'chat'\n{line}");
    let token = |line| issuer("http://127.0.0.1", line);
    let (keys, service) = (token("token_key_file = 'file'"), ldap("ldap_bind_dn = 'cn=a'\nldap_password_file = 'file'"));
    let pair = TokenKey::generate("a").pair;
    for (settings, content, expected) in [
        ("ldap_urls = ['localhost']", "", "\"localhost\" is not an ldap or ldaps URL"),
        ("ldap_urls = ['ldap:///dc=test']", "", "is not a URL with a host"),
        ("ldap_urls = ['ldap://a:hidden@localhost']", "", "`ldap_urls` has a user or a password"),
        ("ldap_urls = ['ldap://localhost']", "", "`ldap_base` must be set"),
        (&ldap("ldap_bind_dn = 'cn=a'"), "", "`ldap_password_file` must be set"),
        (&ldap("ldap_password_file = 'file'"), "hidden", "`ldap_bind_dn` must be set"),
        (&service, "\n", "file is empty"),
        (&service, "hidden\nhidden", "file has more text in line 2"),
        (&ldap("ldap_filter = '(a=b'"), "", "`ldap_filter`: \"(a=b\" is not one filter"),
        (&ldap("ldap_filter = 'a=b'"), "", "in parentheses"),
        (&ldap("ldap_name_attribute = 'uid='"), "", "`ldap_name_attribute`"),
        (&ldap("ldap_id_attribute = '*'"), "", "`ldap_id_attribute`"),
        (&ldap("ldap_full_name_attribute = '*'"), "", "`ldap_full_name_attribute`"),
        (&ldap("ldap_ca_file = 'file'"), "hidden", "file holds no PEM certificate"),
        ("token_issuer = 'app'", "", "`token_audience` must be set"),
        (&issuer("app", ""), "", "without discovery, set `token_key_file`"),
        (&issuer("http://login.invalid", ""), "", "must use https"),
        (&token("token_introspection_url = 'http://login.invalid'"), "", "must use https"),
        (&token("token_introspection_url = 'http://127.0.0.1'"), "", "`token_client_id` must be set"),
        (&token("token_ca_file = 'absent'"), "", "absent cannot be read"),
        (&token("token_introspect_jwts = true"), "", "`token_introspection_url` must be set"),
        (&token("token_name_domain = '@example.org'"), "", "is not one domain"),
        (&token("token_secret_file = 'file'"), "hidden", "fewer than 32 bytes"),
        (&token("token_secret_file = 'file'"), &pair.public_key_pem(), "has more text in line 2"),
        (&keys, "hidden", "a shared secret belongs in `token_secret_file`"),
        (&keys, &pair.serialize_pem(), "holds a private key"),
        (&keys, "-----BEGIN PUBLIC KEY-----\nhidden", "unusable key in block 1"),
        (&keys, "{hidden", "is not valid JSON"),
        (
            &keys,
            r#"{"keys": [{"kty": "oct", "k": "hiddenAA"}, {"kty": "RSA", "n": "AQAB", "e": "AQAB"}]}"#,
            "no usable signing key",
        ),
    ] {
        let error = load(settings, content).err().unwrap_or_default();
        assert!(error.contains(expected) && !error.contains("hidden"), "{settings}: {error}");
    }
}
