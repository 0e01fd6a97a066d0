//! Decodes only what an unread count needs of a room's message. A list of conversations reads tens of thousands, so the fields
//! stay in the memory of their record.

use bytes::Bytes;
use conclave_xmpp::Timestamp;
use conclave_xmpp::archive::{ArchiveRecord, ScannedMessage};
use prost::Message;

use crate::wire::{Decoded, Undecodable};

/// A message of a room's archive, without its sender's address and rank.
#[derive(Clone, Debug)]
pub struct CountedMessage {
    index: u64,
    fields: MessageFields,
}

/// A part of `Kept` in `proto/archive.proto`.
#[derive(Clone, Message)]
struct KeptFields {
    #[prost(message, optional, tag = "1")]
    message: Option<MessageFields>,
}

/// A part of `Message` in `proto/room.proto`.
#[derive(Clone, Message)]
struct MessageFields {
    #[prost(bytes = "bytes", optional, tag = "1")]
    nick: Option<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "2")]
    occupant_id: Option<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "3")]
    id: Option<Bytes>,
    #[prost(bytes = "bytes", tag = "4")]
    stanza_id: Bytes,
    #[prost(bytes = "bytes", tag = "6")]
    content: Bytes,
    #[prost(uint64, tag = "7")]
    time_ms: u64,
}

impl CountedMessage {
    /// Decodes the body of an archive record. `index` comes from the record's header.
    pub fn decode(body: Vec<u8>, index: u64) -> Decoded<CountedMessage> {
        let kept = KeptFields::decode(Bytes::from(body)).map_err(Undecodable::garbled)?;
        let fields = kept.message.ok_or_else(|| Undecodable::lacks("the message of an archive record"))?;
        Ok(CountedMessage { index, fields })
    }
}

impl ArchiveRecord for CountedMessage {
    fn index(&self) -> u64 {
        self.index
    }

    fn time(&self) -> Timestamp {
        Timestamp(self.fields.time_ms)
    }

    fn stanza_id(&self) -> &str {
        text(&self.fields.stanza_id)
    }

    fn bytes(&self) -> usize {
        self.fields.content.len()
    }

    fn scanned(&self) -> ScannedMessage<'_> {
        let MessageFields { occupant_id, nick, id, content, .. } = &self.fields;
        let [occupant_id, nick, id] = [occupant_id, nick, id].map(|field| field.as_deref().map(text));
        ScannedMessage::of_room(occupant_id, nick, id, text(content))
    }
}

/// The node wrote a string, and the record's checksum has guarded it since.
fn text(field: &[u8]) -> &str {
    str::from_utf8(field).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use conclave_muc::archive::ArchivedMessage;
    use conclave_muc::effect::GroupchatMessage;
    use conclave_xmpp::{BareJid, Fragment, Nick};

    use super::*;
    use crate::wire::archive::encode;

    #[test]
    fn a_count_reads_the_same_as_from_the_whole_message() {
        let of_occupant = GroupchatMessage {
            room: BareJid::from_stored("r@c"),
            nick: Some(Nick::from_stored("Jürgen")),
            occupant_id: Some("occupant".into()),
            id: Some("sent".into()),
            stanza_id: "given".into(),
            lang: Some("de".into()),
            content: Fragment::from_stored("<body>Grüße</body>"),
            time: Timestamp(1234),
            dated: true,
        };
        let imported = GroupchatMessage { occupant_id: None, id: Some("".into()), ..of_occupant.clone() };
        let of_room = GroupchatMessage { nick: None, id: None, content: Fragment::default(), ..imported.clone() };

        for message in [of_occupant, imported, of_room] {
            let whole = ArchivedMessage { archive: 1, index: 7, message: message.into(), sender: None };
            let counted = CountedMessage::decode(encode(&whole), 7).unwrap();

            assert_eq!(counted.scanned(), whole.scanned());
            assert_eq!((counted.stanza_id(), counted.time(), counted.bytes()), (whole.stanza_id(), whole.time(), whole.bytes()));
        }
        assert!(CountedMessage::decode(Vec::new(), 7).is_err());
    }
}
