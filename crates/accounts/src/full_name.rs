//! The name of the person who has an account.

use std::fmt;
use std::sync::Arc;

/// The maximum length, in characters. It leaves half of a nick for the login name that tells namesakes apart.
const CHARS_MAX: usize = 64;

/// A name such as "Juliet Capulet". It may contain markup, and is text wherever it appears. Since feature level 20.
// A thin pointer, because every roster item has a field of this type.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct FullName(Arc<String>);

impl FullName {
    /// Trims and validates a name. The error says what is wrong.
    pub fn parse(text: &str) -> Result<FullName, String> {
        let name = text.trim();
        let length = name.chars().count();
        if !(1..=CHARS_MAX).contains(&length) {
            return Err(format!("a full name must have 1 to {CHARS_MAX} characters, not {length}"));
        }
        if let Some(character) = name.chars().find(|character| is_forbidden_in_names(*character)) {
            return Err(format!("a full name must not contain the character U+{:04X}", u32::from(character)));
        }
        if !name.chars().any(char::is_alphanumeric) {
            return Err("a full name must contain a letter or a digit".to_owned());
        }

        Ok(FullName::from_stored(name.to_owned()))
    }

    /// Restores a name that [`FullName::parse`] has accepted.
    pub fn from_stored(name: String) -> FullName {
        FullName(Arc::new(name))
    }

    /// The name as a string.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for FullName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// Whether XML lacks the character, or it breaks or reorders the line that shows it.
pub fn is_forbidden_in_names(character: char) -> bool {
    character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{fffe}' | '\u{ffff}')
}
