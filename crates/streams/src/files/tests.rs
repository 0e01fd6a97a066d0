use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use tokio::time::Instant;

use super::*;

fn request(fields: &str) -> FileRequest {
    request_of("GET", "1.1", fields)
}

fn request_of(method: &str, version: &str, fields: &str) -> FileRequest {
    let head = format!("{method} /files/a/b HTTP/{version}\r\n{fields}\r\n\r\n");
    FileRequest::take(&mut head.as_str().into()).unwrap()
}

fn status(failure: Failure) -> String {
    failure.into_response(true).unwrap()[9..12].to_owned()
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
        ("content-length: 7", Ok(Body::Rest(7))),
        ("Transfer-Encoding: Chunked", Ok(Body::ChunkSize)),
        ("Transfer-Encoding: gzip, chunked", Err("411")),
        ("Transfer-Encoding: chunked\u{a0}", Err("411")),
        ("Transfer-Encoding: chunked\r\nTransfer-Encoding: gzip", Err("411")),
        ("Host: h", Err("411")),
        ("Content-Length: 7\r\nTransfer-Encoding: chunked", Err("411")),
        ("Content-Length: 7\r\nContent-Length: 8", Err("400")),
        ("Content-Length: +7", Err("400")),
    ] {
        assert_eq!(request_of("PUT", "1.1", fields).body().map_err(status), expected.map_err(str::to_owned), "{fields}");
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
        ("GET", "1.1", "Content-Length: 0\r\nContent-Length: 7", false),
        ("OPTIONS", "1.1", "Transfer-Encoding: chunked", false),
    ] {
        assert_eq!(request_of(method, version, fields).allows_another(), expected, "{method} {version} {fields}");
    }
}

#[test]
fn chunks_give_the_same_content_however_they_arrive() {
    let sent = b"2\r\nab\r\n0A;name=value\r\n0\r\n\r\n56789\r\n0\r\nTrailer: t\r\n\r\nGET";
    for step in 1..=sent.len() {
        let mut body = Body::ChunkSize;
        let mut input = BytesMut::new();
        let mut content = BytesMut::new();
        for arrived in sent.chunks(step) {
            input.extend_from_slice(arrived);
            body.decode(&mut input, &mut content).unwrap();
        }

        assert_eq!(body, Body::ENDED);
        assert_eq!(content, "ab0\r\n\r\n56789");
        assert_eq!(input, "GET");
    }
}

#[test]
fn an_invalid_chunk_is_refused() {
    let endless = format!("1;{}", "a".repeat(5000));
    for sent in ["\r\n", "+1\r\n", "1\n", "1;a\nb\r\n", "1\r\nab\r\n", "10000000000000000\r\n", "0\r\nGET /\r\n", &endless] {
        let decoded = Body::ChunkSize.decode(&mut sent.into(), &mut BytesMut::new());
        assert_eq!(decoded.map_err(status), Err("400".to_owned()), "{sent:?}");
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
async fn a_slow_transfer_goes_on_and_a_stalled_one_ends() {
    let (mut node, mut client) = tokio::io::duplex(4);
    let mut input = BytesMut::new();
    let mut body = Body::Rest(5);
    let trickle = async {
        for byte in *b"slow" {
            tokio::time::sleep(STALL_MAX / 2).await;
            client.write_u8(byte).await.unwrap();
        }
    };
    assert_eq!(tokio::join!(receive(&mut node, &mut input, &mut body, 4), trickle).0.unwrap(), "slow");
    let began = Instant::now();
    assert_eq!(status(receive(&mut node, &mut input, &mut body, 1).await.unwrap_err()), "408");
    assert_eq!(send(&mut node, b"never read").await.unwrap_err().kind(), io::ErrorKind::TimedOut);
    assert_eq!(began.elapsed().as_secs(), 2 * STALL_MAX.as_secs());
}

#[tokio::test(start_paused = true)]
async fn an_idle_connection_ends() {
    let (mut node, _client) = tokio::io::duplex(4);
    let began = Instant::now();
    assert!(!has_next_request(&mut node, &mut BytesMut::new()).await);
    assert_eq!(began.elapsed().as_secs(), IDLE_MAX.as_secs());
}
