//! Writes the large files of backups, exports and fetches. They must not stop the rooms of a node on the same disk (I38), and a
//! command that fails or is interrupted must leave no part of them behind.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, BufWriter, ErrorKind, Read, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use conclave_daemon::admin::call::CliError;
use conclave_daemon::args::WhichNode;
use conclave_daemon::run::Signals;
use conclave_node::locks::Locked;
use conclave_node::storage::space::reserve_bytes_in;
use conclave_raft::directory::sync_parent;
use rustix::fs::{fstatvfs, statvfs};
use rustix::process::Signal;
use tempfile::NamedTempFile;

/// A writer measures the free space after this many bytes. The smallest reserve is far larger.
const MEASURE_BYTES: usize = 1024 * 1024;

/// Output leaves a node this many times its reserve. Below that, the node refuses uploads.
const RESERVES_LEFT: u64 = 2;

/// A shell reports this plus the signal's number for a command that a signal has ended.
const EXIT_BY_SIGNAL: i32 = 128;

/// `None` until the handler is installed.
static PATHS: Mutex<Option<BTreeSet<PathBuf>>> = Mutex::new(None);

/// The disk of the node on this machine, if there is one.
#[derive(Clone, Default)]
pub(super) struct NodeDisk {
    dir: Option<PathBuf>,
    /// The folders that were found on this disk, with the bytes that must stay free. Each can get thousands of files.
    kept_bytes_by_folder: Arc<Mutex<BTreeMap<PathBuf, u64>>>,
}

/// The space for a file.
#[derive(Clone, Copy)]
pub(super) struct Space {
    pub free_bytes: u64,
    /// What must stay free for the node. `None` on another disk.
    pub kept_bytes: Option<u64>,
}

/// Passes bytes on, and fails before they take the node's space.
pub(super) struct Metered<T> {
    inner: T,
    /// A file or folder on the node's disk, and the bytes that must stay free there.
    guarded: Option<(File, u64)>,
    /// How many bytes may pass before the next measurement.
    allowed_bytes: usize,
}

/// A file that gets its name when it is complete. Until then, an earlier file of that name stays. Only its owner can read it.
pub(super) struct PartFile {
    file: BufWriter<Metered<NamedTempFile>>,
    _leftover: Leftover,
}

impl NodeDisk {
    pub fn of(node: &WhichNode) -> Result<NodeDisk, CliError> {
        Ok(NodeDisk { dir: Some(node.directory()?), ..NodeDisk::default() })
    }

    /// For a command that needs no node, and so does not name one.
    pub fn usual() -> NodeDisk {
        NodeDisk { dir: WhichNode::default().directory().ok(), ..NodeDisk::default() }
    }

    /// Measures the disk of a file or folder. `None` for a pipe, a device, or a file system that reports no size.
    pub fn space_at(&self, place: &File) -> Option<Space> {
        let device = place.metadata().ok().filter(|place| place.is_file() || place.is_dir())?.dev();
        let disk = fstatvfs(place).ok().filter(|disk| disk.f_blocks > 0)?;

        let is_same_device = |dir: &Path| dir.metadata().is_ok_and(|data| data.dev() == device);
        // Subvolumes of Btrfs and datasets of ZFS are different devices with common free space.
        let is_same_pool = |dir: &Path| statvfs(dir).is_ok_and(|data| data.f_bavail == disk.f_bavail);
        let shared = self.dir.as_deref().filter(|dir| is_same_device(dir) || is_same_pool(dir));

        Some(Space {
            free_bytes: disk.f_bavail.saturating_mul(disk.f_frsize),
            kept_bytes: shared.and_then(reserve_bytes_in).map(|reserve| reserve.saturating_mul(RESERVES_LEFT)),
        })
    }

    /// `place` is the file or folder that the bytes of `inner` fill.
    pub fn meter<T>(&self, inner: T, place: File) -> Metered<T> {
        let kept_bytes = self.space_at(&place).and_then(|space| space.kept_bytes);
        Metered::new(inner, place, kept_bytes)
    }

    /// [`Space::kept_bytes`] for a `file` in `folder`. `None` is not cached, because the test for a common pool can miss.
    fn kept_bytes_in(&self, folder: &Path, file: &File) -> Option<u64> {
        let mut known = self.kept_bytes_by_folder.locked();
        if let Some(kept_bytes) = known.get(folder) {
            return Some(*kept_bytes);
        }

        let kept_bytes = self.space_at(file)?.kept_bytes?;
        known.insert(folder.to_owned(), kept_bytes);
        Some(kept_bytes)
    }
}

impl Space {
    pub fn usable_bytes(self) -> u64 {
        self.free_bytes.saturating_sub(self.kept_bytes.unwrap_or(0))
    }
}

