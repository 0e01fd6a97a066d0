//! The responses of the HTTP API.

use axum::body::Body;
use hyper::header::{CACHE_CONTROL, CONTENT_TYPE, HeaderName, HeaderValue};
use hyper::{Response, StatusCode};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use super::routes::BASE;

#[derive(Serialize, JsonSchema)]
pub struct Cursor {
    /// Pass this as `after` to get the next page. Null on the last page
    pub next: Option<String>,
}

/// A response of the HTTP API.
#[derive(Debug)]
pub struct Reply {
    pub status: StatusCode,
    pub kind: &'static str,
    /// JSON.
    pub body: Option<String>,
    pub headers: Vec<(&'static str, String)>,
}

impl Reply {
    pub fn json(body: impl Serialize) -> Reply {
        let body = serde_json::to_string(&body).expect("the maps of an output have strings as keys");
        Reply { status: StatusCode::OK, kind: "application/json", body: Some(body), headers: Vec::new() }
    }

    pub fn change(body: Value, is_pending: bool) -> Reply {
        Reply { status: if is_pending { StatusCode::ACCEPTED } else { StatusCode::OK }, ..Reply::json(body) }
    }

    pub fn nothing() -> Reply {
        Reply { status: StatusCode::NO_CONTENT, body: None, ..Reply::json(Value::Null) }
    }

    pub fn at(mut self, location: Option<String>) -> Reply {
        self.headers.extend(location.map(|path| ("location", format!("{BASE}{path}"))));
        self
    }

    /// Builds the HTTP response. The response must not be cached, because it can contain users' names and messages.
    pub fn response(self) -> Response<Body> {
        let text = self.body.map(|body| body + "\n").unwrap_or_default();
        let has_text = !text.is_empty();
        let mut response = Response::new(Body::from(text));
        *response.status_mut() = self.status;
        let headers = response.headers_mut();
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        if has_text {
            headers.insert(CONTENT_TYPE, HeaderValue::from_static(self.kind));
        }
        for (name, value) in self.headers {
            if let Ok(value) = HeaderValue::try_from(value) {
                headers.insert(HeaderName::from_static(name), value);
            }
        }
        response
    }
}
