//! The shared state of one peer: its address, its connections, and whether it is proven dead.

use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use hyper::client::conn::http2::SendRequest;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::body::Body;

use super::Remembered;
use super::local::Local;
use crate::NodeId;

/// The capacity of the `Dialler`'s event queue. Dropping further events is harmless: the queued events already make the `Dialler`
/// check the peer.
const EVENTS_MAX: usize = 16;

/// A notification from this node's listener to the task that maintains the outgoing connection to a peer.
#[derive(Debug)]
pub(super) enum Event {
    /// The peer has connected to us or to another node, so it is probably reachable.
    Arrived,
    /// The peer's connection to us was closed or reset from the peer's side. `life` identifies the peer's process.
    Broke { life: [u8; 16] },
}

/// Our connection to the peer.
#[derive(Clone, Default)]
pub(super) enum Link {
    /// This node is connecting, either for the first time or after it closed the previous connection itself.
    #[default]
    Connecting,
    Up(SendRequest<Body>),
    /// The connection was just lost; we are checking whether the peer is down.
    Checking,
    Refused(String),
    Unreachable(String),
}

/// The state of our connection to a peer, and what we know of its process.
#[derive(Clone, Default)]
pub(super) struct PeerCondition {
    pub link: Link,
    /// When the peer was proven dead; cleared when it connects again.
    pub dead: Option<Instant>,
    /// What the peer reported about itself in its latest accepted handshake.
    pub met: Option<Remembered>,
    /// The source address of the peer's latest incoming connection, or else the address at which another node reaches it.
    /// Cleared when dialling that address fails.
    pub came_from: Option<IpAddr>,
    /// The address of our latest connection to the peer.
    pub reached_at: Option<IpAddr>,
}

/// A peer. It exists for as long as the peer table lists the node.
pub(super) struct Peer {
    pub node: NodeId,
    /// Cancelling this closes all connections with the peer.
    pub revoked: CancellationToken,
    pub address: watch::Sender<String>,
    /// Fallback addresses to which the peer may have moved.
    pub hints: Mutex<Vec<String>>,
    pub standing: watch::Sender<PeerCondition>,
    /// Limits how many calls to the peer can await a reply at the same time.
    pub calls: Arc<Semaphore>,
    /// Limits the total bytes in flight to or from the peer. Only messages of at least `long_bytes_min` bytes count.
    pub long_bytes: Arc<Semaphore>,
    events: mpsc::Sender<Event>,
    /// Cancelling this token closes the connection that the peer has opened to this node.
    inbound: Mutex<Option<CancellationToken>>,
}

impl Peer {
    /// Returns the peer, and the event receiver for the task that maintains our connection to it.
    pub fn new(local: &Local, node: NodeId, address: String) -> (Arc<Self>, mpsc::Receiver<Event>) {
        let (events, received) = mpsc::channel(EVENTS_MAX);
        let peer = Self {
            node,
            revoked: local.stop.child_token(),
            address: watch::Sender::new(address),
            hints: Mutex::default(),
            standing: watch::Sender::new(PeerCondition::default()),
            calls: Arc::new(Semaphore::new(local.limits.calls_max)),
            long_bytes: Arc::new(Semaphore::new(local.limits.long_bytes_max)),
            events,
            inbound: Mutex::default(),
        };
        (Arc::new(peer), received)
    }

    pub fn set(&self, link: Link) {
        self.standing.send_modify(|standing| standing.link = link);
    }

    /// Records a successful outgoing connection.
    pub fn reached(&self, met: Remembered, sender: SendRequest<Body>, at: IpAddr) {
        self.standing.send_modify(|standing| {
            (standing.link, standing.dead, standing.met) = (Link::Up(sender), None, Some(met));
            standing.reached_at = Some(at);
        });
    }

    /// Records an incoming connection, and closes the peer's previous one. A peer reconnects only if its old connection is stale.
    pub fn arrived(&self, met: Remembered, from: IpAddr, accepted: Instant, cut: CancellationToken) {
        self.standing.send_modify(|standing| {
            standing.came_from = Some(from.to_canonical());
            // A new connection normally shows that the peer is alive. The exception is a connection that the dead process opened:
            // if we accepted it before proving the death, the peer stays marked as dead.
            let same = standing.met.as_ref().is_some_and(|before| before.life == met.life);
            standing.dead = standing.dead.filter(|since| same && *since > accepted);
            standing.met = Some(met);
        });
        let before = self.inbound.lock().unwrap_or_else(PoisonError::into_inner).replace(cut);
        if let Some(before) = before {
            before.cancel();
        }
        self.tell(Event::Arrived);
    }

    /// Notes that another node reaches the peer at `address`, and dials it. Only a host name can be stale, so a peer that is
    /// listed by its IP address keeps that.
    pub fn is_reached_at(&self, address: IpAddr) {
        if self.is_connected() || self.address.borrow().parse::<SocketAddr>().is_ok() {
            return;
        }

        self.standing.send_modify(|standing| _ = standing.came_from.get_or_insert(address));
        self.tell(Event::Arrived);
    }

