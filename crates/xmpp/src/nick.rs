//! Nicks (XEP-0045 §17.1). A nick must be visible, and must not look the same as another one.

use std::sync::Arc;

use crate::jid::{Jid, JidError, prepared_resource};

/// A normalised resource (RFC 7622 §3.4) with at least one visible character.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Nick(Arc<str>);

/// Why a string is not a valid nick.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NickError {
    /// The string is not a valid resource.
    Malformed(JidError),
    /// The string has no visible character, so users could not recognise or address the occupant.
    Invisible,
}

impl Nick {
    /// Normalises and validates a nick.
    pub fn parse(text: &str) -> Result<Nick, NickError> {
        Nick::from_prepared(prepared_resource(text).map_err(NickError::Malformed)?.as_str())
    }

    /// The JID's resource as a nick; `None` if the JID has no resource.
    pub fn of(jid: &Jid) -> Option<Result<Nick, NickError>> {
        jid.resource().map(Nick::from_prepared)
    }

    fn from_prepared(text: &str) -> Result<Nick, NickError> {
        if text.chars().all(|c| is_blank(c) || is_without_width(c)) {
            return Err(NickError::Invisible);
        }
        Ok(Nick(Arc::from(text)))
    }

    /// Restores a stored nick that [`Nick::parse`] has normalised. Does not validate it.
    pub fn from_stored(text: &str) -> Nick {
        Nick(Arc::from(text))
    }

    /// The nick as a normalised string.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The nick as it looks to users (RFC 8266 §2.3). Removes zero-width characters, trims blanks at both ends, and collapses
    /// other runs of blanks to one space.
    #[must_use]
    pub fn as_read(&self) -> Nick {
        if self.is_as_read() {
            return self.clone();
        }
        let drawn = self.0.chars().filter(|c| !is_without_width(*c)).collect::<String>();
        let words: Vec<&str> = drawn.split(is_blank).filter(|word| !word.is_empty()).collect();
        // Removing zero-width characters can put a letter next to a combining mark, so normalise the nick again.
        Nick::parse(&words.join(" ")).unwrap_or_else(|_| self.clone())
    }

    /// Whether the two nicks look the same to users.
    pub fn reads_like(&self, other: &Nick) -> bool {
        self == other || (!(self.is_as_read() && other.is_as_read()) && self.as_read() == other.as_read())
    }

    /// Whether [`Nick::as_read`] changes nothing.
    pub fn is_as_read(&self) -> bool {
        let mut after_blank = true;
        let in_place = self.0.chars().all(|c| {
            let stands = !is_without_width(c) && (!is_blank(c) || (c == ' ' && !after_blank));
            after_blank = is_blank(c);
            stands
        });
        in_place && !after_blank
    }
}

/// Whether `c` is white space, or a filler character that fonts render as white space.
fn is_blank(c: char) -> bool {
    c.is_whitespace() || matches!(c, '\u{115f}' | '\u{1160}' | '\u{2800}' | '\u{3164}' | '\u{ffa0}')
}

/// Whether `c` is never drawn: a format character, a joiner or an invisible vowel.
fn is_without_width(c: char) -> bool {
    matches!(c, '\u{ad}' | '\u{34f}' | '\u{17b4}' | '\u{17b5}' | '\u{180b}'..='\u{180f}')
        || matches!(c, '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{206f}')
        || matches!(c, '\u{fe00}'..='\u{fe0f}' | '\u{feff}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nicks_must_be_prepared_and_visible() {
        assert_eq!(Nick::parse("Romeo\u{ad}").unwrap().as_str(), "Romeo");
        for invisible in [" \u{a0} ", "\u{3164}", "\u{2800}", "\u{17b4} \u{2800}"] {
            assert_eq!(Nick::parse(invisible), Err(NickError::Invisible), "{invisible:?}");
        }
        for malformed in ["\u{1f600}", "\u{200b}", ""] {
            assert!(matches!(Nick::parse(malformed), Err(NickError::Malformed(_))), "{malformed:?}");
        }
    }

    #[test]
    fn nicks_that_people_cannot_tell_apart_read_alike() {
        let nick = |text: &str| Nick::parse(text).unwrap();
        for (text, read) in [
            ("Ada", "Ada"),
            ("Ada ", "Ada"),
            (" Ada", "Ada"),
            ("Ada\u{2800}", "Ada"),
            ("\u{3164}Ada", "Ada"),
            ("A\u{17b4}da", "Ada"),
            ("Ada  Lovelace", "Ada Lovelace"),
            ("Ada\u{2800}Lovelace", "Ada Lovelace"),
            ("e\u{17b4}\u{301}", "é"),
            ("ada", "ada"),
        ] {
            assert_eq!(nick(text).as_read(), nick(read), "{text:?}");
            assert!(nick(text).reads_like(&nick(read)) && nick(read).reads_like(&nick(text)), "{text:?}");
            assert_eq!(nick(text).as_read().as_read(), nick(read), "{text:?}");
        }
        for (one, other) in [("Ada", "ada"), ("Ada", "Adah"), ("Ada Lovelace", "AdaLovelace")] {
            assert!(!nick(one).reads_like(&nick(other)), "{one} {other}");
        }
    }

    #[test]
    fn a_refusal_names_the_character_in_plain_words() {
        let text = |nick: &str| match Nick::parse(nick) {
            Err(NickError::Malformed(error)) => error.to_string(),
            other => format!("{other:?}"),
        };
        assert_eq!(
            text("Ada \u{1f600}"),
            "\"Ada \u{1f600}\" is not a JID: '\u{1f600}' (U+1F600) is not allowed in a nickname or resource, nor are other \
             emoji or characters newer than Unicode 3.2"
        );
        assert!(text("a\u{5d0}").contains("right-to-left"), "{}", text("a\u{5d0}"));
    }
}
