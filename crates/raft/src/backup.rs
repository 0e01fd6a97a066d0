//! Fetches a group's state for a backup from the node that leads the group.

use std::future::ready;
use std::io;
use std::time::{Duration, Instant};

use crate::disk::BACKUPS;
use crate::stall::ProgressCounter;
use crate::state::SnapshotFile;
use crate::steps::Pair;
use crate::{GroupId, Later, NodeId, RaftNode, consensus, recovery};

/// How long a backup retries after its first failure, which may end a long transfer. This allows for several elections (about
/// 1 s each) and barrier timeouts (5 s each).
const PATIENCE: Duration = Duration::from_secs(20);

/// The pause before a backup retries, after every node has failed to supply a group's state.
const ROUND: Duration = Duration::from_millis(300);

/// The state of a group at one log index, in a local file. Dropping this value deletes the file.
#[derive(Debug)]
pub struct GroupState {
    file: SnapshotFile,
    from: NodeId,
}

impl GroupState {
    /// The index of the last entry applied to this state.
    pub fn index(&self) -> u64 {
        self.file.index
    }

    /// The leader that supplied this state.
    pub fn from(&self) -> NodeId {
        self.from
    }

    /// Reads all key-value pairs from the file, and verifies its checksums on the way. The iterator ends after an error.
    pub fn pairs(&self) -> impl Iterator<Item = io::Result<Pair>> + use<> {
        self.file.pairs().map(|pair| pair.map_err(io::Error::other))
    }
}

impl RaftNode {
    /// Rises while a call of [`RaftNode::acknowledged_state`] makes progress. All calls share it: they wait for each other.
    /// It also rises while their results are read.
    pub fn backup_progress(&self) -> &ProgressCounter {
        &self.0.backup_progress
    }

    /// Fetches the group's state from its leader, even across a leader change. The state includes every entry that was
    /// acknowledged before this call.
    ///
    /// # Errors
    /// No leader supplied the state in time. The string lists each node's error.
    pub fn acknowledged_state(&self, group: GroupId) -> Later<'_, Result<GroupState, String>> {
        Box::pin(async move {
            let mut first_failure: Option<Instant> = None;
            loop {
                match self.ask_all(group).await {
                    Ok(state) => return Ok(state),
                    Err(said) if first_failure.is_some_and(|at| at.elapsed() > PATIENCE) => return Err(said),
                    Err(said) => tracing::debug!(%group, said, "no snapshot is available for a backup yet"),
                }
                first_failure.get_or_insert_with(Instant::now);
                tokio::time::sleep(ROUND).await;
            }
        })
    }

    /// Fetches the state of `group`. Tries this node first, then the presumed leader, then the other peers.
    async fn ask_all(&self, group: GroupId) -> Result<GroupState, String> {
        let (mut said, mut leader) = (Vec::new(), None);
        if let Some(replica) = self.0.replicas.get(group) {
            let stalled = self.backup_progress().follow_until_stalled(|| ready(replica.outgoing.written.get()));
            let written = tokio::select! {
                written = consensus::acknowledged(&replica) => written,
                () = stalled => Err(recovery::STALLED.to_owned()),
            };
            match written {
                Ok(file) => return Ok(GroupState { file: file.with_progress(self.backup_progress()), from: self.id() }),
                Err(why) => said.push(format!("node {}: {why}", self.id())),
            }
            leader = replica.heard_leader();
        }
        let mut peers: Vec<_> = self.0.transport.peers().into_keys().collect();
        peers.sort_by_key(|peer| Some(*peer) != leader);
        let dir = self.0.settings.dir.join(BACKUPS);
        let _alone = self.0.backup.lock().await;
        for peer in peers {
            match recovery::fetch_from(&self.0.transport, &dir, group, peer, None, self.backup_progress()).await {
                Ok(file) => return Ok(GroupState { file, from: peer }),
                Err(why) => said.push(format!("node {peer}: {why}")),
            }
        }
        Err(said.join("; "))
    }
}
