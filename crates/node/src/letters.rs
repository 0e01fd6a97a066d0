//! Letters of rooms to accounts: the home of a room writes them, this node carries them, and the homes of the accounts deliver them.

use std::sync::{Arc, Weak};

use conclave_cluster::delivery::request::Ask;
use conclave_cluster::journal::numbers;
use conclave_cluster::shard::repeats::UNANSWERED_MAX;
use conclave_muc::Letter;
use conclave_xmpp::{BareJid, Message, Stanza};
use tokio::sync::{Semaphore, mpsc};
use tracing::{debug, warn};

use crate::hub::Hub;
use crate::session::asking_as::ask_once_as;
use crate::session::tally::Turn;

/// A letter on its way.
#[derive(Debug)]
pub struct Posted {
    letter: Letter,
    /// See [`numbers::of_letter`]; `None` if no request repeats the letter.
    ids: Option<[u64; 2]>,
    /// The stanza that led to the letter is not handled before the letter is delivered (XEP-0198).
    _turn: Option<Arc<Turn>>,
}

/// Hands a letter that no request waits for to [`deliver`].
pub(crate) fn post(queue: &mpsc::Sender<Posted>, letter: Letter) {
    put(queue, Posted { letter, ids: None, _turn: None });
}

/// Hands the letters that answer a request of a session to [`deliver`].
pub(crate) fn post_all(queue: &mpsc::Sender<Posted>, letters: &[Letter], (session, number): (u64, u64), turn: Turn) {
    let turn = Arc::new(turn);
    for (place, letter) in letters.iter().cloned().enumerate() {
        put(queue, Posted { letter, ids: Some(numbers::of_letter(session, number, place)), _turn: Some(turn.clone()) });
    }
}

fn put(queue: &mpsc::Sender<Posted>, posted: Posted) {
    if let Err(refused) = queue.try_send(posted) {
        warn!(room = %refused.into_inner().letter.room, "too many invitations are under way at once; one is lost");
    }
}

/// Delivers letters until the node ends.
pub async fn deliver(hub: Weak<Hub>, mut letters: mpsc::Receiver<Posted>) {
    let under_way = Arc::new(Semaphore::new(UNANSWERED_MAX));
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
async fn carry(hub: &Arc<Hub>, Posted { letter, ids, _turn }: Posted) {
    let Letter { room, message, undelivered } = letter;
    let [first, second] = ids.unwrap_or_else(|| [hub.sessions.next_id(), hub.sessions.next_id()]);
    if is_taken(hub, &room, first, message).await {
        return;
    }
    if let Some(undelivered) = undelivered {
        is_taken(hub, &room, second, undelivered).await;
    }
}

/// Sends a message in the name of a room. Returns whether a session gets it, as far as that is known.
async fn is_taken(hub: &Arc<Hub>, room: &BareJid, id: u64, message: Message) -> bool {
    let Some(to) = message.head.to.clone() else { return false };
    let shard = hub.shard_of(&to.to_bare());
    match ask_once_as(hub, room, id, shard, Ask::User(to, Stanza::Message(message))).await {
        // Only errors come back.
        Ok(errors) => errors.is_empty(),
        Err(cause) => {
            debug!(%room, "whether a letter of this room arrived is not known: {cause}");
            true
        }
    }
}
