//! The low-water mark of a socket's input (`SO_RCVLOWAT`). Without one, each packet of an upload would wake the node.

use std::os::fd::AsRawFd;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use crate::connection::{Io, tcp_of};

/// The mark of a new socket.
pub(super) const DEFAULT_MARK: usize = 1;

/// TLS may hold this much of the awaited input already: an incomplete record (RFC 5246 §6.2.3).
const RECORD_BYTES_MAX: usize = 18 * 1024;

/// What carries an HTTP connection.
pub(crate) trait Transport: AsyncRead + AsyncWrite + Unpin {
    /// Delays the wake-up of a reader until `bytes` are readable. The end of the stream and a full receive buffer also wake it.
    fn set_low_water_mark(&self, bytes: usize);
}

/// The highest mark that a client is sure to reach if it sends `awaited` more bytes of content.
pub(super) fn mark_for(awaited: usize) -> usize {
    awaited.saturating_sub(RECORD_BYTES_MAX).max(DEFAULT_MARK)
}

impl Transport for Io {
    fn set_low_water_mark(&self, bytes: usize) {
        set_option(tcp_of(self), bytes.try_into().unwrap_or(libc::c_int::MAX));
    }
}

/// Ignores a failure: a kernel without the option only wakes the node more often.
#[allow(unsafe_code)] // Neither socket2 nor rustix has this option.
fn set_option(tcp: &TcpStream, mark: libc::c_int) {
    let length = size_of_val(&mark) as libc::socklen_t;

    // SAFETY: `tcp` keeps the descriptor open, and the kernel only reads the `length` bytes of `mark`.
    unsafe { libc::setsockopt(tcp.as_raw_fd(), libc::SOL_SOCKET, libc::SO_RCVLOWAT, (&raw const mark).cast(), length) };
}
