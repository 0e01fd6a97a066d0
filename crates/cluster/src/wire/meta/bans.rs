//! Bans of remote addresses.

use conclave_xmpp::BareJid;

use super::proto;
use crate::meta::{Ban, UnixSeconds};

pub(super) fn encode(jid: &BareJid, ban: Option<&Ban>) -> proto::AddressBan {
    let ban = ban.cloned().map(|Ban { reason, actor, time }| proto::Ban { reason, actor, time: time.0 });
    proto::AddressBan { jid: jid.to_string(), ban }
}

/// `make` builds a change or a request.
pub(super) fn decode<T>(record: proto::AddressBan, make: fn(BareJid, Option<Ban>) -> T) -> T {
    let ban = record.ban.map(|proto::Ban { reason, actor, time }| Ban { reason, actor, time: UnixSeconds(time) });
    make(BareJid::from_stored(&record.jid), ban)
}
