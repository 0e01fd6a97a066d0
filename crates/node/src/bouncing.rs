//! Stanzas that a session could not take go back to their senders.

use std::sync::{Arc, Weak};

use conclave_cluster::delivery::request::{Ask, Request};
use conclave_cluster::edge::{Bounce, Undelivered};
use conclave_cluster::shard::repeats::UNANSWERED_MAX;
use conclave_xmpp::{Condition, FullJid, Iq, IqKind, Jid, Message, MessageKind, Session, Stanza, StanzaError};
use tokio::sync::{Semaphore, mpsc};
use tracing::debug;

use crate::edge_task::PendingRequest;
use crate::hub::Hub;
use crate::metrics::Refused;
use crate::outbound::Outflow;
use crate::session::handle::SessionHandle;
use crate::session::tally::Turn;

/// Gives back what the client of an ended session never read, as long as there is room for it.
pub(crate) fn give_back(hub: &Hub, handle: &SessionHandle, unread: Outflow) {
    for stanza in unread.stanzas_of_users() {
        let bounce = Bounce { session: handle.session.clone(), stanza: stanza.to_vec(), why: Undelivered::Gone };
        if hub.bounces.try_send(bounce).is_err() {
            debug!(session = %handle.session.jid, "too many stanzas go back at once; some senders are not told");
            return;
        }
    }
}

/// Sends each stanza back as an error, in the name of the session that did not take it.
pub(crate) async fn bounce(hub: Weak<Hub>, mut bounces: mpsc::Receiver<Bounce>) {
    let unanswered = Arc::new(Semaphore::new(UNANSWERED_MAX));
    while let Some(Bounce { session, stanza, why }) = bounces.recv().await {
        // The semaphore is never closed.
        let permit = unanswered.clone().acquire_owned().await.ok();
        let Some(hub) = hub.upgrade() else { return };
        if why == Undelivered::Crowded {
            hub.metrics.refused.count(Refused::Crowded);
        }
        let Some((sender, error)) = Stanza::from_text(&stanza).ok().and_then(|stanza| bounced(stanza, why)) else { continue };
        let number = hub.sessions.next_id();
        let shard = hub.shard_of(&sender.to_bare());
        // In the session's name, but with a number of the node's: the session's own are the connection's to give.
        let session = Session { jid: session.jid, id: hub.own.id };
        let request = Request { session, number, floor: number, ask: Ask::User(Jid::from(sender), error) };
        hub.put(shard, PendingRequest { request, turn: Turn { permit, stanza: None }, done: None });
    }
}

fn bounced(stanza: Stanza, why: Undelivered) -> Option<(FullJid, Stanza)> {
    let sender = stanza.head().from.clone()?.to_full()?;
    if !stanza.may_be_answered() {
        return None;
    }
    let error = match why {
        Undelivered::Crowded => StanzaError::wait("the receiver is behind with reading; try again later"),
        // RFC 6121 §8.5.3.2.
        Undelivered::Gone => {
            StanzaError::new(Condition::ServiceUnavailable).text("the receiver has just left; whether it saw this is not known")
        }
    };
    let error = error.to_element();
    let stanza = match stanza {
        Stanza::Message(message) => {
            let payloads = message.payloads.into_iter().chain([error]).collect();
            Stanza::Message(Message { kind: MessageKind::Error, payloads, ..message })
        }
        Stanza::Iq(iq) => {
            let payloads = iq.payloads.into_iter().chain([error]).collect();
            Stanza::Iq(Iq { kind: IqKind::Error, payloads, ..iq })
        }
        Stanza::Presence(_) => return None,
    };
    Some((sender, stanza))
}
