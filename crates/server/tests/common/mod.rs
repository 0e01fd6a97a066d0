//! The program under test, and clients for its nodes. `conclave_testkit` starts the processes.

#![allow(dead_code)] // each test binary uses a part

pub mod account;
pub mod api;
pub mod commands;
pub mod components;
pub mod conversations;
pub mod fetching;
pub mod files;
pub mod hall;
pub mod invitations;
pub mod monitor;
pub mod outside;
pub mod peer;
pub mod resumption;
pub mod sasl2;
pub mod sites;
pub mod small;
pub mod tls;
pub mod trial_page;

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use conclave_client::login;
use conclave_daemon::admin::NodeStatus;
use conclave_daemon::admin::client::AdminClient;
use conclave_daemon::admin::operations::upkeep::GetStatus;
use conclave_testkit::{Cluster, Dev, Program, Serving, net};
use conclave_xmpp::{FullJid, Jid};
use rcgen::{CertificateParams, KeyPair};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::{ClientConfig, ClientConnection, RootCertStore};

pub const CONCLAVE: Program = Program(env!("CARGO_BIN_EXE_conclave"));

/// The copy of the program that can have a planted bug. Only `--workspace` builds it.
pub const CONCLAVE_UNDER_TEST: Program = Program(concat!(env!("CARGO_BIN_EXE_conclave"), "-under-test"));

/// The timeout for what a client waits for. It is well below the grace period of 30 s, whose end would deliver a missing departure.
pub const LIMIT: Duration = Duration::from_secs(20);

/// Starting 16 shards takes longer than most tests. With four, the three accounts of `conclave dev` still lie in three shards.
pub const FEW_SHARDS: &[(&str, &str)] = &[("CONCLAVE_SHARDS", "4")];

/// A `conclave dev`, with the addresses of its first node. Dropping this stops the nodes in order.
pub struct DevServer {
    pub dev: Dev,
    pub c2s: SocketAddr,
    pub c2s_tls: SocketAddr,
    pub websocket: String,
    /// The process id of the first node, not of `dev`.
    pub pid: u32,
}

impl DevServer {
    pub fn start() -> DevServer {
        DevServer::start_with(&[])
    }

    /// Starts a server with settings from the environment.
    pub fn start_with(settings: &[(&str, &str)]) -> DevServer {
        DevServer::start_in(tempfile::tempdir().unwrap(), 1, settings)
    }

    /// Starts a server in a directory that may already have a cluster of this many nodes. The other functions speak to its first
    /// node.
    pub fn start_in(dir: tempfile::TempDir, nodes: u16, settings: &[(&str, &str)]) -> DevServer {
        let has_bug = settings.iter().any(|(name, _)| *name == "CONCLAVE_PLANTED");
        let program = if has_bug { CONCLAVE_UNDER_TEST } else { CONCLAVE };
        DevServer::of(program.dev_in(dir, &["--nodes", &nodes.to_string()], &[FEW_SHARDS, settings].concat()))
    }

    /// Starts a server with the default rate limits, as real clients meet it.
    pub fn with_limits(nodes: u16, settings: &[(&str, &str)]) -> DevServer {
        let flags = ["--limits", "--nodes", &nodes.to_string()];
        DevServer::of(CONCLAVE.dev_in(tempfile::tempdir().unwrap(), &flags, &[FEW_SHARDS, settings].concat()))
    }

    pub fn of(dev: Dev) -> DevServer {
        let websocket = dev.nodes()[0]["websocket"].as_str().unwrap().to_owned();
        DevServer { c2s: dev.address(0, "c2s"), c2s_tls: dev.address(0, "c2s_tls"), websocket, pid: dev.node(), dev }
    }

    pub fn dir(&self) -> &Path {
        self.dev.dir.path()
    }

