//! A stopping node migrates its sessions to a target node (the heir), which resumes them as if their clients had reconnected. So
//! they keep their full resumption time. Sessions that no node takes stay with the standby for the grace period.

use std::time::Duration;

use tokio::time::timeout;
use tracing::warn;

use super::{Mode, wire};
use crate::hub::Hub;
use crate::session::handle::End;

/// Sessions that move at one time on a node. Each has requests under way at several shards.
pub const MOVES_MAX: usize = 256;

/// Timeouts for one target node's share of the sessions, and for the whole migration. A service manager is waiting for the node
/// to exit.
const BEQUEST_MAX: Duration = Duration::from_secs(2);
const BEQUEATHING_MAX: Duration = Duration::from_secs(10);

/// Timeout for the standby to acknowledge the last batch.
const LAST_BATCH_MAX: Duration = Duration::from_millis(500);

/// Migrates all sessions that can continue on another node, and closes the journal.
pub(crate) async fn bequeath(hub: &Hub) {
    let journal = &hub.journal;
    if journal.is_empty() || journal.mode() == Mode::Alone {
        return journal.closed.cancel();
    }
    if !timeout(BEQUEATHING_MAX, find_heirs(hub)).await.unwrap_or(false) {
        warn!("could not migrate all resumable sessions to another node; their clients must resume within `detach_grace_ms`");
    }
    let is_kept = timeout(LAST_BATCH_MAX, journal.flush()).await.is_ok() && journal.mode() != Mode::Alone;
    journal.closed.cancel();
    for handle in hub.sessions.all().iter().filter(|handle| handle.is_kept()) {
        match is_kept {
            true => handle.end(End::Moved),
            false => handle.set_mode(Mode::Alone),
        }
    }
}

/// Returns whether target nodes have tried to resume all sessions.
async fn find_heirs(hub: &Hub) -> bool {
    let all = hub.sessions.all();
    let kept: Vec<_> = all.iter().filter(|handle| handle.is_kept()).collect();
    let mut heirs = hub.peers.successors();
    for (turn, some) in kept.chunks(MOVES_MAX).enumerate() {
        loop {
            let Some(at) = turn.checked_rem(heirs.len()) else { return false };
            let sessions = some.iter().filter(|handle| !handle.is_ended()).map(|handle| (&handle.session).into()).collect();
            let inherited = async { hub.peers.client(heirs[at].node)?.inherit(wire::Bequest { sessions }).await };
            if timeout(BEQUEST_MAX, inherited).await.is_ok_and(|inherited| inherited.is_ok()) {
                break;
            }
            heirs.remove(at);
        }
    }
    true
}
