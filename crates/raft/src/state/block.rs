//! The format of a snapshot file, and its single-pass writer. [`super::pairs`] reads it.
//!
//! ```text
//! header:   magic (8)  format (4)  group (4)  index (8)  note length (4)  note  CRC32 of the preceding bytes (4)
//! blocks:   length (4)  CRC32 of length and pairs (4)  pairs, each: key length (4)  value length (4)  key  value
//! trailer:  a length of 0 (4)  number of pairs (8)  state hash (32)  SHA-256 of all preceding bytes (32)
//! ```
//!
//! Integers are big-endian. `note` is opaque metadata. A block ends as soon as it has 64 KiB or more, so a reader detects
//! corruption early, and holds only one block in memory.

use std::fs::File;
use std::io::{self, Write};

use bytes::Bytes;
use sha2::{Digest, Sha256};

use super::{KEY_BYTES_MAX, NOTE_BYTES_MAX, Pair, StateError, StateHash, VALUE_BYTES_MAX, check_length, check_lengths};

pub(super) const MAGIC: [u8; 8] = *b"cnclsnap";
/// The format version. Later formats must store their version at the same offset, and keep the header's layout and checksum.
pub(super) const FORMAT: u32 = 1;
/// A block of a snapshot file is closed once it has at least this many bytes.
pub(super) const BLOCK_BYTES: usize = 64 * 1024;
/// The size of a block's header: its length and checksum.
const BLOCK_HEAD_BYTES: usize = 8;
/// The size of the header of a key-value pair in a snapshot file. The header holds the lengths of the key and the value.
pub(super) const PAIR_HEAD_BYTES: usize = 8;
/// The maximum size of a block in a snapshot file: a nearly full block plus the largest key-value pair.
pub(super) const BLOCK_BYTES_MAX: usize = BLOCK_BYTES + PAIR_HEAD_BYTES + KEY_BYTES_MAX + VALUE_BYTES_MAX;

/// The contents of a snapshot file's header.
pub(super) struct Subject {
    pub(super) group: u32,
    pub(super) index: u64,
    pub(super) note: Bytes,
}

/// Describes a complete snapshot file: how many key-value pairs it has, their hash, and the file's size.
#[derive(Clone, Copy)]
pub(super) struct Whole {
    pub(super) count: u64,
    pub(super) hash: StateHash,
    /// The size of the snapshot file in bytes.
    pub(super) size: u64,
}

/// Writes a whole snapshot.
pub(super) fn write(file: &File, subject: &Subject, pairs: impl Iterator<Item = io::Result<Pair>>) -> io::Result<Whole> {
    check_length("note", subject.note.len(), NOTE_BYTES_MAX).map_err(refused)?;
    let whole = Whole { count: 0, hash: StateHash::default(), size: 0 };
    let mut writer = Writer { file, digest: Sha256::new(), block: new_block(), whole };
    writer.put(&encode_head(FORMAT, subject))?;
    for pair in pairs {
        let (key, value) = pair?;
        check_lengths(&key, Some(&value)).map_err(refused)?;
        writer.add(&key, &value)?;
    }
    writer.end()
}

fn refused(error: StateError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, error.to_string())
}

struct Writer<'a> {
    file: &'a File,
    digest: Sha256,
    block: Vec<u8>,
    whole: Whole,
}

impl Writer<'_> {
    fn put(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.digest.update(bytes);
        self.whole.size += bytes.len() as u64;
        self.file.write_all(bytes)
    }

    fn add(&mut self, key: &[u8], value: &[u8]) -> io::Result<()> {
        self.whole.count += 1;
        self.whole.hash.add(StateHash::of_pair(key, value));
        for part in [&(key.len() as u32).to_be_bytes(), &(value.len() as u32).to_be_bytes(), key, value] {
            self.block.extend_from_slice(part);
        }
        if self.block.len() >= BLOCK_BYTES { self.put_block() } else { Ok(()) }
    }

    /// Writes the current block with its length and checksum, and starts a new one.
    fn put_block(&mut self) -> io::Result<()> {
        debug_assert!(self.block.len() > BLOCK_HEAD_BYTES, "a reader takes an empty block for the trailer");
        debug_assert!(self.block.len() - BLOCK_HEAD_BYTES <= BLOCK_BYTES_MAX, "a reader would refuse so large a block");

        let mut block = std::mem::replace(&mut self.block, new_block());
        let length = ((block.len() - BLOCK_HEAD_BYTES) as u32).to_be_bytes();
        let crc = block_crc(length, &block[BLOCK_HEAD_BYTES..]).to_be_bytes();
        block[..BLOCK_HEAD_BYTES].copy_from_slice(&[length, crc].concat());
        self.put(&block)
    }

    fn end(mut self) -> io::Result<Whole> {
        if self.block.len() > BLOCK_HEAD_BYTES {
            self.put_block()?;
        }
        let end = [[0; 4].as_slice(), &self.whole.count.to_be_bytes(), &self.whole.hash.to_bytes()].concat();
        self.put(&end)?;
        let digest = self.digest.clone().finalize();
        self.put(&digest)?;
        Ok(self.whole)
    }
}

pub(super) fn encode_head(format: u32, subject: &Subject) -> Vec<u8> {
    let mut bytes = [
        MAGIC.as_slice(),
        &format.to_be_bytes(),
        &subject.group.to_be_bytes(),
        &subject.index.to_be_bytes(),
        &(subject.note.len() as u32).to_be_bytes(),
        &subject.note,
    ]
    .concat();
    bytes.extend(crc32fast::hash(&bytes).to_be_bytes());
    bytes
}

fn new_block() -> Vec<u8> {
    let mut block = Vec::with_capacity(2 * BLOCK_BYTES);
    block.extend([0; BLOCK_HEAD_BYTES]);
    block
}

pub(super) fn block_crc(length: [u8; 4], block: &[u8]) -> u32 {
    let mut crc = crc32fast::Hasher::new_with_initial(crc32fast::hash(&length));
    crc.update(block);
    crc.finalize()
}
