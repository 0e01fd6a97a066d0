//! A small host and a small component (XEP-0114). They answer the gateway's pings only when a test tells them to.

use std::net::{SocketAddr, TcpListener};

use conclave_testkit::{STEP_LIMIT, within};
use sha1::{Digest, Sha1};
use tempfile::TempDir;

use super::{CONCLAVE, Dev, RawClient};

pub const SECRET: &str = "a-secret-of-the-component";
pub const ROOM: &str = "hall@conference.localhost";
pub const MUC: &str = "<x xmlns='http://jabber.org/protocol/muc'/>";
const HEADER: &str = "<stream:stream xmlns='jabber:component:accept' xmlns:stream='http://etherx.jabber.org/streams'";
const PING: &str = "type='get'><ping xmlns='urn:xmpp:ping'/></iq>";

/// The server of `localhost`, with Conclave as its room service.
pub struct Host {
    listener: TcpListener,
    files: TempDir,
}

impl Host {
    pub fn listen() -> Host {
        let (listener, files) = (TcpListener::bind("127.0.0.1:0").unwrap(), tempfile::tempdir().unwrap());
        listener.set_nonblocking(true).unwrap();
        std::fs::write(files.path().join("secret"), SECRET).unwrap();
        Host { listener, files }
    }

    pub fn start(&self, nodes: &str, settings: &[(&str, &str)]) -> Dev {
        self.start_in(tempfile::tempdir().unwrap(), nodes, settings)
    }

    pub fn start_in(&self, dir: TempDir, nodes: &str, settings: &[(&str, &str)]) -> Dev {
        let (address, secret) = (self.listener.local_addr().unwrap().to_string(), self.files.path().join("secret"));
        let own = [
            ("CONCLAVE_ACCOUNTS", "host"),
            ("CONCLAVE_HOST", &address),
            ("CONCLAVE_HOST_SECRET_FILE", secret.to_str().unwrap()),
            ("CONCLAVE_SITE_ONLY_ROOMS", "false"),
        ];
        // The gateway connects at once, and its handshake could time out during a wait for balance.
        CONCLAVE.unbalanced_dev_in(dir, &["--nodes", nodes], &[super::FEW_SHARDS, &own, settings].concat())
    }

    /// Waits for the gateway's next connection, up to its handshake.
    pub fn hear_handshake(&self) -> RawClient {
        let mut stream = RawClient::over(within(STEP_LIMIT, "the gateway's connection", || self.listener.accept().ok()).0);
        stream.until("conference.localhost");
        stream.ask(&format!("{HEADER} from='conference.localhost' id='7'>"), &handshake("7", SECRET));
        stream
    }

    pub fn accept(&self) -> RawClient {
        let mut stream = self.hear_handshake();
        stream.send("<handshake/>");
        stream
    }
}

fn handshake(id: &str, secret: &str) -> String {
    let digest = hex::encode(Sha1::digest(format!("{id}{secret}")));
    format!("<handshake>{digest}</handshake>")
}

/// The last value of an attribute in `text`.
#[track_caller]
pub fn last<'a>(text: &'a str, name: &str) -> &'a str {
    text.rsplit_once(&format!(" {name}='")).unwrap_or_else(|| panic!("no {name} in {text}")).1.split_once('\'').unwrap().0
}

pub fn talk(from: &str, text: impl std::fmt::Display) -> String {
    format!("<message type='groupchat' from='{from}' to='{ROOM}' id='m'><body>{text}</body></message>")
}

pub fn join(from: &str, nick: &str) -> String {
    format!("<presence from='{from}' to='{ROOM}/{nick}'>{MUC}</presence>")
}

impl RawClient {
    /// A component that has sent its handshake.
    pub fn component(address: SocketAddr, domain: &str, secret: &str) -> RawClient {
        let mut stream = RawClient::connect(address);
        stream.ask(&format!("{HEADER} to='{domain}'>"), "<stream:stream");
        let header = stream.until(">");
        stream.send(&handshake(last(&header, "id"), secret));
        stream
    }

    /// Answers the gateway's next ping, and so confirms all before it. Returns the addresses of the answer.
    #[track_caller]
    pub fn answer_ping(&mut self) -> String {
        let ping = self.until(PING);
        let route = format!("from='{}' to='{}'", last(&ping, "to"), last(&ping, "from"));
        self.send(&format!("<iq {route} id='{}' type='result'/>", last(&ping, "id")));
        route
    }

    /// Like `answer_ping`, but returns when the gateway has read the answer.
    #[track_caller]
    pub fn confirm(&mut self) {
        let route = self.answer_ping();
        self.ask(&format!("<iq {route} id='read' {PING}"), "id='read' type='result'/>");
    }

    /// Joins the room in the name of a remote user.
    #[track_caller]
    pub fn seat(&mut self, from: &str, nick: &str) {
        self.ask(&join(from, nick), "<subject");
    }
}
