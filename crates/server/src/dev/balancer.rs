//! The port behind `files_url`. It forwards each connection to the first living node, so that a URL outlives any node.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use conclave_node::tasks;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};

use super::supervisor::NodeView;

/// The maximum number of forwarded connections. Each takes two file descriptors; further ones wait.
const CONNECTIONS_MAX: usize = 256;

/// The pause after `accept` has failed. An immediate retry would fail again.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

pub(super) async fn serve(listener: TcpListener, views: watch::Receiver<Vec<NodeView>>) {
    let connections = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    while let Ok(permit) = connections.clone().acquire_owned().await {
        let Ok((client, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let nodes =
            views.borrow().iter().filter_map(|view| Some(view.websocket.as_ref()?.split('/').nth(2)?.to_owned())).collect();
        tasks::spawn(async move { drop((forward(client, nodes).await, permit)) });
    }
}

async fn forward(mut client: TcpStream, nodes: Vec<String>) -> io::Result<()> {
    for address in nodes {
        if let Ok(mut node) = TcpStream::connect(address).await {
            return copy_bidirectional(&mut client, &mut node).await.map(drop);
        }
    }
    Ok(())
}
