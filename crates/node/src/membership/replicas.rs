//! Starts and deletes this node's replicas of shards, following the placements in meta.
//!
//! Deleting a replica erases its Raft vote, so a group member could then vote twice in one term. Deletion therefore waits until
//! the leader confirms that this node has left the group.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use conclave_raft::{Applied, Group, GroupId, GroupStartError, Leader, NodeId, RaftNode};
use tokio::time::sleep;
use tracing::{info, warn};

use super::calls::{MetaClient, wire};
use super::{Inner, META, group_of, leader_duties, raft_id};
use crate::peer_calls::call;

/// The timeout for asking a leader for its group's members.
const ANSWER_MAX: Duration = Duration::from_secs(1);

/// Starts and stops this node's replicas as meta's shard placement changes. A replica can be deleted only after its Raft group
/// has removed it, so deletions are retried.
pub(super) async fn follow(inner: Arc<Inner>) {
    let mut meta = inner.places.clone();
    loop {
        meta.borrow_and_update();
        let wanted = wanted(&inner);
        for shard in &wanted {
            if let Err(error) = start(&inner, *shard).await {
                return inner.fail(error.to_string());
            }
        }
        let unwanted = unwanted(&inner, &wanted);
        for group in &unwanted {
            leave(&inner, *group).await;
        }
        tokio::select! {
            changed = meta.changed() => if changed.is_err() { return },
            () = sleep(inner.settings.timing.look_again), if !unwanted.is_empty() => {}
        }
    }
}

fn wanted(inner: &Inner) -> BTreeSet<u16> {
    let meta = inner.meta();
    let here = |shard: &u16| meta.topology().placement(*shard).is_some_and(|placement| placement.has(inner.node));
    (0..meta.topology().shards()).filter(here).collect()
}

fn unwanted(inner: &Inner, wanted: &BTreeSet<u16>) -> Vec<GroupId> {
    let stored = inner.raft.stored_groups().into_iter().filter(|group| *group != META);
    let wanted: BTreeSet<GroupId> = wanted.iter().copied().map(group_of).collect();
    stored.filter(|group| !wanted.contains(group)).collect()
}

async fn start(inner: &Arc<Inner>, shard: u16) -> Result<(), GroupStartError> {
    if inner.raft.group(group_of(shard)).is_some() {
        return Ok(());
    }
    // Meta chooses one node, the `maker`, to create the shard's Raft group. The other nodes only start their replicas.
    let meta = inner.meta();
    let new =
        meta.topology().placement(shard).filter(|placement| placement.maker == Some(inner.node) && placement.voters.is_empty());
    let voters = new.map(|new| meta.topology().future_voters(new));
    let (group, applied) = start_group(&inner.raft, group_of(shard), voters.as_deref()).await?;
    info!(name: "replica_placed", shard, "started a replica of this shard");
    inner.spawn(leader_duties::govern(inner.clone(), group.clone(), Some(shard)));
    (inner.on_replica)(shard, group, applied);
    Ok(())
}

/// Starts the local replica of a Raft group. If `voters` is `Some`, first creates the group with those voters.
pub(super) async fn start_group(
    raft: &RaftNode,
    id: GroupId,
    voters: Option<&[u32]>,
) -> Result<(Group, Applied), GroupStartError> {
    if let Some(voters) = voters {
        let voters: Vec<NodeId> = voters.iter().copied().map(raft_id).collect();
        match raft.create(id, &voters).await {
            // This node created the group in an earlier run.
            Err(GroupStartError::Exists(_)) => {}
            made => return made,
        }
    }
    raft.start(id).await
}

/// Stops the local replica of `group` and deletes its data, if the leader confirms that this node is no longer a member.
async fn leave(inner: &Inner, group: GroupId) {
    if !let_go(inner, group).await {
        return;
    }
    inner.raft.stop(group).await;
    // Ask the leader again: it may have added this node back to the group while the replica was stopping.
    if let_go(inner, group).await {
        inner.raft.forget(group).await;
        info!(name: "replica_removed", %group, "the replica of this group moved to another node; deleted its local data");
    }
}

/// Whether the group's leader confirms that this node is not a member.
async fn let_go(inner: &Inner, group: GroupId) -> bool {
    let named = inner.raft.group(group).and_then(|group| match group.leader().now() {
        Leader::Other(node) => Some(node),
        Leader::Us(_) | Leader::Nobody => None,
    });
    let shard = group.0.checked_sub(1).and_then(|shard| u16::try_from(shard).ok());
    let meta = inner.meta();
    let placement = shard.and_then(|shard| meta.topology().placement(shard));
    let voters = placement.iter().flat_map(|placement| &placement.voters).map(|node| raft_id(*node));
    for node in named.into_iter().chain(voters).filter(|node| *node != inner.raft.id()) {
        let request = wire::MembersRequest { group: group.0 };
        let send = async move |channel| MetaClient::new(channel).members(request).await;
        let Ok(reply) = call(&inner.raft, node, ANSWER_MAX, send).await else { continue };
        if reply.leads {
            return !reply.nodes.contains(&inner.raft.id().0);
        }
    }
    warn!(%group, "cannot reach the group's leader to confirm that the local replica may be deleted; retrying");
    false
}
