//! The calls by which a stopping node migrates its sessions. [`conclave_cluster::journal::migration`] has the rules.

use std::sync::Arc;

use conclave_cluster::journal::migration::{self, LAST_BATCH_MAX, MIGRATION_CALL_MAX, MIGRATION_MAX, Offers};
use tokio::time::{Instant, timeout};
use tracing::warn;

use super::fetch::Peers;
use super::wire::keeper_client::KeeperClient;
use super::{Mode, wire};
use crate::edge::hub::Hub;
use crate::peer_calls::{CallError, call};
use crate::sessions::session::handle::{EndCause, SessionHandle};

/// Migrates all sessions that can continue on another node, and then stops sending the journal to the standby.
pub(crate) async fn migrate(hub: &Hub) {
    let journal = &hub.journal;
    if !migration::is_needed(!journal.is_empty(), journal.mode()) {
        return journal.closed.cancel();
    }
    if !timeout(MIGRATION_MAX, move_to_targets(hub)).await.unwrap_or(false) {
        warn!("could not migrate all resumable sessions to another node; the rest are left to the standby");
    }
    let is_mirrored = migration::can_wait_at_standby(timeout(LAST_BATCH_MAX, journal.flush()).await.is_ok(), journal.mode());
    journal.closed.cancel();
    for handle in hub.sessions.all().iter().filter(|handle| handle.is_mirrored()) {
        match is_mirrored {
            true => handle.end(EndCause::Moved),
            false => handle.set_mode(Mode::Alone),
        }
    }
}

/// Offers all resumable sessions to the other nodes, a share at a time. Returns false if no node is left to accept them.
async fn move_to_targets(hub: &Hub) -> bool {
    let all = hub.sessions.all();
    let kept: Vec<_> = all.into_iter().filter(|handle| handle.is_mirrored()).collect();
    let mut offers = Offers::new(kept, |handle| bytes(handle), hub.peers.successors(), hub.peers.raft.answer_time());
    while let Some((target, share)) = offers.current() {
        let is_accepted = offer(&hub.peers, target, share).await.is_some();
        offers.answered(is_accepted);
    }
    offers.are_accepted()
}

/// Asks the node `target` to resume the sessions in `share`. Returns `None` if the node refuses or times out.
pub(crate) async fn offer(peers: &Peers, target: u32, share: &[Arc<SessionHandle>]) -> Option<()> {
    let asked = Instant::now();
    // This call is only a ping, to measure the round trip. Any answer, even an error, shows that the target node is alive.
    let ping = async |channel| KeeperClient::new(channel).count(wire::Ended::default()).await;
    if let Err(CallError::UnknownPeer | CallError::TimedOut) = call(&peers.raft, target, MIGRATION_CALL_MAX, ping).await {
        return None;
    }

    let left = || share.iter().filter(|handle| !handle.is_ended());
    let patience = migration::patience(asked.elapsed(), left().count(), left().map(|handle| bytes(handle)).sum());
    let request = wire::Bequest { sessions: left().map(|handle| (&handle.session).into()).collect() };
    let send = async move |channel| KeeperClient::new(channel).inherit(request).await;
    call(&peers.raft, target, patience, send).await.ok().map(drop)
}

fn bytes(handle: &SessionHandle) -> usize {
    handle.outbound().with(|backlog| migration::bytes(backlog))
}
