//! Accepts clients and peers: one task per address, with bounds on the number of connections.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use conclave_config::Network;
use conclave_node::telemetry::metrics::TurnedAway;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::{debug, warn};

use crate::client::RemoteEnd;
use crate::connection::{self, Entrance, ListenerSettings};
use crate::port::Port;
use crate::proxy_protocol;
use crate::slots::{ConnectionSlot, ConnectionSlots, OfAll};
use crate::turned_away::Farewells;

/// The pause after `accept` has failed for lack of a resource, such as file descriptors. An immediate retry would fail again.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Timeout for reading the PROXY header. A load balancer sends the header at once, but packets may be lost.
pub const HEADER_MAX: Duration = Duration::from_secs(5);

/// What a listener does with its connections.
pub trait Service: Send + Sync + 'static {
    /// Closes the listener.
    fn stopped(&self) -> &CancellationToken;

    /// The addresses that send a PROXY header.
    fn balancers(&self) -> &[Network];

    /// Whether all connections come from a proxy that hides their addresses.
    fn is_behind_proxy(&self) -> bool {
        false
    }

    /// Whether `peer` is a client, or a proxy that names its client only in the HTTP request.
    fn remote_end(&self, peer: SocketAddr) -> RemoteEnd {
        RemoteEnd::At(peer)
    }

    fn serve(self: Arc<Self>, tcp: TcpStream, client: RemoteEnd, slot: ConnectionSlot) -> impl Future<Output = ()> + Send;

    /// Rejects a connection. `limit` says which limit is reached, and has its value.
    fn turn_away(self: &Arc<Self>, tcp: TcpStream, client: RemoteEnd, limit: (TurnedAway, usize), farewells: &Farewells);
}

struct Door<S> {
    service: Arc<S>,
    places: ConnectionSlots,
    farewells: Farewells,
}

/// Accepts connections until the node stops. `connections` tracks them, so that the node can wait for their last writes.
pub async fn accept(
    mut port: Port,
    service: Arc<impl Service>,
    places: ConnectionSlots,
    farewells: Farewells,
    connections: TaskTracker,
) {
    let door = Arc::new(Door { service, places, farewells });
    loop {
        let accepted = tokio::select! {
            () = door.service.stopped().cancelled() => return,
            accepted = port.accept() => accepted,
        };
        match accepted {
            Ok((tcp, peer)) => admit(tcp, peer, &door, &connections),
            Err(error) => {
                warn!(name: "accept_failed", %error, "could not accept a client connection; retrying");
                // These two errors concern only one connection, so the next `accept` needs no pause.
                if !matches!(error.kind(), io::ErrorKind::ConnectionAborted | io::ErrorKind::ConnectionReset) {
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }
}

fn admit(tcp: TcpStream, peer: SocketAddr, door: &Arc<Door<impl Service>>, connections: &TaskTracker) {
    let is_balancer = door.service.balancers().iter().any(|network| network.contains(peer.ip()));
    let of_all = match door.places.take() {
        Ok(of_all) => of_all,
        Err(why) => return door.turn_away(tcp, peer.into(), why),
    };
    if is_balancer {
        let door = door.clone();
        connections.spawn(async move { door.admit_from_balancer(tcp, peer, of_all).await });
        return;
    }
    let client = if door.service.is_behind_proxy() { RemoteEnd::Behind(peer) } else { door.service.remote_end(peer) };
    match door.places.take_for(of_all, client.address()) {
        Ok(place) => drop(connections.spawn(door.service.clone().serve(tcp, client, place))),
        Err(why) => door.turn_away(tcp, client, why),
    }
}

impl Service for ListenerSettings {
    fn stopped(&self) -> &CancellationToken {
        &self.shutdown
    }

    fn balancers(&self) -> &[Network] {
        &self.balancers
    }

    fn is_behind_proxy(&self) -> bool {
        matches!(&self.entrance, Entrance::Web(web) if web.is_behind_proxy)
    }

    fn remote_end(&self, peer: SocketAddr) -> RemoteEnd {
        match &self.entrance {
            Entrance::Web(web) if web.is_listed_proxy(peer.ip()) => RemoteEnd::Behind(peer),
            _ => RemoteEnd::At(peer),
        }
    }

    async fn serve(self: Arc<Self>, tcp: TcpStream, client: RemoteEnd, mut slot: ConnectionSlot) {
        connection::serve(tcp, client, Some(&mut slot), self).await;
    }

    fn turn_away(self: &Arc<Self>, tcp: TcpStream, client: RemoteEnd, limit: (TurnedAway, usize), farewells: &Farewells) {
        farewells.without_place(tcp, client, limit, self);
    }
}

impl<S: Service> Door<S> {
    /// Reads the client's address from the PROXY header, then serves the client. The connection limit per IP address applies to
    /// that address. The load balancer's address is exempt, because all its clients share it.
    async fn admit_from_balancer(&self, mut tcp: TcpStream, balancer: SocketAddr, of_all: OfAll) {
        let header = timeout(HEADER_MAX, proxy_protocol::client(&mut tcp));
        let Some(header) = self.service.stopped().run_until_cancelled(header).await else { return };
        let client = match header.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())) {
            Ok(client) => client.map_or(RemoteEnd::Behind(balancer), |named| self.service.remote_end(named)),
            // Health checks of load balancers open a connection and close it again.
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return debug!(%balancer, "closed"),
            Err(error) => return self.farewells.without_header(balancer, &error),
        };
        match self.places.take_for(of_all, client.address()) {
            Ok(place) => self.service.clone().serve(tcp, client, place).await,
            Err(why) => self.turn_away(tcp, client, why),
        }
    }

    fn turn_away(&self, tcp: TcpStream, client: RemoteEnd, why: TurnedAway) {
        let max = if why == TurnedAway::AddressMax { self.places.per_address_max } else { self.places.max };
        self.service.turn_away(tcp, client, (why, max), &self.farewells);
    }
}
