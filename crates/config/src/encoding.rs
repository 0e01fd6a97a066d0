//! Decodes text files as editors and shells save them. For example, Windows PowerShell writes redirected output as UTF-16.

/// Why a file cannot be decoded. The messages have no subject, because the caller names the file before them.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum EncodingError {
    /// The file is not UTF-8; the field is the number of the first invalid line. The decoder does not try 8-bit encodings,
    /// because it cannot tell them apart.
    #[error("is not UTF-8 in line {0}, but perhaps Windows-1252 or Latin-1; save it as UTF-8")]
    NotUtf8(usize),
    /// The number of the first line with a null byte.
    #[error("has null bytes in line {0}, perhaps from text in UTF-16 or UTF-32; save it as UTF-8")]
    Null(usize),
    #[error("begins as UTF-16, but is truncated or mixes encodings; save it as UTF-8")]
    BrokenUtf16,
}

/// Decodes UTF-8 or UTF-16, and drops a byte order mark (BOM). UTF-16 without a BOM is detected by assuming that the first
/// character is ASCII.
pub fn decode_text(bytes: &[u8]) -> Result<String, EncodingError> {
    let line_at = |at: usize, bytes: &[u8]| bytes.iter().take(at).filter(|byte| **byte == b'\n').count() + 1;
    let text = match bytes {
        [0xFF, 0xFE, ..] | [1..=0x7F, 0, ..] => utf16(bytes, u16::from_le_bytes)?,
        [0xFE, 0xFF, ..] | [0, 1..=0x7F, ..] => utf16(bytes, u16::from_be_bytes)?,
        [0, 0, ..] => return Err(EncodingError::Null(1)),
        _ => str::from_utf8(bytes).map_err(|cause| EncodingError::NotUtf8(line_at(cause.valid_up_to(), bytes)))?.to_owned(),
    };
    // Some libraries leave a C string's terminating null byte at the end of a PEM file.
    let text = text.trim_end_matches('\0');
    match text.find('\0') {
        Some(at) => Err(EncodingError::Null(line_at(at, text.as_bytes()))),
        None => Ok(text.trim_start_matches('\u{feff}').to_owned()),
    }
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, EncodingError> {
    let (pairs, []) = bytes.as_chunks::<2>() else { return Err(EncodingError::BrokenUtf16) };
    char::decode_utf16(pairs.iter().copied().map(unit)).collect::<Result<_, _>>().map_err(|_| EncodingError::BrokenUtf16)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unicode_is_decoded_and_other_encodings_are_named() {
        for text in ["# Zürich\r\n", "\u{feff}# Zürich\r\n"] {
            let wide = |bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
            for bytes in [text.as_bytes().to_vec(), wide(u16::to_le_bytes), wide(u16::to_be_bytes)] {
                assert_eq!(decode_text(&bytes).as_deref(), Ok("# Zürich\r\n"), "{bytes:?}");
            }
        }
        assert_eq!(decode_text(b"a\n\0").as_deref(), Ok("a\n"));
        assert_eq!(decode_text(b"a\n# Z\xFCrich"), Err(EncodingError::NotUtf8(2)));
        assert_eq!(decode_text(b"a\nb\0\n\0"), Err(EncodingError::Null(2)));
        assert_eq!(decode_text(b"\xFF\xFE\0\0a\0\0\0"), Err(EncodingError::Null(1)));
        assert_eq!(decode_text(b"\xFF\xFEa\0b"), Err(EncodingError::BrokenUtf16));
    }
}
