//! Matches the text of archived messages. A search reads up to 100,000 of them, so it builds no elements.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;

use super::folding::searchable;
use crate::content::{Payload, body_without_quote, is_ciphertext};
use crate::start_tags::{RawElement, elements};
use crate::{Fragment, Limit, TooLong, ns};

/// Each word is looked for in each message.
const WORDS: Limit = Limit::items("a search", 10, "words");

/// This is ample for ten words.
const TEXT: Limit = Limit::chars("a search", 500);

/// Phones replace the first of these with the others.
const QUOTES: [char; 6] = ['"', '“', '”', '„', '«', '»'];

/// The words and phrases of a client's search (XEP-0431). Without any, all messages match.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Words(Vec<String>);

impl Words {
    /// Splits at white space, but not between two quotation marks. No other character is special.
    pub fn parse(text: &str) -> Result<Words, TooLong> {
        TEXT.check(text.trim())?;

        let mut words = Vec::new();
        let mut rest = text;
        while let Some((before, after)) = rest.split_once(QUOTES)
            && let Some((phrase, after)) = after.split_once(QUOTES)
        {
            words.extend(before.split_whitespace().chain([phrase]));
            rest = after;
        }
        words.extend(rest.split_whitespace());
        words.retain(|word| !word.trim().is_empty());

        WORDS.check_len(words.len())?;
        Ok(Words(words.into_iter().map(|word| single_spaced(searchable(word.trim()))).collect()))
    }

    /// Whether there is no word.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The parts of the words between spaces and punctuation, which XML may escape.
    pub(super) fn pieces(&self) -> impl Iterator<Item = &str> {
        let is_separator = |letter: char| letter.is_ascii() && !letter.is_ascii_alphanumeric();
        self.0.iter().flat_map(move |word| word.split(is_separator)).filter(|piece| !piece.is_empty())
    }

    /// Whether each word is part of a body or a subject. `content` has the payloads of a stored message.
    pub fn are_in(&self, content: &str) -> bool {
        if self.is_empty() {
            return true;
        }

        let has_phrase = self.0.iter().any(|word| word.contains(' '));
        let compared = |text: Cow<str>| if has_phrase { single_spaced(searchable(&text)) } else { searchable(&text) };

        let texts: Vec<String> = elements(content)
            .filter(is_text)
            .map(|payload| written(&payload, content))
            .flat_map(readings)
            .map(compared)
            .collect();
        let has_all = self.0.iter().all(|word| texts.iter().any(|text| text.contains(word)));
        has_all && !elements(content).any(|payload| makes_body_a_fallback(&payload))
    }
}

/// Whether a body, a subject or a JSON container has the `phrase`, which is already [`searchable`].
pub fn contains_phrase(content: &Fragment, phrase: &str) -> bool {
    let has_it = |text: &str| searchable(text).contains(phrase);

    elements(content.as_str()).any(|payload| match (payload.name(), payload.namespace()) {
        ("json", ns::JSON) => {
            let json = payload.text();
            has_it(&json) || (json.contains('\\') && has_it(&unescaped(&json)))
        }
        _ => is_text(&payload) && readings(payload.text()).any(|text| has_it(&text)),
    })
}

/// What the author has written in a body or a subject of `content`.
fn written<'a>(payload: &RawElement<'a>, content: &'a str) -> Cow<'a, str> {
    if payload.name() == "body" { body_without_quote(payload, content) } else { payload.text() }
}

