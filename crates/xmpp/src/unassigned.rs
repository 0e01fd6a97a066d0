//! Stringprep for *queries*, which may have code points that Unicode 3.2 has not assigned (RFC 3454 §7). Most emoji are such.

use stringprep::tables::{bidi_r_or_al, unassigned_code_point};

// Every profile leaves these two alone, and maps nothing to them.
const NEUTRAL_PLACEHOLDER: char = '\u{2603}';
const RIGHT_TO_LEFT_PLACEHOLDER: char = '\u{780}';

pub(crate) fn occurs_in(text: &str) -> bool {
    !text.is_ascii() && text.chars().any(unassigned_code_point)
}

/// Applies a `profile` for stored strings, but lets unassigned code points pass unchanged.
pub(crate) fn prepare_query<E>(text: &str, profile: impl Fn(&str) -> Result<String, E>) -> Result<String, E> {
    let stored = profile(text);
    if stored.is_ok() || !occurs_in(text) {
        return stored;
    }

    // The library has no such mode, so it gets placeholders.
    let masked: String = text.chars().map(mask).collect();
    let prepared = profile(&masked)?;

    let mut originals = text.chars().filter(|c| is_placeholder(mask(*c)));
    let unmask = |c| if is_placeholder(c) { originals.next().unwrap_or(c) } else { c };
    Ok(prepared.chars().map(unmask).collect())
}

fn mask(c: char) -> char {
    match unassigned_code_point(c) {
        false => c,
        true if bidi_r_or_al(c) => RIGHT_TO_LEFT_PLACEHOLDER,
        true => NEUTRAL_PLACEHOLDER,
    }
}

fn is_placeholder(c: char) -> bool {
    matches!(c, NEUTRAL_PLACEHOLDER | RIGHT_TO_LEFT_PLACEHOLDER)
}
