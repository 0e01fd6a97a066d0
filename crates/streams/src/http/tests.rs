use hyper::StatusCode;
use hyper::header::CONTENT_LENGTH;
use tokio::io::{AsyncReadExt, DuplexStream, Join, duplex, join};
use tokio::net::{TcpListener, TcpStream};

use super::*;
use crate::connection::Io;

const GET: &str = "GET /next HTTP/1.1\r\n\r\n";
const CHUNKED: &str = "PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n";

impl Transport for DuplexStream {
    fn set_low_water_mark(&self, _: usize) {}
}

impl<R: AsyncRead + Unpin, W: AsyncWrite + Unpin> Transport for Join<R, W> {
    fn set_low_water_mark(&self, _: usize) {}
}

/// What a client gets for `request`. `respond` is called only if hyper accepts the head.
pub(crate) fn exchange(request: &str, respond: impl FnOnce(Parts) -> Reply) -> String {
    let mut response = Vec::new();
    let served = async {
        let mut node = HttpConnection::new(join(request.as_bytes(), &mut response));
        if let Ok(head) = node.next_request().await {
            node.respond(respond(head)).await.unwrap();
        }
    };

    served.now_or_never().unwrap();
    String::from_utf8(response).unwrap()
}

pub(crate) fn parse(request: &str) -> Parts {
    HttpConnection::new(join(request.as_bytes(), sink())).next_request().now_or_never().unwrap().unwrap()
}

/// A connection that has read the first head in `sent`, and its client. The client's receive buffer is as long as `sent`.
async fn after_head(sent: &str) -> (HttpConnection<DuplexStream>, DuplexStream) {
    let (io, mut client) = duplex(sent.len());
    client.write_all(sent.as_bytes()).await.unwrap();

    let mut node = HttpConnection::new(io);
    node.next_request().await.unwrap();
    (node, client)
}

