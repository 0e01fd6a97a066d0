//! Carries bounces to the homes that `conclave_cluster::routing::bounce` chooses.

use std::sync::{Arc, Weak};

use conclave_cluster::delivery::request::Request;
use conclave_cluster::edge::{Bounce, Undelivered};
use conclave_cluster::routing::bounce::{BounceContext, WayBack, way_back};
use conclave_cluster::shard::repeats::UNANSWERED_MAX;
use conclave_xmpp::Session;
use conclave_xmpp::backlog::Outgoing;
use tokio::sync::{Semaphore, mpsc};

use crate::edge::hub::Hub;
use crate::sessions::edge_task::PendingRequest;
use crate::sessions::session::ack_counter::Turn;
use crate::telemetry::metrics::Refused;

/// Returns the unread stanzas of an ended session to the users who sent them, as errors.
pub(crate) async fn give_back(hub: &Hub, session: &Session, unread: Vec<Outgoing>) {
    for bounce in unread.iter().filter_map(|unread| Bounce::of_unread(session, unread)) {
        hub.bounce(bounce).await;
    }
}

/// The task that returns undelivered stanzas to their senders as errors. Each error appears to come from the intended receiver.
/// For a mediated invitation, the error goes to the inviter instead of the room.
pub(crate) async fn bounce(hub: Weak<Hub>, mut bounces: mpsc::Receiver<Bounce>) {
    let unanswered = Arc::new(Semaphore::new(UNANSWERED_MAX));
    while let Some(Bounce { session, stanza, why }) = bounces.recv().await {
        // Acquiring cannot fail, because the semaphore is never closed.
        let permit = unanswered.clone().acquire_owned().await.ok();
        let Some(hub) = hub.upgrade() else { return };
        if why == Undelivered::Crowded {
            hub.metrics.refused.count(Refused::Crowded);
        }

        let service = hub.service();
        let context =
            BounceContext { node: &hub.own.jid, domain: &hub.domain, service_domain: &hub.service_domain, service: &service };
        let Some(WayBack { from, at, kind }) = way_back(&context, session, &stanza, why) else { continue };
        // Send the bounce under the node's own pseudo-session. It cannot use the client's session, because only the client's
        // connection may assign request numbers for that session.
        let number = hub.sessions.next_id();

        let request = Request {
            session: Session { jid: from, id: hub.own.id },
            generation: 0,
            login_version: 0,
            stream: None,
            number,
            floor: number,
            kind,
        };
        hub.put(hub.shard_of(&at), PendingRequest { request, turn: Turn { permit, ..Turn::default() }, done: None });
    }
}
