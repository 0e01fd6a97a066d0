//! Encodes and decodes the parts of a room (`proto/room.proto`). The generated protobuf types never leave this file.

use std::sync::Arc;

use conclave_meta::Undecodable;
use conclave_muc::change::{InviteToken, Invited, RemoteMessage};
use conclave_muc::effect::GroupchatMessage as Said;
use conclave_muc::import_export::ImportMark;
use conclave_muc::trimming::{PartEnds, Trimming};
use conclave_muc::versions::{
    AffiliationVersions, Follows, ListVersion, PresenceChange, PresenceVersions, Reaffiliated, Versions,
};
use conclave_muc::{
    Actor, Affiliate, Affiliation, ClockTime, Expiry, Granted, Hat, JoinRequest, KeptArchive, Moderated, Muted, Occupant, PostId,
    RecentMessage, Role, RoomState, RoomTombstone, Seat, SlowedSender, Subject, VCard,
};
use conclave_xmpp::{Attachment, BareJid, Fragment, Nick, Session, Timestamp};
use prost::Message;

use crate::wire::log::{self, decode_config, decode_token, encode_config, encode_token};
use crate::wire::{Decoded, full_jid, packed};

#[allow(missing_docs)]
mod proto {
    include!(concat!(env!("OUT_DIR"), "/conclave.room.v1.rs"));
}

/// Encodes a room's header record. It holds the room's state, except for the parts that have separate records.
pub(crate) fn encode_head(jid: &BareJid, state: &RoomState) -> Vec<u8> {
    proto::Head {
        jid: jid.to_string(),
        config: encode_config(&state.config).encode_to_vec(),
        locked_ms: state.locked.map(|since| since.0),
        locked_until_ms: state.locked_until.map(|until| until.0),
        occupant_key: state.occupant_key.to_vec(),
        announced: state.announced.iter().map(ToString::to_string).collect(),
        retracted: state.retracted.iter().copied().collect(),
        used_ms: state.used.map(|used| used.0),
        archive: state.archive,
        trimming: state.trimming.as_ref().map(|trimming| log::encode_trimming(trimming).encode_to_vec()),
        imported: state.imported.as_ref().map(wire_mark),
        merged: state.merged.as_ref().map(wire_mark),
        invite_tokens: state.invite_tokens.iter().map(|token| encode_token(token).encode_to_vec()).collect(),
        removals: state.removals.iter().map(|(id, serial)| proto::Removal { id: id.to_string(), serial: *serial }).collect(),
        created_ms: state.created.map(|created| created.0),
        creator: state.creator.as_ref().map(BareJid::to_string),
        is_recoverable: state.is_recoverable,
        muted: state.muted.iter().map(wire_muted).collect(),
        speakers: state.legacy_speakers.iter().map(wire_speaker).collect(),
    }
    .encode_to_vec()
}

/// Decodes a room's header record. Parts that are stored in separate records, such as the occupants, are left empty.
pub(crate) fn decode_head(bytes: &[u8]) -> Decoded<(BareJid, RoomState)> {
    let head = proto::Head::decode(bytes).map_err(Undecodable::garbled)?;
    let state = RoomState {
        config: decode_config(Message::decode(&head.config[..]).map_err(Undecodable::garbled)?)?.into(),
        locked: head.locked_ms.map(Timestamp),
        locked_until: head.locked_until_ms.map(Timestamp),
        occupant_key: read_key(head.occupant_key)?,
        announced: head.announced.into_iter().map(Into::into).collect(),
        retracted: head.retracted.into_iter().collect(),
        used: head.used_ms.map(Timestamp),
        archive: head.archive,
        trimming: head.trimming.as_deref().map(read_trimming).transpose()?,
        imported: head.imported.map(read_mark),
        merged: head.merged.map(read_mark),
        invite_tokens: head.invite_tokens.iter().map(|token| read_token(token)).collect::<Decoded<Vec<_>>>()?.into(),
        removals: head.removals.into_iter().map(|removal| (removal.id.into(), removal.serial)).collect(),
        created: head.created_ms.map(Timestamp),
        creator: head.creator.as_deref().map(BareJid::from_stored),
        is_recoverable: head.is_recoverable,
        muted: head.muted.into_iter().map(read_muted).collect::<Decoded<_>>()?,
        legacy_speakers: head.speakers.into_iter().map(read_speaker).collect(),
        speakers: Default::default(),
        post_ids: Default::default(),
        remote_lines: Default::default(),
        invitations: Default::default(),
        join_requests: Default::default(),
        moderated: Default::default(),
        affiliates: Default::default(),
        occupants: Default::default(),
        subject: None,
        history: Default::default(),
        vcard: None,
        versions: None,
        hats: Default::default(),
        derived: Default::default(),
    };
    Ok((BareJid::from_stored(&head.jid), state))
}

