//! Nodes that were declared dead but may be alive. During the grace period, the rings keep the frames that such a node has
//! missed.

use std::collections::BTreeMap;

/// Tracks the grace periods of nodes that were declared dead but may return. Times are the home's monotonic milliseconds.
#[derive(Debug, Default)]
pub(super) struct Absent {
    /// When the grace period of each dead node ends, by node id. A new entry is `None` until the next `tick` sets the time.
    until: BTreeMap<u32, Option<u64>>,
}

impl Absent {
    /// Records that a node was declared dead, and restarts its grace period.
    pub fn gone(&mut self, node: u32) {
        self.until.insert(node, None);
    }

    /// Forgets the nodes that were declared dead at least `grace_ms` ago.
    pub fn tick(&mut self, now: u64, grace_ms: u64) {
        self.until.values_mut().for_each(|until| *until = until.or(Some(now + grace_ms)));
        self.until.retain(|_, until| until.is_none_or(|until| until > now));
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
    }
}
