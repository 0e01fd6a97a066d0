//! The beginning of a client's connection: TLS, and the upgrade to WebSocket.

use std::io;
use std::ops::ControlFlow;
use std::pin::pin;

use conclave_cluster::routing;
use conclave_config::WebSocket;
use conclave_node::accounts::links::web_url;
use conclave_node::seed;
use conclave_node::telemetry::metrics::TurnedAway;
use conclave_xmpp::parser::is_blank;
use conclave_xmpp::sasl::ChannelBinding;
use conclave_xmpp::stream::{Action, Stream, StreamRefusal};
use hyper::http::request::Parts;
use hyper::{StatusCode, header};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

use super::{Entrance, Io, ListenerSettings};
use crate::client::RemoteEnd;
use crate::files::{FileCall, FileRequest};
use crate::http::{self, HttpConnection, Reply};
use crate::refusal_log::Refused;
use crate::slots::ConnectionSlot;
use crate::tls::Acceptor;
use crate::web::WebConnection;
use crate::{forwarded, proxy_protocol, turned_away, web};

/// The first byte of a TLS handshake. No HTTP request begins with it.
const TLS_HANDSHAKE: u8 = 22;

/// The most bytes of white space that the server skips between `<proceed/>` and the TLS handshake. Clients send one line break.
const BLANKS_BEFORE_TLS_MAX: usize = 16;

/// hyper would refuse a PROXY header as an invalid request, and not name the setting.
const PROXY_HEADER_REFUSAL: &[u8] =
    b"HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\nunexpected PROXY header; check `proxy_protocol_from`\n";

/// A connection goes on with an XML stream, unless it asks for a file.
pub(crate) type Begun = ControlFlow<Box<FileCall>, (Io, Stream)>;

/// Warns if the connection begins with a PROXY header. The handshake or the stream then fails, without knowing why.
pub(super) async fn warn_of_proxy_header(tcp: &TcpStream, client: RemoteEnd, deadline: Instant, terms: &ListenerSettings) {
    let has_header = timeout_at(deadline, proxy_protocol::is_next(tcp));
    if let Some(Ok(true)) = terms.shutdown.run_until_cancelled(has_header).await {
        terms.farewells.unexpected_header(client.peer());
    }
}

/// Like [`begin`], but turns the client away if its proxy names an address that has too many connections.
pub(super) async fn begin_within_limit(
    tcp: TcpStream,
    client: &mut RemoteEnd,
    slot: Option<&mut ConnectionSlot>,
    deadline: Instant,
    terms: &ListenerSettings,
    out: &mut Vec<Action>,
) -> io::Result<Begun> {
    let begun = begin(tcp, client, deadline, terms, out).await?;
    let Some(slot) = slot else { return Ok(begun) };
    let Err(why) = slot.count_for(client.address()) else { return Ok(begun) };

    let error = terms.farewells.note(client.peer(), (why, slot.per_address_max));
    turned_away::tell(begun, error).await?;
    Err(io::ErrorKind::ConnectionRefused.into())
}

/// Performs the handshakes that precede the XML stream: direct TLS or the WebSocket upgrade. If XML arrives together with a
/// handshake, the stream parses it and adds the resulting actions to `out`. If `client` is a listed proxy, it becomes the client
/// that the request names.
pub(crate) async fn begin(
    tcp: TcpStream,
    client: &mut RemoteEnd,
    deadline: Instant,
    terms: &ListenerSettings,
    out: &mut Vec<Action>,
) -> io::Result<Begun> {
    let (io, binding) = match (&terms.entrance, &terms.tls) {
        (Entrance::Web(web), _) => {
            let upgraded = timeout_at(deadline, upgrade(tcp, client, web, deadline, terms, out));
            return terms.shutdown.run_until_cancelled(upgraded).await.ok_or(io::ErrorKind::ConnectionAborted)??;
        }
        (Entrance::DirectTls, Some(tls)) => {
            let acceptor = tls.borrow().direct.clone();
            let (io, binding) = accept_tls(tcp, &acceptor, deadline, terms).await?;
            (io, Some(binding))
        }
        _ => (Io::Left(tcp), None),
    };
    Ok(ControlFlow::Continue((io, configured(Stream::new(terms.stream.clone(), seed::fresh(), binding), terms))))
}

