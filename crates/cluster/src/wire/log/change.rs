//! The encoding of a room's changes in the log.

use conclave_muc::archive::ArchivedMessage;
use conclave_muc::change::{self, Change, Creation, HistoryWish};
use conclave_muc::import_export::ImportedMessage;
use conclave_muc::versions::{Follows, ListVersion, NamedVersions};
use conclave_muc::{ClockTime, Seat};
use conclave_xmpp::{Attachment, BareJid, Feature, Fragment, MessageKind, Nick, Timestamp};

use super::configuration::{decode_config, encode_config, read_role, role};
use super::invitations::{decode_invitations, decode_token_change, encode_invitations, encode_token_change};
use super::items::{
    decode_affiliation, decode_item, decode_moderation, decode_nick_role, encode_affiliation, encode_item, encode_moderation,
    encode_roles,
};
use super::join_requests::{decode_request_change, encode_request_change};
use super::trimming::{decode_trimming, encode_trimming};
use super::{Decoded, full_jid, lacks, looks, proto, read_session, session};
use crate::wire::{archive, room};

pub(super) fn encode_change(change: &Change, level: u32) -> proto::entry::Change {
    use proto::entry::Change as To;
    match change {
        Change::Join(join) => To::Join(encode_join(join)),
        Change::Admit(admission) => To::Admission(proto::Admission {
            token: admission.token.to_string(),
            membership: Some(encode_item(&admission.membership, level)),
            join: Some(encode_join(&admission.join)),
        }),
        Change::Token(change) => To::Token(encode_token_change(change)),
        Change::Leave(leave) => To::Leave(proto::Leave {
            session: Some(session(&leave.session)),
            presence: leave.presence.as_str().to_owned(),
            failed: leave.failed,
            lang: leave.lang.as_ref().map(ToString::to_string),
        }),
        Change::Presence(presence) => To::Presence(seat(presence)),
        Change::Rename(rename) => To::Rename(proto::Rename {
            seat: Some(seat(&rename.seat)),
            from: rename.from.to_string(),
            to: rename.to.to_string(),
            renamed: rename.renamed,
        }),
        Change::Message(said) => To::Message(encode_said(said, level)),
        Change::Announce(announcement) => To::Announcement(encode_announcement(announcement)),
        Change::Retract(retraction) => To::Retract(proto::Retraction {
            id: retraction.id.to_string(),
            by: retraction.by.as_ref().map(Nick::to_string),
            reason: retraction.reason.clone(),
            revisions: encode_revisions(&retraction.revisions, level),
            feed_only: retraction.feed_only,
        }),
        Change::TrimHistory(before) => To::TrimHistoryMs(before.0),
        // No check of `level` is needed: homes propose `Trim` only from feature level 22 on.
        Change::Trim(trimming) => To::Trim(encode_trimming(trimming)),
        Change::Import(ImportedMessage { message, sender, is_older }) => {
            let kept = ArchivedMessage { archive: 0, index: 0, message: message.clone(), sender: sender.clone() };
            if *is_older { To::ImportOlder(archive::encode(&kept)) } else { To::Import(archive::encode(&kept)) }
        }
        Change::ImportSubject(subject) => To::ImportSubject(subject.as_ref().map(room::encode_subject).unwrap_or_default()),
        // No check of `level` is needed: homes propose `ImportDates` only from feature level 22 on.
        Change::ImportDates(dates) => To::ImportDates(proto::MembershipDates { dates: dates.iter().map(encode_date).collect() }),
        Change::Create(whole) => To::Create(proto::WholeRoom {
            config: Some(encode_config(&whole.config)),
            occupant_key: whole.occupant_key.to_vec(),
            items: whole.items.iter().map(|item| encode_item(item, level)).collect(),
            notes_time: whole.notes_time,
            is_imported: whole.is_imported,
        }),
        Change::Subject { said, text } => {
            To::Subject(proto::Subject { said: Some(encode_said(said, level)), text: text.clone() })
        }
        Change::Private(private) => To::Private(encode_private(private, level)),
        Change::Moderate(moderation) if moderation.is_noted => To::NotedModeration(encode_moderation(moderation, level)),
        Change::Moderate(moderation) => To::Moderation(encode_moderation(moderation, level)),
        Change::Invite(change) => To::Invitations(encode_invitations(change, level)),
        Change::Reaffirm(items) => {
            To::Reaffirm(proto::Moderation { actor: None, items: items.iter().map(|item| encode_item(item, level)).collect() })
        }
        Change::Unmute(unmute) => {
            To::Unmute(proto::Unmute { jid: unmute.jid.to_string(), heard: unmute.heard.iter().map(Nick::to_string).collect() })
        }
        Change::Register { jid, nick, affiliation, is_of_domain, wants_copies } => To::Register(proto::Registration {
            jid: jid.to_string(),
            nick: nick.to_string(),
            affiliation: encode_affiliation(*affiliation).into(),
            is_of_domain: *is_of_domain,
            wants_copies: *wants_copies,
        }),
        Change::Unregister { jid } => To::Unregister(jid.to_string()),
        // No check of `level` is needed: only a room of feature level 22 or later takes requests.
        Change::Request(change) => To::Request(encode_request_change(change)),
        Change::Configure(configuration) => To::Configure(proto::Configuration {
            config: Some(encode_config(&configuration.config)),
            removed: configuration.removed.iter().map(Nick::to_string).collect(),
            roles: encode_roles(&configuration.roles),
            ranks: configuration.ranks.as_ref().map(|ranks| encode_moderation(ranks, level)),
            resends_presences: configuration.resends_presences && Feature::ResentPresences.exists_at(level),
        }),
        Change::Destroy(end) => To::Destroy(proto::Destruction {
            alternate: end.alternate.as_ref().map(BareJid::to_string),
            password: end.password.clone(),
            reason: end.reason.clone(),
            grave_until_ms: end.tombstone_until.map(|until| until.0),
        }),
        Change::VCard(vcard) => To::Vcard(looks::encode_vcard(vcard.as_deref())),
        Change::Hat(change) => To::Hat(looks::encode_hat_change(change)),
        Change::Detach { attachment } => To::Detach(attachment.0),
        Change::Reattach { session: back, attachment } => {
            To::Reattach(proto::Reattach { session: Some(session(back)), attachment: attachment.0 })
        }
        Change::Expire { session: gone, since } => To::Expire(proto::Expire { session: Some(session(gone)), since: *since }),
        Change::Lost { attachment } => To::LostSeats(attachment.0),
    }
}

