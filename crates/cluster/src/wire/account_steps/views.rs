//! What a client knows of remote rooms.

use std::sync::Arc;

use conclave_accounts::features::remote_rooms::{KnownOccupant, OwnPresence, RoomView, SeatChange, ViewChange};
use conclave_meta::Undecodable;
use conclave_xmpp::{BareJid, Encoded, Jid, StanzaName};

use super::proto::{self, view_change::Change};
use crate::wire::Decoded;

pub(super) fn encode(view: &RoomView) -> proto::RoomView {
    proto::RoomView {
        room: view.room.to_string(),
        occupants: view.occupants.iter().flat_map(|list| list.iter()).map(encode_occupant).collect(),
        is_unlisted: view.occupants.is_none(),
        subject: view.subject,
        own: Some(encode_own(&view.own)),
        asides: view.asides.clone(),
        last_whisper_ms: view.last_whisper,
    }
}

pub(super) fn decode(view: proto::RoomView) -> RoomView {
    let occupants = view.occupants.into_iter().map(decode_occupant).collect();
    RoomView {
        room: BareJid::from_stored(&view.room),
        occupants: (!view.is_unlisted).then(|| Arc::new(occupants)),
        subject: view.subject,
        own: view.own.map(decode_own).unwrap_or_default(),
        asides: view.asides,
        last_whisper: view.last_whisper_ms,
    }
}

pub(super) fn encode_change(room: &BareJid, change: &ViewChange) -> proto::ViewChange {
    let change = match change {
        ViewChange::Begin(own) => Change::Begin(encode_own(own)),
        ViewChange::End => Change::End(proto::Nothing {}),
        ViewChange::Own(own) => Change::Own(encode_own(own)),
        ViewChange::Subject(digest) => Change::Subject(*digest),
        ViewChange::Put(occupant) => Change::Put(encode_occupant(occupant)),
        ViewChange::Remove(nick) => Change::Remove(nick.to_string()),
        ViewChange::Doubt => Change::Doubt(proto::Nothing {}),
        ViewChange::RemoveDoubted => Change::RemoveDoubted(proto::Nothing {}),
        ViewChange::Unlist => Change::Unlist(proto::Nothing {}),
        ViewChange::Aside(digest) => Change::Aside(*digest),
        ViewChange::ForgetAsides => Change::ForgetAsides(proto::Nothing {}),
        ViewChange::Whisper(time) => Change::WhisperMs(*time),
    };
    proto::ViewChange { room: room.to_string(), change: Some(change) }
}

pub(super) fn decode_change(proto::ViewChange { room, change }: proto::ViewChange) -> Decoded<SeatChange> {
    let change = match change.ok_or_else(|| Undecodable::lacks("a known change of a view"))? {
        Change::Begin(own) => ViewChange::Begin(decode_own(own)),
        Change::End(_) => ViewChange::End,
        Change::Own(own) => ViewChange::Own(decode_own(own)),
        Change::Subject(digest) => ViewChange::Subject(digest),
        Change::Put(occupant) => ViewChange::Put(decode_occupant(occupant)),
        Change::Remove(nick) => ViewChange::Remove(nick.into()),
        Change::Doubt(_) => ViewChange::Doubt,
        Change::RemoveDoubted(_) => ViewChange::RemoveDoubted,
        Change::Unlist(_) => ViewChange::Unlist,
        Change::Aside(digest) => ViewChange::Aside(digest),
        Change::ForgetAsides(_) => ViewChange::ForgetAsides,
        Change::WhisperMs(time) => ViewChange::Whisper(time),
    };
    Ok(SeatChange::View(BareJid::from_stored(&room), change))
}

fn encode_occupant(
    KnownOccupant { nick, affiliation, address, identity, digest, is_doubted }: &KnownOccupant,
) -> proto::KnownOccupant {
    proto::KnownOccupant {
        nick: nick.to_string(),
        affiliation: affiliation.to_string(),
        address: address.as_ref().map(BareJid::to_string),
        identity: *identity,
        digest: *digest,
        is_doubted: *is_doubted,
    }
}

fn decode_occupant(
    proto::KnownOccupant { nick, affiliation, address, identity, digest, is_doubted }: proto::KnownOccupant,
) -> KnownOccupant {
    let address = address.as_deref().map(BareJid::from_stored);
    KnownOccupant { nick: nick.into(), affiliation: affiliation.into(), address, identity, digest, is_doubted }
}

fn encode_own(own: &OwnPresence) -> proto::OwnPresence {
    proto::OwnPresence {
        presence: own.stanza.as_ref().map(|stanza| stanza.rest.clone()),
        asked: own.asked.as_ref().map(Jid::to_string),
    }
}

fn decode_own(own: proto::OwnPresence) -> OwnPresence {
    OwnPresence {
        stanza: own.presence.map(|rest| Encoded { name: StanzaName::Presence, rest }),
        asked: own.asked.as_deref().map(Jid::from_stored),
    }
}
