//! One key: its names, what it takes, and where its value goes.

use std::ops::RangeInclusive;
use std::path::PathBuf;

use super::draft::Draft;
use super::value::Value;
use super::{keys, limits};

/// One row of the tables.
#[derive(Debug)]
pub(super) struct Key {
    /// The name in the file. The flag is the name with dashes, and the variable is `CONCLAVE_` with the name in capitals.
    pub name: &'static str,
    /// The table of the file that has the key, if it is in one.
    pub table: Option<&'static str>,
    /// The help text.
    pub help: &'static str,
    /// The values that it takes.
    pub takes: Takes,
}

/// The values that a key takes, in words for people, and a function that sets one. If `set` fails, its text says why; an empty
/// text means that the words for people say enough.
#[derive(Debug)]
pub(super) enum Takes {
    Text { what: &'static str, set: fn(&mut Draft, &str) -> Result<(), String> },
    List { what: &'static str, set: fn(&mut Draft, &[String]) -> Result<(), String> },
    Path { what: &'static str, set: fn(&mut Draft, PathBuf) },
    Number { range: RangeInclusive<u64>, unit: &'static str, default: u64, set: fn(&mut Draft, u64) },
    Switch { default: bool, set: fn(&mut Draft, bool) },
}

impl Key {
    /// The key of which `name` may be a misspelling: the closest one within two edits.
    pub(super) fn similar_to(name: &str) -> Option<&'static Key> {
        let name = name.to_lowercase();
        let distances = Key::all().map(|key| (strsim::osa_distance(&name, key.name), key));
        // Two edits turn any short name into any other.
        let close = distances.filter(|(distance, _)| *distance <= 2.min(name.len() / 4));
        close.min_by_key(|(distance, _)| *distance).map(|(_, key)| key)
    }

    /// All keys, in the order in which people should read them.
    pub(super) fn all() -> impl Iterator<Item = &'static Key> {
        keys::KEYS.iter().chain(limits::LIMITS)
    }

    /// Finds a key of the file. Only the file has the table `[limits]`.
    pub(super) fn find(table: Option<&str>, name: &str) -> Option<&'static Key> {
        Key::all().find(|key| key.table == table && key.name == name)
    }

    /// Names of the keys of a table, for people.
    pub(super) fn names(table: Option<&str>) -> String {
        let names: Vec<&str> = Key::all().filter(|key| key.table == table).map(|key| key.name).collect();
        names.join(", ")
    }

    /// The variable of the environment.
    pub(super) fn variable(&self) -> String {
        super::variable_of(self.name)
    }

    /// The flag, without its dashes.
    pub(super) fn flag(&self) -> String {
        self.name.replace('_', "-")
    }

    /// The value as `conclave settings list` would show it.
    pub(super) fn text_of(&self, value: &Value) -> String {
        let text = match self.takes {
            Takes::List { .. } => value.list().map(|list| list.join(" ")),
            _ => value.text(),
        };
        text.unwrap_or_else(|| value.to_string())
    }

    /// Puts the value where it belongs, or says what is wrong with it.
    pub(super) fn set(&self, value: &Value, draft: &mut Draft) -> Result<(), String> {
        // A private key must not get into a message.
        if self.text_of(value).contains("-----BEGIN ") {
            return Err(format!("`{}` cannot be the content of a PEM file; it takes {}", self.name, self.takes.what()));
        }
        let done = match &self.takes {
            Takes::Text { set, .. } => value.text().map(|text| set(draft, &text)),
            Takes::List { set, .. } => value.list().map(|list| set(draft, &list)),
            Takes::Path { set, .. } => value.text().filter(|text| !text.is_empty()).map(|text| {
                set(draft, text.into());
                Ok(())
            }),
            Takes::Number { range, set, .. } => value.number().filter(|number| range.contains(number)).map(|number| {
                set(draft, number);
                Ok(())
            }),
            Takes::Switch { set, .. } => value.switch().map(|on| {
                set(draft, on);
                Ok(())
            }),
        };
        let why = match done {
            Some(Ok(())) => return Ok(()),
            Some(Err(why)) if !why.is_empty() => format!(" ({why})"),
            Some(Err(_)) | None => String::new(),
        };
        Err(format!("`{}` cannot be {value}{why}; it takes {}", self.name, self.takes.what()))
    }
}

impl Takes {
    /// The values that the key takes, in words for people.
    pub(super) fn what(&self) -> String {
        match self {
            Takes::Text { what, .. } | Takes::List { what, .. } | Takes::Path { what, .. } => (*what).to_owned(),
            Takes::Switch { .. } => "true or false".to_owned(),
            Takes::Number { range, unit, .. } => format!("a number from {} to {} ({unit})", range.start(), range.end()),
        }
    }
}
