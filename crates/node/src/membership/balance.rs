//! Balances leadership. A shard's leader hands over to the node that meta prefers, if that node is alive, has caught up, and is
//! not gray. A draining node hands over all its groups.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_meta::Meta;
use conclave_raft::{Group, Leader, NodeId, ReplicaStatus};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tracing::{debug, info};

use super::leader_duties::{caught_up, reached};
use super::{Inner, META, group_of, raft_id};
use crate::locks::Locked;

/// A replica that has acknowledged nothing for this long (several heartbeats) is not offered the leadership.
const SILENT_MAX: Duration = Duration::from_secs(1);

/// Caches each shard's preferred home, together with the meta state that gave this result. The result rarely changes. Every Raft
/// leader on this node reads it several times a second, and whenever meta changes.
#[derive(Debug, Default)]
pub(super) struct PreferredHomes(Mutex<Option<Reckoned>>);

type Reckoned = (Arc<Meta>, BTreeMap<u16, u32>);

impl PreferredHomes {
    /// The node that meta prefers as the home of `shard`. The result is cached until the nodes or the shard placement change.
    fn of(&self, meta: &Arc<Meta>, shard: u16) -> Option<u32> {
        self.get_or_compute(meta, shard, |meta| meta.topology().preferred_homes())
    }

    fn get_or_compute(&self, meta: &Arc<Meta>, shard: u16, compute: impl FnOnce(&Meta) -> BTreeMap<u16, u32>) -> Option<u32> {
        let mut last = self.0.locked();
        match &mut *last {
            Some((known, _)) if Arc::ptr_eq(known, meta) => {}
            Some((known, _)) if known.topology().has_homes_of(meta.topology()) => *known = meta.clone(),
            _ => *last = Some((meta.clone(), compute(meta))),
        }
        last.as_ref()?.1.get(&shard).copied()
    }
}

/// The timer that delays a leadership transfer. Holds the preferred leader, and the time since which it has been preferred.
/// `None` if no transfer is pending.
#[derive(Debug, Default)]
pub(super) struct Calm(Option<(u32, Instant)>);

impl Calm {
    /// Transfers the leadership once another node has been the preferred leader for `timing.calm`. A draining node transfers at
    /// once. Returns whether this node should remain the leader.
    pub async fn consider(&mut self, inner: &Inner, group: &Group, shard: Option<u16>) -> bool {
        let meta = inner.meta();
        if is_draining(&meta, inner.node) {
            if let Some(to) = successor(inner, &meta, group, shard) {
                transfer(inner, group, to).await;
            }
            return false;
        }
        let places = inner.places.borrow().clone();
        let preferred = shard.and_then(|shard| inner.preferred_homes.of(&places, shard)).filter(|node| *node != inner.node);
        let is_steady = |node: &u32| inner.scoreboard.verdict.borrow().may_balance_to(*node);
        let Some(preferred) = preferred.filter(is_steady).filter(|node| able(inner, &meta, group).contains(node)) else {
            self.0 = None;
            return preferred.is_none();
        };
        match self.0 {
            Some((node, since)) if node == preferred => {
                if since.elapsed() >= inner.settings.timing.calm {
                    self.0 = None;
                    if has_archive(inner, shard, preferred).await {
                        transfer(inner, group, preferred).await;
                    }
                }
            }
            Some(_) | None => self.0 = Some((preferred, Instant::now())),
        }
        false
    }
}

/// Transfers the leadership of all groups that this node leads, concurrently.
pub(super) async fn hand_over(inner: &Arc<Inner>) {
    let meta = inner.meta();
    let mut transfers = JoinSet::new();
    for (group, shard) in local_groups(inner) {
        let (Leader::Us(_), Some(to)) = (group.leader().now(), successor(inner, &meta, &group, shard)) else { continue };
        let barred = draining(&meta);
        transfers.spawn(async move { group.transfer(Some(raft_id(to)), barred).await });
    }
    while let Some(transferred) = transfers.join_next().await {
        if let Ok(Err(error)) = transferred {
            info!(
                %error,
                "could not transfer the leadership of a group; if this node stops, the other replicas will elect a leader"
            );
        }
    }
}

/// The groups that have a replica here, each with its shard; meta has none.
pub(super) fn local_groups(inner: &Inner) -> impl Iterator<Item = (Group, Option<u16>)> {
    let groups = (0..inner.meta().topology().shards()).map(|shard| (group_of(shard), Some(shard))).chain([(META, None)]);
    groups.filter_map(|(group, shard)| Some((inner.raft.group(group)?, shard)))
}

/// A node that still fetches the archive would refuse queries for hours.
pub(super) async fn has_archive(inner: &Inner, shard: Option<u16>, node: u32) -> bool {
    let (Some(guard), Some(shard)) = (inner.guard(), shard) else { return true };
    guard.has_archive(&inner.raft, shard, node).await
}

