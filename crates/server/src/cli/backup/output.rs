//! The destination of a new backup. A file gets its final name only when it is complete.

use std::fs::{self, File};
use std::io::{self, BufReader, Write};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};

use conclave_config::Need;
use conclave_daemon::admin::call::CliError;
use conclave_node::storage::backup::{BackupHeader, BackupReader, Contents, begins_like_backup};
use conclave_raft::directory::sync_parent;
use conclave_xmpp::Timestamp;

use super::{is_standard, no_terminal, refused};
use crate::cli::bulk::{Metered, NodeDisk, PartFile, Space, folder_of};
use crate::complaint::complain;

/// What follows the name of a backup that lacks data.
pub(super) const INCOMPLETE: &str = ".incomplete";

/// The destination of a new backup. Dropping it before [`Output::keep`] deletes what was written.
pub(super) struct Output {
    to: To,
    /// What error messages call this destination.
    name: String,
}

enum To {
    /// A destination that is written directly: standard output, a pipe or a device.
    Through(Metered<File>),
    /// A temporary file, and the backup's final path.
    File(PartFile, PathBuf),
}

impl Output {
    /// Opens `file` as the destination of a backup. An existing backup is replaced only when the new one is complete.
    pub fn open(file: &Path, disk: &NodeDisk) -> Result<Output, CliError> {
        let name = if is_standard(file) { "standard output".to_owned() } else { file.display().to_string() };
        let to =
            open(file, disk).map_err(|cause| refused(format!("cannot write {name}: {}", Need::Visit.explain(file, &cause))))?;
        Ok(Output { to, name })
    }

    pub fn space(&self, disk: &NodeDisk) -> Option<Space> {
        disk.space_at(match &self.to {
            To::Through(file) => file.get_ref(),
            To::File(file, _) => file.as_file(),
        })
    }

    /// Gives the backup that this one would replace a dated name, if it has something that this one lacks.
    pub fn spare_replaced(&mut self, head: &BackupHeader, contents: &Contents) -> Result<(), CliError> {
        let To::File(file, path) = &mut self.to else { return Ok(()) };
        let Some((time, reason)) = reason_to_spare(path, head, contents) else { return Ok(()) };

        let date = Timestamp(time.saturating_mul(1000)).to_string().replace(['-', ':'], "").replace(".000", "");
        let dated = with_suffix(path, &format!(".{date}"));
        file.sync().and_then(|()| fs::rename(&path, &dated)).map_err(|cause| refused(failed(&self.name, &cause)))?;
        complain(&format!("the earlier backup stays as {}, because {reason}", dated.display()));

        // Otherwise a power loss could undo this rename but keep the next one, which would replace the earlier backup.
        sync_parent(&dated).map_err(|cause| refused(failed(&self.name, &cause)))
    }

    /// Completes the backup.
    pub fn keep(self) -> Result<(), CliError> {
        self.keep_as("").map(drop)
    }

    /// Completes the backup, with `suffix` after its name. Returns its path, unless it was written directly.
    pub fn keep_as(self, suffix: &str) -> Result<Option<PathBuf>, CliError> {
        let kept = match self.to {
            To::Through(mut to) => to.flush().map(|()| None),
            To::File(file, path) => {
                let path = with_suffix(&path, suffix);
                file.keep(&path).map(|()| Some(path))
            }
        };
        kept.map_err(|cause| refused(failed(&self.name, &cause)))
    }

    /// The error for a failed write.
    pub fn failed(&self, cause: &io::Error) -> CliError {
        refused(failed(&self.name, cause))
    }
}

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match &mut self.to {
            To::Through(to) => to.write(bytes),
            To::File(file, _) => file.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match &mut self.to {
            To::Through(to) => to.flush(),
            To::File(file, _) => file.flush(),
        }
    }
}

fn failed(name: &str, cause: &io::Error) -> String {
    format!("cannot write {name}: {cause}. No backup was created")
}

fn open(file: &Path, disk: &NodeDisk) -> io::Result<To> {
    let through = |to: File| Ok(To::Through(disk.meter(to.try_clone()?, to)));
    if is_standard(file) {
        return through(no_terminal(io::stdout())?.as_fd().try_clone_to_owned()?.into());
    }

    let path = match fs::metadata(file) {
        Ok(there) if there.is_dir() => return Err(io::Error::other("it is a directory; specify a file")),
        // A device or a pipe must not be replaced.
        Ok(there) if !there.is_file() => return through(no_terminal(File::options().write(true).open(file)?)?),
        Ok(there) if there.len() > 0 && !begins_like_backup(File::open(file)?)? => {
            return Err(io::Error::other("it exists, and is not a backup; choose another name, or delete it first"));
        }
        // Replace the target of a symlink, not the symlink.
        Ok(_) => fs::canonicalize(file)?,
        Err(_) => file.to_owned(),
    };
    let name = path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
    Ok(To::File(PartFile::create(folder_of(&path), &format!("{name}."), disk)?, path))
}

/// When the backup at `path` was made, and why the new one must not replace it.
fn reason_to_spare(path: &Path, new: &BackupHeader, contents: &Contents) -> Option<(u64, &'static str)> {
    let (old, mut reader) = BackupReader::open(BufReader::new(File::open(path).ok()?)).ok()?;
    if old.cluster != new.cluster {
        return Some((old.time, "it is of another cluster"));
    }

    let lacks_files = contents.files == 0 && contents.files_named > 0;
    (lacks_files && Contents::read(&mut reader).ok()?.files > 0).then_some((old.time, "only it has the uploaded files"))
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut path = path.as_os_str().to_owned();
    path.push(suffix);
    path.into()
}
