//! The listeners for components and other servers. The gateway serves their connections; every other node forwards them.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use conclave_config::{Network, ProxiedListener};
use conclave_node::Node;
use conclave_node::listeners::forwarding::{Call, Forwarding};
use conclave_node::membership::Cluster;
use conclave_node::tasks;
use conclave_node::telemetry::metrics::TurnedAway;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::connection::{Accepted, tuned};
use super::{Listener, Streams, Transport};
use crate::client::RemoteEnd;
use crate::listener::{self, Service};
use crate::port::Port;
use crate::slots::{ConnectionSlot, ConnectionSlots};
use crate::turned_away::Farewells;

/// The most connections of components at one node. They have slots of their own, which other servers cannot use up.
const COMPONENTS_MAX: usize = 500;

/// How long a new connection waits for a gateway. It outlasts a takeover, because some servers back off for minutes after a
/// failed attempt.
const GATEWAY_WAIT_MAX: Duration = Duration::from_secs(10);
const GATEWAY_RETRY_AFTER: Duration = Duration::from_millis(50);

enum Gateway<'a> {
    Here(Arc<Streams>),
    At(u32, Box<Call<'a>>),
}

struct Acceptor {
    listener: Listener,
    transport: Arc<Transport>,
    forwarding: Forwarding,
    cluster: Cluster,
    /// Closes the listener before a handover, so that remotes try their next address. Has the gateway close the
    /// forwarded streams.
    leaving: CancellationToken,
    /// Closes the connections that wait for a gateway.
    shutdown: CancellationToken,
    /// A stopping node waits for these.
    forwarded: TaskTracker,
}

pub(super) fn start(node: &Node, transport: &Arc<Transport>, forwarding: &Forwarding, listeners: Vec<(Port, Listener)>) {
    let limits = &node.settings.limits;
    let [components, servers] =
        [COMPONENTS_MAX, limits.s2s_streams_max].map(|max| ConnectionSlots::for_clients(max, limits.connections_per_address_max));
    let farewells = Farewells::new(node.metrics.clone());
    for (port, listener) in listeners {
        let slots = if listener == Listener::Component { &components } else { &servers };
        let (transport, forwarding) = (transport.clone(), forwarding.clone());
        let (leaving, shutdown) = (node.hub.gateway.leaving.clone(), node.shutdown.clone());
        let forwarded = node.hub.gateway.task.clone();
        let acceptor = Acceptor { listener, transport, forwarding, cluster: node.cluster.clone(), leaving, shutdown, forwarded };
        tasks::spawn(listener::accept(port, Arc::new(acceptor), slots.clone(), farewells.clone(), TaskTracker::new()));
    }
}

impl Service for Acceptor {
    fn stopped(&self) -> &CancellationToken {
        &self.leaving
    }

    fn balancers(&self) -> &[Network] {
        self.transport.settings.balancers(match self.listener {
            Listener::Component => ProxiedListener::Component,
            Listener::Server => ProxiedListener::S2s,
            Listener::ServerTls => ProxiedListener::S2sTls,
        })
    }

    async fn serve(self: Arc<Self>, tcp: TcpStream, remote: RemoteEnd, slot: ConnectionSlot) {
        let (tcp, address) = (tuned(tcp), remote.socket());
        match self.shutdown.run_until_cancelled(self.await_gateway(address)).await {
            Some(Ok(Gateway::Here(streams))) => streams.accept(self.listener, Accepted::here(address, tcp, Box::new(slot))),
            Some(Ok(Gateway::At(node, call))) => tokio::select! {
                () = self.forwarded.track_future(call.forward(tcp, &self.leaving)) => {}
                () = self.replaced(node) => {}
            },
            Some(Err(cause)) => self.transport.note_refusal(self.listener, address, cause),
            None => {}
        }
    }

    fn turn_away(self: &Arc<Self>, _: TcpStream, remote: RemoteEnd, (why, max): (TurnedAway, usize), _: &Farewells) {
        let text = match (why, self.listener) {
            (TurnedAway::AddressMax, _) => format!("its address has reached `connections_per_address_max` ({max})"),
            (TurnedAway::OpenFiles, _) => "the node has reached its open file limit".to_owned(),
            (_, Listener::Component) => format!("the node has {max} connections of components"),
            _ => format!("the node has reached `s2s_streams_max` ({max})"),
        };
        self.transport.note_refusal(self.listener, remote.socket(), text);
    }
}

impl Acceptor {
    async fn await_gateway(&self, address: SocketAddr) -> Result<Gateway<'_>, String> {
        let mut cause = "the gateway does not answer".to_owned();
        let retrying = async {
            loop {
                match self.reach_gateway(address).await {
                    Ok(gateway) => return gateway,
                    Err(last) => cause = last,
                }
                sleep(GATEWAY_RETRY_AFTER).await;
            }
        };
        timeout(GATEWAY_WAIT_MAX, retrying).await.map_err(|_| format!("{cause}; see `conclave cluster status`"))
    }

    async fn reach_gateway(&self, address: SocketAddr) -> Result<Gateway<'_>, String> {
        if let Some(streams) = self.transport.streams() {
            return Ok(Gateway::Here(streams));
        }
        let node = self.transport.gateway.borrow().ok_or("there is no gateway")?;
        let call = tokio::select! {
            call = self.forwarding.call(self.cluster.raft(), node, self.listener, address) => call,
            () = self.replaced(node) => Err("it is no longer the gateway".to_owned()),
        };
        call.map(|call| Gateway::At(node, Box::new(call))).map_err(|cause| format!("cannot forward it to node {node}: {cause}"))
    }

    /// Returns when `node` is no longer the gateway.
    async fn replaced(&self, node: u32) {
        let _ = self.transport.gateway.subscribe().wait_for(|gateway| *gateway != Some(node)).await;
    }
}
