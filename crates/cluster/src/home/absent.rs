//! Nodes that were declared dead but may be alive. During the grace period, the rings keep the frames that such a node has
//! missed. The grace period does not end while the node's sessions keep moving to other nodes.

use std::collections::BTreeMap;

use crate::journal::window;

/// Tracks the grace periods of nodes that were declared dead but may return. Times are the home's monotonic milliseconds.
#[derive(Debug, Default)]
pub(super) struct Absent {
    /// When the grace period of each dead node ends, by node id. A new entry is `None` until the next `tick` sets the time.
    until: BTreeMap<u32, Option<u64>>,
    /// When the adoption of each dead node's sessions counts as stalled, likewise.
    stalls_at: BTreeMap<u32, Option<u64>>,
    /// Whether a node has been declared dead since the home's last entry. In a quiet shard, that outlasts the grace period.
    is_unlogged: bool,
}

impl Absent {
    /// Records that a node was declared dead, and restarts its grace period.
    pub fn gone(&mut self, node: u32) {
        self.until.insert(node, None);
        self.is_unlogged = true;
    }

    /// Whether the next entry must protect the earlier requests, because clients of a dead node may resend them.
    pub fn protects_requests(&self) -> bool {
        self.is_unlogged || !self.until.is_empty()
    }

    pub fn note_entry(&mut self) {
        self.is_unlogged = false;
    }

    /// Records that a session moves away from an ended incarnation of `node`. Each session does so once, which bounds the wait.
    pub fn session_moves(&mut self, node: u32) {
        if self.until.contains_key(&node) {
            self.stalls_at.insert(node, None);
        }
    }

    /// Whether the sessions of `node` keep moving, so that the next ones must wait for their turn.
    pub fn is_being_adopted(&self, node: u32, now: u64) -> bool {
        self.stalls_at.get(&node).is_some_and(|at| at.is_none_or(|at| at > now))
    }

    /// Forgets the nodes that were declared dead at least `grace_ms` ago, unless their adoption advances.
    pub fn tick(&mut self, now: u64, grace_ms: u64) {
        self.stalls_at.retain(|_, at| *at.get_or_insert(now + window::stall_ms(grace_ms)) > now);
        self.until.retain(|node, until| *until.get_or_insert(now + grace_ms) > now || self.stalls_at.contains_key(node));
    }

    /// The nodes that were declared dead, and whose grace period has not ended.
    pub fn nodes(&self) -> impl Iterator<Item = u32> {
        self.until.keys().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_waited_for_while_its_occupants_are() {
        let mut absent = Absent::default();
        absent.gone(7);
        absent.tick(1000, 500);
        absent.gone(8);
        absent.tick(1499, 500);
        assert_eq!(absent.nodes().collect::<Vec<_>>(), [7, 8]);
        absent.tick(1500, 500);
        assert_eq!(absent.nodes().collect::<Vec<_>>(), [8]);
        absent.gone(8);
        absent.tick(1999, 500);
        assert_eq!(absent.nodes().collect::<Vec<_>>(), [8], "it has been back meanwhile");
        absent.tick(2499, 500);
        assert_eq!(absent.nodes().count(), 0);

        assert!(absent.protects_requests(), "the log has no entry since");
        absent.note_entry();
        assert!(!absent.protects_requests());
    }

    #[test]
    fn a_node_is_waited_for_until_its_adoption_stalls() {
        let mut absent = Absent::default();
        absent.gone(7);
        absent.tick(0, 300);

        for now in [250, 349] {
            absent.session_moves(7);
            absent.session_moves(8);
            absent.tick(now, 300);
        }
        assert_eq!([448, 449].map(|now| absent.is_being_adopted(7, now)), [true, false]);
        assert!(!absent.is_being_adopted(8, 400), "it is not absent");

        for (now, expected) in [(448, 1), (449, 0)] {
            absent.tick(now, 300);
            assert_eq!(absent.nodes().count(), expected);
        }
    }
}
