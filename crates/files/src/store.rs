//! The blobs on a node's disk. A blob gets its name only after its bytes are synced.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use tokio::sync::Semaphore;

use crate::checksums::Checksums;
use crate::{Blob, PIECE_BYTES};

/// The subdirectory of the temporary files.
pub const DRAFTS: &str = "drafts";

/// The maximum number of concurrent reads. Each takes a thread and a file descriptor.
const READS_MAX: usize = 8;

/// For how many blobs readers rebuild the checksums at a time. The other half of the reads stays free for downloads.
const REBUILDS_MAX: usize = READS_MAX / 2;

/// What the disk allows.
#[derive(Clone, Copy, Debug)]
pub struct Space {
    /// The maximum size of all blobs and drafts.
    pub share: u64,
    /// How many more bytes may be written now.
    pub spare: u64,
}

/// A directory of blobs.
pub struct Store {
    pub(crate) dir: PathBuf,
    pub(crate) space: Box<dyn Fn() -> Space + Send + Sync>,
    index: Mutex<Index>,
    pub(crate) checksums: Checksums,
    pub(crate) reads: Semaphore,
    pub(crate) rebuilds: Arc<Semaphore>,
}

#[derive(Default)]
pub(crate) struct Index {
    /// Each blob on the disk, and whether it is intact as far as known. A damaged one stays until a copy replaces it.
    pub blobs: BTreeMap<Blob, bool>,
    /// See [`Store::take_changed`].
    changed: BTreeSet<Blob>,
    /// The size of all blobs and drafts.
    pub bytes: u64,
    /// The part of `bytes` for which drafts have no blocks yet.
    pub unallocated: u64,
    /// What each draft will become, by its number. The hash is not known yet.
    pub drafts: BTreeMap<u64, Blob>,
    pub last_draft: u64,
    /// The shards whose directories are known to survive a power loss.
    durable_shards: BTreeSet<u16>,
}

impl Index {
    pub fn room(&self, space: Space) -> u64 {
        space.share.saturating_sub(self.bytes).min(space.spare.saturating_sub(self.unallocated))
    }

    /// Notes whether a blob is intact; `None` removes it.
    pub fn note(&mut self, blob: Blob, is_intact: Option<bool>) {
        self.bytes -= self.blobs.remove(&blob).map_or(0, |_| blob.size);
        if let Some(is_intact) = is_intact {
            self.blobs.insert(blob, is_intact);
            self.bytes += blob.size;
        }
        self.changed.insert(blob);
    }
}

impl Store {
    /// Lists the blobs in `dir`, and deletes the drafts of an earlier process. The first draft creates the directory.
    pub fn open(dir: PathBuf, space: impl Fn() -> Space + Send + Sync + 'static) -> io::Result<Arc<Store>> {
        for draft in entries(&dir.join(DRAFTS))? {
            // The probe of another process deletes its own file.
            if_present(fs::remove_file(draft))?;
        }

        let mut index = Index::default();
        for shard in entries(&dir)?.iter().filter(|path| path.is_dir()) {
            for path in entries(shard)? {
                if let Some(blob) = Blob::at(&dir, &path) {
                    index.note(blob, Some(path.metadata().is_ok_and(|found| found.len() == blob.size)));
                }
            }
            // The earlier process may have crashed between a rename and its sync.
            sync_directories(shard)?;
        }

        index.changed.clear();

        Ok(Arc::new(Store {
            checksums: Checksums::open(&dir, &index.blobs),
            dir,
            space: Box::new(space),
            index: Mutex::new(index),
            reads: Semaphore::new(READS_MAX),
            rebuilds: Arc::new(Semaphore::new(REBUILDS_MAX)),
        }))
    }

    /// Whether the store has the blob, and knows of no damage.
    pub fn has(&self, blob: &Blob) -> bool {
        self.index().blobs.get(blob) == Some(&true)
    }

    /// Whether the blob was stored and not removed, but its file has changed or vanished.
    pub fn is_damaged(&self, blob: &Blob) -> bool {
        self.index().blobs.get(blob) == Some(&false)
    }

    /// Whether a draft for the blob's slot is under way.
    pub fn is_receiving(&self, blob: &Blob) -> bool {
        self.index().drafts.values().any(|draft| (draft.shard, draft.slot) == (blob.shard, blob.slot))
    }

