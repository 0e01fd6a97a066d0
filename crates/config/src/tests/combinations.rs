//! Settings that need or exclude each other.

use super::*;

#[test]
fn what_is_missing_or_does_not_go_together_is_said() {
    let files = [
        "",
        "domain = \"example.org\"",
        "domain = \"example.org\"\ncertificate = \"c\"",
        "domain = \"localhost\"\nplain_without_tls = \"loopback\"",
        "domain = \"localhost\"\nplain_without_tls = \"loopback\"\nc2s = [\"127.0.0.1:1\"]\nc2s_tls = [\"127.0.0.1:2\"]",
        "domain = \"a\"\nservice_domain = \"a\"\ncertificate = \"c\"\nkey = \"k\"\nc2s = []\nc2s_tls = []",
        "domain = \"a b\"\nkey = 3\ncertificate = \"c\"",
        "domain = \"a\"\ncertificate = \"c\"\nkey = \"k\"\n[limits]\nstanza_bytes_max = 262144\noutbound_queue_bytes_max = 65536",
    ];
    // One paragraph for each file.
    expect![[r#"
        `domain` must be set (or CONCLAVE_DOMAIN, or --domain): the domain of the accounts, such as "example.org"

        `certificate` and `key` must be set: clients on other machines need TLS. To test without TLS, set `c2s` to loopback addresses only and `plain_without_tls` to "loopback"

        `key` must be set (or CONCLAVE_KEY, or --key): a PEM file with the private key of `certificate`

        `certificate` and `key` must be set: clients on other machines need TLS. To test without TLS, set `c2s` to loopback addresses only and `plain_without_tls` to "loopback"

        `c2s_tls` needs `certificate` and `key`

        `service_domain` and `domain` are both "a"; rooms need a domain of their own
        `c2s` and `c2s_tls` are both empty; clients need an address to connect to

        conclave.toml:1:10: `domain` cannot be "a b" ("a b" is not a JID: domain doesn’t pass idna validation); it takes the domain of the accounts, such as "example.org"
        conclave.toml:2:7: `key` cannot be 3; it takes a PEM file with the private key of `certificate`

        `outbound_queue_bytes_max` is 65536; it must be at least twice `stanza_bytes_max`, which is 262144"#]]
    .assert_eq(&files.map(complaints_of).join("\n\n"));
    load("domain = \"localhost\"\nplain_without_tls = \"loopback\"\nc2s = [\"127.0.0.1:0\"]", &[], &[]).settings();
}

#[test]
fn settings_that_defeat_each_other_are_found_among_those_in_force() {
    assert_eq!(load(MINIMAL, &[], &[]).settings().contradictions(&BTreeMap::new()), [""; 0]);
    let flags = [
        ("stanza_bytes_max", "20000"),
        ("account_bytes_per_minute", "0"),
        ("account_memory_bytes_max", "1000"),
        ("admins", "ada@example.com"),
        ("websocket_behind_proxy", "true"),
        ("peer_advertise", "0.0.0.0:7400"),
    ];
    let settings = load(MINIMAL, &[], &flags).settings();
    expect![[r#"
        `stanza_bytes_max` is 20000, less than `groupchat_bytes_max`, which is 65536; raise the first or lower the second
        `account_memory_bytes_max` is 1000, less than `outbound_queue_bytes_max`, which is 4194304; raise the first or lower the second
        `admins` has ada@example.com, who cannot log in: the accounts are at example.org
        `websocket_behind_proxy` has no effect without `websocket`
        `peer_advertise` is a wildcard address, which other machines cannot connect to"#]]
    .assert_eq(&settings.contradictions(&BTreeMap::new()).join("\n"));
    let cluster = [("groupchat_bytes_max", "20000"), ("admins", ""), ("room_creation", "admins")];
    let found = settings.contradictions(&cluster.map(|(key, value)| (key.to_owned(), value.to_owned())).into()).join("\n");
    assert!(found.contains("no client can create a room") && !found.contains("groupchat_bytes_max"), "{found}");
}
