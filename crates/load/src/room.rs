//! A room full of clients, spread over the nodes.

use crate::Result;
use crate::client::LoadClient;
use crate::cluster::MeasuredCluster;

pub struct LoadRoom {
    pub address: String,
    pub occupants: Vec<LoadOccupant>,
}

pub struct LoadOccupant {
    /// The number of the occupant's node, from 1.
    pub node: usize,
    pub client: LoadClient,
}

impl LoadRoom {
    /// Fills a new room. The occupants take the nodes in turn.
    pub async fn fill(cluster: &MeasuredCluster, name: &str, occupants: usize) -> Result<LoadRoom> {
        let mut room = LoadRoom { address: address(name), occupants: Vec::new() };
        for number in 0..occupants {
            let node = &cluster.nodes[number % cluster.nodes.len()];
            let mut client = LoadClient::bind(node.c2s, number).await?;
            client.enter(&room.address, number).await?;
            room.occupants.push(LoadOccupant { node: node.node, client });
        }
        Ok(room)
    }
}

/// The bare JID of the room with this name.
pub fn address(name: &str) -> String {
    format!("{name}@conference.localhost")
}
