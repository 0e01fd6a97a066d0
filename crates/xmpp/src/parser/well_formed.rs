//! The well-formedness checks of XML 1.0 that quick-xml omits. Each function checks one complete token.

use super::characters::{blanks_len, is_char, name_len, qualified_name_len};
use super::fault::Fault;
use crate::stream_error::StreamCondition;

const NOT_ALLOWED: &str = "this character is not allowed in XML";

/// A lookup table: true for each byte that needs no further check in text or in an attribute value. Most input has only such
/// bytes.
const PLAIN: [bool; 256] = {
    let mut plain = [true; 256];
    let mut control = 0;
    while control < 0x20 {
        plain[control] = matches!(control as u8, b'\t' | b'\n' | b'\r');
        control += 1;
    }
    plain[b'&' as usize] = false;
    plain[b']' as usize] = false;
    plain[0xEF] = false;
    plain
};

/// Checks a start tag or an empty-element tag, from `<` to `>`. Returns the length of the element's name.
pub(super) fn start_tag(tag: &str) -> Result<usize, Fault> {
    let name = qualified_name_len(&tag[1..]).ok_or_else(|| Fault::malformed(1, "invalid name"))?;
    let end = tag.len() - if tag.ends_with("/>") { 2 } else { 1 };
    attributes(tag, 1 + name, end, |_, _| {})?;
    Ok(name)
}

/// Checks an end tag, from `</` to `>`. Returns the element's name.
pub(super) fn end_tag(tag: &str) -> Result<&str, Fault> {
    let inner = &tag[2..tag.len() - 1];
    let name = qualified_name_len(inner).ok_or_else(|| Fault::malformed(2, "invalid name"))?;
    match blanks_len(&inner.as_bytes()[name..]) + name {
        all if all == inner.len() => Ok(&inner[..name]),
        other => Err(Fault::malformed(2 + other, "an end tag may contain only a name")),
    }
}

/// Checks character data (XML 1.0 §2.4).
pub(super) fn text(text: &str) -> Result<(), Fault> {
    characters(text, true)
}

/// Checks a CDATA section, including its delimiters.
pub(super) fn cdata(section: &str) -> Result<(), Fault> {
    match section.char_indices().find(|(_, c)| !is_char(*c)) {
        Some((at, _)) => Err(Fault::malformed(at, NOT_ALLOWED)),
        None => Ok(()),
    }
}

/// Checks the XML declaration (XML 1.0 §2.8), from `<?xml` to `?>`.
pub(super) fn declaration(declaration: &str) -> Result<(), Fault> {
    let mut found = Vec::new();
    attributes(declaration, "<?xml".len(), declaration.len() - "?>".len(), |name, value| found.push((name, value)))?;
    let malformed = || Fault::malformed(0, "invalid XML declaration");
    let mut rest = found.into_iter().peekable();
    rest.next_if(|(name, value)| *name == "version" && is_version(value)).ok_or_else(malformed)?;
    if let Some((_, encoding)) = rest.next_if(|(name, _)| *name == "encoding")
        && !encoding.eq_ignore_ascii_case("utf-8")
    {
        return Err(Fault::new(StreamCondition::UnsupportedEncoding, 0, "only UTF-8 is supported"));
    }
    rest.next_if(|(name, value)| *name == "standalone" && matches!(*value, "yes" | "no"));
    rest.next().map_or(Ok(()), |_| Err(malformed()))
}

/// Whether `value` matches `VersionNum` in the XML grammar. Any 1.x is accepted, because an XML 1.0 parser treats it as 1.0.
fn is_version(value: &str) -> bool {
    value.strip_prefix("1.").is_some_and(|minor| !minor.is_empty() && minor.bytes().all(|b| b.is_ascii_digit()))
}

