//! Drops damaged records for good, when an operator accepts their loss.

use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::archive::Archive;
use crate::damage::Damage;
use crate::disk::{self, File};
use crate::names;
use crate::record::{HEAD_BYTES, RecordHeader};
use crate::segment::ArchiveSegment;
use crate::segment_file::{HEADER_BYTES, header};
use crate::shared::writing;
use crate::sync_mark::Synced;

impl Archive {
    /// Drops all damaged and missing records, and keeps every readable one. Returns the damage that was cleared.
    ///
    /// The rewritten segments no longer match those of other replicas. So call this only if no replica has intact copies.
    pub fn accept_loss(&mut self) -> io::Result<Vec<Damage>> {
        let damaged = self.damaged();
        if damaged.is_empty() {
            return Ok(damaged);
        }
        self.sync()?;
        let shared = Arc::clone(&self.shared);
        let _files = writing(&shared.files);
        for segment in shared.view().segments.iter().filter(|segment| shared.damage_of(&segment.path).is_some()) {
            self.salvage(segment)?;
        }
        disk::sync_dir(&self.dir)?;
        // Reset the stored synced length of the newest segment, which may be shorter now. After a crash before this write, the
        // segment still looks damaged. The operator must then accept the loss again.
        self.mark(Synced { last: self.last, ..Synced::default() })?;
        self.load()?;
        self.close_gap()?;
        Ok(damaged)
    }

    /// Rewrites the segment with only its readable records.
    fn salvage(&self, segment: &ArchiveSegment) -> io::Result<()> {
        let records = read_what_is_left(&segment.path, segment.first)?;
        let Some((first, _)) = records.first() else { return self.remove(segment.first) };
        let first = first.index;
        let mut bytes = header(first).to_vec();
        for (head, body) in &records {
            bytes.extend(head.write(first, bytes.len() as u64));
            bytes.extend(body);
        }
        let path = names::path(&self.dir, first, names::SEGMENT);
        let unfinished = names::unfinished(&path);
        let file = File::create(&unfinished)?;
        file.write(&bytes, 0)?;
        file.sync()?;
        disk::remove(&segment.path.with_extension(names::INDEX))?;
        disk::rename(&unfinished, &path)?;
        self.shared.forget_damage(&segment.path);
        if first == segment.first { Ok(()) } else { self.remove(segment.first) }
    }
}

/// An intact record: its header and its body.
type Whole = (RecordHeader, Vec<u8>);

/// All intact records of a segment, including those after damage.
pub fn read_what_is_left(path: &Path, first: u64) -> io::Result<Vec<Whole>> {
    Ok(read_around_damage(path, first)?.0)
}

/// Returns all intact records of a segment. The bool is true if damage precedes an intact record, or if the file is unreadable.
/// Damage at the end of the file does not count, because it may be just a torn write.
pub fn read_around_damage(path: &Path, first: u64) -> io::Result<(Vec<Whole>, bool)> {
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) => return Damage::lasting(error).map(|_| (Vec::new(), true)),
    };
    let bytes = file.read(0, file.length()? as usize)?;
    let (mut records, mut at) = (Vec::<Whole>::new(), HEADER_BYTES);
    let mut end = HEADER_BYTES as u64;
    while at + HEAD_BYTES <= bytes.len() {
        // Search byte by byte for the next record header. A header's checksum covers its file offset, so a copy of a header
        // inside a message does not match.
        let Ok(head) = RecordHeader::read(&bytes[at..], first, at as u64) else {
            at += 1;
            continue;
        };
        at += HEAD_BYTES;
        let body = &bytes[at..bytes.len().min(at + head.length as usize)];
        if head.check(body).is_ok() {
            at += body.len();
            end = at as u64;
            // Wiping a record sets its `wiped` flag and then zeroes its body. A crash may have come in between, so zero the body
            // again.
            let body = if head.wiped { vec![0; body.len()] } else { body.to_vec() };
            records.push((head, body));
        }
    }
    let whole: u64 = records.iter().map(|(head, _)| head.whole_bytes()).sum();
    Ok((records, HEADER_BYTES as u64 + whole < end))
}
