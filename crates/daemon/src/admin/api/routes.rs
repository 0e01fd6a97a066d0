//! Routes each HTTP method and path to its API call.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::Response;
use axum::routing::{MethodFilter, MethodRouter, get};
use axum::{Extension, Router};
use hyper::StatusCode;

use super::calls::{Call, Verb, all};
use super::openapi;
use super::problem::Problem;
use super::reply::Reply;
use super::service::{Api, respond, serve};
use crate::http::console;

/// The prefix of every URL path of the HTTP API.
pub const BASE: &str = "/v1";

/// Builds the router of the HTTP API. Each request must carry the `Arc<ApiSlot>` of its connection as an extension.
pub fn router(api: Api) -> Router {
    let mut paths: BTreeMap<&str, Vec<&Call>> = BTreeMap::new();
    for call in all() {
        paths.entry(call.path).or_default().push(call);
    }
    let document = get(|request: Request| respond(request, Reply::json(openapi::document())));
    let mut router = Router::new().route(&format!("{BASE}/openapi.json"), only(&[Verb::Get], document));
    for (path, calls) in paths {
        let verbs: Vec<Verb> = calls.iter().map(|call| call.verb).collect();
        let methods = calls.into_iter().fold(MethodRouter::new(), |methods, call| {
            methods.on(filter(call.verb), move |State(api), Extension(slot), request| serve(call, api, slot, request))
        });
        router = router.route(&format!("{BASE}{path}"), only(&verbs, methods));
    }
    router.merge(console::router()).fallback(unknown_path).with_state(Arc::new(api))
}

/// The router of a node that waits for its cluster. That node can check no token yet, so its answer names no other node.
pub fn while_waiting() -> Router {
    let text = "this node has started, and waits for the other nodes; `conclave cluster status` on its machine says for which";
    // A load balancer may lead the next connection to a node that serves.
    let problem = Problem::later(text.to_owned()).with("connection", "close".to_owned());
    console::router().fallback(move |request: Request| respond(request, problem.into()))
}

/// Converts an HTTP method to axum's filter. HEAD needs no filter, because axum serves it with the handler of GET.
fn filter(verb: Verb) -> MethodFilter {
    match verb {
        Verb::Get => MethodFilter::GET,
        Verb::Post => MethodFilter::POST,
        Verb::Put => MethodFilter::PUT,
        Verb::Patch => MethodFilter::PATCH,
        Verb::Delete => MethodFilter::DELETE,
    }
}

/// Responds with 405 to every method other than `verbs`.
fn only(verbs: &[Verb], methods: MethodRouter<Arc<Api>>) -> MethodRouter<Arc<Api>> {
    let names = verbs.iter().map(|verb| verb.name()).chain(verbs.contains(&Verb::Get).then_some("HEAD"));
    let allowed = names.collect::<Vec<_>>().join(", ");
    let text = format!("method not allowed for this path; allowed methods are {allowed}");
    let problem = Problem::new(StatusCode::METHOD_NOT_ALLOWED, text).with("allow", allowed);
    methods.fallback(move |request: Request| respond(request, problem.into()))
}

pub async fn unknown_path(request: Request) -> Response {
    let text = "unknown path; /v1/openapi.json lists all endpoints. Encode a / within a name as %2F";
    respond(request, Problem::new(StatusCode::NOT_FOUND, text).into()).await
}
