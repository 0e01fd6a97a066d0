//! Invite tokens, in entries and in the state of a room.

use conclave_muc::change::{InviteToken, TokenChange};
use conclave_xmpp::{BareJid, Timestamp};

use super::{Decoded, lacks, proto};

pub(crate) fn encode_token(token: &InviteToken) -> proto::InviteToken {
    proto::InviteToken {
        token: token.token.to_string(),
        creator: token.creator.to_string(),
        until_ms: token.until.0,
        left: token.left,
    }
}

pub(crate) fn decode_token(token: proto::InviteToken) -> InviteToken {
    InviteToken {
        token: token.token.into(),
        creator: BareJid::from_stored(&token.creator),
        until: Timestamp(token.until_ms),
        left: token.left,
    }
}

pub(super) fn encode_token_change(change: &TokenChange) -> proto::TokenChange {
    use proto::token_change::Change as To;
    let change = match change {
        TokenChange::Issued(token) => To::Issued(encode_token(token)),
        TokenChange::Revoked(token) => To::Revoked(token.to_string()),
    };
    proto::TokenChange { change: Some(change) }
}

pub(super) fn decode_token_change(change: proto::TokenChange) -> Decoded<TokenChange> {
    use proto::token_change::Change as From;
    Ok(match change.change.ok_or_else(|| lacks("a token change"))? {
        From::Issued(token) => TokenChange::Issued(decode_token(token)),
        From::Revoked(token) => TokenChange::Revoked(token.into()),
    })
}
