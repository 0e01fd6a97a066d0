//! The destination of a new backup. A file gets its final name only when it is complete.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use conclave_config::Need;
use rustix::fs::{fstatvfs, statvfs};
use tempfile::NamedTempFile;

use super::{is_standard, no_terminal, refused};
use crate::admin::backup::BackupSpace;
use crate::admin::call::CliError;

/// The destination of a new backup. Dropping it before [`Output::keep`] deletes what was written.
pub(super) struct Output {
    to: To,
    /// What error messages call this destination.
    name: String,
}

enum To {
    /// A destination that is written directly: standard output, a pipe or a device.
    Through(File),
    /// A temporary file, readable only by its owner, and the backup's final path. The file is renamed when the backup is
    /// complete.
    File(BufWriter<NamedTempFile>, PathBuf),
}

impl Output {
    /// Opens `file` as the destination of a backup. An existing file is replaced only when the new backup is complete.
    pub fn open(file: &Path) -> Result<Output, CliError> {
        let name = if is_standard(file) { "standard output".to_owned() } else { file.display().to_string() };
        let to = open(file).map_err(|cause| refused(format!("cannot write {name}: {}", Need::Visit.explain(file, &cause))))?;
        Ok(Output { to, name })
    }

    /// Measures the destination's disk. `None` for a pipe, a device, or a file system that reports no size.
    pub fn space(&self, data_directory: &Path) -> Option<BackupSpace> {
        let file = match &self.to {
            To::Through(file) => file,
            To::File(file, _) => file.get_ref().as_file(),
        };
        let device = file.metadata().ok().filter(fs::Metadata::is_file)?.dev();
        let disk = fstatvfs(file).ok().filter(|disk| disk.f_blocks > 0)?;

        let is_same_device = data_directory.metadata().is_ok_and(|data| data.dev() == device);
        // Subvolumes of Btrfs and datasets of ZFS are different devices with common free space.
        let is_same_pool = statvfs(data_directory).is_ok_and(|data| data.f_bavail == disk.f_bavail);
        Some(BackupSpace {
            further_backups: 0,
            free_bytes: disk.f_bavail.saturating_mul(disk.f_frsize),
            is_shared: is_same_device || is_same_pool,
        })
    }

    /// Completes the backup. If it went to a temporary file, syncs that file to disk and gives it its final name.
    pub fn keep(self) -> Result<(), CliError> {
        let name = self.name;
        let kept = match self.to {
            To::Through(mut to) => to.flush(),
            To::File(file, path) => keep(file, &path),
        };
        kept.map_err(|cause| refused(failed(&name, &cause)))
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

fn open(file: &Path) -> io::Result<To> {
    if is_standard(file) {
        return Ok(To::Through(no_terminal(io::stdout())?.as_fd().try_clone_to_owned()?.into()));
    }
    let path = match fs::metadata(file) {
        Ok(there) if there.is_dir() => return Err(io::Error::other("it is a directory; specify a file")),
        // A device or a pipe must not be replaced.
        Ok(there) if !there.is_file() => return Ok(To::Through(no_terminal(File::options().write(true).open(file)?)?)),
        // Replace the target of a symlink, not the symlink.
        Ok(_) => fs::canonicalize(file)?,
        Err(_) => file.to_owned(),
    };
    let name = path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
    let unfinished = tempfile::Builder::new().prefix(&format!("{name}.")).suffix(".part").tempfile_in(folder(&path))?;
    Ok(To::File(BufWriter::new(unfinished), path))
}

/// Syncs a temporary file, and renames it to `path`.
pub(crate) fn keep(file: BufWriter<NamedTempFile>, path: &Path) -> io::Result<()> {
    let file = file.into_inner().map_err(io::IntoInnerError::into_error)?;
    file.as_file().sync_all()?;
    file.persist(path)?;
    File::open(folder(path))?.sync_all()
}

fn folder(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}
