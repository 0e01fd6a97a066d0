//! Limits on the strings and lists that users send. Each is a constant beside the rule that reads the value.

use std::fmt;

use crate::element::escaped_len;
use crate::stanza_error::{Condition, StanzaError};

/// The maximum length of a string or a list.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limit {
    /// The value, as the error names it.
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

/// A value exceeds this limit. The text names the value and the limit, and does not repeat the value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TooLong(Limit);

impl Limit {
    /// For texts that people write, so that every script gets the same length.
    pub const fn chars(what: &'static str, max: usize) -> Limit {
        Limit { what, max, unit: Unit::Chars }
    }

    /// For ids, in UTF-8.
    pub const fn bytes(what: &'static str, max: usize) -> Limit {
        Limit { what, max, unit: Unit::Bytes }
    }

    /// For values that count as the server writes them. Escaping makes a character up to six times as long.
    pub const fn xml_bytes(what: &'static str, max: usize) -> Limit {
        Limit { what, max, unit: Unit::XmlBytes }
    }

    /// For lists. `items` is the plural of what they hold.
    pub const fn items(what: &'static str, max: usize, items: &'static str) -> Limit {
        Limit { what, max, unit: Unit::Items(items) }
    }

    /// The greatest length that passes.
    pub const fn max(self) -> usize {
        self.max
    }

    /// Checks a text that is not escaped.
    pub fn check(self, text: &str) -> Result<(), TooLong> {
        self.check_len(match self.unit {
            Unit::Chars => text.chars().count(),
            Unit::Bytes | Unit::Items(_) => text.len(),
            Unit::XmlBytes => escaped_len(text),
        })
    }

    /// Checks the length of a list, or of XML that is written already.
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

impl TooLong {
    /// The stanza error with this condition.
    pub fn to_error(self, condition: Condition) -> StanzaError {
        StanzaError::new(condition).text(self.to_string())
    }
}
