//! Decodes only what an unread count needs of a message. It reads tens of thousands, so the fields stay in the memory of their
//! record.

use std::ops::Range;

use conclave_meta::Undecodable;
use conclave_xmpp::Timestamp;
use conclave_xmpp::archive::{ArchiveRecord, ScannedMessage};
use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};

use crate::wire::Decoded;

/// The fields of `Kept` and `Sender` in `proto/archive.proto`.
pub(super) const MESSAGE: u32 = 1;
pub(super) const SENDER: u32 = 2;
pub(super) const SENDER_JID: u32 = 1;

/// The fields of `Message` in `proto/room.proto`.
pub(super) const NICK: u32 = 1;
const OCCUPANT_ID: u32 = 2;
const ID: u32 = 3;
const STANZA_ID: u32 = 4;
pub(super) const CONTENT: u32 = 6;
const TIME_MS: u32 = 7;

/// A message of a room's archive, without its sender's address and rank. The ranges are places in `body`.
#[derive(Clone, Debug, Default)]
pub struct CountedMessage {
    body: Vec<u8>,
    index: u64,
    time: Timestamp,
    nick: Option<Range<usize>>,
    occupant_id: Option<Range<usize>>,
    id: Option<Range<usize>>,
    stanza_id: Range<usize>,
    content: Range<usize>,
    sender: Option<Range<usize>>,
}

enum Value {
    Number(u64),
    Bytes(Range<usize>),
}

impl CountedMessage {
    /// Decodes the body of an archive record. `index` comes from the record's header.
    pub fn decode(body: Vec<u8>, index: u64) -> Decoded<CountedMessage> {
        let mut message = None;
        let mut sender = None;
        visit_fields(&body, 0..body.len(), |number, value| match (number, value) {
            (MESSAGE, Value::Bytes(place)) => message = Some(place),
            (SENDER, Value::Bytes(place)) => sender = Some(place),
            _ => {}
        })?;
        let message = message.ok_or_else(|| Undecodable::lacks("the message of an archive record"))?;

        let mut counted = CountedMessage { index, sender, ..CountedMessage::default() };
        visit_fields(&body, message, |number, value| match (number, value) {
            (NICK, Value::Bytes(place)) => counted.nick = Some(place),
            (OCCUPANT_ID, Value::Bytes(place)) => counted.occupant_id = Some(place),
            (ID, Value::Bytes(place)) => counted.id = Some(place),
            (STANZA_ID, Value::Bytes(place)) => counted.stanza_id = place,
            (CONTENT, Value::Bytes(place)) => counted.content = place,
            (TIME_MS, Value::Number(time)) => counted.time = Timestamp(time),
            _ => {}
        })?;
        Ok(CountedMessage { body, ..counted })
    }

    /// The node wrote a string, and the record's checksum has guarded it since.
    fn text(&self, place: &Range<usize>) -> &str {
        str::from_utf8(&self.body[place.clone()]).unwrap_or_default()
    }
}

impl ArchiveRecord for CountedMessage {
    fn index(&self) -> u64 {
        self.index
    }

    fn time(&self) -> Timestamp {
        self.time
    }

    fn stanza_id(&self) -> &str {
        self.text(&self.stanza_id)
    }

    fn bytes(&self) -> usize {
        self.content.len()
    }

    fn account(&self) -> Option<&str> {
        let mut jid = None;
        let note = |number, value| {
            if let (SENDER_JID, Value::Bytes(place)) = (number, value) {
                jid = Some(place);
            }
        };
        visit_fields(&self.body, self.sender.clone()?, note).ok()?;
        jid.map(|place| self.text(&place))
    }

    fn scanned(&self) -> ScannedMessage<'_> {
        let text = |place: &Option<Range<usize>>| place.as_ref().map(|place| self.text(place));
        ScannedMessage::of_room(text(&self.occupant_id), text(&self.nick), text(&self.id), self.text(&self.content))
    }
}

/// Visits the fields of the protobuf message at `place`, with their numbers. prost would copy each string.
fn visit_fields(body: &[u8], place: Range<usize>, mut visit: impl FnMut(u32, Value)) -> Decoded<()> {
    let end = place.end;
    let mut rest = &body[place];

    while !rest.is_empty() {
        let (number, wire_type) = decode_key(&mut rest).map_err(Undecodable::garbled)?;
        match wire_type {
            WireType::Varint => visit(number, Value::Number(decode_varint(&mut rest).map_err(Undecodable::garbled)?)),
            WireType::LengthDelimited => {
                let length = decode_varint(&mut rest).map_err(Undecodable::garbled)?;
                let start = end - rest.len();

                let after = usize::try_from(length).ok().and_then(|length| rest.get(length..));
                rest = after.ok_or_else(|| Undecodable::lacks("the end of a field"))?;
                visit(number, Value::Bytes(start..end - rest.len()));
            }
            _ => skip_field(wire_type, number, &mut rest, DecodeContext::default()).map_err(Undecodable::garbled)?,
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use conclave_muc::archive::ArchivedMessage;
    use conclave_muc::effect::GroupchatMessage;
    use conclave_xmpp::{BareJid, Fragment, Nick};
    use proptest::prelude::*;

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

    proptest! {
        #[test]
        fn any_bytes_are_refused_or_can_be_scanned(fields in prop::collection::vec(0..64_u8, 0..12)) {
            let body = [&[10, fields.len() as u8], &fields[..]].concat();
            if let Ok(counted) = CountedMessage::decode(body, 7) {
                prop_assert!(counted.scanned().content.len() + counted.stanza_id().len() <= fields.len());
            }
        }
    }
}