pub(super) fn decode_change(change: proto::entry::Change, jid: &BareJid) -> Decoded<Change> {
    use proto::entry::Change as From;
    Ok(match change {
        From::Join(join) => Change::Join(decode_join(join)?),
        From::ImportDates(all) => Change::ImportDates(all.dates.into_iter().map(decode_date).collect()),
        From::Admission(admission) => Change::Admit(Box::new(change::Admission {
            token: admission.token.into(),
            membership: decode_item(admission.membership.ok_or_else(|| lacks("a membership"))?)?,
            join: decode_join(admission.join.ok_or_else(|| lacks("the joining occupant"))?)?,
        })),
        From::Token(change) => Change::Token(decode_token_change(change)?),
        From::Leave(leave) => Change::Leave(change::Leave {
            session: read_session(leave.session)?,
            presence: Fragment::from_stored(&leave.presence),
            lang: leave.lang.map(Into::into),
            failed: leave.failed,
        }),
        From::Presence(presence) => Change::Presence(read_seat(Some(presence))?),
        From::Rename(rename) => Change::Rename(change::Rename {
            seat: read_seat(rename.seat)?,
            from: Nick::from_stored(&rename.from),
            to: Nick::from_stored(&rename.to),
            renamed: rename.renamed,
        }),
        From::Message(said) => Change::Message(decode_said(said)),
        From::Announcement(announcement) => Change::Announce(decode_announcement(announcement)),
        From::Retract(retraction) => Change::Retract(change::Retraction {
            id: retraction.id.into(),
            by: retraction.by.as_deref().map(Nick::from_stored),
            reason: retraction.reason,
            revisions: retraction.revisions.into_iter().map(decode_revision).collect(),
            feed_only: retraction.feed_only,
        }),
        From::TrimHistoryMs(before) => Change::TrimHistory(Timestamp(before)),
        From::Trim(trimming) => Change::Trim(decode_trimming(trimming)),
        From::Import(bytes) => decode_import(&bytes, jid, false)?,
        From::ImportOlder(bytes) => decode_import(&bytes, jid, true)?,
        From::ImportSubject(bytes) if bytes.is_empty() => Change::ImportSubject(None),
        From::ImportSubject(bytes) => Change::ImportSubject(Some(room::decode_subject(&bytes, jid)?)),
        From::Create(whole) => Change::Create(Box::new(change::WholeRoom {
            config: decode_config(whole.config.ok_or_else(|| lacks("a configuration"))?)?,
            occupant_key: whole.occupant_key.try_into().map_err(|_| lacks("a 32-byte key"))?,
            items: whole.items.into_iter().map(decode_item).collect::<Decoded<_>>()?,
            notes_time: whole.notes_time,
            is_imported: whole.is_imported,
        })),
        From::Subject(subject) => {
            let said = decode_said(subject.said.ok_or_else(|| lacks("the message"))?);
            Change::Subject { said, text: subject.text }
        }
        From::Private(private) => Change::Private(decode_private(private)?),
        From::Moderation(moderation) => Change::Moderate(decode_moderation(moderation, false)?),
        From::NotedModeration(moderation) => Change::Moderate(decode_moderation(moderation, true)?),
        From::Invitations(change) => Change::Invite(decode_invitations(change)?),
        From::Reaffirm(moderation) => Change::Reaffirm(decode_moderation(moderation, false)?.items),
        From::Unmute(unmute) => Change::Unmute(change::Unmute {
            jid: BareJid::from_stored(&unmute.jid),
            heard: unmute.heard.iter().map(|nick| Nick::from_stored(nick)).collect(),
        }),
        From::Register(register) => Change::Register {
            jid: BareJid::from_stored(&register.jid),
            nick: Nick::from_stored(&register.nick),
            affiliation: decode_affiliation(register.affiliation)?,
            is_of_domain: register.is_of_domain,
            wants_copies: register.wants_copies,
        },
        From::Unregister(jid) => Change::Unregister { jid: BareJid::from_stored(&jid) },
        From::Request(change) => Change::Request(decode_request_change(change)?),
        From::Configure(configuration) => Change::Configure(change::Configuration {
            config: Box::new(decode_config(configuration.config.ok_or_else(|| lacks("a configuration"))?)?),
            removed: configuration.removed.iter().map(|nick| Nick::from_stored(nick)).collect(),
            roles: configuration.roles.into_iter().map(decode_nick_role).collect::<Decoded<_>>()?,
            ranks: configuration.ranks.map(|ranks| decode_moderation(ranks, true)).transpose()?,
            resends_presences: configuration.resends_presences,
        }),
        From::Destroy(end) => Change::Destroy(change::Destruction {
            alternate: end.alternate.as_deref().map(BareJid::from_stored),
            password: end.password,
            reason: end.reason,
            tombstone_until: end.grave_until_ms.map(Timestamp),
        }),
        From::Vcard(vcard) => Change::VCard(looks::decode_vcard(vcard)),
        From::Hat(change) => Change::Hat(looks::decode_hat_change(change)?),
        From::Detach(attachment) => Change::Detach { attachment: Attachment(attachment) },
        From::Reattach(back) => {
            Change::Reattach { session: read_session(back.session)?, attachment: Attachment(back.attachment) }
        }
        From::Expire(gone) => Change::Expire { session: read_session(gone.session)?, since: gone.since },
        From::LostSeats(attachment) => Change::Lost { attachment: Attachment(attachment) },
        From::Activate(_)
        | From::Pack(_)
        | From::BackendSettings(_)
        | From::TeamRevision(_)
        | From::RestoreRoom(_)
        | From::EraseRooms(_)
        | From::EraseKeptArchive(_)
        | From::Ended(_)
        | From::Lost(_)
        | From::Moved(_)
        | From::Resumed(_)
        | From::Session(_)
        | From::Account(_)
        | From::User(_) => {
            return Err(lacks("a room change"));
        }
    })
}