    /// The blobs of a shard, damaged ones too.
    pub fn blobs(&self, shard: u16) -> Vec<Blob> {
        let first = Blob { shard, ..Blob::default() };
        self.index().blobs.range(first..).map(|(blob, _)| *blob).take_while(|blob| blob.shard == shard).collect()
    }

    /// The blobs of one slot. Concurrent uploads can leave several.
    pub fn blobs_of_slot(&self, shard: u16, slot: (u64, u64)) -> Vec<Blob> {
        let first = Blob { shard, slot, ..Blob::default() };
        let is_of_slot = |blob: &Blob| (blob.shard, blob.slot) == (shard, slot);
        self.index().blobs.range(first..).map(|(blob, _)| *blob).take_while(is_of_slot).collect()
    }

    /// The blobs that have come, have gone or were found damaged since the last call.
    pub fn take_changed(&self) -> BTreeSet<Blob> {
        std::mem::take(&mut self.index().changed)
    }

    /// The size of all blobs and drafts.
    pub fn bytes(&self) -> u64 {
        self.index().bytes
    }

    /// The size of the largest draft that the store would take now.
    pub fn room(&self) -> u64 {
        let space = (self.space)();
        self.index().room(space)
    }

    /// Deletes a blob. The call blocks.
    pub fn remove(&self, blob: Blob) -> io::Result<()> {
        if_present(fs::remove_file(self.dir.join(blob.to_string())))?;
        self.index().note(blob, None);
        self.checksums.remove(blob);
        Ok(())
    }

    /// The directory of a shard. The first call creates and syncs it, and blocks.
    pub(crate) fn durable_directory(&self, shard: u16) -> io::Result<PathBuf> {
        let dir = self.dir.join(shard.to_string());
        if !dir.is_dir() {
            // An operator may have deleted it.
            self.index().durable_shards.remove(&shard);
            fs::create_dir_all(&dir)?;
        }

        if !self.index().durable_shards.contains(&shard) {
            sync_parents(&dir)?;
            self.index().durable_shards.insert(shard);
        }
        Ok(dir)
    }

    pub(crate) fn index(&self) -> MutexGuard<'_, Index> {
        self.index.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Writes a piece of a blob into the directory of a store that is not open. A blob without its last piece counts as damaged.
pub fn restore_piece(dir: &Path, blob: Blob, offset: u64, piece: &[u8]) -> io::Result<()> {
    let shard = dir.join(blob.shard.to_string());
    fs::create_dir_all(&shard)?;
    let file = File::options().write(true).create(true).truncate(offset == 0).open(dir.join(blob.to_string()))?;
    file.write_all_at(piece, offset)?;
    if offset + piece.len() as u64 == blob.size { file.sync_all().and_then(|()| sync_directories(&shard)) } else { Ok(()) }
}

pub(crate) fn read_piece(file: &File, offset: u64, end: u64) -> io::Result<Bytes> {
    let mut piece = vec![0; end.saturating_sub(offset).min(PIECE_BYTES as u64) as usize];
    file.read_exact_at(&mut piece, offset)?;
    Ok(piece.into())
}

/// Syncs the directories of a shard, of the store and of the node. A power loss could otherwise take a new name in any of them.
fn sync_directories(shard: &Path) -> io::Result<()> {
    sync_rename(shard)?;
    sync_parents(shard)
}

/// The move of a draft into `shard` is durable only when both directories are synced.
pub(crate) fn sync_rename(shard: &Path) -> io::Result<()> {
    if_present(File::open(shard.with_file_name(DRAFTS)))?.iter().try_for_each(File::sync_all)?;
    File::open(shard)?.sync_all()
}

/// Makes the names of `shard` and of its store durable.
fn sync_parents(shard: &Path) -> io::Result<()> {
    shard.ancestors().skip(1).take(2).try_for_each(|dir| File::open(dir)?.sync_all())
}

pub(crate) fn entries(dir: &Path) -> io::Result<Vec<PathBuf>> {
    if_present(fs::read_dir(dir))?.into_iter().flatten().map(|entry| Ok(entry?.path())).collect()
}

fn if_present<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(cause) if cause.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}
