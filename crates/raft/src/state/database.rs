//! Wraps the sled database, and adds the syncs and checks that make its writes durable.

use std::convert::Infallible;
use std::fs::File;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::time::{Duration, Instant};
use std::{io, thread};

use super::batch::Batch;
use super::gate::Gate;
use super::{StateError, damage_mark};
use crate::{directory, fatal};

/// The size of sled's page cache. After startup only large values are read, so the cache mainly serves writes. With a smaller
/// cache, a checkpoint of a thousand keys takes twice as long. A larger cache hardly helps.
const CACHE_BYTES: u64 = 16 * 1024 * 1024;
/// A read accesses the cache once for this many bytes, so that at most about 8 MiB of pages await eviction.
///
/// Each of the 256 parts of sled's cache evicts only at every 64th access. With one access for each page, large pages would leave
/// hundreds of megabytes in memory.
const BYTES_PER_ACCESS: usize = 512;
/// About what a record takes in a cached page, besides its value: its key, two handles and two allocations.
const RECORD_OVERHEAD_BYTES: usize = 160;

/// How long to wait for an exiting process to release the database's lock.
const HELD_MAX: Duration = Duration::from_secs(3);

/// A key and its value.
type Scanned = Result<(sled::IVec, sled::IVec), StateError>;

/// An open sled database. While it is open, no other process can open it.
pub(super) struct Database {
    path: PathBuf,
    /// The sled handle; `None` only during `drop`.
    sled: Option<sled::Db>,
    gate: Gate,
    has_unsynced_batch: AtomicBool,
    /// Our own handle to sled's data file, to sync it: sled's flush does not wait for the disk.
    file: File,
    /// Keeps the watchdog running until sled has closed.
    _watchdog: Sender<Infallible>,
}

impl Database {
    /// Opens the database in this directory, and creates it when it is absent.
    pub(super) fn open(path: &Path) -> Result<Database, StateError> {
        directory::make(path).map_err(StateError::io(path, "create"))?;
        // We flush explicitly, so sled's background flushing is off.
        let settings = sled::Config::new().path(path).cache_capacity(CACHE_BYTES).flush_every_ms(None).use_compression(false);
        let watchdog = start_watchdog(path, settings.clone())?;
        let sled = open_sled(path, &settings)?;
        let file = path.join("db");
        let file = File::open(&file).map_err(StateError::io(&file, "open"))?;
        let database = Database {
            path: path.to_owned(),
            sled: Some(sled),
            gate: Gate::default(),
            has_unsynced_batch: AtomicBool::new(false),
            file,
            _watchdog: watchdog,
        };
        database.sync()?;
        database.sync_names()?;
        Ok(database)
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    fn sled(&self) -> Result<&sled::Db, StateError> {
        self.sled.as_ref().ok_or(StateError::Closed)
    }

    pub(super) fn get(&self, key: &[u8]) -> Result<Option<sled::IVec>, StateError> {
        self.sled()?.get(key).map_err(|cause| self.error("read", cause))
    }

    /// Like `get`, but does not wait for the end of a batch, and so may see a part of it.
    pub(super) fn get_uncommitted(&self, key: &[u8]) -> Result<Option<sled::IVec>, StateError> {
        let sled = self.sled()?;
        let get = || self.gate.get(sled, key).map_err(|cause| self.error("read", cause));

        let value = get()?;
        for _ in 0..value.as_ref().map_or(0, |value| value.len() / BYTES_PER_ACCESS) {
            get()?;
        }
        Ok(value)
    }

    /// All keys with this prefix, in order, with their values.
    pub(super) fn scan(&self, prefix: &[u8]) -> Result<impl Iterator<Item = Scanned> + '_, StateError> {
        Ok(self.evicting(self.sled()?.scan_prefix(prefix)))
    }