fn seat(seat: &Seat) -> proto::Seat {
    proto::Seat {
        session: Some(session(&seat.session)),
        attachment: seat.attachment.0,
        presence: seat.presence.as_str().to_owned(),
        lang: seat.lang.as_ref().map(ToString::to_string),
        follows_affiliations: seat.follows.affiliations,
        follows_presences: seat.follows.presences,
    }
}

fn read_seat(seat: Option<proto::Seat>) -> Decoded<Seat> {
    let seat = seat.ok_or_else(|| lacks("a seat"))?;
    Ok(Seat {
        session: read_session(seat.session)?,
        attachment: Attachment(seat.attachment),
        detached: None,
        presence: Fragment::from_stored(&seat.presence),
        lang: seat.lang.map(Into::into),
        follows: Follows { affiliations: seat.follows_affiliations, presences: seat.follows_presences },
    })
}

fn encode_join(join: &change::Join) -> proto::Join {
    proto::Join {
        seat: Some(seat(&join.seat)),
        nick: join.nick.to_string(),
        role: role(join.role).into(),
        assigned_voice: join.assigned_voice,
        is_assigned_visitor: join.is_assigned_visitor,
        is_privileged: join.is_privileged,
        renamed: join.renamed,
        replaces: join.replaces.as_ref().map(ToString::to_string),
        history_chars: join.history.chars,
        history_stanzas: join.history.stanzas,
        history_since_ms: join.history.since.map(|since| since.0),
        known_affiliations: join.known.affiliations.map(|version| version.0),
        known_presences: join.known.presences.map(|version| version.0),
        creation: join.creation.as_deref().map(|creation| proto::Creation {
            config: Some(encode_config(&creation.config)),
            occupant_key: creation.occupant_key.to_vec(),
            locked_until_ms: creation.locked_until.map(|until| until.0),
            notes_time: creation.notes_time,
            notes_creator: creation.notes_creator,
        }),
    }
}

