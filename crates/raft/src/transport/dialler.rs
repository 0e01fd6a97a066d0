//! Maintains the connection to one peer. When the connection is lost, checks at once whether the peer is down.
//!
//! A live process always listens. So two events together prove that a peer is dead. First, its side closes or resets a
//! connection. Then a new connection to the same address is refused (`ECONNREFUSED`).

use std::io::ErrorKind::ConnectionRefused;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::AsyncReadExt as _;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep, timeout};

use super::connection::{self, Connection};
use super::handshake::Failure;
use super::local::Local;
use super::peer::{Event, Link, Peer};
use super::socket::{End, connect, is_broken};
use crate::NodeId;
use crate::node::held;

/// The delays between connection attempts that test whether the peer still listens. A dying process may close its listener last,
/// so an early attempt can be reset instead of refused. Such an attempt is retried.
const LOOKS_AFTER_MILLIS: [u64; 8] = [0, 1, 2, 4, 8, 16, 32, 64];

/// The assumed maximum time for an exiting peer to close its sockets. If a connection stays open longer, the peer is alive.
const DYING_MAX: Duration = Duration::from_millis(200);

/// The maximum number of addresses tried for one host name.
const ADDRESSES_MAX: usize = 8;

/// The task that maintains the connection to one peer.
pub(super) struct Dialler {
    local: Arc<Local>,
    peer: Arc<Peer>,
    events: mpsc::Receiver<Event>,
    address: watch::Receiver<String>,
    /// The address of the last successful connection, and the random id of the peer process that answered.
    reached: Option<(SocketAddr, [u8; 16])>,
    /// The backoff before the next connection attempt, without jitter.
    pause: Duration,
}

impl Dialler {
    pub fn new(local: Arc<Local>, peer: Arc<Peer>, events: mpsc::Receiver<Event>) -> Self {
        let (address, pause) = (peer.address.subscribe(), local.limits.retry_min);
        Self { local, peer, events, address, reached: None, pause }
    }

    /// Runs until the peer is removed or this node shuts down.
    pub async fn run(mut self) {
        let revoked = self.peer.revoked.clone();
        revoked.run_until_cancelled(self.keep_up()).await;
        self.peer.set(Link::Unreachable("no longer a peer, or this node is shutting down".to_owned()));
    }

    async fn keep_up(&mut self) {
        let mut made = self.dial().await;
        loop {
            made = match made {
                Ok(connection) => self.stay(connection).await,
                Err(failure) => {
                    self.note(&failure);
                    self.rest().await;
                    self.dial().await
                }
            };
        }
    }

    /// Tries the peer's main address, and then its fallback addresses. If all fail, returns the error for the main address.
    async fn dial(&mut self) -> Result<Connection, Failure> {
        let address = self.address.borrow_and_update().clone();
        let made = self.dial_name(&address).await;
        if made.is_ok() {
            held(&self.peer.hints).clear();
        }
        let hints = held(&self.peer.hints).clone();
        for hint in hints.iter().filter(|hint| made.is_err() && **hint != address) {
            if let Ok(connection) = self.dial_name(hint).await {
                return Ok(connection);
            }
        }
        made
    }

    /// Resolves `address` (`host:port`) and dials the results. Also tries the IP address from which the peer last connected.
    async fn dial_name(&mut self, address: &str) -> Result<Connection, Failure> {
        let lookup = timeout(self.local.limits.connect_max, tokio::net::lookup_host(address)).await;
        let (named, reason) = match lookup {
            Ok(Ok(found)) => {
                (found.take(ADDRESSES_MAX).collect(), format!("the host name in {address} resolves to no addresses"))
            }
            Ok(Err(error)) => (Vec::new(), format!("{address} is not host:port, or its host name does not resolve: {error}")),
            Err(_) => (Vec::new(), format!("the DNS lookup for {address} timed out")),
        };
        let port = address.rsplit_once(':').and_then(|(_, port)| port.parse().ok());
        let mut last = Failure::Other(reason);
        for address in self.peer.places(port, named) {
            match self.reach(address).await {
                Ok(connection) => return Ok(connection),
                Err(failure) => {
                    self.peer.is_not_at(address);
                    last = failure;
                }
            }
        }
        Err(last)
    }

    /// Makes one connection attempt. On success, stores the connection in `self.peer`, so that calls can use it.
    async fn reach(&mut self, address: SocketAddr) -> Result<Connection, Failure> {
        let connection = connection::open(&self.local, &self.peer, address).await?;
        self.reached = Some((address, connection.met.life));
        tracing::info!(node = %self.peer.node, %address, incarnation = connection.met.incarnation, "connected");
        self.peer.reached(connection.met.clone(), connection.sender.clone(), address.ip());
        Ok(connection)
    }

    /// Waits until the connection ends. Then reconnects, or checks whether the peer has died.
    async fn stay(&mut self, mut connection: Connection) -> Result<Connection, Failure> {
        let since = Instant::now();
        let end = self.watch(&mut connection.ended).await;
        let met = connection.met.life;
        drop(connection);
        let brief = since.elapsed() < self.local.limits.retry_max;
        if !brief {
            self.pause = self.local.limits.retry_min;
        }
        let failure = match end {
            Some(End::Broken) if brief => return self.glance(met).await,
            Some(End::Broken) => return self.check(met).await,
            Some(End::Failed(reason)) => Failure::Other(format!("the connection failed: {reason}")),
            // `Cut` occurs only when the peer is removed or this node stops. Either event cancels this task, so just wait for
            // that.
            Some(End::Cut) => std::future::pending().await,
            Some(End::Closed) => {
                let limit = self.local.limits.ping_max;
                Failure::Other(format!("the connection was closed: ping timeout after {limit:?}, or a protocol error"))
            }
            None => {
                if !self.peer.is_dead() {
                    self.peer.set(Link::Connecting);
                }
                return self.dial().await;
            }
        };
        if !brief {
            self.note(&failure);
            return self.dial().await;
        }
        Err(failure)
    }