    /// All keys from this one on, in order, with their values.
    pub(super) fn scan_from(&self, key: &[u8]) -> Result<impl Iterator<Item = Scanned> + '_, StateError> {
        Ok(self.evicting(self.sled()?.range(key..)))
    }

    fn evicting(&self, pairs: sled::Iter) -> impl Iterator<Item = Scanned> + '_ {
        let mut bytes = 0;
        pairs.map(move |pair| {
            let (key, value) = pair.map_err(|cause| self.error("read", cause))?;
            bytes += value.len() + RECORD_OVERHEAD_BYTES;
            while bytes >= BYTES_PER_ACCESS {
                self.get(&key)?;
                bytes -= BYTES_PER_ACCESS;
            }
            Ok((key, value))
        })
    }

    /// Writes a batch and the raised save counter atomically. A crash before the next sync may lose both.
    /// Returns whether the database had any key of the batch.
    pub(super) fn write(&self, batch: &Batch, saves: u64) -> Result<bool, StateError> {
        // Sled takes a finished batch for durable, and reuses the space of the pages that it replaced. A power loss could keep
        // that later write, and lose the batch.
        if self.has_unsynced_batch.load(Ordering::Relaxed) {
            self.sync()?;
        }
        self.has_unsynced_batch.store(true, Ordering::Relaxed);

        let sled = self.sled()?;
        batch.apply(sled, &self.gate, saves).map_err(|cause| self.error("write", cause))
    }

    pub(super) fn insert(&self, key: &[u8], value: &[u8]) -> Result<(), StateError> {
        self.sled()?.insert(key, value).map(drop).map_err(|cause| self.error("write", cause))
    }

    /// Lets sled reuse the space of overwritten pages. It does not wait for the disk.
    pub(super) fn flush(&self) -> Result<(), StateError> {
        self.sled()?.flush().map(drop).map_err(|cause| self.error("flush", cause))
    }

    /// Syncs all earlier writes to disk.
    pub(super) fn sync(&self) -> Result<(), StateError> {
        self.flush()?;
        // On Linux, sled's flush only starts the writeback (`sync_file_range`), so a power loss could still lose the data.
        self.file.sync_data().map_err(StateError::io(&self.path.join("db"), "sync"))?;
        self.has_unsynced_batch.store(false, Ordering::Relaxed);
        self.check_blobs()
    }

    /// Fails if the database has blob files, because sled never syncs them. Sled creates blobs only for oversized pages, so our
    /// small records should never cause one.
    fn check_blobs(&self) -> Result<(), StateError> {
        let blobs = self.path.join("blobs");
        match std::fs::read_dir(&blobs).map(|mut files| files.next().is_some()) {
            Ok(true) => Err(StateError::damaged(&blobs, "it contains blob files, which may never have been synced to disk")),
            Ok(false) => Ok(()),
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(cause) => Err(StateError::io(&blobs, "list")(cause)),
        }
    }

    /// Syncs what sled leaves unsynced when it creates a database: its `conf` file and the directory entries.
    fn sync_names(&self) -> Result<(), StateError> {
        let around = self.path.parent().filter(|parent| !parent.as_os_str().is_empty());
        for path in [&self.path.join("conf"), &self.path].into_iter().map(PathBuf::as_path).chain(around) {
            File::open(path).and_then(|file| file.sync_all()).map_err(StateError::io(path, "sync"))?;
        }
        Ok(())
    }

    fn error(&self, what: &'static str, cause: sled::Error) -> StateError {
        error(&self.path, what, cause)
    }
}

impl Drop for Database {
    fn drop(&mut self) {
        // Sled writes when it is dropped, and may panic on a corrupt database. Catch the panic, so that the caller can still
        // report its own error.
        let sled = self.sled.take();
        if catch_unwind(AssertUnwindSafe(|| drop(sled))).is_err() {
            tracing::warn!(path = %self.path.display(), "sled panicked while closing the state database");
        }
    }
}

/// Runs `work`, and turns a panic into a damage error. Sled panics on some kinds of corruption. The caller must not use the
/// database after that error. This works in release builds too, because they unwind on panic.
///
/// Any damage leaves a mark for the next start.
pub(super) fn guarded<T>(path: &Path, work: impl FnOnce() -> Result<T, StateError>) -> Result<T, StateError> {
    let result = catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref::<&str>().copied());
        Err(StateError::damaged(path, format!("sled panicked: {}", text.unwrap_or("no message"))))
    });
    result.inspect_err(|error| damage_mark::set_after(path, error))
}

fn open_sled(path: &Path, settings: &sled::Config) -> Result<sled::Db, StateError> {
    let started = Instant::now();
    loop {
        match try_open(path, settings) {
            Err(StateError::Held { .. }) if started.elapsed() < HELD_MAX => thread::sleep(Duration::from_millis(20)),
            opened => return opened,
        }
    }
}

fn try_open(path: &Path, settings: &sled::Config) -> Result<sled::Db, StateError> {
    match guarded(path, || Ok(settings.open()))? {
        Ok(sled) => Ok(sled),
        Err(sled::Error::Io(cause)) if cause.to_string().contains("could not acquire lock") => {
            Err(StateError::Held { path: path.to_owned() })
        }
        Err(cause) => Err(error(path, "open", cause)),
    }
}

/// Classifies a sled error. Invalid data or a read past the end of a truncated file means corruption, not an I/O failure.
fn error(path: &Path, what: &'static str, cause: sled::Error) -> StateError {
    use io::ErrorKind::{InvalidData, InvalidInput, UnexpectedEof};
    match cause {
        sled::Error::Io(cause) if !matches!(cause.kind(), InvalidData | InvalidInput | UnexpectedEof) => {
            StateError::io(path, what)(cause)
        }
        cause => StateError::damaged(path, format!("sled error: {cause}")),
    }
}

/// How often the watchdog polls sled for a failure. After finding one, it waits one more interval, so that the failed operation
/// can report a more precise error first.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Starts a thread that exits the process once sled has recorded a failure. Dropping the result stops the thread. Call this
/// before opening the database, because opening also writes.
///
/// A flush waits for sled's own writer threads. After a failed write (for example, early in a batch), sled does not always wake
/// the flush. Without the watchdog the node would hang, neither saving checkpoints nor exiting.
fn start_watchdog(path: &Path, settings: sled::Config) -> Result<Sender<Infallible>, StateError> {
    let (watchdog, end) = mpsc::channel();
    let watched = path.to_owned();
    let thread = thread::Builder::new().name("state alarm".to_owned()).spawn(move || watch(&watched, &settings, &end));
    thread.map_err(StateError::io(path, "start a thread for"))?;
    Ok(watchdog)
}

fn watch(path: &Path, settings: &sled::Config, end: &Receiver<Infallible>) {
    let mut noted = None;
    while end.recv_timeout(LOOK_EVERY) == Err(RecvTimeoutError::Timeout) {
        if let Some(error) = noted {
            fatal::stop(path, "write", &error);
        }
        // Sled sets `global_error` only if it failed to modify its file. The method is undocumented, but we can rely on it
        // because sled's version is pinned.
        noted = settings.global_error().err();
    }
}
