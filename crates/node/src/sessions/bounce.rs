//! Bounces: a stanza that a session did not receive returns to its sender as an error. An archived message becomes an offline
//! message instead.

mod invitations;
mod remote;

use std::sync::{Arc, Weak};

use conclave_accounts::features::offline::Untaken;
use conclave_cluster::delivery::request::{Request, RequestKind};
use conclave_cluster::edge::{Bounce, Undelivered};
use conclave_cluster::shard::repeats::UNANSWERED_MAX;
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{
    BareJid, Condition, Encoded, FullJid, Iq, IqKind, Jid, Message, MessageKind, Session, Stanza, StanzaError, StanzaName,
};
use tokio::sync::{Semaphore, mpsc};

use crate::sessions::edge_task::PendingRequest;
use crate::sessions::hub::Hub;
use crate::sessions::session::ack_counter::Turn;
use crate::telemetry::metrics::Refused;

/// Returns the unread stanzas of an ended session to the users who sent them, as errors.
pub(crate) async fn give_back(hub: &Hub, session: &Session, unread: Vec<Outgoing>) {
    for bounce in unread.iter().filter_map(|unread| Bounce::of_unread(session, unread)) {
        hub.bounce(bounce).await;
    }
}

/// Builds bounce errors for the unread private messages from occupants. Each error is paired with the room that must relay it.
///
/// Each error becomes a request that bypasses the session's limit on unanswered requests. To bound their number, only the newest
/// `UNANSWERED_MAX` messages bounce.
pub(crate) fn whispers(session: &Session, rooms: &BareJid, unread: Vec<Outgoing>) -> Vec<(BareJid, Stanza)> {
    let error = |outgoing| {
        let Outgoing::Stanza(stanza @ Encoded { name: StanzaName::Message, .. }) = outgoing else { return None };
        // Recognise groupchat messages by their opening tag, and skip them. They make up nearly all unread messages, and parsing
        // thousands would be slow.
        let head = stanza.rest.split(|byte| *byte == b'>').next()?;
        str::from_utf8(head).ok().filter(|head| !head.contains(" type='groupchat'"))?;
        let stanza = Stanza::from_text(&stanza.for_receiver(session.jid.as_str())).ok()?;
        matches!(&stanza, Stanza::Message(message) if message.is_talk()).then_some(())?;
        let (sender, Stanza::Message(mut error)) = bounced(stanza, Undelivered::Gone)? else { return None };
        (error.head.from, error.head.to) = (Some(session.jid.clone().into()), Some(sender.clone().into()));
        Some((sender.to_bare(), Stanza::Message(error))).filter(|_| sender.domain() == rooms.domain())
    };
    let mut errors: Vec<_> = unread.into_iter().rev().filter_map(error).take(UNANSWERED_MAX).collect();
    errors.reverse();
    errors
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
        let Some(WayBack { from, at, kind }) = way_back(&hub, session, &stanza, why) else { continue };
        // Send the bounce under the node's own pseudo-session. It cannot use the client's session, because only the client's
        // connection may assign request numbers for that session.
        let number = hub.sessions.next_id();

        let request = Request { session: Session { jid: from, id: hub.own.id }, generation: 0, number, floor: number, kind };
        hub.put(hub.shard_of(&at), PendingRequest { request, turn: Turn { permit, ..Turn::default() }, done: None });
    }
}

fn way_back(hub: &Hub, session: Session, text: &[u8], why: Undelivered) -> Option<WayBack> {
    let (stanza, account) = (Stanza::from_text(text).ok()?, session.jid.to_bare());
    if let Some(untaken) = Untaken::of(&account, &stanza, text.len(), why == Undelivered::CopyGone) {
        return Some(WayBack { from: hub.own.jid.clone(), at: account.clone(), kind: RequestKind::Untaken(account, untaken) });
    }
    if matches!(&stanza, Stanza::Message(message) if message.is_only_chat_state()) {
        return None;
    }
    let domains = &hub.service().domains;
    let remote_receiver = stanza.head().to.as_ref().filter(|to| domains.is_remote(to));
    let receiver = remote_receiver.unwrap_or(&session.jid);
    if let Some(WayBack { from, at, kind }) = invitations::to_inviter(&stanza, receiver, &hub.service_domain, why) {
        let kind =
            if let RequestKind::DirectStanza(to, error) = kind { hub.request_to_user(&from.to_bare(), to, error) } else { kind };
        return Some(WayBack { from, at, kind });
    }
    if remote_receiver.is_some() || stanza.head().from.as_ref().is_some_and(|from| domains.is_remote(from)) {
        return remote::way_back(hub, &stanza, remote_receiver.is_some(), why);
    }
    let (sender, error) = bounced(stanza, why)?;
    Some(WayBack { from: session.jid, at: sender.to_bare(), kind: RequestKind::DirectStanza(Jid::from(sender), error) })
}

/// The request that delivers a bounce error to the original sender.
struct WayBack {
    from: FullJid,
    /// The account or room whose shard gets the request `ask`.
    at: BareJid,
    kind: RequestKind,
}

fn error(why: Undelivered) -> Option<StanzaError> {
    Some(match why {
        Undelivered::CopyGone => return None,
        Undelivered::Crowded => StanzaError::wait("the recipient's queue is full; try again later"),
        // RFC 6121 §8.5.3.2 prescribes this error for a stanza to a full JID that has no session.
        Undelivered::Gone => StanzaError::new(Condition::ServiceUnavailable)
            .text("the recipient has just disconnected; whether the stanza was delivered is not known"),
        // The reason stays in the log. It would tell a user which addresses and ports the gateway can reach.
        Undelivered::NoServer => {
            StanzaError::new(Condition::RemoteServerNotFound).text("the recipient's server cannot be reached")
        }
        Undelivered::TooLong => {
            StanzaError::new(Condition::PolicyViolation).text("the stanza is too long for the recipient's server")
        }
    })
}

fn bounced(stanza: Stanza, why: Undelivered) -> Option<(FullJid, Stanza)> {
    let sender = stanza.head().from.clone()?.to_full()?;
    if !stanza.may_be_answered() {
        return None;
    }
    let error = error(why)?.to_element();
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
