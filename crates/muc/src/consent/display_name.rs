//! Makes a nick of any text. Backends assign their users' display names, and resourceprep (RFC 6122) refuses many of those.

use conclave_xmpp::{Nick, keyed_hash};
use unicode_normalization::UnicodeNormalization;

use crate::features::nickname;

/// How many characters of an invalid name stay. The suffix must also fit into a nick.
const KEPT_CHARS_MAX: usize = 100;

/// Stands for all left-to-right letters.
const LATIN: char = 'a';

/// A right-to-left letter that looks like an underscore. Right-to-left text must begin and end with such a letter (RFC 3454 §6).
const TATWEEL: char = '\u{640}';

/// `name` if that is a valid nick. Otherwise its valid characters and a suffix.
pub(super) fn to_nick(name: &str) -> Nick {
    if let Some(nick) = nickname::assignable(name) {
        return nick;
    }

    let suffix = suffix(name);
    let text = format!("{} {suffix}", valid_characters(name).trim());

    nickname::assignable(&text)
        .or_else(|| nickname::assignable(&format!("{text}{TATWEEL}")))
        .or_else(|| nickname::assignable(&format!("{TATWEEL}{text}{TATWEEL}")))
        .unwrap_or_else(|| Nick::from_stored(&suffix))
}

/// Keeps different names apart. Without it, a user could take another's nick by adding an emoji to that name.
fn suffix(name: &str) -> String {
    let [a, b, c, d, ..] = keyed_hash(&[0; 32], name);
    format!("#{:06}", u32::from_be_bytes([a, b, c, d]) % 1_000_000)
}

/// A nick cannot mix directions, so its first letter decides which letters stay.
fn valid_characters(name: &str) -> String {
    let characters = || name.nfkc().map(|c| if c.is_whitespace() { ' ' } else { c });
    let first_letter = characters().find(|c| fits_between(LATIN, *c) != fits_between(TATWEEL, *c)).unwrap_or(LATIN);

    characters().filter(|c| fits_between(first_letter, *c)).take(KEPT_CHARS_MAX).collect()
}

fn fits_between(letter: char, c: char) -> bool {
    Nick::parse(&format!("{letter}{c}{letter}")).is_ok()
}
