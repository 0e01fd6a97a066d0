//! Generates the reference in `docs/configuration.md` from the tables of settings, and checks that the page is up to date.
//! `UPDATE_EXPECT=1` rewrites everything below the marker.

use std::path::Path;

use expect_test::expect_file;

use super::key::{Key, Takes};
use super::service_keys;

/// The hand-written introduction ends with this line.
const MARKER: &str = "<!-- Generated below this line. Update: UPDATE_EXPECT=1 cargo test -p conclave-node reference -->\n";

const COLUMNS_MAX: usize = 100;

/// The sections of the reference, each with the names of its settings.
const TOPICS: &[(&str, &str)] = &[
    ("Domains and data directory", "domain service_domain dir"),
    ("TLS and passwords", "certificate key plain_without_tls password_iterations"),
    ("Client listeners", "c2s c2s_tls proxy_protocol_from"),
    ("WebSocket", "websocket websocket_url websocket_origins websocket_behind_proxy"),
    ("Monitoring, logging and the HTTP API", "http log log_format api"),
    ("Forming a cluster", "peer_listen peer_advertise seeds cluster_secret_file enter_listen cluster enter initial_nodes shards"),
    ("Failover and replication", "node_silent_ms elect_on_death detach_grace_ms log_entries_kept"),
    ("Admins and permissions", "admins admins_in_rooms room_creation persistent_rooms public_rooms"),
    ("Service information", "contacts web_chat"),
    ("Rooms and archives", "room_defaults rooms_max occupants_per_room_max room_lock_seconds_max history_max archive_days"),
    ("Disk space", "disk_reserve_bytes archive_bytes_max"),
    ("Budgets of an account", "rooms_per_account_max account_bytes_per_minute account_memory_bytes_max"),
    ("Connections and sessions", "connections_max connections_per_address_max sessions_per_account_max rooms_per_session_max"),
    ("Timeouts", "unauthenticated_seconds_max ping_after_seconds ping_answer_seconds_max resume_seconds_max"),
    ("Stanza sizes", "stanza_bytes_max groupchat_bytes_max unauthenticated_bytes_max depth_max attributes_max"),
    ("Rate limits", "session_stanzas_per_second session_stanzas_burst room_messages_per_second login_failures_per_minute"),
    ("Outbound queues", "outbound_queue_bytes_max outbound_queue_stanzas_max"),
];

#[test]
fn every_setting_is_in_exactly_one_topic() {
    let mut listed: Vec<&str> = TOPICS.iter().flat_map(|(_, names)| names.split(' ')).collect();
    let mut all: Vec<&str> = Key::all().map(|key| key.name).collect();
    listed.sort_unstable();
    all.sort_unstable();
    assert_eq!(listed, all);
}

#[test]
fn the_page_describes_every_setting_as_the_program_has_it() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/configuration.md");
    let page = std::fs::read_to_string(&path).unwrap();
    let (introduction, _) = page.split_once(MARKER).expect("docs/configuration.md has the marker");
    expect_file![path].assert_eq(&format!("{introduction}{MARKER}{}", reference()));
}

fn reference() -> String {
    let mut text = "\n## All settings\n\n".to_owned();
    for (topic, _) in TOPICS {
        let anchor = topic.to_lowercase().replace(',', "").replace(' ', "-");
        text += &format!("- [{topic}](#{anchor})\n");
    }
    for (topic, names) in TOPICS {
        text += &format!("\n### {topic}\n");
        for name in names.split(' ') {
            text += &entry(Key::all().find(|key| key.name == name).expect("topics list only settings that exist"));
        }
    }
    text
}

fn entry(key: &Key) -> String {
    let (help, default) = help_and_default(key);
    let place = key.table.map_or_else(|| "at the top".to_owned(), |table| format!("under `[{table}]`"));
    let mut text = format!("\n#### `{}`\n\n{}\n", key.name, wrapped(&format!("{}.", help.trim().trim_end_matches('.')), ""));
    for fact in [
        format!("- Default: {default}"),
        format!("- Allowed: {}", key.takes.what()),
        format!("- Scope: {}", scope(key.name)),
        format!("- In the file: {place}"),
    ] {
        text += &wrapped(&fact, "  ");
    }
    text
}

/// Numbers and switches have their default in the table. The other settings have it at the end of their help.
fn help_and_default(key: &Key) -> (&'static str, String) {
    match &key.takes {
        Takes::Number { default, .. } => (key.help, default.to_string()),
        Takes::Switch { default, .. } => (key.help, default.to_string()),
        _ if key.name == "domain" => (key.help, "none; this setting is required".to_owned()),
        _ => {
            let parts = key.help.strip_suffix(']').and_then(|help| help.split_once(" [default: "));
            let (help, default) = parts.unwrap_or_else(|| panic!("the help of `{}` must end with [default: ...]", key.name));
            (help, default.to_owned())
        }
    }
}

fn scope(name: &str) -> &'static str {
    match name {
        "domain" | "service_domain" => "service; never changes, and must be the same on every node",
        "initial_nodes" | "shards" => "cluster creation only",
        _ if service_keys().any(|key| key == name) => "service; change it with `conclave settings set`",
        _ => "node",
    }
}

/// Wraps a paragraph, with `indent` before all lines but the first. Quoted examples become code, so that they are not links.
fn wrapped(paragraph: &str, indent: &str) -> String {
    let is_quoted = [false, true].into_iter().cycle();
    let code = |(part, is_quoted): (&str, bool)| if is_quoted { format!("`\"{part}\"`") } else { part.to_owned() };
    let paragraph: String = paragraph.split('"').zip(is_quoted).map(code).collect();
    let mut lines: Vec<String> = Vec::new();
    for word in paragraph.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.chars().count() + word.chars().count() < COLUMNS_MAX => *line += &format!(" {word}"),
            Some(_) => lines.push(format!("{indent}{word}")),
            None => lines.push(word.to_owned()),
        }
    }
    lines.join("\n") + "\n"
}
