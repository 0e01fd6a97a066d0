//! Continues a log at a later index after [`crate::accept_loss`], so that no new entry gets the index of a lost one.

use std::fs::{self, File};
use std::path::Path;
use std::sync::mpsc;

use bytes::Bytes;
use prost::Message as _;

use crate::{GroupId, KeyChange, OpenError, Stopped, consensus, disk, wire};

/// This empty file exists from before entries are discarded until the logs have jumped. So an interrupted repair can be repeated.
const ENTRIES_LOST: &str = "entries_lost";

pub(crate) fn mark_entries_lost(dir: &Path) -> Result<(), OpenError> {
    let mark = dir.join(ENTRIES_LOST);
    File::create(&mark).and_then(|_| File::open(dir)?.sync_all()).map_err(OpenError::io("write", &mark))
}

/// Whether [`crate::accept_loss`] has discarded entries in `dir`, and [`Stopped::finish_jumps`] has not followed.
pub fn has_lost_entries(dir: &Path) -> bool {
    dir.join(ENTRIES_LOST).exists()
}

impl Stopped {
    /// Lets the group's log continue after `index`, with this node as the only voter. `changes` are what all of
    /// [`Stopped::entries`] make of the checkpoint. Do not read the group afterwards.
    ///
    /// # Errors
    /// The log or the state cannot be written.
    pub fn jump(&self, group: GroupId, index: u64, changes: Vec<KeyChange>) -> Result<(), OpenError> {
        let failed = |reason: String| disk::unreadable(self.dir(), reason);
        let (Some(log), Some(state)) = (&self.log, &self.state) else { return Err(failed(self.faults().join("; "))) };

        // Raft compares log ids by their leaders first.
        let term = self.replicas().get(&group).map_or(0, |last| last.term);
        let node = if term == 0 { 0 } else { self.node().0 };
        let id = Bytes::from(wire::LogId { term, node, index }.encode_to_vec());
        let note = consensus::alone_at(id.clone(), self.node()).map_err(|error| failed(error.to_string()))?;

        // As with a snapshot, the state goes to disk first. If the purge does not follow, the next start makes up for it.
        let (saved, is_saved) = mpsc::channel();
        let done = Box::new(move |_| _ = saved.send(()));
        state.save(group.0, index, note, changes, done).map_err(|error| disk::state_error(self.dir(), error))?;
        is_saved.recv().map_err(|_| failed(format!("the checkpoint of group {group} was not written")))?;

        log.purge(group.0, index, id, None).map_err(|error| disk::log_error(error, ""))
    }

    /// Syncs and closes the directory after the last [`Stopped::jump`].
    ///
    /// # Errors
    /// The directory cannot be written.
    pub fn finish_jumps(mut self) -> Result<(), OpenError> {
        if let (Some(log), Some(state)) = (self.log.take(), self.state.take()) {
            state.close();
            log.close();
        }

        let mark = self.dir().join(ENTRIES_LOST);
        fs::remove_file(&mark).map_err(OpenError::io("remove", &mark))
    }
}