/// A room's header record, marked so that the room goes to the trash if it is temporary and ends.
pub(crate) fn as_recoverable(bytes: &[u8]) -> Decoded<Vec<u8>> {
    let (jid, mut state) = decode_head(bytes)?;
    state.is_recoverable = !state.config.persistent;
    Ok(if state.is_recoverable { encode_head(&jid, &state) } else { bytes.to_vec() })
}

fn wire_mark(mark: &ImportMark) -> proto::ImportMark {
    proto::ImportMark { last: mark.last.to_string(), time_ms: mark.time.0 }
}

fn read_mark(mark: proto::ImportMark) -> ImportMark {
    ImportMark { last: mark.last.into(), time: Timestamp(mark.time_ms) }
}

fn read_key(key: Vec<u8>) -> Decoded<[u8; 32]> {
    key.try_into().map_err(|_| Undecodable::lacks("a 32-byte room key"))
}

pub(crate) fn encode_post_id(id: &PostId) -> Vec<u8> {
    proto::PostId { hash: id.hash.to_string(), stanza_id: id.stanza_id.to_string(), until_ms: id.until.0 }.encode_to_vec()
}

pub(crate) fn decode_post_id(bytes: &[u8]) -> Decoded<PostId> {
    let id = proto::PostId::decode(bytes).map_err(Undecodable::garbled)?;
    Ok(PostId { hash: id.hash.into(), stanza_id: id.stanza_id.into(), until: ClockTime(id.until_ms) })
}

pub(crate) fn encode_recent_line(RecentMessage { line, time }: &RecentMessage) -> Vec<u8> {
    proto::RecentLine { digest: line.digest.to_string(), stream: line.stream, time_ms: time.0 }.encode_to_vec()
}

pub(crate) fn decode_recent_line(bytes: &[u8]) -> Decoded<RecentMessage> {
    let proto::RecentLine { digest, stream, time_ms } = Message::decode(bytes).map_err(Undecodable::garbled)?;
    Ok(RecentMessage { line: RemoteMessage { digest: digest.into(), stream }, time: Timestamp(time_ms) })
}

pub(crate) fn encode_speaker(speaker: &SlowedSender) -> Vec<u8> {
    wire_speaker(speaker).encode_to_vec()
}

pub(crate) fn decode_speaker(bytes: &[u8]) -> Decoded<SlowedSender> {
    Message::decode(bytes).map(read_speaker).map_err(Undecodable::garbled)
}

fn wire_speaker(speaker: &SlowedSender) -> proto::Speaker {
    proto::Speaker { id: speaker.id.to_string(), spoke_ms: speaker.spoke.0 }
}

fn read_speaker(speaker: proto::Speaker) -> SlowedSender {
    SlowedSender { id: speaker.id.into(), spoke: ClockTime(speaker.spoke_ms) }
}

fn wire_muted((jid, muted): (&BareJid, &Muted)) -> proto::Muted {
    proto::Muted { jid: jid.to_string(), until: Some(wire_end(muted.until)), had_voice: muted.had_voice }
}

fn read_muted(muted: proto::Muted) -> Decoded<(BareJid, Muted)> {
    let until = muted.until.map(read_end).ok_or_else(|| Undecodable::lacks("the expiry time of a mute"))?;
    Ok((BareJid::from_stored(&muted.jid), Muted { until, had_voice: muted.had_voice }))
}

fn wire_end(end: Expiry) -> proto::End {
    proto::End { clock_ms: end.clock.0, shown_ms: end.shown.0 }
}

fn read_end(end: proto::End) -> Expiry {
    Expiry { clock: ClockTime(end.clock_ms), shown: Timestamp(end.shown_ms) }
}