    /// Waits until the connection ends, and returns how. Returns `None` early if the peer's address changes or the peer is proven
    /// dead; the caller must then dial again.
    async fn watch(&mut self, ended: &mut oneshot::Receiver<End>) -> Option<End> {
        loop {
            let event = tokio::select! {
                end = &mut *ended => return Some(end.unwrap_or(End::Closed)),
                _ = self.address.changed() => return None,
                Some(event) = self.events.recv() => event,
            };
            if let Event::Broke { life } = event {
                tokio::select! {
                    biased;
                    // Our own connection to the peer ended during the `is_gone` test. The caller will check whether the peer is
                    // dead.
                    end = &mut *ended => return Some(end.unwrap_or(End::Closed)),
                    gone = self.is_gone(life) => if gone { return None },
                }
            }
        }
    }

    /// Reconnects after the peer closed or reset our connection. If the reconnect is refused, the peer process with the id `life`
    /// is proven dead.
    async fn check(&mut self, life: [u8; 16]) -> Result<Connection, Failure> {
        let Some((address, _)) = self.reached.filter(|(_, reached)| *reached == life) else { return self.dial().await };
        self.peer.set(Link::Checking);
        let mut made = Err(Failure::Broke("the connection was lost".to_owned()));
        for pause in LOOKS_AFTER_MILLIS {
            sleep(Duration::from_millis(pause)).await;
            made = self.reach(address).await;
            if !matches!(made, Err(Failure::Broke(_))) {
                break;
            }
        }
        if matches!(made, Err(Failure::NobodyThere(_))) {
            self.proven(life);
        }
        made
    }

    /// Handles a connection that broke soon after it was made. Always returns an error, which says whether the peer has exited.
    /// Unlike `check`, this does not reconnect at once, because the new connection could break too, in an endless loop.
    async fn glance(&mut self, life: [u8; 16]) -> Result<Connection, Failure> {
        self.peer.set(Link::Checking);
        let gone = self.is_gone(life).await;
        let reason = "the connection was lost right after it was established".to_owned();
        Err(if gone { Failure::NobodyThere(reason) } else { Failure::Broke(reason) })
    }

    /// Whether the peer process with the id `life` has exited. Connects again to the address at which we reached it. If the
    /// connection is refused, reports the process as dead.
    async fn is_gone(&self, life: [u8; 16]) -> bool {
        let Some((address, _)) = self.reached.filter(|(_, reached)| *reached == life) else { return false };
        for pause in LOOKS_AFTER_MILLIS {
            sleep(Duration::from_millis(pause)).await;
            match connect(address, &self.local.limits).await {
                Err(error) if error.kind() == ConnectionRefused => {
                    self.proven(life);
                    return true;
                }
                Err(error) if is_broken(&error) => {}
                Err(_) => return false,
                // The peer sends nothing until we do, so the read returns only if the connection ends. A timeout means that the
                // peer is still alive.
                Ok(mut tcp) => match timeout(DYING_MAX, tcp.read_u8()).await {
                    Ok(_) => {}
                    Err(_) => return false,
                },
            }
        }
        false
    }

    fn proven(&self, life: [u8; 16]) {
        let incarnation = self.peer.standing.borrow().met.as_ref().map_or(0, |met| met.incarnation);
        if self.peer.died(life) {
            // There may be no subscribers, which is fine.
            let _ = self.local.deaths.send(Death { node: self.peer.node, incarnation });
        }
    }

    fn note(&self, failure: &Failure) {
        let reason = failure.text().to_owned();
        self.local.complaints.warn(format_args!("node {}", self.peer.node), &reason);
        self.peer.set(if matches!(failure, Failure::Refused(_)) { Link::Refused(reason) } else { Link::Unreachable(reason) });
    }

    /// Waits for the backoff. Returns early if the peer's address changes or the peer connects to us.
    async fn rest(&mut self) {
        let pause = varied(self.pause);
        self.pause = (self.pause * 2).min(self.local.limits.retry_max);
        let pause = sleep(pause);
        tokio::pin!(pause);
        loop {
            let event = tokio::select! {
                () = &mut pause => return,
                _ = self.address.changed() => return,
                Some(event) = self.events.recv() => event,
            };
            match event {
                Event::Broke { life } => {
                    self.is_gone(life).await;
                }
                Event::Arrived => return,
            }
        }
    }
}

/// Adds jitter: returns between 50% and 100% of `pause`, so that the nodes do not all reconnect at once.
fn varied(pause: Duration) -> Duration {
    let mut byte = [0];
    // If no random byte is available, the pause has no jitter. That is harmless.
    let _ = getrandom::fill(&mut byte);
    pause / 2 + pause / 2 * u32::from(byte[0]) / 255
}

/// A notification that a peer's process has died.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Death {
    pub node: NodeId,
    /// The incarnation of the process that died.
    pub incarnation: u64,
}
