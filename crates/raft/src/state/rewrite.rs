//! Rewrites the state database of a stopped node, because sled hardly gives space back.
//!
//! The copy has the same records, so `state.saves` holds for both databases. One system call exchanges their directories. After a
//! crash at any point, `state` is whole, and `state.copy` can be deleted.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use rustix::fs::{CWD, RenameFlags, renameat_with};

use super::database::{Database, guarded};
use super::store::{DIRECTORY, open_writer};
use super::writer::Writer;
use super::{StateError, live_bytes, load};
use crate::directory::Volume;

pub(super) const COPY: &str = "state.copy";

const FLUSH_EVERY_BYTES: usize = 256 * 1024;

/// A new database takes up to this many times the bytes of its records.
const SPACE_FACTOR: u64 = 2;

/// About how many bytes a rewrite would free. It is 0 unless that is a quarter of the database or more.
pub fn reclaimable_bytes(dir: &Path) -> u64 {
    let Some(live) = live_bytes::read(dir) else { return 0 };
    let Ok(file) = fs::metadata(dir.join(DIRECTORY).join("db")) else { return 0 };

    let used = file.blocks() * 512;
    let excess = used.saturating_sub(live.saturating_mul(SPACE_FACTOR));
    if used >= live_bytes::DATABASE_BYTES_MIN && excess >= used / 4 { excess } else { 0 }
}

/// The caller must hold the directory's lock.
pub(crate) fn rewrite(dir: &Path) -> Result<(), StateError> {
    let path = dir.join(COPY);
    let delete = || delete_copy(dir).map_err(StateError::io(&path, "delete"));
    delete()?;

    let exchanged = write_copy(dir).and_then(|()| exchange(dir));
    exchanged.and(delete())
}

/// Deletes the database that a rewrite has left over.
pub(crate) fn delete_copy(dir: &Path) -> io::Result<()> {
    let path = dir.join(COPY);
    if !path.try_exists()? {
        return Ok(());
    }

    // It may be the former database, and the exchange may not be on the disk yet.
    File::open(dir)?.sync_all()?;
    fs::remove_dir_all(path)
}

pub(super) fn write_copy(dir: &Path) -> Result<(), StateError> {
    let original = dir.join(DIRECTORY);
    let copy = dir.join(COPY);

    let mut writer = guarded(&original, || open_writer(dir, &original))?;
    guarded(&original, || verify(&mut writer))?;
    check_space(dir, writer.live_bytes().unwrap_or(0))?;

    guarded(&copy, || {
        copy_records(&writer.database, &Database::open(&copy)?)?;
        // This opens the copy as the next start will.
        compare(&writer.database, &Database::open(&copy)?)
    })
}

pub(super) fn exchange(dir: &Path) -> Result<(), StateError> {
    let original = dir.join(DIRECTORY);
    let exchanged = renameat_with(CWD, dir.join(COPY), CWD, &original, RenameFlags::EXCHANGE);
    exchanged.map_err(io::Error::from).map_err(StateError::io(&original, "exchange (RENAME_EXCHANGE) the new database with"))
}

fn verify(writer: &mut Writer) -> Result<(), StateError> {
    let groups: Vec<u32> = writer.heads().keys().copied().collect();
    groups.into_iter().try_for_each(|group| load::load(writer, group).map(drop))
}

fn check_space(dir: &Path, live: u64) -> Result<(), StateError> {
    let needed = live * SPACE_FACTOR;
    match Volume::of(dir) {
        Ok(Volume { free, .. }) if free < needed => {
            let why = format!("it needs {} MB, but only {} MB are free", needed.div_ceil(1_000_000), free / 1_000_000);
            Err(StateError::io(dir, "write a new database in")(io::Error::other(why)))
        }
        _ => Ok(()),
    }
}

/// The keys go first, because each split of a page writes its values again. In one pass, the copy would be a quarter larger.
fn copy_records(original: &Database, copy: &Database) -> Result<(), StateError> {
    let mut unflushed = 0;
    for has_values in [false, true] {
        for record in original.scan(b"")? {
            let (key, value) = record?;
            let value = if has_values { &*value } else { &[] };
            copy.insert(&key, value)?;

            unflushed += key.len() + value.len();
            if unflushed >= FLUSH_EVERY_BYTES {
                copy.flush()?;
                unflushed = 0;
            }
        }
    }
    copy.sync()
}

fn compare(original: &Database, copy: &Database) -> Result<(), StateError> {
    let mut originals = original.scan(b"")?;
    let mut copies = copy.scan(b"")?;

    loop {
        let record = originals.next().transpose()?;
        if copies.next().transpose()? != record {
            return Err(StateError::damaged(copy.path(), "it differs from the original, which is unchanged"));
        }
        if record.is_none() {
            return Ok(());
        }
    }
}
