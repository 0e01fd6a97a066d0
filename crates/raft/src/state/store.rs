//! The interface of the state store, and the locks that serialise its writes.

use std::collections::BTreeMap;
use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;

use bytes::Bytes;
use tokio::sync::Notify;

use super::checkpoint::{self, Checkpoint, Done, Queue};
use super::database::{Database, guarded};
use super::load::Scope;
pub(crate) use super::load::Stored;
use super::reader::Reader;
use super::saves::{self, Saves};
use super::values::Views;
use super::writer::Writer;
use super::{KeyChange, NOTE_BYTES_MAX, SnapshotFile, StateError, StateHash, check_length, check_lengths, difference, load};
use super::{damage_mark, head};
use crate::fatal;
use crate::steps::is_large;

/// The subdirectory of the data directory that holds the database.
pub(super) const DIRECTORY: &str = "state";

/// The checkpoints of all groups of a node. Clones share one store. [`StateStore::close`] or dropping the last clone closes it.
#[derive(Clone)]
pub(crate) struct StateStore {
    pub(super) shared: Arc<Shared>,
    /// Stops the checkpoint thread when the last clone is dropped.
    thread: Arc<Thread>,
}

impl StateStore {
    /// Opens or creates the database in `dir/state`, and reads each group's header record.
    ///
    /// # Errors
    /// [`StateError::Damaged`] if the database does not open, has lost synced writes, or has disappeared. No file is removed
    /// then.
    pub fn open(dir: &Path) -> Result<StateStore, StateError> {
        let path = dir.join(DIRECTORY);
        let writer = guarded(&path, || open_writer(dir, &path))?;
        let reader = writer.reader.clone();
        let summaries = writer.heads().iter().map(|(group, head)| (*group, (head.index, head.hash))).collect();
        let (writer, queue, summaries) = (Mutex::new(Some(writer)), Queue::default(), Mutex::new(summaries));
        let shared =
            Arc::new(Shared { path, writer, reader, queue, summaries, views: Views::default(), value_missed: Notify::new() });
        let work = shared.clone();
        let thread = std::thread::Builder::new().name("state".to_owned()).spawn(move || checkpoint::run(&work));
        let thread = thread.map_err(StateError::io(dir, "start a thread for the state database in"))?;
        let thread = Arc::new(Thread { shared: shared.clone(), handle: Mutex::new(Some(thread)) });
        Ok(StateStore { shared, thread })
    }

    /// Loads and verifies a group's state; `None` if the group has no checkpoint. The call blocks, and no checkpoint can be
    /// written until it returns.
    pub fn load(&self, group: u32) -> Result<Option<Stored>, StateError> {
        guarded(&self.shared.path, || {
            let mut writer = self.shared.writer();
            load::load(writer.as_mut().ok_or(StateError::Closed)?, group)
        })
    }

    /// Like [`StateStore::load`] for all of `groups`, in parallel. Also verifies the store's other groups. If the store is
    /// marked as damaged, it reads all records, whatever the scope.
    pub fn load_all(&self, groups: &[u32], scope: Scope) -> Result<BTreeMap<u32, Stored>, StateError> {
        guarded(&self.shared.path, || {
            let mut writer = self.shared.writer();
            let writer = writer.as_mut().ok_or(StateError::Closed)?;

            // A crash in the removal of a group can leave its state without a log. Its records count for `live_bytes` too.
            let others = writer.heads().keys().filter(|group| !groups.contains(group));
            let all: Vec<u32> = groups.iter().chain(others).copied().collect();

            let is_marked = damage_mark::is_set(&self.shared.path);
            let mut loaded = load::load_groups(writer, &all, if is_marked { Scope::All } else { scope })?;
            writer.store_sums()?;
            if is_marked {
                damage_mark::clear(&self.shared.path)?;
            }

            loaded.retain(|group, _| groups.contains(group));
            Ok(loaded)
        })
    }

    /// Reads and verifies one value of a group's last checkpoint. Blocks, but a stored large value waits for no checkpoint.
    /// Corruption exits the process, so that the next start rebuilds the store.
    pub fn read(&self, group: u32, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        if is_large(key)
            && let Some(value) = self.shared.reader.try_read(group, key)
        {
            return Ok(Some(value));
        }
        self.shared.live("read a value from", |writer| writer.read(group, key))
    }

    /// Like [`StateStore::read`] for a value that the state refers to. A miss starts the verification early, because only the sum
    /// of all values tells a deleted value from a lost one.
    pub fn read_expected(&self, group: u32, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        let value = self.read(group, key)?;
        if value.is_none() {
            self.shared.value_missed.notify_one();
        }
        Ok(value)
    }

    /// Queues a checkpoint at `index` with all changes since the previous one. `note` is opaque metadata to store with it.
    ///
    /// `done` receives the new hash after the sync, and must not block. It is never called if [`StateStore::replace`] or
    /// [`StateStore::forget`] discards the checkpoint first, or if a disk failure ends the process.
    ///
    /// # Errors
    /// [`StateError::Busy`] if the group already has a queued checkpoint. [`StateError::TooLong`] if a key, a value or `note`
    /// exceeds its limit. [`StateError::Backwards`] if `index` is lower than the stored one.
    pub fn save(&self, group: u32, index: u64, note: Bytes, changes: Vec<KeyChange>, done: Done) -> Result<(), StateError> {
        check_length("note", note.len(), NOTE_BYTES_MAX)?;
        changes.iter().try_for_each(|(key, value)| check_lengths(key, value.as_deref()))?;
        match self.summary(group) {
            Some((stored, _)) if index < stored => Err(StateError::Backwards { group, index, stored }),
            _ => self.shared.queue.put(group, Checkpoint { index, note, changes, done }),
        }
    }

