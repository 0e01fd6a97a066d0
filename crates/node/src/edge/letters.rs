//! Delivers letters, which are stanzas from rooms to accounts. This node forwards each from the room's home to the account's
//! home.

use std::sync::{Arc, Weak};

use conclave_cluster::journal::numbers;
use conclave_muc::Letter;
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{BareJid, Element, Jid, Message, Stanza, ns};
use futures_util::FutureExt;
use tokio::sync::{Semaphore, mpsc};
use tokio::task::unconstrained;
use tracing::{debug, warn};

use crate::edge::hub::Hub;
use crate::sessions::edge_task::EdgeContext;
use crate::sessions::session::ack_counter::Turn;
use crate::sessions::session::proxy_requests::ask_once_as;
use crate::sessions::session::table::SessionTable;
use crate::shards::letters::Posted;
use crate::tasks;

/// Queues the letters of one request for [`deliver`]. `session` and `number` identify the request. If the queue is full, the
/// sender gets an error.
pub(crate) fn post_all(edge: &EdgeContext, letters: &[Letter], (session, number): (u64, u64), turn: Turn) {
    let turn = Arc::new(turn);
    for (place, letter) in letters.iter().cloned().enumerate() {
        let posted = Posted { letter, id: Some(numbers::of_letter(session, number, place)), _turn: Some(turn.clone()) };
        if let Err(refused) = edge.letters.try_send(posted) {
            let Letter { room, undelivered, .. } = refused.into_inner().letter;
            warn!(%room, "the queue of messages from rooms to accounts is full; a message was not delivered");
            undelivered.inspect(|undelivered| _ = tell_here(&edge.sessions, &room, undelivered));
        }
    }
}

pub async fn deliver(hub: Weak<Hub>, mut letters: mpsc::Receiver<Posted>) {
    // Deliver letters concurrently, so that a shard without a home does not delay the letters for other shards.
    let under_way = Arc::new(Semaphore::new(letters.max_capacity()));
    while let Some(letter) = letters.recv().await {
        // Acquiring cannot fail, because the semaphore is never closed.
        let permit = under_way.clone().acquire_owned().await.ok();
        let Some(hub) = hub.upgrade() else { return };
        let mut carrying = Box::pin(async move {
            carry(&hub, letter).await;
            drop(permit);
        });

        // The first poll sends the request. It happens here, because tasks start in any order, and a retraction must not overtake
        // its mention.
        if unconstrained(&mut carrying).now_or_never().is_none() {
            tasks::spawn(carrying);
        }
    }
}

/// Delivers a letter. If no session receives it, sends the letter's optional `undelivered` error instead.
async fn carry(hub: &Arc<Hub>, Posted { letter, id, _turn }: Posted) {
    let Letter { room, mut message, undelivered } = letter;
    // The receiver's home checks its blocklist for the sender, whom the room may hide. It then removes the element.
    if let Some(sender) = undelivered.as_ref().and_then(|error| error.head.to.as_ref())
        && message.head.to.as_ref().is_some_and(|to| !hub.service().domains.is_remote(to))
    {
        message.payloads.push(Element::new("inviter", ns::INVITER).with("jid", sender.as_str()));
    }
    if is_taken(hub, &room, id.unwrap_or_else(|| hub.sessions.next_id()), message).await {
        return;
    }
    if let Some(undelivered) = undelivered.filter(|undelivered| !tell_here(&hub.sessions, &room, undelivered)) {
        is_taken(hub, &room, hub.sessions.next_id(), undelivered).await;
    }
}

/// Pushes a message directly into the recipient's queue. This works even if the recipient's shard is unreachable. Returns false
/// if the recipient's session is not on this node.
fn tell_here(sessions: &SessionTable, room: &BareJid, message: &Message) -> bool {
    let Some(to) = message.head.to.as_ref().and_then(Jid::to_full) else { return false };
    let handle = sessions.of(&to.to_bare()).into_iter().rfind(|handle| handle.session.jid == to && !handle.is_ended());
    let stanza = Outgoing::Stanza(Stanza::Message(message.clone()).relayed_from(room.as_str()));
    handle.map(|handle| handle.push(None, stanza)).is_some()
}

/// Sends a message on behalf of a room. Returns false only if it is known that no session received it.
async fn is_taken(hub: &Arc<Hub>, room: &BareJid, id: u64, message: Message) -> bool {
    let Some(to) = message.head.to.clone() else { return false };
    let shard = hub.shard_of(&to.to_bare());
    match ask_once_as(hub, room, id, shard, hub.request_to_user(room, to, Stanza::Message(message))).await {
        // The only possible reply to a message is an error, so an empty list means that the message was delivered.
        Ok(errors) => errors.is_empty(),
        Err(cause) => {
            debug!(%room, "cannot tell whether a message from this room to an account was delivered: {cause}");
            true
        }
    }
}
