//! A front is a listener before the listener of a node. All connections to the node go through it.
//!
//! The front listens while the node does, and refuses connections while the node does not listen. Nodes rely on that: if an
//! address refuses connections that it took before, they count its node as dead.

use std::io::ErrorKind::ConnectionRefused;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::Interest;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio::time::sleep;

use super::flow::{Flow, Told};
use super::relay::{carry, reset};
use super::sockets;

/// How often the front looks whether the node listens again, and whether a client has hung up.
const LOOK: Duration = Duration::from_millis(50);

/// The two directions of a connection.
pub(super) struct Ways {
    pub there: Arc<Flow>,
    pub back: Arc<Flow>,
    /// Lives as long as the connection.
    pub _life: Arc<()>,
}

/// The address at which others find the node, and the address at which the node listens behind the front.
#[derive(Clone, Copy)]
pub(super) struct Front {
    pub found_at: SocketAddr,
    pub behind: SocketAddr,
}

impl Front {
    /// Serves for ever. `ways` returns the flows for a connection that comes from this address, and may block. If it returns
    /// none, the front resets the connection.
    pub async fn serve(self, ways: impl Fn(SocketAddr) -> Option<Ways> + Send + Sync + 'static) {
        let ways = Arc::new(ways);
        loop {
            while !sockets::is_listened_at(self.behind) {
                sleep(LOOK).await;
            }
            // Another process may have taken the port for a moment.
            let Ok(listener) = TcpListener::bind(self.found_at).await else {
                sleep(LOOK).await;
                continue;
            };
            self.accept(&listener, &ways).await;
        }
    }

    /// Accepts connections until the node does not listen any more.
    async fn accept(self, listener: &TcpListener, ways: &Arc<impl Fn(SocketAddr) -> Option<Ways> + Send + Sync + 'static>) {
        // Each listener has its own notice: a connection that finds out late must not close the next listener.
        let gone = Arc::new(Notify::new());
        loop {
            let accepted = tokio::select! {
                accepted = listener.accept() => accepted,
                () = gone.notified() => return,
            };
            // The process may have too many open files. Connections that end release some.
            let Ok((near, from)) = accepted else {
                sleep(LOOK).await;
                continue;
            };
            let (ways, gone) = (ways.clone(), gone.clone());
            tokio::spawn(async move {
                let found = tokio::task::spawn_blocking(move || ways(from)).await;
                match found {
                    Ok(Some(ways)) => self.lead(near, &ways.there, &ways.back, &gone).await,
                    _ => reset(&near),
                }
            });
        }
    }

    async fn lead(self, near: TcpStream, there: &Flow, back: &Flow, gone: &Notify) {
        // Only later orders concern this connection.
        let told = (there.told(), back.told());
        if !waited(&near, there, back, told).await {
            return reset(&near);
        }
        match TcpStream::connect(self.behind).await {
            Ok(far) => carry(near, far, (there, back), told).await,
            Err(error) => {
                // Let the listener close before the reset: the peer's next attempt must be refused.
                if error.kind() == ConnectionRefused {
                    gone.notify_one();
                    tokio::task::yield_now().await;
                }
                reset(&near);
            }
        }
    }
}

/// Waits until both directions let a new connection pass. Returns false if the connection must break, or if its client has given
/// up.
async fn waited(near: &TcpStream, there: &Flow, back: &Flow, (told_there, told_back): (Told, Told)) -> bool {
    there.came(1, told_there);
    back.came(1, told_back);
    let both = async {
        there.passes(told_there).await;
        back.passes(told_back).await;
    };
    tokio::select! {
        biased;
        () = there.breaks_off(told_there) => there.was_reset(),
        () = back.breaks_off(told_back) => back.was_reset(),
        () = both => return true,
        () = hung_up(near) => {}
    }
    false
}

async fn hung_up(near: &TcpStream) {
    // The stream is also ready while bytes wait to be read. These bytes stay there, and do not mean that the client has hung up.
    while !near.ready(Interest::READABLE).await.is_ok_and(|ready| ready.is_read_closed()) {
        sleep(LOOK).await;
    }
}
