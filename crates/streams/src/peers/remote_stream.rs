//! An authenticated stream on which we send stanzas. The gateway writes it, while a task of its own reads it.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use conclave_node::locks::Locked;
use conclave_node::tasks;
use conclave_xmpp::peer::{self, End, Event, Role};
use conclave_xmpp::{BareJid, StreamError};
use tokio::io::{AsyncWrite, AsyncWriteExt, WriteHalf};
use tokio::sync::{Notify, watch};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::connection::{CLOSE_MAX, Io, LAST_READ_MAX, PAUSE, Permits, RemoteConnection};
use super::ends::EndReport;
use super::streams::Gate;

/// The writing half of a stream. TLS buffers, so flush after writing. Dropping it closes the connection at once.
pub struct RemoteStream {
    writer: Arc<Mutex<Writer>>,
    /// Why the reader has stopped. The channel closes when nothing is left to read.
    end: watch::Receiver<Option<End>>,
    /// Notified for each element of the remote.
    heard: Arc<Notify>,
    aborted: CancellationToken,
    stanza_bytes_max: Option<usize>,
    /// `None` without XEP-0198.
    pub acks: Option<watch::Receiver<PeerAcks>>,
    /// Cancelled when the node that forwards the connection stops.
    pub leaving: CancellationToken,
    /// Our domains for whose stanzas the host would end the stream.
    pub refused_senders: Vec<BareJid>,
}

/// What a server has sent of XEP-0198.
#[derive(Clone, Copy, Default, Debug)]
pub struct PeerAcks {
    /// The count of its last `<a/>`.
    pub handled: u32,
    /// How many `<r/>` it has sent.
    pub requests: u64,
}

/// Shared with the reading task, so that an abort closes the connection while the `RemoteStream` still exists.
struct Writer {
    half: Option<WriteHalf<Io>>,
    blocked: Option<Waker>,
}

impl RemoteStream {
    /// Returns the stream, and its reader for the caller to spawn. The reader also stops when `revoked` returns.
    pub(super) fn split<R: Role, F: Future<Output = End>>(
        mut connection: RemoteConnection<R>,
        gate: Arc<Gate>,
        revoked: F,
        permits: Permits,
    ) -> (RemoteStream, impl Future<Output = ()>) {
        let (reader, half) = tokio::io::split(connection.take_io());
        connection.io = Box::new(tokio::io::join(reader, tokio::io::sink()));
        let writer = Arc::new(Mutex::new(Writer { half: Some(half), blocked: None }));
        let ((ended, end), aborted) = (watch::channel(None), gate.aborted.child_token());
        let stanza_bytes_max = connection.machine.stanza_bytes_max();
        let acks = watch::Sender::default();
        let heard = Arc::new(Notify::new());
        let stream = RemoteStream {
            writer: writer.clone(),
            end,
            heard: heard.clone(),
            aborted: aborted.clone(),
            stanza_bytes_max,
            acks: connection.machine.counted().map(|_| acks.subscribe()),
            leaving: CancellationToken::new(),
            refused_senders: Vec::new(),
        };

        let reading = async move {
            let until_closed = async {
                let end = tokio::select! {
                    end = read(&mut connection, &gate, &acks, &heard, &aborted) => end,
                    end = revoked => end,
                };
                ended.send_replace(Some(end.clone()));
                connection.drain(&end).await;
            };
            aborted.run_until_cancelled(until_closed).await;
            drop(ended);
            aborted.cancelled().await;
            let Writer { blocked, .. } = std::mem::replace(&mut *writer.locked(), Writer { half: None, blocked: None });
            blocked.into_iter().for_each(Waker::wake);
            drop(permits);
        };
        (stream, reading)
    }

    pub(super) fn report_end(&self, report: EndReport) {
        let ended = self.ended();
        tasks::spawn(async move { report.send(&ended.await) });
    }

    /// The size of the longest stanza that the remote takes, if it has said so (XEP-0478).
    pub fn stanza_bytes_max(&self) -> Option<usize> {
        self.stanza_bytes_max
    }

    /// Returns when the reader has stopped, and says why.
    pub fn ended(&self) -> impl Future<Output = End> + Send + use<> {
        let mut end = self.end.clone();
        async move {
            let end = end.wait_for(Option::is_some).await.ok().and_then(|end| end.clone());
            end.unwrap_or_else(aborted)
        }
    }

    /// Writes `error` or else the reader's stream error, and the closing tag. The remote's stanzas reach the receiver until it
    /// closes too, or times out.
    pub async fn close(mut self, error: Option<StreamError>) {
        let error = error.or_else(|| self.end.borrow().as_ref()?.error().cloned());
        let is_orderly = error.is_none() && self.end.borrow().is_none();

        let closing = async {
            if is_orderly {
                let _ = timeout(CLOSE_MAX, self.await_pause()).await;
            }

            self.write_all(peer::closing(error.as_ref()).as_bytes()).await?;
            self.flush().await?;
            self.ended().await;
            self.shutdown().await?;
            while self.end.changed().await.is_ok() {}
            io::Result::Ok(())
        };
        // The remote may be gone already.
        let _ = timeout(if is_orderly { LAST_READ_MAX } else { CLOSE_MAX }, closing).await;
    }

    /// Returns when the remote has sent an element since the last call.
    pub async fn heard(&self) {
        self.heard.notified().await;
    }

    async fn await_pause(&self) {
        while timeout(PAUSE, self.heard()).await.is_ok() {}
    }

    fn poll<T>(
        &self,
        context: &mut Context<'_>,
        call: impl FnOnce(Pin<&mut WriteHalf<Io>>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        let mut writer = self.writer.locked();
        let Some(half) = writer.half.as_mut().filter(|_| !self.aborted.is_cancelled()) else {
            return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
        };
        let polled = call(Pin::new(half), context);
        writer.blocked = polled.is_pending().then(|| context.waker().clone());
        polled
    }
}

async fn read<R: Role>(
    connection: &mut RemoteConnection<R>,
    gate: &Gate,
    acks: &watch::Sender<PeerAcks>,
    heard: &Notify,
    stop: &CancellationToken,
) -> End {
    loop {
        let event = connection.next().await;
        heard.notify_one();

        match event {
            Ok(_) if stop.is_cancelled() => return aborted(),
            Ok(Event::Acknowledged(count)) => acks.send_modify(|acks| acks.handled = count),
            Ok(Event::AckRequested) => acks.send_modify(|acks| acks.requests += 1),
            Ok(event) => gate.pass(event, None, None),
            Err(end) => return end,
        }
    }
}

fn aborted() -> End {
    End::Broken("this node dropped the connection".to_owned())
}

impl Drop for RemoteStream {
    fn drop(&mut self) {
        self.aborted.cancel();
    }
}

impl AsyncWrite for RemoteStream {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll(context, |half, context| half.poll_write(context, bytes))
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll(context, AsyncWrite::poll_flush)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll(context, AsyncWrite::poll_shutdown)
    }
}
