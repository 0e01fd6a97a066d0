//! Moves bytes from a client's socket to the XMPP `Stream`, and from the session's queue to the socket.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;

use conclave_node::sessions::outbound::Outflow;
use conclave_node::sessions::session::handle::SessionHandle;
use conclave_xmpp::stream::{Action, Stream};
use conclave_xmpp::stream_error::StreamError;
use conclave_xmpp::web_socket::Framing;
use futures_util::FutureExt;
use futures_util::future::OptionFuture;
use tokio::io::{AsyncRead, ReadBuf};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::Io;
use super::close::{FAREWELL_MAX, SLOW_FAREWELL_MAX};
use super::refusals::session_ended;
use super::stream_management::Managed;

/// The maximum number of bytes in one read. The buffer is on the stack, so that an idle connection holds no buffer.
const READ_BYTES_MAX: usize = 16 * 1024;

/// Timeout for writing one batch. It is long enough for a slow network, and catches a client that never reads. It fires shortly
/// before the kernel would drop the connection silently; see [`UNACKNOWLEDGED_MAX`](super::silence::UNACKNOWLEDGED_MAX).
const WRITE_STALL_MAX: Duration = Duration::from_secs(50);

/// Writes one batch of stanzas. Returns a stream error to send if the session ends during the write. In that case the client
/// first gets a short time to receive the rest of the batch.
pub(super) async fn write_outgoing(
    io: &mut Io,
    framing: Framing,
    handle: &Arc<SessionHandle>,
    outflow: &mut Outflow,
    managed: Option<&mut Managed>,
    shutdown: &CancellationToken,
) -> io::Result<Option<StreamError>> {
    let mut batch = outflow.batch(handle.outbound(), &handle.to, framing);
    // Nearly all writes end at once, and need no timer.
    if let Some(written) = batch.write(io).now_or_never() {
        handle.outbound().written();
        return written.map(|()| None);
    }
    let ticket = managed.and_then(|managed| managed.ticket.as_mut());
    let error = tokio::select! {
        biased;
        written = timeout(WRITE_STALL_MAX, batch.write(io)) => {
            handle.outbound().written();
            written??;
            return Ok(None);
        }
        // The client has abandoned this connection, and is resuming the session on another one.
        Some(()) = OptionFuture::from(ticket.map(|ticket| ticket.is_claimed())) => {
            handle.outbound().written();
            return Err(io::ErrorKind::ConnectionAborted.into());
        }
        error = session_ended(handle.clone()) => error,
    };
    // Finish writing the batch, because the stream error must not start in the middle of a stanza.
    let patience = if shutdown.is_cancelled() { FAREWELL_MAX } else { SLOW_FAREWELL_MAX };
    timeout(patience, batch.write(io)).await??;
    Ok(Some(error))
}

/// Feeds the bytes available on `io` to `stream`, and returns how many it read. Cancel-safe: a cancelled call consumes no bytes.
pub(super) async fn read(io: &mut Io, stream: &mut Stream, actions: &mut VecDeque<Action>) -> io::Result<usize> {
    poll_fn(|cx| {
        let mut space = [MaybeUninit::uninit(); READ_BYTES_MAX];
        let mut buffer = ReadBuf::uninit(&mut space);
        ready!(Pin::new(&mut *io).poll_read(cx, &mut buffer))?;
        let mut out = Vec::new();
        stream.received(buffer.filled(), &mut out);
        actions.extend(out);
        Poll::Ready(Ok(buffer.filled().len()))
    })
    .await
}