/// The text, and the same with its links decoded. Clients show a shared file by the name in its link.
fn readings(text: Cow<'_, str>) -> impl Iterator<Item = Cow<'_, str>> {
    let has_encoded_link = text.contains('%') && text.contains("://");
    let decoded = has_encoded_link.then(|| percent_decode_str(&text).decode_utf8_lossy().into_owned().into());
    [text].into_iter().chain(decoded)
}

/// A phrase may span the end of a line.
fn single_spaced(text: String) -> String {
    if text.contains(char::is_whitespace) { Vec::from_iter(text.split_whitespace()).join(" ") } else { text }
}

fn is_text(payload: &RawElement) -> bool {
    matches!(payload.name(), "body" | "subject") && payload.namespace() == ns::CLIENT
}

/// A client that knows such a payload does not show the body, so nobody has written its words.
fn makes_body_a_fallback(payload: &RawElement) -> bool {
    match (payload.name(), payload.namespace()) {
        ("reactions", ns::REACTIONS) | ("retract", ns::RETRACT) => true,
        ("apply-to", ns::FASTEN) => payload.xml.contains(ns::RETRACT_OLD),
        _ => is_ciphertext(payload),
    }
}

/// Replaces the escapes in JSON with their characters (RFC 8259 §7). An invalid escape stays.
fn unescaped(json: &str) -> String {
    // Two escapes can form one character, as a surrogate pair.
    let mut units: Vec<u16> = Vec::with_capacity(json.len());
    let mut rest = json;

    while let Some((plain, escape)) = rest.split_once('\\') {
        let (unit, after) = split_escape(escape).unwrap_or((b'\\'.into(), escape));
        units.extend(plain.encode_utf16());
        units.push(unit);
        rest = after;
    }
    String::from_utf16_lossy(&units) + rest
}

/// Splits the text after a backslash into the escaped UTF-16 code unit and the rest.
fn split_escape(text: &str) -> Option<(u16, &str)> {
    let (letter, rest) = text.split_at_checked(1)?;
    let byte = match letter.as_bytes() {
        b"u" => {
            let (digits, rest) = rest.split_at_checked(4)?;
            return Some((u16::from_str_radix(digits, 16).ok()?, rest));
        }
        b"b" => 0x08,
        b"f" => 0x0c,
        b"n" => b'\n',
        b"r" => b'\r',
        b"t" => b'\t',
        &[itself @ (b'"' | b'\\' | b'/')] => itself,
        _ => return None,
    };
    Some((byte.into(), rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finds(words: &str, content: &str) -> bool {
        Words::parse(words).unwrap().are_in(content)
    }

    #[test]
    fn words_match_in_any_order_case_and_composition() {
        for (words, body) in [
            ("TEA  green", "Green teapot"),
            ("r&d <b>", "R&amp;D &lt;b&gt;"),
            ("CAFÉ", "cafe\u{301}"),
            ("cafe\u{301}", "CAFÉ"),
            ("ΠΡΟΣ", "προσοχή"),
            ("会議\u{3000}明日", "明日の会議です"),
            ("5\" 5%*", "5%* for 5\""),
            ("grüße istanbul", "GRÜSSE aus İstanbul"),
            ("is \"green  TEA\" \"\"", "The green\ntea is ready"),
            ("„green tea“", "green tea"),
            ("encrypted", "not encrypted"),
            ("\"übersicht mai\"", "https://h/1/%C3%9Cbersicht%20Mai.pdf"),
            ("%20mai", "https://h/1/%C3%9Cbersicht%20Mai.pdf"),
        ] {
            assert!(finds(words, &format!("<body>{body}</body>")), "{words}");
        }
        assert!(finds("tea tee plan", "<subject>plan</subject><body>tea</body><body xml:lang='de'>Tee</body>"));
    }

    #[test]
    fn markup_other_payloads_and_patterns_match_nothing() {
        let content = "<body xml:lang='nl'>tea &amp; <i>inner</i>cake</body><subject>plan</subject><thread>yarn</thread>\
                       <body xmlns='urn:other'>alien</body><x xmlns='urn:x'><body xmlns='jabber:client'>nested</body></x>";
        assert!(finds("tea & cake", content));

        for words in ["body", "nl", "amp", "inner", "yarn", "alien", "nested", "cakeplan", "tea milk", "t*", "t%", "\"tea cake\""]
        {
            assert!(!finds(words, content), "{words}");
        }
    }

    #[test]
    fn the_quote_of_a_reply_matches_nothing() {
        let range = "<fallback xmlns='urn:xmpp:fallback:0' for='urn:xmpp:reply:0'><body start='0' end='9'/></fallback>";
        let content = format!("<body>&gt; 🗡 spam\nstop</body>{range}");
        assert_eq!(["stop", "spam"].map(|word| finds(word, &content)), [true, false]);
    }

    #[test]
    fn a_fallback_body_matches_only_the_phrase_of_the_service() {
        for payload in [
            "<encrypted xmlns='urn:xmpp:omemo:2'><payload>AA</payload></encrypted>",
            "<encryption xmlns='urn:xmpp:eme:0' namespace='urn:xmpp:otr:0'/>",
            "<reactions xmlns='urn:xmpp:reactions:0' id='1'/>",
            "<retract xmlns='urn:xmpp:message-retract:1' id='1'/>",
            "<apply-to xmlns='urn:xmpp:fasten:0' id='1'><retract xmlns='urn:xmpp:message-retract:0'/></apply-to>",
        ] {
            let content = format!("<body>unsupported</body>{payload}");
            assert!(!finds("unsupported", &content), "{payload}");
            assert!(contains_phrase(&Fragment::from_stored(&content), "unsupported"), "{payload}");
        }
    }
}
