//! A stopping node migrates its sessions to a target node, which resumes them as if their clients had reconnected. Each client
//! then has its full resumption timeout to reconnect.
//!
//! If no node accepts a session, only the standby keeps it. Its client must then reconnect within the grace period.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, timeout};
use tracing::warn;

use super::fetch::Peers;
use super::{Mode, wire};
use crate::sessions::hub::Hub;
use crate::sessions::session::handle::{EndCause, SessionHandle};

/// The most sessions that a node migrates at once. This bounds the load, because migrating a session sends requests to several
/// shards.
pub const MOVES_MAX: usize = 256;

/// The timeout of one call that migrates up to `MOVES_MAX` sessions. `offer` extends it for high latency and long queues.
///
/// `MIGRATION_MAX` limits all calls together, because a service manager such as systemd is waiting for the node to exit.
const MIGRATION_CALL_MAX: Duration = Duration::from_secs(2);
const MIGRATION_MAX: Duration = Duration::from_secs(10);

/// The number of round trips needed to migrate one session. The target node finds and fetches the session snapshot, and sends it
/// to its own standby. Each shard that the session uses also logs the new holder.
const MOVE_ROUND_TRIPS: u32 = 12;

/// The transfer rate of queued stanzas, used to compute a migration's timeout. It assumes a 16 Mbit/s link. Each stanza crosses
/// the link twice: to the target node, and then to the target's standby.
const BYTES_PER_MS: usize = 1000;

/// How long a stopping node waits for its standby to acknowledge the last journal batch.
const LAST_BATCH_MAX: Duration = Duration::from_millis(500);

/// Migrates all sessions that can continue on another node, and then stops sending the journal to the standby.
pub(crate) async fn migrate(hub: &Hub) {
    let journal = &hub.journal;
    if journal.is_empty() || journal.mode() == Mode::Alone {
        return journal.closed.cancel();
    }
    if !timeout(MIGRATION_MAX, move_to_targets(hub)).await.unwrap_or(false) {
        warn!("could not migrate all resumable sessions to another node; their clients must resume within `detach_grace_ms`");
    }
    let is_mirrored = timeout(LAST_BATCH_MAX, journal.flush()).await.is_ok() && journal.mode() != Mode::Alone;
    journal.closed.cancel();
    for handle in hub.sessions.all().iter().filter(|handle| handle.is_mirrored()) {
        match is_mirrored {
            true => handle.end(EndCause::Moved),
            false => handle.set_mode(Mode::Alone),
        }
    }
}

/// Offers all resumable sessions to the other nodes, `MOVES_MAX` at a time. Returns false if no node is left to accept them.
async fn move_to_targets(hub: &Hub) -> bool {
    let all = hub.sessions.all();
    let mut kept: Vec<_> = all.into_iter().filter(|handle| handle.is_mirrored()).collect();
    // Migrate the sessions with the fewest queued bytes first, so that a few long queues cannot use up `MIGRATION_MAX`.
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

/// Asks the node `target` to resume the sessions in `share`. Returns `None` if the node refuses or times out.
pub(super) async fn offer(peers: &Peers, target: u32, share: &[Arc<SessionHandle>]) -> Option<()> {
    let (mut client, asked) = (peers.client(target).ok()?, Instant::now());
    // This call is only a ping, to measure the round trip. Any answer, even an error, shows that the target node is alive.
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
