//! Clients behind a balancer, which says by the PROXY protocol who they are.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

use conclave_testkit::net::talk;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::{ClientConnection, StreamOwned};

use crate::common::{DevServer, HEADER, LIMIT, RawClient, tls_client};

/// One connection for each client, and this machine is a balancer.
const SETTINGS: [(&str, &str); 3] =
    [("CONCLAVE_PROXY_PROTOCOL_FROM", "127.0.0.1"), ("CONCLAVE_CONNECTIONS_PER_ADDRESS_MAX", "1"), ("CONCLAVE_LOG", "info")];

/// A client of version 1 of the protocol, which has sent its header.
fn passed_on(server: &DevServer, from: &str) -> RawClient {
    let mut client = server.connect();
    client.send(&format!("PROXY TCP4 {from} 10.0.0.1 40000 5222\r\n{}", *HEADER));
    client
}

fn count(server: &DevServer, metric: &str) -> u64 {
    let metrics = server.metrics();
    let line = metrics.lines().find_map(|line| line.strip_prefix(metric)).unwrap_or_else(|| panic!("no {metric}: {metrics}"));
    line.trim().parse().unwrap()
}

#[test]
fn the_limits_are_for_the_clients_and_not_for_the_balancer() {
    let server = DevServer::start_with(&SETTINGS);
    let mut one = passed_on(&server, "192.0.2.1");
    one.until("</stream:features>");
    let mut other = passed_on(&server, "192.0.2.2");
    other.until("</stream:features>");

    let refused = passed_on(&server, "192.0.2.1").rest();
    assert!(refused.contains("<policy-violation") && refused.ends_with("</stream:stream>"), "{refused}");
    assert_eq!(count(&server, "conclave_turned_away_total{why=\"connections_per_address_max\"}"), 1);
    let said = server.dev.said();
    let line = said.lines().find(|line| line.contains("connection rejected")).unwrap_or_else(|| panic!("{said}"));
    assert!(line.contains("192.0.2.1") && line.contains("connections_per_address_max"), "{line}");
}

#[test]
fn ipv6_clients_are_counted_by_their_prefix_and_unnamed_ones_are_not_counted() {
    let server = DevServer::start_with(&SETTINGS);
    let named = |address| format!("TCP6 {address} 2001:db8:ffff::1 40000 5222");
    let mut open = Vec::new();
    for (header, is_served) in [
        (named("2001:db8:0:1::1"), true),
        (named("2001:db8:0:2::1"), true),
        (named("2001:db8:0:1::2"), false),
        ("UNKNOWN".to_owned(), true),
        ("UNKNOWN".to_owned(), true),
    ] {
        let mut client = server.connect();
        client.send(&format!("PROXY {header}\r\n{}", *HEADER));
        assert_eq!(client.until("</stream:").contains("<stream:features>"), is_served, "{header}");
        open.push(client);
    }
}

#[test]
fn a_balancer_has_to_name_its_client() {
    let server = DevServer::start_with(&SETTINGS);
    // A check of health connects and closes, which is nothing to count.
    drop(server.connect());
    let mut silent = server.connect();
    silent.send(&HEADER);
    assert_eq!(silent.rest(), "");
    assert_eq!(count(&server, "conclave_turned_away_total{why=\"proxy_protocol\"}"), 1);
}

/// Version 2 for the client 192.0.2.9, with something that this server does not know after its address.
fn binary_header() -> Vec<u8> {
    let addresses = [&[192, 0, 2, 9, 10, 0, 0, 1][..], &40000_u16.to_be_bytes(), &5223_u16.to_be_bytes()].concat();
    let extra = [0xE0, 0, 2, 7, 7];
    let length = u8::try_from(addresses.len() + extra.len()).unwrap();
    [b"\r\n\r\n\0\r\nQUIT\n", &[0x21, 0x11, 0, length][..], &addresses, &extra].concat()
}

fn secure(server: &DevServer, address: SocketAddr) -> StreamOwned<ClientConnection, TcpStream> {
    let mut tcp = TcpStream::connect(address).unwrap();
    tcp.set_read_timeout(Some(LIMIT)).unwrap();
    tcp.write_all(&binary_header()).unwrap();
    StreamOwned::new(tls_client(CertificateDer::from_pem_file(server.dir().join("ca.pem")).unwrap()), tcp)
}

#[test]
fn tls_begins_right_after_the_header() {
    let server = DevServer::start_with(&SETTINGS);
    let mut client = secure(&server, server.c2s_tls);
    talk(&mut client, &HEADER, "</stream:features>");
    let mut refused = String::new();
    secure(&server, server.c2s_tls).read_to_string(&mut refused).unwrap();
    assert!(refused.contains("<policy-violation"), "a second client of the same address is told why: {refused}");
}

#[test]
fn clients_above_the_limit_of_all_are_told_so_and_the_log_has_one_line() {
    let server = DevServer::start_with(&[("CONCLAVE_CONNECTIONS_MAX", "2"), ("CONCLAVE_LOG", "info")]);
    // A connection of `dev` itself may still have a place.
    let (mut served, mut refused) = (Vec::new(), 0);
    while refused < 3 {
        let mut client = server.connect();
        client.send(&HEADER);
        match client.until("</stream:").contains("<resource-constraint") {
            true => refused += 1,
            false => served.push(client),
        }
        assert!(served.len() <= 2);
    }
    let said = server.dev.said();
    assert_eq!(said.matches("the node has reached `connections_max`").count(), 1, "{said}");
}

#[test]
fn for_anybody_else_the_header_is_no_xml() {
    let server = DevServer::start();
    let refused = passed_on(&server, "192.0.2.1").rest();
    assert!(refused.contains("<stream:error>") && !refused.contains("<stream:features>"), "{refused}");
}

#[test]
fn a_header_from_an_unlisted_address_is_explained() {
    for header in [b"PROXY UNKNOWN\r\n".to_vec(), binary_header()] {
        let server = DevServer::start_with(&[("CONCLAVE_LOG", "info")]);
        let answer_of = |address| {
            let mut client = RawClient::connect(address);
            client.send_bytes(&header);
            client.rest()
        };

        answer_of(server.c2s_tls);
        let said = server.dev.said();
        assert!(said.contains("sent a PROXY protocol header") && said.contains("`proxy_protocol_from`"), "{said}");

        let port = server.websocket.rsplit(':').next().unwrap().split('/').next().unwrap();
        let answer = answer_of(SocketAddr::new(server.c2s.ip(), port.parse().unwrap()));
        assert!(answer.contains("check `proxy_protocol_from`"), "{answer}");
    }
}
