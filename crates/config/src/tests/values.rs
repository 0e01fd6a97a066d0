//! Values that a key does not take.

use super::*;

#[test]
fn a_wrong_value_is_shown_with_what_is_allowed() {
    let cases = [
        "[limits]\nstanza_bytes_max = 12",
        "[limits]\nstanza_bytes_max = \"262144\"",
        "peer_listen = \"node1.example.org:7400\"",
        "peer_advertise = \"node1.example.org\"",
        "[limits]\nsession_stanzas_per_second = -1",
        "[limits]\nrooms_max = 0x7fffffffffff",
        "[limits]\nrooms_max = 1.5",
        "limits = 3",
        "elect_on_death = \"no\"",
        "plain_without_tls = true",
        "plain_without_tls = \"always\"",
        "room_creation = \"nobody\"",
        "contacts = [\"abuse=a@example.org\"]",
        "web_chat = \"https://example.org\"",
        "log = \"inof\"",
        "log_format = \"xml\"",
        "dir = \"\"",
        "service_domain = \"rooms@example.org\"",
        "admins = [\"admin\"]",
        "admins = \"admin@example.org\"",
        "c2s = [\"localhost:5222\"]",
        "c2s_tls = [5223]",
        "password_iterations = 1000",
    ];
    expect![[r#"
        conclave.toml:5:20: `stanza_bytes_max` cannot be 12; it takes a number from 10000 to 16777216 (bytes)
        conclave.toml:5:20: `stanza_bytes_max` cannot be "262144"; it takes a number from 10000 to 16777216 (bytes)
        conclave.toml:4:15: `peer_listen` cannot be "node1.example.org:7400"; it takes an IP address with a port, such as "10.0.0.1:7400"
        conclave.toml:4:18: `peer_advertise` cannot be "node1.example.org"; it takes a host and a port, such as "node1.example.org:7400"
        conclave.toml:5:30: `session_stanzas_per_second` cannot be -1; it takes a number from 0 to 1000000 (stanzas per second; 0 for no limit)
        conclave.toml:5:13: `rooms_max` cannot be 140737488355327; it takes a number from 1 to 10000000 (rooms)
        conclave.toml:5:13: `rooms_max` cannot be a TOML float; it takes a number from 1 to 10000000 (rooms)
        conclave.toml:4:1: `limits` is a table; put its keys below a [limits] header
        conclave.toml:4:18: `elect_on_death` cannot be "no"; it takes true or false
        conclave.toml:4:21: `plain_without_tls` cannot be true; it takes "never" or "loopback"
        conclave.toml:4:21: `plain_without_tls` cannot be "always"; it takes "never" or "loopback"
        conclave.toml:4:17: `room_creation` cannot be "nobody"; it takes "world" or "anyone" or "admins"
        conclave.toml:4:12: `contacts` cannot be ["abuse=a@example.org"] ("a@example.org" is not a URI, such as one that starts with mailto:, xmpp: or https:); it takes a list of PURPOSE=URI entries, such as "abuse=mailto:abuse@example.org"; the purposes are abuse, admin, feedback, sales, security, status and support
        conclave.toml:4:12: `web_chat` cannot be "https://example.org"; it takes an http or https URL that contains {room}, such as "https://chat.example.org/#{room}"
        conclave.toml:4:7: `log` cannot be "inof" ("inof" is neither a log level nor TARGET=LEVEL); it takes off, error, warn, info, debug or trace, optionally followed by TARGET=LEVEL pairs, such as "info,conclave_server=debug"
        conclave.toml:4:14: `log_format` cannot be "xml"; it takes "human" or "json"
        conclave.toml:4:7: `dir` cannot be ""; it takes a directory, which is created if it is missing
        conclave.toml:4:18: `service_domain` cannot be "rooms@example.org" (this is an account, not a domain); it takes the domain of the rooms, such as "conference.example.org"
        conclave.toml:4:10: `admins` cannot be ["admin"] ("admin" has no @); it takes a list of accounts, such as "admin@example.org"
        conclave.toml:4:10: `admins` cannot be "admin@example.org" (a list needs brackets: ["admin@example.org"]); it takes a list of accounts, such as "admin@example.org"
        conclave.toml:4:7: `c2s` cannot be ["localhost:5222"] ("localhost:5222" is not an IP address with a port); it takes a list of IP addresses with ports, such as "[::]:5222" (which includes IPv4) or "127.0.0.1:5222"
        conclave.toml:4:11: `c2s_tls` cannot be [5223]; it takes a list of IP addresses with ports, such as "[::]:5222" (which includes IPv4) or "127.0.0.1:5222"
        conclave.toml:4:23: `password_iterations` cannot be 1000; it takes a number from 4096 to 10000000 (iterations)"#]]
    .assert_eq(&cases.map(|lines| complaints_of(&format!("{MINIMAL}{lines}\n"))).join("\n"));
}

#[test]
fn nodes_are_named_by_a_host_and_a_port_and_nothing_else() {
    let taken = |address: &str| {
        let advertised = load(MINIMAL, &[], &[("peer_advertise", address)]).outcome.is_ok();
        let seeds = format!("{address},other:1");
        let flags = [("seeds", seeds.as_str()), ("cluster_secret_file", "secret"), ("peer_advertise", "own:1")];
        [advertised, load(MINIMAL, &[], &flags).outcome.is_ok()]
    };
    for address in ["node-1:1", "chat_node_1:1", "3f2a:1", "a.example.org.:1", "10.0.0.1:1", "[fe80::1%2]:1", "::1:7400"] {
        assert_eq!(taken(address), [true; 2], "{address}");
    }
    for address in ["-v:1", "[-v]:1", "a;b:1", "root@a:1", "tcp://a:1", "$(POD).a:1", "a..b:1", "10.0.0.256:1", "fe80::1", "a:0"]
    {
        assert_eq!(taken(address), [false; 2], "{address}");
    }
}

#[test]
fn a_key_in_the_place_of_its_path_is_not_repeated() {
    let complaints = load(MINIMAL, &[("CONCLAVE_KEY", "-----BEGIN PRIVATE KEY-----\nMIGHAgEA")], &[]).complaints();
    assert!(complaints.contains("`key` cannot be the content of a PEM file") && !complaints.contains("MIGH"), "{complaints}");
}
