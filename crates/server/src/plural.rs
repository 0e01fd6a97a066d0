//! Counts with their nouns, for the output of commands.

use std::fmt::Display;

/// A count with its noun, such as `1 room` or `2 rooms`.
pub(crate) fn counted<Count: Display + PartialEq + From<u8>>(count: Count, noun: &str) -> String {
    let ending = if count == Count::from(1) { "" } else { "s" };
    format!("{count} {noun}{ending}")
}
