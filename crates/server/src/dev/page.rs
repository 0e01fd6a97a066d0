//! The web page of `conclave dev`: one HTML file, and the routes behind its buttons. It listens on loopback only. The URL that
//! `conclave dev` prints contains a secret, which authorises requests.
//!
//! | route | needs the secret | response |
//! |---|---|---|
//! | `GET /` | no | the page |
//! | `GET /cluster` | yes | the nodes, the room and its home, as JSON |
//! | `POST /nodes/N/kill`, `POST /nodes/N/start` | yes | 204 when the process has been killed or spawned |

mod document;
mod guard;
mod home;

use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;

use bytes::Bytes;
use conclave_daemon::http::listener::{self, Routes};
use conclave_daemon::http::{answer, html, text};
use conclave_node::tasks;
use http_body_util::Full;
use hyper::header::{ALLOW, HeaderValue, WWW_AUTHENTICATE};
use hyper::http::request::Parts;
use hyper::{Response, StatusCode};
use serde_json::json;
use tokio::net::TcpListener;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::members::PAGE_OFFSET;
use super::supervisor::{Action, ActionError, Control, State};
use super::{DOMAIN, PASSWORD, ROOM, SERVICE_DOMAIN};
use guard::Guard;
use home::Home;

/// The HTTP server for the web page of `conclave dev`. Dropping this value stops the server.
pub(super) struct Page {
    /// The page's URL for the browser. It includes the secret that authorises the page's requests.
    pub url: String,
    _shutdown: DropGuard,
}

struct Site {
    guard: Guard,
    control: Control,
    home: Home,
    /// The URL of the console.
    console: String,
}

enum Route {
    Document,
    Cluster,
    Node(usize, Action),
}

impl Page {
    /// Starts serving the web page. Its port is derived from `first_port`, the value of `conclave dev --port`.
    pub(super) async fn start(first_port: u16, control: Control, console: String) -> io::Result<Page> {
        let listener = bind(first_port, PAGE_OFFSET).await?;
        let guard = Guard::new(listener.local_addr()?.port());
        let (url, shutdown) = (guard.url(), CancellationToken::new());
        let home = Home::watch(control.views.clone(), shutdown.clone());
        tasks::spawn(listener::serve(listener, Arc::new(Site { guard, control, home, console }), shutdown.clone()));
        Ok(Page { url, _shutdown: shutdown.drop_guard() })
    }
}

/// Binds the port of the page or of a balancer. If it is taken, picks a free one, so that the cluster starts anyway.
pub(super) async fn bind(first_port: u16, offset: u16) -> io::Result<TcpListener> {
    if first_port != 0
        && let Some(port) = first_port.checked_add(offset)
        && let Ok(listener) = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await
    {
        return Ok(listener);
    }
    TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await
}

impl Routes for Site {
    const PURPOSE: &'static str = "the page";

    async fn respond(&self, request: &Parts) -> Response<Full<Bytes>> {
        if !self.guard.accepts_host(&request.headers) {
            return refuse(StatusCode::FORBIDDEN, "unexpected Host header; open the address that `conclave dev` printed");
        }
        let Some(route) = Route::of(request.uri.path()) else {
            return refuse(StatusCode::NOT_FOUND, "unknown path; the page is at /");
        };
        let method = if matches!(route, Route::Node(..)) { "POST" } else { "GET" };
        if request.method != method {
            let mut response = refuse(StatusCode::METHOD_NOT_ALLOWED, &format!("this path accepts only {method}"));
            response.headers_mut().insert(ALLOW, HeaderValue::from_static(method));
            return response;
        }
        match route {
            Route::Document => html(document::HTML, &document::POLICY),
            _ if !self.guard.accepts_secret(&request.headers) => {
                let advice = "missing or wrong secret; open the whole address that `conclave dev` printed";
                let mut response = refuse(StatusCode::UNAUTHORIZED, advice);
                response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
                response
            }
            Route::Cluster => self.cluster().await,
            Route::Node(node, action) => self.act(node, action).await,
        }
    }
}

impl Site {
    async fn cluster(&self) -> Response<Full<Bytes>> {
        let home = self.home.latest().await;
        let nodes = self.control.views.borrow().clone();
        let home = home.filter(|home| nodes.iter().any(|view| view.node == *home && view.state == State::Up));
        let room = format!("{ROOM}@{SERVICE_DOMAIN}");
        let cluster = json!({
            "domain": DOMAIN,
            "room": room,
            "password": PASSWORD,
            "home": home,
            "nodes": nodes,
            "console": self.console,
        });
        answer(StatusCode::OK, "application/json", cluster.to_string())
    }

    async fn act(&self, node: usize, action: Action) -> Response<Full<Bytes>> {
        match self.control.act(node, action).await {
            Ok(()) => text(StatusCode::NO_CONTENT, String::new()),
            Err(ActionError::UnknownNode) => refuse(StatusCode::NOT_FOUND, &format!("the cluster has no node {node}")),
            Err(ActionError::AlreadyRunning) => refuse(StatusCode::CONFLICT, &format!("node {node} is already running")),
            Err(ActionError::NotRunning) => refuse(StatusCode::CONFLICT, &format!("node {node} is not running")),
            Err(ActionError::Failed(cause)) => refuse(StatusCode::INTERNAL_SERVER_ERROR, &format!("node {node}: {cause}")),
            Err(ActionError::ShuttingDown) => refuse(StatusCode::SERVICE_UNAVAILABLE, "`conclave dev` is shutting down"),
        }
    }
}

impl Route {
    fn of(path: &str) -> Option<Route> {
        match path {
            "/" => Some(Route::Document),
            "/cluster" => Some(Route::Cluster),
            _ => match path.strip_prefix("/nodes/")?.split_once('/')? {
                (node, "kill") => Some(Route::Node(node.parse().ok()?, Action::Kill)),
                (node, "start") => Some(Route::Node(node.parse().ok()?, Action::Start)),
                _ => None,
            },
        }
    }
}

fn refuse(status: StatusCode, reason: &str) -> Response<Full<Bytes>> {
    text(status, format!("{reason}\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_page_listens_500_above_the_first_port_or_on_a_free_one() {
        let taken = conclave_node::loopback::free_port(Ipv4Addr::LOCALHOST).unwrap();
        let usual = taken.local_addr().unwrap();
        let fallback = bind(usual.port() - 500, PAGE_OFFSET).await.unwrap().local_addr().unwrap();
        assert!(fallback.ip().is_loopback() && fallback != usual, "{fallback}");
        // Another program may hold any one of these ports, but not all of them.
        for port in 20_500..20_600 {
            if bind(port - 500, PAGE_OFFSET).await.unwrap().local_addr().unwrap().port() == port {
                return;
            }
        }
        panic!("the page never listens 500 above the first port");
    }
}
