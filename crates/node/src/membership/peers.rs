//! Keeps the transport's peers and their addresses in step with meta. A node that was removed from meta is disconnected.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use conclave_raft::{PeerState, PeerStatus};
use tokio::time::{Instant, sleep_until};
use tracing::warn;

use super::{Inner, identity, raft_id};
use crate::ticks;

/// How long a removed node stays connected, so that it can learn of its removal. Later connections get a "removed" error.
const FAREWELL: Duration = Duration::from_secs(3);

/// How long all peers may keep rejecting this node's connections before the node stops with an error.
const REFUSED_MAX: Duration = Duration::from_secs(10);

/// How often the node checks whether all peers refuse it.
const REFUSALS_LOOK: Duration = Duration::from_secs(1);

/// Gives the transport the nodes and their addresses whenever meta changes.
pub(super) async fn follow(inner: Arc<Inner>) {
    let (mut meta, mut told) = (inner.meta.clone(), inner.told.subscribe());
    let mut gone: BTreeMap<u32, (String, Instant)> = BTreeMap::new();
    let mut known = inner.identity.record.peers.clone();
    // The content of `node.json`. It lacks the peers that this node hears of before meta lists it.
    let mut stored = known.clone();
    loop {
        let register = meta.borrow_and_update().clone();
        let told_now = told.borrow_and_update().clone();
        let mut nodes = addresses(&register);
        if nodes.contains_key(&inner.node) {
            nodes.extend(register.topology().introduced(&told_now, &[]));
            let until = Instant::now() + FAREWELL;
            let left = known.iter().filter(|(node, _)| !nodes.contains_key(node));
            left.for_each(|(node, address)| drop(gone.insert(*node, (address.clone(), until))));
            remember(&inner, &stored, &nodes).await;
            stored.clone_from(&nodes);
            known = nodes;
        } else {
            // The local replica of meta does not list this node yet. Until it does, keep the peers from the join token, and add
            // the nodes that those peers have reported.
            known.extend(told_now);
            known.extend(nodes);
        }
        gone.retain(|node, (_, until)| !known.contains_key(node) && *until > Instant::now());
        let leaving = gone.iter().map(|(node, (address, _))| (*node, address.clone()));
        let peers = known.clone().into_iter().chain(leaving).map(|(node, address)| (raft_id(node), address)).collect();
        inner.raft.set_peers(peers, Some(raft_id(register.topology().last_node())));
        inner.raft.set_running(register.topology().incarnations().nodes().map(raft_id).collect());

        let next = gone.values().map(|(_, until)| *until).min();
        tokio::select! {
            changed = meta.changed() => if changed.is_err() { return },
            changed = told.changed() => if changed.is_err() { return },
            () = sleep_until(next.unwrap_or_else(Instant::now)), if next.is_some() => {}
        }
    }
}

pub(super) fn addresses(meta: &conclave_meta::Meta) -> BTreeMap<u32, String> {
    meta.topology().nodes().iter().map(|(node, entry)| (*node, entry.peer.clone())).collect()
}

/// Saves the peers' addresses in `node.json` if they have changed. This node needs them after a restart.
async fn remember(inner: &Inner, before: &BTreeMap<u32, String>, now: &BTreeMap<u32, String>) {
    let others = || now.iter().filter(|(node, _)| **node != inner.node).map(|(node, address)| (*node, address.clone()));
    if before.iter().filter(|(node, _)| **node != inner.node).map(|(node, address)| (*node, address.clone())).eq(others()) {
        return;
    }
    let mut record = inner.identity.record.clone();
    record.peers = others().collect();
    let dir = inner.settings.dir.clone();
    let written = tokio::task::spawn_blocking(move || identity::rewrite(&dir, &record)).await;
    if let Ok(Err(error)) = written {
        warn!(%error, "could not store the addresses of the other nodes for the next start");
    }
}

/// Stops this node with an error if all peers keep refusing its connections. That happens if this node uses another node's
/// certificate, or has wrong addresses for its peers.
pub(super) async fn watch_refusals(inner: Arc<Inner>) {
    let mut since: Option<Instant> = None;
    loop {
        let refusal = |peer: PeerStatus| if let PeerState::Refused(why) = peer.state { Some(why) } else { None };
        let all: Option<Vec<_>> = inner.raft.peers().into_iter().map(refusal).collect();
        match all.as_deref() {
            Some([why, ..]) if since.get_or_insert_with(Instant::now).elapsed() > REFUSED_MAX => {
                return inner.fail(format!(
                    "all other nodes of the cluster reject this node's connections: {why}. {} belongs to node {} of the cluster \
                     {}; if that is the wrong volume, mount the right one",
                    inner.settings.dir.display(),
                    inner.node,
                    inner.identity.record.cluster
                ));
            }
            Some([_, ..]) => {}
            Some([]) | None => since = None,
        }
        sleep_until(ticks::next(REFUSALS_LOOK)).await;
    }
}
