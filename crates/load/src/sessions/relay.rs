//! A relay in front of a node's port for peers, which delays the bytes in both directions.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep_until};

use crate::Result;

/// The most that one read takes.
const CHUNK_BYTES: usize = 64 * 1024;

/// The reads that may be under way in one direction. They are so many that only a node that does not read slows the sender.
const CHUNKS_MAX: usize = 4096;

/// The relay ends when this is dropped.
pub struct Relay {
    /// Where the other nodes find the node.
    pub address: SocketAddr,
    line: watch::Sender<Line>,
}

#[derive(Clone, Copy)]
struct Line {
    one_way: Duration,
    is_listening: bool,
}

struct Chunk {
    due: Instant,
    /// Empty at the end of the stream, which travels no faster than the data.
    bytes: Vec<u8>,
}

impl Relay {
    /// Listens on the host of `node`, and delays nothing yet.
    pub fn start(node: SocketAddr) -> Result<Relay> {
        let listener = std::net::TcpListener::bind((node.ip(), 0))?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;

        // On the clients' thread, thousands of logins would add to the delay.
        let (line, watched) = watch::channel(Line { one_way: Duration::ZERO, is_listening: true });
        std::thread::spawn(move || {
            if let Err(error) = run(listener, node, watched) {
                eprintln!("load: the relay to {node} has failed: {error}");
            }
        });
        Ok(Relay { address, line })
    }

    /// The timer rounds up, which adds up to a millisecond in each direction.
    pub fn set_round_trip(&self, round_trip: Duration) {
        self.line.send_modify(|line| line.one_way = round_trip / 2);
    }

    /// Refuses new connections, as the port of a dead node does. That is how its peers tell a crash from silence.
    pub fn refuse(&self) {
        self.line.send_modify(|line| line.is_listening = false);
    }

    /// Accepts connections again, for the node's next process.
    pub fn listen(&self) {
        self.line.send_modify(|line| line.is_listening = true);
    }
}

#[tokio::main(flavor = "current_thread")]
async fn run(listener: std::net::TcpListener, node: SocketAddr, mut line: watch::Receiver<Line>) -> io::Result<()> {
    let address = listener.local_addr()?;
    let mut listener = TcpListener::from_std(listener)?;
    loop {
        let accepting = accept(listener, node, line.clone());
        tokio::select! {
            accepted = accepting => accepted?,
            refusing = line.wait_for(|line| !line.is_listening) => if refusing.is_err() { return Ok(()) },
        }

        // What is under way still arrives, until the handle is dropped.
        if line.wait_for(|line| line.is_listening).await.is_err() {
            return Ok(());
        }
        listener = TcpListener::bind(address).await?;
    }
}

async fn accept(listener: TcpListener, node: SocketAddr, line: watch::Receiver<Line>) -> io::Result<()> {
    loop {
        let (near, _) = listener.accept().await?;
        tokio::spawn(link(near, node, line.clone()));
    }
}

/// A failure closes the connection, and the peer dials again.
async fn link(near: TcpStream, node: SocketAddr, line: watch::Receiver<Line>) -> io::Result<()> {
    let far = TcpStream::connect(node).await?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;

    let (from_near, to_near) = near.into_split();
    let (from_far, to_far) = far.into_split();
    tokio::join!(carry(from_near, to_far, &line), carry(from_far, to_near, &line));
    Ok(())
}

async fn carry(source: OwnedReadHalf, sink: OwnedWriteHalf, line: &watch::Receiver<Line>) {
    let (sender, receiver) = mpsc::channel(CHUNKS_MAX);
    tokio::join!(collect(source, sender, line), deliver(receiver, sink));
}

async fn collect(mut source: OwnedReadHalf, chunks: mpsc::Sender<Chunk>, line: &watch::Receiver<Line>) {
    let mut buffer = vec![0; CHUNK_BYTES];
    loop {
        // A reset ends the stream too.
        let length = source.read(&mut buffer).await.unwrap_or(0);
        let due = Instant::now() + line.borrow().one_way;

        let sent = chunks.send(Chunk { due, bytes: buffer[..length].to_vec() }).await;
        if sent.is_err() || length == 0 {
            return;
        }
    }
}

/// Dropping `sink` passes the end of the stream on.
async fn deliver(mut chunks: mpsc::Receiver<Chunk>, mut sink: OwnedWriteHalf) {
    while let Some(chunk) = chunks.recv().await {
        // Even a sleep of no length would wait for the timer's next tick.
        if chunk.due > Instant::now() {
            sleep_until(chunk.due).await;
        }

        if sink.write_all(&chunk.bytes).await.is_err() {
            return;
        }
    }
}