#[tokio::test(start_paused = true)]
async fn chunks_give_the_same_content_however_they_arrive() {
    let sent = format!("{CHUNKED}2\r\nab\r\n0A;name=value\r\n0\r\n\r\n56789\r\n0\r\nTrailer: t\r\n\r\n{GET}");
    for step in 1..=sent.len() {
        let (io, mut client) = duplex(step);
        let mut node = HttpConnection::new(join(io, sink()));
        let served = async {
            node.next_request().await.unwrap();
            for expected in ["ab0\r\n", "\r\n567", "89", ""] {
                assert_eq!(node.receive(5).await.unwrap(), expected);
            }

            node.respond(Reply::new(StatusCode::CREATED)).await.unwrap();
            assert_eq!(node.next_request().await.unwrap().uri, "/next");
        };
        tokio::join!(client.write_all(sent.as_bytes()), served).0.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn an_invalid_chunk_is_refused() {
    let endless = format!("1;{}", "a".repeat(HEAD_BYTES_MAX));
    for sent in ["\r\n", "+1\r\n", "1\n", "1;a\nb\r\n", "1\r\nab\r\n", "10000000000000000\r\n", "0\r\nGET /\r\n\r\n", &endless] {
        let (mut node, _client) = after_head(&format!("{CHUNKED}{sent}")).await;
        let kind = node.receive(9).await.unwrap_err().kind();
        assert!(matches!(kind, io::ErrorKind::InvalidData | io::ErrorKind::InvalidInput), "{sent:?}: {kind}");
    }
}

#[tokio::test(start_paused = true)]
async fn no_request_follows_a_body_with_both_chunks_and_a_length() {
    for fields in ["Content-Length: 99\r\nTransfer-Encoding: chunked", "Transfer-Encoding: chunked\r\nContent-Length: 1"] {
        let sent = format!("PUT / HTTP/1.1\r\n{fields}\r\n\r\n2\r\nab\r\n0\r\n\r\n{GET}");
        let mut node = HttpConnection::new(join(sent.as_bytes(), sink()));
        node.next_request().await.unwrap();
        assert_eq!(node.receive(9).await.unwrap(), "ab");

        node.respond(Reply::new(StatusCode::CREATED)).await.unwrap();
        assert!(node.next_request().await.is_err(), "{fields}");
    }
}

#[test]
fn a_refused_upload_is_not_told_to_continue() {
    let request = "PUT / HTTP/1.1\r\nContent-Length: 5\r\nExpect: 100-continue\r\n\r\n";
    let response = exchange(request, |_| Reply::new(StatusCode::FORBIDDEN));
    assert!(response.starts_with("HTTP/1.1 403 ") && !response.contains("Continue"), "{response}");
}

#[tokio::test(start_paused = true)]
async fn a_slow_upload_goes_on_and_a_stalled_one_ends() {
    let (mut node, mut client) = after_head("PUT / HTTP/1.1\r\nContent-Length: 5\r\n\r\n").await;
    let trickle = async {
        for byte in *b"slow" {
            sleep(STALL_MAX / 2).await;
            client.write_u8(byte).await.unwrap();
        }
    };
    assert_eq!(tokio::join!(node.receive(4), trickle).0.unwrap(), "slow");

    let began = Instant::now();
    assert_eq!(node.receive(1).await.unwrap_err().kind(), io::ErrorKind::TimedOut);
    assert_eq!(began.elapsed().as_secs(), STALL_MAX.as_secs());
}

#[tokio::test(start_paused = true)]
async fn a_slow_reader_gets_the_last_byte_before_the_connection_closes() {
    let piece = "a".repeat(HEAD_BYTES_MAX + 100);
    for fields in ["Host: h", "Connection: close", "Content-Length: 1"] {
        let (mut node, mut client) = after_head(&format!("GET / HTTP/1.1\r\n{fields}\r\n\r\n")).await;
        client.shutdown().await.unwrap();

        let served = async {
            node.respond(Reply::new(StatusCode::OK).with(CONTENT_LENGTH, piece.len().to_string())).await?;
            node.send(piece.clone().into()).await?;
            node.close().await
        };
        let mut response = Vec::new();
        let trickle = async {
            while client.read_buf(&mut response).await.unwrap() > 0 {
                sleep(STALL_MAX / 2).await;
            }
        };

        tokio::join!(served, trickle).0.unwrap();
        assert!(response.ends_with(piece.as_bytes()), "{fields}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_stalled_download_ends() {
    let (mut node, _client) = after_head(GET).await;
    let began = Instant::now();

    let sent = node.respond(Reply::text(StatusCode::OK, "never read")).await;
    assert_eq!(sent.unwrap_err().kind(), io::ErrorKind::TimedOut);
    assert_eq!(began.elapsed().as_secs(), STALL_MAX.as_secs());
}

#[tokio::test]
async fn an_upgrade_gives_back_the_open_socket_and_its_unread_bytes() {
    let (io, mut client) = duplex(1024);
    client.write_all(b"GET / HTTP/1.1\r\nUpgrade: websocket\r\n\r\n\r\nearly frame").await.unwrap();

    let mut node = HttpConnection::new(io);
    node.next_request().await.unwrap();
    node.respond(Reply::new(StatusCode::SWITCHING_PROTOCOLS)).await.unwrap();

    let (mut io, unread) = node.into_socket();
    assert_eq!(unread, "\r\nearly frame");
    io.write_all(b"frame").await.unwrap();
}

/// Like `after_head`, with a real socket.
async fn after_head_over_tcp(sent: &str) -> (HttpConnection<Io>, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    client.write_all(sent.as_bytes()).await.unwrap();

    let mut node = HttpConnection::new(Io::Left(listener.accept().await.unwrap().0));
    node.next_request().await.unwrap();
    (node, client)
}

#[tokio::test]
async fn input_below_the_low_water_mark_arrives_after_the_batch_has_timed_out() {
    let (mut node, mut client) = after_head_over_tcp(CHUNKED).await;
    let began = Instant::now();

    let mut piece = pin!(node.receive(100_000));
    assert!(piece.as_mut().now_or_never().is_none());
    client.write_all(b"5\r\nshort\r\n0\r\n\r\n").await.unwrap();

    assert_eq!(piece.await.unwrap(), "short");
    assert!(began.elapsed() >= BATCH_MAX);
}

#[tokio::test]
async fn a_socket_comes_back_without_a_low_water_mark() {
    let (mut node, mut client) = after_head_over_tcp(CHUNKED).await;
    assert!(node.receive(100_000).now_or_never().is_none());

    let (mut io, _) = node.into_socket();
    client.write_u8(7).await.unwrap();
    assert_eq!(timeout(LINGER_MAX, io.read_u8()).await.unwrap().unwrap(), 7);
}
