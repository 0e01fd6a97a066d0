//! A certificate is renewed while the node runs, as certbot, cert-manager or a person does it.

use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use conclave_testkit::net::{self, talk};
use conclave_testkit::{Cluster, poll};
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

#[test]
fn a_node_is_unready_only_while_a_ready_node_has_a_better_certificate() {
    let valid = SelfSigned::of("localhost");
    let expired = SelfSigned::ending((2001, 2, 3));
    let misnamed = SelfSigned::of("other.example");

    let settings = "shards = 1\nc2s_tls = ['127.0.0.1:0']\nhttp = ['127.0.0.1:0']\ncertificate = 'cert.pem'\nkey = 'key.pem'\n";
    let mut cluster = Cluster::new(CONCLAVE, 3, settings);
    for machine in cluster.all() {
        expired.store(&cluster[machine].home);
    }
    cluster.grow(cluster.all());
    for machine in cluster.all() {
        await_readiness(&cluster, machine, 200, "ok");
    }

    valid.store(&cluster[3].home);
    cluster.run(3, "reload").success();
    await_readiness(&cluster, 1, 503, "the certificate of this node expired on 2001-02-03, and node 3 has a better one");

    cluster.stop([2]);
    misnamed.store(&cluster[2].home);
    cluster.start([2]);
    await_readiness(&cluster, 2, 503, "the certificate of this node is not valid for localhost, and node 3");
    await_readiness(&cluster, 3, 200, "ok");

    // A drained node still answers its peers.
    cluster.run(3, "cluster drain --self --wait").success();
    await_readiness(&cluster, 2, 200, "ok");

    cluster.crash([2]);
    cluster.stop([3]);
    expired.store(&cluster[3].home);
    cluster.start_unbalanced([3]);
    await_readiness(&cluster, 1, 200, "ok");
    await_readiness(&cluster, 3, 200, "ok");
}

fn await_readiness(cluster: &Cluster, machine: usize, status: u16, text: &str) {
    let http = cluster.node(machine).status().addresses.http[0];
    poll(LIMIT, Duration::from_millis(50), || {
        let said = net::get(http, "/readyz", Some(LIMIT));
        let is_expected = said.starts_with(&format!("HTTP/1.1 {status} ")) && said.contains(&format!("\r\n\r\n{text}"));
        if is_expected { Ok(()) } else { Err(format!("node {machine}: {said}")) }
    });
}
