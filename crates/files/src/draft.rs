//! A temporary file that receives a blob.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use rustix::fs::{FallocateFlags, fallocate};

use crate::checksums::BlobHasher;
use crate::store::{DRAFTS, read_piece, sync_rename};
use crate::{Blob, PIECE_BYTES, Store, blocking};

/// A draft is synced after this many bytes. One long sync at the end would stall the Raft log on the same disk.
pub(crate) const SYNC_BYTES: u64 = 4 * 1024 * 1024;

/// How many different blobs a store keeps for one slot. Those of failed uploads stay until the slot ends, and no quota counts them.
const BLOBS_PER_SLOT_MAX: usize = 3;

/// A blob under construction. Dropping it deletes its file.
pub struct Draft {
    claim: Arc<Claim>,
    file: Arc<File>,
    hasher: BlobHasher,
    written: u64,
    unallocated: Unallocated,
}

/// The name and the space of a draft. Blocking calls share it, so that a cancelled caller leaves no file behind.
struct Claim {
    store: Arc<Store>,
    number: u64,
    blob: Blob,
}

/// The bytes that a draft has reserved, and that the file system still counts as free.
struct Unallocated(Arc<Store>, u64);

impl Draft {
    /// Reserves space for `blob`, whose hash does not matter. Without space, the error is `StorageFull`.
    pub async fn begin(store: &Arc<Store>, blob: Blob) -> io::Result<Draft> {
        let store = store.clone();
        blocking(move || {
            let (claim, unallocated) = Claim::take(&store, blob)?;
            fs::create_dir_all(store.dir.join(DRAFTS))?;
            let file = Arc::new(File::create_new(claim.path())?);
            Ok(Draft { claim: Arc::new(claim), file, hasher: BlobHasher::default(), written: 0, unallocated })
        })
        .await
    }

    /// How many bytes are still to come.
    pub fn missing(&self) -> u64 {
        self.claim.blob.size - self.written
    }

    /// The blob with the hash of the bytes so far.
    pub fn blob(&self) -> Blob {
        Blob { hash: self.hasher.hash(), ..self.claim.blob }
    }

    /// Appends a piece. After an error, the caller must drop the draft.
    pub async fn write(&mut self, piece: Bytes) -> io::Result<()> {
        let (offset, length) = (self.written, piece.len() as u64);
        if length > self.missing() {
            return Err(io::Error::new(ErrorKind::InvalidInput, "the file is longer than its slot"));
        }

        let (claim, file) = (self.claim.clone(), self.file.clone());
        let mut hasher = std::mem::take(&mut self.hasher);
        let allocated = claim.blob.size - self.unallocated.1;
        let (hasher, growth) = blocking(move || {
            let end = offset + length;
            let growth = if allocated < end { claim.allocate(&file, allocated..end)? } else { 0 };
            file.write_all_at(&piece, offset)?;

            if offset / SYNC_BYTES < end / SYNC_BYTES && end < claim.blob.size {
                file.sync_data()?;
            }
            hasher.update(&piece);
            Ok((hasher, growth))
        })
        .await?;

        self.hasher = hasher;
        self.written += length;
        self.unallocated.release(growth);
        debug_assert!(self.unallocated.1 <= self.missing(), "written bytes still count as unallocated");
        Ok(())
    }

    /// Makes the complete draft a durable blob of its store.
    pub async fn keep(self) -> io::Result<()> {
        blocking(move || {
            let (blob, store) = (self.blob(), &self.claim.store);
            if self.missing() > 0 {
                return Err(io::Error::new(ErrorKind::InvalidInput, "the file is shorter than its slot"));
            }
            let of_slot = Blob { hash: [0; 32], ..blob }..=Blob { hash: [u8::MAX; 32], ..blob };
            if store.index().blobs.range(of_slot).filter(|(other, _)| **other != blob).count() >= BLOBS_PER_SLOT_MAX {
                return Err(io::Error::new(ErrorKind::QuotaExceeded, "too many uploads to one slot have failed"));
            }

            self.file.sync_all()?;
            let shard = store.durable_directory(blob.shard)?;
            fs::rename(self.claim.path(), store.dir.join(blob.to_string()))?;
            let synced = sync_rename(&shard);

            store.checksums.save(blob, &self.hasher);
            store.index().note(blob, Some(synced.is_ok()));
            synced
        })
        .await
    }

    pub(crate) fn pieces(&self) -> impl Stream<Item = io::Result<Bytes>> + use<> {
        let (file, size) = (self.file.clone(), self.claim.blob.size);
        stream::iter((0..size).step_by(PIECE_BYTES)).then(move |offset| {
            let file = file.clone();
            blocking(move || read_piece(&file, offset, size))
        })
    }
}

impl Claim {
    fn take(store: &Arc<Store>, blob: Blob) -> io::Result<(Claim, Unallocated)> {
        let space = (store.space)();
        let mut index = store.index();
        check_room(blob.size, index.room(space))?;
        let number = index.last_draft + 1;
        index.last_draft = number;
        index.drafts.insert(number, blob);
        index.bytes += blob.size;
        index.unallocated += blob.size;
        Ok((Claim { store: store.clone(), number, blob }, Unallocated(store.clone(), blob.size)))
    }

    /// Checks that `needed` fits on the disk, and allocates ahead up to the next sync. That takes less CPU time than an allocation
    /// by each write. Returns by how many bytes the file has grown once `needed` is written.
    fn allocate(&self, file: &File, needed: Range<u64>) -> io::Result<u64> {
        let end = needed.end.next_multiple_of(SYNC_BYTES).min(self.blob.size);
        let length = end - needed.start;

        // Archives and other programs may have taken the reserved space.
        check_room(length, (self.store.space)().spare)?;

        // Some file systems lack the call. A write reports any other failure.
        let is_ahead = needed.end < end && fallocate(file, FallocateFlags::empty(), needed.start, length).is_ok();
        Ok(if is_ahead { length } else { needed.end - needed.start })
    }

    fn path(&self) -> PathBuf {
        self.store.dir.join(DRAFTS).join(self.number.to_string())
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        // The file is gone if the draft was kept. After any other failure, the next start deletes it.
        let _ = fs::remove_file(self.path());
        let mut index = self.store.index();
        index.drafts.remove(&self.number);
        index.bytes -= self.blob.size;
    }
}

impl Unallocated {
    fn release(&mut self, bytes: u64) {
        self.0.index().unallocated -= bytes;
        self.1 -= bytes;
    }
}

impl Drop for Unallocated {
    fn drop(&mut self) {
        self.release(self.1);
    }
}

fn check_room(needed: u64, room: u64) -> io::Result<()> {
    if needed > room {
        let text = format!("files may take {room} more bytes of the disk, but {needed} are needed");
        return Err(io::Error::new(ErrorKind::StorageFull, text));
    }
    Ok(())
}
