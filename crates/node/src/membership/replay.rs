//! Rebuilds the meta of a stopped node from its last checkpoint and the entries after it.

use conclave_meta::{Meta, wire as meta_log};
use conclave_raft::{GroupId, Stopped};

/// A replica's state with all its entries applied.
pub(crate) struct Replayed<S> {
    pub state: S,
    /// The index of the last applied entry.
    pub index: u64,
}

pub(crate) fn meta(stopped: &Stopped, group: GroupId) -> Result<Replayed<Meta>, String> {
    let (checkpoint, pairs) = stopped.checkpoint(group).map_err(|error| error.to_string())?;
    let mut state = Meta::read(&pairs).map_err(|cause| cause.to_string())?;
    let mut index = checkpoint.unwrap_or(0);
    for entry in stopped.entries(group) {
        let entry = entry.map_err(|error| error.to_string())?;
        index = entry.index;
        if let Some(bytes) = entry.proposal {
            let changes = meta_log::decode_entry(&bytes).map_err(|cause| format!("entry {index}: {cause}"))?;
            changes.iter().for_each(|change| state.apply(change));
        }
    }
    Ok(Replayed { state, index })
}
