//! Clients of the `websocket` port. Each request has its own TLS connection.

use std::net::SocketAddr;
use std::time::Duration;

use conclave_client::{login, tls};
use conclave_xmpp::FullJid;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy, sink};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;

use crate::Result;
use crate::client::{ACCOUNTS, ANSWER_MAX, LoadClient, between};
use crate::cluster::MeasuredCluster;
use crate::slot::Slot;

/// The content of a full TLS record. All bodies are multiples of it.
pub const RECORD_BYTES: usize = 16 * 1024;

const UPGRADE: &str = "GET /xmpp-websocket HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
                       Sec-WebSocket-Version: 13\r\nSec-WebSocket-Protocol: xmpp\r\n\
                       Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n";

const OPEN: &str = "<open xmlns='urn:ietf:params:xml:ns:xmpp-framing' to='localhost' version='1.0'/>";

pub struct Port {
    address: SocketAddr,
    c2s: SocketAddr,
    connector: TlsConnector,
}

pub struct Connection(TlsStream<TcpStream>);

impl Port {
    pub fn of(cluster: &MeasuredCluster) -> Result<Port> {
        let node = &cluster.nodes[0];
        let url = node.websocket.as_deref().ok_or("the node has no `websocket` port")?;

        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(cluster.ca_file())?)?;
        Ok(Port { address: between(url, "://", "/")?.parse()?, c2s: node.c2s, connector: tls::connector(roots)? })
    }

    pub async fn log_in(&self, number: usize) -> Result<Connection> {
        let mut socket = self.request(UPGRADE).await?;
        socket.expect("HTTP/1.1 101 ").await?;

        let jid = FullJid::parse(&format!("{}@localhost/r{number}", ACCOUNTS[number % ACCOUNTS.len()]))?;
        for step in login::steps(&jid, "password") {
            let text = if step.say == login::header(&jid) { OPEN } else { &step.say };
            socket.send(&text_frame(text)?).await?;
            socket.expect(step.mark).await?;
        }
        Ok(socket)
    }

    /// The accounts take turns.
    pub async fn slots(&self, count: usize, bytes: usize) -> Result<Vec<Slot>> {
        let mut slots = Vec::new();
        for account in 0..ACCOUNTS.len() {
            let mut client = LoadClient::bind(self.c2s, account).await?;
            for _ in (account..count).step_by(ACCOUNTS.len()) {
                slots.push(Slot::request(&mut client, bytes).await?);
            }
            client.close().await?;
        }
        Ok(slots)
    }

    pub async fn begin_upload(&self, slot: &Slot) -> Result<Connection> {
        self.request(&slot.put_head()).await
    }

    pub async fn download(&self, slot: &Slot) -> Result<()> {
        let mut download = self.request(&slot.head("GET", "")).await?;
        let received = timeout(ANSWER_MAX, copy(&mut download.0, &mut sink())).await??;
        if received <= slot.size as u64 {
            return Err(format!("a download of {} bytes has ended after {received}", slot.size).into());
        }
        Ok(())
    }

    async fn request(&self, head: &str) -> Result<Connection> {
        let tcp = TcpStream::connect(self.address).await?;
        tcp.set_nodelay(true)?;

        let mut connection = Connection(timeout(ANSWER_MAX, self.connector.connect("localhost".try_into()?, tcp)).await??);
        connection.send(head.as_bytes()).await?;
        Ok(connection)
    }
}

impl Connection {
    /// With a `pause` after each record, the node wakes for each, as it does behind a real network.
    pub async fn send_body(&mut self, bytes: usize, pause: Option<Duration>) -> Result<()> {
        for _ in 0..bytes / RECORD_BYTES {
            self.send(&[b'x'; RECORD_BYTES]).await?;
            if let Some(pause) = pause {
                sleep(pause).await;
            }
        }
        Ok(())
    }

    pub async fn finish_upload(mut self, bytes: usize, pause: Option<Duration>) -> Result<()> {
        self.send_body(bytes, pause).await?;
        self.expect("HTTP/1.1 201 ").await
    }

    async fn send(&mut self, bytes: &[u8]) -> Result<()> {
        timeout(ANSWER_MAX, self.0.write_all(bytes)).await??;
        Ok(timeout(ANSWER_MAX, self.0.flush()).await??)
    }

    async fn expect(&mut self, mark: &str) -> Result<()> {
        let mut received = Vec::with_capacity(RECORD_BYTES);
        while memchr::memmem::find(&received, mark.as_bytes()).is_none() {
            if !matches!(timeout(ANSWER_MAX, self.0.read_buf(&mut received)).await, Ok(Ok(1..))) {
                return Err(format!("expected {mark:?}, but got {:?}", String::from_utf8_lossy(&received)).into());
            }
        }
        Ok(())
    }
}

/// A client's frame (RFC 6455 §5.2). A mask of zeros leaves the text as it is.
fn text_frame(text: &str) -> Result<Vec<u8>> {
    const FINAL_TEXT: u8 = 0x81;
    const MASKED: u8 = 0x80;

    let head = match u16::try_from(text.len())?.to_be_bytes() {
        [0, short @ 0..=125] => vec![FINAL_TEXT, MASKED | short],
        [high, low] => vec![FINAL_TEXT, MASKED | 126, high, low],
    };
    Ok([head.as_slice(), &[0; 4], text.as_bytes()].concat())
}
