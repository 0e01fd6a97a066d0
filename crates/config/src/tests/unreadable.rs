//! Keys that do not exist, and files that cannot be parsed.

use super::*;

#[test]
fn an_unknown_key_is_named_with_its_place_and_what_there_is() {
    check_file(
        &format!("{MINIMAL}\n  domian = \"x\"\n"),
        expect![[r#"
            the settings cannot be used
              conclave.toml:5:3: unknown key `domian`; did you mean `domain`?"#]],
    );
    check_file(
        &format!("{MINIMAL}\n[limits]\nrooms = 3\n"),
        expect![[r#"
        the settings cannot be used
          conclave.toml:6:1: unknown key `rooms` in [limits]; valid keys: stanza_bytes_max, groupchat_bytes_max, unauthenticated_bytes_max, unauthenticated_seconds_max, depth_max, attributes_max, connections_max, connections_per_address_max, sessions_per_account_max, rooms_per_session_max, ping_after_seconds, ping_answer_seconds_max, outbound_queue_bytes_max, outbound_queue_stanzas_max, session_stanzas_per_second, session_stanzas_burst, room_messages_per_second, rooms_max, occupants_per_room_max, history_max, archive_days, log_entries_kept, resume_seconds_max, room_lock_seconds_max, rooms_per_account_max, account_bytes_per_minute, account_memory_bytes_max, archive_bytes_max, disk_reserve_bytes, login_failures_per_minute"#]],
    );
    check_file(
        &format!("{MINIMAL}rooms_max = 3\n[limits]\nlog = \"info\"\n"),
        expect![[r#"
        the settings cannot be used
          conclave.toml:4:1: `rooms_max` belongs in the table [limits]
          conclave.toml:6:1: `log` belongs at the top of the file, before any table header"#]],
    );
    check_file(
        &format!("{MINIMAL}[tls]\nkey = \"x\"\n"),
        expect![[r#"
            the settings cannot be used
              conclave.toml:4:2: unknown key `tls`; valid keys: domain, service_domain, dir, c2s, c2s_tls, websocket, websocket_url, websocket_origins, websocket_behind_proxy, http, api, proxy_protocol_from, peer_listen, peer_advertise, seeds, cluster_secret_file, enter_listen, cluster, enter, initial_nodes, shards, detach_grace_ms, node_silent_ms, elect_on_death, certificate, key, plain_without_tls, admins, admins_in_rooms, room_creation, contacts, web_chat, persistent_rooms, public_rooms, room_defaults, password_iterations, log, log_format, and the table [limits]"#]],
    );
}

#[test]
fn what_is_not_toml_is_said_with_its_place() {
    check_file(
        "domain = \"example.org\nkey = 1",
        expect![[r#"
        the settings cannot be used
          conclave.toml:1:22: invalid TOML: invalid basic string, expected `"`
          conclave.toml:2:7: `key` cannot be 1; it takes a PEM file with the private key of `certificate`"#]],
    );
    check_file(
        &format!("{MINIMAL}domain = \"twice.org\""),
        expect![[r#"
        the settings cannot be used
          conclave.toml:4:1: invalid TOML: duplicate key"#]],
    );
    let absent = Settings::load(Some(Path::new("/nowhere/conclave.toml")), [], &SettingFlags::default()).unwrap_err();
    expect![[r#"
        the settings cannot be used
          /nowhere/conclave.toml: this file cannot be read: No such file or directory (os error 2)"#]]
    .assert_eq(&absent.to_string());
}

#[test]
fn everything_that_is_wrong_is_said_at_once_and_each_source_names_itself() {
    let file = format!("{MINIMAL}log_format = 1\n[limits]\ndepth_max = 1\n");
    let environment = [("CONCLAVE_ROOMS_MAX", "many"), ("CONCLAVE_DOMIAN", "example.org"), ("CONCLAVE_C2S", "5222")];
    let complaints = load(&file, &environment, &[("history_max", "x"), ("admins", "a@example.org,b")]).complaints();
    expect![[r#"
        the settings cannot be used
          conclave.toml:4:14: `log_format` cannot be 1; it takes "human" or "json"
          conclave.toml:6:13: `depth_max` cannot be 1; it takes a number from 16 to 512 (elements)
          CONCLAVE_C2S: `c2s` cannot be "5222" ("5222" is not an IP address with a port); it takes a list of IP addresses with ports, such as "[::]:5222" (which includes IPv4) or "127.0.0.1:5222"
          CONCLAVE_DOMIAN: unknown setting; did you mean CONCLAVE_DOMAIN?
          CONCLAVE_ROOMS_MAX: `rooms_max` cannot be "many"; it takes a number from 1 to 10000000 (rooms)
          --admins: `admins` cannot be "a@example.org,b" ("b" has no @); it takes a list of accounts, such as "admin@example.org"
          --history-max: `history_max` cannot be "x"; it takes a number from 0 to 10000 (messages; 0 for none)"#]].assert_eq(&complaints);
}
