//! Answers HTTP requests on the `websocket` listener. A request upgrades the connection (RFC 6455 §4.2), or asks for the
//! WebSocket URL (XEP-0156), the front page or the page behind an invitation.
//!
//! Such a request is the last on its connection and has no body, so a header parser is enough.

mod join;

use bytes::BytesMut;
use conclave_config::WebSocket;
use conclave_node::membership::links::JOIN_PATH;
use conclave_xmpp::sasl::ChannelBinding;
use conclave_xmpp::web_socket;
use httparse::{EMPTY_HEADER, Request, Status};

use crate::connection::Io;

const PATH: &str = "/xmpp-websocket";
const PLAIN_TEXT: &str = "text/plain; charset=utf-8";
const RELATION: &str = "urn:xmpp:alt-connections:websocket";

/// The maximum size of an HTTP request's head. It is generous, because browsers send the cookies of the whole domain.
const HEAD_BYTES_MAX: usize = 16 * 1024;

/// The maximum number of header fields in a request. Each proxy adds some.
pub(crate) const FIELDS_MAX: usize = 100;

/// A connection that speaks HTTP.
pub(crate) struct WebConnection {
    pub io: Io,
    /// The received bytes that no request has taken yet.
    pub input: BytesMut,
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

pub struct Response {
    pub text: String,
    /// The offset of the first WebSocket frame in the received bytes. `None` if there is no upgrade; the connection then closes
    /// after the response.
    pub frames_at: Option<usize>,
}

/// The response to the HTTP request in `bytes`; `None` if the request is not complete yet.
pub fn respond(bytes: &[u8], settings: &WebSocket, site: &Site, is_secure: bool) -> Option<Response> {
    let mut fields = [EMPTY_HEADER; FIELDS_MAX];
    let mut request = Request::new(&mut fields);
    let length = match request.parse(bytes) {
        Ok(Status::Complete(length)) => length,
        Ok(Status::Partial) if bytes.len() < HEAD_BYTES_MAX => return None,
        Ok(Status::Partial) => {
            return Some(refusal(
                "431 Request Header Fields Too Large",
                "",
                &format!("the request exceeds the maximum of {HEAD_BYTES_MAX} bytes"),
            ));
        }
        Err(cause) => return Some(refusal("400 Bad Request", "", &format!("invalid HTTP/1.1 request: {cause}"))),
    };

    Some(match request.method {
        Some("GET") => get(&request, length, settings, site, is_secure),
        Some("HEAD") => without_body(get(&request, length, settings, site, is_secure)),
        _ => refusal("405 Method Not Allowed", "Allow: GET, HEAD\r\n", "only GET and HEAD are allowed"),
    })
}

fn get(request: &Request, length: usize, settings: &WebSocket, site: &Site, is_secure: bool) -> Response {
    match request.path.and_then(|path| path.split('?').next()).map(|path| path.trim_end_matches('/')) {
        Some(PATH) => upgrade(request, length, settings, site),
        Some("") if !asks_for_websocket(request) => front_page(site),
        Some(JOIN_PATH) if site.url.is_some() => join::page(site),
        Some(path @ ("/.well-known/host-meta" | "/.well-known/host-meta.json")) => {
            match settings.url.clone().or_else(|| url_at_host(request, is_secure)) {
                Some(url) => host_meta(&url, path.ends_with(".json")),
                None => refusal("400 Bad Request", "", "the Host header is missing or invalid"),
            }
        }
        _ => refusal("404 Not Found", "", &format!("XMPP clients connect to {PATH} by WebSocket")),
    }
}

/// HEAD gets the status and the fields of GET (RFC 9110 §9.3.2).
fn without_body(mut response: Response) -> Response {
    if let Some((_, body)) = response.text.split_once("\r\n\r\n") {
        let head_length = response.text.len() - body.len();
        response.text.truncate(head_length);
    }
    response
}

/// What a person gets who types the name of the service into a browser.
fn front_page(site: &Site) -> Response {
    if site.has_chat {
        return last("302 Found", "Location: /chat/\r\n", PLAIN_TEXT, "The chat is at /chat/.");
    }

    let domain = site.domain;
    last("200 OK", "", PLAIN_TEXT, &format!("This is the chat service of {domain}. Log in with an XMPP app, as NAME@{domain}."))
}

/// Only GET can (RFC 6455 §4.1).
fn asks_for_websocket(request: &Request) -> bool {
    request.method == Some("GET") && values(request, "Upgrade").any(|value| value.eq_ignore_ascii_case("websocket"))
}

/// The comma-separated values of all header fields with this name.
fn values<'a>(request: &'a Request, name: &'a str) -> impl Iterator<Item = &'a str> {
    let fields = request.headers.iter().filter(move |field| field.name.eq_ignore_ascii_case(name));
    fields.flat_map(|field| str::from_utf8(field.value).unwrap_or_default().split(',')).map(str::trim)
}

fn upgrade(request: &Request, length: usize, settings: &WebSocket, site: &Site) -> Response {
    let has = |name, wanted: &str| values(request, name).any(|value| value.eq_ignore_ascii_case(wanted));
    if !(asks_for_websocket(request) && has("Connection", "upgrade") && has("Sec-WebSocket-Version", "13")) {
        let text = "this endpoint requires WebSocket version 13. A proxy must forward the Upgrade and Connection headers";
        return refusal("426 Upgrade Required", "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\n", text);
    }
    if !has("Sec-WebSocket-Protocol", "xmpp") {
        return refusal("400 Bad Request", "", "Sec-WebSocket-Protocol must include xmpp (RFC 7395)");
    }
    let is_listed =
        |origin: &str| site.url == Some(origin) || settings.origins.iter().any(|listed| listed.eq_ignore_ascii_case(origin));
    if !settings.origins.is_empty() && !values(request, "Origin").all(is_listed) {
        return refusal("403 Forbidden", "", "this Origin is not listed in `websocket_origins`");
    }
    let Some(accept) = values(request, "Sec-WebSocket-Key").next().and_then(web_socket::accept) else {
        return refusal("400 Bad Request", "", "Sec-WebSocket-Key must be 16 bytes in base64");
    };
    let text = format!(
        "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
         Sec-WebSocket-Accept: {accept}\r\nSec-WebSocket-Protocol: xmpp\r\n\r\n"
    );
    Response { text, frames_at: Some(length) }
}

fn url_at_host(request: &Request, is_secure: bool) -> Option<String> {
    let is_host =
        |host: &&str| !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte));
    let host = values(request, "Host").next().filter(is_host)?;
    Some(format!("{}://{host}{PATH}", if is_secure { "wss" } else { "ws" }))
}

