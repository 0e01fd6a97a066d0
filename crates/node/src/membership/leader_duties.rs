//! The duties of a group's leader: it adjusts the group's members, records the voters in meta, and balances leadership.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use conclave_meta::membership::{GroupView, Leaving, MembershipStep};
use conclave_meta::wholeness::LAG_MAX;
use conclave_meta::{Meta, MetaRequest, Move, Placement};
use conclave_raft::{Group, GroupRefusal, Leader, NotCommitted, ReplicaStatus};
use tokio::time::sleep_until;
use tracing::{debug, info, warn};

use super::balance::Calm;
use super::{ASK_MAX, Inner, number_of, raft_id, requests};
use crate::ticks;

/// How long meta keeps replicating to a removed node, so that the node learns of its removal. Its connection outlasts this time.
const LINGER: Duration = Duration::from_secs(2);

/// How often the leader rechecks a group that needs no change. A change of nodes or placements wakes it at once.
const SETTLED_LOOK: Duration = Duration::from_secs(10);

/// How long a node without shards may drain before meta forgets it. A node with a hung disk never hears that it should.
const DRAIN_MAX: Duration = Duration::from_secs(20);

/// What a leader waits for. The times are those of [`Inner::now`].
#[derive(Default)]
struct Timers {
    leaving: Leaving,
    setbacks: Option<Setbacks>,
    /// By node: since when only its drain holds up its removal.
    drains: BTreeMap<u32, Duration>,
}

/// A series of failed attempts at one membership change.
#[derive(Clone, Copy)]
struct Setbacks {
    first: Duration,
    last: Duration,
}

impl Timers {
    /// Notes a setback, and returns for how long the series has lasted. A pause of `pause_max` ends a series.
    fn note_setback(&mut self, now: Duration, pause_max: Duration) -> Duration {
        let series = self.setbacks.filter(|series| now - series.last < pause_max);
        let first = series.map_or(now, |series| series.first);
        self.setbacks = Some(Setbacks { first, last: now });
        now - first
    }
}

/// Performs the leader's duties whenever this node leads the group, until the group stops. `shard` is `None` for the meta group.
pub(super) async fn govern(inner: Arc<Inner>, group: Group, shard: Option<u16>) {
    let mut leader = group.leader();
    let mut places = inner.places.clone();
    let mut calm = Calm::default();
    let mut timers = Timers::default();
    loop {
        places.mark_unchanged();
        let leads = matches!(leader.seen(), Leader::Us(_));
        let is_settled = if leads {
            match improve(&inner, &group, shard, &mut timers).await {
                Members::Voters => false,
                members => calm.consider(&inner, &group, shard).await && members == Members::Settled,
            }
        } else {
            calm = Calm::default();
            true
        };
        let again = ticks::next(if is_settled { SETTLED_LOOK } else { inner.settings.timing.look_again });
        tokio::select! {
            changed = leader.changed() => if changed.is_none() { return },
            changed = places.changed(), if leads => if changed.is_err() { return },
            () = sleep_until(again), if leads => {}
        }
    }
}

/// Which part of a group's membership still has to change.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Members {
    /// The voters differ from the wanted voters.
    Voters,
    /// A learner must be added or removed, or meta has not recorded the voters yet.
    Others,
    Settled,
}

