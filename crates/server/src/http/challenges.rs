//! The port `acme_listen`: it answers HTTP-01 challenges (RFC 8555 §8.3), and redirects browsers to `web_url`.

use std::time::Duration;

use bytes::Bytes;
use conclave_node::membership::Cluster;
use http_body_util::Full;
use hyper::header::{CONTENT_TYPE, HeaderValue, LOCATION};
use hyper::http::request::Parts;
use hyper::{Response, StatusCode, Uri};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};

use super::listener::Routes;

const PREFIX: &str = "/.well-known/acme-challenge/";

/// The pause between two questions to meta's leader. Anybody can ask for unknown tokens.
const CONFIRM_PAUSE: Duration = Duration::from_secs(1);

pub(crate) struct Challenges {
    cluster: Cluster,
    /// When the last question to meta's leader began. Held during a question.
    asked_at: Mutex<Option<Instant>>,
}

impl Challenges {
    pub fn new(cluster: Cluster) -> Challenges {
        Challenges { cluster, asked_at: Mutex::default() }
    }

    fn key_authorization(&self, token: &str) -> Option<String> {
        self.cluster.meta().borrow().acme().order.as_ref()?.challenges.get(token).cloned()
    }

    /// The CA can be faster than this node's replica of meta. One question serves all requests from before it began.
    async fn catch_up(&self) {
        let arrived_at = Instant::now();
        let mut asked_at = self.asked_at.lock().await;
        match *asked_at {
            Some(last) if last > arrived_at => return,
            Some(last) => sleep_until(last + CONFIRM_PAUSE).await,
            None => {}
        }

        *asked_at = Some(Instant::now());
        self.cluster.confirmed_meta().await;
    }

    fn redirect(&self, uri: &Uri) -> Option<Response<Full<Bytes>>> {
        let web_url = self.cluster.meta().borrow().service().get("web_url").filter(|url| !url.is_empty())?.clone();
        let path = uri.path_and_query().map_or("", |path| path.as_str());
        let location = format!("{}/{}", web_url.trim_end_matches('/'), path.trim_start_matches('/'));

        // Browsers would keep a permanent redirect after `web_url` has changed.
        Response::builder().status(StatusCode::FOUND).header(LOCATION, location).body(Full::default()).ok()
    }
}

impl Routes for Challenges {
    const PURPOSE: &'static str = "ACME challenges";

    async fn respond(&self, request: &Parts) -> Response<Full<Bytes>> {
        let Some(token) = request.uri.path().strip_prefix(PREFIX) else {
            return self.redirect(&request.uri).unwrap_or_else(|| text(StatusCode::NOT_FOUND, "not found\n"));
        };
        if self.key_authorization(token).is_none() {
            self.catch_up().await;
        }

        match self.key_authorization(token) {
            Some(answer) => text(StatusCode::OK, answer),
            None => text(StatusCode::NOT_FOUND, "this cluster has no such challenge\n"),
        }
    }
}

fn text(status: StatusCode, body: impl Into<Bytes>) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(body.into()));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/plain"));
    response
}
