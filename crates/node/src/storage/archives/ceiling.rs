//! Copies never evict. A node that a restore, a fetch or a new replica leaves above `archive_bytes_max` evicts against a higher
//! limit, its *ceiling*. It would not do to let only writes evict: the next message would then delete the whole excess.
//!
//! The ceiling is at most a ninth above the archives' size, so it sinks with them. It ends when they are within the setting.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use conclave_raft::directory::{self, DEFAULT_MODE, Durability};
use tracing::warn;

use crate::planted::{self, Bug};

/// The file has the ceiling and the setting, in decimal bytes. Any other content keeps all that the archives hold at the start.
const FILE: &str = "ceiling";

/// The ceiling is `1 / HEADROOM_PARTS` above the size, so a copy leaves as much room for new messages as an eviction does.
const HEADROOM_PARTS: u64 = 9;

/// The file may be off by `1 / TOLERANCE_PARTS`, which is far within the headroom. Otherwise each small copy would cost two syncs.
const TOLERANCE_PARTS: u64 = 100;

/// Gives the restored archives in `dir` a ceiling. Only the running node knows the setting, so its first start fills the file.
pub(crate) fn mark_restored(dir: &Path) -> io::Result<()> {
    replace_file(dir, "")
}

#[derive(Default)]
pub(super) struct Ceiling {
    dir: PathBuf,
    /// `archive_bytes_max`; 0 for no limit, and until the node knows it.
    setting: u64,
    bytes: Option<u64>,
    stored: Option<Stored>,
    /// `bytes` for other threads; 0 for `None`.
    pub published: Arc<AtomicU64>,
}

/// The content of the file.
#[derive(Clone, Copy)]
struct Stored {
    bytes: u64,
    setting: u64,
}

impl Ceiling {
    /// `dir` holds the archives of all shards.
    pub fn read(dir: &Path) -> Ceiling {
        let unknown = Stored { bytes: u64::MAX, setting: 0 };
        let stored = match fs::read_to_string(dir.join(FILE)) {
            Err(cause) if cause.kind() == ErrorKind::NotFound => None,
            read => Some(read.ok().as_deref().and_then(Stored::parse).unwrap_or(unknown)),
        };
        Ceiling { dir: dir.to_owned(), setting: 0, bytes: stored.map(|stored| stored.bytes), stored, published: Arc::default() }
    }

    /// `archive_bytes_max`; `None` if there is no limit.
    pub fn setting(&self) -> Option<u64> {
        (self.setting > 0).then_some(self.setting)
    }

    /// The size above which the node evicts.
    pub fn limit(&self) -> Option<u64> {
        self.setting().map(|setting| self.bytes.unwrap_or(setting))
    }

    /// Takes the setting from meta, which must have caught up. An operator who lowers it wants space, so that ends the ceiling.
    pub fn follow_setting(&mut self, setting: u64, size: u64) {
        let former = self.setting().or(self.stored.map(|stored| stored.setting));
        self.setting = setting;

        if setting == 0 || Some(setting) < former {
            self.set(None);
        } else {
            self.lower_for(size);
        }
    }

    /// Call this before a copy takes the archives to `size`.
    pub fn raise_for(&mut self, size: u64) {
        if self.setting().is_some() {
            self.set(self.bytes.max(self.needed_for(size)));
        }
    }

    /// Call this when the archives may have shrunk to `size`.
    pub fn lower_for(&mut self, size: u64) {
        if self.setting().is_some() {
            self.set(self.bytes.min(self.needed_for(size)));
        }
    }

    fn needed_for(&self, size: u64) -> Option<u64> {
        (size > self.setting).then(|| size.saturating_add(size / HEADROOM_PARTS))
    }

    fn set(&mut self, bytes: Option<u64>) {
        self.bytes = bytes.filter(|bytes| *bytes > self.setting && !planted::is(Bug::CopiesEvict));
        self.published.store(self.bytes.unwrap_or(0), Ordering::Relaxed);

        let wanted = self.bytes.map(|bytes| Stored { bytes, setting: self.setting });
        match self.store(wanted) {
            Ok(stored) => self.stored = stored,
            // A node with a full disk must go on, because it may be about to free space. The next measurement retries.
            Err(cause) => warn!(
                "could not write {}: {cause}; a restart may delete the messages above `archive_bytes_max`, so check the disk",
                self.dir.join(FILE).display()
            ),
        }
    }

    /// Returns what the file has afterwards.
    fn store(&self, wanted: Option<Stored>) -> io::Result<Option<Stored>> {
        match (self.stored, wanted) {
            (Some(stored), Some(wanted)) if stored.is_close_to(wanted) => return Ok(self.stored),
            (_, Some(Stored { bytes, setting })) => replace_file(&self.dir, &format!("{bytes} {setting}\n"))?,
            (Some(_), None) if self.dir.join(FILE).exists() => fs::remove_file(self.dir.join(FILE))?,
            (_, None) => {}
        }
        Ok(wanted)
    }
}

impl Stored {
    fn parse(text: &str) -> Option<Stored> {
        let (bytes, setting) = text.strip_suffix('\n')?.split_once(' ')?;
        Some(Stored { bytes: bytes.parse().ok()?, setting: setting.parse().ok()? })
    }

    fn is_close_to(self, other: Stored) -> bool {
        self.setting == other.setting && self.bytes.abs_diff(other.bytes) <= other.bytes / TOLERANCE_PARTS
    }
}

fn replace_file(dir: &Path, text: &str) -> io::Result<()> {
    directory::replace_file(&dir.join(FILE), text.as_bytes(), DEFAULT_MODE, Durability::Synced)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_keeps_the_ceiling_unless_the_setting_was_lowered_or_suffices() {
        for (file, setting, size, limit) in [
            ("1000 500\n", 500, 950, Some(1000)),
            ("1000 500\n", 600, 950, Some(1000)),
            ("1000 500\n", 500, 720, Some(800)),
            ("1000 500\n", 500, 490, Some(500)),
            ("1000 500\n", 499, 950, Some(499)),
            ("1000 500\n", 1010, 1020, Some(1010)),
            ("1000 500\n", 0, 950, None),
            ("", 500, 1800, Some(2000)),
            ("1000 5", 500, 1800, Some(2000)),
            ("1\0 -\n", 500, 1800, Some(2000)),
        ] {
            let dir = tempfile::tempdir().unwrap();
            replace_file(dir.path(), file).unwrap();

            for _start in 0..2 {
                let mut ceiling = Ceiling::read(dir.path());
                ceiling.lower_for(0);
                ceiling.follow_setting(setting, size);
                assert_eq!(ceiling.limit(), limit, "{file:?} {setting} {size}");
                assert_eq!(dir.path().join(FILE).exists(), limit > Some(setting));
            }
        }
    }
}
