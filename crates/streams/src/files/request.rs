//! What an HTTP request for a file asks for.

use std::ops::Range;

use bytes::{Buf, BytesMut};
use httparse::{EMPTY_HEADER, Request, Status};

use super::Failure;
use super::body::Body;
use crate::web::FIELDS_MAX;

pub(crate) struct FileRequest {
    pub(super) method: String,
    pub(super) area: Area,
    /// What follows `/files/` or `/chat`.
    pub(super) path: String,
    fields: Vec<(String, String)>,
    is_http_1_1: bool,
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
    /// Takes the head of a request from `input`; `None` if it is incomplete or invalid, or if it is not for a file.
    pub fn take(input: &mut BytesMut) -> Option<FileRequest> {
        let mut fields = [EMPTY_HEADER; FIELDS_MAX];
        let mut request = Request::new(&mut fields);
        let Ok(Status::Complete(length)) = request.parse(input) else { return None };
        let (area, path) = locate(request.path?)?;
        let fields =
            request.headers.iter().map(|field| (field.name.to_owned(), String::from_utf8_lossy(field.value).into_owned()));
        let is_http_1_1 = request.version == Some(1);
        let taken = FileRequest { method: request.method?.to_owned(), area, path, fields: fields.collect(), is_http_1_1 };

        input.advance(length);
        Some(taken)
    }

    pub(super) fn field(&self, name: &'static str) -> Option<&str> {
        self.values(name).next()
    }

    fn values(&self, name: &'static str) -> impl Iterator<Item = &str> {
        self.fields.iter().filter(move |(other, _)| other.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim_ascii())
    }

    /// How the body is framed (RFC 9112 §6.3).
    pub(super) fn body(&self) -> Result<Body, Failure> {
        let codings: Vec<&str> = self.values("Transfer-Encoding").collect();
        match (self.field("Content-Length"), &codings[..]) {
            (Some(given), []) => {
                let is_unambiguous = self.values("Content-Length").all(|other| other == given);
                let length = number(given).filter(|_| is_unambiguous);
                length.map(Body::Rest).ok_or_else(|| Failure::bad_request("Content-Length must be one number"))
            }
            (None, [coding]) if self.is_http_1_1 && coding.eq_ignore_ascii_case("chunked") => Ok(Body::ChunkSize),
            (None, []) if self.method != "PUT" => Ok(Body::ENDED),
            _ => Err(Failure::without_length()),
        }
    }

    /// Whether another request may follow on the connection (RFC 9112 §9.3). The node reads only the body of an upload.
    pub(super) fn allows_another(&self) -> bool {
        let mut options = self.values("Connection").flat_map(|value| value.split(','));
        let asks_to_close = options.any(|option| option.trim().eq_ignore_ascii_case("close"));
        let is_read_whole = self.method == "PUT" || matches!(self.body(), Ok(Body::ENDED));
        self.is_http_1_1 && is_read_whole && !asks_to_close
    }

    /// What to send of a file with this size and entity tag (RFC 9110 §13.2.2).
    pub(super) fn wanted(&self, size: u64, tag: &str) -> Wanted {
        if self.values("If-None-Match").any(|known| known == "*" || known.contains(tag)) {
            return Wanted::Nothing;
        }
        let applies = self.method == "GET" && self.field("If-Range").is_none_or(|known| known == tag);
        match self.field("Range").filter(|_| applies).and_then(|text| range(text, size)) {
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

    let path = target.split('?').next()?.strip_prefix("/chat")?;
    (path.is_empty() || path.starts_with('/')).then(|| (Area::WebChat, path.to_owned()))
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
