//! The port `acme_listen`: it answers HTTP-01 challenges (RFC 8555 §8.3), and redirects browsers to `web_url`.

use bytes::Bytes;
use conclave_node::membership::Cluster;
use conclave_streams::challenges::Challenges;
use http_body_util::Full;
use hyper::header::{CONTENT_TYPE, HeaderValue, LOCATION};
use hyper::http::request::Parts;
use hyper::{Response, StatusCode, Uri};

use super::listener::Routes;

pub(crate) struct ChallengeRoutes {
    cluster: Cluster,
    challenges: Challenges,
}

impl ChallengeRoutes {
    pub fn new(cluster: Cluster) -> ChallengeRoutes {
        ChallengeRoutes { challenges: Challenges::new(cluster.clone()), cluster }
    }

    fn redirect(&self, uri: &Uri) -> Option<Response<Full<Bytes>>> {
        let web_url = self.cluster.meta().borrow().service().get("web_url").filter(|url| !url.is_empty())?.clone();
        let path = uri.path_and_query().map_or("", |path| path.as_str());
        let location = format!("{}/{}", web_url.trim_end_matches('/'), path.trim_start_matches('/'));

        // Browsers would keep a permanent redirect after `web_url` has changed.
        Response::builder().status(StatusCode::FOUND).header(LOCATION, location).body(Full::default()).ok()
    }
}

impl Routes for ChallengeRoutes {
    const PURPOSE: &'static str = "ACME challenges";

    async fn respond(&self, request: &Parts) -> Response<Full<Bytes>> {
        match self.challenges.answer(request.uri.path()).await {
            Some(answer) => text(answer.status, answer.text),
            None => self.redirect(&request.uri).unwrap_or_else(|| text(StatusCode::NOT_FOUND, "not found\n")),
        }
    }
}

fn text(status: StatusCode, body: impl Into<Bytes>) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(body.into()));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/plain"));
    response
}
