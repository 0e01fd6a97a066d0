//! The replicas of this node, with their figures.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use conclave_cluster::ledger::Ledger;
use tokio::sync::mpsc;

use super::ToShard;

/// The replicas of this node, for the edges that attend them.
#[derive(Debug, Default)]
pub struct Replicas {
    inboxes: RwLock<BTreeMap<u16, mpsc::UnboundedSender<ToShard>>>,
    figures: Mutex<BTreeMap<u16, Figures>>,
    /// What their rooms hold for each account.
    pub(crate) ledger: Arc<Ledger>,
}

/// The figures of a replica, for metrics.
#[derive(Clone, Copy, Debug, Default)]
pub struct Figures {
    /// The epoch in force.
    pub epoch: u64,
    /// The last entry that is folded in.
    pub applied: u64,
    /// The time of that entry.
    pub time: conclave_xmpp::Timestamp,
    /// Whether this node is the home, and serves.
    pub serves: bool,
    pub rooms: usize,
    /// Nicks that are taken in the rooms.
    pub occupants: usize,
}

impl Replicas {
    /// The inbox of a shard that has a replica here.
    pub fn get(&self, shard: u16) -> Option<mpsc::UnboundedSender<ToShard>> {
        let inboxes = self.inboxes.read().unwrap_or_else(PoisonError::into_inner);
        inboxes.get(&shard).filter(|inbox| !inbox.is_closed()).cloned()
    }

    /// The figures of all replicas.
    pub fn figures(&self) -> BTreeMap<u16, Figures> {
        self.figures.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn put(&self, shard: u16, inbox: mpsc::UnboundedSender<ToShard>) {
        self.inboxes.write().unwrap_or_else(PoisonError::into_inner).insert(shard, inbox);
    }

    /// Returns the former figures.
    pub(super) fn note(&self, shard: u16, figures: Option<Figures>) -> Option<Figures> {
        let mut all = self.figures.lock().unwrap_or_else(PoisonError::into_inner);
        match figures {
            Some(figures) => all.insert(shard, figures),
            None => all.remove(&shard),
        }
    }
}
