//! Reads all records of an archive in log order, for a backup.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use crate::damage::Damage;
use crate::reader::ArchiveReader;
use crate::salvage::{read_around_damage, read_what_is_left};
use crate::segment_file::Scan;
use crate::shared::reading;
use crate::sync_mark::Synced;
use crate::{Position, Record, names};

impl ArchiveReader {
    /// The names of the damaged segments, which [`segments`](Self::segments) leaves out. It never waits for the writer.
    pub fn damaged_segments(&self) -> Vec<String> {
        let first = |damage: &Damage| names::segment_first(damage.file.file_name()?.to_str()?);
        self.shared.damaged().iter().filter_map(first).map(names::segment_name).collect()
    }

    /// All records of a segment.
    pub fn records(&self, name: &str) -> Result<Vec<Record>, Damage> {
        self.read(|view| {
            let segment = view.by_name(name);
            let segment =
                segment.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, format!("segment {name:?} does not exist")))?;
            // Read only as far as the segment's index covers: the writer may be in the middle of appending a record.
            let bytes = segment.summary().map_or(u64::MAX, |summary| summary.bytes);
            read_all(Scan::new(&segment.path, segment.first)?.upto(bytes))
        })
    }

    /// Returns the records that are still readable in a damaged segment.
    pub fn records_left(&self, name: &str) -> io::Result<Vec<Record>> {
        let _files = reading(&self.shared.files);
        match self.shared.view().by_name(name) {
            Some(segment) => {
                Ok(read_what_is_left(&segment.path, segment.first)?.into_iter().map(|(head, body)| head.with(body)).collect())
            }
            None => Ok(Vec::new()),
        }
    }
}

/// Reads all records of `file`, another replica's copy of the segment `name`. The file's own name does not matter.
pub fn records_in(file: &Path, name: &str) -> Result<Vec<Record>, Damage> {
    let first = names::segment_first(name).ok_or_else(|| Damage::new(file, 0, format!("invalid segment name {name:?}")))?;
    Scan::new(file, first).and_then(read_all).map_err(|error| Damage::of(&error, file))
}

fn read_all(mut scan: Scan) -> io::Result<Vec<Record>> {
    let mut records = Vec::new();
    while let Some(record) = scan.next()? {
        records.push(record.head.with(record.body));
    }
    Ok(records)
}

/// Iterates in log order over the readable records in the archives of stopped nodes, without duplicates. Changes no file.
#[derive(Debug, Default)]
pub struct Remains {
    files: BTreeSet<(u64, PathBuf)>,
    /// Records that were read but not yet returned. They wait here while an unread file could hold earlier records.
    read: BTreeMap<Position, Record>,
    /// Files with damaged records. Another node's archive directory may have intact copies of those records.
    pub damaged: Vec<PathBuf>,
    /// The log index up to which records may be missing in every archive directory; `None` if some directory has no gap. A gap
    /// arises when a replica starts from a snapshot.
    pub missing: Option<u64>,
    /// The log index of the newest record that was ever synced to any of the archive directories. That record may have expired.
    pub newest: u64,
}

impl Remains {
    /// Lists the files in these archive directories of one shard. A missing directory counts as empty.
    pub fn of(dirs: impl IntoIterator<Item = PathBuf>) -> io::Result<Self> {
        let (mut files, mut missing, mut newest) = (BTreeSet::new(), Vec::new(), 0);
        for dir in dirs.into_iter().filter(|dir| dir.exists()) {
            // If the file `synced` is damaged, ignore it.
            newest = newest.max(Synced::read(&dir).ok().and_then(|synced| synced.last).map_or(0, |(index, _)| index));
            missing.push(crate::gap::in_directory(&dir)?);
            for extension in [names::SEGMENT, names::OLD, names::GOT] {
                let firsts = names::list(&dir, extension)?.into_iter();
                files.extend(firsts.map(|first| (first, names::path(&dir, first, extension))));
            }
        }
        let missing = missing.into_iter().min().flatten();
        Ok(Self { files, missing, newest, ..Self::default() })
    }

    /// Adds a record for the iterator to return. The record need not come from one of the archive directories.
    pub fn add(&mut self, record: Record) {
        let known = self.read.entry((record.index, record.part)).or_insert_with(|| record.clone());
        // An empty body means that the record was wiped. The wiped copy wins, because a wipe applies to every replica.
        if record.body.is_empty() {
            *known = record;
        }
    }
}

impl Iterator for Remains {
    type Item = io::Result<Record>;

    fn next(&mut self) -> Option<io::Result<Record>> {
        loop {
            // `unread` is the lowest log index in the files not yet read. Records below it can be returned without breaking the
            // log order.
            let unread = self.files.first().map(|(first, _)| *first);
            if let Some(next) = self.read.first_entry().filter(|next| unread.is_none_or(|unread| next.key().0 < unread)) {
                return Some(Ok(next.remove()));
            }
            let (first, path) = self.files.pop_first()?;
            match read_around_damage(&path, first) {
                Ok((records, is_damaged)) => {
                    records.into_iter().for_each(|(head, body)| self.add(head.with(body)));
                    self.damaged.extend(is_damaged.then_some(path));
                }
                Err(error) => return Some(Err(error)),
            }
        }
    }
}
