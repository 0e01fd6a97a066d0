//! A node with a low score hands its groups, meta too, to voters with a higher one.
//!
//! This is none of the `leader_duties`, because those wait for meta and for the log, which a gray node may not reach.

use std::sync::Arc;
use std::time::Duration;

use conclave_raft::Group;
use tokio::time::{sleep, timeout};
use tracing::{debug, info};

use super::balance::{able_by, has_archive, local_groups};
use super::{Inner, raft_id};

/// The pause between two attempts. It also bounds the question for archives, so that attempts do not overlap.
const AGAIN_AFTER: Duration = Duration::from_secs(1);

pub(super) async fn follow(inner: Arc<Inner>) {
    inner.spawn(share_low_scores(inner.clone()));

    let mut verdicts = inner.scoreboard.verdict.subscribe();
    while verdicts.wait_for(|verdict| !verdict.successors.is_empty()).await.is_ok() {
        for (group, shard) in local_groups(&inner).filter(|(group, _)| group.leads()) {
            inner.spawn(step_down(inner.clone(), group, shard));
        }
        sleep(AGAIN_AFTER).await;
    }
}

/// Tells Raft which peers must not succeed this node when it leaves a group.
async fn share_low_scores(inner: Arc<Inner>) {
    let mut verdicts = inner.scoreboard.verdict.subscribe();
    verdicts.mark_changed();
    while verdicts.changed().await.is_ok() {
        inner.raft.set_low_scored(verdicts.borrow_and_update().lower.iter().copied().map(raft_id).collect());
    }
}

async fn step_down(inner: Arc<Inner>, group: Group, shard: Option<u16>) {
    let Some(to) = successor(&inner, &group, shard).await.filter(|_| group.leads()) else { return };

    info!(name: "stepping_down", group = %group.id(), to, "handing the leadership to a node with better links or a better disk");
    if let Err(error) = group.step_down(raft_id(to)).await {
        debug!(group = %group.id(), %error, "this node has not heard of its successor");
    }
}

async fn successor(inner: &Inner, group: &Group, shard: Option<u16>) -> Option<u32> {
    // Behind a bad link, no follower may ever come near the end of a busy leader's log.
    let mut status = group.status();
    status.last = status.committed;
    let able = able_by(inner, &inner.meta(), &status);
    let candidates = inner.scoreboard.verdict.borrow().successors_among(&able, group.id().0);

    let with_archive = async {
        for node in &candidates {
            if has_archive(inner, shard, *node).await {
                return Some(*node);
            }
        }
        None
    };

    // A home without its archive still serves more than this one.
    timeout(AGAIN_AFTER / 2, with_archive).await.ok().flatten().or(candidates.first().copied())
}
