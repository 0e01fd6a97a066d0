//! Listens for HTTP, and serves pages: the console's files, the challenges of ACME, and monitoring. `admin::api` has the API.
//!
//! Monitoring has `/metrics`, `/healthz` and `/readyz` for programs, and a status page at `/`. Each connection serves one request
//! and times out after five seconds. That listener has no authentication and no TLS, so only the monitoring system should be able
//! to reach its address.

mod board;
pub(crate) mod challenges;
pub mod console;
pub mod listener;
mod page;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use bytes::Bytes;
use conclave_node::telemetry::metrics::{Format, Metrics};
use http_body_util::Full;
use hyper::header::{
    ACCEPT, ALLOW, CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderValue, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use hyper::http::request::Parts;
use hyper::{Method, Response, StatusCode};

pub use board::{Board, BoardSnapshot, Looking};

const PATHS: [&str; 6] = ["/", "/status.json", "/can-stop", "/metrics", "/healthz", "/readyz"];

/// A health check. Its text becomes the response body, on success and on failure. It must not block.
pub type Check = Box<dyn Fn() -> Result<String, String> + Send + Sync>;

/// The data and the health checks from which the monitoring listener builds its HTTP responses.
pub struct Answers {
    /// Serves `/metrics`.
    pub metrics: Arc<Metrics>,
    /// Serves `/healthz`: whether the node can do its work. If not, the node should be restarted.
    pub healthy: Check,
    /// Serves `/readyz`: whether clients may be sent to this node.
    pub ready: Check,
    /// The cached cluster status, which serves `/status.json` and `/can-stop`.
    pub board: Board,
}

impl listener::Routes for Answers {
    const PURPOSE: &'static str = "metrics and health";

    async fn respond(&self, request: &Parts) -> Response<Full<Bytes>> {
        let accept = request.headers.get_all(ACCEPT).iter();
        let format = Format::wanted(accept.filter_map(|value| value.to_str().ok()));
        self.to(&request.method, request.uri.path(), format).await
    }
}

impl Answers {
    async fn to(&self, method: &Method, path: &str, format: Format) -> Response<Full<Bytes>> {
        if !PATHS.contains(&path) {
            return text(StatusCode::NOT_FOUND, format!("unknown path; valid paths are {}\n", PATHS.join(", ")));
        }
        if ![Method::GET, Method::HEAD].contains(method) {
            let mut refused = text(StatusCode::METHOD_NOT_ALLOWED, "method not allowed; use GET or HEAD\n".to_owned());
            refused.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
            return refused;
        }
        match path {
            "/" => html(page::PAGE, page::POLICY),
            "/status.json" => answer(StatusCode::OK, "application/json", self.board.now().await.json.clone()),
            "/can-stop" => checked(self.board.now().await.can_stop.clone(), StatusCode::CONFLICT),
            "/healthz" => checked((self.healthy)(), StatusCode::SERVICE_UNAVAILABLE),
            "/readyz" => checked((self.ready)(), StatusCode::SERVICE_UNAVAILABLE),
            _ => answer(StatusCode::OK, format.content_type(), self.metrics.text_in(format)),
        }
    }
}

fn checked(outcome: Result<String, String>, otherwise: StatusCode) -> Response<Full<Bytes>> {
    match outcome {
        Ok(words) => text(StatusCode::OK, format!("{words}\n")),
        Err(reason) => text(otherwise, format!("{reason}\n")),
    }
}

pub fn text(status: StatusCode, text: String) -> Response<Full<Bytes>> {
    answer(status, "text/plain; charset=utf-8", text)
}

pub fn html(page: &'static str, policy: &'static str) -> Response<Full<Bytes>> {
    let mut response = answer(StatusCode::OK, "text/html; charset=utf-8", page);
    let headers = response.headers_mut();
    headers.insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static(policy));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    response
}

pub fn answer(status: StatusCode, kind: &'static str, text: impl Into<Bytes>) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(text.into()));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