    /// Like [`StateStore::replace`] with the pairs of a snapshot, but writes only the differences if they are few.
    pub fn install(&self, file: &SnapshotFile) -> Result<(), StateError> {
        check_length("note", file.note.len(), NOTE_BYTES_MAX)?;
        if !difference::install(&self.shared, file)? {
            self.replace(file.group, file.index, file.note.clone(), file.pairs())?;
        }
        Ok(())
    }

    /// The log index and the state hash of the group's last synced checkpoint.
    pub fn summary(&self, group: u32) -> Option<(u64, StateHash)> {
        self.shared.summaries().get(&group).copied()
    }

    /// The index and metadata of each group's last checkpoint.
    pub fn notes(&self) -> BTreeMap<u32, (u64, Bytes)> {
        let writer = self.shared.writer();
        let heads = writer.iter().flat_map(|writer| writer.heads());
        heads.map(|(group, head)| (*group, (head.index, head.note.clone()))).collect()
    }

    /// Writes the queued checkpoints and closes the database for all clones. Do not call it from a `done` callback.
    pub fn close(self) {
        self.thread.end();
        self.shared.reader.close();
        *self.shared.writer() = None;
    }
}

/// The state that callers share with the checkpoint thread. Lock order: the writer first, then the queue.
pub(super) struct Shared {
    pub(super) path: PathBuf,
    /// The writer of the database; `None` once the store is closed.
    writer: Mutex<Option<Writer>>,
    reader: Arc<Reader>,
    pub(super) queue: Queue,
    pub(super) views: Views,
    /// Starts the verification of the values early.
    pub(super) value_missed: Notify,
    summaries: Mutex<BTreeMap<u32, (u64, StateHash)>>,
}

impl Shared {
    pub(super) fn writer(&self) -> MutexGuard<'_, Option<Writer>> {
        self.writer.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn summaries(&self) -> MutexGuard<'_, BTreeMap<u32, (u64, StateHash)>> {
        self.summaries.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs `work` with the writer locked. An I/O error, corruption or a sled panic exits the process. Other errors are returned.
    pub(super) fn live<T>(&self, what: &str, work: impl FnOnce(&mut Writer) -> Result<T, StateError>) -> Result<T, StateError> {
        let mut writer = self.writer();
        let writer = writer.as_mut().ok_or(StateError::Closed)?;
        match guarded(&self.path, || work(writer)) {
            Err(error @ (StateError::Damaged { .. } | StateError::Io { .. })) => fatal::stop(&self.path, what, &error),
            done => done,
        }
    }
}

/// The handle of the checkpoint thread.
struct Thread {
    shared: Arc<Shared>,
    handle: Mutex<Option<JoinHandle<()>>>,
}

impl Thread {
    fn end(&self) {
        self.shared.queue.close();
        let handle = self.handle.lock().unwrap_or_else(PoisonError::into_inner).take();
        // A `done` callback on the checkpoint thread may drop the last clone, and a thread cannot join itself.
        if let Some(handle) = handle.filter(|handle| handle.thread().id() != std::thread::current().id()) {
            let _ = handle.join();
        }
    }
}

impl Drop for Thread {
    fn drop(&mut self) {
        self.end();
    }
}

pub(super) fn open_writer(dir: &Path, path: &Path) -> Result<Writer, StateError> {
    let saves = Saves::open(dir)?;
    let saved = saves.as_ref().map(|(_, count)| *count);
    if saved.is_some_and(|count| count > 0) && !path.join("db").exists() {
        return Err(StateError::damaged(path, "the database is missing"));
    }
    let database = Database::open(path)?;
    let found = head::parse_saves(path, database.get(head::SAVES_KEY)?.as_deref())?;
    let saves = match saves {
        Some((_, saved)) if found < saved => {
            let reason = format!("it was saved {saved} times, but contains only the first {found} saves");
            return Err(StateError::damaged(path, reason));
        }
        Some((saves, _)) => saves,
        None if found == 0 => Saves::create(dir)?,
        None => {
            let reason = "the file is missing, so the state cannot be verified as complete";
            return Err(StateError::damaged(&saves::path(dir), reason));
        }
    };
    Writer::new(database, saves, found)
}

/// Sets a damaged database aside for diagnosis. Moves `dir/state` and its write counter, `dir/state.saves`, to the first unused
/// path `dir/state.damaged-<n>`. Returns that path. The store must be closed.
///
/// If the process crashes between the two moves, the next start moves the counter.
pub(crate) fn set_aside(dir: &Path) -> io::Result<PathBuf> {
    let aside = (1..).map(|n| dir.join(format!("{DIRECTORY}.damaged-{n}")));
    let aside = aside.into_iter().find(|path| path.symlink_metadata().is_err()).ok_or(io::ErrorKind::AlreadyExists)?;
    // Move the database first, and its write counter (`state.saves`) second. A crash in between leaves a counter without a
    // database, which tells the next start that the database is lost.
    match std::fs::rename(dir.join(DIRECTORY), &aside) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => DirBuilder::new().mode(0o700).create(&aside)?,
        moved => moved?,
    }
    File::open(dir)?.sync_all()?;
    let count = saves::path(dir);
    match std::fs::rename(&count, aside.join(count.file_name().unwrap_or_default())) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => {}
        moved => moved?,
    }
    File::open(&aside)?.sync_all()?;
    File::open(dir)?.sync_all()?;
    Ok(aside)
}
