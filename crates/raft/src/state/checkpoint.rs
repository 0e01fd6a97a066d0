//! The queue of checkpoints, and the thread that writes all queued checkpoints with one sync.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::Instant;

use bytes::Bytes;

use super::store::{Shared, StateStore};
use super::writer::Writer;
use super::{KeyChange, StateError, StateHash};
use crate::fatal;
use crate::node::held;

/// A callback that receives the state hash once the checkpoint is on disk.
pub(crate) type Done = Box<dyn FnOnce(StateHash) + Send>;

/// A queued checkpoint.
pub(super) struct Checkpoint {
    pub(super) index: u64,
    pub(super) note: Bytes,
    pub(super) changes: Vec<KeyChange>,
    pub(super) done: Done,
}

/// The queued checkpoints, at most one for each group.
#[derive(Default)]
pub(super) struct Queue {
    waiting: Mutex<Waiting>,
    changed: Condvar,
}

#[derive(Default)]
struct Waiting {
    checkpoints: BTreeMap<u32, Checkpoint>,
    /// Since when `checkpoints` has not been empty.
    queued_since: Option<Instant>,
    /// When the oldest of the checkpoints that are being written was queued.
    writing_since: Option<Instant>,
    closed: bool,
}

impl StateStore {
    /// When the oldest checkpoint that is not on disk yet was queued. Does not wait for the writer.
    pub fn unfinished_since(&self) -> Option<Instant> {
        let waiting = held(&self.shared.queue.waiting);
        waiting.writing_since.or(waiting.queued_since)
    }
}

impl Queue {
    pub(super) fn put(&self, group: u32, checkpoint: Checkpoint) -> Result<(), StateError> {
        let mut waiting = held(&self.waiting);
        if waiting.closed {
            return Err(StateError::Closed);
        }
        if waiting.checkpoints.contains_key(&group) {
            return Err(StateError::Busy { group });
        }
        waiting.checkpoints.insert(group, checkpoint);
        waiting.queued_since.get_or_insert_with(Instant::now);
        self.changed.notify_one();
        Ok(())
    }

    /// Discards the group's queued checkpoint, if any.
    pub(super) fn drop_group(&self, group: u32) {
        let mut waiting = held(&self.waiting);
        waiting.checkpoints.remove(&group);
        if waiting.checkpoints.is_empty() {
            waiting.queued_since = None;
        }
    }

    /// Refuses further checkpoints. Those already queued are still written.
    pub(super) fn close(&self) {
        held(&self.waiting).closed = true;
        self.changed.notify_all();
    }

    fn take(&self) -> BTreeMap<u32, Checkpoint> {
        let mut waiting = held(&self.waiting);
        waiting.writing_since = waiting.queued_since.take();
        std::mem::take(&mut waiting.checkpoints)
    }

    /// Notes that the taken checkpoints are written or discarded.
    fn finish(&self) {
        held(&self.waiting).writing_since = None;
    }

    /// Waits until a checkpoint is queued. Returns false once the queue is closed and empty.
    fn wait(&self) -> bool {
        let waiting = self.changed.wait_while(held(&self.waiting), |waiting| waiting.checkpoints.is_empty() && !waiting.closed);
        !waiting.unwrap_or_else(PoisonError::into_inner).checkpoints.is_empty()
    }
}

/// The checkpoint thread. It stops when the queue is closed and empty. A panic in it exits the process, since the missing
/// checkpoints would otherwise go unnoticed.
pub(super) fn run(shared: &Shared) {
    let worked = catch_unwind(AssertUnwindSafe(|| {
        while shared.queue.wait() {
            save_waiting(shared);
            shared.queue.finish();
        }
    }));
    if worked.is_err() {
        fatal::stop(&shared.path, "save checkpoints to", &"the thread panicked");
    }
}

/// Saves all queued checkpoints. They stay in the queue until this thread holds the writer's lock. A concurrent
/// `StateStore::replace` can make a checkpoint obsolete, and must still find it there to discard it.
fn save_waiting(shared: &Shared) {
    // Dropping a checkpoint wakes the caller that waits for it. After a failed save, the process must exit before any caller
    // wakes. So `taken` is declared outside the closure.
    let mut taken = BTreeMap::new();
    let saved = shared.live("save a checkpoint to", |writer| {
        taken = shared.queue.take();
        taken.retain(|group, checkpoint| !leads_back(writer, *group, checkpoint));
        for (group, checkpoint) in &mut taken {
            shared.views.keep_deleted(writer, *group, &checkpoint.changes)?;
            writer.save(*group, checkpoint.index, checkpoint.note.clone(), std::mem::take(&mut checkpoint.changes))?;
        }
        writer.sync()?;
        let heads = taken.keys().filter_map(|group| Some((*group, writer.head(*group)?)));
        let saved: BTreeMap<u32, (u64, StateHash)> = heads.map(|(group, head)| (group, (head.index, head.hash))).collect();
        shared.summaries().extend(&saved);
        Ok(saved)
    });
    let Ok(saved) = saved else {
        // The state store was closed. Discard the queued checkpoints, because no caller waits for them any more.
        drop(shared.queue.take());
        return;
    };
    for (group, checkpoint) in taken {
        if let Some((_, hash)) = saved.get(&group) {
            (checkpoint.done)(*hash);
        }
    }
}

fn leads_back(writer: &Writer, group: u32, checkpoint: &Checkpoint) -> bool {
    let Some(stored) = writer.head(group).map(|head| head.index).filter(|stored| checkpoint.index < *stored) else {
        return false;
    };
    tracing::error!(group, index = checkpoint.index, stored, "dropped a checkpoint that is older than the stored one");
    true
}
