//! One blocking HTTP request to the local node.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

/// The most bytes of an answer. The node says a line or two.
const ANSWER_BYTES_MAX: usize = 16 * 1024;

/// What the node says.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct Answered {
    pub status: u16,
    pub text: String,
}

/// Sends a GET request. `max` is the timeout for the whole response.
pub(super) fn get(address: SocketAddr, path: &str, max: Duration) -> io::Result<Answered> {
    let until = Instant::now() + max;
    let mut stream = TcpStream::connect_timeout(&address, max)?;
    stream.set_write_timeout(Some(max))?;
    write!(stream, "GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n")?;
    let mut said = Vec::new();
    let mut piece = [0; 1024];
    while said.len() < ANSWER_BYTES_MAX {
        let left = until.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Err(io::ErrorKind::TimedOut.into());
        }
        stream.set_read_timeout(Some(left))?;
        match stream.read(&mut piece) {
            Ok(0) => break,
            Ok(count) => said.extend_from_slice(&piece[..count]),
            Err(cause) if cause.kind() == io::ErrorKind::Interrupted => {}
            // A read timeout is reported as `WouldBlock`.
            Err(cause) if cause.kind() == io::ErrorKind::WouldBlock => return Err(io::ErrorKind::TimedOut.into()),
            Err(cause) => return Err(cause),
        }
    }
    understood(&String::from_utf8_lossy(&said)).ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "invalid HTTP response"))
}

fn understood(answer: &str) -> Option<Answered> {
    let (head, text) = answer.split_once("\r\n\r\n")?;
    let status = head.strip_prefix("HTTP/1.1 ")?.get(..3)?.parse().ok()?;
    Some(Answered { status, text: text.trim().to_owned() })
}