/// The `host-meta` document, which tells clients the WebSocket URL. CORS lets pages of any origin read it (XEP-0156 §3).
fn host_meta(url: &str, is_json: bool) -> Response {
    let (kind, body) = if is_json {
        ("application/json", format!(r#"{{"links":[{{"rel":"{RELATION}","href":"{url}"}}]}}"#))
    } else {
        let link = format!("<Link rel='{RELATION}' href='{}'/>", url.replace('&', "&amp;"));
        ("application/xrd+xml", format!("<XRD xmlns='http://docs.oasis-open.org/ns/xri/xrd-1.0'>{link}</XRD>"))
    };
    last("200 OK", "Access-Control-Allow-Origin: *\r\n", kind, &body)
}

/// A plain-text error response. `fields` has extra header lines, each ending in CRLF.
pub fn refusal(status: &str, fields: &str, text: &str) -> Response {
    last(status, fields, PLAIN_TEXT, text)
}

fn last(status: &str, fields: &str, kind: &str, body: &str) -> Response {
    let length = body.len() + 1;
    let text = format!(
        "HTTP/1.1 {status}\r\n{fields}Content-Type: {kind}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}\n"
    );
    Response { text, frames_at: None }
}

#[cfg(test)]
mod tests {
    use super::*;

    const UPGRADE: &str = "GET /xmpp-websocket?room=a HTTP/1.1\r\nHost: h:1\r\nupgrade: WebSocket\r\nConnection: keep-alive, Upgrade\r\n\
                           Sec-WebSocket-Version: 13\r\nSec-WebSocket-Protocol: chat, xmpp\r\nOrigin: https://Ours\r\n\
                           Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";

    fn ask(request: &str, has_chat: bool) -> String {
        let site = Site { url: Some("https://chat"), domain: "example.org", has_chat };
        let head = format!("{request} HTTP/1.1\r\nHost: chat\r\n\r\n");
        respond(head.as_bytes(), &WebSocket::default(), &site, true).unwrap().text
    }

    #[test]
    fn the_front_page_leads_to_the_chat_or_says_how_to_log_in() {
        assert!(ask("GET /?from=mail", true).starts_with("HTTP/1.1 302 Found\r\nLocation: /chat/\r\n"));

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
        assert!((0..UPGRADE.len()).all(|cut| respond(&UPGRADE.as_bytes()[..cut], &settings, &site, true).is_none()));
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
            ("GET", "<stream", "invalid HTTP/1.1 request"),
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
            let response = respond(UPGRADE.replace(part, instead).as_bytes(), &settings, &site, true).unwrap();
            assert!(response.text.contains(expected), "{expected}: {}", response.text);
            assert_eq!(response.frames_at.is_some(), expected == "101");
        }
    }
}
