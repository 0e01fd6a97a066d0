//! Parse errors, and their conversion to stream errors.

use std::borrow::Cow;

use crate::stream_error::{StreamCondition, StreamError};

/// A parse error. Its message never quotes the peer's input, so it is short and safe to send on any stream.
#[derive(Debug)]
pub(super) struct Fault {
    condition: StreamCondition,
    /// The error's byte offset in the stanza or header; `None` for an exceeded limit.
    at: Option<usize>,
    what: Cow<'static, str>,
    is_too_big: bool,
}

impl Fault {
    pub fn new(condition: StreamCondition, at: usize, what: &'static str) -> Fault {
        Fault { condition, at: Some(at), what: Cow::Borrowed(what), is_too_big: false }
    }

    pub fn malformed(at: usize, what: &'static str) -> Fault {
        Fault::new(StreamCondition::NotWellFormed, at, what)
    }

    pub fn restricted(at: usize, what: &'static str) -> Fault {
        Fault::new(StreamCondition::RestrictedXml, at, what)
    }

    /// The fault for an exceeded limit.
    pub fn limit(what: String) -> Fault {
        Fault { condition: StreamCondition::PolicyViolation, at: None, what: Cow::Owned(what), is_too_big: false }
    }

    /// The fault for a stanza or header that exceeds a size limit.
    pub fn too_big(what: String) -> Fault {
        Fault { is_too_big: true, ..Fault::limit(what) }
    }

    pub fn is_too_big(&self) -> bool {
        self.is_too_big
    }

    pub fn is_limit(&self) -> bool {
        self.at.is_none()
    }

    /// Adds `start` to the fault's byte offset. Use it for a fault in a substring that begins at offset `start`.
    #[must_use]
    pub fn within(mut self, start: usize) -> Fault {
        self.at = self.at.map(|at| at + start);
        self
    }

    pub fn into_text(self) -> String {
        self.what.into_owned()
    }

    pub fn into_error(self, item: &str) -> StreamError {
        let text = match self.at {
            Some(at) => format!("byte {} of the {item}: {}", at + 1, self.what),
            None => self.what.into_owned(),
        };
        let error = StreamError::new(self.condition).text(text);
        if self.is_too_big { error.stanza_too_big() } else { error }
    }
}
