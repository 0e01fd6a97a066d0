//! The heads of the responses about files. None repeats anything of the request, but for the checked host in the
//! web chat's policy.

use std::io;
use std::ops::Range;
use std::time::SystemTime;

use conclave_accounts::files::FileRecord;
use conclave_node::sessions::transfers::TransferError;

use super::IDLE_MAX;
use crate::web_chat::Asset;

/// Pages of any origin may use the files, but no file may run as a page (XEP-0363 §8 and §9). A browser's player fetches
/// its file again, under this policy.
const SANDBOX: &str = "Access-Control-Allow-Origin: *\r\n\
                      Access-Control-Expose-Headers: Accept-Ranges, Content-Disposition, Content-Range, ETag\r\n\
                      X-Content-Type-Options: nosniff\r\n\
                      Content-Security-Policy: default-src 'none'; media-src 'self'; sandbox\r\n";

pub(super) const METHODS: &str = "GET, HEAD, PUT, OPTIONS";

/// A shared cache would go on serving a deleted file.
const CACHING: &str = "Cache-Control: private, max-age=86400\r\n";

/// The head of a response, without the fields that all responses have.
pub(super) struct Head(String);

/// What becomes of a connection after a response.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Persistence {
    KeepAlive,
    Close,
}

impl Head {
    pub fn text(&self, persistence: Persistence) -> String {
        let date = httpdate::fmt_http_date(SystemTime::now());
        let connection = match persistence {
            Persistence::KeepAlive => format!("keep-alive\r\nKeep-Alive: timeout={}", IDLE_MAX.as_secs()),
            Persistence::Close => "close".to_owned(),
        };
        format!("{}Date: {date}\r\nConnection: {connection}\r\n\r\n", self.0)
    }
}

#[derive(Debug)]
pub(crate) enum Failure {
    /// A status, further header lines, and a text.
    Refused(&'static str, String, String),
    /// The connection is broken, or the response has begun.
    Broken(io::Error),
}

impl Failure {
    fn new(status: &'static str, text: &str) -> Failure {
        Failure::Refused(status, String::new(), text.to_owned())
    }

    pub fn unavailable(text: &str) -> Failure {
        Failure::Refused("503 Service Unavailable", "Retry-After: 5\r\n".to_owned(), text.to_owned())
    }

    pub(super) fn bad_request(text: &str) -> Failure {
        Failure::new("400 Bad Request", text)
    }

    pub(super) fn not_found(text: &str) -> Failure {
        Failure::new("404 Not Found", text)
    }

    pub(super) fn too_slow() -> Failure {
        Failure::new("408 Request Timeout", "the upload has stalled or outlasted its slot")
    }

    pub(super) fn without_length() -> Failure {
        Failure::new("411 Length Required", "an upload must have either a Content-Length or the Transfer-Encoding chunked")
    }

    pub(super) fn wrong_method(allowed: &str) -> Failure {
        Failure::Refused("405 Method Not Allowed", format!("Allow: {allowed}\r\n"), format!("only {allowed} are allowed"))
    }

    pub(super) fn beyond(size: u64) -> Failure {
        Failure::Refused(
            "416 Range Not Satisfiable",
            format!("Content-Range: bytes */{size}\r\n"),
            format!("the file has {size} bytes"),
        )
    }

    pub(super) fn into_response(self, has_body: bool) -> io::Result<String> {
        let (status, fields, body) = match self {
            Failure::Refused(status, fields, text) => (status, fields, text + "\n"),
            Failure::Broken(cause) => return Err(cause),
        };
        let length = body.len();
        let fields =
            format!("{fields}Cache-Control: no-store\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: {length}\r\n");
        Ok(head(status, &fields).text(Persistence::Close) + if has_body { body.as_str() } else { "" })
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
            TransferError::TooShort(_) => Failure::bad_request(text),
            TransferError::Forbidden | TransferError::Suspended => Failure::new("403 Forbidden", text),
            TransferError::Absent => Failure::not_found(text),
            TransferError::Conflict(_) => Failure::new("409 Conflict", text),
            TransferError::TooLong(_) => Failure::new("413 Content Too Large", text),
            TransferError::Unavailable(_) => Failure::unavailable(text),
            TransferError::Full => Failure::new("507 Insufficient Storage", text),
        }
    }
}

pub(super) fn preflight() -> Head {
    let headers = "Authorization, Content-Type, If-Range, Range";
    head("204 No Content", &format!("Access-Control-Allow-Methods: {METHODS}\r\nAccess-Control-Allow-Headers: {headers}\r\n"))
}

pub(super) fn created() -> Head {
    head("201 Created", "Content-Length: 0\r\n")
}

pub(super) fn not_modified(tag: &str) -> Head {
    head("304 Not Modified", &format!("ETag: {tag}\r\n{CACHING}"))
}

/// The head for a whole file, or for a `part` of it.
pub(super) fn file(record: &FileRecord, tag: &str, part: Option<Range<u64>>) -> Head {
    let ((media_type, disposition), size) = (record.presentation(), record.size);
    let fields = format!(
        "Content-Type: {media_type}\r\nContent-Disposition: {disposition}\r\nETag: {tag}\r\nAccept-Ranges: bytes\r\n{CACHING}"
    );
    let Some(Range { start, end }) = part else { return head("200 OK", &format!("{fields}Content-Length: {size}\r\n")) };
    let (last, length) = (end - 1, end - start);
    head("206 Partial Content", &format!("{fields}Content-Range: bytes {start}-{last}/{size}\r\nContent-Length: {length}\r\n"))
}

pub(super) fn redirect(location: &str) -> Head {
    head("302 Found", &format!("Location: {location}\r\nContent-Length: 0\r\n"))
}

/// The head for a file of the web chat. The names have no version, so browsers must revalidate. A 304 has the same fields, and so
/// updates the policy of a cached page.
pub(super) fn asset(status: &str, Asset { media_type, tag, body }: &Asset, policy: &str) -> Head {
    let length = body.len();
    Head(format!(
        "HTTP/1.1 {status}\r\nContent-Type: {media_type}\r\nContent-Length: {length}\r\nETag: {tag}\r\nCache-Control: no-cache\r\n\
         X-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\nContent-Security-Policy: {policy}\r\n"
    ))
}

fn head(status: &str, fields: &str) -> Head {
    Head(format!("HTTP/1.1 {status}\r\n{fields}{SANDBOX}"))
}
