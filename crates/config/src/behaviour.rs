//! The part of a site's settings that a throwaway cluster may take: what changes the answers to clients, and reaches nothing
//! outside the cluster.

use std::path::Path;

use crate::complaint::{Complaint, no_complaints};
use crate::key::Key;
use crate::topic::Topic;
use crate::value::{Given, Value};
use crate::{Settings, SettingsError, file};

/// No setting of these topics names a file or a port. A new topic is ignored until it is listed here.
const TOPICS: [Topic; 9] = [
    Topic::Permissions,
    Topic::Information,
    Topic::Rooms,
    Topic::Budgets,
    Topic::Connections,
    Topic::Timeouts,
    Topic::Sizes,
    Topic::Rates,
    Topic::Queues,
];

const OF_OTHER_TOPICS: [&str; 8] = [
    "shards",
    "shard_replicas",
    "detach_grace_ms",
    "node_silent_ms",
    "elect_on_death",
    "log_entries_kept",
    "resume_buffer_bytes",
    "guests",
];

/// The first three name addresses of the site or of other servers. The drill needs the trash to see what a script has left.
const EXCEPTIONS: [&str; 4] = ["ban_lists", "reports_to", "site_domains", "undo_hours"];

/// A settings file, divided.
#[derive(Debug, Default)]
pub struct Behaviour {
    /// The settings that shape behaviour, in the tables of a settings file.
    pub taken: toml::Table,
    /// The names of the others.
    pub ignored: Vec<&'static str>,
}

impl Behaviour {
    /// Opens no file but `path`. Fails for an unknown key, and for a wrong value of a setting that it takes.
    pub fn read(path: &Path) -> Result<Behaviour, SettingsError> {
        let (mut given, mut complaints) = (Vec::new(), no_complaints());
        file::read(path, &mut given, &mut complaints).map_err(SettingsError::of)?;

        let mut behaviour = Behaviour::default();
        let mut settings = Settings::defaults();
        for Given { key, value, place } in given {
            if !shapes_behaviour(key) {
                behaviour.ignored.push(key.name);
            } else if let Err(text) = key.set(&value, &mut settings) {
                complaints.push(Complaint::new(place, text));
            } else {
                behaviour.take(key, value);
            }
        }

        if complaints.is_empty() { Ok(behaviour) } else { Err(SettingsError::new(complaints)) }
    }

    fn take(&mut self, key: &Key, value: Value) {
        let table = match key.table {
            Some(name) => self.taken.entry(name).or_insert(toml::Table::new().into()).as_table_mut(),
            None => Some(&mut self.taken),
        };
        if let Some((table, value)) = table.zip(to_toml(value)) {
            table.insert(key.name.to_owned(), value);
        }
    }
}

fn shapes_behaviour(key: &Key) -> bool {
    (TOPICS.contains(&key.topic) || OF_OTHER_TOPICS.contains(&key.name)) && !EXCEPTIONS.contains(&key.name)
}

/// `None` for a value that no setting accepts.
fn to_toml(value: Value) -> Option<toml::Value> {
    match value {
        Value::Words(text) | Value::Text(text) => Some(text.into()),
        Value::Number(digits) => digits.parse().ok().map(toml::Value::Integer),
        Value::Boolean(on) => Some(on.into()),
        Value::List(values) => values.into_iter().map(to_toml).collect::<Option<_>>().map(toml::Value::Array),
        Value::Other(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    /// A new setting of a listed topic fails this test, so that somebody decides whether a drill may take it.
    #[test]
    fn these_settings_shape_behaviour() {
        let names = Vec::from_iter(Key::all().filter(|key| shapes_behaviour(key)).map(|key| key.name));
        let lines = Vec::from_iter(names.chunks(4).map(|names| names.join(" ")));
        expect![[r#"
            shards detach_grace_ms node_silent_ms elect_on_death
            shard_replicas guests admins admins_in_rooms
            room_creation site_only_rooms contacts web_chat
            persistent_rooms public_rooms users_delete_accounts direct_messages
            activity_notices room_defaults stanza_bytes_max groupchat_bytes_max
            unauthenticated_bytes_max unauthenticated_seconds_max token_connection_seconds_max depth_max
            attributes_max connections_max connections_per_address_max sessions_per_account_max
            rooms_per_session_max ping_after_seconds ping_answer_seconds_max outbound_queue_bytes_max
            outbound_queue_stanzas_max session_stanzas_per_second session_stanzas_burst room_messages_per_second
            rooms_max occupants_per_room_max history_max archive_days
            log_entries_kept resume_buffer_bytes resume_seconds_max room_lock_seconds_max
            rooms_per_account_max account_bytes_per_minute account_memory_bytes_max password_changes_per_minute
            login_failures_per_minute guest_logins_per_minute"#]]
        .assert_eq(&lines.join("\n"));
    }
}