    /// Whether we are connected to the peer, and it has connected to this process.
    pub fn is_linked(&self) -> bool {
        self.is_connected() && self.inbound.lock().unwrap_or_else(PoisonError::into_inner).is_some()
    }

    pub fn tell(&self, event: Event) {
        if self.events.try_send(event).is_err() {
            tracing::debug!(node = %self.node, "the task that connects to this peer is busy or has stopped");
        }
    }

    /// Records that we rejected a connection from the peer. The peer's status then shows `reason` instead of just "unreachable".
    /// Does nothing while our own connection to the peer is up.
    pub fn is_refused(&self, reason: String) {
        self.standing.send_if_modified(|standing| {
            let tells_more = !matches!(standing.link, Link::Up(_));
            if tells_more {
                standing.link = Link::Refused(reason);
            }
            tells_more
        });
    }

    /// Marks the peer process with the id `life` as dead. Returns false if that was already known, or if a newer process of the
    /// peer has connected.
    pub fn died(&self, life: [u8; 16]) -> bool {
        self.standing.send_if_modified(|standing| {
            let news = standing.dead.is_none() && standing.met.as_ref().is_some_and(|met| met.life == life);
            if news {
                standing.dead = Some(Instant::now());
                standing.link = Link::Unreachable("the peer is down: connection lost and reconnect refused".to_owned());
            }
            news
        })
    }

    /// Returns the addresses to dial, based on the DNS results in `named`. DNS may be stale, so the peer's last source address is
    /// prepended if it is missing. That is safe, because the peer must still authenticate.
    pub fn places(&self, port: Option<u16>, mut named: Vec<SocketAddr>) -> Vec<SocketAddr> {
        let came_from = self.standing.borrow().came_from;
        let place = came_from.zip(port).map(SocketAddr::from);
        if let Some(place) = place.filter(|place| !named.contains(place)) {
            named.insert(0, place);
        }
        named
    }

    /// Call when a connection attempt to `place` has failed. If the peer last connected from there, forgets that address.
    pub fn is_not_at(&self, place: SocketAddr) {
        self.standing.send_if_modified(|standing| {
            standing.came_from = standing.came_from.filter(|from| *from != place.ip());
            false
        });
    }

    pub fn is_connected(&self) -> bool {
        matches!(self.standing.borrow().link, Link::Up(_))
    }

    /// Whether our connection is up, and leads to a process other than the one with the id `life`.
    pub fn is_connected_to_other_than(&self, life: &[u8]) -> bool {
        let standing = self.standing.borrow();
        let is_up = matches!(&standing.link, Link::Up(connection) if !connection.is_closed());
        is_up && standing.met.as_ref().is_some_and(|met| met.life != life)
    }

    pub fn is_dead(&self) -> bool {
        self.standing.borrow().dead.is_some()
    }

    /// Returns whether the peer is proven dead. While the link is `Up` or `Checking`, waits for a proof, with the timeout
    /// `within`.
    pub async fn dies(&self, within: Duration) -> bool {
        let mut standing = self.standing.subscribe();
        let known =
            standing.wait_for(|standing| standing.dead.is_some() || !matches!(standing.link, Link::Up(_) | Link::Checking));
        timeout(within, known).await.is_ok_and(|known| known.is_ok_and(|standing| standing.dead.is_some()))
    }

    pub fn status(&self) -> PeerStatus {
        let standing = self.standing.borrow();
        let state = match &standing.link {
            Link::Up(_) => PeerState::Connected,
            Link::Refused(reason) => PeerState::Refused(reason.clone()),
            _ if standing.dead.is_some() => PeerState::Dead,
            Link::Connecting | Link::Checking => PeerState::Connecting,
            Link::Unreachable(reason) => PeerState::Unreachable(reason.clone()),
        };
        let incarnation = standing.met.as_ref().map(|met| met.incarnation);
        let connected_at = standing.reached_at.filter(|_| state == PeerState::Connected);
        PeerStatus { node: self.node, address: self.address.borrow().clone(), connected_at, state, incarnation }
    }
}

/// A peer, as this node sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerStatus {
    /// The peer's id.
    pub node: NodeId,
    /// The peer's configured address, as `host:port`.
    pub address: String,
    /// The IP address to which our connection leads; `None` while it is not up.
    pub connected_at: Option<IpAddr>,
    /// The state of our connection to the peer.
    pub state: PeerState,
    /// The incarnation in the peer's latest accepted handshake. `None` if there was none since this node started.
    pub incarnation: Option<u64>,
}

/// The state of this node's outgoing connection to a peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PeerState {
    /// The connection is up.
    Connected,
    /// This node is connecting to the peer, either for the first time or because the previous connection has just broken.
    Connecting,
    /// This node or the peer rejected the connection. The string says which of them, why, and what the operator can do.
    Refused(String),
    /// The peer cannot be reached, for the given reason. It may still be alive.
    Unreachable(String),
    /// The peer's process is proven dead.
    Dead,
}
