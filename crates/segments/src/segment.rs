//! A segment: one file of disk frames.
//!
//! The file is preallocated to its full size, because syncing a growing file costs a third more. It starts with this header:
//!
//! ```text
//! magic 8 | version u32 | checksum u32 | number u64 | first frame's number u64 | size u64 | storage id 16 | zeros 8
//! ```

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use rustix::fs::FallocateFlags;
use rustix::io::Errno;

use crate::error::SegmentError;
use crate::frame::ALIGN_BYTES;
use crate::planted::{self, Bug};

pub const HEADER_BYTES: usize = 64;

const MAGIC: &[u8; 8] = b"conclave";

/// The format version. Future formats must keep this field's offset and the header's checksum method. Otherwise this program
/// could not recognise a newer file.
const VERSION: u32 = 1;

/// The name of a segment while it is being created. Readers ignore the file until it is renamed.
const TEMPORARY: &str = "next.temporary";

const EXTENSION: &str = "segment";

#[derive(Debug)]
pub struct Segment {
    pub number: u64,
    pub size: u64,
    pub path: PathBuf,
    pub file: File,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Header {
    pub number: u64,
    pub first_frame: u64,
    pub size: u64,
    pub storage: [u8; 16],
}

#[derive(Debug, PartialEq, Eq)]
pub enum BadHeader {
    Damaged(&'static str),
    /// The header is intact, and belongs to another data directory.
    Foreign,
    /// The header is intact, but its format is too new for this program. Holds the header's format version.
    Newer(u32),
}

impl BadHeader {
    pub fn in_file(self, path: &Path) -> SegmentError {
        match self {
            Self::Damaged(reason) => SegmentError::damaged(path, 0, reason),
            Self::Foreign => {
                SegmentError::damaged(path, 0, "the file belongs to another data directory: its storage id does not match")
            }
            Self::Newer(version) => {
                let what = format!("it has format {version}, but this version reads format {VERSION}");
                SegmentError::Newer { file: path.to_owned(), what }
            }
        }
    }
}

impl Segment {
    /// Creates a segment with its first disk frames. When this returns, the segment is on disk under its final name.
    pub fn create(dir: &Path, header: &Header, frames: &[u8]) -> Result<Self, SegmentError> {
        debug_assert!((HEADER_BYTES + frames.len()) as u64 <= header.size, "the first disk frames exceed the segment");

        let temporary = dir.join(TEMPORARY);
        let file = open_new(&temporary).map_err(SegmentError::io(&temporary, "create"))?;
        allocate(&file, header.size).map_err(SegmentError::io(&temporary, "allocate"))?;
        let content = [&header.write()[..], frames].concat();
        file.write_all_at(&content, 0).map_err(SegmentError::io(&temporary, "write"))?;
        file.sync_all().map_err(SegmentError::io(&temporary, "sync"))?;
        let path = path(dir, header.number);
        fs::rename(&temporary, &path).map_err(SegmentError::io(&temporary, "rename"))?;
        sync_dir(dir)?;
        Ok(Self { number: header.number, size: header.size, path, file })
    }

    pub fn write(&self, bytes: &[u8], offset: u64) -> Result<(), SegmentError> {
        debug_assert!(offset.is_multiple_of(ALIGN_BYTES as u64), "no disk frame can begin at byte {offset}");
        self.assert_within(offset, bytes.len());

        self.file.write_all_at(bytes, offset).map_err(SegmentError::io(&self.path, "write to"))
    }

    pub fn sync(&self) -> Result<(), SegmentError> {
        if planted::is(Bug::SyncSkipped) {
            return Ok(());
        }
        self.file.sync_data().map_err(SegmentError::io(&self.path, "sync"))
    }

    pub fn read(&self, offset: u64, length: usize) -> Result<Vec<u8>, SegmentError> {
        self.assert_within(offset, length);

        let mut bytes = vec![0; length];
        self.file.read_exact_at(&mut bytes, offset).map_err(SegmentError::io(&self.path, "read"))?;
        Ok(bytes)
    }

    fn assert_within(&self, offset: u64, length: usize) {
        debug_assert!(offset >= HEADER_BYTES as u64, "byte {offset} belongs to the header");
        debug_assert!(offset + length as u64 <= self.size, "{length} bytes at {offset} exceed the segment");
    }
}

impl Header {
    pub fn write(&self) -> [u8; HEADER_BYTES] {
        let mut bytes = [0; HEADER_BYTES];
        bytes[..8].copy_from_slice(MAGIC);
        bytes[8..12].copy_from_slice(&VERSION.to_le_bytes());
        bytes[16..24].copy_from_slice(&self.number.to_le_bytes());
        bytes[24..32].copy_from_slice(&self.first_frame.to_le_bytes());
        bytes[32..40].copy_from_slice(&self.size.to_le_bytes());
        bytes[40..56].copy_from_slice(&self.storage);
        let sum = header_sum(&bytes);
        bytes[12..16].copy_from_slice(&sum.to_le_bytes());
        bytes
    }

