//! Replicas with different intact records at one position come from different histories. A merge would mix these, so the shard
//! merges nothing until the operator has chosen one.

use conclave_archive::{Conflict, Merge};
use conclave_raft::{NodeId, RaftNode};
use tonic::Code;
use tracing::warn;

use super::Archives;
use super::merging::with_copy;
use super::replica::Replica;
use crate::locks::Locked;

/// A conflict, and the peer whose records have revealed it.
#[derive(Debug, Clone, Copy)]
pub(super) struct PeerConflict {
    node: NodeId,
    index: u64,
}

impl PeerConflict {
    fn describe(self, shard: u16) -> String {
        format!(
            "the archive of shard {shard} has two histories: node {} contradicts another replica at log entry {}. Stop the node \
             with the wrong history, move `archive/{shard}` out of its data directory, and start it",
            self.node, self.index
        )
    }
}

impl Archives {
    /// Stops the shard's merges, and returns an error text.
    pub(super) fn note_conflict(&self, shard: u16, node: NodeId, conflict: Conflict) -> String {
        let conflict = PeerConflict { node, index: conflict.index };
        self.gaps.conflicts.locked().insert(shard, conflict);

        // The comparison that this asks for ends the alarm, or raises it again after a restart.
        self.run(move |files| {
            if let Some(Err(cause)) = files.shards.get(&shard).map(|archive| archive.mark_uncompared()) {
                warn!(shard, "could not record a conflict of archives: {cause}");
            }
        });
        conflict.describe(shard)
    }

    pub(super) fn check_no_conflict(&self, shard: u16) -> Result<(), String> {
        self.gaps.conflicts.locked().get(&shard).map_or(Ok(()), |conflict| Err(conflict.describe(shard)))
    }

    /// The text of the alarm `archive_conflict`.
    pub(super) fn conflict_alarm(&self) -> Option<String> {
        let conflicts = self.gaps.conflicts.locked();
        let (shard, conflict) = conflicts.first_key_value()?;
        let others: Vec<String> = conflicts.keys().skip(1).map(u16::to_string).collect();
        let more = if others.is_empty() { String::new() } else { format!(". The same holds for shard {}", others.join(", ")) };
        Some(conflict.describe(*shard) + &more)
    }

    /// Ends the shard's conflict if its peer has left the cluster, has no archive any more, or agrees with the `others` now.
    pub(super) async fn review_conflict(&self, raft: &RaftNode, here: &Replica, others: &[Replica]) {
        let shard = here.shard;
        let Some(PeerConflict { node, index }) = self.gaps.conflicts.locked().get(&shard).copied() else { return };

        let has_ended = match self.replica(raft, shard, node).await {
            Ok(peer) => self.agree(Vec::from_iter([here, &peer].into_iter().chain(others)), index).await == Ok(true),
            Err(status) => status.code() == Code::NotFound || raft.channel(node).is_none(),
        };
        if has_ended {
            self.gaps.conflicts.locked().remove(&shard);
        }
    }

    /// Whether the replicas' segments with this log index can be merged.
    pub(super) async fn agree(&self, replicas: Vec<&Replica>, index: u64) -> Result<bool, String> {
        let _turn = self.merging.lock().await;
        let mut merge = Merge::default();
        for replica in replicas {
            for segment in replica.has.overlapping(&(index..=index)) {
                merge = with_copy(merge, replica.read(segment, &self.refill).await?).await?;
            }
            if merge.conflict().is_some() {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
