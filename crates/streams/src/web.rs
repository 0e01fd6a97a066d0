//! Answers HTTP requests on the `websocket` listener. A request upgrades the connection (RFC 6455 §4.2), or asks for the
//! WebSocket URL (XEP-0156), the front page or the page behind an invitation.
//!
//! Such a request is the last on its connection.

mod join;

use conclave_config::WebSocket;
use conclave_node::accounts::links::JOIN_PATH;
use conclave_xmpp::sasl::ChannelBinding;
use conclave_xmpp::web_socket;
use hyper::http::request::Parts;
use hyper::{Method, StatusCode, header};

use crate::connection::Io;
use crate::http::{HttpConnection, Reply, has_value, values};

const PATH: &str = "/xmpp-websocket";
const RELATION: &str = "urn:xmpp:alt-connections:websocket";

/// A connection that speaks HTTP.
pub(crate) struct WebConnection {
    /// Boxed, because several nested futures hold a `WebConnection`.
    pub http: Box<HttpConnection<Io>>,
    /// `None` if the connection is not secure.
    pub binding: Option<ChannelBinding>,
    /// How many requests have begun.
    pub requests: usize,
    /// Whether the other end is a reverse proxy.
    pub is_of_proxy: bool,
}

/// What the service offers to browsers.
#[derive(Default)]
pub struct Site<'a> {
    /// The setting `web_url`.
    pub url: Option<&'a str>,
    pub domain: &'a str,
    /// Whether this node serves the web chat.
    pub has_chat: bool,
}

pub(crate) fn respond(request: &Parts, settings: &WebSocket, site: &Site, is_secure: bool) -> Reply {
    if !matches!(request.method, Method::GET | Method::HEAD) {
        return Reply::text(StatusCode::METHOD_NOT_ALLOWED, "only GET and HEAD are allowed").with(header::ALLOW, "GET, HEAD");
    }

    match request.uri.path().trim_end_matches('/') {
        PATH => upgrade(request, settings, site),
        "" if !asks_for_websocket(request) => front_page(site),
        JOIN_PATH if site.url.is_some() => join::page(site),
        path @ ("/.well-known/host-meta" | "/.well-known/host-meta.json") => {
            match settings.url.clone().or_else(|| url_at_host(request, is_secure)) {
                Some(url) => host_meta(&url, path.ends_with(".json")),
                None => Reply::text(StatusCode::BAD_REQUEST, "the Host header is missing or invalid"),
            }
        }
        _ => Reply::text(StatusCode::NOT_FOUND, &format!("XMPP clients connect to {PATH} by WebSocket")),
    }
}

/// What a person gets who types the name of the service into a browser.
fn front_page(site: &Site) -> Reply {
    if site.has_chat {
        return Reply::text(StatusCode::FOUND, "The chat is at /chat/.").with(header::LOCATION, "/chat/");
    }

    let domain = site.domain;
    Reply::text(StatusCode::OK, &format!("This is the chat service of {domain}. Log in with an XMPP app, as NAME@{domain}."))
}

/// Whether the request is meant to begin a stream. A proxy may have dropped its `Upgrade` header.
pub(crate) fn is_for_stream(request: &Parts) -> bool {
    asks_for_websocket(request) || request.headers.contains_key(header::SEC_WEBSOCKET_KEY)
}

/// Only GET can (RFC 6455 §4.1).
fn asks_for_websocket(request: &Parts) -> bool {
    request.method == Method::GET && has_value(&request.headers, header::UPGRADE, "websocket")
}

fn upgrade(request: &Parts, settings: &WebSocket, site: &Site) -> Reply {
    let has = |name, wanted| has_value(&request.headers, name, wanted);
    if !(asks_for_websocket(request) && has(header::CONNECTION, "upgrade") && has(header::SEC_WEBSOCKET_VERSION, "13")) {
        let text = "this endpoint requires WebSocket version 13. A proxy must forward the Upgrade and Connection headers";
        let refusal = Reply::text(StatusCode::UPGRADE_REQUIRED, text);
        return refusal.with(header::UPGRADE, "websocket").with(header::SEC_WEBSOCKET_VERSION, "13");
    }
    if !has(header::SEC_WEBSOCKET_PROTOCOL, "xmpp") {
        return Reply::text(StatusCode::BAD_REQUEST, "Sec-WebSocket-Protocol must include xmpp (RFC 7395)");
    }

    let is_listed =
        |origin: &str| site.url == Some(origin) || settings.origins.iter().any(|listed| listed.eq_ignore_ascii_case(origin));
    if !settings.origins.is_empty() && !values(&request.headers, header::ORIGIN).all(is_listed) {
        return Reply::text(StatusCode::FORBIDDEN, "this Origin is not listed in `websocket_origins`");
    }

    let Some(accept) = values(&request.headers, header::SEC_WEBSOCKET_KEY).next().and_then(web_socket::accept) else {
        return Reply::text(StatusCode::BAD_REQUEST, "Sec-WebSocket-Key must be 16 bytes in base64");
    };
    Reply::new(StatusCode::SWITCHING_PROTOCOLS)
        .with(header::UPGRADE, "websocket")
        .with(header::CONNECTION, "Upgrade")
        .with(header::SEC_WEBSOCKET_ACCEPT, accept)
        .with(header::SEC_WEBSOCKET_PROTOCOL, "xmpp")
}

