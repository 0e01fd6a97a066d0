//! A client over TLS.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Arc;

use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::version::TLS13;
use tokio_rustls::rustls::{ClientConfig, ClientConnection, Error, RootCertStore, StreamOwned, SupportedProtocolVersion};

use super::{DevServer, HEADER, LIMIT, RawClient};

pub const STARTTLS: &str = "<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>";

pub const PROCEED: &str = "<proceed xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>";

pub struct Secure {
    pub tls: StreamOwned<ClientConnection, TcpStream>,
    received: String,
}

impl Secure {
    /// Connects with STARTTLS and TLS 1.3.
    pub fn start(server: &DevServer) -> Secure {
        Secure::handshake(starttls(server.open()), config(server, &[&TLS13], &[]), "localhost").unwrap()
    }

    /// Connects to any node of the server, with TLS from the first byte.
    pub fn direct_at(server: &DevServer, address: &str) -> Secure {
        Secure::handshake(TcpStream::connect(address).unwrap(), config(server, &[&TLS13], &[]), "localhost").unwrap()
    }

    pub fn handshake(mut tcp: TcpStream, config: ClientConfig, name: &'static str) -> Result<Secure, Error> {
        tcp.set_read_timeout(Some(LIMIT)).unwrap();
        let mut tls = ClientConnection::new(Arc::new(config), ServerName::try_from(name).unwrap()).unwrap();
        while tls.is_handshaking() {
            tls.complete_io(&mut tcp).map_err(|cause| cause.downcast::<Error>().unwrap())?;
        }
        Ok(Secure { tls: StreamOwned::new(tls, tcp), received: String::new() })
    }

    pub fn send(&mut self, text: &str) {
        self.tls.write_all(text.as_bytes()).unwrap();
    }

    /// Reads until `what` has come. Returns everything up to its end.
    #[track_caller]
    pub fn until(&mut self, what: &str) -> String {
        loop {
            if let Some(at) = self.received.find(what) {
                let rest = self.received.split_off(at + what.len());
                return std::mem::replace(&mut self.received, rest);
            }
            assert!(self.read(), "\"{what}\" did not come, but: {}", self.received);
        }
    }

    /// Sends `text`, and reads until `what` has come.
    #[track_caller]
    pub fn ask(&mut self, text: &str, what: &str) -> String {
        self.send(text);
        self.until(what)
    }

    /// Reads until TLS announces the end.
    pub fn rest(&mut self) -> String {
        while self.read() {}
        std::mem::take(&mut self.received)
    }

    fn read(&mut self) -> bool {
        let mut buffer = [0; 4096];
        let length = self.tls.read(&mut buffer).unwrap();
        self.received.push_str(std::str::from_utf8(&buffer[..length]).unwrap());
        length > 0
    }

    /// Opens a stream, and returns the features.
    pub fn header(&mut self) -> String {
        self.ask(&HEADER, "</stream:features>")
    }

    /// Binds a resource after the login.
    pub fn bind(&mut self, resource: &str) {
        self.header();
        let bind = format!("<bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>{resource}</resource></bind>");
        self.ask(&format!("<iq type='set' id='b'>{bind}</iq>"), &format!("<jid>user@localhost/{resource}</jid>"));
        self.until("</iq>");
    }

    /// The channel binding data (RFC 9266 §2).
    pub fn exported(&mut self) -> Vec<u8> {
        self.tls.conn.export_keying_material(vec![0; 32], b"EXPORTER-Channel-Binding", Some(&[])).unwrap()
    }

    /// The certificate that the server has shown.
    pub fn certificate(&self) -> &[u8] {
        &self.tls.conn.peer_certificates().unwrap()[0]
    }
}

pub fn starttls(mut client: RawClient) -> TcpStream {
    assert_eq!(client.ask(STARTTLS, ">"), PROCEED);
    client.tcp
}

/// The configuration of a client that trusts the server's authority.
pub fn config(server: &DevServer, versions: &[&'static SupportedProtocolVersion], alpn: &[&str]) -> ClientConfig {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(server.dir().join("ca.pem")).unwrap()).unwrap();
    config_with(roots, versions, alpn)
}

pub fn config_with(roots: RootCertStore, versions: &[&'static SupportedProtocolVersion], alpn: &[&str]) -> ClientConfig {
    let builder = ClientConfig::builder_with_provider(conclave_raft::crypto_provider());
    let mut config = builder.with_protocol_versions(versions).unwrap().with_root_certificates(roots).with_no_client_auth();
    config.alpn_protocols = alpn.iter().map(|name| name.as_bytes().to_vec()).collect();
    config
}
