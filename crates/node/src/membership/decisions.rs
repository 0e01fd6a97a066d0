//! How the leader of meta handles a request: it decides on the committed state, proposes the changes, and waits until this node
//! has applied them. It handles one request at a time, so that it decides each one on the outcome of the one before.

use std::borrow::Cow;
use std::sync::PoisonError;
use std::time::Duration;

use conclave_cluster::meta::{MetaDone, MetaRefusal, MetaRequest};
use conclave_cluster::wire::meta as codec;
use conclave_raft::{Leader, Leadership, NodeId, NotCommitted, Refusal};
use tokio::time::timeout;

use super::Inner;

/// How long a node waits for its own replica to apply what is committed already.
const APPLY_MAX: Duration = Duration::from_secs(5);

/// The outcome of a request at one node.
#[derive(Debug)]
pub(super) enum Outcome {
    /// The leader judged the request. `applied` is the length of meta's log up to the outcome, and the leader has applied all of
    /// that.
    Judged { applied: u64, outcome: Result<MetaDone, MetaRefusal> },
    /// The node does not lead, and has done nothing. It names the leader that it knows, if any.
    NotLeader(Option<NodeId>),
    /// The request may be carried out or not.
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
    // Until this proposal has ended, an entry may be under way that `meta` does not show yet.
    *settled = None;
    let outcome = propose(inner, leadership, request).await;
    if matches!(outcome, Outcome::Judged { .. }) {
        *settled = Some(leadership);
    }
    outcome
}

/// Waits until each entry that was ever proposed is applied here, or can never be committed.
async fn settle(inner: &Inner, settled: &mut Option<Leadership>, leadership: Leadership) -> Result<(), Outcome> {
    if *settled == Some(leadership) {
        return Ok(());
    }
    inner.meta_group.read_barrier().await.map_err(refused)?;
    // The log of a leader has every entry that can be committed. An index counts from 0, so one more is the number of entries, as
    // in `applied`.
    let logged = inner.meta_group.status().last.map_or(0, |last| last + 1);
    applied(inner, logged).await?;
    *settled = Some(leadership);
    Ok(())
}

/// Adds to the wish of a node to stop which other nodes have the same one.
fn with_wishes<'a>(inner: &Inner, request: &'a MetaRequest) -> Cow<'a, MetaRequest> {
    let MetaRequest::DrainWhenSafe { node, is_safe, .. } = *request else { return Cow::Borrowed(request) };
    let mut wishes = inner.stop_wishes.lock().unwrap_or_else(PoisonError::into_inner);
    Cow::Owned(MetaRequest::DrainWhenSafe { node, is_safe, leaving: wishes.heard(node, inner.now()) })
}

async fn propose(inner: &Inner, leadership: Leadership, request: &MetaRequest) -> Outcome {
    let meta = inner.meta();
    // Other nodes may ask while the first node is still beginning the cluster.
    if !meta.has_begun() && !matches!(request, MetaRequest::Begin { .. }) {
        return Outcome::Unknown("the first node has not initialized the cluster yet".to_owned());
    }
    let decided = meta.decide(&with_wishes(inner, request));
    if let (MetaRequest::DrainWhenSafe { node, .. }, Ok(_)) = (request, &decided) {
        inner.stop_wishes.lock().unwrap_or_else(PoisonError::into_inner).granted(*node);
    }
    let (changes, done) = match decided {
        Ok((changes, done)) if changes.is_empty() => return as_it_is(inner, Ok(done)).await,
        Ok(decided) => decided,
        Err(refusal) => return as_it_is(inner, Err(refusal)).await,
    };
    match inner.meta_group.propose(leadership, codec::encode_entry(&changes).into()).await {
        Ok(index) => match applied(inner, index + 1).await {
            Ok(()) => Outcome::Judged { applied: index + 1, outcome: Ok(done) },
            Err(outcome) => outcome,
        },
        Err(NotCommitted::Refused(refusal)) => refused(refusal),
        Err(NotCommitted::Unknown(why)) => Outcome::Unknown(why),
    }
}

/// There is nothing to commit. A node that was deposed without knowing it must not answer, so the barrier first proves that this
/// node leads.
async fn as_it_is(inner: &Inner, outcome: Result<MetaDone, MetaRefusal>) -> Outcome {
    match inner.meta_group.read_barrier().await {
        Ok(_) => Outcome::Judged { applied: *inner.applied.borrow(), outcome },
        Err(refusal) => refused(refusal),
    }
}

fn refused(refusal: Refusal) -> Outcome {
    match refusal {
        Refusal::NotLeader { leader } => Outcome::NotLeader(leader),
        other => Outcome::Unknown(other.to_string()),
    }
}

/// Waits until this node has applied `count` entries.
async fn applied(inner: &Inner, count: u64) -> Result<(), Outcome> {
    let mut applied = inner.applied.clone();
    match timeout(APPLY_MAX, applied.wait_for(|applied| *applied >= count)).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(_)) => Err(Outcome::Unknown("the leader is shutting down".to_owned())),
        Err(_) => Err(Outcome::Unknown(format!("timed out waiting for the leader to apply entry {count} of the meta log"))),
    }
}
