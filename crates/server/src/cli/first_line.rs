//! Reads a password or a token from the first line of a file. Accepts UTF-8 and UTF-16, and Unix and Windows line endings.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;

use conclave_config::decode_text;

/// The maximum size of an input's first line. The longest expected line is a join token: about 2 KiB, or 4 KiB in UTF-16.
const BYTES_MAX: usize = 64 * 1024;

/// The first line, without BOM and line ending. The path `-` is standard input.
pub(crate) fn read(path: &Path) -> io::Result<String> {
    if path == Path::new("-") { decode(io::stdin().lock().bytes()) } else { decode(BufReader::new(File::open(path)?).bytes()) }
}

/// Decodes the first line, and reads no further, because a terminal or a pipe may stay open. Refuses UTF-16 without a BOM.
fn decode(bytes: impl Iterator<Item = io::Result<u8>>) -> io::Result<String> {
    let mut line = Vec::new();
    for byte in bytes {
        line.push(byte?);
        let is_complete = match line[..] {
            [0xff, 0xfe, .., b'\n', 0] | [0xfe, 0xff, .., 0, b'\n'] => line.len().is_multiple_of(2),
            [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => false,
            _ => line.ends_with(b"\n"),
        };
        if is_complete {
            break;
        }
        if line.len() > BYTES_MAX {
            return Err(invalid(format!("its first line is longer than {BYTES_MAX} bytes")));
        }
    }
    let text = decode_text(&line).map_err(|cause| invalid(format!("it {cause}")))?;
    Ok(text.trim_end_matches(['\n', '\r']).to_owned())
}

fn invalid(text: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decoded(bytes: &[u8]) -> String {
        decode(bytes.bytes()).unwrap_or_else(|error| format!("refused: {error}"))
    }

    fn in_utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn a_line_is_the_same_in_utf8_and_utf16() {
        // In UTF-16, these letters contain the bytes of a line feed.
        let line = " é\u{10a}\u{a15}\u{100}\u{a15}🌱 ";
        for text in [line.to_owned(), format!("{line}\n"), format!("{line}\r\nmore\r\n")] {
            let marked = format!("\u{feff}{text}");
            assert_eq!(decoded(text.as_bytes()), line);
            assert_eq!(decoded(marked.as_bytes()), line);
            assert_eq!(decoded(&in_utf16(&marked, u16::to_le_bytes)), line);
            assert_eq!(decoded(&in_utf16(&marked, u16::to_be_bytes)), line);
        }
        assert_eq!(decoded(b""), "");
        assert_eq!(decoded(b"first\n\xe9"), "first");
    }

    #[test]
    fn another_encoding_is_named() {
        for (bytes, named) in [
            (b"caf\xe9\r\n".to_vec(), "Windows-1252"),
            (in_utf16("cafe\r\n", u16::to_le_bytes), "UTF-16"),
            (b"\xff\xfe\0\0c\0\0\0".to_vec(), "UTF-32"),
            (b"\xff\xfec".to_vec(), "truncated"),
            (vec![b'x'; BYTES_MAX + 1], "longer than"),
        ] {
            let said = decoded(&bytes);
            assert!(said.starts_with("refused: ") && said.contains(named), "{said}");
        }
    }
}