/// Removes the archive id from an encoded room header.
pub(crate) fn without_archive(bytes: &[u8]) -> Decoded<Vec<u8>> {
    let head = proto::Head::decode(bytes).map_err(Undecodable::garbled)?;
    Ok(proto::Head { archive: None, ..head }.encode_to_vec())
}

pub(crate) fn encode_room_tombstone(jid: &BareJid, tombstone: &RoomTombstone) -> Vec<u8> {
    proto::Grave {
        jid: jid.to_string(),
        until_ms: tombstone.until.0,
        alternate: tombstone.alternate.as_ref().map(BareJid::to_string),
        reason: tombstone.reason.clone(),
        creator: tombstone.creator,
        archive: tombstone.kept.map(|kept| kept.archive),
        trimmed: tombstone.kept.map_or(0, |kept| kept.trimmed.live),
        trimmed_older: tombstone.kept.map_or(0, |kept| kept.trimmed.older),
        merged_until_ms: tombstone.kept.and_then(|kept| kept.merged_until).map(|until| until.0),
        occupant_key: tombstone.kept.map(|kept| kept.occupant_key.to_vec()).unwrap_or_default(),
    }
    .encode_to_vec()
}

pub(crate) fn decode_room_tombstone(bytes: &[u8]) -> Decoded<(BareJid, RoomTombstone)> {
    let tombstone = proto::Grave::decode(bytes).map_err(Undecodable::garbled)?;
    let alternate = tombstone.alternate.as_deref().map(BareJid::from_stored);
    let trimmed = PartEnds { live: tombstone.trimmed, older: tombstone.trimmed_older };
    let merged_until = tombstone.merged_until_ms.map(Timestamp);
    let kept = tombstone
        .archive
        .map(|archive| Ok(KeptArchive { archive, occupant_key: read_key(tombstone.occupant_key)?, trimmed, merged_until }))
        .transpose()?;
    Ok((
        BareJid::from_stored(&tombstone.jid),
        RoomTombstone {
            until: Timestamp(tombstone.until_ms),
            alternate,
            reason: tombstone.reason,
            kept,
            creator: tombstone.creator,
        },
    ))
}

fn read_trimming(bytes: &[u8]) -> Decoded<Arc<Trimming>> {
    Message::decode(bytes).map(log::decode_trimming).map_err(Undecodable::garbled)
}

fn read_token(bytes: &[u8]) -> Decoded<InviteToken> {
    Message::decode(bytes).map(decode_token).map_err(Undecodable::garbled)
}

pub(crate) fn encode_invited(invited: &Invited) -> Vec<u8> {
    log::encode_invited(invited).encode_to_vec()
}

pub(crate) fn decode_invited(bytes: &[u8]) -> Decoded<Invited> {
    Message::decode(bytes).map(log::decode_invited).map_err(Undecodable::garbled)
}

pub(crate) fn encode_join_request(request: &JoinRequest) -> Vec<u8> {
    log::encode_join_request(request).encode_to_vec()
}

pub(crate) fn decode_join_request(bytes: &[u8]) -> Decoded<JoinRequest> {
    log::decode_join_request(Message::decode(bytes).map_err(Undecodable::garbled)?)
}

pub(crate) fn encode_subject(subject: &Subject) -> Vec<u8> {
    proto::Subject { message: Some(wire_message(&subject.message)), text: subject.text.to_string() }.encode_to_vec()
}

pub(crate) fn decode_subject(bytes: &[u8], room: &BareJid) -> Decoded<Subject> {
    let subject = proto::Subject::decode(bytes).map_err(Undecodable::garbled)?;
    let message = subject.message.ok_or_else(|| Undecodable::lacks("the message that set a subject"))?;
    Ok(Subject { message: read_message(message, room).into(), text: subject.text.into() })
}

pub(crate) fn encode_message(message: &Said) -> Vec<u8> {
    wire_message(message).encode_to_vec()
}

pub(crate) fn decode_message(bytes: &[u8], room: &BareJid) -> Decoded<Said> {
    Ok(read_message(proto::Message::decode(bytes).map_err(Undecodable::garbled)?, room))
}

