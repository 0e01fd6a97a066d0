//! The client's side of XEP-0363. It takes only the path from a URL, so that the caller chooses the node.

use std::io;
use std::net::SocketAddr;

use conclave_xmpp::Element;
use sha2::{Digest, Sha256};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// The address that gives out slots.
pub const UPLOAD_SERVICE: &str = "upload.localhost";

/// The value of the setting `files_url`.
pub const FILES_URL: &str = "https://localhost/files";

/// What a URL has before its path.
pub const ORIGIN: &str = "https://localhost";
const UPLOAD: &str = "urn:xmpp:http:upload:0";

/// More headers than any response of a node has.
const HEADERS_MAX: usize = 32;

#[derive(Clone)]
pub struct Slot {
    put_path: String,
    /// Whole lines.
    put_headers: String,
    pub get_path: String,
}

pub struct Response {
    pub status: u16,
    pub body: Vec<u8>,
}

impl Slot {
    /// The payload of the IQ that asks for a slot.
    pub fn request(name: &str, size: usize) -> String {
        format!("<request xmlns='{UPLOAD}' filename='{name}' size='{size}' content-type='image/png'/>")
    }

    pub fn of(result: &Element) -> Option<Slot> {
        let slot = result.child("slot", UPLOAD)?;
        let path = |verb| Some(slot.child(verb, UPLOAD)?.attribute("url")?.strip_prefix(ORIGIN)?.to_owned());
        let line = |header: &Element| Some(format!("{}: {}\r\n", header.attribute("name")?, header.text()));
        let put_headers = slot.child("put", UPLOAD)?.children().map(line).collect::<Option<_>>()?;
        Some(Slot { put_path: path("put")?, put_headers, get_path: path("get")? })
    }

    pub async fn put(&self, node: SocketAddr, body: &[u8]) -> io::Result<Response> {
        let (path, headers, length) = (&self.put_path, &self.put_headers, body.len());
        exchange(node, &format!("PUT {path} HTTP/1.1\r\n{headers}Content-Type: image/png\r\nContent-Length: {length}"), body)
            .await
    }

    pub async fn get(&self, node: SocketAddr) -> io::Result<Response> {
        exchange(node, &format!("GET {} HTTP/1.1", self.get_path), &[]).await
    }
}

/// The hash by which a run recognises a file, in hexadecimal digits.
pub fn sha256(content: &[u8]) -> String {
    hex::encode(Sha256::digest(content))
}

pub(crate) async fn exchange(node: SocketAddr, head: &str, body: &[u8]) -> io::Result<Response> {
    let mut socket = TcpStream::connect(node).await?;
    socket.write_all(format!("{head}\r\nHost: localhost\r\nConnection: close\r\n\r\n").as_bytes()).await?;
    socket.write_all(body).await?;
    let mut bytes = Vec::new();
    socket.read_to_end(&mut bytes).await?;
    whole_response(&bytes).ok_or_else(|| io::Error::other("the response is incomplete"))
}

fn whole_response(bytes: &[u8]) -> Option<Response> {
    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut head = httparse::Response::new(&mut headers);
    let httparse::Status::Complete(start) = head.parse(bytes).ok()? else { return None };
    let length = head.headers.iter().find(|header| header.name.eq_ignore_ascii_case("content-length"))?;
    let response = Response { status: head.code?, body: bytes[start..].to_vec() };
    (length.value == response.body.len().to_string().as_bytes()).then_some(response)
}
