//! Encodes and decodes the messages in the archives of rooms and accounts (`proto/archive.proto`).

mod counted;
mod sifted;

use std::ops::RangeInclusive;

use conclave_meta::Undecodable;
use conclave_muc::archive::{ArchivedMessage, Sender};
use conclave_muc::{Affiliation, Role};
use conclave_xmpp::archive::AccountMessage;
use conclave_xmpp::{BareJid, Encoded, FullJid, Jid, StanzaName};
use prost::Message;

use crate::wire::{Decoded, room};
pub use counted::CountedMessage;
pub use sifted::{content_of_account, content_of_room, party_names};

#[allow(missing_docs)]
mod proto {
    include!(concat!(env!("OUT_DIR"), "/conclave.archive.v1.rs"));
}

/// Encodes the body of a message's archive record. The archive id and the log index are in the record's header.
pub fn encode(kept: &ArchivedMessage) -> Vec<u8> {
    let sender = kept.sender.as_ref().map(|sender| proto::Sender {
        jid: sender.jid.to_string(),
        session: sender.session.as_ref().map(ToString::to_string),
        affiliation: match sender.affiliation {
            Affiliation::Outcast | Affiliation::None => proto::Affiliation::Unspecified,
            Affiliation::Member => proto::Affiliation::Member,
            Affiliation::Admin => proto::Affiliation::Admin,
            Affiliation::Owner => proto::Affiliation::Owner,
        }
        .into(),
        role: match sender.role {
            Role::None => proto::Role::Unspecified,
            Role::Visitor => proto::Role::Visitor,
            Role::Participant => proto::Role::Participant,
            Role::Moderator => proto::Role::Moderator,
        }
        .into(),
        shown: sender.shown,
    });
    proto::Kept { message: room::encode_message(&kept.message), sender }.encode_to_vec()
}

/// Encodes the body of the record that wipes a room's messages with these log indexes.
pub fn encode_trimmed(messages: &RangeInclusive<u64>) -> Vec<u8> {
    proto::Trimmed { first: *messages.start(), last: *messages.end() }.encode_to_vec()
}

/// Reverses [`encode_trimmed`].
pub fn decode_trimmed(bytes: &[u8]) -> Decoded<RangeInclusive<u64>> {
    let proto::Trimmed { first, last } = Message::decode(bytes).map_err(Undecodable::garbled)?;
    Ok(first..=last)
}

/// Decodes the body of an archive record. `archive` and `index` come from the record's header.
pub fn decode(bytes: &[u8], room: &BareJid, archive: u64, index: u64) -> Decoded<ArchivedMessage> {
    let kept = proto::Kept::decode(bytes).map_err(Undecodable::garbled)?;
    if kept.message.is_empty() {
        return Err(Undecodable::lacks("the message of an archive record"));
    }
    let sender = kept.sender.map(|sender| Sender {
        jid: BareJid::from_stored(&sender.jid),
        session: sender.session.as_deref().and_then(FullJid::from_stored),
        affiliation: match sender.affiliation() {
            proto::Affiliation::Unspecified => Affiliation::None,
            proto::Affiliation::Member => Affiliation::Member,
            proto::Affiliation::Admin => Affiliation::Admin,
            proto::Affiliation::Owner => Affiliation::Owner,
        },
        role: match sender.role() {
            proto::Role::Unspecified => Role::None,
            proto::Role::Visitor => Role::Visitor,
            proto::Role::Participant => Role::Participant,
            proto::Role::Moderator => Role::Moderator,
        },
        shown: sender.shown,
    });
    Ok(ArchivedMessage { archive, index, message: room::decode_message(&kept.message, room)?.into(), sender })
}

/// The body of a record in an account's archive.
pub struct AccountRecord {
    /// The sender.
    pub from: Jid,
    /// The address that the sender gave.
    pub to: Jid,
    /// The message.
    pub stanza: Encoded,
    /// The stanza id that another server gave it. Any other id follows from the record's header.
    pub imported_id: Option<String>,
}

/// Encodes the body of a record in an account's archive.
pub fn encode_of_account(message: &AccountMessage) -> Vec<u8> {
    body_of(message).encode_to_vec()
}

/// The same for a message of another server.
pub fn encode_imported_of_account(message: &AccountMessage) -> Vec<u8> {
    proto::AccountMessage { imported_id: Some(message.stanza_id.clone()), ..body_of(message) }.encode_to_vec()
}

fn body_of(AccountMessage { from, to, stanza, .. }: &AccountMessage) -> proto::AccountMessage {
    proto::AccountMessage { from: from.to_string(), to: to.to_string(), stanza: stanza.rest.to_vec(), imported_id: None }
}

/// Decodes the body of a record in an account's archive.
pub fn decode_of_account(bytes: &[u8]) -> Decoded<AccountRecord> {
    let proto::AccountMessage { from, to, stanza, imported_id } = Message::decode(bytes).map_err(Undecodable::garbled)?;
    if stanza.is_empty() {
        return Err(Undecodable::lacks("the message of an archive record"));
    }

    let stanza = Encoded { name: StanzaName::Message, rest: stanza.into() };
    Ok(AccountRecord { from: Jid::from_stored(&from), to: Jid::from_stored(&to), stanza, imported_id })
}
