//! Copies of nodes' disks, as snapshots of their machines would have them.

use std::path::{Path, PathBuf};
use std::{fs, io};

use conclave_archive::write_sparse;
use conclave_node::membership::raft_dir;

use super::Arena;
use super::flow::lock;

impl Arena {
    /// Copies the directory of a node, running or not, to a spare volume.
    pub fn copy_volume(&self, node: u32) -> Result<(), String> {
        let spare = self.spare_volume(node);
        if spare.exists() {
            fs::remove_dir_all(&spare).map_err(|error| format!("{}: {error}", spare.display()))?;
        }
        self.copy_frozen(node, &self.node_dir(node), &spare)
    }

    /// Exchanges the directory of a stopped node with its spare volume.
    pub fn swap_volumes(&self, node: u32) -> Result<(), String> {
        let dir = self.node_dir(node);
        let spare = self.spare_volume(node);
        let aside = dir.with_extension("swapped");
        for (from, to) in [(&dir, &aside), (&spare, &dir), (&aside, &spare)] {
            fs::rename(from, to).map_err(|error| format!("{}: {error}", from.display()))?;
        }

        // The disk's journal of unsynced writes is about the other volume.
        self.with(node, |node| node.base.disk.forgive().map_err(|error| error.to_string()))
    }

    fn spare_volume(&self, node: u32) -> PathBuf {
        self.node_dir(node).with_extension("spare")
    }

    /// Turns [`Arena::copy_logs`] on.
    pub(super) fn keep_log_copies(&mut self) {
        self.log_copies.get_or_insert_default();
    }

    /// Copies the logs of all members for the judge, before replicas move. Once logs are purged, a new replica gets no old
    /// entries, and these vanish with the last old replica.
    pub(super) fn copy_logs(&self) -> Result<(), String> {
        let Some(copies) = &self.log_copies else { return Ok(()) };
        let mut copies = lock(copies);
        for (node, dir) in self.node_dirs() {
            if raft_dir(&dir).exists() {
                let copy = self.dir().join(format!("logs{}", copies.len()));
                self.copy_frozen(node, &raft_dir(&dir), &raft_dir(&copy))?;
                copies.push(copy);
            }
        }
        Ok(())
    }

    /// The directories that [`Arena::copy_logs`] has made, the oldest first.
    pub(super) fn log_copies(&self) -> Vec<PathBuf> {
        self.log_copies.as_ref().map(|copies| lock(copies).clone()).unwrap_or_default()
    }

    /// Freezes the node meanwhile, so that the copy is what a crash would leave.
    pub(super) fn copy_frozen(&self, node: u32, from: &Path, to: &Path) -> Result<(), String> {
        let copy = || copy_dir(from, to).map_err(|error| format!("{}: {error}", from.display()));
        self.with(node, |node| match &mut node.process {
            Some(process) if !process.frozen => {
                process.freeze()?;
                let copied = copy();
                process.thaw().and(copied)
            }
            _ => copy(),
        })
    }
}

/// Leaves out sockets, and the zeros that fill most of a log segment.
pub(super) fn copy_dir(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    fs::set_permissions(to, from.metadata()?.permissions())?;

    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let metadata = entry.metadata()?;
        let target = to.join(entry.file_name());
        if metadata.is_dir() {
            copy_dir(&entry.path(), &target)?;
        } else if metadata.is_file() {
            let file = fs::File::create_new(&target)?;
            file.set_permissions(metadata.permissions())?;
            write_sparse(&file, &fs::read(entry.path())?, 0)?;
        }
    }
    Ok(())
}
