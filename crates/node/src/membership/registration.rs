//! How this node registers with meta, and how it invites other nodes to join the cluster.

use std::sync::Arc;
use std::time::Duration;

use conclave_meta::{FEATURE_LEVEL, Incarnation, Meta, MetaDone, MetaRefusal, MetaRequest, SITE_ONLY_ROOMS};
use conclave_raft::PeerState;
use tracing::{info, warn};

use super::authority::Authority;
use super::error::{ClusterError, IdentityError, InviteError, MetaError};
use super::identity::NodeRecord;
use super::peers::addresses;
use super::requests::{ask, decided};
use super::watches::send_if_new;
use super::{ASK_MAX, Inner, JoinToken, OnWait};

/// The message that a node logs before it exits because it was removed from the cluster.
const REMOVED: &str = "this node was removed from its cluster; shut it down, and keep its directory until the cluster is healthy";

/// Whether `reason` says that the node stops because it was removed from the cluster. Such a stop is not a failure.
pub fn says_removed(reason: &str) -> bool {
    reason.contains("was removed")
}

/// The timeout of one attempt to register this node with meta. Between attempts the node reports what it waits for.
const ATTEMPT_MAX: Duration = Duration::from_secs(3);

/// Returns a text for the operator that says why registration is still pending. It lists the unconnected peers.
pub(super) fn awaited(raft: &conclave_raft::RaftNode) -> String {
    let away = raft.peers().into_iter().filter(|peer| peer.state != PeerState::Connected);
    let away: Vec<String> = away.map(|peer| format!("node {} at {}", peer.node.0, peer.address)).collect();
    match away.as_slice() {
        [] => "for the cluster to register this node".to_owned(),
        away => format!("for a majority of the cluster's nodes; not reached so far: {}", away.join(", ")),
    }
}

/// Registers this node as a new incarnation, and returns when the local replica of meta has applied the registration. Retries
/// without a timeout.
///
/// # Errors
/// The cluster refuses this node.
pub(super) async fn register(inner: &Inner, waits: OnWait<'_>) -> Result<Incarnation, ClusterError> {
    let (count, done) = until_decided(inner, &request(inner), waits).await.map_err(ClusterError::Refused)?;

    let mut applied = inner.applied.clone();
    while tokio::time::timeout(ATTEMPT_MAX, applied.wait_for(|applied| *applied >= count)).await.is_err() {
        info!("registered; waiting to receive the cluster state");
    }
    match done {
        MetaDone::Registered(incarnation) => Ok(incarnation),
        // A registration should never get these responses. Use the incarnation in the local replica of meta; `stay_registered`
        // corrects it later if needed.
        MetaDone::Done | MetaDone::Invited(_) | MetaDone::Account(_) | MetaDone::Set(_) => {
            Ok(current(&inner.meta(), inner.node).unwrap_or_default())
        }
    }
}

/// Like [`decided`], but retries without a timeout, and reports what the node waits for.
pub(super) async fn until_decided(
    inner: &Inner,
    request: &MetaRequest,
    waits: OnWait<'_>,
) -> Result<(u64, MetaDone), MetaRefusal> {
    loop {
        waits(awaited(&inner.raft));
        match decided(inner, request, ATTEMPT_MAX).await {
            Ok(decided) => return Ok(decided),
            Err(MetaError::Refused(refusal)) => return Err(refusal),
            Err(error) => {
                warn!(name: "node_waits", "waiting for a majority of the cluster's nodes to register this node: {error}")
            }
        }
    }
}

fn request(inner: &Inner) -> MetaRequest {
    let settings = &inner.settings;

    // Meta copies the settings that it lacks. A default must not unseat the strangers in the rooms of an older cluster.
    let mut service = settings.service.clone();
    if !settings.chooses_site_only_rooms {
        service.entry(SITE_ONLY_ROOMS.to_owned()).and_modify(|value| *value = "false".to_owned());
    }

    MetaRequest::Register {
        node: inner.node,
        peer: inner.advertised.clone(),
        version: settings.version.clone(),
        clients: settings.clients.clone(),
        http: settings.http.clone(),
        feature_level: FEATURE_LEVEL,
        service,
        location: settings.location.clone(),
    }
}

fn current(meta: &Meta, node: u32) -> Option<Incarnation> {
    let incarnation = Incarnation { node, number: meta.topology().nodes().get(&node)?.incarnation };
    meta.topology().is_current(incarnation).then_some(incarnation)
}

/// Registers this node again whenever the cluster wrongly declares it dead. Reports a fatal failure if this node has been removed
/// from the cluster.
pub(super) async fn stay_registered(inner: Arc<Inner>) {
    let mut meta = inner.meta.clone();
    loop {
        let now = meta.borrow_and_update().clone();
        let Some(entry) = now.topology().nodes().get(&inner.node) else {
            return inner.fail(REMOVED.to_owned());
        };
        match current(&now, inner.node) {
            Some(incarnation) => send_if_new(&inner.me, incarnation),
            // A drained node has ended its own incarnation, and must not register again.
            None if entry.draining => {}
            None => {
                warn!(name: "taken_for_dead", "the cluster declared this node dead; registering again");
                match register(&inner, &|_| {}).await {
                    Ok(incarnation) => send_if_new(&inner.me, incarnation),
                    Err(error) => return inner.fail(error.to_string()),
                }
                continue;
            }
        }
        if meta.changed().await.is_err() {
            return;
        }
    }
}

/// Invites a new node: allocates its node number, and creates its key and certificate.
pub(super) async fn invite(inner: &Inner, address: String) -> Result<JoinToken, InviteError> {
    if !conclave_config::is_host_and_port(&address) {
        return Err(InviteError::Address(address));
    }
    let done = ask(inner, &MetaRequest::Invite { peer: address.clone() }, ASK_MAX).await?;
    let MetaDone::Invited(node) = done else { return Err(unexpected_answer()) };
    certify(inner, node, address)
}

fn unexpected_answer() -> InviteError {
    InviteError::Meta(MetaError::Late { limit: ASK_MAX, why: "unexpected response".to_owned() })
}

/// Creates a join token, with a new key and certificate, for an invited node. Several tokens may exist for one node, but the
/// cluster accepts only the first data directory that uses one.
pub(super) fn certify(inner: &Inner, node: u32, address: String) -> Result<JoinToken, InviteError> {
    let meta = inner.meta();
    let key = &meta.topology().authority().ok_or_else(unexpected_answer)?.key;
    let name = &inner.identity.record.cluster;
    let authority = Authority::of(name, &inner.identity.ca, key).map_err(IdentityError::Certificate)?;

    let mut peers = addresses(&meta);
    peers.remove(&node);
    let record = NodeRecord::new(name.clone(), node, None, peers);
    let identity = authority.certify(record).map_err(IdentityError::Certificate)?;
    Ok(JoinToken::new(identity, address))
}
