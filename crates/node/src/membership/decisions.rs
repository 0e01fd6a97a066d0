//! How the leader of meta handles a request: it decides on the committed state, proposes the changes, and waits until this node
//! has applied them. It handles one request at a time, so that each decision sees the outcome of the previous one.

use std::borrow::Cow;
use std::time::Duration;

use conclave_meta::{FEATURE_LEVEL_MIN, MetaChange, MetaDone, MetaRefusal, MetaRequest, wire as codec};
use conclave_raft::{GroupRefusal, Leader, Leadership, NodeId, NotCommitted};
use tokio::time::timeout;
use tracing::info;

use super::{Inner, migration, number_of};
use crate::locks::Locked;

/// How long the leader waits for its own replica to apply committed entries.
const APPLY_MAX: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) enum Outcome {
    /// The leader decided the request. A replica of meta must apply `applied` entries before it shows the outcome.
    Judged { applied: u64, outcome: Result<MetaDone, MetaRefusal> },
    /// The node that got the request does not lead meta, and did nothing. Holds the leader's id, if known.
    NotLeader(Option<NodeId>),
    /// It is unknown whether the request takes effect. The string says why.
    Unknown(String),
}

/// Decides a request on this node, if it leads meta.
pub(super) async fn decide(inner: &Inner, request: &MetaRequest) -> Outcome {
    let mut settled = inner.settled.lock().await;
    let leadership = match inner.meta_group.leader().now() {
        Leader::Us(leadership) => leadership,
        Leader::Other(node) => return Outcome::NotLeader(Some(node)),
        Leader::Nobody => return Outcome::NotLeader(None),
    };
    if let Err(outcome) = settle(inner, &mut settled, leadership).await {
        return outcome;
    }
    // The entry may commit even if this proposal fails or is cancelled. Clear `settled`, so that the next request then waits for
    // the entry's outcome.
    *settled = None;
    let outcome = propose(inner, leadership, request).await;
    if matches!(outcome, Outcome::Judged { .. }) {
        *settled = Some(leadership);
    }
    outcome
}

/// Waits until every earlier proposal is either applied here or can never be committed.
async fn settle(inner: &Inner, settled: &mut Option<Leadership>, leadership: Leadership) -> Result<(), Outcome> {
    if *settled == Some(leadership) {
        return Ok(());
    }
    inner.meta_group.read_barrier().await.map_err(refused)?;
    // An earlier proposal can commit only if it is in this leader's log. So wait until the whole log is applied. Indexes start at
    // 0, so the log has `last + 1` entries.
    let logged = inner.meta_group.status().last.map_or(0, |last| last + 1);
    applied(inner, logged).await?;
    *settled = Some(leadership);
    Ok(())
}

/// For a `DrainWhenSafe` request, records that the node wants to stop. Returns the request with all such nodes in `leaving`.
/// Other requests are returned unchanged.
fn with_wishes<'a>(inner: &Inner, request: &'a MetaRequest) -> Cow<'a, MetaRequest> {
    let MetaRequest::DrainWhenSafe { node, is_safe, .. } = *request else { return Cow::Borrowed(request) };
    let mut wishes = inner.stop_wishes.locked();
    Cow::Owned(MetaRequest::DrainWhenSafe { node, is_safe, leaving: wishes.heard(node, inner.now()) })
}

async fn propose(inner: &Inner, leadership: Leadership, request: &MetaRequest) -> Outcome {
    if let Err(outcome) = migrate(inner, leadership).await {
        return outcome;
    }

    let meta = inner.meta();
    // Requests may arrive before the first node has initialized the cluster.
    if !meta.topology().has_begun() && !matches!(request, MetaRequest::Begin { .. }) {
        return Outcome::Unknown("the first node has not initialized the cluster yet".to_owned());
    }
    let mut decided = meta.decide(&with_wishes(inner, request));
    if let Ok((changes, _)) = &mut decided {
        let voters = || inner.meta_group.status().voters.into_iter().filter_map(number_of).collect();
        changes.retain(|change| !meta.topology().forgets_early(request, change, voters));
    }
    if let (MetaRequest::DrainWhenSafe { node, .. }, Ok(_)) = (request, &decided) {
        inner.stop_wishes.locked().granted(*node);
    }
    let (changes, done) = match decided {
        Ok((changes, done)) if changes.is_empty() => return as_it_is(inner, Ok(done)).await,
        Ok(decided) => decided,
        Err(refusal) => return as_it_is(inner, Err(refusal)).await,
    };
    match commit(inner, leadership, &changes).await {
        Ok(applied) => Outcome::Judged { applied, outcome: Ok(done) },
        Err(outcome) => outcome,
    }
}

/// Raises the data of an older release, if the cluster has such.
async fn migrate(inner: &Inner, leadership: Leadership) -> Result<(), Outcome> {
    let meta = inner.meta();
    let Some(changes) = meta.migration() else { return Ok(()) };
    let level = meta.topology().feature_level();

    // A node that has learned the level only after its start may have followers that cannot read the raise.
    if let Err(reason) = migration::check_expected(inner).await {
        inner.fail(reason.clone());
        return Err(Outcome::Unknown(reason));
    }

    info!(name: "migration_began", "migrating from feature level {level} to {FEATURE_LEVEL_MIN}");
    commit(inner, leadership, &changes).await.map(drop)
}

/// Logs `changes` as one entry, and waits until this node has applied it. Returns the number of applied entries.
async fn commit(inner: &Inner, leadership: Leadership, changes: &[MetaChange]) -> Result<u64, Outcome> {
    let index = match inner.meta_group.propose(leadership, codec::encode_entry(changes).into()).await {
        Ok(index) => index,
        Err(NotCommitted::Refused(refusal)) => return Err(refused(refusal)),
        Err(NotCommitted::Unknown(why)) => return Err(Outcome::Unknown(why)),
    };

    applied(inner, index + 1).await?;
    Ok(index + 1)
}

/// Returns `outcome` without writing a log entry. Waits for a barrier first, because a deposed leader must not answer.
async fn as_it_is(inner: &Inner, outcome: Result<MetaDone, MetaRefusal>) -> Outcome {
    match inner.meta_group.read_barrier().await {
        Ok(_) => Outcome::Judged { applied: *inner.applied.borrow(), outcome },
        Err(refusal) => refused(refusal),
    }
}

fn refused(refusal: GroupRefusal) -> Outcome {
    match refusal {
        GroupRefusal::NotLeader { leader } => Outcome::NotLeader(leader),
        other => Outcome::Unknown(other.to_string()),
    }
}

/// Waits until this node has applied the first `count` entries of meta's log.
async fn applied(inner: &Inner, count: u64) -> Result<(), Outcome> {
    let mut applied = inner.applied.clone();
    match timeout(APPLY_MAX, applied.wait_for(|applied| *applied >= count)).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(_)) => Err(Outcome::Unknown("the leader is shutting down".to_owned())),
        Err(_) => Err(Outcome::Unknown(format!("timed out waiting for the leader to apply entry {count} of the meta log"))),
    }
}
