//! Pictures in vCards (XEP-0054 `PHOTO`), and the hashes that identify them (XEP-0153 §3.1).

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use sha1::{Digest, Sha1};

use crate::element::Element;
use crate::ns;

/// A picture embedded in a vCard.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Photo {
    format: Format,
    bytes: Vec<u8>,
}

/// The formats that every client can show. SVG is excluded, because it can contain scripts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Format {
    Png,
    Jpeg,
    Gif,
    WebP,
}

impl Format {
    /// Detects the format from its magic bytes.
    fn of(bytes: &[u8]) -> Option<Format> {
        match bytes {
            [0x89, b'P', b'N', b'G', b'\r', b'\n', 0x1a, b'\n', ..] => Some(Format::Png),
            [0xff, 0xd8, 0xff, ..] => Some(Format::Jpeg),
            [b'G', b'I', b'F', b'8', b'7' | b'9', b'a', ..] => Some(Format::Gif),
            [b'R', b'I', b'F', b'F', _, _, _, _, b'W', b'E', b'B', b'P', ..] => Some(Format::WebP),
            _ => None,
        }
    }

    fn media_type(self) -> &'static str {
        match self {
            Format::Png => "image/png",
            Format::Jpeg => "image/jpeg",
            Format::Gif => "image/gif",
            Format::WebP => "image/webp",
        }
    }
}

impl Photo {
    /// Parses a `PHOTO`. Returns `None` for an empty one, which clients send to remove the picture. The format is detected from
    /// the data, because TYPE is only a hint (XEP-0153 §5).
    pub fn read(photo: &Element) -> Result<Option<Photo>, PhotoError> {
        let bytes = data_of(photo)?;
        if bytes.is_empty() {
            return Ok(None);
        }
        let format = Format::of(&bytes).ok_or(PhotoError::UnknownFormat)?;
        Ok(Some(Photo { format, bytes }))
    }

    /// The size of the decoded picture, in bytes.
    pub fn size(&self) -> usize {
        self.bytes.len()
    }

    /// The SHA-1 of the picture, in hexadecimal digits.
    pub fn hash(&self) -> String {
        hash(&self.bytes)
    }

    /// The hash of the data in a `PHOTO`, whatever its format; `None` without valid data.
    pub fn hash_of(photo: &Element) -> Option<String> {
        data_of(photo).ok().filter(|bytes| !bytes.is_empty()).map(|bytes| hash(&bytes))
    }

    /// The media type that was detected from the data.
    pub fn media_type(&self) -> &'static str {
        self.format.media_type()
    }

    /// The picture in base64, without white space.
    pub fn to_base64(&self) -> String {
        STANDARD.encode(&self.bytes)
    }

    /// Builds the vCard's `PHOTO` element. `TYPE` is the format detected from the data, and the base64 has no white space.
    pub fn to_element(&self) -> Element {
        let part = |name, text: &str| Element::new(name, ns::VCARD).with_text(text);
        Element::new("PHOTO", ns::VCARD)
            .with_child(part("TYPE", self.format.media_type()))
            .with_child(part("BINVAL", &self.to_base64()))
    }
}

fn data_of(photo: &Element) -> Result<Vec<u8>, PhotoError> {
    let text = |name| photo.child(name, ns::VCARD).map(Element::text).unwrap_or_default();
    if !text("EXTVAL").trim().is_empty() {
        return Err(PhotoError::Elsewhere);
    }

    let digits: String = text("BINVAL").split_ascii_whitespace().collect();
    STANDARD.decode(digits).map_err(|_| PhotoError::NotBase64)
}

fn hash(bytes: &[u8]) -> String {
    hex::encode(Sha1::digest(bytes))
}

/// Why a `PHOTO` is rejected.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PhotoError {
    /// The `PHOTO` links to the picture (`EXTVAL`) instead of embedding it.
    #[error("PHOTO with a URL (EXTVAL) is not supported; send the picture itself (BINVAL)")]
    Elsewhere,
    /// The picture's `BINVAL` element is not valid base64.
    #[error("the BINVAL of PHOTO is not base64")]
    NotBase64,
    /// The data is not PNG, JPEG, GIF or WebP.
    #[error("the picture in PHOTO must be PNG, JPEG, GIF or WebP")]
    UnknownFormat,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn photo(media_type: &str, data: &str) -> Element {
        let part = |name, text: &str| Element::new(name, ns::VCARD).with_text(text);
        Element::new("PHOTO", ns::VCARD).with_child(part("TYPE", media_type)).with_child(part("BINVAL", data))
    }

    fn read(media_type: &str, bytes: &[u8]) -> Result<Option<Photo>, PhotoError> {
        Photo::read(&photo(media_type, &STANDARD.encode(bytes)))
    }

    const BEGINNINGS: [(&str, &[u8]); 4] = [
        ("image/png", b"\x89PNG\r\n\x1a\n"),
        ("image/jpeg", b"\xff\xd8\xff\xe0"),
        ("image/gif", b"GIF89a"),
        ("image/webp", b"RIFF\x04\0\0\0WEBP"),
    ];

    #[test]
    fn a_picture_is_known_by_its_first_bytes_whatever_its_type() {
        for (number, (media_type, bytes)) in BEGINNINGS.iter().enumerate() {
            let shown = read(media_type, bytes).unwrap().unwrap();
            assert_eq!(shown.to_element(), photo(media_type, &STANDARD.encode(bytes)));
            let (other, _) = BEGINNINGS[(number + 1) % BEGINNINGS.len()];
            for written in ["", &media_type.to_uppercase(), other, "png", "image/x-png", "text/html"] {
                assert_eq!(read(written, bytes), Ok(Some(shown.clone())), "{media_type} as {written:?}");
            }
            assert_eq!(read(media_type, &bytes[..3.min(bytes.len() - 1)]).is_ok(), *media_type == "image/jpeg");
        }
        assert_eq!(read("image/jpg", b"\xff\xd8\xff").unwrap().unwrap().format, Format::Jpeg);
        assert_eq!(read("image/svg+xml", b"<svg/>"), Err(PhotoError::UnknownFormat));
        assert_eq!(read("image/png", b"<svg/>"), Err(PhotoError::UnknownFormat));
    }

    /// The hash is that of `openssl sha1`.
    #[test]
    fn white_space_in_the_data_means_nothing() {
        let lines = photo("image/gif", "\n\tR0lG\n\tODlh\n");
        let picture = Photo::read(&lines).unwrap().unwrap();
        assert_eq!(picture.size(), 6);
        assert_eq!(picture.hash(), HASH_OF_GIF89A);
    }

    const HASH_OF_GIF89A: &str = "25c9b37ae36a0a08318d4dca7ca57ea98d776821";

    #[test]
    fn what_is_no_picture_is_named() {
        assert_eq!(Photo::read(&Element::new("PHOTO", ns::VCARD)), Ok(None));
        assert_eq!(Photo::read(&photo("image/png", " ")), Ok(None));
        assert_eq!(Photo::read(&photo("image/png", "R0lG*")), Err(PhotoError::NotBase64));
        assert_eq!(Photo::read(&photo("image/png", "R0lGO")), Err(PhotoError::NotBase64));
        let address = Element::new("EXTVAL", ns::VCARD).with_text("https://example.org/a.png");
        assert_eq!(Photo::read(&Element::new("PHOTO", ns::VCARD).with_child(address)), Err(PhotoError::Elsewhere));
    }
}
