//! The service settings as the HTTP API offers them.

use super::Settings;
use super::key::{Key, Scope};
use super::parser::Kind;

/// The settings outside `[limits]` that the API may change. All others need the admin socket, and so does a new one until it is
/// listed here. List none that decides who gets in or moderates, what a backend sees or guards, or where clients send their data.
const WRITABLE: [&str; 10] = [
    "contacts",
    "detach_grace_ms",
    "node_silent_ms",
    "persistent_rooms",
    "public_rooms",
    "repair_after_seconds",
    "room_creation",
    "room_defaults",
    "shard_replicas",
    "users_delete_accounts",
];

/// What a form needs to know about a service setting.
pub struct SettingDescription {
    pub key: &'static str,
    /// The default, in the form that the cluster stores.
    pub default: String,
    pub help: &'static str,
    /// The valid values, in words.
    pub allowed: String,
    /// Whether the HTTP API may change it.
    pub is_writable: bool,
    pub topic: &'static str,
    /// What a number counts.
    pub unit: Option<&'static str>,
    /// What 0 stands for, if it is special.
    pub zero_means: Option<&'static str>,
}

/// Describes the service settings, in the order in which `--help` lists them.
pub fn describe_service_settings() -> impl Iterator<Item = SettingDescription> {
    let defaults = Settings::defaults();
    Key::all().filter(|key| key.is_of_the_service()).map(move |key| SettingDescription {
        key: key.name,
        // The domains have only placeholders.
        default: if key.scope == Scope::Domain { String::new() } else { key.show(&defaults) },
        help: key.help,
        allowed: key.parser.allowed.clone(),
        is_writable: key.table == Some("limits") || WRITABLE.contains(&key.name),
        topic: key.topic.title(),
        unit: unit_text(key).and_then(|text| text.split(';').next()),
        zero_means: unit_text(key).and_then(|text| text.split("; 0 for ").nth(1)),
    })
}

/// Such as "bytes", or "days; 0 for no expiry".
fn unit_text(key: &Key) -> Option<&'static str> {
    match key.parser.kind {
        Kind::Number { unit } => Some(unit),
        _ => None,
    }
}

#[test]
fn the_manual_names_exactly_the_settings_that_need_the_admin_socket() {
    let manual = include_str!("../../../docs/applications/http-api.md");
    let (_, rest) = manual.split_once("| Read-only settings |").unwrap();
    let (table, _) = rest.split_once("\n\n").unwrap();

    for SettingDescription { key, is_writable, .. } in describe_service_settings() {
        assert_eq!(table.contains(&format!("`{key}`")), !is_writable, "{key}");
    }
}
