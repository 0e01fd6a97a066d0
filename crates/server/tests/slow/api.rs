//! The HTTP API at several nodes, at a frozen one, and over IPv6.

mod audit;
mod operating;
mod posts;

use std::io::BufReader;
use std::net::TcpStream;

use tokio_rustls::rustls::StreamOwned;

use crate::common::api::{address, ask};
use crate::common::{CONCLAVE, SelfSigned, tls_client};

/// This address leads to this machine, but does not count as one that only this machine reaches.
#[test]
fn other_machines_have_to_speak_tls() {
    let dir = tempfile::tempdir().unwrap();
    let own = SelfSigned::of("localhost");
    own.store(dir.path());
    let settings = "domain = \"localhost\"\nc2s = [\"127.0.0.1:0\"]\nc2s_tls = [\"127.0.0.1:0\"]\ncertificate = \"cert.pem\"\n\
                    key = \"key.pem\"\napi = [\"[::ffff:127.0.0.1]:0\"]\n";
    let node = CONCLAVE.serve(dir.path(), settings);
    let address = address(&node.await_said("HTTP API on https://"));
    let tls = tls_client(own.certificate.der().clone());
    let mut stream = BufReader::new(StreamOwned::new(tls, TcpStream::connect(address).unwrap()));
    let said = ask(&mut stream, "GET /v1/openapi.json", &[], b"");
    assert_eq!((said.status, said.json()["openapi"].as_str()), (200, Some("3.1.0")));
}
