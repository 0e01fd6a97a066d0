//! Bans of remote addresses, and closed reports.

use conclave_xmpp::{BareJid, Jid, Timestamp};

use super::proto;
use crate::{Ban, UnixSeconds};

pub(super) fn encode(jid: &BareJid, ban: Option<&Ban>) -> proto::AddressBan {
    let ban = ban.cloned().map(|Ban { reason, actor, time }| proto::Ban { reason, actor, time: time.0 });
    proto::AddressBan { jid: jid.to_string(), ban }
}

/// `make` builds a change or a request.
pub(super) fn decode<T>(record: proto::AddressBan, make: fn(BareJid, Option<Ban>) -> T) -> T {
    let ban = record.ban.map(|proto::Ban { reason, actor, time }| Ban { reason, actor, time: UnixSeconds(time) });
    make(BareJid::from_stored(&record.jid), ban)
}

pub(super) fn encode_closing(address: &Jid, until: Option<Timestamp>) -> proto::ClosedReports {
    proto::ClosedReports { address: address.to_string(), until_ms: until.map(|until| until.0) }
}

pub(super) fn decode_closing<T>(record: &proto::ClosedReports, make: fn(Jid, Option<Timestamp>) -> T) -> T {
    make(Jid::from_stored(&record.address), record.until_ms.map(Timestamp))
}
