//! The format of all errors of the HTTP API (RFC 9457).

use hyper::StatusCode;
use serde::Serialize;
use serde_json::json;

use super::reply::Reply;
use crate::admin::{AdminError, Reason};

/// Why an HTTP API call was not carried out.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Problem {
    pub status: StatusCode,
    /// A human-readable text that says what is wrong and what to do.
    pub detail: String,
    pub errors: Vec<Wrong>,
    /// Additional headers of the response.
    pub headers: Vec<(&'static str, String)>,
}

/// An invalid field of the body, or an invalid parameter of the path or the query.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Wrong {
    #[serde(skip_serializing_if = "Option::is_none")]
    pointer: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    parameter: Option<String>,
    detail: String,
}

/// The value of `Retry-After`, in seconds. A failover completes within this time.
const RETRY_SECONDS: u32 = 2;

impl Wrong {
    /// An error in the field of the request body that has the JSON pointer `at`.
    pub fn body(at: &str, detail: &str) -> Wrong {
        Wrong { pointer: Some(format!("#{at}")), parameter: None, detail: detail.to_owned() }
    }

    /// An error in a parameter of the URL's path or query.
    pub fn parameter(name: &str, detail: &str) -> Wrong {
        Wrong { pointer: None, parameter: Some(name.to_owned()), detail: detail.to_owned() }
    }
}

impl Problem {
    pub fn new(status: StatusCode, detail: impl Into<String>) -> Problem {
        Problem { status, detail: detail.into(), errors: Vec::new(), headers: Vec::new() }
    }

    pub fn of_fields(errors: Vec<Wrong>) -> Problem {
        let named = |wrong: &Wrong| {
            let name = wrong.pointer.as_ref().or(wrong.parameter.as_ref());
            format!("{} {}", name.map_or("", String::as_str), wrong.detail)
        };
        let detail = errors.iter().map(named).collect::<Vec<_>>().join("; ");
        Problem { errors, ..Problem::new(StatusCode::BAD_REQUEST, detail) }
    }

    /// A temporary error: a retry may succeed.
    pub fn later(text: String) -> Problem {
        Problem::new(StatusCode::SERVICE_UNAVAILABLE, text).with("retry-after", RETRY_SECONDS.to_string())
    }

    /// A bug of the node, such as a panic of the call's task.
    pub fn internal() -> Problem {
        Problem::new(StatusCode::INTERNAL_SERVER_ERROR, "internal error; see the node's log")
    }

    pub fn with(mut self, header: &'static str, value: String) -> Problem {
        self.headers.push((header, value));
        self
    }
}

impl From<AdminError> for Problem {
    fn from(AdminError { reason, text }: AdminError) -> Problem {
        let status = match reason {
            Reason::Malformed => StatusCode::BAD_REQUEST,
            Reason::Invalid => StatusCode::UNPROCESSABLE_ENTITY,
            Reason::Exists => StatusCode::CONFLICT,
            Reason::Forbidden => StatusCode::FORBIDDEN,
            Reason::Absent => StatusCode::NOT_FOUND,
            Reason::Unavailable => return Problem::later(text),
        };
        Problem::new(status, text)
    }
}

impl From<Problem> for Reply {
    fn from(problem: Problem) -> Reply {
        let Problem { status, detail, errors, headers } = problem;
        let mut body = json!({
            "type": "about:blank",
            "title": status.canonical_reason().unwrap_or_default(),
            "status": status.as_u16(),
            "detail": detail,
        });
        if !errors.is_empty() {
            body["errors"] = json!(errors);
        }
        Reply { status, kind: "application/problem+json", body: Some(body.to_string()), headers }
    }
}
