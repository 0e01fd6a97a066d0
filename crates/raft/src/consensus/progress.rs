//! Tracks how far a replica has applied its log, and how far its last checkpoint reaches.

use std::sync::{Mutex, MutexGuard};

use tokio::sync::{Notify, watch};

use super::history::History;
use super::types::{LogId, SnapshotMeta};
use crate::node::held;

/// How far a replica has applied and checkpointed its log. The state machine updates this, and other tasks wait on it.
pub(crate) struct Progress {
    /// The last entry that was handed to the application.
    applied: watch::Sender<Option<LogId>>,
    history: Mutex<History>,
    /// The first index after the last synced checkpoint.
    saved: watch::Sender<u64>,
    /// Notified when entries have been applied that no checkpoint includes yet.
    pub dirty: Notify,
    /// Notified when a checkpoint is due early, because too many entries have been applied since the last one.
    pub full: Notify,
}

impl Progress {
    pub fn new(position: &SnapshotMeta, history: History) -> Self {
        let next = next_index(position);
        Self {
            applied: watch::Sender::new(position.last_log_id),
            history: Mutex::new(history),
            saved: watch::Sender::new(next),
            dirty: Notify::new(),
            full: Notify::new(),
        }
    }

    pub fn applied_to(&self, position: &SnapshotMeta, entries_max: u64) {
        let next = next_index(position);
        self.applied.send_replace(position.last_log_id);
        self.dirty.notify_one();
        if next.saturating_sub(*self.saved.borrow()) >= entries_max {
            self.full.notify_one();
        }
    }

    pub fn saved_to(&self, position: &SnapshotMeta) {
        let next = next_index(position);
        self.saved.send_if_modified(|saved| {
            let newer = next > *saved;
            *saved = (*saved).max(next);
            newer
        });
    }

    /// One more than the last index that was handed to the application.
    pub fn applied(&self) -> u64 {
        self.applied.borrow().map_or(0, |id| id.index + 1)
    }

    /// Only the state machine changes the history.
    pub fn history(&self) -> MutexGuard<'_, History> {
        held(&self.history)
    }

    /// The first log index that the checkpoint on disk does not cover.
    pub fn saved(&self) -> u64 {
        *self.saved.borrow()
    }

    pub async fn saved_at_least(&self, next: u64) {
        let mut saved = self.saved.subscribe();
        // The sender lives as long as `self`, so this cannot fail.
        let _ = saved.wait_for(|saved| *saved >= next).await;
    }
}

fn next_index(position: &SnapshotMeta) -> u64 {
    position.last_log_id.as_ref().map_or(0, |id| id.index + 1)
}
