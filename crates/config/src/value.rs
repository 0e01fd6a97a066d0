//! The unvalidated value of a setting, as read from a source such as the settings file or the environment.

use std::fmt;

use super::complaint::ValueSource;
use super::key::Key;

/// A setting, its unvalidated value, and where that value was given.
pub(super) struct Given {
    pub key: &'static Key,
    pub value: Value,
    pub place: ValueSource,
}

/// A setting's value as it was given, before it is validated.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Value {
    /// Untyped text from an environment variable or a flag. Depending on the setting, it is parsed as a string, a number, or a
    /// comma-separated list.
    Words(String),
    /// A TOML string.
    Text(String),
    /// A TOML integer, in decimal digits.
    Number(String),
    /// A TOML boolean.
    Boolean(bool),
    /// A TOML array.
    List(Vec<Value>),
    /// Any other TOML value, with the name of its type.
    Other(&'static str),
}

impl Value {
    pub(super) fn text(&self) -> Option<String> {
        match self {
            Value::Words(text) | Value::Text(text) => Some(text.clone()),
            Value::Number(_) | Value::Boolean(_) | Value::List(_) | Value::Other(_) => None,
        }
    }

    pub(super) fn switch(&self) -> Option<bool> {
        match self {
            Value::Words(word) => word.parse().ok(),
            Value::Boolean(on) => Some(*on),
            Value::Text(_) | Value::Number(_) | Value::List(_) | Value::Other(_) => None,
        }
    }

    pub(super) fn number(&self) -> Option<u64> {
        match self {
            Value::Words(digits) | Value::Number(digits) => digits.parse().ok(),
            Value::Text(_) | Value::Boolean(_) | Value::List(_) | Value::Other(_) => None,
        }
    }

    /// The value as a list of strings, if it is one. `Value::Words` is split at commas, and gives an empty list if it is blank.
    pub(super) fn list(&self) -> Option<Vec<String>> {
        match self {
            Value::Words(words) if words.trim().is_empty() => Some(Vec::new()),
            Value::Words(words) => Some(words.split(',').map(|word| word.trim().to_owned()).collect()),
            Value::List(values) => values.iter().map(Value::text).collect(),
            Value::Text(_) | Value::Number(_) | Value::Boolean(_) | Value::Other(_) => None,
        }
    }
}

/// Formats the value for messages, in TOML-like syntax.
impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Words(text) | Value::Text(text) => write!(f, "{text:?}"),
            Value::Number(digits) => f.write_str(digits),
            Value::Boolean(on) => on.fmt(f),
            Value::List(values) => {
                let values: Vec<String> = values.iter().map(ToString::to_string).collect();
                write!(f, "[{}]", values.join(", "))
            }
            Value::Other(kind) => write!(f, "a TOML {kind}"),
        }
    }
}
