//! Limits on the strings and lists that users send. Each limit is a constant, defined next to the code that enforces it.

use std::fmt;

use crate::element::escaped_len;
use crate::stanza_error::{Condition, StanzaError};

/// The maximum length of a string or a list.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limit {
    /// The name of the limited value, for the error message.
    what: &'static str,
    max: usize,
    unit: Unit,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Unit {
    Chars,
    Bytes,
    XmlBytes,
    Items(&'static str),
}

/// The error for a value that exceeds a limit. The message says what is too long and gives the limit, but quotes no content.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TooLong(Limit);

impl Limit {
    /// A limit in characters, for human text. A limit in bytes would allow less text in some writing systems than in others.
    pub const fn chars(what: &'static str, max: usize) -> Limit {
        Limit { what, max, unit: Unit::Chars }
    }

    /// A limit in UTF-8 bytes, for ids.
    pub const fn bytes(what: &'static str, max: usize) -> Limit {
        Limit { what, max, unit: Unit::Bytes }
    }

    /// A limit in bytes after XML escaping. An escaped character takes up to six bytes.
    pub const fn xml_bytes(what: &'static str, max: usize) -> Limit {
        Limit { what, max, unit: Unit::XmlBytes }
    }

    /// A limit on a list's length. `items` is the plural noun for the error message.
    pub const fn items(what: &'static str, max: usize, items: &'static str) -> Limit {
        Limit { what, max, unit: Unit::Items(items) }
    }

    /// The maximum allowed length.
    pub const fn max(self) -> usize {
        self.max
    }

    /// Whether this limit is the reason of `error`.
    pub fn has_caused(self, error: &StanzaError) -> bool {
        error.text.as_deref() == Some(&TooLong(self).to_string())
    }

    /// Checks an unescaped string.
    pub fn check(self, text: &str) -> Result<(), TooLong> {
        self.check_len(match self.unit {
            Unit::Chars => text.chars().count(),
            Unit::Bytes | Unit::Items(_) => text.len(),
            Unit::XmlBytes => escaped_len(text),
        })
    }

    /// Checks the length of a list, or of serialized XML.
    pub fn check_len(self, len: usize) -> Result<(), TooLong> {
        if len > self.max { Err(TooLong(self)) } else { Ok(()) }
    }
}

impl fmt::Display for TooLong {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Limit { what, max, unit } = self.0;
        let unit = match unit {
            Unit::Chars => "characters",
            Unit::Bytes => "bytes",
            Unit::XmlBytes => "bytes as XML",
            Unit::Items(items) => items,
        };
        write!(f, "{what} may have at most {max} {unit}")
    }
}

impl std::error::Error for TooLong {}

impl From<TooLong> for StanzaError {
    fn from(long: TooLong) -> StanzaError {
        long.to_error(Condition::NotAcceptable)
    }
}

impl TooLong {
    /// Converts the error to a stanza error with this condition.
    pub fn to_error(self, condition: Condition) -> StanzaError {
        StanzaError::new(condition).text(self.to_string())
    }
}