fn wire_message(message: &Said) -> proto::Message {
    proto::Message {
        nick: message.nick.as_ref().map(Nick::to_string).unwrap_or_default(),
        occupant_id: message.occupant_id.as_deref().unwrap_or_default().to_owned(),
        id: message.id.as_ref().map(ToString::to_string),
        stanza_id: message.stanza_id.to_string(),
        lang: message.lang.as_ref().map(ToString::to_string),
        content: message.content.as_str().to_owned(),
        time_ms: message.time.0,
        dated: message.dated,
    }
}

fn read_message(message: proto::Message, room: &BareJid) -> Said {
    Said {
        room: room.clone(),
        nick: Some(message.nick).filter(|nick| !nick.is_empty()).map(|nick| Nick::from_stored(&nick)),
        occupant_id: Some(message.occupant_id).filter(|id| !id.is_empty()).map(Into::into),
        id: message.id.map(Into::into),
        stanza_id: message.stanza_id.into(),
        lang: message.lang.map(Into::into),
        content: Fragment::from_stored(&message.content),
        time: Timestamp(message.time_ms),
        dated: message.dated,
    }
}

pub(crate) fn encode_affiliate(jid: &BareJid, affiliate: &Affiliate) -> Vec<u8> {
    wire_affiliate(jid, affiliate).encode_to_vec()
}

/// All affiliations as one record; `None` if the list is empty or too long.
pub(crate) fn pack_affiliates(state: &RoomState) -> Option<Vec<u8>> {
    let items = state.affiliates.iter().map(|(jid, affiliate)| wire_affiliate(jid, affiliate));
    packed::encode(items.map(|item| proto::Affiliates { items: vec![item] }))
}

fn wire_affiliate(jid: &BareJid, affiliate: &Affiliate) -> proto::Affiliate {
    let affiliation = match affiliate.affiliation {
        Affiliation::Outcast => proto::Affiliation::Outcast,
        // This case does not occur: a JID without an affiliation is never stored.
        Affiliation::None => proto::Affiliation::Unspecified,
        Affiliation::Member => proto::Affiliation::Member,
        Affiliation::Admin => proto::Affiliation::Admin,
        Affiliation::Owner => proto::Affiliation::Owner,
    };
    proto::Affiliate {
        jid: jid.to_string(),
        affiliation: affiliation.into(),
        nick: affiliate.nick.as_ref().map(Nick::to_string),
        reason: affiliate.reason.clone(),
        until: affiliate.until.map(wire_end),
        is_of_team: affiliate.is_of_team,
        is_of_domain: affiliate.is_of_domain,
        wants_copies: affiliate.wants_copies,
        since_ms: affiliate.since.map(|since| since.0),
    }
}

pub(crate) fn decode_affiliate(bytes: &[u8]) -> Decoded<(BareJid, Affiliate)> {
    read_affiliate(proto::Affiliate::decode(bytes).map_err(Undecodable::garbled)?)
}

pub(crate) fn unpack_affiliates(bytes: &[u8]) -> Decoded<Vec<(BareJid, Affiliate)>> {
    let list = proto::Affiliates::decode(bytes).map_err(Undecodable::garbled)?;
    list.items.into_iter().map(read_affiliate).collect()
}

fn read_affiliate(affiliate: proto::Affiliate) -> Decoded<(BareJid, Affiliate)> {
    let affiliation = match proto::Affiliation::try_from(affiliate.affiliation) {
        Ok(proto::Affiliation::Outcast) => Affiliation::Outcast,
        Ok(proto::Affiliation::Member) => Affiliation::Member,
        Ok(proto::Affiliation::Admin) => Affiliation::Admin,
        Ok(proto::Affiliation::Owner) => Affiliation::Owner,
        Ok(proto::Affiliation::Unspecified) | Err(_) => return Err(Undecodable::lacks("a known affiliation")),
    };
    let nick = affiliate.nick.as_deref().map(Nick::from_stored);
    let until = affiliate.until.map(read_end);
    let record = Affiliate {
        affiliation,
        nick,
        reason: affiliate.reason,
        until,
        is_of_team: affiliate.is_of_team,
        is_of_domain: affiliate.is_of_domain,
        wants_copies: affiliate.wants_copies,
        since: affiliate.since_ms.map(Timestamp),
    };
    Ok((BareJid::from_stored(&affiliate.jid), record))
}

pub(crate) fn encode_moderated(moderated: &Moderated) -> Vec<u8> {
    wire_moderated(moderated).encode_to_vec()
}

