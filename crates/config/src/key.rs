//! The run-time description of one setting from `table.rs`.

use crate::Settings;
use crate::parser::{FieldParser, Kind};
use crate::table::KEYS;
use crate::topic::Topic;
use crate::value::Value;

pub(super) struct Key {
    /// The name in the settings file. The name `a_b` has the flag `--a-b` and the environment variable `CONCLAVE_A_B`.
    pub name: &'static str,
    /// The TOML table that contains this setting; `None` for a top-level setting.
    pub table: Option<&'static str>,
    pub help: &'static str,
    pub scope: Scope,
    pub topic: Topic,
    /// The key's sort position in its section of `docs/reference/configuration.md`.
    #[cfg(test)]
    pub rank: u8,
    pub parser: FieldParser,
}

/// Whether a setting belongs to each node or to the whole cluster.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// Each node has its own value of the setting.
    Node,
    /// The value is used once, when the cluster is created.
    Creation,
    /// The cluster keeps one value for all nodes, and `conclave settings set` changes it.
    Service,
    /// Like `Service`, but the value never changes, and the settings of every node must state the same value.
    Domain,
}

impl Key {
    /// The key to suggest for a misspelt `name`: the closest one within an edit distance of two.
    pub(super) fn similar_to(name: &str) -> Option<&'static Key> {
        let name = name.to_lowercase();
        let distances = Key::all().map(|key| (strsim::osa_distance(&name, key.name), key));
        // Allow fewer edits for a short name, because two edits could turn it into an unrelated key.
        let close = distances.filter(|(distance, _)| *distance <= 2.min(name.len() / 4));
        close.min_by_key(|(distance, _)| *distance).map(|(_, key)| key)
    }

    /// The keys of all settings, in the order in which `--help` lists them.
    pub(super) fn all() -> impl Iterator<Item = &'static Key> {
        KEYS.iter()
    }

    pub(super) fn named(name: &str) -> Option<&'static Key> {
        Key::all().find(|key| key.name == name)
    }

    /// Whether the cluster stores one value of this setting for all nodes.
    pub(super) fn is_of_the_service(&self) -> bool {
        matches!(self.scope, Scope::Service | Scope::Domain)
    }

    /// The names of the settings in a TOML table, separated by commas. `None` selects the top-level settings.
    pub(super) fn names(table: Option<&str>) -> String {
        let names: Vec<&str> = Key::all().filter(|key| key.table == table).map(|key| key.name).collect();
        names.join(", ")
    }

    pub(super) fn variable(&self) -> String {
        super::variable_of(self.name)
    }

    /// The setting's command-line flag, without its leading dashes.
    pub(super) fn flag(&self) -> String {
        self.name.replace('_', "-")
    }

    /// The value as `conclave settings list` would show it.
    pub(super) fn text_of(&self, value: &Value) -> String {
        let text = match self.parser.kind {
            Kind::List => value.list().map(|list| list.join(" ")),
            _ => value.text(),
        };
        text.unwrap_or_else(|| value.to_string())
    }

    /// The value that `settings` has for this key, as text.
    pub(super) fn show(&self, settings: &Settings) -> String {
        (self.parser.show)(settings)
    }

    /// Parses `value` and stores it in this key's field of `settings`. The error says what is wrong with the value.
    pub(super) fn set(&self, value: &Value, settings: &mut Settings) -> Result<(), String> {
        let (name, allowed) = (self.name, &self.parser.allowed);
        // Refuses PEM content first, so that no error message quotes a private key.
        if self.text_of(value).contains("-----BEGIN ") {
            return Err(format!("`{name}` cannot be the content of a PEM file; it takes {allowed}"));
        }
        (self.parser.set)(value, settings).map_err(|why| {
            let lacks_brackets = matches!((self.parser.kind, value), (Kind::List, Value::Text(_)));
            let why = if lacks_brackets { format!("a list needs brackets: [{value}]") } else { why };
            let why = if why.is_empty() { why } else { format!(" ({why})") };
            format!("`{name}` cannot be {value}{why}; it takes {allowed}")
        })
    }
}
