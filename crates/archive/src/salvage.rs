//! Going on with less, when a person has decided so.

use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::archive::Archive;
use crate::damage::Damage;
use crate::disk::{self, File};
use crate::names;
use crate::record::{HEAD_BYTES, Head};
use crate::segment::Segment;
use crate::segment_file::{HEADER_BYTES, header};
use crate::shared::writing;
use crate::synced::Synced;

impl Archive {
    /// Gives up what is damaged or missing, and keeps each record that can still be read. Gives the damage that there was. Only
    /// for a node without another replica that has the segments whole: afterwards they differ from those of others.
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
        // Until now, a start would take the open segment for damaged, and it could be given up again.
        self.mark(Synced { last: self.last, ..Synced::default() })?;
        self.load()?;
        self.close_gap()?;
        Ok(damaged)
    }

    /// Writes the segment again, with what can be read of it.
    fn salvage(&self, segment: &Segment) -> io::Result<()> {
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

/// A head, and the body that belongs to it.
type Whole = (Head, Vec<u8>);

/// All records of a segment that are whole, wherever they are.
pub fn read_what_is_left(path: &Path, first: u64) -> io::Result<Vec<Whole>> {
    Ok(read_around_damage(path, first)?.0)
}

/// The same, and whether there is damage in front of the last of them. What is behind it may be no more than a write that the power cut short.
pub fn read_around_damage(path: &Path, first: u64) -> io::Result<(Vec<Whole>, bool)> {
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) => return Damage::lasting(error).map(|_| (Vec::new(), true)),
    };
    let bytes = file.read(0, file.length()? as usize)?;
    let (mut records, mut at) = (Vec::<Whole>::new(), HEADER_BYTES);
    let mut end = HEADER_BYTES as u64;
    while at + HEAD_BYTES <= bytes.len() {
        // A head has a checksum of its place, so a message cannot look like one.
        let Ok(head) = Head::read(&bytes[at..], first, at as u64) else {
            at += 1;
            continue;
        };
        at += HEAD_BYTES;
        let body = &bytes[at..bytes.len().min(at + head.length as usize)];
        if head.check(body).is_ok() {
            at += body.len();
            end = at as u64;
            // A wipe may have been cut short after its mark.
            let body = if head.wiped { vec![0; body.len()] } else { body.to_vec() };
            records.push((head, body));
        }
    }
    let whole: u64 = records.iter().map(|(head, _)| head.whole_bytes()).sum();
    Ok((records, HEADER_BYTES as u64 + whole < end))
}