/// The moderation log as one record; `None` if it is empty or too long.
pub(crate) fn pack_moderations(state: &RoomState) -> Option<Vec<u8>> {
    let actions = state.moderated.to_queue();
    packed::encode(actions.iter().map(|action| proto::Moderations { items: vec![wire_moderated(action)] }))
}

fn wire_moderated(moderated: &Moderated) -> proto::Moderated {
    let (role, affiliation) = match moderated.given {
        Granted::Role(role) => (Some(role.as_str().to_owned()), None),
        Granted::Affiliation(affiliation) => (None, Some(affiliation.as_str().to_owned())),
    };
    proto::Moderated {
        number: moderated.number,
        time_ms: moderated.time.0,
        by: moderated.actor.jid.to_string(),
        by_nick: moderated.actor.nick.as_ref().map(Nick::to_string),
        jid: moderated.jid.to_string(),
        nick: moderated.nick.as_ref().map(Nick::to_string),
        role,
        affiliation,
        reason: moderated.reason.clone(),
        until_ms: moderated.until.map(|until| until.0),
    }
}

pub(crate) fn decode_moderated(bytes: &[u8]) -> Decoded<Moderated> {
    read_moderated(proto::Moderated::decode(bytes).map_err(Undecodable::garbled)?)
}

pub(crate) fn unpack_moderations(bytes: &[u8]) -> Decoded<Vec<Moderated>> {
    let list = proto::Moderations::decode(bytes).map_err(Undecodable::garbled)?;
    list.items.into_iter().map(read_moderated).collect()
}

fn read_moderated(moderated: proto::Moderated) -> Decoded<Moderated> {
    let role = moderated.role.as_deref().and_then(Role::parse).map(Granted::Role);
    let affiliation = moderated.affiliation.as_deref().and_then(Affiliation::parse).map(Granted::Affiliation);
    let nick = |nick: Option<String>| nick.as_deref().map(Nick::from_stored);
    let jid = full_jid(&moderated.by)?;
    Ok(Moderated {
        number: moderated.number,
        time: Timestamp(moderated.time_ms),
        actor: Actor { nick: nick(moderated.by_nick), jid },
        jid: BareJid::from_stored(&moderated.jid),
        nick: nick(moderated.nick),
        given: role.or(affiliation).ok_or_else(|| Undecodable::lacks("a known role or affiliation"))?,
        reason: moderated.reason,
        until: moderated.until_ms.map(Timestamp),
    })
}

pub(crate) fn encode_occupant(occupant: &Occupant) -> Vec<u8> {
    let role = match occupant.role {
        // `Role::None` does not occur here, because every occupant has a role.
        Role::None => proto::Role::Unspecified,
        Role::Visitor => proto::Role::Visitor,
        Role::Participant => proto::Role::Participant,
        Role::Moderator => proto::Role::Moderator,
    };
    proto::Occupant {
        nick: occupant.nick.to_string(),
        jid: occupant.jid.to_string(),
        role: role.into(),
        assigned_voice: occupant.assigned_voice,
        is_assigned_visitor: occupant.is_assigned_visitor,
        is_privileged: occupant.is_privileged,
        id: occupant.id.to_string(),
        seats: occupant.seats.iter().map(wire_seat).collect(),
    }
    .encode_to_vec()
}

pub(crate) fn decode_occupant(bytes: &[u8]) -> Decoded<Occupant> {
    let occupant = proto::Occupant::decode(bytes).map_err(Undecodable::garbled)?;
    let role = match proto::Role::try_from(occupant.role) {
        Ok(proto::Role::Visitor) => Role::Visitor,
        Ok(proto::Role::Participant) => Role::Participant,
        Ok(proto::Role::Moderator) => Role::Moderator,
        Ok(proto::Role::Unspecified) | Err(_) => return Err(Undecodable::lacks("a known role")),
    };
    if occupant.seats.is_empty() {
        return Err(Undecodable::lacks("a session of an occupant"));
    }
    Ok(Occupant {
        nick: Nick::from_stored(&occupant.nick),
        jid: BareJid::from_stored(&occupant.jid),
        role,
        assigned_voice: occupant.assigned_voice,
        is_assigned_visitor: occupant.is_assigned_visitor,
        is_privileged: occupant.is_privileged,
        id: occupant.id.into(),
        seats: occupant.seats.into_iter().map(read_seat).collect::<Decoded<_>>()?,
    })
}