fn url_at_host(request: &Parts, is_secure: bool) -> Option<String> {
    let is_host =
        |host: &&str| !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte));
    let host = values(&request.headers, header::HOST).next().filter(is_host)?;
    Some(format!("{}://{host}{PATH}", if is_secure { "wss" } else { "ws" }))
}

/// The `host-meta` document, which tells clients the WebSocket URL. CORS lets pages of any origin read it (XEP-0156 §3).
fn host_meta(url: &str, is_json: bool) -> Reply {
    let (kind, body) = if is_json {
        ("application/json", format!(r#"{{"links":[{{"rel":"{RELATION}","href":"{url}"}}]}}"#))
    } else {
        let link = format!("<Link rel='{RELATION}' href='{}'/>", url.replace('&', "&amp;"));
        ("application/xrd+xml", format!("<XRD xmlns='http://docs.oasis-open.org/ns/xri/xrd-1.0'>{link}</XRD>"))
    };
    Reply::new(StatusCode::OK).with(header::ACCESS_CONTROL_ALLOW_ORIGIN, "*").with_body(kind, body + "\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::HEAD_BYTES_MAX;
    use crate::http::tests::exchange;

    const UPGRADE: &str = "GET /xmpp-websocket?room=a HTTP/1.1\r\nHost: h:1\r\nupgrade: WebSocket\r\nConnection: keep-alive, Upgrade\r\n\
                           Sec-WebSocket-Version: 13\r\nSec-WebSocket-Protocol: chat, xmpp\r\nOrigin: https://Ours\r\n\
                           Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";

    fn ask(request: &str, has_chat: bool) -> String {
        let site = Site { url: Some("https://chat"), domain: "example.org", has_chat };
        let head = format!("{request} HTTP/1.1\r\nHost: chat\r\n\r\n");
        exchange(&head, |head| respond(&head, &WebSocket::default(), &site, true).with(header::DATE, "fixed"))
    }

    #[test]
    fn the_front_page_leads_to_the_chat_or_says_how_to_log_in() {
        let redirect = ask("GET /?from=mail", true);
        assert!(redirect.starts_with("HTTP/1.1 302 ") && redirect.contains("\r\nLocation: /chat/\r\n"), "{redirect}");

        let page = ask("GET /", false);
        assert!(page.starts_with("HTTP/1.1 200 ") && page.contains("NAME@example.org"), "{page}");
    }

    #[test]
    fn head_gets_the_response_of_get_without_its_body() {
        for path in ["/", "/join", "/.well-known/host-meta", PATH, "/absent"] {
            let whole = ask(&format!("GET {path}"), true);
            assert_eq!(ask(&format!("HEAD {path}"), true), whole.split_inclusive("\r\n\r\n").next().unwrap());
        }
    }

    #[test]
    fn each_request_has_its_answer() {
        let settings = WebSocket { origins: vec!["https://ours".into()], ..WebSocket::default() };
        let site = Site { url: Some("https://chat"), ..Site::default() };
        let ask = |request: &str| exchange(request, |head| respond(&head, &settings, &site, true));

        assert!((0..UPGRADE.len()).all(|cut| ask(&UPGRADE[..cut]).is_empty()));
        for (part, instead, expected) in [
            ("", "", "101"),
            ("Origin:", "Other:", "101"),
            ("Ours", "ours.elsewhere", "403"),
            ("Ours", "chat", "101"),
            ("Ours", "chat.elsewhere", "403"),
            ("xmpp-websocket", "join", "Content-Security-Policy"),
            ("xmpp-websocket", "join/..", "404"),
            (", xmpp", "", "must include xmpp"),
            ("13", "8", "426"),
            ("dGhl", "", "16 bytes"),
            ("GET", "POST", "405"),
            ("GET", "HEAD", "426"),
            ("GET", "<stream", "400 Bad Request"),
            ("xmpp-websocket", "", "404"),
            ("\r\n\r\n", &"a".repeat(HEAD_BYTES_MAX), "431"),
            ("xmpp-websocket", ".well-known/host-meta", "href='wss://h:1/xmpp-websocket'"),
            ("xmpp-websocket", ".well-known/host-meta.json", r#""href":"wss://h:1/xmpp-websocket""#),
            (
                "xmpp-websocket?room=a HTTP/1.1\r\nHost: ",
                ".well-known/host-meta HTTP/1.1\r\nHost: '",
                "Host header is missing or invalid",
            ),
        ] {
            let response = ask(&UPGRADE.replace(part, instead));
            assert!(response.contains(expected), "{expected}: {response}");
            assert_eq!(response.starts_with("HTTP/1.1 101 "), expected == "101");
        }
    }
}
