//! The cost of the `websocket` port, with TLS: idle WebSockets, uploads and downloads on one node.
//!
//! Two programs do each step at the same time, so that changes in the machine's speed cancel out.
//!
//! Each request has its own TLS connection.

use std::net::SocketAddr;
use std::time::Duration;

use conclave_client::{login, tls};
use conclave_xmpp::FullJid;
use futures_util::future::try_join_all;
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
use crate::cluster::{Clusters, MeasuredCluster, QUIET};
use crate::figures::Distribution;
use crate::processes::{Processes, require_connections};
use crate::slot::Slot;

/// With huge pages, memory would grow in steps of 2 MiB.
const SETTINGS: [(&str, &str); 1] = [("MIMALLOC_ALLOW_THP", "0")];

const SOCKETS: usize = 5000;

/// These sessions pay the one-time costs.
const WARM_UP_SOCKETS: usize = 500;

/// The node pings each idle WebSocket once in this time.
const IDLE: Duration = Duration::from_secs(45);

/// The four accounts may have 256.
const OPEN_UPLOADS: usize = 200;

/// An open upload stops after this many bytes. The node has then written its buffer once, and almost filled it again.
const OPEN_BYTES: usize = 29 * RECORD_BYTES;

/// Enough for the node to read what the open uploads have sent.
const SETTLE: Duration = Duration::from_secs(2);

const MIB: usize = 1 << 20;

/// The content of a full TLS record. All bodies are multiples of it.
pub const RECORD_BYTES: usize = 16 * 1024;

const UPGRADE: &str = "GET /xmpp-websocket HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
                       Sec-WebSocket-Version: 13\r\nSec-WebSocket-Protocol: xmpp\r\n\
                       Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n";

const OPEN: &str = "<open xmlns='urn:ietf:params:xml:ns:xmpp-framing' to='localhost' version='1.0'/>";

#[derive(Clone, Copy)]
enum Step {
    OpenUploads,
    Uploads { count: usize, bytes: usize, pause: Option<Duration> },
    Downloads { count: usize, bytes: usize },
    Logins,
    Idling,
    IdleMemory,
}

/// Each list gets new nodes, because memory that one has freed would hide the growth of the next.
const STEPS: [&[(&str, Step)]; 2] = [
    &[
        ("upload under way: KiB", Step::OpenUploads),
        ("upload of 64 KiB: us", Step::Uploads { count: 600, bytes: 64 << 10, pause: None }),
        ("upload of 4 MiB: us", Step::Uploads { count: 80, bytes: 4 * MIB, pause: None }),
        ("slow upload of 4 MiB: us", Step::Uploads { count: 20, bytes: 4 * MIB, pause: Some(Duration::from_millis(1)) }),
        ("download of 4 MiB: us", Step::Downloads { count: 100, bytes: 4 * MIB }),
    ],
    &[
        ("login by WebSocket: us", Step::Logins),
        ("idle WebSocket: KiB", Step::IdleMemory),
        ("idle WebSocket, with its share of the node: us in 45 s", Step::Idling),
    ],
];

/// One program's node, and its clients.
struct Side {
    cluster: MeasuredCluster,
    node: Processes,
    port: Port,
    sockets: Vec<Connection>,
    /// The node's memory in KiB, after the warm-up sessions.
    warm_memory: u64,
}

pub async fn measure(clusters: &Clusters, other: Option<Clusters>, rounds: usize) -> Result<()> {
    let programs: Vec<&Clusters> = std::iter::once(clusters).chain(&other).collect();
    require_connections(programs.len() * (WARM_UP_SOCKETS + SOCKETS))?;
    println!("Medians of {rounds} rounds, with the lowest and the highest. The other program is in the second column.");

    for steps in STEPS {
        let mut rows = vec![Vec::new(); steps.len()];
        for _ in 0..rounds {
            let mut sides = try_join_all(programs.iter().copied().map(Side::start)).await?;
            for (row, (_, step)) in rows.iter_mut().zip(steps) {
                row.push(try_join_all(sides.iter_mut().map(|side| side.measure(*step))).await?);
            }
            sides.into_iter().for_each(|side| side.cluster.kill());
        }

        for (row, (name, _)) in rows.iter().zip(steps) {
            let cells: String = (0..programs.len()).map(|side| cell(row.iter().map(|round| round[side]))).collect();
            println!("{name:56}{cells}");
        }
    }
    Ok(())
}

fn cell(rounds: impl Iterator<Item = f64>) -> String {
    let rounds = Distribution::new(rounds, "");
    let range = format!("({:.1} to {:.1})", rounds.lowest(), rounds.percentile(100.0));
    format!("{:10.1} {range:22}", rounds.median())
}

impl Side {
    async fn start(clusters: &Clusters) -> Result<Side> {
        let cluster = clusters.start_with(1, &SETTINGS).await?;
        Ok(Side { node: cluster.processes(), port: Port::of(&cluster)?, cluster, sockets: Vec::new(), warm_memory: 0 })
    }

    async fn measure(&mut self, step: Step) -> Result<f64> {
        match step {
            Step::OpenUploads => self.open_uploads().await,
            Step::Uploads { count, bytes, pause } => self.uploads(count, bytes, pause).await,
            Step::Downloads { count, bytes } => self.downloads(count, bytes).await,
            Step::Logins => {
                self.log_in(WARM_UP_SOCKETS).await?;
                self.warm_memory = self.node.resident()?;
                self.node.clone().spent_on(self.log_in(SOCKETS)).await
            }
            Step::IdleMemory => self.growth_since(self.warm_memory, SOCKETS),
            Step::Idling => {
                let idling = async {
                    sleep(IDLE).await;
                    Ok(self.sockets.len())
                };
                self.node.spent_on(idling).await
            }
        }
    }

    async fn open_uploads(&self) -> Result<f64> {
        self.uploads(1, MIB, None).await?;
        let slots = self.port.slots(OPEN_UPLOADS, MIB).await?;
        sleep(QUIET).await;
        let before = self.node.resident()?;

        let mut uploads = Vec::new();
        for slot in &slots {
            let mut upload = self.port.begin_upload(slot).await?;
            upload.send_body(OPEN_BYTES, None).await?;
            uploads.push(upload);
        }
        sleep(SETTLE).await;
        let growth = self.growth_since(before, OPEN_UPLOADS)?;

        for upload in uploads {
            upload.finish_upload(MIB - OPEN_BYTES, None).await?;
        }
        Ok(growth)
    }

    async fn uploads(&self, count: usize, bytes: usize, pause: Option<Duration>) -> Result<f64> {
        let slots = self.port.slots(count, bytes).await?;
        let uploads = async {
            for slot in &slots {
                self.port.begin_upload(slot).await?.finish_upload(bytes, pause).await?;
            }
            Ok(count)
        };
        self.node.spent_on(uploads).await
    }

    async fn downloads(&self, count: usize, bytes: usize) -> Result<f64> {
        let slot = self.port.slots(1, bytes).await?.remove(0);
        self.port.begin_upload(&slot).await?.finish_upload(bytes, None).await?;

        let downloads = async {
            for _ in 0..count {
                self.port.download(&slot).await?;
            }
            Ok(count)
        };
        self.node.spent_on(downloads).await
    }

    async fn log_in(&mut self, count: usize) -> Result<usize> {
        for _ in 0..count {
            self.sockets.push(self.port.log_in(self.sockets.len()).await?);
        }
        sleep(QUIET).await;
        Ok(count)
    }

    fn growth_since(&self, before: u64, connections: usize) -> Result<f64> {
        Ok((self.node.resident()? as f64 - before as f64) / connections as f64)
    }
}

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
