//! The PROXY protocol of HAProxy, versions 1 and 2: a load balancer sends the client's address at the start of a connection.
//! <https://www.haproxy.org/download/3.0/doc/proxy-protocol.txt>
//!
//! This crate has its own parser, because the parser must report how many bytes are missing. That way the node never reads past
//! the header into the TLS handshake.

use std::io::{Error, ErrorKind, Result as IoResult};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::str::FromStr;

use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::net::TcpStream;

/// The first bytes of a version 2 header. Neither a text protocol nor TLS begins with them.
const SIGNATURE: &[u8] = b"\r\n\r\n\0\r\nQUIT\n";

/// The first bytes of a version 1 header.
const LINE_START: &[u8] = b"PROXY ";

/// The maximum length of a version 1 header, including its CRLF.
const LINE_BYTES_MAX: usize = 107;

/// The length of the fixed part of a version 2 header, which precedes the addresses.
const HEAD_BYTES: usize = 16;

/// The maximum bytes of addresses and extensions in a version 2 header. This is enough for the extensions that load balancers
/// send: names, ids and perhaps a certificate.
const REST_BYTES_MAX: usize = 8 * 1024;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HeaderProgress {
    /// The header is incomplete. The caller can read this many more bytes without reading past the header's end.
    Lacks(usize),
    /// The header is complete and gives this client address. `None` if the client is unknown, or if the load balancer connected
    /// on its own behalf.
    Client(Option<SocketAddr>),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("invalid PROXY protocol header: {0}")]
pub struct NoHeader(&'static str);

/// Reads exactly the PROXY header from a load balancer's connection. Returns the client's address; `None` if the header has none.
pub async fn client(connection: &mut (impl AsyncRead + Unpin)) -> IoResult<Option<SocketAddr>> {
    let mut header = Vec::new();
    loop {
        match progress(&header).map_err(|cause| Error::new(ErrorKind::InvalidData, cause))? {
            HeaderProgress::Client(client) => return Ok(client),
            HeaderProgress::Lacks(number) => {
                let here = header.len();
                header.resize(here + number, 0);
                connection.read_exact(&mut header[here..]).await?;
            }
        }
    }
}

/// Waits for the next bytes of a connection, and says whether they begin a header. They stay unread. One look is enough, because a
/// load balancer must send its header in one piece.
pub(crate) async fn is_next(tcp: &TcpStream) -> bool {
    let mut first = [0; SIGNATURE.len()];
    tcp.peek(&mut first).await.is_ok() && (first.starts_with(SIGNATURE) || first.starts_with(LINE_START))
}

pub fn progress(header: &[u8]) -> Result<HeaderProgress, NoHeader> {
    match header.get(..SIGNATURE.len()) {
        None => Ok(HeaderProgress::Lacks(SIGNATURE.len() - header.len())),
        Some(SIGNATURE) => binary(header),
        Some(beginning) if beginning.starts_with(LINE_START) => text(header),
        Some(_) => Err(NoHeader("the signature is missing")),
    }
}

fn text(header: &[u8]) -> Result<HeaderProgress, NoHeader> {
    let Some(line) = header.strip_suffix(b"\r\n") else {
        return match header {
            _ if header.len() >= LINE_BYTES_MAX || header.contains(&b'\n') => Err(NoHeader("the line does not end with CRLF")),
            [.., b'\r'] => Ok(HeaderProgress::Lacks(1)),
            _ => Ok(HeaderProgress::Lacks(2.min(LINE_BYTES_MAX - header.len()))),
        };
    };
    let line = str::from_utf8(line).map_err(|_| NoHeader("the line is not ASCII"))?;
    let words: Vec<&str> = line.split(' ').collect();
    let client = match words[..] {
        // The protocol says to ignore the rest of the line after `UNKNOWN`.
        ["PROXY", "UNKNOWN", ..] => return Ok(HeaderProgress::Client(None)),
        ["PROXY", "TCP4", client, balancer, port, other] => addresses::<Ipv4Addr>(client, balancer, port, other),
        ["PROXY", "TCP6", client, balancer, port, other] => addresses::<Ipv6Addr>(client, balancer, port, other),
        _ => return Err(NoHeader("the line has neither TCP4 nor TCP6 with two addresses and two ports")),
    };
    client.map(|client| HeaderProgress::Client(Some(client))).ok_or(NoHeader("an address or a port is invalid"))
}

/// Parses the client's address and port. The load balancer's address and port (`balancer`, `other`) are only validated.
fn addresses<A: FromStr + Into<IpAddr>>(client: &str, balancer: &str, port: &str, other: &str) -> Option<SocketAddr> {
    balancer.parse::<A>().ok()?;
    number(other)?;
    Some(SocketAddr::new(client.parse::<A>().ok()?.into().to_canonical(), number(port)?))
}

/// Parses a port. The check for digits is needed because `parse` accepts a leading `+`.
fn number(text: &str) -> Option<u16> {
    text.parse().ok().filter(|_| text.bytes().all(|byte| byte.is_ascii_digit()))
}

fn binary(header: &[u8]) -> Result<HeaderProgress, NoHeader> {
    let Some(&[version_and_command, family, high, low]) = header.get(SIGNATURE.len()..HEAD_BYTES) else {
        return Ok(HeaderProgress::Lacks(HEAD_BYTES - header.len()));
    };
    let is_local = match version_and_command {
        0x20 => true,
        0x21 => false,
        _ => return Err(NoHeader("unknown version or command")),
    };
    let length = usize::from(u16::from_be_bytes([high, low]));
    if length > REST_BYTES_MAX {
        return Err(NoHeader("it is longer than 8 KiB"));
    }
    let rest = &header[HEAD_BYTES..];
    if rest.len() < length {
        return Ok(HeaderProgress::Lacks(length - rest.len()));
    }
    // The `LOCAL` command marks the load balancer's own connection, such as a health check. Its addresses are meaningless.
    if is_local {
        return Ok(HeaderProgress::Client(None));
    }
    let client = match family {
        0x11 => source::<4>(rest).map(Some),
        0x21 => source::<16>(rest).map(Some),
        // The address family is unspecified, or a Unix socket on the load balancer's machine.
        0x00 | 0x31 => Some(None),
        _ => return Err(NoHeader("the transport protocol is not TCP")),
    };
    client.map(HeaderProgress::Client).ok_or(NoHeader("it is too short for its addresses"))
}

/// `rest` has, in this order: the client's address, the load balancer's address, the client's port, the load balancer's port.
/// Each address has `BYTES` bytes.
fn source<const BYTES: usize>(rest: &[u8]) -> Option<SocketAddr>
where
    IpAddr: From<[u8; BYTES]>,
{
    let (address, rest) = rest.split_first_chunk::<BYTES>()?;
    let (port, _) = rest.get(BYTES..BYTES + 4)?.split_first_chunk::<2>()?;
    Some(SocketAddr::new(IpAddr::from(*address).to_canonical(), u16::from_be_bytes(*port)))
}

#[cfg(test)]
mod tests;
