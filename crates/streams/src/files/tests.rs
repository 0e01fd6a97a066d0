use hyper::StatusCode;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use tokio::time::Instant;

use super::*;
use crate::http::tests::{exchange, parse};

fn request(fields: &str) -> FileRequest {
    request_of("GET", "1.1", fields)
}

fn request_of(method: &str, version: &str, fields: &str) -> FileRequest {
    let head = format!("{method} /files/a/b HTTP/{version}\r\n{fields}\r\n\r\n");
    FileRequest::of(&parse(&head)).unwrap()
}

#[test]
fn a_range_is_served_refused_or_ignored() {
    for (fields, expected) in [
        ("Range: bytes=0-0", Wanted::Part(0..1)),
        ("range: bytes=4-", Wanted::Part(4..10)),
        ("Range: bytes=-3", Wanted::Part(7..10)),
        ("Range: bytes=-30", Wanted::Part(0..10)),
        ("Range: bytes=9-99999999999999999999999", Wanted::Part(9..10)),
        ("Range: bytes=10-", Wanted::Beyond),
        ("Range: bytes=-0", Wanted::Beyond),
        ("Range: bytes=5-4", Wanted::Whole),
        ("Range: bytes=0-1,4-5", Wanted::Whole),
        ("Range: lines=0-1", Wanted::Whole),
        ("Range: bytes=1-2\r\nIf-Range: \"t\"", Wanted::Part(1..3)),
        ("Range: bytes=1-2\r\nIf-Range: W/\"t\"", Wanted::Whole),
        ("If-None-Match: \"s\", W/\"t\"", Wanted::Nothing),
        ("If-None-Match: \"tt\"", Wanted::Whole),
    ] {
        assert_eq!(request(fields).wanted(10, "\"t\""), expected, "{fields}");
    }
}

#[test]
fn a_body_needs_one_unambiguous_length() {
    for (fields, expected) in [
        ("content-length: 7", "Some(7)"),
        ("Transfer-Encoding: Chunked", "None"),
        ("Transfer-Encoding: gzip, chunked", " 411 "),
        ("Transfer-Encoding: gzip\r\nTransfer-Encoding: chunked", " 411 "),
        ("Transfer-Encoding: chunked\u{a0}", " 400 "),
        ("Transfer-Encoding: chunked\r\nTransfer-Encoding: gzip", " 400 "),
        ("Host: h", " 411 "),
        ("Content-Length: 7\r\nContent-Length: 8", " 400 "),
        ("Content-Length: +7", " 400 "),
    ] {
        let respond = |head| match FileRequest::of(&head).unwrap().body_length() {
            Ok(length) => Reply::text(StatusCode::OK, &format!("{length:?}")),
            Err(failure) => failure.into_reply().unwrap(),
        };
        let response = exchange(&format!("PUT /files/a/b HTTP/1.1\r\n{fields}\r\n\r\n"), respond);

        assert!(response.contains(expected), "{fields}: {response}");
        assert!(response.starts_with("HTTP/1.1 200 ") || response.contains("Connection: close"), "{fields}: {response}");
    }
}

#[test]
fn no_request_follows_an_unread_body_or_a_wish_to_close() {
    for (method, version, fields, expected) in [
        ("GET", "1.1", "Host: h", true),
        ("GET", "1.1", "Content-Length: 0", true),
        ("PUT", "1.1", "Content-Length: 7", true),
        ("GET", "1.0", "Host: h", false),
        ("GET", "1.1", "Connection: TE, Close", false),
        ("GET", "1.1", "Content-Length: 7", false),
        ("OPTIONS", "1.1", "Transfer-Encoding: chunked", false),
    ] {
        assert_eq!(request_of(method, version, fields).allows_another(), expected, "{method} {version} {fields}");
    }
}

#[test]
fn a_stalled_or_invalid_body_gets_its_status() {
    for (kind, expected) in
        [(io::ErrorKind::TimedOut, 408), (io::ErrorKind::InvalidData, 400), (io::ErrorKind::InvalidInput, 400)]
    {
        assert_eq!(Failure::of_body(kind.into()).into_reply().unwrap().status.as_u16(), expected);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(363), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_part_lies_within_its_file(text in "([0-9]{0,2}|9{22})-([0-9]{0,2}|9{22}|[-, é]{2})", size in 1..100_u64) {
        if let Wanted::Part(range) = request(&format!("Range: bytes={text}")).wanted(size, "\"t\"") {
            prop_assert!(range.start < range.end && range.end <= size);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_idle_connection_ends() {
    let (node, _client) = tokio::io::duplex(4);
    let began = Instant::now();
    assert!(next_request(&mut HttpConnection::new(node)).await.is_none());
    assert_eq!(began.elapsed().as_secs(), IDLE_MAX.as_secs());
}
