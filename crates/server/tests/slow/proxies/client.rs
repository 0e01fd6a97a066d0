//! Clients with TLS, which nodes behind a load balancer require also on loopback.

use std::io::{ErrorKind, Read};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};

use conclave_client::login::{self, LoginStep};
use conclave_testkit::net::talk;
use conclave_testkit::{Dev, STEP_LIMIT};
use conclave_xmpp::FullJid;
use socket2::{Domain, Socket, Type};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::{ClientConnection, StreamOwned};

use super::proxy::Proxy;
use crate::common::{HEADER, between, join, tls_client};

/// The proxy connects from 127.0.0.1, so a node can learn this address only from the PROXY header.
pub const CLIENT_IP: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 9);

type TlsStream = StreamOwned<ClientConnection, TcpStream>;

pub fn connect(address: SocketAddr) -> TcpStream {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    socket.bind(&SocketAddr::from((CLIENT_IP, 0)).into()).unwrap();
    socket.connect(&address.into()).unwrap();
    socket.set_read_timeout(Some(STEP_LIMIT)).unwrap();
    socket.into()
}

pub fn secure(dev: &Dev, tcp: TcpStream) -> TlsStream {
    let authority = CertificateDer::from_pem_file(dev.dir.path().join("ca.pem")).unwrap();
    StreamOwned::new(tls_client(authority), tcp)
}

pub fn start_tls(dev: &Dev, address: SocketAddr) -> TlsStream {
    let mut tcp = connect(address);
    talk(&mut tcp, &HEADER, "</stream:features>");
    talk(&mut tcp, "<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>", "/>");
    secure(dev, tcp)
}

pub fn login_steps(password: &str) -> [LoginStep; 4] {
    login::steps(&FullJid::parse("user@localhost/phone").unwrap(), password)
}

/// A resumable session in a room.
pub struct Occupant {
    stream: TlsStream,
    token: String,
    messages: u32,
}

impl Occupant {
    pub fn join(dev: &Dev, proxy: &Proxy) -> Occupant {
        let mut stream = start_tls(dev, proxy.c2s);
        for step in login_steps("password") {
            talk(&mut stream, &step.say, step.mark);
        }
        let enabled = talk(&mut stream, "<enable xmlns='urn:xmpp:sm:3' resume='true'/>", "/>");
        talk(&mut stream, &join("hall", "Nick"), "<subject");

        let mut occupant = Occupant { stream, token: between(&enabled, " id='", "'"), messages: 0 };
        occupant.say();
        occupant
    }

    pub fn await_disconnection(&mut self) {
        if let Err(error) = self.stream.read_to_end(&mut Vec::new()) {
            assert_ne!(error.kind(), ErrorKind::WouldBlock, "the connection stays open");
        }
    }

    /// Resumes on a new connection, and checks that the session still has its seat.
    pub fn resume(&mut self, dev: &Dev, proxy: &Proxy) {
        self.stream = start_tls(dev, proxy.c2s);
        for step in &login_steps("password")[..3] {
            talk(&mut self.stream, &step.say, step.mark);
        }

        let resume = format!("<resume xmlns='urn:xmpp:sm:3' previd='{}' h='0'/>", self.token);
        let answer = talk(&mut self.stream, &resume, "/>");
        assert!(answer.contains("<resumed"), "{answer}");
        self.say();
    }

    fn say(&mut self) {
        self.messages += 1;
        let body = format!("<body>message {}</body>", self.messages);
        let message = format!("<message type='groupchat' to='hall@conference.localhost'>{body}</message>");
        let heard = talk(&mut self.stream, &message, &body);
        assert!(!heard.contains("type='error'"), "{heard}");
    }
}
