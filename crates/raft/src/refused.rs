//! The file `refused`, which marks a directory as an old copy. Without it, the node could get in at a later start, while the peers
//! that know of the loss are away.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

use crate::OpenError;

const FILE: &str = "refused";

/// Marks the directory. The file counts even if a full disk or a crash leaves it empty.
pub(crate) fn mark(dir: &Path, reason: &str) -> io::Result<()> {
    let mut file = File::create(dir.join(FILE))?;
    File::open(dir)?.sync_all()?;

    writeln!(file, "{reason}")?;
    file.sync_all()
}

/// Fails if the directory is marked. Only a start calls this, so that a salvage can still read the directory.
pub(crate) fn check(dir: &Path) -> Result<(), OpenError> {
    let file = dir.join(FILE);
    if !file.exists() {
        return Ok(());
    }

    let bytes = fs::read(&file).map_err(OpenError::io("read", &file))?;
    let reason = match String::from_utf8_lossy(&bytes).trim() {
        "" => "it is an old copy. Mount the node's current volume, or start it as a new node under a new id.".to_owned(),
        reason => reason.to_owned(),
    };
    Err(OpenError::Refused { file, reason })
}
