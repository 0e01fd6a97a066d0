//! The memory of a queue, as the budget of its account counts it.

use super::{Outbound, Queue, Stage};

/// Bytes that a queue takes for each stanza beside its XML.
const ENTRY_BYTES: usize = 64;

/// The account's queues are added up each time one of them has taken so many bytes. Doing that for each stanza would slow delivery.
const STEP_BYTES: usize = 32 * 1024;

impl Outbound {
    /// The bytes that the queue holds, and whether it still takes stanzas. With stream management they count twice, because the
    /// standby has a copy.
    pub(crate) fn memory(&self) -> (u64, bool) {
        let queue = self.queue();
        let held = queue.unread().plus(queue.backlog.unacknowledged());
        let copies = if queue.backlog.is_counted() { 2 } else { 1 };
        (copies * (held.bytes + held.stanzas * ENTRY_BYTES) as u64, !matches!(queue.stage, Stage::Closed))
    }

    /// Takes no more stanzas, and keeps those that it has.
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
        // An ordinary queue is nearly empty, however much passes through it.
        is_complete && self.unread().plus(self.backlog.unacknowledged()).bytes >= STEP_BYTES
    }
}
