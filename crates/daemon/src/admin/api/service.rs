//! Handles one request: authentication, validation, execution.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use conclave_meta::Actor;
use conclave_node::Node;
use conclave_node::locks::Locked;
use conclave_node::tasks;
use conclave_node::ticks;
use conclave_streams::client::RemoteEnd;
use conclave_streams::slots::ConnectionSlots;
use hyper::StatusCode;
use hyper::header::EXPECT;
use hyper::http::request::Parts;
use serde_json::json;
use tokio::sync::Semaphore;
use tokio::time::sleep;
use tracing::{debug, error, info};

use super::bearer::Bearer;
use super::caller::Caller;
use super::calls::{Call, Verb, limit};
use super::delays::Delays;
use super::login::LoginCall;
use super::passwords::Passwords;
use super::problem::Problem;
use super::reply::Reply;
use super::slot::ApiSlot;
use super::status::SharedStatus;
use super::validate::{self, CallArgs};
use super::work::{Invocation, Task, Work};
use super::{bearer, body, percent};
use crate::admin::changes::ApiCall;

/// The delay before a request without a valid token is rejected, which slows down token guessing. During the delay the connection
/// counts against the connection limit, even if the client disconnects.
const REFUSAL_PAUSE: Duration = Duration::from_millis(250);

/// The maximum number of API calls in progress; further calls wait. It bounds CPU load, as a call can compute for milliseconds.
pub const WORK_MAX: usize = 16;

/// The state that all connections to the HTTP API share.
pub struct Api {
    pub node: Arc<Node>,
    pub status: SharedStatus,
    pub work: Arc<Semaphore>,
    pub readers: ConnectionSlots,
    pub delays: Arc<Mutex<Delays>>,
    pub passwords: Passwords,
}

/// Serves a request that the router has matched with `call`. Holding `slot` keeps the connection counted against the connection
/// limit.
pub async fn serve(call: &'static Call, api: Arc<Api>, slot: Arc<ApiSlot>, request: Request) -> Response {
    let (head, mut body) = request.into_parts();
    let mut reply = match handle(call, &head, &mut body, &api, &slot).await {
        Ok(reply) => reply,
        Err(problem) => {
            if [StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN].contains(&problem.status) {
                debug!("{} {} refused: {}", head.method, head.uri.path(), problem.detail);
                let pause = tasks::spawn(async move {
                    sleep(REFUSAL_PAUSE).await;
                    drop(slot);
                });
                let _ = pause.await;
            }
            problem.into()
        }
    };

    // A drained node reaches no shard. With its next connection, the caller gets another node from the load balancer.
    if api.node.shutdown.is_cancelled() {
        reply.headers.push(("connection", "close".to_owned()));
    }
    respond(Request::from_parts(head, body), reply).await
}

/// Discards the unread rest of the request's body, and then responds.
pub async fn respond(request: Request, reply: Reply) -> Response {
    let (head, mut body) = request.into_parts();
    // Skip the unread body, unless it may never arrive. A client that sent `Expect` holds its body back. `REQUEST_TIMEOUT` means
    // that reading the body has already timed out.
    if !head.headers.contains_key(EXPECT) && reply.status != StatusCode::REQUEST_TIMEOUT {
        body::pass_over(&mut body).await;
    }
    reply.response()
}

async fn handle(
    call: &'static Call,
    head: &Parts,
    body: &mut Body,
    api: &Arc<Api>,
    slot: &Arc<ApiSlot>,
) -> Result<Reply, Problem> {
    let received = Instant::now();
    let in_path = percent::path(call.path, head.uri.path())?;
    let bearer = bearer::check(&head.headers, call.access, &api.node.cluster.meta().borrow(), ticks::unix_seconds())?;
    let in_body = if call.has_body() { Some(body::read(call, &head.headers, body).await?) } else { None };
    let arguments = validate::arguments(call, in_path, percent::query(head.uri.query())?, in_body)?;
    for right in call.further_rights(&arguments) {
        bearer::check(&head.headers, right, &api.node.cluster.meta().borrow(), ticks::unix_seconds())?;
    }

    let work = call.work(&arguments).map_err(|cause| {
        error!("the fields of the HTTP API call {} do not match its request ({:?} error)", call.id, cause.classify());
        Problem::internal()
    })?;

    let task = match work {
        Work::Operation(task) => task,
        Work::Login(request) => return serve_login(request, bearer, head, api.clone(), slot.clone()).await,
        // This takes no permit: the status must be visible while an outage holds up all other calls.
        Work::Status => return api.status.reply().await,
        // The feed bounds its own work. With permits, readers that wait for events or a slow shard would block all other calls.
        Work::ListEvents(request) => {
            if !request.wait().is_zero() {
                slot.move_to(&api.readers)?;
            }
            let page = request.run(&api.node, limit(&arguments)).await;

            // The token may have been revoked during the wait.
            bearer::check(&head.headers, call.access, &api.node.cluster.meta().borrow(), ticks::unix_seconds())?;
            return Ok(Reply::json(json!(page?)));
        }
    };
    let actor = bearer.ok_or_else(Problem::internal)?.actor;

    let Ok(permit) = api.work.clone().acquire_owned().await else { return Err(Problem::internal()) };
    if api.delays.locked().is_late(received, Instant::now()) {
        check_caller(call, head)?;
    }

    // The task goes on if the client disconnects, because a change must not be left half done.
    let node = api.node.clone();
    let done = tasks::spawn(async move {
        let done = carry_out(call, task, &arguments, &actor, &node).await;
        drop(permit);
        done
    });
    done.await.unwrap_or_else(|_| Err(Problem::internal()))
}

/// Takes no permit, because delayed guesses would block all other calls. A guesser who hangs up frees no slot, and is still counted.
async fn serve_login(
    request: LoginCall,
    bearer: Option<Bearer>,
    head: &Parts,
    api: Arc<Api>,
    slot: Arc<ApiSlot>,
) -> Result<Reply, Problem> {
    let client = *head.extensions.get::<RemoteEnd>().ok_or_else(Problem::internal)?;
    let done = tasks::spawn(async move {
        let done = request.run(&api, client, bearer).await;
        drop(slot);
        done
    });
    done.await.unwrap_or_else(|_| Err(Problem::internal()))
}

/// Refuses a change whose caller has hung up. It is only for late calls, because some clients always close their sending side early.
fn check_caller(call: &Call, head: &Parts) -> Result<(), Problem> {
    if call.verb != Verb::Get && head.extensions.get::<Arc<Caller>>().is_some_and(|caller| caller.has_hung_up()) {
        debug!(call = call.id, "the caller has hung up; dropping its HTTP API call");
        let text = "the call was delayed, and the client has closed its side of the connection; nothing was changed, so retry";
        return Err(Problem::later(text.to_owned()));
    }
    Ok(())
}

async fn carry_out(call: &Call, task: Task, arguments: &CallArgs, actor: &Actor, node: &Arc<Node>) -> Result<Reply, Problem> {
    let loggable = call.loggable(arguments);
    let audited = ApiCall { id: call.id, arguments: loggable.clone() };
    let invocation = Invocation { node: node.clone(), actor: actor.clone(), call: audited, limit: limit(arguments) };
    let done = (task.run)(invocation).await.map_err(Problem::from);

    if task.is_logged {
        let status = match &done {
            Ok(reply) => reply.status,
            Err(problem) => problem.status,
        };
        info!(token = actor.to_string(), call = call.id, status = status.as_u16(), "HTTP API: {loggable}");
    }
    done
}
