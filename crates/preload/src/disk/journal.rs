//! Reads the journal that the library writes. A record is `struct record` of `c/journal.h`.

use std::fs::{self, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

const MAGIC: u32 = 0x4f47_5246;
const HEADER: usize = 80;
const ZEROS: u32 = 1;
const DIRECTORY: u32 = 2;
const REPLACED: u32 = 4;
const LINKED: u32 = 8;
const EXCHANGED: u32 = 16;

/// A change or a sync, in the order in which they happened.
#[derive(Debug)]
pub struct DiskRecord {
    /// The offset of the record in the journal.
    pub at: u64,
    pub event: DiskEvent,
}

#[derive(Debug)]
pub enum DiskEvent {
    /// Bytes were replaced, or the length changed. This has the old bytes and the old length.
    Changed { inode: u64, offset: u64, old: Vec<u8>, old_size: u64 },
    /// A name was created.
    Created { inode: u64, parent: u64, path: PathBuf, directory: bool, linked: bool },
    /// A name was removed. If it was a file, the library keeps it at `aside`.
    Removed { parent: u64, path: PathBuf, aside: PathBuf, directory: bool },
    /// A name was changed. If the new name was taken, the library keeps the file that had it.
    Renamed { inode: u64, parents: [u64; 2], from: PathBuf, to: PathBuf, replaced: Option<PathBuf> },
    /// Two names were swapped. `inode` had the name `from` before.
    Exchanged { inode: u64, parents: [u64; 2], from: PathBuf, to: PathBuf },
    /// Everything in this file or directory that is older than `upto` is on the disk.
    Synced { inode: u64, upto: u64 },
}

/// All complete records.
pub fn read(journal: &Path) -> io::Result<Vec<DiskRecord>> {
    // Without a journal, nothing has happened.
    Ok(parse(&fs::read(journal).unwrap_or_default())?.0)
}

/// Removes an incomplete record at the end of the journal. The process died while it wrote the record, so it did not make the
/// change either.
pub fn cut_torn_tail(journal: &Path) -> io::Result<()> {
    let Ok(bytes) = fs::read(journal) else { return Ok(()) };
    let (_, whole) = parse(&bytes)?;
    if whole < bytes.len() {
        OpenOptions::new().write(true).open(journal)?.set_len(whole as u64)?;
    }
    Ok(())
}

/// The complete records, and their length in bytes.
fn parse(bytes: &[u8]) -> io::Result<(Vec<DiskRecord>, usize)> {
    let mut records = Vec::new();
    let mut replaced = None;
    let mut at = 0;
    while let Some(header) = bytes.get(at..at + HEADER) {
        let short = |at: usize| u32::from_ne_bytes(header[at..at + 4].try_into().expect("four bytes"));
        let long = |at: usize| u64::from_ne_bytes(header[at..at + 8].try_into().expect("eight bytes"));
        let [magic, kind, flags] = [0, 4, 76].map(short);
        if magic != MAGIC {
            return Err(io::Error::other("this is no journal"));
        }
        let [inode, parent, other_parent, offset, length, old_size, upto] = [8, 16, 24, 32, 40, 48, 56].map(long);
        let [old_bytes, path_bytes, other_bytes] = [64, 68, 72].map(|at| short(at) as usize);
        let length = usize::try_from(length).map_err(io::Error::other)?;
        let end = at + HEADER + old_bytes + path_bytes + other_bytes;
        let Some(rest) = bytes.get(at + HEADER..end) else { break };
        let (old, names) = rest.split_at(old_bytes);
        let (path, other) = (name(&names[..path_bytes])?, name(&names[path_bytes..])?);
        let directory = flags & DIRECTORY != 0;
        let event = match kind {
            1 if flags & ZEROS != 0 => DiskEvent::Changed { inode, offset, old: vec![0; length], old_size },
            1 => DiskEvent::Changed { inode, offset, old: old.to_vec(), old_size },
            2 => DiskEvent::Created { inode, parent, path, directory, linked: flags & LINKED != 0 },
            3 if flags & REPLACED != 0 => {
                replaced = (!directory).then_some(other);
                at = end;
                continue;
            }
            3 => DiskEvent::Removed { parent, path, aside: other, directory },
            4 if flags & EXCHANGED != 0 => DiskEvent::Exchanged { inode, parents: [parent, other_parent], from: path, to: other },
            4 => DiskEvent::Renamed { inode, parents: [parent, other_parent], from: path, to: other, replaced: replaced.take() },
            5 => DiskEvent::Synced { inode, upto },
            kind => return Err(io::Error::other(format!("the journal has a record of kind {kind} at {at}"))),
        };
        records.push(DiskRecord { at: at as u64, event });
        at = end;
    }
    Ok((records, at))
}

fn name(bytes: &[u8]) -> io::Result<PathBuf> {
    std::str::from_utf8(bytes).map(PathBuf::from).map_err(io::Error::other)
}
