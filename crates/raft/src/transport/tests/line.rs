//! A long or narrow line to a node.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpSocket, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until};

/// Bytes that the line takes before the first of them arrive, beside what is on its way: as much as a router holds.
const HELD_BYTES: u32 = 64 * 1024;

/// Of one direction; the other is the same.
#[derive(Debug, Clone, Copy)]
pub struct SlowLine {
    pub bytes_per_second: f64,
    /// From one end to the other.
    pub delay: Duration,
}

/// Where a line begins. It is cut when this is dropped.
pub struct NearEnd {
    pub address: SocketAddr,
    accepting: JoinHandle<()>,
}

impl SlowLine {
    /// Lays it to this address.
    pub fn to(self, target: SocketAddr) -> NearEnd {
        let socket = TcpSocket::new_v4().unwrap();
        // What the kernel holds for the reader would be a line without a limit.
        socket.set_recv_buffer_size(HELD_BYTES).unwrap();
        socket.bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        let listener = socket.listen(16).unwrap();
        let address = listener.local_addr().unwrap();
        let accepting = tokio::spawn(async move {
            loop {
                let (near, _) = listener.accept().await.unwrap();
                tokio::spawn(self.forward(near, target));
            }
        });
        NearEnd { address, accepting }
    }

    async fn forward(self, near: TcpStream, target: SocketAddr) {
        let Ok(far) = TcpStream::connect(target).await else { return };
        near.set_nodelay(true).unwrap();
        far.set_nodelay(true).unwrap();
        let ((near_in, near_out), (far_in, far_out)) = (near.into_split(), far.into_split());
        tokio::select! {
            () = self.carry(near_in, far_out) => {}
            () = self.carry(far_in, near_out) => {}
        }
    }

    async fn carry(self, mut from: OwnedReadHalf, mut to: OwnedWriteHalf) {
        // Each piece with the time at which its last byte arrives.
        let (under_way, mut arriving) = mpsc::unbounded_channel::<(Instant, Vec<u8>)>();
        let sending = async move {
            let mut free = Instant::now();
            loop {
                let mut bytes = vec![0; 8 * 1024];
                let Ok(count @ 1..) = from.read(&mut bytes).await else { return };
                bytes.truncate(count);
                free = free.max(Instant::now()) + Duration::from_secs_f64(count as f64 / self.bytes_per_second);
                if under_way.send((free + self.delay, bytes)).is_err() {
                    return;
                }
                // Nothing more is taken before the line is free.
                sleep_until(free).await;
            }
        };
        let receiving = async move {
            while let Some((arrival, bytes)) = arriving.recv().await {
                sleep_until(arrival).await;
                if to.write_all(&bytes).await.is_err() {
                    return;
                }
            }
        };
        tokio::join!(sending, receiving);
    }
}

impl Drop for NearEnd {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}