pub(crate) fn encode_vcard(vcard: &VCard) -> Vec<u8> {
    proto::VCard { content: vcard.content.as_str().to_owned(), hashes: vcard.hashes.clone() }.encode_to_vec()
}

pub(crate) fn decode_vcard(bytes: &[u8]) -> Decoded<VCard> {
    let proto::VCard { content, hashes } = Message::decode(bytes).map_err(Undecodable::garbled)?;
    Ok(VCard { content: Fragment::from_stored(&content), hashes })
}

pub(crate) fn encode_hat(uri: &str, hat: &Hat) -> Vec<u8> {
    proto::Hat {
        uri: uri.to_owned(),
        title: hat.title.clone(),
        hue: hat.hue.clone(),
        wearers: hat.wearers.iter().map(BareJid::to_string).collect(),
    }
    .encode_to_vec()
}

pub(crate) fn decode_hat(bytes: &[u8]) -> Decoded<(String, Hat)> {
    let proto::Hat { uri, title, hue, wearers } = Message::decode(bytes).map_err(Undecodable::garbled)?;
    let wearers = wearers.iter().map(|jid| BareJid::from_stored(jid)).collect();
    Ok((uri, Hat { title, hue, wearers }))
}

pub(crate) fn encode_versions(Versions { affiliations, presences }: &Versions) -> Vec<u8> {
    let reaffiliated =
        |one: &Reaffiliated| proto::Reaffiliated { jid: one.jid.to_string(), former: one.former.as_str().to_owned() };
    let presence = |one: &PresenceChange| proto::PresenceChange {
        from: one.from.0,
        nick: one.nick.to_string(),
        bearer: one.bearer.as_ref().map(BareJid::to_string),
    };
    proto::Versions {
        digests: affiliations.digests.to_vec(),
        reaffiliated: affiliations.changes.iter().map(reaffiliated).collect(),
        presences: presences.current.0,
        presence_changes: presences.changes.iter().map(presence).collect(),
    }
    .encode_to_vec()
}

pub(crate) fn decode_versions(bytes: &[u8]) -> Decoded<Versions> {
    let versions = proto::Versions::decode(bytes).map_err(Undecodable::garbled)?;
    let reaffiliated = |one: &proto::Reaffiliated| {
        let former = Affiliation::parse(&one.former).ok_or_else(|| Undecodable::lacks("a known affiliation"))?;
        Ok(Reaffiliated { jid: BareJid::from_stored(&one.jid), former })
    };
    let presence = |one: &proto::PresenceChange| PresenceChange {
        from: ListVersion(one.from),
        nick: Nick::from_stored(&one.nick),
        bearer: one.bearer.as_deref().map(BareJid::from_stored),
    };
    Ok(Versions {
        affiliations: AffiliationVersions {
            digests: versions.digests.try_into().map_err(|_| Undecodable::lacks("the digests of four lists"))?,
            changes: versions.reaffiliated.iter().map(reaffiliated).collect::<Decoded<_>>()?,
        },
        presences: PresenceVersions {
            current: ListVersion(versions.presences),
            changes: versions.presence_changes.iter().map(presence).collect(),
        },
    })
}

fn wire_seat(seat: &Seat) -> proto::Seat {
    proto::Seat {
        jid: seat.session.jid.to_string(),
        session: seat.session.id,
        attachment: seat.attachment.0,
        detached: seat.detached,
        presence: seat.presence.as_str().to_owned(),
        lang: seat.lang.as_ref().map(ToString::to_string),
        follows_affiliations: seat.follows.affiliations,
        follows_presences: seat.follows.presences,
    }
}

fn read_seat(seat: proto::Seat) -> Decoded<Seat> {
    let jid = full_jid(&seat.jid)?;
    Ok(Seat {
        session: Session { jid, id: seat.session },
        attachment: Attachment(seat.attachment),
        detached: seat.detached,
        presence: Fragment::from_stored(&seat.presence),
        lang: seat.lang.map(Into::into),
        follows: Follows { affiliations: seat.follows_affiliations, presences: seat.follows_presences },
    })
}
