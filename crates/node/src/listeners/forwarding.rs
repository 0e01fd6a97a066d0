//! Both ends of `proto/gateway.proto`: a node copies the bytes of a component or of another server to and from the gateway.

use crate::start_gate::StartGate;
use crate::tasks;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use conclave_raft::{NodeId, RaftNode};
use futures_util::stream::BoxStream;
use futures_util::{Stream, StreamExt};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream};
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, SemaphorePermit, mpsc};
use tokio::time::sleep;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tokio_util::sync::{CancellationToken, DropGuard};
use tonic::{Request, Response, Status, Streaming};

use wire::Chunk;
use wire::gateway_client::GatewayClient;
use wire::gateway_server::{Gateway, GatewayServer};

pub use wire::Listener;

#[allow(missing_docs, clippy::all)]
mod wire {
    tonic::include_proto!("conclave.gateway.v1");
}

/// The most bytes that one end sends before the other reports them as passed on.
const WINDOW_BYTES: usize = 64 * 1024;

/// The most bytes in one message. Each connection has a buffer of this size at both ends.
const CHUNK_BYTES_MAX: usize = 8 * 1024;

/// The most connections that one node forwards: half of the calls that it may have open to another node. Raft needs the rest.
const CALLS_MAX: usize = 2_500;

/// How long the last bytes may take after either side has closed.
const LINGER_MAX: Duration = Duration::from_secs(5);

/// How long a stopping node forwards after it has asked the gateway to close a stream. The gateway needs 3 s at most.
const LEAVING_MAX: Duration = Duration::from_secs(4);

/// The gateway's end of a connection that another node has accepted.
pub struct Forwarded {
    pub listener: Listener,
    pub address: SocketAddr,
    pub io: DuplexStream,
    /// Drop this together with `io`. It ends the call even if the peer reads nothing.
    pub call: DropGuard,
    /// Cancelled when the other node stops in order. The gateway must then close the stream.
    pub leaving: CancellationToken,
}

type Take = Box<dyn Fn(Forwarded) -> bool + Send + Sync>;

/// The gRPC service, and its client. Cheap to clone.
#[derive(Clone)]
pub struct Forwarding {
    take: Arc<StartGate<Take>>,
    calls: Arc<Semaphore>,
}

impl Default for Forwarding {
    fn default() -> Forwarding {
        Forwarding { take: Arc::default(), calls: Arc::new(Semaphore::new(CALLS_MAX)) }
    }
}

impl Forwarding {
    pub fn service(&self) -> GatewayServer<Forwarding> {
        GatewayServer::new(self.clone())
    }

    /// Hands the connections that other nodes forward to `take`, which says whether it serves them. Call this once.
    pub fn open(&self, take: impl Fn(Forwarded) -> bool + Send + Sync + 'static) {
        self.take.open(Box::new(take));
    }

    /// Asks the node `gateway` to take a connection. Nothing is read from it yet, so the caller can retry at another node.
    pub async fn call(&self, raft: &RaftNode, gateway: u32, listener: Listener, address: SocketAddr) -> Result<Call<'_>, String> {
        let _permit = self.calls.try_acquire().map_err(|_| format!("this node already forwards {CALLS_MAX} connections"))?;
        let mut client = GatewayClient::new(raft.channel(NodeId(gateway.into())).ok_or("the gateway is taking over")?);
        let arrival = Some(wire::Arrival { listener: Some(listener.into()), address: address.to_string() });
        let (sender, sent) = mpsc::unbounded_channel();
        let chunks = tokio_stream::once(Chunk { arrival, ..Chunk::default() }).chain(UnboundedReceiverStream::new(sent));
        let received = client.forward(chunks).await.map_err(|status| status.message().to_owned())?.into_inner();
        Ok(Call { sender, received, _permit })
    }
}

/// A call that the gateway has accepted.
pub struct Call<'a> {
    sender: mpsc::UnboundedSender<Chunk>,
    received: Streaming<Chunk>,
    _permit: SemaphorePermit<'a>,
}

impl Call<'_> {
    /// Forwards the connection until either side closes it. When this node is `leaving`, it asks the gateway to do so.
    pub async fn forward(self, tcp: TcpStream, leaving: &CancellationToken) {
        let sender = self.sender.downgrade();
        let leave = async {
            leaving.cancelled().await;
            if let Some(sender) = sender.upgrade() {
                let _ = sender.send(Chunk { is_leaving: true, ..Chunk::default() });
            }
            sleep(LEAVING_MAX).await;
        };

        tokio::select! {
            () = copy(tcp, self.sender, self.received, CancellationToken::new()) => {}
            () = leave => {}
        }
    }
}

#[tonic::async_trait]
impl Gateway for Forwarding {
    type ForwardStream = BoxStream<'static, Result<Chunk, Status>>;

