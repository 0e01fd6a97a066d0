//! Our certificate is for server use only, and other servers refuse it.

use std::io::Write;
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;

use conclave_testkit::authority::Issued;
use conclave_testkit::net::talk;
use conclave_testkit::{STEP_LIMIT, within};
use conclave_xmpp::ns;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::server::danger::ClientCertVerifier;
use tokio_rustls::rustls::version::{TLS12, TLS13};
use tokio_rustls::rustls::{RootCertStore, ServerConfig, ServerConnection, StreamOwned, SupportedProtocolVersion};

use crate::common::sites::{ALLOWS_LOOPBACK, Site, World};

const WARNING: &str = "`certificate` is for server use only";

type Stream = StreamOwned<ServerConnection, TcpStream>;

/// A server with direct TLS, which the test plays.
struct Peer {
    domain: &'static str,
    listener: TcpListener,
    config: Arc<ServerConfig>,
}

impl Peer {
    fn listen(
        world: &World,
        domain: &'static str,
        version: &'static SupportedProtocolVersion,
        verifier: Arc<dyn ClientCertVerifier>,
    ) -> Peer {
        let dir = tempfile::tempdir().unwrap();
        world.authority.issue(dir.path(), domain, Issued::Valid);
        let certificate = CertificateDer::from_pem_file(dir.path().join("cert.pem")).unwrap();
        let key = PrivateKeyDer::from_pem_file(dir.path().join("key.pem")).unwrap();
        let builder = ServerConfig::builder_with_provider(conclave_node::crypto_provider()).with_protocol_versions(&[version]);
        let config = builder.unwrap().with_client_cert_verifier(verifier).with_single_cert(vec![certificate], key).unwrap();

        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        world.names.point("xmpps-server", domain, listener.local_addr().unwrap());
        Peer { domain, listener, config: Arc::new(config) }
    }

    fn accept(&self) -> std::io::Result<Stream> {
        let (mut tcp, _) = within(STEP_LIMIT, "the gateway's connection", || self.listener.accept().ok());
        tcp.set_read_timeout(Some(STEP_LIMIT)).unwrap();

        let mut tls = ServerConnection::new(self.config.clone()).unwrap();
        tls.complete_io(&mut tcp)?;
        Ok(StreamOwned::new(tls, tcp))
    }

    /// Offers EXTERNAL on the next connection, and reads up to `answer`.
    fn offer_external(&self, answer: &str) -> Stream {
        let header = format!("<stream:stream xmlns='{}' xmlns:stream='{}' id='i' version='1.0'>", ns::SERVER, ns::STREAM);
        let external = format!("<mechanisms xmlns='{}'><mechanism>EXTERNAL</mechanism></mechanisms>", ns::SASL);

        let mut stream = self.accept().unwrap();
        talk(&mut stream, &format!("{header}<stream:features>{external}</stream:features>"), answer);
        stream
    }

    fn refuse_external(&self) {
        let failure = format!("<failure xmlns='{}'><not-authorized/><text>wrong purpose</text></failure>", ns::SASL);
        talk(&mut self.offer_external("</auth>"), &(failure + "</stream:stream>"), "</stream:stream>");
    }

    fn get_greeting_after_dialback(&self) {
        let valid = format!("<result xmlns='{}' from='{}' to='a.example' type='valid'/>", ns::DIALBACK, self.domain);
        talk(&mut self.offer_external("</db:result>"), &valid, "hello</body>");
    }

    fn greeting(&self) -> String {
        format!("<message type='chat' to='puck@{}'><body>hello</body></message>", self.domain)
    }
}

/// Takes a client without a certificate, but none with a certificate for servers.
fn demanding_client_use(site: &Site) -> Arc<dyn ClientCertVerifier> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(site.dir.path().join("ca.pem")).unwrap()).unwrap();

    let builder = WebPkiClientVerifier::builder_with_provider(roots.into(), conclave_node::crypto_provider());
    builder.allow_unauthenticated().build().unwrap()
}

#[test]
fn a_refusal_in_the_handshake_leads_to_dialback_without_the_certificate() {
    let world = World::new();
    let site = world.site("a.example", Issued::ServerOnly, ALLOWS_LOOPBACK);
    let mut ann = site.user();

    for (domain, version) in [("b.example", &TLS12), ("c.example", &TLS13)] {
        let peer = Peer::listen(&world, domain, version, demanding_client_use(&site));
        ann.send(&peer.greeting());

        assert!(peer.accept().is_err());
        peer.get_greeting_after_dialback();
        site.node.await_said(&format!("reached {domain} by dialback without our certificate"));
    }
}

#[test]
fn a_close_after_external_leads_to_dialback_and_a_failure_of_both_names_the_cause() {
    let world = World::new();
    let site = world.site("a.example", Issued::ServerOnly, ALLOWS_LOOPBACK);
    let mut ann = site.user();
    let [with_dialback, without] =
        ["b.example", "c.example"].map(|domain| Peer::listen(&world, domain, &TLS13, WebPkiClientVerifier::no_client_auth()));

    ann.send(&without.greeting());
    without.refuse_external();
    without.offer_external("</db:result>").write_all(b"<stream:error><not-authorized/></stream:error>").unwrap();
    ann.until("<remote-server-not-found");
    assert!(site.node.await_said("EXTERNAL with not-authorized (wrong purpose)").contains(WARNING));

    ann.send(&with_dialback.greeting());
    with_dialback.refuse_external();
    with_dialback.get_greeting_after_dialback();
}

#[test]
fn only_a_certificate_for_servers_gets_the_warning() {
    let (valid, for_servers) = World::new().pair();
    assert!(for_servers.node.said().contains(WARNING));
    assert!(!valid.node.said().contains(WARNING));
}
