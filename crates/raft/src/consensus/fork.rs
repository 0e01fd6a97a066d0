//! Notices a leader whose log or snapshot contradicts what this replica has applied. Raft rules that out, unless a voter has lost
//! entries that it had acknowledged.
//!
//! The checks run before openraft sees a request. openraft takes every entry up to its commit index for a match, without comparing
//! it. So it would continue one history with the entries of the other, or overwrite it with the other's snapshot.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::history::{Fork, History};
use super::replica::Replica;
use super::types::{LogId, Vote};
use crate::tasks;

/// What the follower answers. The leader recognises a fork by these words, so all versions must use them.
pub(super) const REFUSAL: &str = "the follower has applied another history, and exits";

/// The time for that answer to reach the leader, whose alarm tells the operator why this node is down.
const EXIT_DELAY: Duration = Duration::from_millis(250);

/// Checks entries of the log of `leader`. On an error, which is the answer to the leader, the node exits.
pub(super) fn check_entries(replica: &Replica, leader: Vote, ids: impl IntoIterator<Item = LogId>) -> Result<(), String> {
    check_not_exiting(replica)?;

    let fork = {
        let history = replica.progress.history();
        ids.into_iter().find_map(|theirs| Some(Fork { ours: history.contradiction(theirs)?, theirs }))
    };
    let Some(fork) = fork else { return Ok(()) };

    // A deposed leader may rightly have other entries, which were never committed.
    let applied = replica.progress.history().last();
    if leader < replica.vote() || applied.is_some_and(|applied| leader.leader_id < applied.leader_id) {
        return Ok(());
    }
    Err(exit(replica, leader, fork))
}

/// Checks a snapshot likewise. It has only committed entries, even if its sender is deposed.
pub(super) fn check_snapshot(replica: &Replica, leader: Vote, theirs: &History) -> Result<(), String> {
    check_not_exiting(replica)?;

    let fork = replica.progress.history().fork_from(theirs);
    fork.map_or(Ok(()), |fork| Err(exit(replica, leader, fork)))
}

/// The node's other groups may have forked too, after their checkpoints. Their leaders would overwrite those entries.
fn check_not_exiting(replica: &Replica) -> Result<(), String> {
    if replica.node_has_forked.load(Ordering::Relaxed) { Err(REFUSAL.to_owned()) } else { Ok(()) }
}

fn exit(replica: &Replica, leader: Vote, Fork { ours, theirs }: Fork) -> String {
    let reason = format!(
        "group {} has two histories: this node has applied entry {} of term {}, but the leader, node {}, has entry {} of term {}. \
         Another node ran on an old copy of its disk, and this node may have the only copy of acknowledged data. Keep all data \
         directories, and follow \"Two histories\" in docs/operations/recovery.md",
        replica.group, ours.index, ours.leader_id.term, leader.leader_id.node_id, theirs.index, theirs.leader_id.term
    );

    replica.node_has_forked.store(true, Ordering::Relaxed);
    let failure = replica.node_failure.clone();
    tasks::spawn(async move {
        tokio::time::sleep(EXIT_DELAY).await;
        failure.send_replace(Some(reason));
    });
    REFUSAL.to_owned()
}