    async fn forward(&self, request: Request<Streaming<Chunk>>) -> Result<Response<Self::ForwardStream>, Status> {
        let take = self.take.get()?;
        let mut received = request.into_inner();
        let read = |arrival: wire::Arrival| Some((arrival.listener?.try_into().ok()?, arrival.address.parse().ok()?));
        let arrival = received.message().await?.and_then(|first| read(first.arrival?));
        let (listener, address) = arrival.ok_or_else(|| Status::invalid_argument("the first message has no valid arrival"))?;
        let ((io, ours), (sender, sent)) = (tokio::io::duplex(WINDOW_BYTES), mpsc::unbounded_channel());
        let closing = CancellationToken::new();
        let leaving = CancellationToken::new();
        if !take(Forwarded { listener, address, io, call: closing.clone().drop_guard(), leaving: leaving.clone() }) {
            return Err(Status::unavailable("the node is not serving as the gateway"));
        }

        let received = received.inspect(move |chunk| {
            if chunk.as_ref().is_ok_and(|chunk| chunk.is_leaving) {
                leaving.cancel();
            }
        });
        tasks::spawn(copy(ours, sender, received, closing));
        Ok(Response::new(UnboundedReceiverStream::new(sent).map(Ok).boxed()))
    }
}

/// Copies between `io` and a call. Neither direction waits for the other, and the window bounds both channels.
async fn copy(
    io: impl AsyncRead + AsyncWrite,
    sender: mpsc::UnboundedSender<Chunk>,
    mut received: impl Stream<Item = Result<Chunk, Status>> + Unpin,
    closing: CancellationToken,
) {
    let ((reader, writer), (queue, queued)) = (tokio::io::split(io), mpsc::unbounded_channel());
    let window = Semaphore::new(WINDOW_BYTES);
    let writing = write(writer, queued, sender.downgrade());
    let reading = async {
        read(reader, sender, &window).await;
        closing.cancel();
    };
    let receiving = async {
        while let Some(Ok(Chunk { data, passed, .. })) = received.next().await {
            window.add_permits((passed as usize).min(WINDOW_BYTES.saturating_sub(window.available_permits())));
            if !data.is_empty() && queue.send(data).is_err() {
                closing.cancel();
            }
        }
        drop(queue);
        closing.cancel();
    };
    tokio::select! {
        _ = async { tokio::join!(reading, receiving, writing) } => {}
        () = async { closing.cancelled().await; sleep(LINGER_MAX).await } => {}
    }
}

async fn read(mut reader: impl AsyncRead + Unpin, sender: mpsc::UnboundedSender<Chunk>, window: &Semaphore) -> Option<()> {
    let mut buffer = vec![0; CHUNK_BYTES_MAX];
    loop {
        let length = reader.read(&mut buffer).await.ok().filter(|length| *length > 0)?;
        window.acquire_many(length as u32).await.ok()?.forget();
        sender.send(Chunk { data: buffer[..length].to_vec(), ..Chunk::default() }).ok()?;
    }
}

/// `reports` is weak, so that our stream ends as soon as there is nothing more to read.
async fn write(
    mut writer: impl AsyncWrite + Unpin,
    mut queued: mpsc::UnboundedReceiver<Vec<u8>>,
    reports: mpsc::WeakUnboundedSender<Chunk>,
) -> std::io::Result<()> {
    let mut passed = 0;
    while let Some(data) = queued.recv().await {
        writer.write_all(&data).await?;
        passed += data.len();
        // A report for each short stanza would double the number of messages.
        if let Some(reports) = reports.upgrade().filter(|_| passed >= CHUNK_BYTES_MAX) {
            let _ = reports.send(Chunk { passed: std::mem::take(&mut passed) as u32, ..Chunk::default() });
        }
    }
    writer.shutdown().await
}

#[cfg(test)]
mod tests {
    use tokio::time::timeout;

    use super::*;

    /// The peer's end and the gateway's end of a forwarded connection.
    fn connection() -> (DuplexStream, DuplexStream, DropGuard) {
        let ((peer, accepted), (gateway, ours)) = (tokio::io::duplex(1024), tokio::io::duplex(1024));
        let ((up, from_below), (down, from_above)) = (mpsc::unbounded_channel(), mpsc::unbounded_channel());
        let closing = CancellationToken::new();
        tokio::spawn(copy(accepted, up, UnboundedReceiverStream::new(from_above).map(Ok), CancellationToken::new()));
        tokio::spawn(copy(ours, down, UnboundedReceiverStream::new(from_below).map(Ok), closing.clone()));
        (peer, gateway, closing.drop_guard())
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_direction_holds_one_window_and_the_other_goes_on() {
        let (mut peer, mut gateway, _call) = connection();
        assert!(timeout(LINGER_MAX, gateway.write_all(&vec![0; WINDOW_BYTES + CHUNK_BYTES_MAX])).await.is_err());
        let (sent, mut got): (Vec<u8>, _) = ((0..5 * WINDOW_BYTES).map(|n| (n % 251) as u8).collect(), Vec::new());
        let sending = async { peer.write_all(&sent).await.and(peer.shutdown().await) };
        timeout(LINGER_MAX, async { tokio::try_join!(sending, gateway.read_to_end(&mut got)) }).await.unwrap().unwrap();
        assert!(got == sent);
    }

    #[tokio::test(start_paused = true)]
    async fn the_gateway_can_close_a_connection_whose_peer_reads_nothing() {
        let (mut peer, mut gateway, call) = connection();
        assert!(timeout(LINGER_MAX, gateway.write_all(&vec![0; 2 * WINDOW_BYTES])).await.is_err());
        drop((gateway, call));
        sleep(3 * LINGER_MAX).await;
        assert!(peer.write_all(b" ").await.is_err());
    }
}
