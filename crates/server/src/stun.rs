//! Probes a STUN or TURN server with one request (RFC 8489, RFC 8656). Only the header of its response matters.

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

/// The type, the length, the magic cookie and the transaction id.
type Header = [u8; 20];

/// Where a server has answered.
#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Reached {
    AsNamed,
    /// At this machine's own address. Many routers do not forward from inside to their public address.
    BehindNat {
        public: IpAddr,
    },
}

enum Answer {
    Proper,
    RelaysForAnybody,
}

/// The error says what the server does, and has no subject.
pub(crate) async fn probe(server: &IceServer) -> Result<Reached, String> {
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
    if !response.ends_with(transaction) {
        return Err(io::ErrorKind::InvalidData.into());
    }
    Ok(if response.starts_with(&ALLOCATE_SUCCESS) { Answer::RelaysForAnybody } else { Answer::Proper })
}

/// A TURN server must refuse this allocation, which has no credentials.
fn request(server: &IceServer, transaction: &[u8]) -> Vec<u8> {
    let kind = if server.is_turn() { ALLOCATE_REQUEST } else { BINDING_REQUEST };
    let attributes: &[u8] = if server.is_turn() { &REQUESTED_TRANSPORT_UDP } else { &[] };
    let length = (attributes.len() as u16).to_be_bytes();
    [&kind[..], &length, &MAGIC_COOKIE, transaction, attributes].concat()
}

async fn by_tcp(request: &[u8], address: SocketAddr) -> io::Result<Header> {
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(request).await?;

    let mut header = Header::default();
    stream.read_exact(&mut header).await?;
    Ok(header)
}

async fn by_udp(request: &[u8], address: SocketAddr) -> io::Result<Header> {
    let socket = UdpSocket::bind(any_address_like(address.ip())).await?;
    socket.connect(address).await?;
    socket.send(request).await?;

    let mut header = Header::default();
    socket.recv(&mut header).await?;
    Ok(header)
}
