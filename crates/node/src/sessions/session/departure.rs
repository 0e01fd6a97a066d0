//! Cleans up after a session that has moved to another node. The new holder is responsible for the session's seats and unread
//! stanzas.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::journal::numbers;
use conclave_cluster::shard::repeats::UNANSWERED_MAX;
use tokio::runtime::Handle;
use tokio::time::sleep;

use super::ack_counter::{Numbered, Turn};
use super::handle::SessionHandle;
use crate::edge::hub::Hub;

/// A margin on top of the grace period. It gives meta time to notice a crash.
///
/// When a session moves away, this node waits for the grace period plus this margin. Then it vacates any seats that the session
/// left behind. The wait matters if the new holder crashes during the move: the client can still resume on a third node.
const LEFT_BEYOND_GRACE: Duration = Duration::from_secs(10);

/// Removes a session that has moved to another node, and drops its pending requests. A second call does nothing.
pub(super) fn let_go(hub: &Arc<Hub>, handle: &Arc<SessionHandle>) {
    let Some(header) = handle.stop_mirroring() else { return };
    hub.sessions.forget(handle);
    drop(handle.outbound().close());
    // An unanswered request can be at any shard, because a stanza to another user goes to the receiver's shard. So if one exists,
    // notify the edges of all shards. Otherwise notify only the shards that know the session.
    match handle.unanswered.available_permits() < UNANSWERED_MAX {
        true => hub.shards().for_each(|shard| hub.let_go(shard, handle.session.id)),
        false => header.shards.keys().for_each(|shard| hub.let_go(*shard, handle.session.id)),
    }
    // If there is no Tokio runtime, the process is exiting, so skip the delayed cleanup of seats.
    let Ok(runtime) = Handle::try_current() else { return };
    let (wait, hub, handle) = (hub.grace() + LEFT_BEYOND_GRACE, Arc::downgrade(hub), handle.clone());
    runtime.spawn(async move {
        sleep(wait).await;
        hub.upgrade().inspect(|hub| leave_what_stayed(hub, &handle));
    });
}

/// Vacates the session's seats that no other node has taken over. A home refuses to vacate a seat that has moved.
fn leave_what_stayed(hub: &Hub, handle: &SessionHandle) {
    let shards: BTreeSet<u16> = handle.rooms().iter().map(|room| hub.shard_of(room)).collect();
    for shard in shards.into_iter().filter(|_| hub.sessions.find(&handle.session).is_none()) {
        let numbered = Some(Numbered { number: numbers::ENDING, floor: 0 });
        drop(hub.ask(handle, shard, RequestKind::LeaveRooms(Vec::new()), Turn { numbered, ..Turn::default() }));
    }
}
