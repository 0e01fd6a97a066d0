//! A certificate is renewed while the node runs, as certbot, cert-manager or a person does it.

use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use conclave_testkit::net::talk;
use conclave_testkit::poll;
use rustix::process::Signal;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::{ClientConnection, StreamOwned};

use crate::common::{CONCLAVE, HEADER, LIMIT, Reach, SelfSigned, tls_client};

const SETTINGS: &str = "domain = \"localhost\"\nshards = 1\nc2s = [\"127.0.0.1:0\"]\nc2s_tls = [\"127.0.0.1:0\"]\ncertificate = \"cert.pem\"\nkey = \"key.pem\"\n";

type Secure = StreamOwned<ClientConnection, TcpStream>;

/// Connects with TLS from the first byte. The client trusts only this certificate.
fn connect(address: SocketAddr, trusted: &SelfSigned) -> Result<Secure, std::io::Error> {
    let mut tcp = TcpStream::connect(address)?;
    tcp.set_read_timeout(Some(LIMIT))?;
    let mut tls = tls_client(trusted.certificate.der().clone());
    while tls.is_handshaking() {
        tls.complete_io(&mut tcp)?;
    }
    Ok(StreamOwned::new(tls, tcp))
}

fn shown(client: &Secure) -> &CertificateDer<'static> {
    &client.conn.peer_certificates().unwrap()[0]
}

fn greeted(client: &mut Secure) {
    talk(client, &HEADER, "</stream:features>");
}

#[test]
fn a_renewed_certificate_is_taken_and_nobody_is_disconnected() {
    let dir = tempfile::tempdir().unwrap();
    let [old, new, other] = [(); 3].map(|()| SelfSigned::ending((2100, 1, 1)));
    old.store(dir.path());
    let mut node = CONCLAVE.serve(dir.path(), SETTINGS);
    let address = node.status().addresses.c2s_tls[0];
    let mut before = connect(address, &old).unwrap();
    assert_eq!(shown(&before), old.certificate.der());

    new.store(dir.path());
    node.signal(Signal::HUP);
    node.await_said("reloaded the certificate from");
    assert_eq!(shown(&connect(address, &new).unwrap()), new.certificate.der());
    greeted(&mut before);

    // The key does not belong to the certificate, so the node keeps the pair that it has.
    std::fs::write(dir.path().join("key.pem"), other.key.serialize_pem()).unwrap();
    node.signal(Signal::HUP);
    let why = node.await_said("the new one cannot be used: ");
    assert!(why.contains("key.pem does not match the certificate in "), "{why}");
    assert_eq!(shown(&connect(address, &new).unwrap()), new.certificate.der());

    // The node finds the new files without a signal.
    other.store(dir.path());
    poll(LIMIT, Duration::from_millis(50), || connect(address, &other).map_err(|_| "the third certificate did not come"));
    for signal in [Signal::USR1, Signal::USR2] {
        node.signal(signal);
    }
    greeted(&mut connect(address, &other).unwrap());
    assert!(node.end(Signal::TERM).success());
}

#[test]
fn a_certificate_that_has_ended_is_warned_of() {
    let dir = tempfile::tempdir().unwrap();
    SelfSigned::ending((2001, 2, 3)).store(dir.path());
    let node = CONCLAVE.serve(dir.path(), SETTINGS);
    assert!(node.said().contains("cert.pem expired on 2001-02-03: clients reject it"), "{}", node.said());
}
