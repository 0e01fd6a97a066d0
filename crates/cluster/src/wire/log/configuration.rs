//! Encodes and decodes room configurations and occupant roles.

use conclave_muc::Role;
use conclave_muc::config::{AllowPm, PresenceBroadcast, RoomConfig};
use conclave_xmpp::BareJid;

use super::{Decoded, lacks, proto};

/// Encodes a room's configuration without checking the feature level.
///
/// A new field must not be written before the cluster reaches that field's level. Until then, rooms keep the field at its
/// default. The default must therefore encode to no bytes, which the test `levels` checks.
pub(crate) fn encode_config(config: &RoomConfig) -> proto::RoomConfig {
    let allow_pm = match config.allow_pm {
        AllowPm::Anyone => proto::AllowPm::Anyone,
        AllowPm::Participants => proto::AllowPm::Participants,
        AllowPm::Moderators => proto::AllowPm::Moderators,
        AllowPm::Affiliated => proto::AllowPm::Affiliated,
        AllowPm::Nobody => proto::AllowPm::Nobody,
    };
    proto::RoomConfig {
        name: config.name.clone(),
        description: config.description.clone(),
        lang: config.lang.clone(),
        public: config.public,
        persistent: config.persistent,
        members_only: config.members_only,
        moderated: config.moderated,
        secret: config.secret.clone(),
        non_anonymous: config.non_anonymous,
        change_subject: config.change_subject,
        allow_invites: config.allow_invites,
        takes_requests: config.takes_requests,
        allow_pm: allow_pm.into(),
        show_moderators: config.presence_broadcast.moderator,
        show_participants: config.presence_broadcast.participant,
        show_visitors: config.presence_broadcast.visitor,
        show_absent: config.presence_broadcast.none,
        member_list: config.member_list.iter().map(|given| role(*given).into()).collect(),
        max_users: config.max_users,
        history_length: config.history_length,
        default_history: config.default_history,
        archiving: config.archiving,
        archive_days: config.archive_days,
        archive_messages: config.archive_messages,
        limits_erase: config.limits_erase,
        archive_since_membership: config.archive_since_membership,
        keeps_archive: config.keeps_archive,
        enforce_nick: config.enforce_nick,
        forward_mentions: config.forward_mentions,
        contacts: config.contacts.iter().map(BareJid::to_string).collect(),
        logs: config.logs.clone(),
        shows_occupants: config.shows_occupants,
        slow_mode_seconds: config.slow_mode_seconds,
        guests: config.guests.map(|guests| role(guests).into()),
        site_only: config.site_only,
    }
}

pub(crate) fn decode_config(config: proto::RoomConfig) -> Decoded<RoomConfig> {
    let allow_pm = match proto::AllowPm::try_from(config.allow_pm) {
        Ok(proto::AllowPm::Anyone) => AllowPm::Anyone,
        Ok(proto::AllowPm::Participants) => AllowPm::Participants,
        Ok(proto::AllowPm::Moderators) => AllowPm::Moderators,
        Ok(proto::AllowPm::Affiliated) => AllowPm::Affiliated,
        Ok(proto::AllowPm::Nobody) => AllowPm::Nobody,
        Ok(proto::AllowPm::Unspecified) | Err(_) => return Err(lacks("a known private message policy")),
    };
    Ok(RoomConfig {
        name: config.name,
        description: config.description,
        lang: config.lang,
        public: config.public,
        persistent: config.persistent,
        members_only: config.members_only,
        moderated: config.moderated,
        secret: config.secret,
        non_anonymous: config.non_anonymous,
        change_subject: config.change_subject,
        allow_invites: config.allow_invites,
        takes_requests: config.takes_requests,
        allow_pm,
        presence_broadcast: PresenceBroadcast {
            moderator: config.show_moderators,
            participant: config.show_participants,
            visitor: config.show_visitors,
            none: config.show_absent,
        },
        member_list: config.member_list.into_iter().map(read_role).collect::<Decoded<_>>()?,
        max_users: config.max_users,
        history_length: config.history_length,
        default_history: config.default_history,
        archiving: config.archiving,
        archive_days: config.archive_days,
        archive_messages: config.archive_messages,
        limits_erase: config.limits_erase,
        archive_since_membership: config.archive_since_membership,
        keeps_archive: config.keeps_archive,
        enforce_nick: config.enforce_nick,
        forward_mentions: config.forward_mentions,
        contacts: config.contacts.iter().map(|jid| BareJid::from_stored(jid)).collect(),
        logs: config.logs,
        shows_occupants: config.shows_occupants,
        slow_mode_seconds: config.slow_mode_seconds,
        guests: config.guests.map(read_role).transpose()?,
        site_only: config.site_only,
    })
}

pub(super) fn role(role: Role) -> proto::Role {
    match role {
        Role::None => proto::Role::None,
        Role::Visitor => proto::Role::Visitor,
        Role::Participant => proto::Role::Participant,
        Role::Moderator => proto::Role::Moderator,
    }
}

pub(super) fn read_role(role: i32) -> Decoded<Role> {
    match proto::Role::try_from(role) {
        Ok(proto::Role::None) => Ok(Role::None),
        Ok(proto::Role::Visitor) => Ok(Role::Visitor),
        Ok(proto::Role::Participant) => Ok(Role::Participant),
        Ok(proto::Role::Moderator) => Ok(Role::Moderator),
        Ok(proto::Role::Unspecified) | Err(_) => Err(lacks("a known role")),
    }
}
