//! Encodes a room's requests to join, for log entries and for the state store.

use conclave_muc::{ClockTime, Expiry, JoinRequest, RequestChange, RequestOutcome};
use conclave_xmpp::{BareJid, Nick, Timestamp};

use super::items::{decode_actor, encode_actor};
use super::{Decoded, lacks, proto};

pub(crate) fn encode_join_request(request: &JoinRequest) -> proto::JoinRequest {
    proto::JoinRequest {
        jid: request.jid.to_string(),
        nick: request.nick.to_string(),
        text: request.text.clone(),
        asked_ms: request.asked.0,
        until_clock_ms: request.until.clock.0,
        until_ms: request.until.shown.0,
        outcome: request.outcome.map(|outcome| outcome.as_str().to_owned()),
    }
}

pub(crate) fn decode_join_request(request: proto::JoinRequest) -> Decoded<JoinRequest> {
    Ok(JoinRequest {
        jid: BareJid::from_stored(&request.jid),
        nick: Nick::from_stored(&request.nick),
        text: request.text,
        asked: Timestamp(request.asked_ms),
        until: Expiry { clock: ClockTime(request.until_clock_ms), shown: Timestamp(request.until_ms) },
        outcome: request.outcome.as_deref().map(decode_outcome).transpose()?,
    })
}

pub(crate) fn decode_outcome(name: &str) -> Decoded<RequestOutcome> {
    RequestOutcome::parse(name).ok_or_else(|| lacks("a known outcome of a request"))
}

pub(super) fn encode_request_change(change: &RequestChange) -> proto::RequestChange {
    use proto::request_change::Change as To;
    let change = match change {
        RequestChange::Made(request) => To::Made(encode_join_request(request)),
        RequestChange::Declined { jid, actor } => {
            To::Declined(proto::DeclinedRequest { jid: jid.to_string(), actor: Some(encode_actor(actor)) })
        }
        RequestChange::Expired(jid) => To::Expired(jid.to_string()),
        RequestChange::Dropped(jid) => To::Dropped(jid.to_string()),
    };
    proto::RequestChange { change: Some(change) }
}

pub(super) fn decode_request_change(change: proto::RequestChange) -> Decoded<RequestChange> {
    use proto::request_change::Change as From;
    Ok(match change.change.ok_or_else(|| lacks("a change of a request"))? {
        From::Made(request) => RequestChange::Made(decode_join_request(request)?.into()),
        From::Declined(declined) => RequestChange::Declined {
            jid: BareJid::from_stored(&declined.jid),
            actor: decode_actor(declined.actor.ok_or_else(|| lacks("the admin who declines"))?)?,
        },
        From::Expired(jid) => RequestChange::Expired(BareJid::from_stored(&jid)),
        From::Dropped(jid) => RequestChange::Dropped(BareJid::from_stored(&jid)),
    })
}