async fn transfer(inner: &Inner, group: &Group, to: u32) {
    // `acquire` cannot fail, because the semaphore is never closed.
    let Ok(_turn) = inner.transfers.acquire().await else { return };
    if !group.leads() {
        return;
    }
    match group.transfer(Some(raft_id(to)), draining(&inner.meta())).await {
        Ok(leader) => info!(group = %group.id(), %leader, "leadership transferred"),
        Err(error) => debug!(group = %group.id(), %error, "leadership transfer failed"),
    }
}

/// Picks the next leader among the voters that could lead now: the one that meta prefers, or else the one with the longest log.
fn successor(inner: &Inner, meta: &Arc<Meta>, group: &Group, shard: Option<u16>) -> Option<u32> {
    let able = able(inner, meta, group);
    // A gray node is the last choice, but better than a node that stops.
    let sound = &able - &inner.scoreboard.verdict.borrow().last_choices();
    let able = if sound.is_empty() { able } else { sound };

    let preferred = shard.and_then(|shard| inner.preferred_homes.of(meta, shard)).filter(|node| able.contains(node));
    let matched = group.status().matched;
    preferred.or_else(|| able.into_iter().max_by_key(|node| matched.get(&raft_id(*node)).copied().flatten()))
}

/// The other voters that could lead now: alive, connected, responsive, not draining, and with the log applied.
pub(super) fn able(inner: &Inner, meta: &Meta, group: &Group) -> BTreeSet<u32> {
    able_by(inner, meta, &group.status())
}

/// Like [`able`], for a given `status` of the group.
pub(super) fn able_by(inner: &Inner, meta: &Meta, status: &ReplicaStatus) -> BTreeSet<u32> {
    let (reached, caught_up, awake) = (reached(inner), caught_up(inner, status), awake(status));
    let voters = status.voters.iter().filter_map(|node| super::number_of(*node)).filter(|node| *node != inner.node);
    voters
        .filter(|node| {
            reached.contains(node) && caught_up.contains(node) && awake.contains(node) && meta.topology().may_lead(*node)
        })
        .filter(|node| !status.applying.contains(&raft_id(*node)))
        .collect()
}

/// The nodes that have responded recently. Being connected is not enough: a frozen node keeps its connections for seconds.
fn awake(status: &ReplicaStatus) -> BTreeSet<u32> {
    let awake = status.silent_for.iter().filter(|(_, silent)| **silent < SILENT_MAX);
    awake.filter_map(|(node, _)| super::number_of(*node)).collect()
}

fn is_draining(meta: &Meta, node: u32) -> bool {
    meta.topology().nodes().get(&node).is_some_and(|entry| entry.draining)
        || (meta.topology().is_leaving(node) && !meta.topology().may_lead(node))
}

/// The nodes that hand over all their groups. A leadership transfer must never fall back to one of them. That node would
/// soon transfer the leadership again, and each transfer pauses the group.
fn draining(meta: &Meta) -> Vec<NodeId> {
    meta.topology().nodes().keys().copied().filter(|node| is_draining(meta, *node)).map(raft_id).collect()
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use conclave_meta::{MetaChange, NodeEntry, NodeState, Placement};

    use super::*;

    const SHARDS: u16 = 1024;

    #[test]
    fn nodes_that_are_drained_or_leave_do_not_stand_in() {
        let mut meta = Meta::default();
        for (node, state, draining) in
            [(1, NodeState::Member, true), (2, NodeState::Member, false), (3, NodeState::Leaving, false)]
        {
            meta.apply(&MetaChange::Node(node, NodeEntry { state, draining, ..NodeEntry::invited(String::new()) }));
        }
        assert_eq!(draining(&meta), [NodeId(1), NodeId(3)]);
    }

    #[test]
    fn preferred_homes_are_computed_once_for_each_placement() {
        let mut meta = Meta::default();
        for node in 1..=3 {
            let entry = NodeEntry { state: NodeState::Member, lives: true, ..NodeEntry::invited(String::new()) };
            meta.apply(&MetaChange::Node(node, entry));
        }
        for shard in 0..SHARDS {
            meta.apply(&MetaChange::Place(shard, Placement { target: vec![1, 2, 3], ..Placement::default() }));
        }

        let homes = PreferredHomes::default();
        let computations = Cell::new(0);
        let compute = |meta: &Meta| {
            computations.set(computations.get() + 1);
            meta.topology().preferred_homes()
        };
        for copy in [Arc::new(meta.clone()), Arc::new(meta.clone())] {
            for shard in 0..SHARDS {
                assert!(homes.get_or_compute(&copy, shard, compute).is_some());
                assert_eq!(computations.get(), 1);
            }
        }

        // When a node leaves, the homes are recomputed at once.
        let mut less = Meta::clone(&meta);
        less.apply(&MetaChange::Forget(2));
        let less = Arc::new(less);
        assert!((0..SHARDS).all(|shard| homes.of(&less, shard).is_some_and(|home| home != 2)));
    }
}
