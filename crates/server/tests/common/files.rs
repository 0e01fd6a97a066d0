//! A client that uploads and downloads files.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};

use conclave_testkit::{Execute, STEP_LIMIT, Serving, WITHOUT_TLS};

use super::{CONCLAVE, DevServer, RawClient, Reach};

/// The settings for uploads, with one shard.
pub const WITH_UPLOADS: &str = "websocket = ['127.0.0.1:0']\nfiles_url = 'http://localhost/files'\nshards = 1\n";

/// Starts a node with uploads and `more` settings.
pub fn serve(dir: &Path, more: &str, environment: &[(&str, &str)]) -> Serving {
    let settings = format!("{WITHOUT_TLS}{WITH_UPLOADS}{more}");
    CONCLAVE.spawn_serve(dir, &settings, environment).listening()
}

/// Creates the account `user`, and returns a session of it.
pub fn uploader(node: &Serving) -> RawClient {
    CONCLAVE.at(&node.dir, &["user", "add", "user"]).env("CONCLAVE_PASSWORD", "password").execute().success();
    node.bind("user", "files")
}

pub fn web(node: &Serving) -> SocketAddr {
    node.status().addresses.websocket[0]
}

impl DevServer {
    /// The `websocket` port of a node, counted from 1.
    pub fn web(&self, node: usize) -> SocketAddr {
        self.dev.nodes()[node - 1]["websocket"].as_str().unwrap().split('/').nth(2).unwrap().parse().unwrap()
    }
}

/// Bytes whose period is no divisor of a piece.
pub fn bytes(length: usize) -> Vec<u8> {
    let mut all = Vec::from_iter(0..251).repeat(length / 251 + 1);
    all.truncate(length);
    all
}

/// The uploaded and the temporary files in a node's directory.
pub fn on_disk(node: &Path) -> Vec<PathBuf> {
    let entries = |dir: PathBuf| std::fs::read_dir(dir).into_iter().flatten().map(|entry| entry.unwrap().path());
    entries(node.join("files")).filter(|dir| !dir.ends_with("sums")).flat_map(entries).collect()
}

#[derive(Clone, Debug)]
pub struct Slot {
    pub url: String,
    pub authorization: String,
}

impl RawClient {
    /// A slot, or the error stanza.
    pub fn slot(&mut self, size: usize, media_type: &str) -> Result<Slot, String> {
        let request =
            format!("<request xmlns='urn:xmpp:http:upload:0' filename='my café' size='{size}' content-type='{media_type}'/>");
        let reply = self.ask(&format!("<iq type='get' id='slot' to='upload.localhost'>{request}</iq>"), "id='slot'")
            + &self.until("</iq>");
        let between = |from, to| Some(reply.split_once(from)?.1.split_once(to)?.0.to_owned());
        let parts = between("<get url='", '\'').zip(between("'Authorization'>", '<'));
        parts.map(|(url, authorization)| Slot { url, authorization }).ok_or(reply)
    }

    #[track_caller]
    pub fn upload(&mut self, node: SocketAddr, body: &[u8]) -> Slot {
        let slot = self.slot(body.len(), "image/png").unwrap();
        slot.put(node, body).is(201, "");
        slot
    }
}

impl Slot {
    /// The head of the last request on a connection. Each of the `fields` ends with a line break.
    pub fn head(&self, method: &str, fields: &str) -> String {
        self.keep_alive_head(method, &format!("Connection: close\r\n{fields}"))
    }

    pub fn keep_alive_head(&self, method: &str, fields: &str) -> String {
        format!("{method} /{} HTTP/1.1\r\nHost: localhost\r\n{fields}\r\n", self.url.splitn(4, '/').last().unwrap())
    }

    pub fn request(&self, node: SocketAddr, method: &str, fields: &str) -> Response {
        Response::after(connect(node), self.head(method, fields).as_bytes())
    }

    pub fn get(&self, node: SocketAddr) -> Response {
        self.request(node, "GET", "")
    }

    pub fn put(&self, node: SocketAddr, body: &[u8]) -> Response {
        Response::after(connect(node), &[self.put_head(body.len(), "").as_bytes(), body].concat())
    }

    /// Returns when the node waits for the body.
    pub fn begin_put(&self, node: SocketAddr, length: usize) -> TcpStream {
        let mut tcp = connect(node);
        conclave_testkit::net::talk(&mut tcp, &self.put_head(length, "Expect: 100-continue\r\n"), "100 Continue\r\n\r\n");
        tcp
    }

    fn put_head(&self, length: usize, more: &str) -> String {
        self.head("PUT", &format!("Authorization: {}\r\nContent-Length: {length}\r\n{more}", self.authorization))
    }
}

pub fn connect(node: SocketAddr) -> TcpStream {
    let tcp = TcpStream::connect(node).unwrap();
    tcp.set_read_timeout(Some(STEP_LIMIT)).unwrap();
    tcp
}

pub struct Response {
    pub head: String,
    pub body: Vec<u8>,
}

impl Response {
    /// Sends the rest of a request, and reads the response. Checks the headers that every response must have.
    pub fn after(mut stream: impl Read + Write, rest: &[u8]) -> Response {
        let mut all = Vec::new();
        stream.write_all(rest).and_then(|()| stream.read_to_end(&mut all)).unwrap();
        let body = all.split_off(all.windows(4).position(|window| window == b"\r\n\r\n").unwrap() + 4);
        let head = String::from_utf8(all).unwrap();
        for field in
            ["Allow-Origin: *\r", "X-Content-Type-Options: nosniff\r", "Policy: default-src 'none'; media-src 'self'; sandbox\r"]
        {
            assert!(head.contains(field), "{head}");
        }
        Response { head, body }
    }

    /// Asserts the status, and a part of the head or of a short body.
    #[track_caller]
    pub fn is(&self, status: u16, part: &str) -> &Response {
        let text = format!("{}{}", self.head, String::from_utf8_lossy(&self.body[..self.body.len().min(200)]));
        assert!(text.starts_with(&format!("HTTP/1.1 {status} ")) && text.contains(part), "{text}");
        self
    }

    #[track_caller]
    pub fn has(&self, body: &[u8]) {
        assert!(self.body == body, "{} other bytes came after {}", self.body.len(), self.head);
    }
}
