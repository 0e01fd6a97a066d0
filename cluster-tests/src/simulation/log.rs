//! The log of the shard: one sequence of entries, to which only the leader adds.

use std::collections::VecDeque;

use conclave_cluster::shard::entry::ShardChange;
use conclave_cluster::wire::log;
use conclave_meta::FEATURE_LEVEL;
use conclave_xmpp::BareJid;

/// Sorts before each room and account of a trial, so a batch that ends here packs nothing.
pub const BEFORE_ALL_OWNERS: &str = "0@example.org";

/// The log of the whole Raft group.
#[derive(Debug, Default)]
pub struct SimulatedLog {
    /// From index 1. `None` is an entry of Raft's own.
    entries: Vec<Option<Vec<u8>>>,
    /// When each entry was committed, in milliseconds of the simulation.
    times: Vec<u64>,
    /// The present time, in milliseconds of the simulation.
    pub now: u64,
    /// The node that leads in `term`, if there is one.
    leader: Option<u32>,
    term: u64,
    /// Proposals of this term that are not committed.
    queue: VecDeque<Vec<u8>>,
    /// Proposals of former terms that are committed late. Raft lets none come late, but only late entries show that replicas pass
    /// over entries of another epoch. An entry that begins an activation is never late.
    late: VecDeque<Vec<u8>>,
    /// Whether commits are stopped.
    pub stalled: bool,
    /// Whether proposals are rewritten so that they pack nothing. The lists then have the layout of an old release.
    pub holds_packing: bool,
}

impl SimulatedLog {
    /// The index of the newest entry.
    pub fn last(&self) -> u64 {
        self.entries.len() as u64
    }

    pub fn get(&self, index: u64) -> Option<&Option<Vec<u8>>> {
        self.entries.get(index.checked_sub(1)? as usize)
    }

    /// When an entry was committed.
    pub fn time(&self, index: u64) -> Option<u64> {
        self.times.get(index.checked_sub(1)? as usize).copied()
    }

    pub fn leader(&self) -> Option<u32> {
        self.leader
    }

    pub fn term(&self) -> u64 {
        self.term
    }

    pub fn leads(&self, node: u32, term: u64) -> bool {
        self.leader == Some(node) && self.term == term
    }

    /// Takes a proposal of the leader. Returns `false` if the node does not lead in this term.
    pub fn propose(&mut self, node: u32, term: u64, entry: Vec<u8>) -> bool {
        let leads = self.leads(node, term);
        if leads {
            self.queue.push_back(if self.holds_packing { without_packing(entry) } else { entry });
        }
        leads
    }

    /// How many proposals wait to be committed.
    pub fn waiting(&self) -> usize {
        self.queue.len()
    }

    /// Commits the oldest proposal. Returns whether there was one.
    pub fn commit(&mut self) -> bool {
        let Some(entry) = self.queue.pop_front() else { return false };
        self.push(Some(entry));
        true
    }

    /// Commits a late proposal of a former term, if there is one.
    pub fn commit_late(&mut self) {
        if let Some(entry) = self.late.pop_front() {
            self.push(Some(entry));
        }
    }

    fn push(&mut self, entry: Option<Vec<u8>>) {
        self.entries.push(entry);
        self.times.push(self.now);
    }

    /// Changes the leader. The first `survive` waiting proposals are committed, the next `late` ones may come late, and the rest
    /// is lost.
    pub fn elect(&mut self, leader: Option<u32>, survive: usize, late: usize) {
        for _ in 0..survive.min(self.queue.len()) {
            self.commit();
        }
        let late = self.queue.drain(..).take(late);
        self.late.extend(late.filter(|entry| !begins_an_activation(entry)));
        self.leader = leader;
        self.term += 1;
        if leader.is_some() {
            self.push(None);
        }
    }
}

/// A batch stays in the log, because a missing entry would end the activation.
fn without_packing(bytes: Vec<u8>) -> Vec<u8> {
    let mut entry = log::decode(&bytes).expect("a home proposes valid entries");
    match &mut entry.change {
        ShardChange::Activate { packs, .. } => *packs = false,
        ShardChange::Pack { up_to } => *up_to = Some(BareJid::from_stored(BEFORE_ALL_OWNERS)),
        _ => return bytes,
    }
    log::encode(&entry, FEATURE_LEVEL)
}

fn begins_an_activation(entry: &[u8]) -> bool {
    log::decode(entry).is_ok_and(|entry| matches!(entry.change, ShardChange::Activate { .. }))
}
