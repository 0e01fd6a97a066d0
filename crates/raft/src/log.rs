//! The log of a node. All groups share one sequence of segment files.
//!
//! Each *group* has opaque *entries*, numbered by *index*, and *slots*: small values under numeric keys. Readers see a change at
//! once. One thread writes all queued changes as one checksummed block, a *segment frame*. It syncs the file, and then notifies
//! the callers in order. If the disk fails, the process exits without notifying them.
//!
//! `conclave_segments` defines the file format. `recovery` says which damage is repaired when the log opens, and which is an
//! error.

mod cleanup;
mod error;
mod group;
mod index;
mod loss;
mod op;
mod output;
mod reader;
mod recovery;
mod replay;
mod shared;
mod space;
mod span;
#[cfg(test)]
mod tests;
mod writer;

use std::ops::Range;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;

use bytes::Bytes;
use tokio::sync::oneshot;

use op::Op;
use recovery::Recovered;
use shared::Shared;

pub(crate) use conclave_segments::segment::check_formats;
pub(crate) use error::LogError;
pub(crate) use loss::{accept_loss, copy_intact};

/// The maximum bytes of an entry: 1 MiB of payload plus overhead. An entry is cached, written and sent in one piece.
pub(crate) const ENTRY_BYTES_MAX: usize = 1024 * 1024 + 64 * 1024;

/// The maximum bytes of a value stored by `set` or `purge`. It is small because every segment begins with a copy of all such
/// values.
pub(crate) const SLOT_BYTES_MAX: usize = 4096;

/// The approximate maximum bytes of a segment frame. This bounds the wait for a sync.
///
/// A frame is also limited to a quarter of a segment, so that little space stays unused at the segment's end. A single entry may
/// exceed both limits.
const FRAME_BYTES_MAX: usize = 4 * 1024 * 1024;

/// A callback that runs once a write is synced. Keep it short: it blocks the writer thread. A refused write never calls it.
pub(crate) type Done = Option<Box<dyn FnOnce() + Send>>;

/// Returns a callback for a write, and a receiver to await. The receiver completes once the write is synced. It fails if the log
/// refuses the write.
pub(crate) fn sync_signal() -> (Done, oneshot::Receiver<()>) {
    let (sender, synced) = oneshot::channel();
    // The caller may have stopped waiting.
    (Some(Box::new(move || _ = sender.send(()))), synced)
}

/// The directory and size limits of a log.
#[derive(Debug, Clone)]
pub(crate) struct LogSettings {
    pub dir: PathBuf,
    /// The random id of the data directory. It is part of every segment header, and of every segment frame's checksum.
    pub storage: [u8; 16],
    /// The size of a new segment, from 4 KiB to 1 GiB. A segment is made larger if its contents need that, and smaller if the
    /// disk is nearly full.
    pub segment_bytes: u64,
    /// The byte limit of the entry cache, over all groups. Entries that are not yet written stay cached even above the limit.
    pub tail_bytes_max: usize,
    /// [`Log::room`] waits while more bytes than this are queued for the writer.
    pub queue_bytes_max: usize,
    /// The reserved group id under which this node stores its records about its peers.
    pub notes: u32,
}

/// The range of indexes that one group has in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Extent {
    /// The last purged index, and the metadata that the caller passed to `purge`.
    pub purged: Option<(u64, Bytes)>,
    /// The first entry's index. If the group is empty, the next entry must have this index; 0 then allows any index.
    pub first: u64,
    pub last: Option<u64>,
}

/// The log's metrics. `syncs`, `frames` and `entries` count from the start of the process.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogStats {
    /// The total size of all segments.
    pub disk_bytes: u64,
    /// The number of segment files.
    pub segments: u64,
    /// The bytes of memory that the cached entries use, including overhead.
    pub tail_bytes: usize,
    /// The bytes that are queued for the log's writer thread.
    pub queue_bytes: usize,
    /// The number of fdatasync calls: one for each batch of writes.
    pub syncs: u64,
    /// Segment frames written.
    pub frames: u64,
    /// The number of entries written since the process started.
    pub entries: u64,
}

/// An open log. Cheap to clone. Dropping the last clone closes it.
#[derive(Clone)]
pub(crate) struct Log {
    open: Arc<Open>,
}

struct Open {
    shared: Arc<Shared>,
    writer: Mutex<Option<JoinHandle<()>>>,
}

impl Log {
    /// Creates an empty log. The directory may exist, but must not contain a log.
    pub fn create(settings: LogSettings) -> Result<Self, LogError> {
        Self::start(settings, recovery::create)
    }

    /// Opens an existing log, and verifies every byte of it.
    pub fn open(settings: LogSettings) -> Result<Self, LogError> {
        Self::start(settings, recovery::open)
    }

    fn start(settings: LogSettings, recover: fn(&LogSettings) -> Result<Recovered, LogError>) -> Result<Self, LogError> {
        let settings = settings.within_limits();
        let Recovered { index, output } = recover(&settings)?;
        let shared = Arc::new(Shared::new(settings, index, output.synced()));
        let writer = writer::start(shared.clone(), output)?;
        Ok(Self { open: Arc::new(Open { shared, writer: Mutex::new(Some(writer)) }) })
    }

    fn shared(&self) -> &Shared {
        &self.open.shared
    }

