//! The names of the files. The twenty digits are the index of the segment's first record.
//!
//! ```text
//! 00000000000000000017.seg     records
//! 00000000000000000017.idx     where the records of each owner are; written when the segment closes
//! 00000000000000000017.got     a segment from another replica that is being adopted
//! 00000000000000000017.old     a segment whose records are being appended again
//! floor                        the index up to which records have expired or were evicted
//! missing                      the index up to which records must be fetched from another replica
//! synced                       the list of segments, and the synced length of the open one
//! uncompared                   exists from the end of a gap or a loss until all replicas have been compared
//! unwiped                      exists from before an adoption until the wipes have been repeated
//! *.new                        a temporary file, renamed when it is complete
//! ```

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

pub const SEGMENT: &str = "seg";
pub const INDEX: &str = "idx";
pub const GOT: &str = "got";
pub const OLD: &str = "old";
const UNFINISHED: &str = "new";

/// The number of decimal digits in `u64::MAX`.
const DIGITS: usize = 20;

pub fn path(dir: &Path, first: u64, extension: &str) -> PathBuf {
    dir.join(format!("{first:0DIGITS$}.{extension}"))
}

pub fn segment_name(first: u64) -> String {
    format!("{first:0DIGITS$}.{SEGMENT}")
}

/// Parses a segment's name into the log index of its first record. Parsing is strict to prevent path traversal, because the name
/// may come from another node.
pub fn segment_first(name: &str) -> Option<u64> {
    first(name, SEGMENT)
}

/// Parses the name of any file of a segment, whatever its extension. Returns the log index of the segment's first record.
pub fn first_of(path: &Path) -> Option<u64> {
    first(path.file_name()?.to_str()?, path.extension()?.to_str()?)
}

pub fn unfinished(path: &Path) -> PathBuf {
    path.with_extension(UNFINISHED)
}

/// Lists the files with this extension by the log index in their names, ascending.
pub fn list(dir: &Path, extension: &str) -> io::Result<BTreeSet<u64>> {
    let mut found = BTreeSet::new();
    for entry in fs::read_dir(dir)? {
        found.extend(entry?.file_name().to_str().and_then(|name| first(name, extension)));
    }
    Ok(found)
}

/// Removes the temporary files that a crash left behind.
pub fn remove_unfinished(dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == UNFINISHED) {
            crate::disk::remove(&path)?;
        }
    }
    Ok(())
}

fn first(name: &str, extension: &str) -> Option<u64> {
    let digits = name.strip_suffix(extension)?.strip_suffix('.')?;
    let is_number = digits.len() == DIGITS && digits.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| digits.parse().ok()).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_very_name_of_a_segment_is_one() {
        assert_eq!(segment_first(&segment_name(17)), Some(17));
        assert_eq!(segment_first(&segment_name(u64::MAX)), Some(u64::MAX));
        let bad = [
            "",
            "17.seg",
            "../00000000000000000017.seg",
            "00000000000000000017.idx",
            "+0000000000000000017.seg",
            "99999999999999999999.seg",
        ];
        for name in bad {
            assert_eq!(segment_first(name), None, "{name}");
        }
    }
}