    /// Resident memory of the node in KiB.
    pub fn resident(&self) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.pid)).unwrap();
        let line = status.lines().find(|line| line.starts_with("VmRSS:")).unwrap();
        line.split_whitespace().nth(1).unwrap().parse().unwrap()
    }

    /// The metrics of the first node, as Prometheus reads them.
    pub fn metrics(&self) -> String {
        let answer = net::get(self.dev.address(0, "http"), "/metrics", None);
        answer.split_once("\r\n\r\n").unwrap().1.to_owned()
    }

    /// A client that has a connection and no stream.
    pub fn connect(&self) -> RawClient {
        RawClient::connect(self.c2s)
    }

    /// A client that has opened its stream.
    pub fn open(&self) -> RawClient {
        RawClient::after(self.c2s, 1, "user", "unbound")
    }

    /// A client that is logged in.
    pub fn log_in(&self, user: &str) -> RawClient {
        RawClient::after(self.c2s, 3, user, "unbound")
    }

    /// A client that is bound, as `user@localhost/resource`.
    pub fn bind(&self, user: &str, resource: &str) -> RawClient {
        RawClient::after(self.c2s, 4, user, resource)
    }
}

impl Drop for DevServer {
    fn drop(&mut self) {
        self.dev.terminate();
    }
}

/// What a [`Serving`] node can do only with the crates of the program, which the test kit does not use.
pub trait Reach {
    fn status(&self) -> NodeStatus;

    /// A client that is bound, as `user@localhost/resource`.
    fn bind(&self, user: &str, resource: &str) -> RawClient {
        RawClient::after(self.status().addresses.c2s[0], 4, user, resource)
    }
}

impl Reach for Serving {
    fn status(&self) -> NodeStatus {
        AdminClient::connect(&self.dir).unwrap().obtain(&GetStatus {}).unwrap()
    }
}

/// Gives all nodes the planted bug, if there is one, from their next start on.
pub fn plant(cluster: &mut Cluster, bug: Option<&'static str>) {
    let Some(bug) = bug else { return };

    for machine in cluster.all() {
        cluster[machine].program = CONCLAVE_UNDER_TEST;
        cluster[machine].on_start(move |command| _ = command.env("CONCLAVE_PLANTED", bug));
    }
}

/// How a stopping node ends a stream.
pub const SHUTDOWN: &str = "<stream:error><system-shutdown xmlns='urn:ietf:params:xml:ns:xmpp-streams'/>\
    <text xmlns='urn:ietf:params:xml:ns:xmpp-streams' xml:lang='en'>the server is shutting down</text></stream:error></stream:stream>";

pub static HEADER: LazyLock<String> = LazyLock::new(|| login::header(&Jid::parse("localhost").unwrap()));

