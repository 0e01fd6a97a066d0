use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

/// What a balancer with HAProxy's `send-proxy-v2` sends.
fn of_version_2(client: SocketAddr, balancer: SocketAddr, extra: &[u8]) -> Vec<u8> {
    let (family, addresses) = match (client.ip(), balancer.ip()) {
        (IpAddr::V4(client), IpAddr::V4(balancer)) => (0x11, [client.octets(), balancer.octets()].concat()),
        (IpAddr::V6(client), IpAddr::V6(balancer)) => (0x21, [client.octets(), balancer.octets()].concat()),
        _ => panic!("both are of one family"),
    };
    let ports = [client.port().to_be_bytes(), balancer.port().to_be_bytes()].concat();
    let length = u16::try_from(addresses.len() + ports.len() + extra.len()).unwrap().to_be_bytes();
    [SIGNATURE, &[0x21, family], &length, &addresses, &ports, extra].concat()
}

fn of_version_1(client: SocketAddr, balancer: SocketAddr) -> Vec<u8> {
    let family = if client.is_ipv4() { "TCP4" } else { "TCP6" };
    format!("PROXY {family} {} {} {} {}\r\n", client.ip(), balancer.ip(), client.port(), balancer.port()).into_bytes()
}

/// Reads as the node does: asks for what is missing until the header is whole. Returns how many bytes it took.
fn read(bytes: &[u8]) -> Result<(Option<SocketAddr>, usize), String> {
    let mut taken = 0;
    loop {
        match progress(&bytes[..taken]).map_err(|cause| cause.to_string())? {
            HeaderProgress::Client(client) => return Ok((client, taken)),
            HeaderProgress::Lacks(number) => {
                assert!(number > 0 && taken + number <= HEAD_BYTES + REST_BYTES_MAX);
                taken += number;
            }
        }
        if taken > bytes.len() {
            return Err("the end comes too early".to_owned());
        }
    }
}

fn two() -> impl Strategy<Value = (SocketAddr, SocketAddr)> {
    let v4 = any::<([u8; 4], u16, [u8; 4], u16)>()
        .prop_map(|(a, p, b, q)| (SocketAddr::new(a.into(), p), SocketAddr::new(b.into(), q)));
    let v6 = any::<([u8; 16], u16, [u8; 16], u16)>()
        .prop_map(|(a, p, b, q)| (SocketAddr::new(a.into(), p), SocketAddr::new(b.into(), q)));
    prop_oneof![v4, v6]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn the_client_is_found_and_what_follows_the_header_is_left(
        (client, balancer) in two(),
        extra in prop::collection::vec(any::<u8>(), 0..300),
        following in prop::collection::vec(any::<u8>(), 0..40),
    ) {
        let found = Some(SocketAddr::new(client.ip().to_canonical(), client.port()));
        for header in [of_version_1(client, balancer), of_version_2(client, balancer, &extra)] {
            prop_assert_eq!(read(&[&header[..], &following].concat()), Ok((found, header.len())));
            prop_assert!(read(&header[..header.len() - 1]).is_err());
        }
    }

    #[test]
    fn no_bytes_make_it_panic_or_read_without_end(
        (client, balancer) in two(),
        at in any::<prop::sample::Index>(),
        byte in any::<u8>(),
        any in prop::collection::vec(any::<u8>(), 0..200),
    ) {
        for mut header in [of_version_1(client, balancer), of_version_2(client, balancer, &any)] {
            let at = at.index(header.len());
            header[at] = byte;
            let _ = read(&header);
        }
        let _ = read(&any);
        let _ = read(&[SIGNATURE, &any].concat());
        let _ = read(&[b"PROXY ", &any[..]].concat());
    }
}

#[test]
fn lines_of_version_1_are_taken_by_the_letter() {
    let of = |line: &str| read(line.as_bytes()).map(|(client, _)| client.map(|client| client.to_string()));
    for (line, client) in [
        ("PROXY TCP4 192.0.2.7 10.0.0.1 56324 5222\r\n", Some("192.0.2.7:56324")),
        ("PROXY TCP6 2001:db8::7 2001:db8::1 1 2\r\n", Some("[2001:db8::7]:1")),
        ("PROXY TCP6 ::ffff:192.0.2.7 ::1 1 2\r\n", Some("192.0.2.7:1")),
        ("PROXY UNKNOWN\r\n", None),
        ("PROXY UNKNOWN ffff::1 what ever\r\n", None),
    ] {
        assert_eq!(of(line), Ok(client.map(str::to_owned)), "{line}");
    }
    let long = format!("PROXY UNKNOWN {}\r\n", "x".repeat(100));
    for (line, why) in [
        ("<?xml version='1.0'?><stream:stream", "signature is missing"),
        ("PROXY TCP4 192.0.2.7 10.0.0.1 56324 5222\n<stream:stream", "does not end with CRLF"),
        ("PROXY TCP4 192.0.2.7 10.0.0.1 70000 5222\r\n", "is invalid"),
        ("PROXY TCP4 192.0.2.7 10.0.0.1 +7 5222\r\n", "is invalid"),
        ("PROXY TCP4 ::1 10.0.0.1 7 5222\r\n", "is invalid"),
        ("PROXY TCP4 192.0.2.7  10.0.0.1 7 5222\r\n", "neither TCP4"),
        ("PROXY UDP4 192.0.2.7 10.0.0.1 7 5222\r\n", "neither TCP4"),
        (&long, "does not end with CRLF"),
    ] {
        let refused = of(line).unwrap_err();
        assert!(refused.contains(why), "{line}: {refused}");
    }
}

#[test]
fn version_2_may_speak_for_the_balancer_itself() {
    let header = |command: u8, family: u8, rest: &[u8]| {
        let length = u16::try_from(rest.len()).unwrap().to_be_bytes();
        read(&[SIGNATURE, &[command, family], &length, rest].concat()).map(|(client, _)| client)
    };
    assert_eq!(header(0x20, 0x00, &[]), Ok(None), "a check of health");
    assert_eq!(header(0x20, 0x11, &[7; 12]), Ok(None));
    assert_eq!(header(0x21, 0x00, &[]), Ok(None), "of nobody known");
    assert_eq!(header(0x21, 0x31, &[0; 216]), Ok(None), "a Unix socket");
    for (command, family, length, why) in [
        (0x11, 0x11, 12, "version"),
        (0x22, 0x11, 12, "command"),
        (0x21, 0x12, 12, "TCP"),
        (0x21, 0x11, 11, "too short"),
        (0x21, 0x21, 12, "too short"),
        (0x21, 0x11, REST_BYTES_MAX + 1, "longer than 8 KiB"),
    ] {
        assert!(header(command, family, &vec![0; length]).unwrap_err().contains(why), "{command:x} {family:x} {length}");
    }
}
