//! The listeners for components and other servers. The gateway serves their connections; every other node forwards them.

use std::sync::Arc;

use conclave_config::Network;
use conclave_node::Node;
use conclave_node::listeners::forwarding::Forwarding;
use conclave_node::membership::Cluster;
use conclave_node::telemetry::metrics::TurnedAway;
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::debug;

use super::connection::tuned;
use super::{Listener, Transport};
use crate::client::RemoteEnd;
use crate::listener::{self, Service};
use crate::slots::{ConnectionSlot, ConnectionSlots};
use crate::turned_away::Farewells;

/// The most connections of components at one node. They have slots of their own, which other servers cannot use up.
const COMPONENTS_MAX: usize = 500;

struct Port {
    listener: Listener,
    transport: Arc<Transport>,
    forwarding: Forwarding,
    cluster: Cluster,
    shutdown: CancellationToken,
}

pub(super) fn start(node: &Node, transport: &Arc<Transport>, forwarding: &Forwarding, listeners: Vec<(TcpListener, Listener)>) {
    let limits = &node.settings.limits;
    let [components, servers] =
        [COMPONENTS_MAX, limits.s2s_streams_max].map(|max| ConnectionSlots::for_clients(max, limits.connections_per_address_max));
    let farewells = Farewells::new(node.metrics.clone());
    for (socket, listener) in listeners {
        let slots = if listener == Listener::Component { &components } else { &servers };
        let (transport, forwarding) = (transport.clone(), forwarding.clone());
        let port = Port { listener, transport, forwarding, cluster: node.cluster.clone(), shutdown: node.shutdown.clone() };
        tokio::spawn(listener::accept(socket, Arc::new(port), slots.clone(), farewells.clone(), TaskTracker::new()));
    }
}

impl Service for Port {
    fn shutdown(&self) -> &CancellationToken {
        &self.shutdown
    }

    fn balancers(&self) -> &[Network] {
        &self.transport.settings.proxy_protocol_from
    }

    async fn serve(self: Arc<Self>, tcp: TcpStream, peer: RemoteEnd, slot: ConnectionSlot) {
        let (tcp, address) = (tuned(tcp), peer.socket());
        if let Some(streams) = self.transport.streams() {
            return streams.accept(self.listener, address, Box::new(tcp), Box::new(slot));
        }
        let mut gateway = self.transport.gateway.subscribe();
        let Some(node) = *gateway.borrow_and_update() else {
            return debug!(%address, "closed a peer's connection: there is no gateway");
        };
        tokio::select! {
            forwarded = self.forwarding.forward_to(self.cluster.raft(), node, tcp, self.listener, address) => {
                if let Err(cause) = forwarded {
                    self.transport.note_refusal(self.listener, address, format!("cannot forward it to node {node}: {cause}"));
                }
            }
            _ = gateway.changed() => {}
            () = self.shutdown.cancelled() => {}
        }
    }

    fn turn_away(self: &Arc<Self>, _: TcpStream, peer: RemoteEnd, (why, max): (TurnedAway, usize), _: &Farewells) {
        let text = match (why, self.listener) {
            (TurnedAway::AddressMax, _) => format!("its address has reached `connections_per_address_max` ({max})"),
            (TurnedAway::OpenFiles, _) => "the node has reached its open file limit".to_owned(),
            (_, Listener::Component) => format!("the node has {max} connections of components"),
            _ => format!("the node has reached `s2s_streams_max` ({max})"),
        };
        self.transport.note_refusal(self.listener, peer.socket(), text);
    }
}
