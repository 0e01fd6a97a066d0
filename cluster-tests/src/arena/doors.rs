//! The addresses for clients of a cluster whose nodes come and go.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use super::flow::lock;
use super::side_ports::SidePorts;

/// The address of each node for clients, by the node's number. A node that has ended has no address here.
#[derive(Clone, Default)]
pub struct Doors {
    open: Arc<Mutex<BTreeMap<u32, String>>>,
    side_ports: Arc<Mutex<Vec<SidePorts>>>,
}

impl Doors {
    /// The address of a node for clients; none if the node has ended.
    pub fn of(&self, node: u32) -> Option<String> {
        lock(&self.open).get(&node).cloned()
    }

    /// The addresses of all nodes that have not ended. They begin with this node, or with the next one if this node has ended.
    pub fn beginning_with(&self, node: u32) -> Vec<(u32, String)> {
        let doors = lock(&self.open);
        let order = doors.range(node..).chain(doors.range(..node));
        order.map(|(node, address)| (*node, address.clone())).collect()
    }

    /// The side ports of all nodes that have not ended.
    pub fn side_ports(&self) -> Vec<SidePorts> {
        lock(&self.side_ports).iter().filter(|ports| self.of(ports.node).is_some()).copied().collect()
    }

    pub(super) fn add_side_ports(&self, ports: SidePorts) {
        lock(&self.side_ports).push(ports);
    }

    /// Adds the address at which a node serves clients from now on.
    pub(crate) fn open(&self, node: u32, address: String) {
        lock(&self.open).insert(node, address);
    }

    /// Removes the address of a node that has ended.
    pub(crate) fn close(&self, node: u32) {
        lock(&self.open).remove(&node);
    }
}
