//! The names of stored bytes. No part of a name comes from a user.

use std::fmt;
use std::path::Path;

/// The bytes of one upload. Its text form is its path in a store.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Blob {
    /// The shard that has the file's record.
    pub shard: u16,
    /// The epoch and the number of the log entry that made the slot.
    pub slot: (u64, u64),
    /// The number of bytes.
    pub size: u64,
    /// Their SHA-256.
    pub hash: [u8; 32],
}

impl Blob {
    /// Reads the text form; `None` for any other string.
    pub fn parse(text: &str) -> Option<Blob> {
        let [shard, epoch, entry, size, digits] = text.split(['/', '-']).collect::<Vec<_>>()[..] else { return None };
        let mut hash = [0; 32];
        hex::decode_to_slice(digits, &mut hash).ok()?;
        let blob =
            Blob { shard: shard.parse().ok()?, slot: (epoch.parse().ok()?, entry.parse().ok()?), size: size.parse().ok()?, hash };
        (blob.to_string() == text).then_some(blob)
    }

    /// The blob that has this path below `dir`, if any.
    pub(crate) fn at(dir: &Path, path: &Path) -> Option<Blob> {
        Blob::parse(path.strip_prefix(dir).ok()?.to_str()?)
    }

    /// The hash in hexadecimal digits.
    pub fn hex_hash(&self) -> String {
        hex::encode(self.hash)
    }
}

impl fmt::Display for Blob {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Blob { shard, slot: (epoch, entry), size, .. } = self;
        write!(f, "{shard}/{epoch}-{entry}-{size}-{}", self.hex_hash())
    }
}
