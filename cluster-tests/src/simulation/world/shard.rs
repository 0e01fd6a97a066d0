//! A world as one of the shards of a cluster. The cluster owns the sessions, and changes the registers of all shards alike.

use conclave_cluster::Incarnation;

use super::super::edge_task::EdgeTask;
use super::super::net::SimulatedNet;
use super::super::stanzas;
use super::{World, WorldSettings};

impl World {
    /// Starts a shard with one empty room, which shows no history.
    pub(crate) fn shard(seed: u64, settings: WorldSettings, room: &str) -> World {
        let mut world = World::new(seed, settings);
        let owner = world.connect("owner", 1);
        world.send(owner, stanzas::join(room, "Owner", None));
        world.send(owner, stanzas::configure(room, "open", &[("persistentroom", "1"), ("defaulthistorymessages", "0")]));
        world.disconnect(owner);
        assert!(world.run_until(5000, World::is_quiet), "the room is not made");
        world.is_shard = true;
        world
    }

    pub(crate) fn with_edge<T>(&mut self, node: u32, act: impl FnOnce(&mut EdgeTask, &mut SimulatedNet) -> T) -> T {
        act(&mut self.nodes.get_mut(&node).expect("the node exists").edge, &mut self.net)
    }

    /// How many versions of the register a node has heard.
    pub(crate) fn heard_by(&self, node: u32) -> usize {
        self.nodes[&node].heard
    }

    /// The live incarnations, as far as a node has heard.
    pub(crate) fn living_for(&self, node: u32) -> Vec<Incarnation> {
        let living = self.register[self.heard_by(node).saturating_sub(1)].iter().filter(|(_, (_, lives))| *lives);
        living.map(|(node, (number, _))| Incarnation { node: *node, number: *number }).collect()
    }

    /// Whether all running nodes have heard the newest register.
    pub(crate) fn is_register_known(&self) -> bool {
        self.nodes.values().all(|node| !node.alive || node.heard == self.register.len())
    }
}
