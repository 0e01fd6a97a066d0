//! Encodes and decodes the messages in the archives of rooms and accounts (`proto/archive.proto`).

use conclave_muc::archive::{ArchivedMessage, Sender};
use conclave_muc::{Affiliation, Role};
use conclave_xmpp::archive::AccountMessage;
use conclave_xmpp::{BareJid, Encoded, FullJid, Jid, StanzaName};
use prost::Message;

use crate::wire::{Decoded, Undecodable, room};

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

/// Encodes the body of a record in an account's archive.
pub fn encode_of_account(message: &AccountMessage) -> Vec<u8> {
    proto::AccountMessage { from: message.from.to_string(), to: message.to.to_string(), stanza: message.stanza.rest.to_vec() }
        .encode_to_vec()
}

/// Decodes the body of a record in an account's archive: the sender, the addressee and the message.
pub fn decode_of_account(bytes: &[u8]) -> Decoded<(Jid, Jid, Encoded)> {
    let proto::AccountMessage { from, to, stanza } = Message::decode(bytes).map_err(Undecodable::garbled)?;
    if stanza.is_empty() {
        return Err(Undecodable::lacks("the message of an archive record"));
    }
    Ok((Jid::from_stored(&from), Jid::from_stored(&to), Encoded { name: StanzaName::Message, rest: stanza.into() }))
}