/// Serves files until the connection closes, or becomes a WebSocket. A proxy uses one connection for requests of any kind.
pub(super) async fn serve_files(
    mut call: Box<FileCall>,
    terms: &ListenerSettings,
    out: &mut Vec<Action>,
) -> io::Result<Option<(Io, Stream)>> {
    let Entrance::Web(web) = &terms.entrance else { return Ok(None) };

    let served = pin!(async {
        while let Some((connection, request)) = call.serve(terms).await? {
            call = match timeout(terms.unauthenticated_max, answer(connection, request, web, terms, out)).await?? {
                ControlFlow::Break(call) => call,
                ControlFlow::Continue(upgraded) => return Ok(Some(upgraded)),
            };
        }
        Ok(None)
    });
    terms.shutdown.run_until_cancelled(served).await.ok_or(io::ErrorKind::ConnectionAborted)?
}

fn configured(stream: Stream, terms: &ListenerSettings) -> Stream {
    let idle_seconds = terms.pings.and_then(|pings| pings.after.as_secs().try_into().ok());
    let stream = stream.offering(super::login::offer(terms));
    stream.with_brake().idle_after(idle_seconds).with_account_features(routing::caps(&terms.hub.service()))
}

async fn upgrade(
    mut tcp: TcpStream,
    client: &mut RemoteEnd,
    web: &WebSocket,
    deadline: Instant,
    terms: &ListenerSettings,
    out: &mut Vec<Action>,
) -> io::Result<Begun> {
    if proxy_protocol::is_next(&tcp).await {
        tcp.write_all(PROXY_HEADER_REFUSAL).await?;
        return http::close(tcp).await.and(Err(io::Error::other("unexpected PROXY header")));
    }

    let mut first = [0];
    tcp.peek(&mut first).await?;
    let acceptor = terms.tls.as_ref().filter(|_| first == [TLS_HANDSHAKE]).map(|tls| tls.borrow().starttls.clone());
    let (io, binding) = match acceptor {
        Some(acceptor) => accept_tls(tcp, &acceptor, deadline, terms).await.map(|(io, binding)| (io, Some(binding)))?,
        None => (Io::Left(tcp), None),
    };
    // Browsers cannot use channel binding, but other WebSocket clients can. Behind a proxy there is no channel binding data,
    // because the client's TLS ends at the proxy.
    let binding = if web.is_behind_proxy { Some(ChannelBinding::default()) } else { binding };
    let is_forwarded = web.is_listed_proxy(client.peer());
    let is_of_proxy = web.is_behind_proxy || is_forwarded;

    let mut http = Box::new(HttpConnection::new(io));
    let request = match http.next_request().await {
        Ok(request) => request,
        Err(cause) => return http.close().await.and(Err(cause)),
    };

    // A proxy's connection serves only one request, so it has only one client.
    if is_forwarded && let Some(named) = forwarded::client(&request.headers, web) {
        *client = RemoteEnd::At(named);
    }
    answer(WebConnection { http, binding, requests: 0, is_of_proxy }, request, web, terms, out).await
}

