//! The empty file `unwiped` says that an adopted segment may hold records that are still to be wiped. It lets the caller repeat
//! its wipes after a crash.

use std::io;

use crate::archive::Archive;
use crate::disk::{self, File};

const NAME: &str = "unwiped";

impl Archive {
    /// Call this before an adoption. The marker is on disk when this returns.
    pub fn mark_unwiped(&self) -> io::Result<()> {
        File::create(&self.dir.join(NAME))?.sync()?;
        disk::sync_dir(&self.dir)
    }

    /// Whether the marker exists, or may exist.
    pub fn is_unwiped(&self) -> bool {
        self.dir.join(NAME).try_exists().unwrap_or(true)
    }

    /// Call this when the wipes are synced. The removal needs no sync, because wipes can be repeated.
    pub fn clear_unwiped(&self) -> io::Result<()> {
        disk::remove(&self.dir.join(NAME))
    }
}
