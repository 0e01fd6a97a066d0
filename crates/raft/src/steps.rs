//! What a Raft group passes to its state machine: the initial state, then the committed entries, in one order on all replicas.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use tokio::sync::{mpsc, oneshot};

/// The capacity of the `Step` queue to the application. While it is full, the group stops applying entries, and eventually stops
/// proposing. Nothing is dropped.
pub(crate) const STEPS_MAX: usize = 1024;

/// A piece of a group's state: key and value, both opaque. Keys up to 1 KiB, values up to 16 MiB.
pub type Pair = (Bytes, Bytes);

/// The key prefix of large values, which the application need not hold in memory. [`Step::State`] leaves them out, and
/// [`crate::Group::read`] reads them. A large value is never empty and never changes, but it can be deleted. The store is
/// most efficient if 20 bytes follow the prefix, and rise from value to value. A start skips a value only if the first of them
/// is zero.
pub const LARGE_PREFIX: &[u8] = b"value/";

pub(crate) fn is_large(key: &[u8]) -> bool {
    key.starts_with(LARGE_PREFIX)
}

/// A key that changed since the last checkpoint, with its new value, or `None` if it was deleted.
pub type KeyChange = (Bytes, Option<Bytes>);

/// The key-value pairs of an immutable copy of a state, in any order. A large value that a checkpoint has stored may be left
/// empty; the group then reads it from disk.
pub type Frozen = Box<dyn Iterator<Item = Pair> + Send>;

/// An instruction from the group to the application's state machine, which must execute these instructions in order.
#[derive(Debug)]
pub enum Step {
    /// The state machine must replace its state. This step always comes first, and again whenever the leader sends a snapshot.
    State {
        /// The index of the last entry applied to this state; `None` if the group is new.
        index: Option<u64>,
        /// The group's state, as key-value pairs, without those under [`LARGE_PREFIX`].
        pairs: Vec<Pair>,
    },
    /// Apply this entry. Its index is one more than that of the previous `Entry` or `State` step.
    Entry {
        /// The log index of the committed entry.
        index: u64,
        /// The proposed bytes; `None` for Raft's own blank and membership entries.
        proposal: Option<Bytes>,
    },
    /// Report the keys that changed since the last `Changes` or `State` step. The group writes them to disk as a checkpoint.
    Changes(AnswerSender<Vec<KeyChange>>),
    /// Supply the whole current state, for a snapshot. Answer quickly: put slow work into the iterator, which runs on another
    /// thread.
    Freeze(AnswerSender<Frozen>),
}

/// Sends the application's answer to a `Step` back to the Raft group. Dropping this sender unused stops the group on this node.
pub struct AnswerSender<T>(oneshot::Sender<T>);

impl<T> AnswerSender<T> {
    pub(crate) fn new() -> (Self, oneshot::Receiver<T>) {
        let (sender, receiver) = oneshot::channel();
        (Self(sender), receiver)
    }

    /// Sends the state machine's answer to the Raft group that asked for it.
    pub fn give(self, answer: T) {
        // The receiver is gone if the group is stopping.
        let _ = self.0.send(answer);
    }
}

impl<T> std::fmt::Debug for AnswerSender<T> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("AnswerSender")
    }
}

/// How far the application has executed its steps. Clones share the value.
#[derive(Clone, Debug, Default)]
pub(crate) struct Executed(Arc<AtomicU64>);

impl Executed {
    /// The last entry that the application has executed; `None` before the first, and while it loads a state.
    pub fn index(&self) -> Option<u64> {
        self.0.load(Ordering::Acquire).checked_sub(1)
    }

    fn set(&self, index: Option<u64>) {
        self.0.store(index.map_or(0, |index| index + 1), Ordering::Release);
    }
}

/// The stream of `Step`s from a Raft group to the application. Dropping it ends the group on this node.
///
/// A step counts as executed when the application asks for the next one.
#[derive(Debug)]
pub struct Applied {
    steps: mpsc::Receiver<Step>,
    /// The index of the last entry or state that the application has taken.
    taken: Option<u64>,
    pub(crate) executed: Executed,
}

impl Applied {
    pub(crate) fn new() -> (mpsc::Sender<Step>, Self) {
        let (sender, steps) = mpsc::channel(STEPS_MAX);
        (sender, Self { steps, taken: None, executed: Executed::default() })
    }

    /// Waits for the next step that the state machine must perform; `None` when the group was stopped.
    pub async fn next(&mut self) -> Option<Step> {
        self.executed.set(self.taken);
        self.steps.recv().await.inspect(|step| self.note_taken(step))
    }

    /// The next step without waiting; `None` if no step is queued.
    pub fn try_next(&mut self) -> Option<Step> {
        self.executed.set(self.taken);
        self.steps.try_recv().ok().inspect(|step| self.note_taken(step))
    }

    fn note_taken(&mut self, step: &Step) {
        match step {
            Step::State { index, .. } => {
                self.executed.set(None);
                self.taken = *index;
            }
            Step::Entry { index, .. } => self.taken = Some(*index),
            Step::Changes(_) | Step::Freeze(_) => {}
        }
    }
}
