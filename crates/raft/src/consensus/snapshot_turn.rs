//! Decides which of the offered snapshots a node receives now.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use crate::node::held;
use crate::wire::SnapshotChunk;

/// A sender loses its turn to another if it sends no chunk for this long. Its partial file stays, so that it can resume.
const STALL_MAX: Duration = Duration::from_secs(10);

/// Why a sender has to ask again later.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Wait {
    /// Another snapshot has the turn.
    Busy,
    /// The node still works on the sender's last chunk.
    Installing,
}

#[derive(Clone, Default)]
pub(super) struct SnapshotTurn(Arc<Mutex<Option<Transfer>>>);

struct Transfer {
    group: u32,
    name: String,
    /// Whether the last chunk had data, and did not only ask for the offset.
    has_data: bool,
    /// Since when the node waits for the next chunk; `None` while it stores or installs.
    idle_since: Option<Instant>,
}

impl Transfer {
    fn yields_to(&self, chunk: &SnapshotChunk, now: Instant) -> bool {
        let Some(idle_since) = self.idle_since else { return false };

        // If a link needs more than `STALL_MAX` for a chunk, two senders would otherwise take the turn from each other for ever.
        let is_overtaken = !self.has_data && !chunk.bytes.is_empty();
        self.group == chunk.group || is_overtaken || now >= idle_since + STALL_MAX
    }
}

impl SnapshotTurn {
    pub fn acquire(&self, chunk: &SnapshotChunk, now: Instant) -> Result<TurnGuard, Wait> {
        let mut current = held(&self.0);
        if let Some(transfer) = current.as_ref().filter(|transfer| !transfer.yields_to(chunk, now)) {
            return Err(if transfer.name == chunk.name { Wait::Installing } else { Wait::Busy });
        }

        let has_data = !chunk.bytes.is_empty();
        *current = Some(Transfer { group: chunk.group, name: chunk.name.clone(), has_data, idle_since: None });
        Ok(TurnGuard { turn: self.clone(), idle_since: None })
    }
}

/// Exists while the node works on a chunk. Dropping it ends the sender's turn.
pub(super) struct TurnGuard {
    turn: SnapshotTurn,
    idle_since: Option<Instant>,
}

impl TurnGuard {
    /// Ends the work on this chunk, but keeps the turn for the next one.
    pub fn keep_turn(mut self, now: Instant) {
        self.idle_since = Some(now);
    }
}

impl Drop for TurnGuard {
    fn drop(&mut self) {
        let mut current = held(&self.turn.0);
        match current.as_mut() {
            Some(transfer) if self.idle_since.is_some() => transfer.idle_since = self.idle_since,
            _ => *current = None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chunk(group: u32, name: &str, bytes: &'static str) -> SnapshotChunk {
        SnapshotChunk { group, name: name.to_owned(), bytes: bytes.into(), ..Default::default() }
    }

    #[test]
    fn a_sender_keeps_its_turn_until_it_stalls() {
        let start = Instant::now();
        let turn = SnapshotTurn::default();
        for (second, chunk, expected) in [
            (0, chunk(1, "a", ""), Ok(())),
            (1, chunk(2, "b", ""), Err(Wait::Busy)),
            (9, chunk(1, "a", "data"), Ok(())),
            (18, chunk(2, "b", ""), Err(Wait::Busy)),
            (19, chunk(2, "b", ""), Ok(())),
            // The first sender was only slow.
            (21, chunk(1, "a", "data"), Ok(())),
            (22, chunk(2, "b", "data"), Err(Wait::Busy)),
            // Its group has a new leader.
            (23, chunk(1, "c", ""), Ok(())),
        ] {
            let now = start + Duration::from_secs(second);
            assert_eq!(turn.acquire(&chunk, now).map(|guard| guard.keep_turn(now)), expected, "second {second}");
        }
    }

    #[test]
    fn an_install_keeps_the_turn_however_long_it_takes() {
        let turn = SnapshotTurn::default();
        let install = turn.acquire(&chunk(1, "a", "data"), Instant::now());

        let later = Instant::now() + 100 * STALL_MAX;
        assert_eq!(turn.acquire(&chunk(1, "a", ""), later).err(), Some(Wait::Installing));
        assert_eq!(turn.acquire(&chunk(1, "c", ""), later).err(), Some(Wait::Busy));
        assert_eq!(turn.acquire(&chunk(2, "b", ""), later).err(), Some(Wait::Busy));

        drop(install);
        assert!(turn.acquire(&chunk(2, "b", ""), Instant::now()).is_ok());
    }
}