pub fn join(room: &str, nick: &str) -> String {
    format!("<presence to='{room}@conference.localhost/{nick}'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
}

/// A request to join `hall`. A component names its `sender`.
pub fn ask_to_join(sender: Option<&str>, nick: &str, text: &str) -> String {
    let from = sender.map(|sender| format!(" from='{sender}'")).unwrap_or_default();
    format!(
        "<iq type='set' id='ask' to='hall@conference.localhost'{from}><query xmlns='jabber:iq:register'>\
         <x xmlns='jabber:x:data' type='submit'><field var='muc#register_roomnick'><value>{nick}</value></field>\
         <field var='muc#register_faqentry'><value>{text}</value></field></x></query></iq>"
    )
}

/// The text after the first `from`, up to the next `to`.
#[track_caller]
pub fn between(text: &str, from: &str, to: &str) -> String {
    let found = text.split_once(from).and_then(|(_, rest)| rest.split_once(to));
    found.unwrap_or_else(|| panic!("no {from}…{to} in: {text}")).0.to_owned()
}

/// A client that sends and reads plain bytes.
pub struct RawClient {
    pub tcp: TcpStream,
    received: String,
}

impl RawClient {
    pub fn connect(c2s: SocketAddr) -> RawClient {
        RawClient::over(TcpStream::connect(c2s).unwrap())
    }

    fn over(tcp: TcpStream) -> RawClient {
        tcp.set_read_timeout(Some(Duration::from_millis(50))).unwrap();
        RawClient { tcp, received: String::new() }
    }

    /// A client that has taken the first `steps` of a login. After 4 it is bound, as `user@localhost/resource`.
    pub fn after(c2s: SocketAddr, steps: usize, user: &str, resource: &str) -> RawClient {
        let jid = FullJid::parse(&format!("{user}@localhost/{resource}")).unwrap();
        RawClient::logging_in(c2s, steps, &jid, "password")
    }

    /// The same for any account.
    pub fn logging_in(c2s: SocketAddr, steps: usize, jid: &FullJid, password: &str) -> RawClient {
        let mut client = RawClient::connect(c2s);
        for step in &login::steps(jid, password)[..steps] {
            client.ask(&step.say, step.mark);
        }
        client
    }

    pub fn send(&mut self, text: &str) {
        self.send_bytes(text.as_bytes());
    }

    /// Ignores errors, because a server that refuses a client may close while the client writes.
    pub fn send_bytes(&mut self, bytes: &[u8]) {
        let _ = self.tcp.write_all(bytes);
    }

    /// Reads until `what` has come. Returns everything up to its end.
    #[track_caller]
    pub fn until(&mut self, what: &str) -> String {
        let start = Instant::now();
        loop {
            if let Some(at) = self.received.find(what) {
                let rest = self.received.split_off(at + what.len());
                return std::mem::replace(&mut self.received, rest);
            }
            assert!(self.read() && start.elapsed() < LIMIT, "\"{what}\" did not come, but: {}", self.received);
        }
    }

    /// Sends `text`, and reads until `what` has come.
    #[track_caller]
    pub fn ask(&mut self, text: &str, what: &str) -> String {
        self.send(text);
        self.until(what)
    }

    /// Like `ask`; `None` if the connection ends first.
    #[track_caller]
    pub fn try_ask(&mut self, text: &str, what: &str) -> Option<String> {
        self.send(text);
        let start = Instant::now();
        while !self.received.contains(what) {
            assert!(start.elapsed() < LIMIT, "\"{what}\" did not come, but: {}", self.received);
            self.read().then_some(())?;
        }
        Some(self.until(what))
    }

    /// Reads to the end of the connection.
    #[track_caller]
    pub fn rest(&mut self) -> String {
        let start = Instant::now();
        while self.read() {
            assert!(start.elapsed() < LIMIT, "the connection stays open, after: {}", self.received);
        }
        std::mem::take(&mut self.received)
    }

    /// Reads at most this many bytes. Returns how many came.
    pub fn sip(&mut self, bytes: usize) -> usize {
        self.tcp.read(&mut vec![0; bytes]).unwrap_or(0)
    }

    /// Reads once. Returns whether the connection is still open.
    fn read(&mut self) -> bool {
        let mut buffer = [0; 65536];
        match self.tcp.read(&mut buffer) {
            Ok(0) => false,
            Ok(n) => {
                self.received.push_str(&String::from_utf8_lossy(&buffer[..n]));
                true
            }
            Err(error) => matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut | ErrorKind::Interrupted),
        }
    }

    /// Enters a room and waits until it is in.
    pub fn enter(&mut self, room: &str, nick: &str) {
        self.ask(&join(room, nick), "<subject");
    }

    /// Enters a new room, and unlocks it.
    pub fn create_room(&mut self, room: &str, nick: &str) {
        self.enter(room, nick);
        self.open_room(room);
    }

    /// Opens a room that it has just created.
    pub fn open_room(&mut self, room: &str) {
        self.send(&format!(
            "<iq type='set' id='o' to='{room}@conference.localhost'><query xmlns='http://jabber.org/protocol/muc#owner'>\
             <x xmlns='jabber:x:data' type='submit'/></query></iq>"
        ));
        self.until("type='result'/>");
    }

    /// Sends a message to a room, and waits until it comes back.
    #[track_caller]
    pub fn say(&mut self, room: &str, text: &str) {
        self.send(&format!("<message type='groupchat' to='{room}@conference.localhost'><body>{text}</body></message>"));
        self.until(&format!("<body>{text}</body>"));
    }

    /// Up to a thousand messages of a room's archive: their ids, and their texts.
    pub fn archive(&mut self, room: &str) -> Vec<(String, String)> {
        self.send(&format!(
            "<iq type='set' id='m' to='{room}@conference.localhost'><query xmlns='urn:xmpp:mam:2' queryid='q'>\
             <set xmlns='http://jabber.org/protocol/rsm'><max>1000</max></set></query></iq>"
        ));
        let said = self.until("</fin></iq>");
        let between = |text: &str, from: &str, to: &str| Some(text.split_once(from)?.1.split_once(to)?.0.to_owned());
        let results = said.split("<result ").skip(1);
        results
            .map(|result| (between(result, " id='", "'").unwrap(), between(result, "<body>", "</body>").unwrap_or_default()))
            .collect()
    }

    /// Has a moderator retract a message.
    pub fn retract(&mut self, room: &str, id: &str) {
        self.send(&format!(
            "<iq type='set' id='r' to='{room}@conference.localhost'><moderate xmlns='urn:xmpp:message-moderate:1' id='{id}'>\
             <retract xmlns='urn:xmpp:message-retract:1'/></moderate></iq>"
        ));
        self.until("type='result'/>");
    }
}