/// Makes all membership changes that are possible now. Returns what still has to change.
async fn improve(inner: &Inner, group: &Group, shard: Option<u16>, timers: &mut Timers) -> Members {
    let setbacks_max = inner.settings.timing.setbacks_max;
    loop {
        let (meta, status) = (inner.meta(), group.status());
        let Some(mut view) = view(inner, &meta, shard, &status) else { return Members::Settled };
        let wanted_learners = view.wanted_learners.clone();
        if shard.is_none() {
            timers.leaving.linger(&mut view, inner.now(), LINGER);
        }

        let gray = inner.scoreboard.gray_nodes(inner.node);
        let gray_learners: Vec<u32> =
            view.wanted_voters.difference(&view.voters).copied().filter(|node| gray.contains(node)).collect();
        if !gray_learners.is_empty() && timers.note_setback(inner.now(), setbacks_max) >= setbacks_max {
            withdraw_move(inner, shard, &view, &gray_learners, "the new replica has a bad link or disk", timers).await;
        }

        let Some(step) = view.next_step() else {
            let is_known = record_voters(inner, shard, &view.voters, timers).await;
            return match (view.voters == view.wanted_voters, is_known && view.learners == wanted_learners) {
                (false, _) => Members::Voters,
                (true, false) => Members::Others,
                (true, true) => Members::Settled,
            };
        };
        // Meta follows the shards. Otherwise the removal of a newcomer that cannot take them would leave it with two voters.
        let has_sole_voter = |at: &Placement| meta.topology().keeps_sole_voter(&at.voters, &at.target);
        if matches!((shard, step), (None, MembershipStep::PromoteTwo(_)))
            && meta.topology().placements().values().any(has_sole_voter)
        {
            record_voters(inner, shard, &view.voters, timers).await;
            return Members::Voters;
        }
        if let Some(shard) = shard
            && !guard_allows(inner, &view, shard, step).await
        {
            debug!(shard, ?step, "keeping the replica until the others have fetched its archive and its files");
            // That can take hours. Meanwhile uploads must count the present voters.
            report(inner, &meta, shard, &view.voters).await;
            return Members::Voters;
        }
        if let Some(shard) = shard.filter(|_| !step.promoted().is_empty())
            && !announce_voters(inner, shard, &view.voters, step.promoted()).await
        {
            return Members::Voters;
        }
        match take(group, step, status).await {
            Ok(()) => {
                timers.setbacks = None;
                info!(group = %group.id(), ?step, "changed the group's membership");
            }
            // This node no longer leads the group. The new leader continues the membership change.
            Err(NotCommitted::Refused(GroupRefusal::NotLeader { .. })) => return Members::Voters,
            Err(error) => {
                let failing_for = timers.note_setback(inner.now(), setbacks_max);
                if failing_for.is_zero() {
                    warn!(group = %group.id(), ?step, %error, "could not change the group's membership; retrying");
                }

                // After any other error, the voters may be about to change.
                if let NotCommitted::Refused(GroupRefusal::VotersNotReady { lagging }) = &error {
                    record_voters(inner, shard, &view.voters, timers).await;
                    let lagging: Vec<u32> = lagging.iter().copied().filter_map(number_of).collect();
                    if failing_for >= setbacks_max && !has_sound_learner(step, &lagging) {
                        withdraw_move(inner, shard, &view, &lagging, &error.to_string(), timers).await;
                    }
                }
                return Members::Voters;
            }
        }
    }
}

/// If only voters lag, a withdrawal would discard a finished copy, and cure nothing.
fn has_sound_learner(step: MembershipStep, lagging: &[u32]) -> bool {
    step.promoted().iter().any(|new| !lagging.contains(new))
}

/// Lets a shard keep its voters, because of the `failing` nodes. The planner then looks for another receiver, or names the obstacle.
async fn withdraw_move(inner: &Inner, shard: Option<u16>, view: &GroupView, failing: &[u32], why: &str, timers: &mut Timers) {
    let Some(shard) = shard else { return };
    let from = Vec::from_iter(view.wanted_voters.clone());
    let to = inner.meta().topology().without_move(&Vec::from_iter(view.voters.clone()), &from, failing);
    let back = Move { shard, from, to };

    if tell_meta(inner, MetaRequest::Move(back)).await {
        warn!(name: "move_withdrawn", shard, target = ?view.wanted_voters, why, "the shard keeps its voters");
    }
    timers.setbacks = None;
}

/// Tells meta what follows from the group's `voters`. Returns `true` if meta was already up to date.
async fn record_voters(inner: &Inner, shard: Option<u16>, voters: &BTreeSet<u32>, timers: &mut Timers) -> bool {
    let meta = inner.meta();
    match shard {
        Some(shard) => report(inner, &meta, shard, voters).await,
        None => {
            inner.raft.note_if_alone();
            finish_removals(inner, &meta, voters, &mut timers.drains).await
        }
    }
}

async fn take(group: &Group, step: MembershipStep, planned_from: ReplicaStatus) -> Result<(), NotCommitted> {
    group.check_voters(planned_from.voters).await?;

    match step {
        MembershipStep::AddLearner(node) => group.add_learner(raft_id(node)).await,
        MembershipStep::Promote(node) => group.promote(raft_id(node)).await,
        MembershipStep::PromoteTwo(nodes) => group.promote_two(nodes.map(raft_id)).await,
        MembershipStep::Replace { old, new } => group.replace(raft_id(old), raft_id(new)).await,
        MembershipStep::Remove(node) => group.remove(raft_id(node)).await,
    }
}

/// Whether `step` may be taken now. A voter may have the only complete archive, so its removal needs the `ReplicaGuard`'s
/// approval. So do the first promotions beside a sole voter: from then on, the group can go on without it.
async fn guard_allows(inner: &Inner, view: &GroupView, shard: u16, step: MembershipStep) -> bool {
    let Some(guard) = inner.guard() else { return true };

    match step {
        MembershipStep::Replace { old, .. } | MembershipStep::Remove(old) if view.voters.contains(&old) => {
            let staying = view.voters.iter().filter(|node| **node != old).chain(step.promoted());
            guard.may_remove(&inner.raft, shard, raft_id(old), &staying.copied().map(raft_id).collect::<Vec<_>>()).await
        }
        MembershipStep::Promote(_) | MembershipStep::PromoteTwo(_) if view.voters.len() == 1 => {
            guard.have_caught_up(&inner.raft, shard, view.me, step.promoted()).await
        }
        _ => true,
    }
}

