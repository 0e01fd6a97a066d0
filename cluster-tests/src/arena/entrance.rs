//! The connections of a node's clients. Each has its own flow in each direction, so a fault can break one connection alone.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};

use super::flow::{Counts, Flow, lock};
use super::front::Ways;
use super::passage::Passage;

/// The connections of a node's clients.
#[derive(Default)]
pub struct ClientProxy {
    /// Passages that also apply to connections of later clients.
    layers: Mutex<BTreeMap<u32, Passage>>,
    lines: Mutex<Vec<Line>>,
}

struct Line {
    flows: Living,
    /// Ends with the connection.
    life: Weak<()>,
}

/// An open connection of a client.
#[derive(Clone)]
pub struct Living {
    /// From the client to the node.
    pub there: Arc<Flow>,
    /// From the node to the client.
    pub back: Arc<Flow>,
}

impl ClientProxy {
    /// Registers a new connection.
    pub(super) fn enter(self: &Arc<Self>) -> Ways {
        let (there, back) = (Arc::new(Flow::default()), Arc::new(Flow::default()));
        let layers = lock(&self.layers);
        for (number, passage) in layers.iter() {
            there.lay(*number, *passage);
            back.lay(*number, *passage);
        }
        let mut lines = lock(&self.lines);
        let life = Arc::default();
        lines.retain(|line| line.life.strong_count() > 0);
        lines.push(Line { flows: Living { there: there.clone(), back: back.clone() }, life: Arc::downgrade(&life) });
        Ways { there, back, _life: life }
    }

    /// The connections that are open now.
    pub fn living(&self) -> Vec<Living> {
        let lines = lock(&self.lines);
        lines.iter().filter(|line| line.life.strong_count() > 0).map(|line| line.flows.clone()).collect()
    }

    pub fn has_clients(&self) -> bool {
        !self.living().is_empty()
    }

    /// Lays a passage on all connections, also on later ones.
    pub fn lay(&self, number: u32, passage: Passage) {
        lock(&self.layers).insert(number, passage);
        self.living().iter().for_each(|living| living.lay(number, passage));
    }

    /// Lifts the passage of this number from all connections.
    pub fn lift(&self, number: u32) {
        lock(&self.layers).remove(&number);
        self.living().iter().for_each(|living| living.lift(number));
    }

    /// Makes all connections whole.
    pub fn lift_all(&self) {
        lock(&self.layers).clear();
        for living in self.living() {
            living.there.lift_all();
            living.back.lift_all();
        }
    }
}

impl Living {
    /// Whether both are the same connection.
    pub fn is(&self, other: &Living) -> bool {
        Arc::ptr_eq(&self.there, &other.there)
    }

    /// What has happened in both directions together.
    pub fn counts(&self) -> Counts {
        self.there.counts().and(self.back.counts())
    }

    /// Lays a passage on both directions.
    pub fn lay(&self, number: u32, passage: Passage) {
        self.there.lay(number, passage);
        self.back.lay(number, passage);
    }

    /// Lifts the passage of this number from both directions.
    pub fn lift(&self, number: u32) {
        self.there.lift(number);
        self.back.lift(number);
    }
}
