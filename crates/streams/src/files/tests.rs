use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use tokio::time::Instant;

use super::*;

fn request(fields: &str) -> FileRequest {
    FileRequest::parse(format!("GET /files/a/b HTTP/1.1\r\n{fields}\r\n\r\n").as_bytes()).unwrap()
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
        ("content-length: 7", Ok(7)),
        ("Host: h", Err("411")),
        ("Content-Length: 7\r\nTransfer-Encoding: chunked", Err("411")),
        ("Content-Length: 7\r\nContent-Length: 8", Err("400")),
        ("Content-Length: +7", Err("400")),
    ] {
        assert_eq!(request(fields).length().map_err(status), expected.map_err(str::to_owned), "{fields}");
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
    let trickle = async {
        for byte in *b"slow" {
            tokio::time::sleep(STALL_MAX / 2).await;
            client.write_u8(byte).await.unwrap();
        }
    };
    assert_eq!(tokio::join!(receive(&mut node, 4), trickle).0.unwrap(), "slow");
    let began = Instant::now();
    assert_eq!(status(receive(&mut node, 1).await.unwrap_err()), "408");
    assert_eq!(send(&mut node, b"never read").await.unwrap_err().kind(), io::ErrorKind::TimedOut);
    assert_eq!(began.elapsed().as_secs(), 2 * STALL_MAX.as_secs());
}
