//! Ends an adopted session that its client has not resumed. The session gives up its JID at once, but leaves its rooms late.
//!
//! A client that has logged in anew takes the seats over meanwhile, so nobody sees it leave. The late leave names the old session's
//! id, and so spares the new one.

use std::time::Duration;

use conclave_cluster::journal::adoption::Ending;
use conclave_xmpp::backlog::Outgoing;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use super::handle::EndCause;
use super::requests::Requests;
use super::{OpenSession, binding};
use crate::sessions::bounce;
use crate::sessions::outbound::Outflow;
use crate::ticks;

/// How long an ended session keeps its seats; `None` if it leaves at once.
pub(super) fn delay(session: &OpenSession) -> Option<Duration> {
    let handle = session.handle();
    let adopted = session.adopted?;
    let was_resumed = handle.outbound().with(|backlog| backlog.is_proven());
    if was_resumed || session.requests.shards().next().is_none() {
        return None;
    }

    let ending = match handle.why_ended() {
        Some(EndCause::Replaced) => Ending::Replaced,
        Some(EndCause::AccountDeleted | EndCause::AccountSuspended | EndCause::ByAdministrator) => Ending::Removed,
        _ => Ending::Lost,
    };
    let delay = adopted.leave_delay(ending, session.requests.hub().grace(), ticks::elapsed());
    Some(delay).filter(|delay| !delay.is_zero())
}

pub(super) async fn end(mut requests: Requests, delay: Duration, shutdown: CancellationToken) {
    let leaves_at = Instant::now() + delay;
    requests.stop_resumption();

    let hub = requests.hub();
    let handle = requests.handle();
    let unread = take_unread(&requests);
    binding::unbind(hub, handle).await;
    bounce::give_back(hub, &handle.session, unread).await;

    let outflow = Outflow::default();
    loop {
        tokio::select! {
            biased;
            // The homes detach the seats of a stopping node, which starts a new grace period.
            () = shutdown.cancelled() => return hub.sessions.forget(handle),
            () = sleep_until(leaves_at) => break,
            _ = outflow.ready(handle.outbound()) => bounce::give_back(hub, &handle.session, take_unread(&requests)).await,
        }
    }

    super::end(requests).await;
}

/// Empties the queue, and bounces its private messages. They cannot wait, because a room relays only the errors of an occupant.
fn take_unread(requests: &Requests) -> Vec<Outgoing> {
    let unread = requests.handle().outbound().restart();
    requests.bounce_whispers(unread.clone());
    unread
}
