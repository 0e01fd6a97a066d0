//! Reads the key-value pairs of a snapshot file. Verifies the checksum of each block before returning the pairs in it.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{Buf as _, Bytes};
use sha2::{Digest, Sha256};

use super::block::{BLOCK_BYTES, BLOCK_BYTES_MAX, FORMAT, MAGIC, PAIR_HEAD_BYTES, Subject, Whole, block_crc, encode_head};
use super::head::take;
use super::{KEY_BYTES_MAX, NOTE_BYTES_MAX, Pair, StateError, StateHash, VALUE_BYTES_MAX};

/// An iterator over the key-value pairs of a snapshot file. If the file does not match the checksums and count in its trailer,
/// the last item is an error. The pairs of a block share one allocation.
pub(super) struct Pairs {
    path: PathBuf,
    file: BufReader<At>,
    /// How many bytes of the file are still unread.
    left: u64,
    size: u64,
    digest: Sha256,
    block: Bytes,
    count: u64,
    hash: StateHash,
    /// Whether `hash` is that of all pairs already.
    is_hash_known: bool,
    /// The file's pair count, state hash and size. Set once the trailer at the end of the file is verified.
    pub(super) whole: Option<Whole>,
    failed: bool,
}

impl Pairs {
    /// Reads the file's header. `path` is only for error messages.
    pub(super) fn open(path: &Path, file: &Arc<File>) -> Result<(Subject, Pairs), StateError> {
        let size = file.metadata().map_err(StateError::io(path, "read the metadata of"))?.len();
        let mut pairs = Pairs {
            path: path.to_owned(),
            file: BufReader::with_capacity(BLOCK_BYTES, At { file: file.clone(), offset: 0 }),
            left: size,
            size,
            digest: Sha256::new(),
            block: Bytes::new(),
            count: 0,
            hash: StateHash::default(),
            is_hash_known: false,
            whole: None,
            failed: false,
        };
        Ok((pairs.read_head()?, pairs))
    }

    /// For a file whose pairs were hashed before. Its checksums and its SHA-256 still reveal any change since.
    pub(super) fn with_known_hash(self, hash: StateHash) -> Pairs {
        Pairs { hash, is_hash_known: true, ..self }
    }

    fn read_head(&mut self) -> Result<Subject, StateError> {
        let magic = self.read_array::<8>()?;
        let format = u32::from_be_bytes(self.read_array()?);
        if magic != MAGIC {
            return Err(self.damaged("it does not start with a snapshot header"));
        }
        let (group, index, note_bytes) = (self.read_array()?, self.read_array()?, self.read_array()?);
        if u32::from_be_bytes(note_bytes) as usize > NOTE_BYTES_MAX {
            return Err(self.damaged("its note exceeds the maximum length"));
        }
        let note = self.read(u32::from_be_bytes(note_bytes) as usize)?.into();
        let subject = Subject { group: u32::from_be_bytes(group), index: u64::from_be_bytes(index), note };
        let said = self.read_array::<4>()?;
        if !encode_head(format, &subject).ends_with(&said) {
            return Err(self.damaged("checksum mismatch in its header"));
        }
        match format {
            FORMAT => Ok(subject),
            found if found > FORMAT => Err(StateError::Newer { path: self.path.clone(), found, known: FORMAT }),
            _ => Err(self.damaged("unknown format version")),
        }
    }

    /// Reads the next key-value pair. Returns `None` at the end of the file, once its trailer is verified.
    fn read_pair(&mut self) -> Result<Option<Pair>, StateError> {
        if self.block.is_empty() && !self.read_block()? {
            return Ok(None);
        }
        let cut = || self.damaged("a pair extends past the end of its block");
        let mut rest = &self.block[..];
        let key_bytes = u32::from_be_bytes(take(&mut rest).ok_or_else(cut)?) as usize;
        let value_bytes = u32::from_be_bytes(take(&mut rest).ok_or_else(cut)?) as usize;
        if key_bytes > KEY_BYTES_MAX || value_bytes > VALUE_BYTES_MAX || rest.len() < key_bytes + value_bytes {
            return Err(cut());
        }
        self.block.advance(PAIR_HEAD_BYTES);
        let key = self.block.split_to(key_bytes);
        let value = self.block.split_to(value_bytes);

        self.count += 1;
        if !self.is_hash_known {
            self.hash.add(StateHash::of_pair(&key, &value));
        }
        Ok(Some((key, value)))
    }

    /// Reads and verifies the next block. Returns false if it finds the trailer instead.
    fn read_block(&mut self) -> Result<bool, StateError> {
        debug_assert!(self.block.is_empty(), "the previous block has unread pairs");

        let length = u32::from_be_bytes(self.read_array()?);
        if length == 0 {
            return self.read_end().map(|()| false);
        }
        let crc = u32::from_be_bytes(self.read_array()?);
        if length as usize > BLOCK_BYTES_MAX {
            return Err(self.damaged("a block exceeds the maximum length"));
        }
        self.block = self.read(length as usize)?.into();
        if block_crc(length.to_be_bytes(), &self.block) == crc {
            Ok(true)
        } else {
            Err(self.damaged("checksum mismatch in a block"))
        }
    }

    fn read_end(&mut self) -> Result<(), StateError> {
        let end = self.read(8 + StateHash::BYTES)?;
        let digest = self.digest.clone().finalize();
        let said = self.read(digest.len())?;
        if self.left > 0 {
            return Err(self.damaged("unexpected data after its trailer"));
        }
        if said != digest[..] || end != [self.count.to_be_bytes().as_slice(), &self.hash.to_bytes()].concat() {
            return Err(self.damaged("its contents do not match its trailer"));
        }
        self.whole = Some(Whole { count: self.count, hash: self.hash, size: self.size });
        Ok(())
    }

    fn read_array<const N: usize>(&mut self) -> Result<[u8; N], StateError> {
        let mut bytes = [0; N];
        bytes.copy_from_slice(&self.read(N)?);
        Ok(bytes)
    }

    /// Reads the next `bytes` bytes. First checks that the file has that many left, so that a corrupt length cannot cause a huge
    /// allocation.
    fn read(&mut self, bytes: usize) -> Result<Vec<u8>, StateError> {
        self.left = self.left.checked_sub(bytes as u64).ok_or_else(|| self.damaged("it is truncated"))?;
        let mut read = vec![0; bytes];
        self.file.read_exact(&mut read).map_err(|cause| match cause.kind() {
            io::ErrorKind::UnexpectedEof => self.damaged("it is truncated"),
            _ => StateError::io(&self.path, "read")(cause),
        })?;
        self.digest.update(&read);
        Ok(read)
    }

    fn damaged(&self, reason: &str) -> StateError {
        StateError::damaged(&self.path, reason)
    }
}

impl Iterator for Pairs {
    type Item = Result<Pair, StateError>;

    fn next(&mut self) -> Option<Result<Pair, StateError>> {
        if self.failed || self.whole.is_some() {
            return None;
        }
        let pair = self.read_pair();
        self.failed = pair.is_err();
        pair.transpose()
    }
}

/// A reader with its own offset, because several readers share the file handle.
struct At {
    file: Arc<File>,
    offset: u64,
}

impl Read for At {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let read = self.file.read_at(bytes, self.offset)?;
        self.offset += read as u64;
        Ok(read)
    }
}
