//! `conclave backup salvage`: builds a backup from the data directories of stopped nodes.

use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};

use conclave_daemon::admin::call::CliError;
use conclave_daemon::run::data_directory;
use conclave_node::storage::backup::{self, Omissions, SalvageError};

use super::output::Output;
use super::{is_standard, refused};
use crate::cli::bulk::NodeDisk;
use crate::complaint::complain;

pub(super) fn salvage(file: &Path, dirs: &[PathBuf], without: Omissions<'_>, out: &mut impl Write) -> Result<(), CliError> {
    // No node runs, and a salvage may need all the space that there is.
    let mut output = Output::open(file, &NodeDisk::default())?;
    // Remove duplicates: opening a directory locks it, so opening it again would fail.
    let mut dirs: Vec<PathBuf> = dirs.iter().map(|dir| dir.canonicalize().unwrap_or_else(|_| dir.clone())).collect();
    dirs.sort();
    dirs.dedup();
    match backup::salvage(&dirs, without, &mut output, &mut |line| complain(&line)) {
        Err(SalvageError::Output(cause)) if cause.kind() == ErrorKind::StorageFull && !without.files => {
            return Err(refused(format!("{}. Use a larger disk, or add --no-files", output.failed(&cause))));
        }
        Err(SalvageError::Output(cause)) => return Err(output.failed(&cause)),
        Err(SalvageError::Unreadable(dir, why)) => {
            let error = data_directory::check(&dir).err().filter(|_| dir.exists());
            return Err(refused(format!(
                "nothing was salvaged: {}",
                error.unwrap_or_else(|| SalvageError::Unreadable(dir, why).to_string())
            )));
        }
        Err(error) => return Err(refused(format!("nothing was salvaged: {error}"))),
        Ok(()) => output.keep()?,
    }
    if is_standard(file) {
        return Ok(());
    }
    let file = file.display();
    writeln!(out, "backup written to {file}. Restore it with: conclave backup restore {file} --dir DIR").map_err(CliError::Output)
}
