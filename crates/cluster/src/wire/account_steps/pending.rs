//! The pending messages of an account.

use std::sync::Arc;

use conclave_accounts::features::pending::{Fallback, Pending, PendingChange, Quota, Tracking, Unarchived};
use conclave_meta::Undecodable;
use conclave_xmpp::{Encoded, Jid, StanzaName, Timestamp};

use super::proto::pending_change::Change;
use super::proto::unarchived::Fallback as StoredFallback;
use super::proto::{self, Nothing};
use super::records::{decode_serial, encode_serial};
use crate::wire::Decoded;

pub(super) fn encode(pending: &Pending) -> proto::Pending {
    let Pending { last, resent, is_newest, ref tracking } = *pending;
    proto::Pending { last, resent, is_newest, tracking: Some(encode_tracking(tracking)) }
}

pub(super) fn decode(proto::Pending { last, resent, is_newest, tracking }: proto::Pending) -> Decoded<Pending> {
    Ok(Pending { last, resent, is_newest, tracking: decode_tracking(tracking.unwrap_or_default())? })
}

pub(super) fn encode_tracking(Tracking { holders, unarchived }: &Tracking) -> proto::Tracking {
    proto::Tracking { holders: holders.to_vec(), unarchived: unarchived.as_deref().map(encode_unarchived) }
}

pub(super) fn decode_tracking(proto::Tracking { holders, unarchived }: proto::Tracking) -> Decoded<Tracking> {
    let unarchived = unarchived.map(decode_unarchived).transpose()?;
    Ok(Tracking { holders: holders.into(), unarchived: unarchived.map(Arc::new) })
}

fn encode_unarchived(Unarchived { quota, bytes, fallback, is_imported }: &Unarchived) -> proto::Unarchived {
    let fallback = match fallback {
        Fallback::Wait { serial, to, time } => {
            StoredFallback::Wait(proto::StoredMessage { serial: encode_serial(*serial), to: to.to_string(), time_ms: time.0 })
        }
        Fallback::Bounce { sender, error } => {
            StoredFallback::Bounce(proto::Bounce { sender: sender.to_string(), error: error.rest.clone() })
        }
        Fallback::Drop => StoredFallback::Drop(Nothing {}),
    };
    proto::Unarchived {
        is_talk: quota.is_talk,
        is_of_stranger: quota.is_of_stranger,
        bytes: *bytes,
        fallback: Some(fallback),
        is_imported: *is_imported,
    }
}

fn decode_unarchived(stored: proto::Unarchived) -> Decoded<Unarchived> {
    let proto::Unarchived { is_talk, is_of_stranger, bytes, fallback, is_imported } = stored;
    let fallback = match fallback.ok_or_else(|| Undecodable::lacks("the fallback of an unarchived message"))? {
        StoredFallback::Wait(proto::StoredMessage { serial, to, time_ms }) => {
            Fallback::Wait { serial: decode_serial(serial)?, to: Jid::from_stored(&to), time: Timestamp(time_ms) }
        }
        StoredFallback::Bounce(proto::Bounce { sender, error }) => {
            // A copy, because a slice would keep the whole entry in memory, with the text.
            let error = Encoded { name: StanzaName::Message, rest: error.to_vec().into() };
            Fallback::Bounce { sender: Jid::from_stored(&sender), error }
        }
        StoredFallback::Drop(_) => Fallback::Drop,
    };
    Ok(Unarchived { quota: Quota { is_talk, is_of_stranger }, bytes, fallback, is_imported })
}

pub(super) fn encode_change(change: &PendingChange) -> proto::PendingChange {
    let change = match change {
        &PendingChange::Taken { session, upto } => Change::Taken(proto::Taken { session, upto }),
        PendingChange::Resent { indexes, holders } => {
            Change::Resent(proto::Resent { first: *indexes.start(), last: *indexes.end(), holders: holders.to_vec() })
        }
        PendingChange::GivenUp => Change::GivenUp(Nothing {}),
        PendingChange::DropImported => Change::DropImported(Nothing {}),
    };
    proto::PendingChange { change: Some(change) }
}

pub(super) fn decode_change(change: proto::PendingChange) -> Decoded<PendingChange> {
    Ok(match change.change.ok_or_else(|| Undecodable::lacks("a known change of pending messages"))? {
        Change::Taken(proto::Taken { session, upto }) => PendingChange::Taken { session, upto },
        Change::Resent(proto::Resent { first, last, holders }) => {
            PendingChange::Resent { indexes: first..=last, holders: holders.into() }
        }
        Change::GivenUp(_) => PendingChange::GivenUp,
        Change::DropImported(_) => PendingChange::DropImported,
    })
}
