//! The file `starts`: the node's latest starts on this directory. It lets a node notice that its directory was rolled back, even
//! after the count of starts and the log have grown past what its peers remember.
//!
//! The file is a ring of fixed size, so a start needs no free space once it exists. Start `n` has the slot `n % SLOTS`:
//!
//! ```text
//! incarnation: u64 | life: 16 bytes | opened at: u64 | CRC-32 of `FORMAT`, the storage id and these fields: u32     (big-endian)
//! ```
//!
//! A slot with a wrong checksum counts as empty. That is safe, because a missing start never causes a refusal.

use std::fs::File;
use std::io::{self, Read as _};
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use crate::fatal::Cause;
use crate::transport::Start;
use crate::{OpenError, directory};

const FILE: &str = "starts";

/// Part of each checksum, so that the slots of another format read as empty.
const FORMAT: &[u8] = b"conclave starts 1";

/// The number of starts that the file holds: over an hour of a crash loop with a start every five seconds.
const SLOTS: u64 = 1024;

const SLOT_BYTES: usize = 36;
const FILE_BYTES: usize = SLOTS as usize * SLOT_BYTES;

/// Syncs `start` to the file in `dir`, unless the disk is too full for that. Returns the known starts in order, ending with it.
pub(crate) fn record(dir: &Path, storage: &[u8; 16], start: Start) -> Result<Vec<Start>, OpenError> {
    let path = dir.join(FILE);
    let bytes = read(&path).map_err(OpenError::io("read", &path))?;

    match write(dir, bytes.len(), storage, &start) {
        // Only a running node can free its disk.
        Err(error) if error.kind() == io::ErrorKind::StorageFull || Cause::of(&error) == Cause::Full => {
            tracing::warn!(path = %path.display(), %error, "could not record this start; continuing without the record");
        }
        written => written.map_err(OpenError::io("write", &path))?,
    }

    let mut starts: Vec<Start> = bytes.chunks(SLOT_BYTES).filter_map(|slot| decode(storage, slot)).collect();
    starts.retain(|earlier| earlier.incarnation < start.incarnation);
    starts.sort_by_key(|earlier| earlier.incarnation);
    starts.push(start);
    Ok(starts)
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    let file = match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        opened => opened?,
    };

    let mut bytes = Vec::new();
    file.take(FILE_BYTES as u64).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// `length` is the present length of the file.
fn write(dir: &Path, length: usize, storage: &[u8; 16], start: &Start) -> io::Result<()> {
    let missing = FILE_BYTES - length;
    if missing > 0 {
        directory::check_room(dir, missing as u64)?;
    }

    let file = File::options().create(true).truncate(false).write(true).open(dir.join(FILE))?;
    file.write_all_at(&vec![0; missing], length as u64)?;
    file.write_all_at(&encode(storage, start), start.incarnation % SLOTS * SLOT_BYTES as u64)?;
    file.sync_all()?;
    File::open(dir)?.sync_all()
}

fn encode(storage: &[u8; 16], start: &Start) -> Vec<u8> {
    let mut slot = Vec::with_capacity(SLOT_BYTES);
    slot.extend(start.incarnation.to_be_bytes());
    slot.extend(start.life);
    slot.extend(start.opened_at.to_be_bytes());

    let checksum = crc32fast::hash(&[FORMAT, storage, &slot].concat());
    slot.extend(checksum.to_be_bytes());
    slot
}

fn decode(storage: &[u8; 16], slot: &[u8]) -> Option<Start> {
    let (incarnation, rest) = slot.split_first_chunk()?;
    let (life, rest) = rest.split_first_chunk()?;
    let opened_at = rest.first_chunk()?;

    let start = Start { incarnation: u64::from_be_bytes(*incarnation), life: *life, opened_at: u64::from_be_bytes(*opened_at) };
    (encode(storage, &start) == slot).then_some(start)
}

#[cfg(test)]
mod tests {
    use super::*;

    const STORAGE: [u8; 16] = [7; 16];

    fn start(incarnation: u64) -> Start {
        Start { incarnation, life: [incarnation as u8; 16], opened_at: 10 * incarnation }
    }

    #[test]
    fn the_newest_starts_replace_the_oldest_in_a_file_of_fixed_size() {
        let dir = tempfile::tempdir().unwrap();
        for incarnation in [1, 2, SLOTS - 1, SLOTS + 1] {
            record(dir.path(), &STORAGE, start(incarnation)).unwrap();
            assert_eq!(dir.path().join(FILE).metadata().unwrap().len(), FILE_BYTES as u64);
        }

        let known = record(dir.path(), &STORAGE, start(SLOTS + 5)).unwrap();
        assert_eq!(known, [2, SLOTS - 1, SLOTS + 1, SLOTS + 5].map(start));
    }

    #[test]
    fn a_flipped_cut_torn_or_foreign_slot_is_empty() {
        let whole = encode(&STORAGE, &start(3));
        assert_eq!(decode(&STORAGE, &whole), Some(start(3)));
        assert_eq!(decode(&[8; 16], &whole), None);

        for bit in 0..SLOT_BYTES * 8 {
            let mut flipped = whole.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(decode(&STORAGE, &flipped), None, "bit {bit}");
        }

        for length in 0..SLOT_BYTES {
            let mut part = whole[..length].to_vec();
            assert_eq!(decode(&STORAGE, &part), None, "cut at {length}");

            part.resize(SLOT_BYTES, 0);
            assert_eq!(decode(&STORAGE, &part), None, "torn at {length}");
        }
    }
}
