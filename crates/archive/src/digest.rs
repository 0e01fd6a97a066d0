//! Digests, by which replicas compare a range of log indexes whatever their segments and fillers are.

use std::io;
use std::iter::once;
use std::ops::RangeInclusive;

use sha2::{Digest as _, Sha256};

use crate::disk::read_readable;
use crate::reader::ArchiveReader;
use crate::record::lasting;
use crate::segment::ArchiveSegment;
use crate::segment_copy::{SegmentCopy, StoredRecord};
use crate::segment_file::{Scan, Scanned};
use crate::shared::reading;

/// The sum of the hashes of all unwiped records' headers, which include the checksums of the bodies. It is 0 without records.
/// Nodes of different versions compare it, so its definition must never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Digest(pub u128);

impl Digest {
    pub(crate) fn of<'a>(records: impl Iterator<Item = &'a StoredRecord>) -> Self {
        let hashes = records.filter(|record| !record.head.wiped && !record.is_evicted()).map(|record| {
            let hash = Sha256::digest(lasting(&record.head.write(0, 0)));
            u128::from_le_bytes(std::array::from_fn(|at| hash[at]))
        });
        Self(hashes.fold(0, u128::wrapping_add))
    }
}

impl ArchiveReader {
    /// The digest of the intact records with these log indexes. It reads each segment that may have one.
    pub fn digest(&self, indexes: &RangeInclusive<u64>) -> io::Result<Digest> {
        let mut sum = 0_u128;
        for segment in self.shared.view().overlapping(indexes) {
            let digest = scanned_digest(&segment, indexes).or_else(|_| self.digest_despite_damage(&segment, indexes))?;
            sum = sum.wrapping_add(digest.0);
        }
        Ok(Digest(sum))
    }

    /// Holds the whole segment in memory, to find the records after the damage.
    fn digest_despite_damage(&self, segment: &ArchiveSegment, indexes: &RangeInclusive<u64>) -> io::Result<Digest> {
        let bytes = {
            let _files = reading(&self.shared.files);
            read_readable(&segment.path, 0, usize::MAX)?
        };

        let copy = SegmentCopy::parse(&bytes, segment.first);
        Ok(Digest::of(copy.records.iter().filter(|record| indexes.contains(&record.head.index))))
    }
}

/// Reads one record at a time. It takes no lock, so a concurrent write can make it fail as damage does.
fn scanned_digest(segment: &ArchiveSegment, indexes: &RangeInclusive<u64>) -> io::Result<Digest> {
    let mut scan = Scan::new(&segment.path, segment.first)?;
    let mut sum = 0_u128;
    while let Some(Scanned { head, body, .. }) = scan.next()? {
        if indexes.contains(&head.index) {
            sum = sum.wrapping_add(Digest::of(once(&StoredRecord { head, body })).0);
        }
    }
    Ok(Digest(sum))
}
