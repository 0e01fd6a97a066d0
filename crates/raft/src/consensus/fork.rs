//! Notices a leader whose log contradicts what this replica has applied. Raft rules that out, unless a voter has lost entries that
//! it had acknowledged.
//!
//! The check runs before openraft sees a request. openraft takes every entry up to its commit index for a match, without comparing
//! it. So it would truncate nothing, and continue one history with the entries of the other.

use super::replica::Replica;
use super::types::{LogId, Vote};

/// Checks entries of the log of `leader`. The error is the reason with which the node must exit.
pub(super) fn check(replica: &Replica, leader: Vote, ids: impl IntoIterator<Item = LogId>) -> Result<(), String> {
    let Some(applied) = replica.progress.last_applied() else { return Ok(()) };
    let Some(theirs) = ids.into_iter().find(|id| !fit_one_log(id, &applied)) else { return Ok(()) };

    // A deposed leader may rightly have other entries, which were never committed.
    if leader < replica.vote() || leader.leader_id < applied.leader_id {
        return Ok(());
    }

    Err(format!(
        "group {} has two histories: this node has applied entry {} of term {}, but the leader, node {}, has entry {} of term {}. \
         Another node ran on an old copy of its disk, and this node may have the only copy of acknowledged data. Keep all data \
         directories, and follow \"Two histories\" in docs/recovery.md",
        replica.group, applied.index, applied.leader_id.term, leader.leader_id.node_id, theirs.index, theirs.leader_id.term
    ))
}

/// Log ids are ordered by their leaders first. Within one log, that is also the order of their indexes.
fn fit_one_log(one: &LogId, other: &LogId) -> bool {
    one.cmp(other) == one.index.cmp(&other.index)
}