/// The actual and the wanted members of a group; `None` if meta has not placed the shard yet.
fn view(inner: &Inner, meta: &Meta, shard: Option<u16>, status: &ReplicaStatus) -> Option<GroupView> {
    let topology = meta.topology();
    let (target, holders) = match shard {
        Some(shard) => (topology.placement(shard)?.target.clone(), topology.placement(shard)?.target.clone()),
        None => (topology.meta_voters(), registered(meta)),
    };

    let voters: Vec<u32> = status.voters.iter().copied().filter_map(number_of).collect();
    let wanted_voters = BTreeSet::from_iter(topology.voters_among(&voters, &target));
    let wanted_learners = holders.into_iter().filter(|node| !wanted_voters.contains(node)).collect();

    let numbers = |nodes: &[conclave_raft::NodeId]| nodes.iter().filter_map(|node| number_of(*node)).collect();
    Some(GroupView {
        me: inner.node,
        keeps_sole_voter: topology.keeps_sole_voter(&voters, &target),
        voters: BTreeSet::from_iter(voters),
        learners: numbers(&status.learners),
        wanted_voters,
        wanted_learners,
        reached: reached(inner),
        caught_up: caught_up(inner, status),
        stalled: numbers(&status.stalled),
        zones: topology.zones(),
    })
}

/// Every registered node has a replica of meta, so that it can read meta locally.
fn registered(meta: &Meta) -> Vec<u32> {
    meta.topology().nodes().iter().filter(|(_, entry)| entry.incarnation != 0).map(|(node, _)| *node).collect()
}

/// This node, and the nodes that it has a connection to.
pub(super) fn reached(inner: &Inner) -> BTreeSet<u32> {
    inner.raft.connected_peers().into_iter().filter_map(number_of).chain([inner.node]).collect()
}

pub(super) fn caught_up(inner: &Inner, status: &ReplicaStatus) -> BTreeSet<u32> {
    let last = status.last.map_or(0, |last| last + 1);
    // A replica that waits for a snapshot is behind, however few entries it lacks.
    let in_reach = status.matched.iter().filter(|(_, matched)| **matched >= status.purged);
    let has_all = in_reach.filter(|(_, matched)| matched.map_or(0, |index| index + 1) + LAG_MAX >= last);
    has_all.filter_map(|(node, _)| number_of(*node)).chain([inner.node]).collect()
}

/// Records the shard's voters in meta. Returns `true` if meta was already up to date.
async fn report(inner: &Inner, meta: &Meta, shard: u16, voters: &BTreeSet<u32>) -> bool {
    let is_known = meta.topology().placement(shard).is_none_or(|placement| placement.voters.iter().eq(voters));
    if !is_known {
        tell_meta(inner, MetaRequest::Made { shard, voters: voters.iter().copied().collect() }).await;
    }
    is_known
}

/// Records the `new` voters before their promotion, and returns whether the shard still wants them. Otherwise meta could complete
/// a removal of such a node, which would exit with a vote that the shard needs.
async fn announce_voters(inner: &Inner, shard: u16, voters: &BTreeSet<u32>, new: &[u32]) -> bool {
    tell_meta(inner, MetaRequest::Made { shard, voters: voters.iter().chain(new).copied().collect() }).await
        && inner.meta().topology().placement(shard).is_some_and(|at| new.iter().all(|node| at.target.contains(node)))
}

/// Forgets the removed nodes that have no shards, are not among meta's `voters`, and have drained. Returns `true` if there were
/// none to forget or to wait for.
async fn finish_removals(inner: &Inner, meta: &Meta, voters: &BTreeSet<u32>, drains: &mut BTreeMap<u32, Duration>) -> bool {
    let nodes: Vec<u32> = meta.topology().leaving_without_shards().filter(|node| !voters.contains(node)).collect();
    drains.retain(|node, _| nodes.contains(node));

    for &node in &nodes {
        let since = *drains.entry(node).or_insert(inner.now());
        let has_clients = meta.topology().nodes().get(&node).is_some_and(|entry| entry.lives);
        let has_drained = !has_clients || inner.now() - since >= DRAIN_MAX;
        if has_drained && !has_leftovers(inner, meta, node).await {
            tell_meta(inner, MetaRequest::Remove { node }).await;
        }
    }
    nodes.is_empty()
}

/// A node that restarts or goes down during its removal loses replicas without a handover, and so may have the last copy.
async fn has_leftovers(inner: &Inner, meta: &Meta, node: u32) -> bool {
    let (Some(guard), Some(entry)) = (inner.guard(), meta.topology().nodes().get(&node)) else { return false };

    if entry.runs() {
        guard.has_leftovers(&inner.raft, node).await
    } else {
        entry.awaits_copies && guard.may_have_last_copies(&inner.raft, node).await
    }
}

/// Returns whether meta accepted the request, and this node has applied it.
async fn tell_meta(inner: &Inner, request: MetaRequest) -> bool {
    let done = requests::ask(inner, &request, ASK_MAX).await;
    done.inspect_err(|error| debug!(?request, %error, "could not record a change of voters in meta; retrying")).is_ok()
}
