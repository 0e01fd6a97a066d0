//! Empty files that remind the caller of unfinished work after a crash.

use std::io;
use std::sync::atomic::Ordering;

use crate::archive::Archive;
use crate::disk::{self, File};
use crate::reader::ArchiveReader;

/// Records from another replica may still have to be wiped.
const UNWIPED: &str = "unwiped";

/// Another replica may have records that this archive lacks without knowing it.
const UNCOMPARED: &str = "uncompared";

impl Archive {
    /// Call this before an adoption or a merge. The marker is on disk when this returns.
    pub fn mark_unwiped(&self) -> io::Result<()> {
        self.create_marker(UNWIPED)
    }

    /// Whether the marker exists, or may exist.
    pub fn is_unwiped(&self) -> bool {
        self.has_marker(UNWIPED)
    }

    /// Call this when the wipes are synced. The removal needs no sync, because wipes can be repeated.
    pub fn clear_unwiped(&self) -> io::Result<()> {
        disk::remove(&self.dir.join(UNWIPED))
    }

    /// Asks for a comparison with all other replicas. The marker is on disk when this returns.
    pub fn mark_uncompared(&self) -> io::Result<()> {
        self.create_marker(UNCOMPARED)?;
        self.shared.uncompared.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    /// Call this after a comparison, with the value that [`ArchiveReader::uncompared`] had before it. A later request stays.
    pub fn clear_uncompared(&self, requests: u64) -> io::Result<()> {
        if self.reader().uncompared() == requests {
            disk::remove(&self.dir.join(UNCOMPARED))?;
            self.shared.uncompared.store(0, Ordering::Relaxed);
        }
        Ok(())
    }

    pub(crate) fn load_uncompared(&self) {
        self.shared.uncompared.store(self.has_marker(UNCOMPARED).into(), Ordering::Relaxed);
    }

    fn create_marker(&self, name: &str) -> io::Result<()> {
        File::create(&self.dir.join(name))?.sync()?;
        disk::sync_dir(&self.dir)
    }

    fn has_marker(&self, name: &str) -> bool {
        self.dir.join(name).try_exists().unwrap_or(true)
    }
}

impl ArchiveReader {
    /// How often a comparison with the other replicas was asked for since the last one.
    pub fn uncompared(&self) -> u64 {
        self.shared.uncompared.load(Ordering::Relaxed)
    }
}
