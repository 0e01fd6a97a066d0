//! The file `state.saves`, which counts the writes to the state database in order to detect lost ones.
//!
//! A corrupt sled database still opens, but silently lacks everything after the corruption. The count inside the database is then
//! lower than the count in this file. A crash cannot cause that, because the database is synced first.
//!
//! The file has two checksummed slots for the count. Writes alternate between them, so that a torn write leaves one intact.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use super::StateError;
use super::record::{seal, unseal};

const NAME: &str = "state.saves";

const MAGIC: &[u8; 8] = b"cnclsvs1";
/// The format version of `state.saves` and of the database: the digit at the end of [`MAGIC`]. Future formats must keep the
/// layout of `state.saves`, so that older programs can still read the version.
const FORMAT: u8 = MAGIC[7];
const SLOT_BYTES: usize = 20;
/// The distance in bytes between the file's two copies of the write count. It keeps them in different disk sectors.
const SLOT_DISTANCE: u64 = 4096;

pub(super) struct Saves {
    path: PathBuf,
    file: File,
}

pub(super) fn path(dir: &Path) -> PathBuf {
    dir.join(NAME)
}

impl Saves {
    /// Opens `state.saves`, and reads its count of database writes; `None` if the file does not exist.
    pub(super) fn open(dir: &Path) -> Result<Option<(Saves, u64)>, StateError> {
        let path = path(dir);
        let file = match OpenOptions::new().read(true).write(true).open(&path) {
            Ok(file) => file,
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(cause) => return Err(StateError::io(&path, "open")(cause)),
        };
        let slots = [0, 1].map(|number| read_slot(MAGIC, &file, number));
        let [even, odd] = slots.map(|slot| slot.map_err(StateError::io(&path, "read")));
        let count = even?.max(odd?).ok_or_else(|| StateError::damaged(&path, "checksum mismatch in both save counters"))?;
        Ok(Some((Saves { path, file }, count)))
    }

    /// Creates the file `state.saves` atomically. Its count of database writes starts at 0.
    pub(super) fn create(dir: &Path) -> Result<Saves, StateError> {
        let path = path(dir);
        create(dir, &path).map_err(StateError::io(&path, "create"))
    }

    /// Stores the count of database writes, and syncs the file.
    pub(super) fn write(&self, count: u64) -> Result<(), StateError> {
        self.file.write_all_at(&slot(count), count % 2 * SLOT_DISTANCE).map_err(StateError::io(&self.path, "write"))?;
        self.file.sync_data().map_err(StateError::io(&self.path, "sync"))
    }
}

/// Fails if the file `state.saves` has a newer format than this program can read. Writes nothing.
pub(super) fn check_format(dir: &Path) -> Result<(), StateError> {
    let path = path(dir);
    let file = File::open(&path).map_err(StateError::io(&path, "open"))?;
    for later in FORMAT + 1..=b'9' {
        let mut magic = *MAGIC;
        magic[7] = later;
        let slots = [0, 1].map(|number| read_slot(&magic, &file, number));
        if slots.into_iter().any(|slot| matches!(slot, Ok(Some(_)))) {
            return Err(StateError::Newer { path, found: u32::from(later - b'0'), known: u32::from(FORMAT - b'0') });
        }
    }
    Ok(())
}

fn create(dir: &Path, path: &Path) -> io::Result<Saves> {
    let new = path.with_extension("saves.new");
    let mut file = OpenOptions::new().read(true).write(true).create(true).truncate(true).mode(0o600).open(&new)?;
    file.write_all(&slot(0))?;
    file.set_len(2 * SLOT_DISTANCE)?;
    file.sync_all()?;
    std::fs::rename(&new, path)?;
    File::open(dir)?.sync_all()?;
    Ok(Saves { path: path.to_owned(), file })
}

fn slot(count: u64) -> Vec<u8> {
    let place = [MAGIC.as_slice(), &(count % 2).to_be_bytes()].concat();
    [MAGIC.as_slice(), &seal(&place, &count.to_be_bytes())].concat()
}

/// Reads the write count from slot `number`, one of the file's two slots. Returns `None` if the slot is empty or corrupt.
fn read_slot(magic: &[u8; 8], file: &File, number: u64) -> io::Result<Option<u64>> {
    let mut bytes = [0; SLOT_BYTES];
    match file.read_exact_at(&mut bytes, number * SLOT_DISTANCE) {
        Err(cause) if cause.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
        read => read?,
    }
    let place = [magic.as_slice(), &number.to_be_bytes()].concat();
    let count = bytes.strip_prefix(magic).and_then(|sealed| unseal(&place, sealed).ok());
    Ok(count.and_then(|bytes| bytes.try_into().ok()).map(u64::from_be_bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_count_is_found_and_a_torn_one_is_not_missed() {
        let dir = tempfile::tempdir().unwrap();
        assert!(Saves::open(dir.path()).unwrap().is_none());
        let saves = Saves::create(dir.path()).unwrap();
        assert_eq!(Saves::open(dir.path()).unwrap().unwrap().1, 0);
        for count in 1..6 {
            saves.write(count).unwrap();
            assert_eq!(Saves::open(dir.path()).unwrap().unwrap().1, count);
        }
        // Simulate a torn write of count 6 into slot 0, which holds count 4.
        saves.file.write_all_at(&slot(6)[..14], 0).unwrap();
        assert_eq!(Saves::open(dir.path()).unwrap().unwrap().1, 5);
    }

    #[test]
    fn a_file_without_a_count_is_damaged() {
        let dir = tempfile::tempdir().unwrap();
        for content in [b"".as_slice(), b"cnclsvs1", &[0; 9000]] {
            std::fs::write(path(dir.path()), content).unwrap();
            assert!(matches!(Saves::open(dir.path()), Err(StateError::Damaged { .. })));
        }
    }
}
