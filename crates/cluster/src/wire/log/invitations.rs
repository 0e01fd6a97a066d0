//! Encodes a room's invite tokens and remembered invitations, for log entries and for the state store. The room remembers
//! invitations in order to route declines.

use conclave_muc::change::{Invitations, InviteToken, Invited, TokenChange};
use conclave_xmpp::{BareJid, Nick, Timestamp};

use super::items::{decode_moderation, encode_moderation};
use super::{Decoded, lacks, proto};

pub(crate) fn encode_invited(invited: &Invited) -> proto::Invited {
    proto::Invited {
        number: invited.number,
        inviter: invited.inviter.to_string(),
        nick: invited.nick.to_string(),
        invitee: invited.invitee.to_string(),
        until_ms: invited.until.0,
    }
}

pub(crate) fn decode_invited(invited: proto::Invited) -> Invited {
    Invited {
        number: invited.number,
        inviter: BareJid::from_stored(&invited.inviter),
        nick: Nick::from_stored(&invited.nick),
        invitee: BareJid::from_stored(&invited.invitee),
        until: Timestamp(invited.until_ms),
    }
}

pub(super) fn encode_invitations(change: &Invitations, level: u32) -> proto::Invitations {
    proto::Invitations {
        memberships: change.memberships.as_ref().map(|memberships| encode_moderation(memberships, level)),
        is_noted: change.memberships.as_ref().is_some_and(|memberships| memberships.is_noted),
        remembered: change.remembered.iter().map(encode_invited).collect(),
        forgotten: change.forgotten.clone(),
    }
}

pub(super) fn decode_invitations(change: proto::Invitations) -> Decoded<Invitations> {
    Ok(Invitations {
        memberships: change.memberships.map(|memberships| decode_moderation(memberships, change.is_noted)).transpose()?,
        remembered: change.remembered.into_iter().map(decode_invited).collect(),
        forgotten: change.forgotten,
    })
}

pub(crate) fn encode_token(token: &InviteToken) -> proto::InviteToken {
    proto::InviteToken {
        token: token.token.to_string(),
        creator: token.creator.to_string(),
        login_version: token.login_version,
        serial: token.serial,
        until_ms: token.until.0,
        left: token.left,
    }
}

pub(crate) fn decode_token(token: proto::InviteToken) -> InviteToken {
    InviteToken {
        token: token.token.into(),
        creator: BareJid::from_stored(&token.creator),
        login_version: token.login_version,
        serial: token.serial,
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
