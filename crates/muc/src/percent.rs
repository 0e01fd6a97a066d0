//! Percent-encoding for URIs (RFC 3986 §2.1).

/// Percent-encodes every byte except ASCII letters, digits, `-._~` and the bytes in `allowed`.
pub(crate) fn encoded(text: &str, allowed: &[u8]) -> String {
    let encoded = |byte: u8| match byte {
        b'-' | b'.' | b'_' | b'~' => char::from(byte).to_string(),
        _ if byte.is_ascii_alphanumeric() || allowed.contains(&byte) => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    text.bytes().map(encoded).collect()
}
