//! The sum of a group's large values, which lets a start verify the other pairs without reading the values.
//!
//! It is a record of its own, which older versions neither read nor update. So it is stamped with the hash of the group's header,
//! and counts only while the header has that hash.
//!
//! ```text
//! key:    "l"  group (4)
//! value:  CRC32 (4)  the header's hash (32)  count (8)  bytes (8)  hash (32)
//! ```

use super::StateHash;
use super::head::take;
use super::record::{seal, unseal};

const TAG: &[u8] = b"l";

/// The totals of a set of key-value pairs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Sum {
    pub(super) count: u64,
    /// The size of their records.
    pub(super) bytes: u64,
    pub(super) hash: StateHash,
}

impl Sum {
    pub(super) fn add(&mut self, other: Sum) {
        self.count = self.count.saturating_add(other.count);
        self.bytes = self.bytes.saturating_add(other.bytes);
        self.hash.add(other.hash);
    }

    pub(super) fn subtract(&mut self, other: Sum) {
        self.count = self.count.saturating_sub(other.count);
        self.bytes = self.bytes.saturating_sub(other.bytes);
        self.hash.subtract(other.hash);
    }

    pub(super) fn key(group: u32) -> Vec<u8> {
        [TAG, &group.to_be_bytes()].concat()
    }

    pub(super) fn encode(&self, group: u32, stamp: StateHash) -> Vec<u8> {
        let bytes =
            [stamp.to_bytes().as_slice(), &self.count.to_be_bytes(), &self.bytes.to_be_bytes(), &self.hash.to_bytes()].concat();
        seal(&Sum::key(group), &bytes)
    }

    /// `None` if the record is corrupt or has another stamp.
    pub(super) fn parse(group: u32, stamp: StateHash, sealed: &[u8]) -> Option<Sum> {
        let bytes = unseal(&Sum::key(group), sealed).ok()?;
        let mut rest = bytes.strip_prefix(stamp.to_bytes().as_slice())?;

        Some(Sum {
            count: u64::from_be_bytes(take(&mut rest)?),
            bytes: u64::from_be_bytes(take(&mut rest)?),
            hash: StateHash::from_bytes(take(&mut rest)?),
        })
    }
}
