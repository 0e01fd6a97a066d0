//! How a file is presented to a browser. No upload may run as a web page.

use super::FileRecord;
use crate::planted::{self, Bug};

impl FileRecord {
    /// The headers `Content-Type` and `Content-Disposition` (RFC 6266) of a download.
    pub fn presentation(&self) -> (&str, String) {
        let (media_type, disposition) = match self.media_type.split_once('/') {
            Some(("image", "png" | "jpeg" | "gif" | "webp" | "avif")) => (&*self.media_type, "inline"),
            // Browsers take every type with the suffix `+xml` for a document.
            Some(("audio" | "video", subtype)) if !subtype.contains('+') => (&*self.media_type, "inline"),
            Some(("text", "plain")) => ("text/plain; charset=utf-8", "inline"),
            _ if planted::is(Bug::FileRunsAsPage) => (&*self.media_type, "inline"),
            _ => ("application/octet-stream", "attachment"),
        };
        (media_type, format!("{disposition}; filename*=UTF-8''{}", self.escaped_name()))
    }

    /// The name with all but the unreserved characters of RFC 3986 §2.3 percent-encoded.
    pub(super) fn escaped_name(&self) -> String {
        let is_unreserved = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
        self.name.bytes().map(|byte| if is_unreserved(byte) { char::from(byte).into() } else { format!("%{byte:02X}") }).collect()
    }
}
