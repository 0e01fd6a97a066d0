//! A backup, and the states of meta and the shards in it.

#![no_main]

use conclave_cluster::shard::Shard;
use conclave_meta::Meta;
use conclave_node::storage::backup::{BackupError, BackupReader, BackupSection, Contents};
use sha2::{Digest, Sha256};

const MAGIC_BYTES: usize = 16;
const LENGTH_BYTES: usize = 4;
const DIGEST_BYTES: usize = 32;

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    for are_chained in [true, false] {
        let mut backup = input.to_vec();
        repair_checksums(&mut backup, are_chained);
        let _ = read(&backup);
    }
});

/// Without this, the reader would refuse every mutation before it decodes anything. Up to format 2, checksums are chained.
fn repair_checksums(backup: &mut [u8], are_chained: bool) -> Option<()> {
    let (magic, mut rest) = backup.split_at_mut_checked(MAGIC_BYTES)?;
    let mut digest = Sha256::new_with_prefix(magic);

    loop {
        let length = u32::from_be_bytes(*rest.first_chunk()?) as usize;
        let (part, after_part) = rest.split_at_mut_checked(LENGTH_BYTES + length)?;
        digest.update(part);

        let (checksum, after_checksum) = after_part.split_at_mut_checked(DIGEST_BYTES)?;
        checksum.copy_from_slice(&digest.clone().finalize());
        digest = if are_chained { digest.chain_update(checksum) } else { Sha256::new() };
        rest = after_checksum;
    }
}

fn read(backup: &[u8]) -> Result<(), BackupError> {
    let (_, mut reader) = BackupReader::open(backup)?;
    let mut contents = Contents::default();

    while let Some(section) = reader.next_section()? {
        match section {
            BackupSection::Archive(chunk) => contents.count_archived(&chunk),
            BackupSection::File(piece) => contents.count_piece(&piece),
            BackupSection::Group(header) => {
                let records = reader.pairs().collect::<Result<Vec<_>, _>>()?;
                for (key, value) in &records {
                    contents.count(header.group, key, value);
                }

                if header.group.0 == 0 {
                    let _ = Meta::read(&records);
                } else {
                    let _ = Shard::read(Some(header.index), &records);
                }
            }
        }
    }
    reader.close()
}
