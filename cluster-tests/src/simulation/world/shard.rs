//! A world as one of the shards of a cluster. The cluster owns the sessions, and changes the registers of all shards alike.

use conclave_accounts::outbox::Outbox;
use conclave_cluster::home::Notice;
use conclave_meta::{Incarnation, Lives};
use conclave_xmpp::BareJid;

use super::super::edge_task::EdgeTask;
use super::super::net::SimulatedNet;
use super::super::replica_task::Dispatch;
use super::super::stanzas;
use super::members::lives_of;
use super::{World, WorldSettings};

impl World {
    /// Starts a shard with one empty room, which shows no history.
    pub(crate) fn shard(seed: u64, settings: WorldSettings, room: &str) -> World {
        let mut world = World::new(seed, settings);
        let owner = world.connect_jid(&format!("owner@{}/r", world.service.domains.accounts), 1);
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

    /// Takes what the replica and the edge of a node want the node to carry.
    pub(crate) fn take_dispatches(&mut self, node: u32) -> Vec<Dispatch> {
        let node = self.nodes.get_mut(&node).expect("the node exists");
        let mut dispatches = node.replica.as_mut().map(|task| std::mem::take(&mut task.dispatches)).unwrap_or_default();
        for bounce in std::mem::take(&mut node.edge.bounced) {
            dispatches.push(Dispatch::Notice(Notice::Bounce(bounce)));
        }
        dispatches
    }

    /// The outbox at the leader, if there is a leader.
    pub(crate) fn outbox(&self) -> Option<&Outbox> {
        let task = self.nodes[&self.leader()?].replica.as_ref()?;
        Some(task.replica().shard().accounts().outbox())
    }

    /// The generation of an account, as far as a node has heard; `None` if there is no such account.
    pub(crate) fn generation_for(&self, node: u32, account: &BareJid) -> Option<u64> {
        let known = &self.accounts[self.heard_by(node).saturating_sub(1)];
        known.directory.accounts.get(account).map(|account| account.generation)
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

    /// Which incarnations have ended, as far as a node has heard.
    pub(crate) fn lives_for(&self, node: u32) -> Lives {
        lives_of(&self.register[self.heard_by(node).saturating_sub(1)])
    }

    /// Whether all running nodes have heard the newest register.
    pub(crate) fn is_register_known(&self) -> bool {
        self.nodes.values().all(|node| !node.alive || node.heard == self.register.len())
    }
}