    /// The groups that have been written to, and that `forget` has not deleted since.
    pub fn groups(&self) -> Vec<u32> {
        self.shared().lock().groups.keys().copied().collect()
    }

    pub fn extent(&self, group: u32) -> Extent {
        let state = self.shared().lock();
        let span = state.groups.get(&group).map(|group| group.span.clone()).unwrap_or_default();
        Extent { last: span.last(), first: span.first, purged: span.purged }
    }

    pub fn slot(&self, group: u32, slot: u64) -> Option<Bytes> {
        self.shared().lock().groups.get(&group)?.slots.get(&slot).cloned()
    }

    /// Returns the existing entries of a range in order, up to `bytes_max` bytes but at least one entry. Blocks while it reads
    /// and verifies entries that are not cached.
    pub fn read(&self, group: u32, range: Range<u64>, bytes_max: usize) -> Result<Vec<(u64, Bytes)>, LogError> {
        reader::read(self.shared(), group, range, bytes_max)
    }

    /// Waits until the writer's queue is within its limit. Await it before each write.
    pub async fn room(&self) {
        self.shared().room().await;
    }

    /// Appends entries. A group that is empty and was never purged may begin at any index.
    pub fn append(&self, group: u32, entries: Vec<(u64, Bytes)>, done: Done) -> Result<(), LogError> {
        for (_, entry) in &entries {
            check_length("an entry", entry, ENTRY_BYTES_MAX)?;
        }
        let Some(first) = entries.first().map(|(index, _)| *index) else {
            return self.shared().pass(done);
        };
        if let Some(((index, _), expected)) = entries.iter().zip(first..).find(|((index, _), expected)| index != expected) {
            return Err(LogError::Hole { group, index: *index, expected });
        }
        self.shared().append(group, first, entries.into_iter().map(|(_, entry)| entry).collect(), done)
    }

    /// Drops the entries from this index on.
    pub fn truncate(&self, group: u32, from: u64, done: Done) -> Result<(), LogError> {
        self.shared().change(Op::Truncate { group, from }, done)
    }

    /// Drops the entries up to and including `upto`, and stores `note` as the caller's metadata about entry `upto`.
    ///
    /// If `upto` is past the last entry, the group continues at `upto + 1`. If `upto` is already purged, nothing changes.
    pub fn purge(&self, group: u32, upto: u64, note: Bytes, done: Done) -> Result<(), LogError> {
        check_length("a note", &note, SLOT_BYTES_MAX)?;
        self.shared().change(Op::Purge { group, upto, note }, done)
    }

    pub fn set(&self, group: u32, slot: u64, value: Bytes, done: Done) -> Result<(), LogError> {
        check_length("the value of a slot", &value, SLOT_BYTES_MAX)?;
        self.shared().change(Op::Set { group, slot, value }, done)
    }

    /// Deletes a group's entries and the values stored for it with `set`. Does nothing if the log is closed.
    pub fn forget(&self, group: u32, done: Done) {
        let _ = self.shared().change(Op::Forget { group }, done);
    }

    /// The number of the last synced segment frame. It grows with every acknowledged sync, also across restarts.
    pub fn synced(&self) -> u64 {
        self.shared().synced.load(Ordering::Acquire)
    }

    /// Like `synced`, but ignores writes that hold only records about peers.
    ///
    /// Nodes report this number to each other, and each node writes the reports to its log. If such a write raised the number, it
    /// would cause a new report. Two idle nodes would then never stop writing.
    pub fn synced_but_notes(&self) -> u64 {
        self.shared().synced_but_notes.load(Ordering::Acquire)
    }

    pub fn sync_timer(&self) -> &crate::SyncTimer {
        &self.shared().sync_timer
    }

    /// Makes the writer sync, even if it has nothing to write. Does nothing if the log is closed.
    pub fn trial_sync(&self, done: Done) {
        self.shared().wants_sync.store(true, Ordering::Release);
        let _ = self.shared().pass(done);
    }

    /// Drops the entries from memory that were already on disk at the previous call.
    pub fn evict_aged(&self) {
        self.shared().lock().evict_aged();
    }

    pub fn stats(&self) -> LogStats {
        self.shared().lock().stats()
    }

    /// Refuses further writes, blocks until the queued ones are on disk, and writes the log's end marker. Reads still work
    /// afterwards.
    pub fn close(&self) {
        self.open.close();
    }
}

impl Open {
    fn close(&self) {
        self.shared.close();
        let writer = self.writer.lock().unwrap_or_else(PoisonError::into_inner).take();
        // A callback on the writer's thread may drop the last clone, and a thread cannot join itself.
        if let Some(writer) = writer.filter(|writer| writer.thread().id() != std::thread::current().id()) {
            let _ = writer.join();
        }
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        self.close();
    }
}

impl LogSettings {
    /// Clamps the segment size. Too small a segment has little space for entries. Too large a segment overflows the 32-bit
    /// offsets.
    fn within_limits(mut self) -> Self {
        self.segment_bytes =
            self.segment_bytes.clamp(4 * 1024, 1024 * 1024 * 1024).next_multiple_of(conclave_segments::frame::ALIGN_BYTES as u64);
        self
    }
}

fn check_length(what: &'static str, bytes: &Bytes, max: usize) -> Result<(), LogError> {
    if bytes.len() > max { Err(LogError::TooLong { what, bytes: bytes.len(), max }) } else { Ok(()) }
}
