//! The file of a segment: a header, and records one behind the other.
//!
//! ```text
//! magic 8 | version u32 | checksum u32 | records
//! ```
//! The header's checksum begins with the first index, which is in the file's name.

use std::fs;
use std::io::{self, BufReader, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use crate::Position;
use crate::damage::Damage;
use crate::disk::File;
use crate::record::{HEAD_BYTES, Head, word};

pub const HEADER_BYTES: usize = 16;

const MAGIC: &[u8; 8] = b"archive\n";

/// The number of this format. A later format has another number at the same place, and the same checksum.
const VERSION: u32 = 1;

/// How much of a file one call reads, in bytes.
const CHUNK_BYTES: usize = 256 << 10;

pub fn header(first: u64) -> [u8; HEADER_BYTES] {
    let mut bytes = [0; HEADER_BYTES];
    bytes[..8].copy_from_slice(MAGIC);
    bytes[8..12].copy_from_slice(&VERSION.to_le_bytes());
    let sum = header_sum(&bytes, first);
    bytes[12..].copy_from_slice(&sum.to_le_bytes());
    bytes
}

/// Why a header is not accepted.
enum BadHeader {
    Damaged(&'static str),
    Newer(u32),
}

fn check_header(bytes: &[u8], first: u64) -> Result<(), BadHeader> {
    let header: &[u8; HEADER_BYTES] = bytes.first_chunk().ok_or(BadHeader::Damaged("the file is truncated in its header"))?;
    if header[..8] != *MAGIC || word(header, 12) != header_sum(header, first) {
        return Err(BadHeader::Damaged("the segment header does not match the file name"));
    }
    match word(header, 8) {
        VERSION => Ok(()),
        later if later > VERSION => Err(BadHeader::Newer(later)),
        _ => Err(BadHeader::Damaged("unknown format version in the header")),
    }
}

/// Fails if a newer version of this program wrote the segment. Damage is found later.
pub fn check_format(path: &Path, first: u64) -> io::Result<()> {
    let header = File::open(path).and_then(|file| file.read(0, HEADER_BYTES)).unwrap_or_default();
    match check_header(&header, first) {
        Err(BadHeader::Newer(version)) => Err(newer(path, version).into()),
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

/// A record as it is in the file.
pub struct Scanned {
    pub offset: u64,
    pub head: Head,
    pub head_bytes: [u8; HEAD_BYTES],
    /// Zeros, if it was wiped.
    pub body: Vec<u8>,
}

/// Reads a segment from one end to the other, and checks each byte.
pub struct Scan {
    reader: BufReader<fs::File>,
    path: PathBuf,
    first: u64,
    /// Where the next record begins.
    pub offset: u64,
    length: u64,
    /// None in front of the first record of the segment.
    last: Option<Position>,
}

impl Scan {
    /// The file may have another name than the segment.
    pub fn new(path: &Path, first: u64) -> io::Result<Self> {
        let mut scan = Self::behind(path, first, 0)?;
        let header = scan.read(HEADER_BYTES)?;
        check_header(&header, first).map_err(|bad| match bad {
            BadHeader::Damaged(what) => Damage::new(path, 0, what),
            BadHeader::Newer(version) => newer(path, version),
        })?;
        (scan.offset, scan.last) = (HEADER_BYTES as u64, None);
        Ok(scan)
    }

    /// Only the records from this offset on, at which one begins.
    pub fn behind(path: &Path, first: u64, offset: u64) -> io::Result<Self> {
        let mut file = fs::File::open(path).map_err(Damage::failed("open", path, 0))?;
        file.seek(SeekFrom::Start(offset)).map_err(Damage::failed("read", path, offset))?;
        let length = file.metadata().map_err(Damage::failed("read the length of", path, 0))?.len();
        let reader = BufReader::with_capacity(CHUNK_BYTES, file);
        Ok(Self { reader, path: path.to_owned(), first, offset, length, last: Some((0, 0)) })
    }

    /// Takes this place for the end of the file.
    pub fn upto(mut self, bytes: u64) -> Self {
        self.length = self.length.min(bytes);
        self
    }

    /// The next record, or None at the end of the file.
    pub fn next(&mut self) -> io::Result<Option<Scanned>> {
        if self.offset >= self.length {
            return Ok(None);
        }
        let bytes = self.read(HEAD_BYTES)?;
        let head = Head::read(&bytes, self.first, self.offset).map_err(|what| self.damage(what))?;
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

    /// Reads all that is left.
    pub fn finish(mut self) -> io::Result<()> {
        while self.next()?.is_some() {}
        Ok(())
    }

    pub fn damage(&self, what: &str) -> Damage {
        Damage::new(&self.path, self.offset, what)
    }

    /// Fewer bytes come back if the file ends before.
    fn read(&mut self, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::with_capacity(length.min(CHUNK_BYTES));
        let read = self.reader.by_ref().take(length as u64).read_to_end(&mut bytes);
        read.map_err(Damage::failed("read", &self.path, self.offset))?;
        Ok(bytes)
    }
}
