//! A session has gone to another node. Its seats and its unread stanzas are that node's business now.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::delivery::request::Ask;
use conclave_cluster::journal::numbers;
use conclave_cluster::shard::repeats::UNANSWERED_MAX;
use tokio::runtime::Handle;
use tokio::time::sleep;

use super::handle::SessionHandle;
use super::tally::{Numbered, Turn};
use crate::hub::Hub;

/// The new node may die before it has moved all seats. The next node has the grace to do that, and so much more: the grace begins
/// when meta has noticed.
const LEFT_BEYOND_GRACE: Duration = Duration::from_secs(10);

/// Ends this node's part in a session. A second call does nothing.
pub(super) fn let_go(hub: &Arc<Hub>, handle: &Arc<SessionHandle>) {
    let Some(cover) = handle.unkeep() else { return };
    hub.sessions.forget(handle);
    drop(handle.outbound().close());
    // A stanza to another user may wait at any shard.
    match handle.unanswered.available_permits() < UNANSWERED_MAX {
        true => hub.shards().for_each(|shard| hub.let_go(shard, handle.session.id)),
        false => cover.shards.keys().for_each(|shard| hub.let_go(*shard, handle.session.id)),
    }
    // Without a runtime the process is at its end.
    let Ok(runtime) = Handle::try_current() else { return };
    let (wait, hub, handle) = (hub.grace() + LEFT_BEYOND_GRACE, Arc::downgrade(hub), handle.clone());
    runtime.spawn(async move {
        sleep(wait).await;
        hub.upgrade().inspect(|hub| leave_what_stayed(hub, &handle));
    });
}

/// Vacates the seats that no node has taken over. A home refuses that if a seat has moved after all.
fn leave_what_stayed(hub: &Hub, handle: &SessionHandle) {
    let shards: BTreeSet<u16> = handle.rooms().iter().map(|room| hub.shard_of(room)).collect();
    for shard in shards.into_iter().filter(|_| hub.sessions.find(&handle.session).is_none()) {
        let numbered = Some(Numbered { number: numbers::ENDING, floor: 0 });
        drop(hub.ask(handle, shard, Ask::LeaveRooms(Vec::new()), Turn { numbered, ..Turn::default() }));
    }
}
