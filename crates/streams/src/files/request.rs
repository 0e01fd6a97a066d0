//! What an HTTP request for a file asks for.

use std::ops::Range;

use hyper::header::{self, HeaderName};
use hyper::http::request::Parts;
use hyper::{HeaderMap, Method, Version};

use super::Failure;
use crate::http::{has_value, values};

pub(crate) struct FileRequest {
    pub(super) method: Method,
    pub(super) area: Area,
    /// What follows `/files/` or `/chat`.
    pub(super) path: String,
    fields: HeaderMap,
    version: Version,
}

#[derive(PartialEq, Eq)]
pub(super) enum Area {
    Uploads,
    WebChat,
}

#[derive(PartialEq, Eq, Debug)]
pub(super) enum Wanted {
    Whole,
    Part(Range<u64>),
    /// A range that has no byte of the file.
    Beyond,
    /// The client has the file in its cache.
    Nothing,
}

impl FileRequest {
    /// `None` if the request is not for a file.
    pub fn of(head: &Parts) -> Option<FileRequest> {
        let (area, path) = locate(head.uri.path())?;
        Some(FileRequest { method: head.method.clone(), area, path, fields: head.headers.clone(), version: head.version })
    }

    pub(super) fn field(&self, name: HeaderName) -> Option<&str> {
        self.fields.get(name).map(|value| value.to_str().unwrap_or_default())
    }

    /// The fields point into hyper's read buffer. While they exist, a body needs a second one.
    pub(super) fn drop_fields(&mut self) {
        self.fields = HeaderMap::new();
    }

    /// `None` for a body in chunks. hyper has checked the framing (RFC 9112 §6.3), but allows further codings, such as gzip.
    pub(super) fn body_length(&self) -> Result<Option<u64>, Failure> {
        let codings = values(&self.fields, header::TRANSFER_ENCODING).count();
        match (self.field(header::CONTENT_LENGTH).and_then(number), codings) {
            (Some(length), 0) => Ok(Some(length)),
            (None, 1) => Ok(None),
            (None, 0) if self.method != Method::PUT => Ok(Some(0)),
            _ => Err(Failure::without_length()),
        }
    }

    /// Whether another request may follow on the connection (RFC 9112 §9.3). The node reads only the body of an upload.
    pub(super) fn allows_another(&self) -> bool {
        let is_read_whole = self.method == Method::PUT || matches!(self.body_length(), Ok(Some(0)));
        self.version == Version::HTTP_11 && is_read_whole && !has_value(&self.fields, header::CONNECTION, "close")
    }

    /// Whether the client takes gzip, and does not prefer the file as it is (RFC 9110 §12.5.3).
    pub(super) fn accepts_gzip(&self) -> bool {
        let weight = |coding| values(&self.fields, header::ACCEPT_ENCODING).find_map(|item| weight_of(coding, item));
        let gzip = weight("gzip").or_else(|| weight("*")).unwrap_or(0.0);
        gzip > 0.0 && weight("identity").is_none_or(|identity| gzip >= identity)
    }

    /// What to send of a file with this size and entity tag (RFC 9110 §13.2.2).
    pub(super) fn wanted(&self, size: u64, tag: &str) -> Wanted {
        if values(&self.fields, header::IF_NONE_MATCH).any(|known| known == "*" || known.contains(tag)) {
            return Wanted::Nothing;
        }
        let applies = self.method == Method::GET && self.field(header::IF_RANGE).is_none_or(|known| known == tag);
        match self.field(header::RANGE).filter(|_| applies).and_then(|text| range(text, size)) {
            None => Wanted::Whole,
            Some(range) if range.is_empty() => Wanted::Beyond,
            Some(range) => Wanted::Part(range),
        }
    }
}

fn locate(target: &str) -> Option<(Area, String)> {
    if let Some(path) = target.strip_prefix("/files/") {
        return Some((Area::Uploads, path.to_owned()));
    }

    let path = target.strip_prefix("/chat")?;
    (path.is_empty() || path.starts_with('/')).then(|| (Area::WebChat, path.to_owned()))
}

/// The weight of an item such as `gzip;q=0.5`, if it names `coding`. An invalid weight counts as 0.
fn weight_of(coding: &str, item: &str) -> Option<f32> {
    let (name, parameter) = item.split_once(';').unwrap_or((item, "q=1"));
    if !name.trim_ascii().eq_ignore_ascii_case(coding) {
        return None;
    }

    let parameter = parameter.trim_ascii().to_ascii_lowercase();
    Some(parameter.strip_prefix("q=").and_then(|weight| weight.parse().ok()).unwrap_or(0.0))
}

/// One byte range (RFC 9110 §14.1.2). `None` for several or invalid ones, which §14.2 lets a server ignore.
fn range(text: &str, size: u64) -> Option<Range<u64>> {
    match text.strip_prefix("bytes=")?.split_once('-')? {
        ("", suffix) => Some(size.saturating_sub(number(suffix)?)..size),
        (first, "") => Some(number(first)?..size),
        (first, last) => {
            let (first, last) = (number(first)?, number(last)?);
            (first <= last).then(|| first..last.saturating_add(1).min(size))
        }
    }
}

/// Reads digits. A number above 64 bits exceeds every file, as `u64::MAX` does.
fn number(text: &str) -> Option<u64> {
    (!text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())).then(|| text.parse().unwrap_or(u64::MAX))
}