/// Sends the response, unless the request is for a file.
async fn answer(
    mut connection: WebConnection,
    request: Parts,
    web: &WebSocket,
    terms: &ListenerSettings,
    out: &mut Vec<Action>,
) -> io::Result<Begun> {
    connection.requests += 1;

    let is_secure = connection.binding.is_some();
    if !is_secure && !terms.stream.plain_without_tls {
        let refusal = Reply::text(StatusCode::BAD_REQUEST, "this port needs TLS: use wss://, or set `websocket_behind_proxy`");
        return send_last(connection, &request, refusal, terms, out).await;
    }
    if let Some(request) = FileRequest::of(&request) {
        return Ok(ControlFlow::Break(Box::new(FileCall::new(connection, request))));
    }

    // Boxed, because every connection would otherwise have room for a question to meta.
    if let Some(challenges) = &terms.challenges
        && let Some(answer) = Box::pin(challenges.answer(request.uri.path())).await
    {
        return send_last(connection, &request, Reply::new(answer.status).with_body("text/plain", answer.text), terms, out).await;
    }

    let url = web_url(&terms.hub.peers.meta.borrow()).map(str::to_owned);
    let site = web::Site { url: url.as_deref(), domain: &terms.stream.domain, has_chat: terms.web_chat.is_some() };
    send_last(connection, &request, web::respond(&request, web, &site, is_secure), terms, out).await
}

/// Sends a response after which the connection closes, or is a WebSocket.
async fn send_last(
    connection: WebConnection,
    request: &Parts,
    reply: Reply,
    terms: &ListenerSettings,
    out: &mut Vec<Action>,
) -> io::Result<Begun> {
    let WebConnection { mut http, binding, .. } = connection;
    let status = reply.status;
    if status != StatusCode::SWITCHING_PROTOCOLS {
        let cause = if web::is_for_stream(request) && status.is_client_error() {
            refused("websocket", String::from_utf8_lossy(&reply.body).trim_end())
        } else {
            io::Error::other(format!("no WebSocket upgrade; responded with {status}"))
        };

        http.respond(reply.with(header::CONNECTION, "close")).await?;
        // The cause matters more than a client that resets the connection.
        let _ = http.close().await;
        return Err(cause);
    }

    http.respond(reply).await?;
    let (io, frames) = http.into_socket();
    let mut stream = configured(Stream::over_web(terms.stream.clone(), seed::fresh(), binding), terms);
    stream.received(&frames, out);
    Ok(ControlFlow::Continue((io, stream)))
}

/// Performs the TLS handshake, and returns the encrypted socket with its channel binding.
pub(super) async fn accept_tls(
    mut tcp: TcpStream,
    acceptor: &Acceptor,
    deadline: Instant,
    terms: &ListenerSettings,
) -> io::Result<(Io, ChannelBinding)> {
    let handshake = async {
        if matches!(terms.entrance, Entrance::StartTls) {
            skip_blanks(&mut tcp).await?;
        }
        acceptor.accept_with_binding(tcp).await
    };

    let turned_away = &terms.hub.metrics.turned_away;
    let accepted = tokio::select! {
        accepted = handshake => accepted,
        () = sleep_until(deadline) => {
            turned_away.count(TurnedAway::TooSlow);
            return Err(refused("tls", "the handshake timed out (`unauthenticated_seconds_max`)"));
        }
        () = terms.shutdown.cancelled() => return Err(io::ErrorKind::ConnectionAborted.into()),
    };

    match accepted {
        Ok((tls, binding)) => Ok((Io::Right(tls), binding)),
        Err(error) if error.kind() == io::ErrorKind::InvalidData => {
            turned_away.count(TurnedAway::Tls);
            Err(refused("tls", &format!("the handshake failed: {error}")))
        }
        // This is no TLS protocol error. A load balancer's health check, for one, just connects and closes.
        Err(error) => Err(error),
    }
}

/// Discards white space that follows `<starttls/>` in a later TCP segment. No TLS record begins with such a byte.
async fn skip_blanks(tcp: &mut TcpStream) -> io::Result<()> {
    let mut next = [0];

    for _ in 0..BLANKS_BEFORE_TLS_MAX {
        if tcp.peek(&mut next).await? == 0 || !is_blank(next[0]) {
            break;
        }
        tcp.read_exact(&mut next).await?;
    }
    Ok(())
}

fn refused(handshake: &'static str, reason: &str) -> io::Error {
    io::Error::other(Refused(StreamRefusal::new(handshake, reason)))
}
