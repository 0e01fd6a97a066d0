//! The end of an index file: the parties of all records, in the order of the entries. A query for one party scans them all, so
//! they lie apart from the entries, and a whole block shares one checksum.

use std::io;
use std::ops::Range;

use super::stored::row_sum;
use crate::damage::Damage;
use crate::disk::File;
use crate::party::Parties;
use crate::record::word;

/// The number of records in a block. Their parties take 4 KiB, which a query reads at once and a wipe writes again.
const BLOCK_RECORDS: u32 = 1024;

const SUM_BYTES: usize = 4;

/// Where an index file has its parties.
#[derive(Clone, Copy)]
pub struct PartyColumn {
    pub offset: u64,
    pub records: u32,
    /// The checksum of the file's header. With a block's offset, it seeds the block's checksum.
    pub seed: u32,
}

/// The verified parties of neighbouring entries.
#[derive(Default)]
pub struct PartyBlock {
    first: u32,
    parties: Vec<[u8; Parties::BYTES]>,
}

impl PartyBlock {
    /// `None` if the entry `at` is in another block.
    #[inline]
    pub fn get(&self, at: u32) -> Option<Parties> {
        self.parties.get(at.wrapping_sub(self.first) as usize).copied().map(Parties)
    }
}

impl PartyColumn {
    /// The offset at which the column, and so the file, ends.
    pub fn end(&self) -> u64 {
        let sums = u64::from(self.records.div_ceil(BLOCK_RECORDS));
        self.offset + u64::from(self.records) * Parties::BYTES as u64 + sums * SUM_BYTES as u64
    }

    /// The stored form of the parties of all records.
    pub fn encode(&self, parties: &[[u8; Parties::BYTES]]) -> Vec<u8> {
        let firsts = (0..).step_by(BLOCK_RECORDS as usize);
        let blocks = parties.chunks(BLOCK_RECORDS as usize).zip(firsts);
        blocks.flat_map(|(block, first)| self.encode_block(first, block)).collect()
    }

    /// Reads the block with the entry `at`.
    pub fn read(&self, file: &File, at: u32) -> io::Result<PartyBlock> {
        let first = at - at % BLOCK_RECORDS;
        let offset = self.block_offset(first);
        let length = BLOCK_RECORDS.min(self.records - first) as usize * Parties::BYTES;

        let bytes = file.read(offset, length + SUM_BYTES)?;
        if bytes.len() < length + SUM_BYTES || word(&bytes, length) != row_sum(self.seed, offset, &bytes[..length]) {
            return Err(Damage::new(&file.path, offset, "checksum mismatch in a block of parties").into());
        }
        Ok(PartyBlock { first, parties: bytes[..length].as_chunks().0.to_vec() })
    }

    /// Overwrites the parties of these entries, without a sync. Returns whether it has changed the file.
    ///
    /// A power loss can tear a block. Its checksum then fails, and the index is rebuilt.
    pub fn erase(&self, file: &File, mut entries: Range<u32>) -> io::Result<bool> {
        let mut has_changed = false;

        while !entries.is_empty() {
            let PartyBlock { first, mut parties } = self.read(file, entries.start)?;
            let end = entries.end.min(first + BLOCK_RECORDS);
            let erased = &mut parties[(entries.start - first) as usize..(end - first) as usize];

            if erased.iter().any(|parties| *parties != Parties::UNKNOWN.0) {
                erased.fill(Parties::UNKNOWN.0);
                file.write(&self.encode_block(first, &parties), self.block_offset(first))?;
                has_changed = true;
            }
            entries.start = end;
        }
        Ok(has_changed)
    }

    fn encode_block(&self, first: u32, parties: &[[u8; Parties::BYTES]]) -> Vec<u8> {
        let bytes = parties.as_flattened();
        let sum = row_sum(self.seed, self.block_offset(first), bytes);
        [bytes, &sum.to_le_bytes()].concat()
    }

    fn block_offset(&self, first: u32) -> u64 {
        PartyColumn { records: first, ..*self }.end()
    }
}
