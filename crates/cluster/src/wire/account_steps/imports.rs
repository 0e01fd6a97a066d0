//! Imported direct messages.

use conclave_accounts::features::import::archive::{ArchiveMark, ImportedMessage};
use conclave_accounts::features::import::messages::MovedMessage;
use conclave_xmpp::{Encoded, Jid, StanzaName, Timestamp};

use super::proto;

pub fn encode_moved(MovedMessage { time, from, to, stanza }: &MovedMessage) -> proto::MovedMessage {
    proto::MovedMessage {
        id: String::new(),
        time_ms: time.0,
        from: from.to_string(),
        to: to.to_string(),
        message: stanza.rest.clone(),
        is_older: false,
    }
}

pub fn decode_moved(moved: proto::MovedMessage) -> MovedMessage {
    MovedMessage {
        time: Timestamp(moved.time_ms),
        from: Jid::from_stored(&moved.from),
        to: Jid::from_stored(&moved.to),
        stanza: Encoded { name: StanzaName::Message, rest: moved.message },
    }
}

pub fn encode_imported(ImportedMessage { id, message, is_older }: &ImportedMessage) -> proto::MovedMessage {
    proto::MovedMessage { id: id.to_string(), is_older: *is_older, ..encode_moved(message) }
}

pub fn decode_imported(moved: proto::MovedMessage) -> ImportedMessage {
    ImportedMessage { id: moved.id.as_str().into(), is_older: moved.is_older, message: decode_moved(moved) }
}

pub fn encode_mark(ArchiveMark { last, time, is_closed }: &ArchiveMark) -> proto::ArchiveMark {
    proto::ArchiveMark { last: last.to_string(), time_ms: time.0, is_closed: *is_closed }
}

pub fn decode_mark(proto::ArchiveMark { last, time_ms, is_closed }: proto::ArchiveMark) -> ArchiveMark {
    ArchiveMark { last: last.into(), time: Timestamp(time_ms), is_closed }
}
