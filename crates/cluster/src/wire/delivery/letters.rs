//! Encodes and decodes the letters that a home sends with its answer to a request.

use conclave_muc::Letter;
use conclave_xmpp::{BareJid, Head, Message, Stanza};

use super::proto;

pub(super) fn encode(letter: &Letter) -> proto::Letter {
    let text = |message: &Message| {
        let to = message.head.to.as_ref().map_or("", |to| to.as_str());
        Stanza::Message(message.clone()).relayed_from(letter.room.as_str()).for_receiver(to).into()
    };
    proto::Letter {
        room: letter.room.to_string(),
        stanza: text(&letter.message),
        undelivered: letter.undelivered.as_ref().map(text),
    }
}

pub(super) fn decode(letter: proto::Letter) -> Option<Letter> {
    let read = |text: &[u8]| match Stanza::from_text(text) {
        Ok(Stanza::Message(message)) => Some(Message { head: Head { from: None, ..message.head }, ..message }),
        _ => None,
    };
    let (message, undelivered) = (read(&letter.stanza)?, letter.undelivered.as_deref().and_then(read));
    Some(Letter { room: BareJid::from_stored(&letter.room), message, undelivered })
}
