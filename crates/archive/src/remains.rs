//! Merges the archive directories of stopped nodes, for a salvage.

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::path::PathBuf;

use crate::merge::{Conflict, Merge};
use crate::record::RecordHeader;
use crate::segment_copy::{SegmentCopy, StoredRecord};
use crate::sync_mark::Synced;
use crate::{Record, disk, names};

/// Iterates in log order over the readable records in the archives of stopped nodes, without duplicates. Changes no file.
#[derive(Debug, Default)]
pub struct Remains {
    files: BTreeSet<(u64, PathBuf)>,
    /// Records wait here while an unread file could hold earlier records.
    merge: Merge,
    ready: VecDeque<Record>,
    /// The first contradiction between the directories among the records so far.
    pub conflict: Option<Conflict>,
    /// Files with damaged records. Another node's archive directory may have intact copies of those records.
    pub damaged: Vec<PathBuf>,
    /// The log index up to which records may be missing in every archive directory; `None` if some directory has them all. A gap
    /// arises when a replica starts from a snapshot.
    pub missing: Option<u64>,
    /// The log index of the newest record that was ever synced to any of the archive directories. That record may have expired.
    pub newest: u64,
}

impl Remains {
    /// Lists the files in these archive directories of one shard. A missing directory counts as empty.
    pub fn of(dirs: impl IntoIterator<Item = PathBuf>) -> io::Result<Self> {
        let mut files = BTreeSet::new();
        let mut gaps = Vec::new();
        let mut newest = 0;
        let mut complete_upto = 0;
        for dir in dirs.into_iter().filter(|dir| dir.exists()) {
            // If the file `synced` is damaged, ignore it.
            let last = Synced::read(&dir).ok().and_then(|synced| synced.last).map_or(0, |(index, _)| index);
            newest = newest.max(last);
            match crate::gap::in_directory(&dir)? {
                Some(upto) => gaps.push(upto),
                None => complete_upto = complete_upto.max(last),
            }

            for extension in [names::SEGMENT, names::OLD, names::GOT] {
                let firsts = names::list(&dir, extension)?.into_iter();
                files.extend(firsts.map(|first| (first, names::path(&dir, first, extension))));
            }
        }

        // The archive of a former voter has no gap, but may end early.
        let missing = gaps.into_iter().min().filter(|upto| *upto > complete_upto);
        Ok(Self { files, missing, newest, ..Self::default() })
    }

    /// Adds a record for the iterator to return. The record need not come from one of the archive directories.
    pub fn add(&mut self, record: Record) {
        self.merge.add_record(StoredRecord { head: RecordHeader::of(&record), body: record.body });
    }
}

impl Iterator for Remains {
    type Item = io::Result<Record>;

    fn next(&mut self) -> Option<io::Result<Record>> {
        loop {
            if self.ready.is_empty() {
                let unread_from = self.files.first().map_or(u64::MAX, |(first, _)| *first);
                self.ready = self.merge.take_before(unread_from).into();
                self.conflict = self.merge.conflict();
            }
            if let Some(record) = self.ready.pop_front() {
                return Some(Ok(record));
            }

            let (first, path) = self.files.pop_first()?;
            let copy = match SegmentCopy::read(&path, first) {
                Ok(copy) => copy,
                Err(error) => return Some(Err(error)),
            };
            if copy.has_hole || copy.records.is_empty() && disk::length(&path) > 0 {
                self.damaged.push(path);
            }
            self.merge.add(copy);
        }
    }
}
