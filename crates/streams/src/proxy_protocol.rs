//! The PROXY protocol of HAProxy, versions 1 and 2: a load balancer sends the client's address at the start of a connection.
//! <https://www.haproxy.org/download/3.0/doc/proxy-protocol.txt>
//!
//! The parser is written here because it has to say how many bytes it lacks. So the node reads none of those that follow the header,
//! which belong to TLS.

use std::fmt;
use std::io::{Error, ErrorKind, Result as IoResult};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::str::FromStr;

use tokio::io::{AsyncRead, AsyncReadExt};

/// The first bytes of version 2. No text and no TLS begins like that.
const SIGNATURE: &[u8] = b"\r\n\r\n\0\r\nQUIT\n";

/// How long a line of version 1 can be, with its end.
const LINE_BYTES_MAX: usize = 107;

/// Bytes of version 2 before the addresses.
const HEAD_BYTES: usize = 16;

/// Bytes of the addresses and of all that may follow them in version 2. Load balancers add names, ids, and at most a certificate.
const REST_BYTES_MAX: usize = 8 * 1024;

/// How far a header has come.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Progress {
    /// At least this many bytes are missing, and all of them belong to the header.
    Lacks(usize),
    /// The header is complete. `None`: the connection is the load balancer's own, or the client is unknown.
    Client(Option<SocketAddr>),
}

/// Why this is no header.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NoHeader(&'static str);

/// Reads the header of a connection from a load balancer, and no byte more.
pub async fn client(connection: &mut (impl AsyncRead + Unpin)) -> IoResult<Option<SocketAddr>> {
    let mut header = Vec::new();
    loop {
        match progress(&header).map_err(|cause| Error::new(ErrorKind::InvalidData, cause))? {
            Progress::Client(client) => return Ok(client),
            Progress::Lacks(number) => {
                let here = header.len();
                header.resize(here + number, 0);
                connection.read_exact(&mut header[here..]).await?;
            }
        }
    }
}

/// Reads what has come so far.
pub fn progress(header: &[u8]) -> Result<Progress, NoHeader> {
    match header.get(..SIGNATURE.len()) {
        None => Ok(Progress::Lacks(SIGNATURE.len() - header.len())),
        Some(SIGNATURE) => binary(header),
        Some(beginning) if beginning.starts_with(b"PROXY ") => text(header),
        Some(_) => Err(NoHeader("the signature is missing")),
    }
}

fn text(header: &[u8]) -> Result<Progress, NoHeader> {
    let Some(line) = header.strip_suffix(b"\r\n") else {
        return match header {
            _ if header.len() >= LINE_BYTES_MAX || header.contains(&b'\n') => Err(NoHeader("the line does not end with CRLF")),
            [.., b'\r'] => Ok(Progress::Lacks(1)),
            _ => Ok(Progress::Lacks(2.min(LINE_BYTES_MAX - header.len()))),
        };
    };
    let line = str::from_utf8(line).map_err(|_| NoHeader("the line is not ASCII"))?;
    let words: Vec<&str> = line.split(' ').collect();
    let client = match words[..] {
        // Whatever follows has no meaning.
        ["PROXY", "UNKNOWN", ..] => return Ok(Progress::Client(None)),
        ["PROXY", "TCP4", client, balancer, port, other] => addresses::<Ipv4Addr>(client, balancer, port, other),
        ["PROXY", "TCP6", client, balancer, port, other] => addresses::<Ipv6Addr>(client, balancer, port, other),
        _ => return Err(NoHeader("the line has neither TCP4 nor TCP6 with two addresses and two ports")),
    };
    client.map(|client| Progress::Client(Some(client))).ok_or(NoHeader("an address or a port is invalid"))
}

/// All four must be good, although only the client's matter.
fn addresses<A: FromStr + Into<IpAddr>>(client: &str, balancer: &str, port: &str, other: &str) -> Option<SocketAddr> {
    balancer.parse::<A>().ok()?;
    number(other)?;
    Some(SocketAddr::new(client.parse::<A>().ok()?.into().to_canonical(), number(port)?))
}

/// `parse` alone would also take a sign.
fn number(text: &str) -> Option<u16> {
    text.parse().ok().filter(|_| text.bytes().all(|byte| byte.is_ascii_digit()))
}

fn binary(header: &[u8]) -> Result<Progress, NoHeader> {
    let Some(&[version_and_command, family, high, low]) = header.get(SIGNATURE.len()..HEAD_BYTES) else {
        return Ok(Progress::Lacks(HEAD_BYTES - header.len()));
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
        return Ok(Progress::Lacks(length - rest.len()));
    }
    // A health check by the load balancer has no addresses, or meaningless ones.
    if is_local {
        return Ok(Progress::Client(None));
    }
    let client = match family {
        0x11 => v4(rest).map(Some),
        0x21 => v6(rest).map(Some),
        // Not specified, or a Unix socket on the load balancer's machine.
        0x00 | 0x31 => Some(None),
        _ => return Err(NoHeader("the transport protocol is not TCP")),
    };
    client.map(Progress::Client).ok_or(NoHeader("it is too short for its addresses"))
}

/// The client's address, the load balancer's, the client's port, the load balancer's.
fn v4(rest: &[u8]) -> Option<SocketAddr> {
    let (address, rest) = rest.split_first_chunk::<4>()?;
    let (port, _) = rest.get(4..8)?.split_first_chunk::<2>()?;
    Some(SocketAddr::new(Ipv4Addr::from(*address).into(), u16::from_be_bytes(*port)))
}

fn v6(rest: &[u8]) -> Option<SocketAddr> {
    let (address, rest) = rest.split_first_chunk::<16>()?;
    let (port, _) = rest.get(16..20)?.split_first_chunk::<2>()?;
    Some(SocketAddr::new(IpAddr::from(*address).to_canonical(), u16::from_be_bytes(*port)))
}

impl fmt::Display for NoHeader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "invalid PROXY protocol header: {}", self.0)
    }
}

impl std::error::Error for NoHeader {}

#[cfg(test)]
mod tests;
