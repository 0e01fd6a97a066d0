//! One request, from its head to its answer.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use conclave_node::Node;
use conclave_streams::places::Place;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::header::EXPECT;
use hyper::http::request::Parts;
use hyper::{Method, Request, Response, StatusCode};
use tokio::sync::Semaphore;
use tokio::time::sleep;
use tracing::{debug, info};

use super::calls::{Call, LIMIT_DEFAULT, Verb, Work};
use super::given::Given;
use super::problem::Problem;
use super::reply::Reply;
use super::{bearer, body, openapi, path, work};
use crate::admin::Ask;
use crate::admin::tokens::now;

/// The delay before a request without a valid token is rejected. The connection keeps its slot meanwhile, even if the client
/// disconnects, which limits the rate of guessing tokens.
const REFUSAL_PAUSE: Duration = Duration::from_millis(250);

/// How many calls the node works on at one time; others wait. Some make it compute for milliseconds.
pub const WORK_MAX: usize = 16;

/// What all connections have in common.
pub struct Api {
    pub node: Arc<Node>,
    pub work: Arc<Semaphore>,
}

/// Answers a request. `place` is that of its connection.
pub async fn serve(request: Request<Incoming>, api: &Api, place: &Arc<Place>) -> Response<Full<Bytes>> {
    let (head, mut body) = request.into_parts();
    let reply = match handle(&head, &mut body, api).await {
        Ok(reply) => reply,
        Err(problem) => {
            if [StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN].contains(&problem.status) {
                debug!("{} {} refused: {}", head.method, head.uri.path(), problem.detail);
                let place = place.clone();
                let pause = tokio::spawn(async move {
                    sleep(REFUSAL_PAUSE).await;
                    drop(place);
                });
                let _ = pause.await;
            }
            problem.into()
        }
    };
    // A client that sent `Expect` has not sent its body, and one that timed out gets no more time.
    if !head.headers.contains_key(EXPECT) && reply.status != StatusCode::REQUEST_TIMEOUT {
        body::pass_over(&mut body).await;
    }
    reply.response()
}

async fn handle(head: &Parts, body: &mut Incoming, api: &Api) -> Result<Reply, Problem> {
    if head.uri.path() == "/v1/openapi.json" {
        let is_read = [Method::GET, Method::HEAD].contains(&head.method);
        return if is_read { Ok(Reply::json(openapi::document())) } else { Err(path::not_allowed(&[Verb::Get])) };
    }
    let (call, in_path) = path::find(&head.method, head.uri.path())?;
    let token = bearer::check(&head.headers, call.right, &api.node.cluster.meta().borrow(), now())?;
    let in_body = if call.body.is_empty() { None } else { Some(body::read(&head.headers, body).await?) };
    let given = Given::check(call, in_path, path::query(head.uri.query())?, in_body)?;
    let Ok(place) = api.work.clone().acquire_owned().await else { return Err(Problem::strange()) };
    let node = api.node.clone();
    let done = tokio::spawn(async move {
        let done = carry_out(call, &given, &token, &node).await;
        drop(place);
        done
    });
    done.await.unwrap_or_else(|_| Err(Problem::strange()))
}

async fn carry_out(call: &'static Call, given: &Given, token: &str, node: &Node) -> Result<Reply, Problem> {
    let limit = given.number("limit").and_then(|limit| usize::try_from(limit).ok()).unwrap_or(LIMIT_DEFAULT);
    let work = (call.work)(given);
    let is_change = call.verb != Verb::Get && !matches!(work, Work::Ask(Ask::UserCheck { .. }));
    let done = work::carry_out(work, &call.gives, limit, token, node).await;
    if is_change {
        let status = match &done {
            Ok(reply) => reply.status,
            Err(problem) => problem.status,
        };
        info!(token, call = call.id, status = status.as_u16(), "HTTP API: {}", given.told);
    }
    done
}
