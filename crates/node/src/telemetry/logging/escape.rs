//! Escapes the text format of the log. Messages and fields may quote user input, which must not be able to start a new line,
//! control a terminal, or forge an event name.

use std::fmt;

use tracing_subscriber::field::RecordFields;
use tracing_subscriber::fmt::FormatFields;
use tracing_subscriber::fmt::format::{DefaultFields, Writer};

/// Formats the message and the fields as `DefaultFields` does, then escapes them.
pub(super) struct EscapedFields;

impl<'writer> FormatFields<'writer> for EscapedFields {
    fn format_fields<R: RecordFields>(&self, mut writer: Writer<'writer>, fields: R) -> fmt::Result {
        let mut text = String::new();
        DefaultFields::new().format_fields(Writer::new(&mut text), fields)?;
        writer.write_str(&escaped(&text).replace("event=", "event\\u{3d}"))
    }
}

/// Escapes control characters, line breaks and bidi controls, as in `\n` or `\u{1b}`. The function is idempotent. It leaves
/// backslashes alone, because JIDs contain them (XEP-0106).
pub fn escaped(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for character in text.chars() {
        if is_control(character) {
            safe.extend(character.escape_default());
        } else {
            safe.push(character);
        }
    }
    safe
}

/// Whether the character is in Unicode category Cc, Zl or Zp, or has the property Bidi_Control. Zero-width joiners do not count,
/// because emoji and Persian need them.
pub fn is_control(character: char) -> bool {
    character.is_control()
        || matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}
