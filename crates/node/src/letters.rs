//! Letters of rooms to accounts: the home of a room writes them, this node carries them, and the homes of the accounts deliver them.

use std::sync::{Arc, Weak};

use conclave_cluster::delivery::request::Ask;
use conclave_cluster::shard::repeats::UNANSWERED_MAX;
use conclave_muc::Letter;
use conclave_xmpp::{BareJid, Message, Stanza};
use tokio::sync::{Semaphore, mpsc};
use tracing::{debug, warn};

use crate::hub::Hub;
use crate::session::asking_as::ask_as;

/// Hands a letter to [`deliver`].
pub(crate) fn post(letters: &mpsc::Sender<Letter>, letter: Letter) {
    if let Err(refused) = letters.try_send(letter) {
        warn!(room = %refused.into_inner().room, "too many invitations are under way at once; one is lost");
    }
}

/// Delivers letters until the node ends.
pub async fn deliver(hub: Weak<Hub>, mut letters: mpsc::Receiver<Letter>) {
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
async fn carry(hub: &Arc<Hub>, Letter { room, message, undelivered }: Letter) {
    if is_taken(hub, &room, message).await {
        return;
    }
    if let Some(undelivered) = undelivered {
        is_taken(hub, &room, undelivered).await;
    }
}

/// Sends a message in the name of a room. Returns whether a session gets it, as far as that is known.
async fn is_taken(hub: &Arc<Hub>, room: &BareJid, message: Message) -> bool {
    let Some(to) = message.head.to.clone() else { return false };
    let shard = hub.shard_of(&to.to_bare());
    match ask_as(hub, room, shard, Ask::User(to, Stanza::Message(message))).await {
        // Only errors come back.
        Ok(errors) => errors.is_empty(),
        Err(cause) => {
            debug!(%room, "whether a letter of this room arrived is not known: {cause}");
            true
        }
    }
}
