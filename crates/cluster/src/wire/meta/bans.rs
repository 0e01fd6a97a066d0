//! Bans of remote addresses.

use conclave_xmpp::BareJid;
use prost::Message;

use super::proto;
use crate::meta::{Ban, MetaChange, UnixSeconds};
use crate::wire::{Decoded, Undecodable};

pub(super) fn encode(jid: &BareJid, ban: Option<&Ban>) -> proto::AddressBan {
    let ban = ban.cloned().map(|Ban { reason, actor, time }| proto::Ban { reason, actor, time: time.0 });
    proto::AddressBan { jid: jid.to_string(), ban }
}

/// `make` builds a change or a request.
pub(super) fn decode<T>(record: proto::AddressBan, make: fn(BareJid, Option<Ban>) -> T) -> T {
    let ban = record.ban.map(|proto::Ban { reason, actor, time }| Ban { reason, actor, time: UnixSeconds(time) });
    make(BareJid::from_stored(&record.jid), ban)
}

pub(crate) fn encode_ban_record(jid: &BareJid, ban: &Ban) -> Vec<u8> {
    encode(jid, Some(ban)).encode_to_vec()
}

pub(crate) fn decode_ban_record(bytes: &[u8]) -> Decoded<MetaChange> {
    Ok(decode(proto::AddressBan::decode(bytes).map_err(Undecodable::garbled)?, MetaChange::Ban))
}
