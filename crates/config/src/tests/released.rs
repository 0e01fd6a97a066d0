//! The keys of released versions. A new setting needs no entry here.

use super::*;

const TOP: &str = "\
    domain, service_domain, dir, c2s, c2s_tls, websocket, websocket_url, websocket_origins, websocket_behind_proxy, http, api, \
    proxy_protocol_from, peer_listen, peer_advertise, seeds, cluster_secret_file, enter_listen, cluster, enter, initial_nodes, \
    shards, detach_grace_ms, node_silent_ms, elect_on_death, certificate, key, plain_without_tls, admins, admins_in_rooms, \
    room_creation, contacts, web_chat, persistent_rooms, public_rooms, room_defaults, password_iterations, log, log_format";

const LIMITS: &str = "\
    stanza_bytes_max, groupchat_bytes_max, unauthenticated_bytes_max, unauthenticated_seconds_max, depth_max, attributes_max, \
    connections_max, connections_per_address_max, sessions_per_account_max, rooms_per_session_max, ping_after_seconds, \
    ping_answer_seconds_max, outbound_queue_bytes_max, outbound_queue_stanzas_max, session_stanzas_per_second, \
    session_stanzas_burst, room_messages_per_second, rooms_max, occupants_per_room_max, history_max, archive_days, \
    log_entries_kept, resume_seconds_max, room_lock_seconds_max, rooms_per_account_max, account_bytes_per_minute, \
    account_memory_bytes_max, archive_bytes_max, disk_reserve_bytes, login_failures_per_minute";

const SERVICE: &str = "\
    domain, service_domain, detach_grace_ms, node_silent_ms, admins, admins_in_rooms, room_creation, contacts, web_chat, \
    persistent_rooms, public_rooms, room_defaults, groupchat_bytes_max, sessions_per_account_max, room_messages_per_second, \
    rooms_max, occupants_per_room_max, history_max, archive_days, room_lock_seconds_max, rooms_per_account_max, \
    account_bytes_per_minute, account_memory_bytes_max, archive_bytes_max";

#[test]
fn released_keys_keep_their_names_tables_scopes_and_order() {
    let listed = |file: &str| load(&format!("{MINIMAL}{file}"), &[], &[]).complaints();
    let is_released = |name: &&str| TOP.split(", ").chain(LIMITS.split(", ")).any(|released| released == *name);
    for (error, before, released) in [
        (listed("tls = 1"), "valid keys: ", TOP),
        (listed("[limits]\nrooms = 1"), "valid keys: ", LIMITS),
        (check_service_setting("colour", "red").unwrap_err(), "the service settings are ", SERVICE),
    ] {
        let names: Vec<&str> = error.split_once(before).unwrap().1.split(", ").filter(is_released).collect();
        assert_eq!(names.join(", "), released);
    }
}
