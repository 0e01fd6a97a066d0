//! Rebuilds the state of a stopped replica from its last checkpoint and the entries after it.

use conclave_cluster::Shard;
use conclave_cluster::shard::restore::last_change;
use conclave_cluster::wire::log;
use conclave_muc::archive::Archived;
use conclave_raft::{GroupId, Pair, Stopped};
use conclave_xmpp::Timestamp;

pub(crate) use crate::membership::replay::{Replayed, meta};

pub(crate) struct ReplayedShard {
    pub applied: Replayed<Shard>,
    /// All records of the state, with the large values from the replica's disk.
    pub records: Box<dyn Iterator<Item = std::io::Result<Pair>>>,
    /// When the shard last changed.
    pub time: Timestamp,
    /// The changes to the archive from the entries after the checkpoint. These changes may be missing from the archive files.
    pub archived: Vec<Archived>,
}

pub(crate) fn shard(stopped: &Stopped, group: GroupId) -> Result<ReplayedShard, String> {
    let (checkpoint, pairs) = stopped.checkpoint(group).map_err(|error| error.to_string())?;
    let mut state = Shard::read(checkpoint, &pairs).map_err(|cause| cause.to_string())?;
    drop(pairs);
    let mut archived = Vec::new();
    for entry in stopped.entries(group) {
        let entry = entry.map_err(|error| error.to_string())?;
        match entry.proposal {
            Some(bytes) => {
                let change = log::decode(&bytes).map_err(|cause| format!("entry {}: {cause}", entry.index))?;
                archived.extend(state.apply(entry.index, &change).archived);
            }
            None => state.pass(entry.index),
        }
    }
    let (index, time) = (state.applied(), last_change(&state));
    let frozen = Box::new(state.freeze().map(|(key, value)| (key.into(), value.into())));
    let records = Box::new(stopped.with_values(group, frozen));
    Ok(ReplayedShard { applied: Replayed { state, index }, records, time, archived })
}

/// Converts state records to the pairs that the backup writer takes.
pub(super) fn pairs(records: impl Iterator<Item = (Vec<u8>, Vec<u8>)>) -> impl Iterator<Item = std::io::Result<Pair>> {
    records.map(|(key, value)| Ok((key.into(), value.into())))
}
