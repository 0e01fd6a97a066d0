//! The responses about files. None repeats anything of the request, but for the checked host in the web chat's policy.

use std::io::{self, ErrorKind};
use std::ops::Range;

use bytes::Bytes;
use conclave_accounts::files::FileRecord;
use conclave_node::sessions::transfers::TransferError;
use hyper::StatusCode;
use hyper::header::{self, HeaderName};

use super::IDLE_MAX;
use crate::http::Reply;
use crate::web_chat::Representation;

pub(super) const METHODS: &str = "GET, HEAD, PUT, OPTIONS";

#[derive(Debug)]
pub(crate) enum Failure {
    Refused(Reply),
    /// The connection is broken, or the response has begun.
    Broken(io::Error),
}

impl Failure {
    fn new(status: StatusCode, text: &str) -> Failure {
        Failure::Refused(Reply::text(status, text))
    }

    pub fn unavailable(text: &str) -> Failure {
        Failure::Refused(Reply::text(StatusCode::SERVICE_UNAVAILABLE, text).with(header::RETRY_AFTER, "5"))
    }

    pub(super) fn not_found(text: &str) -> Failure {
        Failure::new(StatusCode::NOT_FOUND, text)
    }

    pub(super) fn too_slow() -> Failure {
        Failure::new(StatusCode::REQUEST_TIMEOUT, "the upload has stalled or outlasted its slot")
    }

    pub(super) fn without_length() -> Failure {
        Failure::new(StatusCode::LENGTH_REQUIRED, "an upload must have either a Content-Length or the Transfer-Encoding chunked")
    }

    /// The node could not read the body of an upload.
    pub(super) fn of_body(cause: io::Error) -> Failure {
        let flaw = match cause.kind() {
            ErrorKind::UnexpectedEof => "is shorter than its Content-Length, or lacks its last chunk",
            ErrorKind::InvalidData | ErrorKind::InvalidInput => "has an invalid chunk (RFC 9112, section 7.1)",
            ErrorKind::TimedOut => return Failure::too_slow(),
            _ => return Failure::Broken(cause),
        };
        Failure::new(StatusCode::BAD_REQUEST, &format!("the body {flaw}; nothing was stored"))
    }

    pub(super) fn wrong_method(allowed: &str) -> Failure {
        let reply = Reply::text(StatusCode::METHOD_NOT_ALLOWED, &format!("only {allowed} are allowed"));
        Failure::Refused(reply.with(header::ALLOW, allowed))
    }

    pub(super) fn beyond(size: u64) -> Failure {
        let reply = Reply::text(StatusCode::RANGE_NOT_SATISFIABLE, &format!("the file has {size} bytes"));
        Failure::Refused(reply.with(header::CONTENT_RANGE, format!("bytes */{size}")))
    }

    pub(super) fn into_reply(self) -> io::Result<Reply> {
        match self {
            Failure::Refused(reply) => {
                Ok(sandboxed(reply).with(header::CACHE_CONTROL, "no-store").with(header::CONNECTION, "close"))
            }
            Failure::Broken(cause) => Err(cause),
        }
    }
}

impl From<io::Error> for Failure {
    fn from(cause: io::Error) -> Failure {
        Failure::Broken(cause)
    }
}

impl From<TransferError> for Failure {
    fn from(error: TransferError) -> Failure {
        let text = &error.to_string();
        match error {
            TransferError::TooShort(_) => Failure::new(StatusCode::BAD_REQUEST, text),
            TransferError::Forbidden | TransferError::Sanctioned => Failure::new(StatusCode::FORBIDDEN, text),
            TransferError::Absent => Failure::not_found(text),
            TransferError::Conflict(_) => Failure::new(StatusCode::CONFLICT, text),
            TransferError::TooLong(_) => Failure::new(StatusCode::PAYLOAD_TOO_LARGE, text),
            TransferError::Unavailable(_) => Failure::unavailable(text),
            TransferError::Full => Failure::new(StatusCode::INSUFFICIENT_STORAGE, text),
        }
    }
}

pub(super) fn preflight() -> Reply {
    sandboxed(Reply::new(StatusCode::NO_CONTENT))
        .with(header::ACCESS_CONTROL_ALLOW_METHODS, METHODS)
        .with(header::ACCESS_CONTROL_ALLOW_HEADERS, "Authorization, Content-Type, If-Range, Range")
}

pub(super) fn created() -> Reply {
    sandboxed(Reply::new(StatusCode::CREATED))
}

pub(super) fn not_modified(tag: &str) -> Reply {
    cacheable(StatusCode::NOT_MODIFIED, tag)
}

/// The response with a whole file, or with a `part` of it.
pub(super) fn file(record: &FileRecord, tag: &str, part: Option<Range<u64>>, first_piece: Bytes) -> Reply {
    let status = if part.is_some() { StatusCode::PARTIAL_CONTENT } else { StatusCode::OK };
    let (media_type, disposition) = record.presentation();
    let reply = cacheable(status, tag)
        .with_body(media_type, first_piece)
        .with(header::CONTENT_DISPOSITION, disposition)
        .with(header::ACCEPT_RANGES, "bytes");

    let Some(Range { start, end }) = part else { return reply.with(header::CONTENT_LENGTH, record.size.to_string()) };
    reply
        .with(header::CONTENT_RANGE, format!("bytes {start}-{}/{}", end - 1, record.size))
        .with(header::CONTENT_LENGTH, (end - start).to_string())
}

pub(super) fn redirect(location: &str) -> Reply {
    sandboxed(Reply::new(StatusCode::FOUND)).with(header::LOCATION, location)
}

/// A file of the web chat. The names have no version, so browsers must revalidate. A 304 has the same fields, and so updates the
/// policy of a cached page.
pub(super) fn asset(status: StatusCode, content: Representation, policy: &str) -> Reply {
    let mut reply = Reply::new(status).with_body(content.media_type, content.body);
    if content.is_gzip {
        reply = reply.with(header::CONTENT_ENCODING, "gzip");
    }

    reply
        .with(header::ETAG, content.tag)
        .with(header::VARY, "Accept-Encoding")
        .with(header::CACHE_CONTROL, "no-cache")
        .with(header::X_CONTENT_TYPE_OPTIONS, "nosniff")
        .with(header::REFERRER_POLICY, "no-referrer")
        .with(header::CONTENT_SECURITY_POLICY, policy)
}

pub(super) fn keeping_alive(reply: Reply) -> Reply {
    let timeout = format!("timeout={}", IDLE_MAX.as_secs());
    reply.with(header::CONNECTION, "keep-alive").with(HeaderName::from_static("keep-alive"), timeout)
}

/// A shared cache would go on serving a deleted file.
fn cacheable(status: StatusCode, tag: &str) -> Reply {
    sandboxed(Reply::new(status)).with(header::ETAG, tag).with(header::CACHE_CONTROL, "private, max-age=86400")
}

/// Pages of any origin may use the files, but no file may run as a page (XEP-0363 §8 and §9). A browser's player fetches
/// its file again, under this policy.
fn sandboxed(reply: Reply) -> Reply {
    reply
        .with(header::ACCESS_CONTROL_ALLOW_ORIGIN, "*")
        .with(header::ACCESS_CONTROL_EXPOSE_HEADERS, "Accept-Ranges, Content-Disposition, Content-Range, ETag")
        .with(header::X_CONTENT_TYPE_OPTIONS, "nosniff")
        .with(header::CONTENT_SECURITY_POLICY, "default-src 'none'; media-src 'self'; sandbox")
}
