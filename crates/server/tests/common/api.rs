//! A node with the HTTP API, and a client for it.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::Path;

use conclave_testkit::{Execute, Serving};
use serde_json::Value;

use super::{CONCLAVE, small};

pub const JSON: &str = "Content-Type: application/json";

pub struct Api {
    pub node: Serving,
    /// Where it listens.
    pub address: String,
    _dir: tempfile::TempDir,
}

/// A response.
#[derive(Debug)]
pub struct Said {
    pub status: u16,
    pub head: String,
    pub body: String,
}

/// The host and the port at the beginning of a line's rest.
pub fn address(said: &str) -> String {
    said.split_once("/v1").unwrap().0.to_owned()
}

impl Api {
    pub fn start() -> Api {
        Api::with_settings("")
    }

    pub fn with_settings(settings: &str) -> Api {
        let dir = tempfile::tempdir().unwrap();
        let node = small::serve(dir.path(), &format!("api = [\"127.0.0.1:0\"]\n{settings}"));
        let address = address(&node.await_said("HTTP API on http://"));
        Api { node, address, _dir: dir }
    }

    /// Makes a token, and returns its header.
    pub fn token(&self, name: &str, may: &str) -> String {
        let said = conclave(&self.node.dir, &["add", name, "--may", may]).unwrap();
        assert!(said.starts_with("conclave_") && said.len() == 9 + 43 + 1, "{said:?}");
        format!("Authorization: Bearer {}", said.trim_end())
    }

    pub fn ask(&self, request: &str, headers: &[&str], body: &[u8]) -> Said {
        ask(&mut BufReader::new(TcpStream::connect(&self.address).unwrap()), request, headers, body)
    }
}

/// Runs `conclave token`. An error is what it complains of.
pub fn conclave(dir: &Path, arguments: &[&str]) -> Result<String, String> {
    let output = CONCLAVE.at(dir, &[&["token"], arguments].concat()).execute();
    if output.status.success() { Ok(output.stdout) } else { Err(output.stderr) }
}

pub fn ask(stream: &mut BufReader<impl Read + Write>, request: &str, headers: &[&str], body: &[u8]) -> Said {
    let headers: String = headers.iter().map(|header| format!("{header}\r\n")).collect();
    let head = format!("{request} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {}\r\n{headers}\r\n", body.len());
    stream.get_mut().write_all(&[head.as_bytes(), body].concat()).unwrap();
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        assert!(stream.read_line(&mut head).unwrap() > 0, "{request} has no answer: {head:?}");
    }
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).map_or(0, |length| length.parse().unwrap());
    let mut body = vec![0; if request.starts_with("HEAD ") { 0 } else { length }];
    stream.read_exact(&mut body).unwrap();
    Said { status: head[9..12].parse().unwrap(), head, body: String::from_utf8(body).unwrap() }
}

impl Said {
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap()
    }
}

/// A node with the room `inn`, and a token for it.
pub fn with_room() -> (Api, String) {
    let api = Api::start();
    let token = api.token("backend", "rooms,accounts,messages,archive,moderate");
    assert_eq!(api.ask("POST /v1/rooms", &[&token, JSON], br#"{"name": "inn", "owner": "nell.quickly@localhost"}"#).status, 201);
    (api, token)
}
