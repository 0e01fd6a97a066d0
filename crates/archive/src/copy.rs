//! Everything that an archive has, in the order of the log, for a backup.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use crate::damage::Damage;
use crate::reader::Reader;
use crate::salvaging::{read_around_damage, read_what_is_left};
use crate::segment_file::Scan;
use crate::shared::reading;
use crate::synced::Synced;
use crate::{Position, Record, names};

impl Reader {
    /// The names of the segments that [`segments`](Self::segments) leaves out, because they are damaged.
    pub fn damaged_segments(&self) -> Vec<String> {
        let _files = reading(&self.shared.files);
        let view = self.shared.view();
        let damaged = view.segments.iter().filter(|segment| self.shared.damage_of(&segment.path).is_some());
        damaged.map(|segment| names::segment_name(segment.first)).collect()
    }

    /// All records of a segment.
    pub fn records(&self, name: &str) -> Result<Vec<Record>, Damage> {
        self.read(|view| {
            let segment = view.by_name(name);
            let segment =
                segment.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, format!("segment {name:?} does not exist")))?;
            // A record may be behind it that is just being written.
            let bytes = segment.summary().map_or(u64::MAX, |summary| summary.bytes);
            read_all(Scan::new(&segment.path, segment.first)?.upto(bytes))
        })
    }

    /// The records of a damaged segment that can still be read.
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

/// All records of a segment that came from another replica. The file may have any name.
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

/// Everything that can still be read in the directories of nodes that do not run, each record once. No file is changed.
#[derive(Debug, Default)]
pub struct Remains {
    files: BTreeSet<(u64, PathBuf)>,
    /// Read, and perhaps not yet in their order.
    read: BTreeMap<Position, Record>,
    /// Files that have damage among their records. Another directory may have those.
    pub damaged: Vec<PathBuf>,
    /// Up to which entry all directories may lack records, because their nodes began in the middle.
    pub missing: Option<u64>,
    /// The entry of the newest record that was ever in one of the directories, also if it was too old to be kept.
    pub newest: u64,
}

impl Remains {
    /// Of the archives of one shard. One that is not there has nothing.
    pub fn of(dirs: impl IntoIterator<Item = PathBuf>) -> io::Result<Self> {
        let (mut files, mut missing, mut newest) = (BTreeSet::new(), Vec::new(), 0);
        for dir in dirs.into_iter().filter(|dir| dir.exists()) {
            // A damaged mark says nothing.
            newest = newest.max(Synced::read(&dir).ok().and_then(|synced| synced.last).map_or(0, |(index, _)| index));
            missing.push(crate::missing::in_directory(&dir)?);
            for extension in [names::SEGMENT, names::OLD, names::GOT] {
                let firsts = names::list(&dir, extension)?.into_iter();
                files.extend(firsts.map(|first| (first, names::path(&dir, first, extension))));
            }
        }
        let missing = missing.into_iter().min().flatten();
        Ok(Self { files, missing, newest, ..Self::default() })
    }

    /// Adds a record that is elsewhere.
    pub fn add(&mut self, record: Record) {
        let known = self.read.entry((record.index, record.part)).or_insert_with(|| record.clone());
        // What was wiped on one node was to be wiped on all.
        if record.body.is_empty() {
            *known = record;
        }
    }
}

impl Iterator for Remains {
    type Item = io::Result<Record>;

    fn next(&mut self) -> Option<io::Result<Record>> {
        loop {
            // Only segments that begin later can hold what is behind this.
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
