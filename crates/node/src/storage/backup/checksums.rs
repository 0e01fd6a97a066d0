//! The checksum that ends each part of a backup.

use sha2::{Digest, Sha256};

use super::{DIGEST_BYTES, FORMAT_WITH_CHAINED_CHECKSUMS, MAGIC};

pub(super) struct Checksums {
    /// The hash of the file so far. It leaves out the parts that are hashed alone, but not their checksums.
    whole: Sha256,
    /// Whether a checksum covers only its part. Equal parts of two backups then have equal bytes, which a store can deduplicate.
    are_separate: bool,
}

impl Checksums {
    pub fn new() -> Checksums {
        Checksums { whole: Sha256::new_with_prefix(MAGIC), are_separate: false }
    }

    /// Call this after the header. Its checksum is the same in all formats, so that an old program can say who wrote the backup.
    pub fn follow_format(&mut self, format: u32) {
        self.are_separate = format > FORMAT_WITH_CHAINED_CHECKSUMS;
    }

    /// The checksum of the next part.
    pub fn add(&mut self, length: [u8; 4], part: &[u8]) -> [u8; DIGEST_BYTES] {
        let mut alone = Sha256::new();
        let hash = if self.are_separate { &mut alone } else { &mut self.whole };
        hash.update(length);
        hash.update(part);

        let checksum = hash.clone().finalize();
        self.whole.update(checksum);
        checksum.into()
    }

    /// What the end marker must have if it comes next. It reveals parts that are missing, repeated or out of order.
    pub fn of_whole(&self) -> Vec<u8> {
        if self.are_separate { self.whole.clone().finalize().to_vec() } else { Vec::new() }
    }
}
