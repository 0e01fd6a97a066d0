//! A stopping node migrates its sessions to a target node (the heir), which resumes them as if their clients had reconnected. So
//! they keep their full resumption time. Sessions that no node takes stay with the standby for the grace period.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, timeout};
use tracing::warn;

use super::fetching::Peers;
use super::{Mode, wire};
use crate::hub::Hub;
use crate::session::handle::{End, SessionHandle};

/// Sessions that move at one time on a node. Each has requests under way at several shards.
pub const MOVES_MAX: usize = 256;

/// Timeouts for one target node's share of the sessions on a short and fast line, and for the whole migration. A service manager
/// is waiting for the node to exit.
const BEQUEST_MAX: Duration = Duration::from_secs(2);
const BEQUEATHING_MAX: Duration = Duration::from_secs(10);

/// The round trips of a move: the target node finds the session, fetches and mirrors it, and has its shards log the move.
const MOVE_ROUND_TRIPS: u32 = 12;

/// A share gets another millisecond for so many bytes. They cross a line of 16 Mbit/s twice in that time: to the target node, and
/// to its standby.
const BYTES_PER_MS: usize = 1000;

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
    let mut kept: Vec<_> = all.into_iter().filter(|handle| handle.is_kept()).collect();
    // If the time does not suffice for all, a few long queues must not hold up the many short ones.
    kept.sort_by_cached_key(|handle| bytes(handle));
    let mut heirs = hub.peers.successors();
    for (turn, some) in kept.chunks(MOVES_MAX).enumerate() {
        loop {
            let Some(at) = turn.checked_rem(heirs.len()) else { return false };
            if offer(&hub.peers, heirs[at].node, some).await.is_some() {
                break;
            }
            heirs.remove(at);
        }
    }
    true
}

/// Has a target node resume a share of the sessions. `None` if it refuses or times out.
pub(super) async fn offer(peers: &Peers, heir: u32, share: &[Arc<SessionHandle>]) -> Option<()> {
    let (mut client, asked) = (peers.client(heir).ok()?, Instant::now());
    // Any answer shows that the node runs, and how far away it is.
    let _ = timeout(BEQUEST_MAX, client.count(wire::Ended::default())).await.ok()?;
    let left = || share.iter().filter(|handle| !handle.is_ended());
    let transfer = Duration::from_millis((left().map(|handle| bytes(handle)).sum::<usize>() / BYTES_PER_MS) as u64);
    let patience = BEQUEST_MAX + MOVE_ROUND_TRIPS * asked.elapsed() + transfer;
    let sessions = left().map(|handle| (&handle.session).into()).collect();
    timeout(patience, client.inherit(wire::Bequest { sessions })).await.ok()?.ok().map(drop)
}

/// The stanzas in the session's snapshot, in bytes.
fn bytes(handle: &SessionHandle) -> usize {
    handle.outbound().with(|backlog| backlog.waiting().plus(backlog.unacknowledged()).bytes)
}