fn decode_join(join: proto::Join) -> Decoded<change::Join> {
    let creation = join.creation.map(|creation| {
        let config = decode_config(creation.config.ok_or_else(|| lacks("a configuration"))?)?;
        let occupant_key = creation.occupant_key.try_into().map_err(|_| lacks("a 32-byte key"))?;
        let locked_until = creation.locked_until_ms.map(Timestamp);
        Ok(Box::new(Creation {
            config,
            occupant_key,
            locked_until,
            notes_time: creation.notes_time,
            notes_creator: creation.notes_creator,
        }))
    });
    Ok(change::Join {
        seat: read_seat(join.seat)?,
        nick: Nick::from_stored(&join.nick),
        role: read_role(join.role)?,
        assigned_voice: join.assigned_voice,
        is_assigned_visitor: join.is_assigned_visitor,
        is_privileged: join.is_privileged,
        renamed: join.renamed,
        replaces: join.replaces.as_deref().map(full_jid).transpose()?,
        history: HistoryWish {
            chars: join.history_chars,
            stanzas: join.history_stanzas,
            since: join.history_since_ms.map(Timestamp),
        },
        known: NamedVersions {
            affiliations: join.known_affiliations.map(ListVersion),
            presences: join.known_presences.map(ListVersion),
        },
        creation: creation.transpose()?,
    })
}

fn encode_said(said: &change::Said, level: u32) -> proto::Said {
    proto::Said {
        nick: said.nick.to_string(),
        id: said.id.as_ref().map(ToString::to_string),
        lang: said.lang.as_ref().map(ToString::to_string),
        content: said.content.as_str().to_owned(),
        historic: said.historic,
        dated: said.dated,
        keyed_id: said.keyed_id,
        retracts: said.retracts.as_ref().map(ToString::to_string),
        slowed_ms: said.slowed.map(|slowed| slowed.spoke.0),
        speakers_max: said.slowed.and_then(|slowed| slowed.speakers_max),
        revisions: encode_revisions(&said.revisions, level),
        skips_history: said.skips_history,
        names_session: said.names_session,
        feed_only: said.feed_only,
        unstored_id: said.unstored_id,
        is_archive_paused: said.is_archive_paused && Feature::PausedArchiveIds.exists_at(level),
        remote: encode_remote(said.remote.as_ref(), level),
    }
}

fn decode_said(said: proto::Said) -> change::Said {
    change::Said {
        nick: Nick::from_stored(&said.nick),
        id: said.id.map(Into::into),
        lang: said.lang.map(Into::into),
        content: Fragment::from_stored(&said.content),
        historic: said.historic,
        dated: said.dated,
        keyed_id: said.keyed_id,
        retracts: said.retracts.map(Into::into),
        slowed: said.slowed_ms.map(|spoke| change::Slowed { spoke: ClockTime(spoke), speakers_max: said.speakers_max }),
        revisions: said.revisions.into_iter().map(decode_revision).collect(),
        skips_history: said.skips_history,
        names_session: said.names_session,
        feed_only: said.feed_only,
        unstored_id: said.unstored_id,
        is_archive_paused: said.is_archive_paused,
        remote: said.remote.map(decode_remote),
    }
}

fn encode_announcement(announcement: &change::Announcement) -> proto::Announcement {
    let window = announcement.retry_window.as_ref();
    proto::Announcement {
        nick: announcement.nick.as_ref().map(Nick::to_string),
        id: announcement.id.as_ref().map(ToString::to_string),
        content: announcement.content.as_str().to_owned(),
        from: announcement.from.as_ref().map(BareJid::to_string),
        subject: announcement.subject.clone(),
        retry_window: window.map(|window| proto::RetryWindow { start_ms: window.start.0, end_ms: window.end.0 }),
    }
}

