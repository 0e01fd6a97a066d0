//! Probes a STUN or TURN server with one request (RFC 8489, RFC 8656).

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use conclave_node::seed;
use conclave_xmpp::external_services::IceServer;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UdpSocket, lookup_host};
use tokio::time::timeout;

use crate::coturn::{address_behind_nat, any_address_like};

/// The timeout of one request. UDP can lose it, so a probe sends several.
const ANSWER_MAX: Duration = Duration::from_secs(1);
const ATTEMPTS_MAX: usize = 3;

const BINDING_REQUEST: [u8; 2] = [0, 1];
const ALLOCATE_REQUEST: [u8; 2] = [0, 3];
const ALLOCATE_SUCCESS: [u8; 2] = [1, 3];
const MAGIC_COOKIE: [u8; 4] = [0x21, 0x12, 0xa4, 0x42];
const REQUESTED_TRANSPORT_UDP: [u8; 8] = [0, 0x19, 0, 4, 17, 0, 0, 0];
const TRANSACTION_ID_BYTES: usize = 12;
const ERROR_CODE: [u8; 2] = [0, 9];

/// A working relay asks for credentials (401), or names another server (300).
const PROPER_ERRORS: [u16; 2] = [300, 401];

/// The type, the length, the magic cookie and the transaction id.
const HEADER_BYTES: usize = 20;

/// The probe reads no more of a response. One fits into a packet.
const RESPONSE_BYTES_MAX: usize = 1500;

/// Where a server has answered.
#[derive(PartialEq, Eq, Debug)]
pub enum Reached {
    AsNamed,
    /// At this machine's own address. Many routers do not forward from inside to their public address.
    BehindNat {
        public: IpAddr,
    },
}

enum Answer {
    Proper,
    RelaysForAnybody,
    /// With this error code.
    RelaysForNobody(u16),
}

/// The error says what the server does, and has no subject.
pub async fn probe(server: &IceServer) -> Result<Reached, String> {
    let named = lookup_host((server.host(), server.port())).await.map_err(|cause| format!("has no address ({cause})"))?;
    let mut candidates: Vec<_> = named.map(|address| (address, Reached::AsNamed)).collect();
    if let Ok(public) = server.host().parse()
        && let Some(local) = address_behind_nat(public)
    {
        candidates.push((SocketAddr::new(local, server.port()), Reached::BehindNat { public }));
    }

    let mut failure = "has no address".to_owned();
    for (address, reached) in candidates {
        match ask_with_retries(server, address).await {
            Ok(Answer::Proper) => return Ok(reached),
            Ok(Answer::RelaysForAnybody) => return Err("asks for no password".to_owned()),
            Ok(Answer::RelaysForNobody(code)) => return Err(format!("refuses to relay, with the error {code}")),
            Err(cause) => failure = format!("does not answer ({})", cause.kind()),
        }
    }
    Err(failure)
}

async fn ask_with_retries(server: &IceServer, address: SocketAddr) -> io::Result<Answer> {
    for _ in 0..ATTEMPTS_MAX {
        if let Ok(outcome) = timeout(ANSWER_MAX, ask(server, address)).await {
            return outcome;
        }
    }
    Err(io::ErrorKind::TimedOut.into())
}

async fn ask(server: &IceServer, address: SocketAddr) -> io::Result<Answer> {
    // With TLS, an accepted connection must do. DTLS is not probed.
    if server.is_encrypted() {
        if server.is_tcp() {
            TcpStream::connect(address).await?;
        }
        return Ok(Answer::Proper);
    }

    let transaction = &seed::fresh()[..TRANSACTION_ID_BYTES];
    let request = request(server, transaction);
    let response = if server.is_tcp() { by_tcp(&request, address).await? } else { by_udp(&request, address).await? };
    let answered = response.split_at_checked(HEADER_BYTES).filter(|(header, _)| header.ends_with(transaction));
    let (header, attributes) = answered.ok_or(io::ErrorKind::InvalidData)?;
    if header.starts_with(&ALLOCATE_SUCCESS) {
        return Ok(Answer::RelaysForAnybody);
    }

    let refusal = error_code(attributes).filter(|code| server.is_turn() && !PROPER_ERRORS.contains(code));
    Ok(refusal.map_or(Answer::Proper, Answer::RelaysForNobody))
}

/// RFC 8489 §14 and §14.8.
fn error_code(mut attributes: &[u8]) -> Option<u16> {
    loop {
        let (kind, rest) = attributes.split_first_chunk::<2>()?;
        let (length, rest) = rest.split_first_chunk::<2>()?;
        if *kind == ERROR_CODE {
            let [_, _, class, number] = *rest.first_chunk()?;
            return Some(u16::from(class & 7) * 100 + u16::from(number));
        }
        attributes = rest.get(usize::from(u16::from_be_bytes(*length)).next_multiple_of(4)..)?;
    }
}

/// A TURN server must refuse this allocation, which has no credentials.
fn request(server: &IceServer, transaction: &[u8]) -> Vec<u8> {
    let kind = if server.is_turn() { ALLOCATE_REQUEST } else { BINDING_REQUEST };
    let attributes: &[u8] = if server.is_turn() { &REQUESTED_TRANSPORT_UDP } else { &[] };
    let length = (attributes.len() as u16).to_be_bytes();
    [&kind[..], &length, &MAGIC_COOKIE, transaction, attributes].concat()
}

async fn by_tcp(request: &[u8], address: SocketAddr) -> io::Result<Vec<u8>> {
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(request).await?;

    let mut response = vec![0; HEADER_BYTES];
    stream.read_exact(&mut response).await?;

    let length = usize::from(u16::from_be_bytes([response[2], response[3]]));
    stream.take(length.min(RESPONSE_BYTES_MAX) as u64).read_to_end(&mut response).await?;
    Ok(response)
}

async fn by_udp(request: &[u8], address: SocketAddr) -> io::Result<Vec<u8>> {
    let socket = UdpSocket::bind(any_address_like(address.ip())).await?;
    socket.connect(address).await?;
    socket.send(request).await?;

    let mut response = vec![0; RESPONSE_BYTES_MAX];
    let length = socket.recv(&mut response).await?;
    response.truncate(length);
    Ok(response)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_code_is_found_after_a_padded_attribute_and_not_in_a_cut_response() {
        let software = [0x80, 0x22, 0, 5, b'r', b'e', b'l', b'a', b'y', 0, 0, 0];
        let attributes = [&software[..], &[0, 9, 0, 4, 0, 0, 4, 5]].concat();

        assert_eq!(error_code(&attributes), Some(405));
        for length in 0..attributes.len() {
            assert_eq!(error_code(&attributes[..length]), None, "{length}");
        }
    }
}
