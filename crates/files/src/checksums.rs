//! The CRC-32 of each piece of a blob, so that a read of a range can detect damage.
//!
//! A side file has them as 4 bytes each, little-endian. It is only a cache, and is never synced: if it is missing or contradicts a
//! piece, the blob's hash decides. A blob of one piece has none.

use std::collections::{BTreeMap, VecDeque};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use sha2::{Digest, Sha256};

use crate::store::entries;
use crate::{Blob, PIECE_BYTES};

/// The subdirectory of the side files. Each has the name of its blob.
const SUMS: &str = "sums";

/// For how many blobs the checksums stay in memory if the disk refuses them. Those of the largest blob take 80 KiB.
const UNSAVED_MAX: usize = 64;

type Checksum = [u8; 4];

/// Computes the hash and the checksums of a blob whose bytes arrive in portions of any size.
#[derive(Default)]
pub(crate) struct BlobHasher {
    whole: Sha256,
    length: u64,
    pieces: Vec<Checksum>,
}

impl BlobHasher {
    pub fn update(&mut self, mut bytes: &[u8]) {
        self.whole.update(bytes);

        while !bytes.is_empty() {
            let filled = (self.length % PIECE_BYTES as u64) as usize;
            let (portion, rest) = bytes.split_at(bytes.len().min(PIECE_BYTES - filled));

            let unfinished = self.pieces.pop_if(|_| filled > 0).unwrap_or_default();
            let mut checksum = crc32fast::Hasher::new_with_initial(u32::from_le_bytes(unfinished));
            checksum.update(portion);
            self.pieces.push(checksum.finalize().to_le_bytes());

            self.length += portion.len() as u64;
            bytes = rest;
        }
    }

    pub fn hash(&self) -> [u8; 32] {
        self.whole.clone().finalize().into()
    }
}

/// The side files of a store. All calls block.
pub(crate) struct Checksums {
    dir: PathBuf,
    /// Without these, a full disk would make the read of each piece hash the whole blob.
    unsaved: Mutex<VecDeque<Unsaved>>,
}

struct Unsaved {
    blob: Blob,
    pieces: Vec<Checksum>,
}

impl Checksums {
    /// Deletes the side files without a blob, which a crash or an older version leaves.
    pub fn open(store: &Path, blobs: &BTreeMap<Blob, bool>) -> Checksums {
        let checksums = Checksums { dir: store.join(SUMS), unsaved: Mutex::default() };

        let shards = entries(&checksums.dir).unwrap_or_default();
        for path in shards.iter().flat_map(|shard| entries(shard).unwrap_or_default()) {
            if let Some(orphan) = Blob::at(&checksums.dir, &path).filter(|blob| !blobs.contains_key(blob)) {
                checksums.remove(orphan);
            }
        }
        checksums
    }

    /// Whether `piece` is known to be what the blob has at `offset`.
    pub fn confirm(&self, blob: Blob, offset: u64, piece: &[u8]) -> bool {
        debug_assert!(offset.is_multiple_of(PIECE_BYTES as u64), "no piece begins at byte {offset}");
        debug_assert_eq!(piece.len() as u64, (blob.size - offset).min(PIECE_BYTES as u64), "a checksum covers a whole piece");

        if is_one_piece(blob) {
            return Sha256::digest(piece)[..] == blob.hash;
        }
        self.get(blob, offset / PIECE_BYTES as u64) == Some(crc32fast::hash(piece).to_le_bytes())
    }

    pub fn save(&self, blob: Blob, hasher: &BlobHasher) {
        debug_assert_eq!(hasher.hash(), blob.hash);
        debug_assert_eq!(hasher.length, blob.size);
        debug_assert_eq!(hasher.pieces.len() as u64, blob.size.div_ceil(PIECE_BYTES as u64), "each piece has one checksum");

        if is_one_piece(blob) || self.write(blob, hasher.pieces.as_flattened()).is_ok() {
            return;
        }

        let mut unsaved = self.unsaved();
        unsaved.push_front(Unsaved { blob, pieces: hasher.pieces.clone() });
        unsaved.truncate(UNSAVED_MAX);
    }

    pub fn remove(&self, blob: Blob) {
        // After a failure, the next start deletes the file.
        let _ = fs::remove_file(self.path(blob));
    }

    fn get(&self, blob: Blob, piece: u64) -> Option<Checksum> {
        if let Some(unsaved) = self.unsaved().iter().find(|unsaved| unsaved.blob == blob) {
            return unsaved.pieces.get(piece as usize).copied();
        }

        let mut checksum = Checksum::default();
        File::open(self.path(blob)).ok()?.read_exact_at(&mut checksum, piece * size_of::<Checksum>() as u64).ok()?;
        Some(checksum)
    }

    fn write(&self, blob: Blob, content: &[u8]) -> io::Result<()> {
        let path = self.path(blob);
        if fs::read(&path).is_ok_and(|stored| stored.starts_with(content)) {
            return Ok(());
        }

        fs::create_dir_all(self.dir.join(blob.shard.to_string()))?;
        // A truncation could take checksums away from a concurrent read.
        File::options().write(true).create(true).truncate(false).open(path)?.write_all_at(content, 0)
    }

    fn path(&self, blob: Blob) -> PathBuf {
        self.dir.join(blob.to_string())
    }

    fn unsaved(&self) -> MutexGuard<'_, VecDeque<Unsaved>> {
        self.unsaved.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn is_one_piece(blob: Blob) -> bool {
    blob.size <= PIECE_BYTES as u64
}
