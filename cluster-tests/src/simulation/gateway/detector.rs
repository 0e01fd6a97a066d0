//! Meta's leader. It runs the real failure detector, because the lease relies on its timing.

use std::collections::BTreeMap;
use std::time::Duration;

use conclave_meta::{Incarnation, Liveness, LivenessLimits};

use crate::simulation::World;

/// The timeout for a process that has exited. It is shorter than a lease, as in a real cluster.
const DEAD_MAX: Duration = Duration::from_millis(200);

pub struct Detector {
    liveness: Liveness,
    limits: LivenessLimits,
    leader: u32,
    term: u64,
    living: BTreeMap<u32, Incarnation>,
    registrations: u32,
}

impl Detector {
    pub fn new(node_silent_ms: u64) -> Detector {
        Detector {
            liveness: Liveness::default(),
            limits: LivenessLimits { silent: Duration::from_millis(node_silent_ms), dead: DEAD_MAX },
            leader: 1,
            term: 0,
            living: BTreeMap::new(),
            registrations: 0,
        }
    }

    /// Notes that the world has given a node a new incarnation.
    pub fn note_registered(&mut self, node: u32) {
        self.registrations += 1;
        self.living.insert(node, Incarnation { node, number: self.registrations });
    }

    /// Takes a heartbeat, unless the way is cut. A node that was declared dead registers again.
    pub fn hear(&mut self, node: u32, world: &mut World) {
        if !world.net.passes(node, self.leader) {
            return;
        }

        match self.living.get(&node) {
            Some(incarnation) => self.liveness.heard(*incarnation, Duration::from_millis(world.now())),
            None => {
                world.enrol(node);
                self.note_registered(node);
            }
        }
    }

    /// Elects another leader if the node `absent` leads.
    pub fn fail_over_from(&mut self, absent: u32, world: &World) {
        if self.leader == absent {
            self.leader = absent % world.replica_nodes().len() as u32 + 1;
            self.term += 1;
        }
    }

    /// Declares the nodes dead whose timeout has expired.
    pub fn look(&mut self, exited: &[u32], world: &mut World) {
        let living: Vec<_> = self.living.values().copied().collect();
        let now = Duration::from_millis(world.now());
        for (ended, _) in self.liveness.look(self.term, now, &living, exited, self.limits) {
            self.declare_dead(ended.node, world);
        }
    }

    pub fn declare_dead(&mut self, node: u32, world: &mut World) {
        self.living.remove(&node);
        world.declare_dead(node);
    }

    pub fn lives(&self, node: u32) -> bool {
        self.living.contains_key(&node)
    }
}
