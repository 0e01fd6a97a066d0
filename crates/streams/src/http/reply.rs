//! A response that is being built.

use bytes::Bytes;
use hyper::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderName};
use hyper::{Response, StatusCode};

#[derive(Debug)]
pub(crate) struct Reply {
    pub status: StatusCode,
    fields: Vec<(HeaderName, String)>,
    /// The whole body, or its first piece if `fields` has a `Content-Length`.
    pub body: Bytes,
}

impl Reply {
    pub fn new(status: StatusCode) -> Reply {
        Reply { status, fields: Vec::new(), body: Bytes::new() }
    }

    /// One line of plain text.
    pub fn text(status: StatusCode, line: &str) -> Reply {
        Reply::new(status).with_body("text/plain; charset=utf-8", format!("{line}\n"))
    }

    pub fn with(mut self, name: HeaderName, value: impl Into<String>) -> Reply {
        self.fields.push((name, value.into()));
        self
    }

    pub fn with_body(self, media_type: &str, body: impl Into<Bytes>) -> Reply {
        Reply { body: body.into(), ..self }.with(CONTENT_TYPE, media_type)
    }

    /// Fails if a field has a control character.
    pub(super) fn into_response(self) -> hyper::http::Result<Response<Bytes>> {
        let mut head = Response::builder().status(self.status);

        let has_body =
            ![StatusCode::SWITCHING_PROTOCOLS, StatusCode::NO_CONTENT, StatusCode::NOT_MODIFIED].contains(&self.status);
        if has_body && !self.fields.iter().any(|(name, _)| *name == CONTENT_LENGTH) {
            head = head.header(CONTENT_LENGTH, self.body.len());
        }

        for (name, value) in self.fields {
            head = head.header(name, value);
        }
        head.body(if has_body { self.body } else { Bytes::new() })
    }
}
