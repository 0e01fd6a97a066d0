//! A stopping node migrates its sessions to a target node, which resumes them as if their clients had reconnected. So they keep
//! their full resumption time. Sessions that no node takes stay with the standby for the grace period.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, timeout};
use tracing::warn;

use super::fetch::Peers;
use super::{Mode, wire};
use crate::sessions::hub::Hub;
use crate::sessions::session::handle::{EndCause, SessionHandle};

/// The most sessions that a node moves at once. Each has requests in flight at several shards.
pub const MOVES_MAX: usize = 256;

/// The base timeout for migrating one share of the sessions, which suffices on a fast, short link. `MIGRATION_MAX` bounds the
/// whole migration, because a service manager is waiting for the node to exit.
const MIGRATION_CALL_MAX: Duration = Duration::from_secs(2);
const MIGRATION_MAX: Duration = Duration::from_secs(10);

/// The number of round trips that one move needs: the target node locates, fetches and mirrors the session, and its shards log
/// the move.
const MOVE_ROUND_TRIPS: u32 = 12;

/// The timeout for migrating a share of the sessions grows by a millisecond for this many queued bytes. In that time they cross a
/// 16 Mbit/s link twice: to the target node, and on to its standby.
const BYTES_PER_MS: usize = 1000;

/// Timeout for the standby to acknowledge the last batch.
const LAST_BATCH_MAX: Duration = Duration::from_millis(500);

/// Migrates all sessions that can continue on another node, and closes the journal.
pub(crate) async fn migrate(hub: &Hub) {
    let journal = &hub.journal;
    if journal.is_empty() || journal.mode() == Mode::Alone {
        return journal.closed.cancel();
    }
    if !timeout(MIGRATION_MAX, find_targets(hub)).await.unwrap_or(false) {
        warn!("could not migrate all resumable sessions to another node; their clients must resume within `detach_grace_ms`");
    }
    let is_kept = timeout(LAST_BATCH_MAX, journal.flush()).await.is_ok() && journal.mode() != Mode::Alone;
    journal.closed.cancel();
    for handle in hub.sessions.all().iter().filter(|handle| handle.is_kept()) {
        match is_kept {
            true => handle.end(EndCause::Moved),
            false => handle.set_mode(Mode::Alone),
        }
    }
}

/// Offers all resumable sessions to the other nodes, `MOVES_MAX` at a time. Returns false if no node is left to accept them.
async fn find_targets(hub: &Hub) -> bool {
    let all = hub.sessions.all();
    let mut kept: Vec<_> = all.into_iter().filter(|handle| handle.is_kept()).collect();
    // Smallest first: if time runs out, a few long queues must not have held up the many short ones.
    kept.sort_by_cached_key(|handle| bytes(handle));
    let mut targets = hub.peers.successors();
    for (turn, some) in kept.chunks(MOVES_MAX).enumerate() {
        loop {
            let Some(at) = turn.checked_rem(targets.len()) else { return false };
            if offer(&hub.peers, targets[at].node, some).await.is_some() {
                break;
            }
            targets.remove(at);
        }
    }
    true
}

/// Asks a target node to resume a share of the sessions. `None` if it refuses or times out.
pub(super) async fn offer(peers: &Peers, target: u32, share: &[Arc<SessionHandle>]) -> Option<()> {
    let (mut client, asked) = (peers.client(target).ok()?, Instant::now());
    // A dummy call. Any answer, even an error, shows that the target node is alive, and measures the round trip.
    let _ = timeout(MIGRATION_CALL_MAX, client.count(wire::Ended::default())).await.ok()?;
    let left = || share.iter().filter(|handle| !handle.is_ended());
    let transfer = Duration::from_millis((left().map(|handle| bytes(handle)).sum::<usize>() / BYTES_PER_MS) as u64);
    let patience = MIGRATION_CALL_MAX + MOVE_ROUND_TRIPS * asked.elapsed() + transfer;
    let sessions = left().map(|handle| (&handle.session).into()).collect();
    timeout(patience, client.inherit(wire::Bequest { sessions })).await.ok()?.ok().map(drop)
}

/// The total size of the stanzas in the session's snapshot, in bytes.
fn bytes(handle: &SessionHandle) -> usize {
    handle.outbound().with(|backlog| backlog.waiting().plus(backlog.unacknowledged()).bytes)
}
