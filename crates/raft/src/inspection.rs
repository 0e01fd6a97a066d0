//! Reads the logs and checkpoints of a stopped node, for debugging.

use std::path::Path;

use bytes::Bytes;

use crate::consensus;
use crate::data_dir::DataDir;
use crate::disk;
use crate::log::Log;
use crate::open_error::advice;
use crate::settings::Sizes;
use crate::state::{Scope, StateHash};
use crate::{GroupId, NodeId, OpenError};

/// The log entries and the checkpoint that a node stores for one Raft group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inspected {
    /// The id of the group.
    pub group: GroupId,
    /// The index and state hash of the last checkpoint.
    pub checkpoint: Option<(u64, StateHash)>,
    /// The entries that the log still has, in order. The last ones may not be committed.
    pub entries: Vec<InspectedEntry>,
}

/// One entry of a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InspectedEntry {
    /// The log index.
    pub index: u64,
    /// The term of the leader that wrote the entry.
    pub term: u64,
    /// The proposed bytes; `None` for Raft's own blank and membership entries.
    pub proposal: Option<Bytes>,
}

/// Reads the directory of a stopped node. Makes the same repairs as a start, such as dropping a torn last write, but does not
/// increment the directory's count of starts.
///
/// # Errors
/// Fails like [`crate::RaftNode::open`] if the directory is in use, is corrupt, or is not a data directory.
pub fn inspect(dir: &Path) -> Result<(NodeId, Vec<Inspected>), OpenError> {
    let data_dir = DataDir::inspect(dir)?;
    let log = Log::open(disk::log_settings(Sizes::default(), &data_dir));
    let log = log.map_err(|error| disk::log_error(error, &advice(data_dir.record.alone, "")))?;
    let (state, _) = disk::read_state(dir, &log, Scope::All).map_err(|error| disk::state_error(dir, error))?;
    let inspected = disk::raft_groups(&log).into_iter().map(|group| {
        let entries = consensus::entries(&log, group, 0, usize::MAX).map_err(|error| disk::unreadable(dir, error.to_string()))?;
        Ok(Inspected { group: GroupId(group), checkpoint: state.summary(group), entries })
    });
    let inspected = inspected.collect::<Result<_, OpenError>>();
    state.close();
    log.close();
    Ok((data_dir.record.node, inspected?))
}
