//! The settings for the host, components and other servers.

use super::*;

const HOSTED: &str = "domain = \"example.org\"\naccounts = \"host\"\nhost = [\"xmpp:5347\"]\nhost_secret_file = \"secret\"\n";

#[test]
fn a_node_behind_a_host_needs_no_certificate_and_listens_for_no_clients() {
    for file in [HOSTED.to_owned(), format!("{HOSTED}certificate = \"c\"\nkey = \"k\"")] {
        let settings = load(&file, &[], &[]).settings();
        assert!(settings.c2s.is_empty() && settings.c2s_tls.is_empty());
        assert!(settings.has_gateway(AccountsAt::Host) && !settings.has_gateway(AccountsAt::Here));
    }
}

#[test]
fn a_gateway_setting_names_what_else_it_needs() {
    let trial = "domain = \"a\"\nplain_without_tls = \"loopback\"\nc2s = [\"127.0.0.1:1\"]\n";
    for (file, said) in [
        (format!("{MINIMAL}accounts = \"host\""), "`host` must be set"),
        (format!("{MINIMAL}host = [\"xmpp:5347\"]"), "`host_secret_file` must be set"),
        (format!("{MINIMAL}component_listen = [\"[::1]:5347\"]"), "`components_file` must be set"),
        (format!("{MINIMAL}s2s_deny = [\"*.example.net\"]"), "subdomains are included"),
        (format!("{trial}s2s = [\"127.0.0.1:2\"]"), "other servers need TLS"),
        (HOSTED.replace("accounts = \"host\"", ""), "set `accounts` to \"host\""),
        (format!("{HOSTED}c2s = [\"[::]:5222\"]"), "`certificate` and `key` must be set"),
    ] {
        assert!(complaints_of(&file).contains(said), "{}", complaints_of(&file));
    }
}

#[test]
fn gateway_settings_without_effect_are_contradictions_but_remote_admins_are_not() {
    let found = |file: &str, flags| load(file, &[], flags).settings().contradictions(&BTreeMap::new());
    assert_eq!(found(HOSTED, &[("admins", "ada@example.net"), ("room_creation", "world")]), [""; 0]);
    assert_eq!(found(HOSTED, &[("s2s_allow", "a"), ("s2s_deny", "b.a")]), [""; 0]);
    assert_eq!(found(HOSTED, &[("s2s_ca_file", "ca")]), ["`s2s_ca_file` has no effect while `accounts` is \"host\""]);
    assert_eq!(
        found(MINIMAL, &[("host_stanza_bytes_max", "100000")]),
        ["`host_stanza_bytes_max` has no effect while `accounts` is \"here\""]
    );
    assert_eq!(found(MINIMAL, &[("s2s", ""), ("s2s_deny", "a")]), ["`s2s_deny` has no effect without `s2s` or `s2s_tls`"]);
    assert_eq!(
        found(MINIMAL, &[("s2s", "[::]:5269"), ("s2s_allow", "b.a,ba"), ("s2s_deny", "a")]),
        ["`s2s_allow` has b.a, but `s2s_deny` denies it"]
    );
    assert_eq!(
        found(MINIMAL, &[("s2s", "[::]:5269"), ("s2s_push_only", "push.a,push.b"), ("s2s_allow", "a")]),
        ["`s2s_push_only` has push.b, but `s2s_allow` or `s2s_deny` excludes it"]
    );
}