impl<T> Metered<T> {
    fn new(inner: T, place: File, kept_bytes: Option<u64>) -> Metered<T> {
        Metered { inner, guarded: kept_bytes.map(|bytes| (place, bytes)), allowed_bytes: 0 }
    }

    pub fn get_ref(&self) -> &T {
        &self.inner
    }

    /// How many of `wanted` bytes may pass now.
    fn admit(&mut self, wanted: usize) -> io::Result<usize> {
        let Some((place, kept_bytes)) = &self.guarded else { return Ok(wanted) };
        if self.allowed_bytes == 0 {
            let disk = fstatvfs(place)?;
            if disk.f_bavail.saturating_mul(disk.f_frsize) < kept_bytes.saturating_add(MEASURE_BYTES as u64) {
                let megabytes = kept_bytes.div_ceil(1_000_000);
                let text = format!("the node on this disk needs the last {megabytes} MB; free space, or use another disk");
                return Err(io::Error::new(ErrorKind::StorageFull, text));
            }
            self.allowed_bytes = MEASURE_BYTES;
        }
        Ok(wanted.min(self.allowed_bytes))
    }

    fn count(&mut self, bytes: usize) -> usize {
        self.allowed_bytes = self.allowed_bytes.saturating_sub(bytes);
        bytes
    }
}

impl<W: Write> Write for Metered<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let admitted = self.admit(bytes.len())?;
        self.inner.write(&bytes[..admitted]).map(|written| self.count(written))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

impl<R: Read> Read for Metered<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let admitted = self.admit(buffer.len())?;
        self.inner.read(&mut buffer[..admitted]).map(|read| self.count(read))
    }
}

impl PartFile {
    pub const SUFFIX: &str = ".part";

    /// Begins a file in `folder`. Its temporary name begins with `prefix`.
    pub fn create(folder: &Path, prefix: &str, disk: &NodeDisk) -> io::Result<PartFile> {
        let create = || tempfile::Builder::new().prefix(prefix).suffix(Self::SUFFIX).tempfile_in(folder);
        let (file, leftover) = Leftover::create(create, NamedTempFile::path)?;

        let place = file.as_file().try_clone()?;
        let kept_bytes = disk.kept_bytes_in(folder, &place);
        Ok(PartFile { file: BufWriter::new(Metered::new(file, place, kept_bytes)), _leftover: leftover })
    }

    pub fn as_file(&self) -> &File {
        self.file.get_ref().get_ref().as_file()
    }

    pub fn sync(&mut self) -> io::Result<()> {
        self.file.flush()?;
        self.as_file().sync_all()
    }

    /// Syncs the file, and renames it to `path`.
    pub fn keep(mut self, path: &Path) -> io::Result<()> {
        self.sync()?;
        self.keep_unsynced(path)?;
        sync_parent(path)
    }

    /// Renames the file to `path`. The caller must sync the file system before it reports a success.
    pub fn keep_unsynced(self, path: &Path) -> io::Result<()> {
        self.file.into_inner().map_err(io::IntoInnerError::into_error)?.inner.persist(path)?;
        Ok(())
    }
}

impl Write for PartFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

pub(super) fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// While this exists, SIGINT or SIGTERM removes its path. A signal runs no destructor.
pub(super) struct Leftover(PathBuf);

impl Leftover {
    /// No signal comes between `create` and the note of its path.
    pub fn create<T>(create: impl FnOnce() -> io::Result<T>, path_of: impl FnOnce(&T) -> &Path) -> io::Result<(T, Leftover)> {
        let mut paths = lock();
        if paths.is_none() {
            install_handler()?;
        }
        let paths = paths.get_or_insert_default();

        let created = create()?;
        let path = path_of(&created).to_owned();
        paths.insert(path.clone());
        Ok((created, Leftover(path)))
    }
}

impl Drop for Leftover {
    fn drop(&mut self) {
        lock().get_or_insert_default().remove(&self.0);
    }
}

fn lock() -> MutexGuard<'static, Option<BTreeSet<PathBuf>>> {
    PATHS.lock().unwrap_or_else(PoisonError::into_inner)
}

fn install_handler() -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let signals = {
        let _context = runtime.enter();
        Signals::new()?
    };

    std::thread::Builder::new().name("signals".to_owned()).spawn(move || end(runtime.block_on(signals.wait()))).map(drop)
}

fn end(signal: &str) {
    // The lock stays held, so that no other thread begins a file.
    let paths = lock();
    for path in paths.iter().flatten() {
        // The process ends either way, and `backup prune` removes the parts that stay.
        let _ = fs::remove_file(path).or_else(|_| fs::remove_dir_all(path));
    }

    let signal = if signal == "SIGINT" { Signal::INT } else { Signal::TERM };
    std::process::exit(EXIT_BY_SIGNAL + signal.as_raw());
}
