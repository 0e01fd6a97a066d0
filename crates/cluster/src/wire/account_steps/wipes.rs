//! The marks and the tombstones of wiped direct messages.

use std::sync::Arc;

use conclave_accounts::features::import::messages::MovedMessage;
use conclave_accounts::features::wipes::{DueWipe, Undelivered, WipeTarget};
use conclave_meta::Undecodable;
use conclave_xmpp::archive::AccountMessage;
use conclave_xmpp::{BareJid, Timestamp};

use super::proto::due_wipe::Target;
use super::{imports, proto};
use crate::wire::Decoded;

pub fn encode_mark(DueWipe { time, target }: &DueWipe) -> proto::DueWipe {
    let target = match target {
        WipeTarget::Retracted { by, is_thorough } => {
            Target::Retracted(proto::Retracted { by: by.as_deref().map(str::to_owned), is_thorough: *is_thorough })
        }
        WipeTarget::Imported(id) => Target::ImportedId(id.to_string()),
        WipeTarget::Undelivered(purged) => Target::Undelivered(encode_undelivered(purged)),
    };
    proto::DueWipe { time_ms: time.0, target: Some(target) }
}

pub fn decode_mark(mark: proto::DueWipe) -> Decoded<DueWipe> {
    let target = match mark.target.ok_or_else(|| Undecodable::lacks("the target of a wipe"))? {
        Target::Retracted(proto::Retracted { by, is_thorough }) => WipeTarget::Retracted { by: by.map(Arc::from), is_thorough },
        Target::ImportedId(id) => WipeTarget::Imported(id.into()),
        Target::Undelivered(purged) => WipeTarget::Undelivered(decode_undelivered(&purged)),
    };
    Ok(DueWipe { time: Timestamp(mark.time_ms), target })
}

pub fn encode_undelivered(Undelivered { sender, since, until }: &Undelivered) -> proto::Undelivered {
    proto::Undelivered { sender: sender.to_string(), since_ms: since.0, until_ms: until.0 }
}

pub fn decode_undelivered(proto::Undelivered { sender, since_ms, until_ms }: &proto::Undelivered) -> Undelivered {
    Undelivered { sender: BareJid::from_stored(sender), since: Timestamp(*since_ms), until: Timestamp(*until_ms) }
}

pub fn encode_tombstone(tombstone: &AccountMessage) -> proto::Tombstone {
    let AccountMessage { archive, index, time, stanza_id, from, to, stanza, .. } = tombstone.clone();
    let message = proto::MovedMessage { id: stanza_id, ..imports::encode_moved(&MovedMessage { time, from, to, stanza }) };
    proto::Tombstone { archive, index, message: Some(message) }
}

pub fn decode_tombstone(
    account: BareJid,
    proto::Tombstone { archive, index, message }: proto::Tombstone,
) -> Decoded<AccountMessage> {
    let message = message.ok_or_else(|| Undecodable::lacks("the message of a tombstone"))?;
    let stanza_id = message.id.clone();
    let MovedMessage { time, from, to, stanza } = imports::decode_moved(message);
    Ok(AccountMessage { account, archive, index, time, stanza_id, from, to, stanza })
}
