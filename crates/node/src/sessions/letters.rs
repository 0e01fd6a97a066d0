//! Letters of rooms to accounts: the home of a room writes them, this node carries them, and the homes of the accounts deliver them.

use std::sync::{Arc, Weak};

use conclave_cluster::delivery::request::Ask;
use conclave_cluster::journal::numbers;
use conclave_muc::Letter;
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{BareJid, Jid, Message, Stanza};
use tokio::sync::{Semaphore, mpsc};
use tracing::{debug, warn};

use crate::edge_task::Shared;
use crate::hub::Hub;
use crate::session::asking_as::ask_once_as;
use crate::session::table::SessionTable;
use crate::session::tally::Turn;

/// A letter on its way.
#[derive(Debug)]
pub struct Posted {
    letter: Letter,
    /// See [`numbers::of_letter`]; `None` if no request repeats the letter.
    id: Option<u64>,
    /// The stanza that led to the letter is not handled before the letter is delivered, or its sender is told (XEP-0198).
    _turn: Option<Arc<Turn>>,
}

/// Hands a letter that no request waits for to [`deliver`].
pub(crate) fn post(queue: &mpsc::Sender<Posted>, letter: Letter) {
    if let Err(refused) = queue.try_send(Posted { letter, id: None, _turn: None }) {
        warn!(
            room = %refused.into_inner().letter.room,
            "the queue of messages from rooms to accounts is full; dropping a message"
        );
    }
}

/// Hands the letters that answer a request of a session to [`deliver`]. The session hears of those for which there is no room.
pub(crate) fn post_all(edge: &Shared, letters: &[Letter], (session, number): (u64, u64), turn: Turn) {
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

/// Delivers letters until the node stops.
pub async fn deliver(hub: Weak<Hub>, mut letters: mpsc::Receiver<Posted>) {
    // As many as may wait, so that letters to a shard without a home hold up no others.
    let under_way = Arc::new(Semaphore::new(letters.max_capacity()));
    while let Some(letter) = letters.recv().await {
        // The semaphore is never closed.
        let permit = under_way.clone().acquire_owned().await.ok();
        let Some(hub) = hub.upgrade() else { return };
        tokio::spawn(async move {
            carry(&hub, letter).await;
            drop(permit);
        });
    }
}

/// Delivers a letter. If nobody takes it, delivers the message that says so.
async fn carry(hub: &Arc<Hub>, Posted { letter, id, _turn }: Posted) {
    let Letter { room, message, undelivered } = letter;
    if is_taken(hub, &room, id.unwrap_or_else(|| hub.sessions.next_id()), message).await {
        return;
    }
    if let Some(undelivered) = undelivered.filter(|undelivered| !tell_here(&hub.sessions, &room, undelivered)) {
        is_taken(hub, &room, hub.sessions.next_id(), undelivered).await;
    }
}

/// Gives a message to its session without a shard, which may be out of reach. Returns whether that session is on this node.
fn tell_here(sessions: &SessionTable, room: &BareJid, message: &Message) -> bool {
    let Some(to) = message.head.to.as_ref().and_then(Jid::to_full) else { return false };
    let handle = sessions.of(&to.to_bare()).into_iter().rfind(|handle| handle.session.jid == to && !handle.is_ended());
    let stanza = Outgoing::Stanza(Stanza::Message(message.clone()).relayed_from(room.as_str()));
    handle.map(|handle| handle.push(None, stanza)).is_some()
}

/// Sends a message in the name of a room. Returns whether a session gets it, as far as that is known.
async fn is_taken(hub: &Arc<Hub>, room: &BareJid, id: u64, message: Message) -> bool {
    let Some(to) = message.head.to.clone() else { return false };
    let shard = hub.shard_of(&to.to_bare());
    match ask_once_as(hub, room, id, shard, Ask::User(to, Stanza::Message(message))).await {
        // Only errors come back.
        Ok(errors) => errors.is_empty(),
        Err(cause) => {
            debug!(%room, "cannot tell whether a message from this room to an account was delivered: {cause}");
            true
        }
    }
}