/// Checks a list of attributes, each preceded by white space. Calls `seen` with each name and raw value.
fn attributes<'a>(tag: &'a str, mut at: usize, end: usize, mut seen: impl FnMut(&'a str, &'a str)) -> Result<(), Fault> {
    let bytes = &tag.as_bytes()[..end];
    loop {
        let blanks = blanks_len(&bytes[at..]);
        at += blanks;
        if at == end {
            return Ok(());
        }
        if blanks == 0 {
            return Err(Fault::malformed(at, "expected white space or the end of the tag"));
        }
        let name_end = at + qualified_name_len(&tag[at..end]).ok_or_else(|| Fault::malformed(at, "invalid attribute name"))?;
        let value_start = opening_quote(bytes, name_end)? + 1;
        let quote = bytes[value_start - 1];
        let length = bytes[value_start..].iter().position(|byte| *byte == quote);
        let value_end = value_start + length.ok_or_else(|| Fault::malformed(value_start, "this value has no closing quote"))?;
        characters(&tag[value_start..value_end], false).map_err(|fault| fault.within(value_start))?;
        seen(&tag[at..name_end], &tag[value_start..value_end]);
        at = value_end + 1;
    }
}

/// Skips the `=` after an attribute's name, and returns the offset of the opening quote.
fn opening_quote(bytes: &[u8], mut at: usize) -> Result<usize, Fault> {
    at += blanks_len(&bytes[at..]);
    if bytes.get(at) != Some(&b'=') {
        return Err(Fault::malformed(at, "an attribute needs a value"));
    }
    at += 1;
    at += blanks_len(&bytes[at..]);
    match bytes.get(at) {
        Some(b'"' | b'\'') => Ok(at),
        _ => Err(Fault::malformed(at, "an attribute value must be quoted")),
    }
}

/// Checks the characters and references in text or in an attribute value. In text (`content` is true), also rejects `]]>`. The
/// scanner has already ruled out `<`.
fn characters(text: &str, content: bool) -> Result<(), Fault> {
    let bytes = text.as_bytes();
    let mut at = 0;
    loop {
        at += bytes[at..].iter().take_while(|byte| PLAIN[usize::from(**byte)]).count();
        at += match bytes.get(at) {
            None => return Ok(()),
            Some(b'&') => reference(&text[at..]).map_err(|fault| fault.within(at))?,
            Some(b']') if content && bytes[at..].starts_with(b"]]>") => {
                return Err(Fault::malformed(at, "]]> is not allowed in text"));
            }
            Some(b']') => 1,
            // Accept a character that begins with the byte 0xEF, unless it is U+FFFE or U+FFFF. XML forbids those two.
            Some(0xEF) if !matches!(bytes[at..], [_, 0xBF, 0xBE | 0xBF, ..]) => 1,
            Some(_) => return Err(Fault::malformed(at, NOT_ALLOWED)),
        }
    }
}

/// Checks the entity or character reference at the start of `text` (XML 1.0 §4.1). Returns its length in bytes.
fn reference(text: &str) -> Result<usize, Fault> {
    let inner = text[1..].split_once(';').map(|(inner, _)| inner).unwrap_or_default();
    if let Some(number) = inner.strip_prefix('#') {
        match code_point(number) {
            Some(c) if is_char(c) => {}
            Some(_) => return Err(Fault::malformed(0, NOT_ALLOWED)),
            None => return Err(Fault::malformed(0, "invalid character reference")),
        }
    } else if name_len(inner) != Some(inner.len()) {
        return Err(Fault::malformed(0, "an & must start an entity or character reference"));
    } else if !matches!(inner, "lt" | "gt" | "amp" | "apos" | "quot") {
        return Err(Fault::restricted(0, "only the entities lt, gt, amp, apos and quot are allowed"));
    }
    Ok(inner.len() + 2)
}

fn code_point(number: &str) -> Option<char> {
    let (digits, radix) = match number.strip_prefix('x') {
        Some(digits) => (digits, 16),
        None => (number, 10),
    };
    // Check the digits first, because `from_str_radix` would accept a leading `+`.
    let plain = digits.bytes().all(|byte| char::from(byte).is_digit(radix));
    u32::from_str_radix(digits, radix).ok().filter(|_| plain).and_then(char::from_u32)
}
