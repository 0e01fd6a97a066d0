//! The replica's ends of its streams to the edges.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use conclave_cluster::wire::delivery::ToEdge;
use tokio::sync::mpsc;

#[derive(Debug)]
pub struct EdgeStream {
    /// The stream's id, unique within the process.
    pub stream_id: u64,
    said: mpsc::Sender<ToEdge>,
}

impl EdgeStream {
    /// Creates a stream that buffers up to `room` messages. Returns the replica's end and the edge's end.
    pub fn new(room: usize) -> (EdgeStream, mpsc::Receiver<ToEdge>) {
        static STREAM_IDS: AtomicU64 = AtomicU64::new(1);
        let (said, receiver) = mpsc::channel(room);
        (EdgeStream { stream_id: STREAM_IDS.fetch_add(1, Ordering::Relaxed), said }, receiver)
    }
}

#[derive(Debug, Default)]
pub(super) struct EdgeStreams(BTreeMap<u64, mpsc::Sender<ToEdge>>);

impl EdgeStreams {
    pub fn open(&mut self, stream: EdgeStream) {
        self.0.insert(stream.stream_id, stream.said);
    }

    /// Sends a message to an edge, and returns whether the edge still listens. A stream that is full or closed is dropped.
    pub fn say(&mut self, stream_id: u64, said: ToEdge) -> bool {
        let listens = self.0.get(&stream_id).is_some_and(|stream| stream.try_send(said).is_ok());
        if !listens {
            self.0.remove(&stream_id);
        }
        listens
    }

    pub fn close(&mut self, stream_id: u64) {
        self.0.remove(&stream_id);
    }

    /// Drops the streams that their edges have closed, and returns their ids.
    pub fn sweep(&mut self) -> Vec<u64> {
        let closed: Vec<u64> = self.0.iter().filter(|(_, stream)| stream.is_closed()).map(|(stream_id, _)| *stream_id).collect();
        closed.iter().for_each(|stream_id| self.close(*stream_id));
        closed
    }
}