/// Two clients that chat, and that would notice trouble.
pub struct Bystanders {
    one: RawClient,
    other: RawClient,
    said: u32,
}

impl Bystanders {
    pub fn of(server: &DevServer) -> Bystanders {
        let mut one = server.bind("user2", "bystander");
        one.create_room("bench", "One");
        let mut other = server.bind("user3", "bystander");
        other.enter("bench", "Other");
        Bystanders { one, other, said: 0 }
    }

    #[track_caller]
    pub fn still_chat(&mut self) {
        self.said += 1;
        let text = format!("word {}", self.said);
        self.one.say("bench", &text);
        self.other.until(&format!("<body>{text}</body>"));
    }
}

/// A self-signed certificate with its key.
pub struct SelfSigned {
    pub certificate: rcgen::Certificate,
    pub key: KeyPair,
}

impl SelfSigned {
    pub fn of(name: &str) -> SelfSigned {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        SelfSigned { certificate: CertificateParams::new([name.to_owned()]).unwrap().self_signed(&key).unwrap(), key }
    }

    /// For "localhost", valid until this day.
    pub fn ending((year, month, day): (i32, u8, u8)) -> SelfSigned {
        let mut params = CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
        params.not_after = rcgen::date_time_ymd(year, month, day);
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        SelfSigned { certificate: params.self_signed(&key).unwrap(), key }
    }

    /// Writes one file after the other, as all programs do that renew certificates.
    pub fn store(&self, dir: &Path) {
        std::fs::write(dir.join("cert.pem"), self.certificate.pem()).unwrap();
        std::fs::write(dir.join("key.pem"), self.key.serialize_pem()).unwrap();
    }
}

/// A TLS client for "localhost" that trusts only this certificate.
pub fn tls_client(trusted: CertificateDer<'static>) -> ClientConnection {
    let mut roots = RootCertStore::empty();
    roots.add(trusted).unwrap();
    let builder = ClientConfig::builder_with_provider(conclave_raft::crypto_provider());
    let config = builder.with_safe_default_protocol_versions().unwrap().with_root_certificates(roots).with_no_client_auth();
    ClientConnection::new(Arc::new(config), "localhost".try_into().unwrap()).unwrap()
}
