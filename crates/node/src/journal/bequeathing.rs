//! A node that stops gives its sessions to an heir. The heir resumes them as if their clients had come, so they keep their whole
//! time. The keeper has those that no heir takes, for the grace.

use std::time::Duration;

use tokio::time::timeout;
use tracing::warn;

use super::{Mode, wire};
use crate::hub::Hub;
use crate::session::handle::End;

/// Sessions that move at one time on a node. Each has requests under way at several shards.
pub const MOVES_MAX: usize = 256;

/// How long an heir may take for so many sessions, and all heirs for all sessions. A service manager waits for the end of the node.
const BEQUEST_MAX: Duration = Duration::from_secs(2);
const BEQUEATHING_MAX: Duration = Duration::from_secs(10);

/// How long the keeper may take for the last batch.
const LAST_BATCH_MAX: Duration = Duration::from_millis(500);

/// Ends this node's part in all sessions that can go on elsewhere, and closes the journal.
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

/// Returns whether heirs have tried all sessions.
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