    /// Parses and verifies a segment's header. `file` is the whole content, and `number` comes from the file name.
    pub fn read(file: &[u8], number: u64, storage: &[u8; 16]) -> Result<Self, BadHeader> {
        let bytes = file.first_chunk::<HEADER_BYTES>().ok_or(BadHeader::Damaged("the file is shorter than a header"))?;
        check_version(bytes)?;
        let header =
            Self { number: long(bytes, 16), first_frame: long(bytes, 24), size: long(bytes, 32), storage: field(bytes, 40) };
        if header.storage != *storage {
            return Err(BadHeader::Foreign);
        }
        if header.number != number {
            return Err(BadHeader::Damaged("the segment number in the header does not match the file name"));
        }
        if header.size != file.len() as u64 {
            return Err(BadHeader::Damaged("the file length does not match its header"));
        }
        Ok(header)
    }
}

fn check_version(header: &[u8; HEADER_BYTES]) -> Result<(), BadHeader> {
    if &header[..8] != MAGIC || header[12..16] != header_sum(header).to_le_bytes() {
        return Err(BadHeader::Damaged("checksum mismatch in the header"));
    }
    match u32::from_le_bytes(field(header, 8)) {
        VERSION => Ok(()),
        later if later > VERSION => Err(BadHeader::Newer(later)),
        _ => Err(BadHeader::Damaged("unknown format version in the header")),
    }
}

/// Fails if any segment in `dir` has a newer format than this program can read.
pub fn check_formats(dir: &Path) -> Result<(), SegmentError> {
    for number in list(dir)? {
        let (path, mut header) = (path(dir, number), [0; HEADER_BYTES]);
        let read = File::open(&path).and_then(|file| file.read_exact_at(&mut header, 0));
        if let (Ok(()), Err(newer @ BadHeader::Newer(_))) = (read, check_version(&header)) {
            return Err(newer.in_file(&path));
        }
    }
    Ok(())
}

pub fn path(dir: &Path, number: u64) -> PathBuf {
    dir.join(format!("{number:016}.{EXTENSION}"))
}

/// The numbers of the segments in a directory, ascending. Ignores files with other extensions.
pub fn list(dir: &Path) -> Result<Vec<u64>, SegmentError> {
    let failed = || SegmentError::io(dir, "list");
    let mut numbers = Vec::new();
    for entry in fs::read_dir(dir).map_err(failed())? {
        let path = entry.map_err(failed())?.path();
        let number = path.file_stem().and_then(|stem| stem.to_str()).and_then(|stem| stem.parse().ok());
        if path.extension().is_some_and(|extension| extension == EXTENSION) {
            numbers.push(number.ok_or_else(|| SegmentError::damaged(&path, 0, "the file name is not a segment number"))?);
        }
    }
    numbers.sort_unstable();
    Ok(numbers)
}

/// Removes a segment and syncs the directory, so that a crash cannot reorder removals and leave a gap between segments.
pub fn remove(dir: &Path, number: u64) -> Result<(), SegmentError> {
    let path = path(dir, number);
    fs::remove_file(&path).map_err(SegmentError::io(&path, "remove"))?;
    sync_dir(dir)
}

/// Removes the temporary file that an interrupted `Segment::create` left behind.
pub fn remove_temporary(dir: &Path) -> Result<(), SegmentError> {
    let path = dir.join(TEMPORARY);
    match fs::remove_file(&path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(SegmentError::io(&path, "remove")(error)),
        _ => Ok(()),
    }
}

pub fn sync_dir(dir: &Path) -> Result<(), SegmentError> {
    File::open(dir).and_then(|dir| dir.sync_all()).map_err(SegmentError::io(dir, "sync"))
}

fn open_new(path: &Path) -> io::Result<File> {
    File::options().read(true).write(true).create(true).truncate(true).open(path)
}

/// Preallocates the file. If the file system does not support that, only sets its length.
fn allocate(file: &File, size: u64) -> io::Result<()> {
    match rustix::fs::fallocate(file, FallocateFlags::empty(), 0, size) {
        Err(Errno::OPNOTSUPP | Errno::NOSYS) => file.set_len(size),
        done => Ok(done?),
    }
}

fn header_sum(bytes: &[u8; HEADER_BYTES]) -> u32 {
    let mut sum = crc32fast::Hasher::new();
    sum.update(&bytes[..12]);
    sum.update(&bytes[16..]);
    sum.finalize()
}

fn long(bytes: &[u8; HEADER_BYTES], at: usize) -> u64 {
    u64::from_le_bytes(field(bytes, at))
}

fn field<const N: usize>(bytes: &[u8; HEADER_BYTES], at: usize) -> [u8; N] {
    std::array::from_fn(|n| bytes[at + n])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flipped_bit_anywhere_in_a_header_is_seen() {
        let header = Header { number: 3, first_frame: 70, size: 64, storage: [9; 16] };
        let written = header.write();
        assert_eq!(Header::read(&written, 3, &[9; 16]), Ok(header));
        for bit in 0..written.len() * 8 {
            let mut flipped = written;
            flipped[bit / 8] ^= 1 << (bit % 8);
            let reason = BadHeader::Damaged("checksum mismatch in the header");
            assert_eq!(Header::read(&flipped, 3, &[9; 16]), Err(reason), "bit {bit}");
        }
    }

    #[test]
    fn a_header_is_good_for_one_file_alone() {
        let written = Header { number: 3, first_frame: 70, size: 64, storage: [9; 16] }.write();
        assert_eq!(Header::read(&written, 3, &[8; 16]), Err(BadHeader::Foreign));
        assert!(Header::read(&written, 4, &[9; 16]).is_err());
        assert!(Header::read(&[&written[..], &[0]].concat(), 3, &[9; 16]).is_err());
        assert!(Header::read(&written[..60], 3, &[9; 16]).is_err());
    }
}