fn decode_announcement(announcement: proto::Announcement) -> change::Announcement {
    change::Announcement {
        nick: announcement.nick.as_deref().map(Nick::from_stored),
        id: announcement.id.map(Into::into),
        content: Fragment::from_stored(&announcement.content),
        from: announcement.from.as_deref().map(BareJid::from_stored),
        subject: announcement.subject,
        retry_window: announcement.retry_window.map(|window| ClockTime(window.start_ms)..ClockTime(window.end_ms)),
    }
}

fn encode_revisions(revisions: &[change::Retracted], level: u32) -> Vec<proto::Retracted> {
    let encode = |message: &change::Retracted| proto::Retracted {
        stanza_id: message.stanza_id.to_string(),
        nick: message.nick.as_ref().map(Nick::to_string),
        occupant_id: message.occupant_id.as_ref().map(ToString::to_string),
        id: message.id.as_ref().map(ToString::to_string),
        mentioned: message.mentioned.iter().map(BareJid::to_string).collect(),
        id_digests: message.id_digests.clone(),
        imported_at: message.imported_at.filter(|_| Feature::OlderParts.exists_at(level)),
    };
    revisions.iter().map(encode).collect()
}

fn decode_revision(message: proto::Retracted) -> change::Retracted {
    change::Retracted {
        stanza_id: message.stanza_id.into(),
        nick: message.nick.as_deref().map(Nick::from_stored),
        occupant_id: message.occupant_id.map(Into::into),
        id: message.id.map(Into::into),
        id_digests: message.id_digests,
        imported_at: message.imported_at,
        mentioned: message.mentioned.iter().map(|member| BareJid::from_stored(member)).collect(),
    }
}

fn decode_import(bytes: &[u8], room: &BareJid, is_older: bool) -> Decoded<Change> {
    let ArchivedMessage { message, sender, .. } = archive::decode(bytes, room, 0, 0)?;
    Ok(Change::Import(ImportedMessage { message, sender, is_older }))
}

fn encode_date(date: &change::MembershipDate) -> proto::MembershipDate {
    proto::MembershipDate { jid: date.jid.to_string(), since_ms: date.since.map(|since| since.0) }
}

fn decode_date(date: proto::MembershipDate) -> change::MembershipDate {
    change::MembershipDate { jid: BareJid::from_stored(&date.jid), since: date.since_ms.map(Timestamp) }
}

fn encode_remote(line: Option<&change::RemoteMessage>, level: u32) -> Option<proto::RemoteLine> {
    let line = line.filter(|_| Feature::RemoteDuplicates.exists_at(level))?;
    Some(proto::RemoteLine { digest: line.digest.to_string(), stream: line.stream })
}

fn decode_remote(line: proto::RemoteLine) -> change::RemoteMessage {
    change::RemoteMessage { digest: line.digest.into(), stream: line.stream }
}

fn encode_private(private: &change::Private, level: u32) -> proto::Private {
    let kind = match private.kind {
        MessageKind::Chat => proto::MessageKind::Chat,
        MessageKind::Headline => proto::MessageKind::Headline,
        // A room never accepts a private message of type `groupchat` or `error`.
        MessageKind::Normal | MessageKind::Groupchat | MessageKind::Error => proto::MessageKind::Normal,
    };
    proto::Private {
        from: private.from.to_string(),
        to: private.to.to_string(),
        kind: kind.into(),
        id: private.id.as_ref().map(ToString::to_string),
        lang: private.lang.as_ref().map(ToString::to_string),
        content: private.content.as_str().to_owned(),
        remote: encode_remote(private.remote.as_ref(), level),
        is_copied: private.is_copied && Feature::PrivateCarbons.exists_at(level),
    }
}

fn decode_private(private: proto::Private) -> Decoded<change::Private> {
    let kind = match proto::MessageKind::try_from(private.kind) {
        Ok(proto::MessageKind::Normal) => MessageKind::Normal,
        Ok(proto::MessageKind::Chat) => MessageKind::Chat,
        Ok(proto::MessageKind::Headline) => MessageKind::Headline,
        Ok(proto::MessageKind::Unspecified) | Err(_) => return Err(lacks("a known message type")),
    };
    Ok(change::Private {
        from: Nick::from_stored(&private.from),
        to: Nick::from_stored(&private.to),
        kind,
        id: private.id.map(Into::into),
        lang: private.lang.map(Into::into),
        content: Fragment::from_stored(&private.content),
        remote: private.remote.map(decode_remote),
        is_copied: private.is_copied,
    })
}
