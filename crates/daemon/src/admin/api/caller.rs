//! Detects a caller that has hung up. It may have retried its call elsewhere, and made later changes, which the old call would
//! undo. A node that was frozen finds many such calls in its sockets.

use std::io;
use std::os::fd::AsFd;

use futures_util::FutureExt;
use rustix::io::Errno;
use rustix::net::{RecvFlags, recv};
use tokio::io::Interest;
use tokio::net::TcpStream;

/// A second handle on the socket of a connection. hyper owns the first, and does not read while a call runs.
pub struct Caller(TcpStream);

impl Caller {
    pub fn of(stream: &TcpStream) -> io::Result<Caller> {
        let socket = stream.as_fd().try_clone_to_owned()?;
        TcpStream::from_std(socket.into()).map(Caller)
    }

    /// TCP does not tell a caller that has left from one that has only closed its sending side, so both count.
    pub fn has_hung_up(&self) -> bool {
        match recv(&self.0, &mut [0u8; 1], RecvFlags::PEEK | RecvFlags::DONTWAIT) {
            Ok((0, _)) => true,
            // Unread bytes, such as the closing alert of TLS, hide the end of the stream.
            Ok(_) => matches!(self.0.ready(Interest::READABLE).now_or_never(), Some(Ok(ready)) if ready.is_read_closed()),
            Err(cause) => cause != Errno::AGAIN,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;
    use tokio::task::yield_now;
    use tokio::time::timeout;

    use super::*;

    #[tokio::test]
    async fn a_hang_up_shows_even_behind_unread_bytes() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        for unread in ["", "alert"] {
            let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            let (stream, _) = listener.accept().await.unwrap();
            let caller = Caller::of(&stream).unwrap();

            client.write_all(unread.as_bytes()).await.unwrap();
            yield_now().await;
            assert!(!caller.has_hung_up(), "{unread:?}");

            drop(client);
            let noticed = async {
                while !caller.has_hung_up() {
                    yield_now().await;
                }
            };
            assert!(timeout(Duration::from_secs(30), noticed).await.is_ok(), "{unread:?}");
        }
    }
}
