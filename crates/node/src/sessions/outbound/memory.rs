//! Measures the memory of a session's queue, for the memory budget of its account.

use super::{Outbound, Queue, Stage};

/// The overhead of each stanza in a queue.
const ENTRY_BYTES: usize = 64;

/// The memory of all queues of an account is checked each time this many bytes have been pushed to one of them. A check for each
/// stanza would slow delivery.
const STEP_BYTES: usize = 32 * 1024;

impl Outbound {
    /// Returns the queue's memory in bytes, and whether the queue is still open. With stream management the bytes count twice,
    /// because the standby has a copy.
    pub(crate) fn memory(&self) -> (u64, bool) {
        let queue = self.queue();
        let held = queue.unread().plus(queue.backlog.unacknowledged());
        let copies = if queue.backlog.is_counted() { 2 } else { 1 };
        (copies * (held.bytes + held.stanzas * ENTRY_BYTES) as u64, !matches!(queue.stage, Stage::Closed))
    }

    /// Refuses further stanzas, and keeps the queued ones.
    pub(crate) fn shut(&self) {
        self.queue().stage = Stage::Closed;
    }
}

impl Queue {
    /// Counts a new stanza. Returns whether it is time to add up the account's queues.
    pub(super) fn completes_step(&mut self, length: usize) -> bool {
        self.step_bytes += length + ENTRY_BYTES;
        let is_complete = self.step_bytes >= STEP_BYTES;
        self.step_bytes %= STEP_BYTES;
        // Skips the check for a short queue, which is the usual case even under heavy traffic.
        is_complete && self.unread().plus(self.backlog.unacknowledged()).bytes >= STEP_BYTES
    }
}
