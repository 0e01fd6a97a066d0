//! The format of a segment file: a header, followed by records.
//!
//! ```text
//! magic 8 | version u32 | checksum u32 | records
//! ```
//! The header's checksum is seeded with the segment's first index, which binds the file to its name.

use std::fs;
use std::io::{self, BufReader, Read as _};
use std::path::{Path, PathBuf};

use crate::Position;
use crate::damage::Damage;
use crate::disk::File;
use crate::record::{HEAD_BYTES, RecordHeader, word};

pub const HEADER_BYTES: usize = 16;

const MAGIC: &[u8; 8] = b"archive\n";

/// The format version in a segment's header. Later formats must keep the version's offset and the header's checksum.
const VERSION: u32 = 1;

/// The size of the buffer with which `Scan` reads a segment.
const CHUNK_BYTES: usize = 256 << 10;

pub fn header(first: u64) -> [u8; HEADER_BYTES] {
    let mut bytes = [0; HEADER_BYTES];
    bytes[..8].copy_from_slice(MAGIC);
    bytes[8..12].copy_from_slice(&VERSION.to_le_bytes());
    let sum = header_sum(&bytes, first);
    bytes[12..].copy_from_slice(&sum.to_le_bytes());
    bytes
}

/// The format version in an intact header.
fn version(bytes: &[u8], first: u64) -> Result<u32, &'static str> {
    let header: &[u8; HEADER_BYTES] = bytes.first_chunk().ok_or("the file is truncated in its header")?;
    if header[..8] != *MAGIC || word(header, 12) != header_sum(header, first) {
        return Err("the segment header does not match the file name");
    }
    Ok(word(header, 8))
}

/// Fails if a newer version of this program wrote the segment. Ignores damage, which loading detects later.
pub fn check_format(path: &Path, first: u64) -> io::Result<()> {
    let header = File::open(path).and_then(|file| file.read(0, HEADER_BYTES)).unwrap_or_default();
    match version(&header, first) {
        Ok(later) if later > VERSION => Err(newer(path, later).into()),
        _ => Ok(()),
    }
}

fn newer(path: &Path, version: u32) -> Damage {
    let what =
        format!("the file was written by a newer version: it has format {version}, but this version reads format {VERSION}");
    Damage::new(path, 8, what)
}

fn header_sum(header: &[u8; HEADER_BYTES], first: u64) -> u32 {
    let mut sum = crc32fast::Hasher::new();
    sum.update(&first.to_le_bytes());
    sum.update(&header[..12]);
    sum.finalize()
}

/// An archive record, as `Scan` reads it from a segment file.
pub struct Scanned {
    pub offset: u64,
    pub head: RecordHeader,
    pub head_bytes: [u8; HEAD_BYTES],
    /// The record's body; all zeros if the record was wiped.
    pub body: Vec<u8>,
}

/// Reads a segment's records in order, and verifies their checksums.
pub struct Scan {
    reader: BufReader<fs::File>,
    path: PathBuf,
    first: u64,
    /// The offset of the next record.
    pub offset: u64,
    length: u64,
    /// The previous record's log index, and its number within that log entry; `None` at the start of the segment.
    last: Option<Position>,
}

impl Scan {
    /// Starts at the segment's header. `first` is the log index of the segment's first record. The file may have any name.
    pub fn new(path: &Path, first: u64) -> io::Result<Self> {
        let file = fs::File::open(path).map_err(Damage::failed("open", path, 0))?;
        let length = file.metadata().map_err(Damage::failed("read the length of", path, 0))?.len();
        let reader = BufReader::with_capacity(CHUNK_BYTES, file);
        let mut scan = Self { reader, path: path.to_owned(), first, offset: 0, length, last: None };

        let header = scan.read(HEADER_BYTES)?;
        match version(&header, first).map_err(|what| Damage::new(path, 0, what))? {
            VERSION => {}
            later if later > VERSION => return Err(newer(path, later).into()),
            _ => return Err(Damage::new(path, 0, "unknown format version in the header").into()),
        }
        scan.offset = HEADER_BYTES as u64;
        Ok(scan)
    }

    /// Makes the scan stop at the offset `bytes`.
    pub fn upto(mut self, bytes: u64) -> Self {
        self.length = self.length.min(bytes);
        self
    }

    /// The next record, or `None` at the end of the file.
    pub fn next(&mut self) -> io::Result<Option<Scanned>> {
        if self.offset >= self.length {
            return Ok(None);
        }
        let bytes = self.read(HEAD_BYTES)?;
        let head = RecordHeader::read(&bytes, self.first, self.offset).map_err(|what| self.damage(what))?;
        let body = self.read(head.length as usize)?;
        head.check(&body).map_err(|what| self.damage(what))?;
        let follows = self.last.map_or(head.index == self.first, |last| head.position() > last);
        if !follows {
            return Err(self.damage("the record is out of order").into());
        }
        self.last = Some(head.position());
        let mut head_bytes = [0; HEAD_BYTES];
        head_bytes.copy_from_slice(&bytes);
        let scanned = Scanned { offset: self.offset, head, head_bytes, body };
        self.offset += scanned.head.whole_bytes();
        Ok(Some(scanned))
    }

    pub fn damage(&self, what: &str) -> Damage {
        Damage::new(&self.path, self.offset, what)
    }

    /// Reads `length` bytes, or fewer at the end of the file.
    fn read(&mut self, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::with_capacity(length.min(CHUNK_BYTES));
        let read = self.reader.by_ref().take(length as u64).read_to_end(&mut bytes);
        read.map_err(Damage::failed("read", &self.path, self.offset))?;
        Ok(bytes)
    }
}
