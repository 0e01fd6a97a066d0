//! A new home announces itself to the edges without a replica. Here the others always hear of the election, so they are left out.

use conclave_cluster::edge::driver::NewHome;

use super::super::net::AgendaEvent;
use super::World;

/// How long an announcement may travel, in milliseconds. That of the next home can overtake it.
const DELAY_MAX: u64 = 300;

impl World {
    /// The replica of a node, if it serves as the home.
    pub(crate) fn home_at(&self, node: u32) -> Option<NewHome> {
        let epoch = self.nodes.get(&node)?.replica.as_ref()?.replica().serves()?;
        Some(NewHome { node, epoch })
    }

    pub(super) fn announce(&mut self, home: NewHome) {
        let replicas = self.replica_nodes();
        for node in self.living().into_iter().filter(|node| !replicas.contains(node)) {
            // A throw of the dice would change all later ones, and so the plays of the recorded seeds.
            let delay = self.net.now * u64::from(node) % DELAY_MAX;
            self.net.after(delay, AgendaEvent::Announcement(node, home));
        }
    }

    pub(crate) fn hear_announcement(&mut self, node: u32, home: NewHome) {
        if self.nodes[&node].alive && self.net.passes(home.node, node) {
            self.with_edge(node, |edge, net| edge.note_home(home, net));
            self.read(node);
        }
    }
}
