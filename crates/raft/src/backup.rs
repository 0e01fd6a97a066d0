//! The state of a group for a backup, from whichever node leads the group.

use std::io;
use std::time::{Duration, Instant};

use crate::applied::Pair;
use crate::disk::BACKUPS;
use crate::state::SnapshotFile;
use crate::{GroupId, Later, Node, NodeId, consensus, recovery};

/// How long a group may be without a leader that gives its state. An election takes about a second, a barrier without a majority five.
const PATIENCE: Duration = Duration::from_secs(20);

/// Between two rounds over all nodes.
const ROUND: Duration = Duration::from_millis(300);

/// The state of a group at one index, in a file of this node. The file is deleted with this.
#[derive(Debug)]
pub struct GroupState {
    file: SnapshotFile,
    from: NodeId,
}

impl GroupState {
    /// The last entry that is folded in.
    pub fn index(&self) -> u64 {
        self.file.index
    }

    /// The node that led the group.
    pub fn from(&self) -> NodeId {
        self.from
    }

    /// All of it, read from the file, which is checked again. After an error nothing comes.
    pub fn pairs(&self) -> impl Iterator<Item = io::Result<Pair>> + use<> {
        self.file.pairs().map(|pair| pair.map_err(io::Error::other))
    }
}

impl Node {
    /// A state of the group that holds everything that was acknowledged before this call. It comes from the leader, and leadership may move meanwhile.
    ///
    /// # Errors
    /// No leader gave it within a while; the text has what each node said.
    pub fn acknowledged_state(&self, group: GroupId) -> Later<'_, Result<GroupState, String>> {
        Box::pin(async move {
            let began = Instant::now();
            loop {
                match self.ask_all(group).await {
                    Ok(state) => return Ok(state),
                    Err(said) if began.elapsed() > PATIENCE => return Err(said),
                    Err(said) => tracing::debug!(%group, said, "no snapshot is available for a backup yet"),
                }
                tokio::time::sleep(ROUND).await;
            }
        })
    }

    /// Asks this node, then the one that it takes for the leader, then the others.
    async fn ask_all(&self, group: GroupId) -> Result<GroupState, String> {
        let (mut said, mut leader) = (Vec::new(), None);
        if let Some(replica) = self.0.replicas.get(group) {
            match consensus::acknowledged(&replica).await {
                Ok(file) => return Ok(GroupState { file, from: self.id() }),
                Err(why) => said.push(format!("node {}: {why}", self.id())),
            }
            leader = replica.heard_leader();
        }
        let mut peers: Vec<_> = self.0.transport.peers().into_keys().collect();
        peers.sort_by_key(|peer| Some(*peer) != leader);
        let dir = self.0.settings.dir.join(BACKUPS);
        let _alone = self.0.backup.lock().await;
        for peer in peers {
            match recovery::fetch_from(&self.0.transport, &dir, group, peer, None).await {
                Ok(file) => return Ok(GroupState { file, from: peer }),
                Err(why) => said.push(format!("node {peer}: {why}")),
            }
        }
        Err(said.join("; "))
    }
}
