//! Pebble, the ACME server for tests, on loopback and with a name server of its own.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::sync::Arc;

use conclave_testkit::loopback::own_address;
use conclave_testkit::name_server::NameServer;
use conclave_testkit::{KillOnDrop, await_set_up, net};
use serde_json::json;
use tempfile::TempDir;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::{RootCertStore, StreamOwned};

use super::proxy::Proxy;
use crate::common::{LIMIT, SelfSigned, tls_client};

pub struct Pebble {
    pub proxy: Arc<Proxy>,
    /// Has the CA that signs the ordered certificates.
    pub roots: RootCertStore,
    names: NameServer,
    _process: KillOnDrop,
    dir: TempDir,
}

impl Pebble {
    /// `nodes` are the addresses of `acme_listen`.
    pub fn start(lifetime_seconds: u64, nodes: Vec<SocketAddr>) -> Pebble {
        let dir = tempfile::tempdir().unwrap();
        let identity = SelfSigned::of("localhost");
        identity.store(dir.path());

        let (acme, management) = (own_address(), own_address());
        let config = json!({"pebble": {
            "listenAddress": acme,
            "managementListenAddress": management,
            "certificate": "cert.pem",
            "privateKey": "key.pem",
            "httpPort": relay_challenges(nodes),
            "certificateValidityPeriod": lifetime_seconds,
        }});
        std::fs::write(dir.path().join("pebble.json"), config.to_string()).unwrap();

        let names = NameServer::start();
        let mut command = Command::new("pebble");
        command.args(["-config", "pebble.json", "-dnsserver", &names.address.to_string()]).current_dir(&dir);
        // By default, pebble delays, refuses and skips steps at random.
        command.envs([("PEBBLE_VA_NOSLEEP", "1"), ("PEBBLE_WFE_NONCEREJECT", "0"), ("PEBBLE_AUTHZREUSE", "0")]);
        let process = KillOnDrop(command.stdout(Stdio::null()).spawn().expect("pebble is installed"));

        let get = |address, path: &str| exchange(address, &identity, &format!("GET {path} HTTP/1.0\r\n\r\n"));
        await_set_up(LIMIT, "pebble", || get(acme, "/dir"));
        let root = await_set_up(LIMIT, "pebble's root", || get(management, "/roots/0"));
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_slice(root.as_bytes()).unwrap()).unwrap();

        Pebble { proxy: Proxy::start(acme, identity), roots, names, _process: process, dir }
    }

    pub fn settings(&self) -> String {
        format!("acme_directory = '{}/dir'\nacme_ca_file = {:?}\n", self.proxy.url, self.dir.path().join("cert.pem"))
    }

    pub fn withdraw(&self, name: &str) {
        self.names.remove(name);
    }

    /// Lets a name point to the nodes.
    pub fn publish(&self, name: &str) {
        self.names.add_address(name, Ipv4Addr::LOCALHOST.into());
    }
}

/// Sends an HTTP/1.0 request over TLS, and returns the whole response.
pub fn exchange(address: SocketAddr, server: &SelfSigned, request: &str) -> Option<String> {
    let mut stream = StreamOwned::new(tls_client(server.certificate.der().clone()), TcpStream::connect(address).ok()?);
    stream.write_all(request.as_bytes()).ok()?;

    let mut response = String::new();
    stream.read_to_string(&mut response).ok()?;
    Some(response)
}

/// Passes each challenge to all running nodes, and returns the worst response. So it succeeds only if every node answers it.
fn relay_challenges(nodes: Vec<SocketAddr>) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let relay = move |mut stream: TcpStream| {
        let request = net::read_message(&stream)?;
        let path = request.split(' ').nth(1)?;
        let responses = nodes.iter().filter_map(|node| net::try_get(node, path, Some(LIMIT)).ok());
        stream.write_all(responses.max()?.as_bytes()).ok()
    };

    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            relay(stream);
        }
    });
    port
}
