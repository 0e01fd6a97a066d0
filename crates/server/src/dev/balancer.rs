//! The ports behind `web_url` and the console. They forward each connection to the first ready node, so that a URL outlives any
//! node.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use conclave_node::tasks;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};

use super::members::{CONSOLE_OFFSET, WEB_OFFSET};
use super::supervisor::NodeView;
use super::{page, setup};

/// The maximum number of forwarded connections. Each takes two file descriptors; further ones wait.
const CONNECTIONS_MAX: usize = 256;

/// The pause after `accept` has failed. An immediate retry would fail again.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The listener of the nodes to which a port leads.
#[derive(Clone, Copy)]
pub(super) enum Backend {
    Web,
    Api,
}

pub(super) struct Balancer {
    pub address: SocketAddr,
    listener: TcpListener,
    backend: Backend,
}

impl Backend {
    /// `None` unless the node is up.
    fn address_at(self, node: &NodeView) -> Option<SocketAddr> {
        match self {
            Backend::Web => node.websocket.as_ref()?.split('/').nth(2)?.parse().ok(),
            Backend::Api => node.api,
        }
    }
}

impl Balancer {
    pub(super) async fn bind(first_port: u16, backend: Backend) -> io::Result<Balancer> {
        let offset = match backend {
            Backend::Web => WEB_OFFSET,
            Backend::Api => CONSOLE_OFFSET,
        };
        let listener = page::bind(first_port, offset).await?;
        Ok(Balancer { address: listener.local_addr()?, listener, backend })
    }

    pub(super) async fn serve(self, views: watch::Receiver<Vec<NodeView>>) {
        let connections = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        while let Ok(permit) = connections.clone().acquire_owned().await {
            let Ok((client, _)) = self.listener.accept().await else {
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            };
            let nodes = views.borrow().clone();
            let backend = self.backend;
            tasks::spawn(async move { drop((forward(client, backend, nodes).await, permit)) });
        }
    }
}

async fn forward(mut client: TcpStream, backend: Backend, mut nodes: Vec<NodeView>) -> io::Result<()> {
    // A drained node still accepts connections. If no node is ready, any that runs can show the outage in the console.
    let first = first_ready(&nodes).await.unwrap_or(0);
    nodes.rotate_left(first);

    for address in nodes.iter().filter_map(|node| backend.address_at(node)) {
        if let Ok(mut node) = TcpStream::connect(address).await {
            return copy_bidirectional(&mut client, &mut node).await.map(drop);
        }
    }
    Ok(())
}

/// The index of the first node that passes `/readyz`.
async fn first_ready(nodes: &[NodeView]) -> Option<usize> {
    for (index, node) in nodes.iter().enumerate() {
        let Some(http) = node.http else { continue };
        if setup::passes_readyz(http).await {
            return Some(index);
        }
    }
    None
}
