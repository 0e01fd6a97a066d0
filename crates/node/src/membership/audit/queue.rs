//! The rows of the audit trail that meta has yet to confirm.

use std::collections::{BTreeMap, VecDeque};

use conclave_meta::{ActorKind, AuditRow};

/// The maximum number of queued rows of each kind of actor. It bounds the memory during an outage.
const ROWS_MAX: usize = 1_000;

/// The maximum number of rows in one request. With the longest texts, they fill less than half of a log entry.
const BATCH_MAX: usize = 250;

#[derive(Default)]
pub struct AuditQueue {
    rows: VecDeque<AuditRow>,
    /// The rows that found the queue full, and that no row reports yet.
    dropped: BTreeMap<ActorKind, u64>,
    /// How many rows meta has confirmed.
    stored: u64,
    /// The value of `stored` that a caller waits for.
    awaited: u64,
}

impl AuditQueue {
    /// A full queue has lost nothing yet, because `finish` brings the row again.
    pub fn begin(&mut self, row: AuditRow) {
        if self.has_room(row.kind) {
            self.rows.push_back(row);
        }
    }

    pub fn finish(&mut self, row: AuditRow) {
        if self.has_room(row.kind) {
            self.rows.push_back(row);
        } else {
            *self.dropped.entry(row.kind).or_default() += 1;
        }
    }

    /// The rows stay queued until `confirm`.
    pub fn next_batch(&self) -> Vec<AuditRow> {
        self.rows.iter().take(BATCH_MAX).cloned().collect()
    }

    /// Removes the first `count` rows. `report` makes the row that says how many were dropped.
    pub fn confirm(&mut self, count: usize, report: impl Fn(ActorKind, u64) -> AuditRow) {
        self.rows.drain(..count);
        self.stored += count as u64;

        for (kind, rows) in std::mem::take(&mut self.dropped) {
            self.rows.push_back(report(kind, rows));
        }
    }

    /// Returns the position of the last queued row, for `has_stored`.
    pub fn request_flush(&mut self) -> u64 {
        self.awaited = self.stored + self.rows.len() as u64;
        self.awaited
    }

    pub fn has_stored(&self, position: u64) -> bool {
        self.stored >= position
    }

    /// Whether the next batch should go without a pause. An import would otherwise overflow the queue.
    pub fn is_urgent(&self) -> bool {
        !self.has_stored(self.awaited) || self.rows.len() >= BATCH_MAX
    }

    /// The number of rows that a crash would lose without a trace.
    pub fn unstored(&self) -> u64 {
        self.rows.len() as u64 + self.dropped.values().sum::<u64>()
    }

    fn has_room(&self, kind: ActorKind) -> bool {
        self.rows.iter().filter(|row| row.kind == kind).count() < ROWS_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::membership::audit::{new_row, report_drops};

    fn row(kind: ActorKind, action: &str) -> AuditRow {
        new_row(1, kind, "actor".to_owned(), action, "")
    }

    fn send(queue: &mut AuditQueue) -> Vec<AuditRow> {
        let batch = queue.next_batch();
        queue.confirm(batch.len(), |kind, rows| report_drops(1, kind, rows));
        batch
    }

    #[test]
    fn a_full_queue_reports_what_it_drops_and_still_takes_the_row_of_an_admin() {
        let mut queue = AuditQueue::default();
        for _ in 0..ROWS_MAX + 7 {
            queue.finish(row(ActorKind::Token, "add_account"));
        }
        queue.begin(row(ActorKind::Admin, "log_in"));

        for _ in 0..ROWS_MAX / BATCH_MAX {
            assert!(queue.is_urgent());
            assert_eq!(send(&mut queue).len(), BATCH_MAX);
        }

        let rest = Vec::from_iter(send(&mut queue).into_iter().map(|row| [row.action, row.arguments]));
        assert_eq!(rest, [["log_in", ""], ["drop_audit_rows", "rows=7"]]);
        assert_eq!(queue.unstored(), 0);
    }

    #[test]
    fn a_flush_ends_the_pause_until_its_rows_are_stored() {
        let mut queue = AuditQueue::default();
        queue.finish(row(ActorKind::Command, "first"));
        assert!(!queue.is_urgent());

        let position = queue.request_flush();
        assert!(queue.is_urgent() && !queue.has_stored(position));

        send(&mut queue);
        queue.finish(row(ActorKind::Command, "second"));
        assert!(!queue.is_urgent() && queue.has_stored(position));
    }
}
