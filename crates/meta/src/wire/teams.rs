//! Teams in meta's log, records and requests.

use std::collections::{BTreeMap, BTreeSet};

use conclave_xmpp::{BareJid, Nick, Timestamp};

use super::proto;
use crate::wire::Decoded;
use crate::{FullName, LostRoom, NameRecord, Renames, Team, TeamChange, TeamEdit, TeamId, TeamRequest, TrashedTeam, Undecodable};

pub(super) fn encode_change(change: &TeamChange) -> proto::change::Change {
    use proto::change::Change as To;
    match change {
        TeamChange::Create(team) => To::Team(encode_team(team)),
        TeamChange::Edit(id, edit) => To::TeamEdit(encode_edit(*id, edit)),
        TeamChange::Delete(id) => To::TeamGone(*id),
        TeamChange::Name(account, Some(record)) => To::NameRecord(encode_name(account, record)),
        TeamChange::Name(account, None) => To::NameGone(account.to_string()),
        TeamChange::Trashed(_, Some(TrashedTeam { team, since })) => {
            To::TrashedTeam(proto::TrashedTeam { team: Some(encode_team(team)), since_ms: since.0 })
        }
        TeamChange::Trashed(id, None) => To::TrashedTeamGone(*id),
        TeamChange::Lost(room, lost) => To::LostRooms(encode_lost(room, lost)),
        TeamChange::Revision(revision) => To::TeamRevision(*revision),
    }
}

pub(super) fn encode_request(request: &TeamRequest) -> proto::request::Request {
    use proto::request::Request as To;
    match request {
        TeamRequest::Create(team) => To::CreateTeam(encode_team(team)),
        TeamRequest::Edit(id, edit) => To::EditTeam(encode_edit(*id, edit)),
        TeamRequest::Delete(id) => To::DeleteTeam(*id),
        TeamRequest::Trash { id, now } => To::TrashTeam(proto::TeamDeletion { id: *id, since_ms: now.0 }),
        TeamRequest::Restore(id) => To::RestoreTeam(*id),
        TeamRequest::Erase { id, since } => To::EraseTeam(proto::TeamDeletion { id: *id, since_ms: since.0 }),
        TeamRequest::SettleRoom { room, created, is_back: true } => To::ReturnTeamRoom(encode_room((room, created))),
        TeamRequest::SettleRoom { room, created, is_back: false } => To::ForgetTeamRoom(encode_room((room, created))),
        TeamRequest::Rename(renames) => To::Rename(encode_renames(renames)),
        TeamRequest::RaiseRevision { logged } => To::RaiseTeamRevision(*logged),
        TeamRequest::DetachRoom { room, created } => To::DetachTeamRoom(encode_room((room, created))),
    }
}

pub(super) fn encode_team(team: &Team) -> proto::Team {
    proto::Team {
        id: team.id,
        name: team.name.clone(),
        contacts: team.has_contacts,
        ldap: team.takes_ldap,
        ldap_filter: team.ldap_filter.clone(),
        members: encode_jids(&team.members),
        rooms: team.rooms.iter().map(encode_room).collect(),
        nonce: team.nonce,
    }
}

pub(super) fn decode_team(team: proto::Team) -> Team {
    Team {
        id: team.id,
        name: team.name,
        has_contacts: team.contacts,
        takes_ldap: team.ldap,
        ldap_filter: team.ldap_filter,
        members: decode_jids(&team.members),
        rooms: decode_rooms(&team.rooms),
        nonce: team.nonce,
    }
}

fn encode_edit(id: TeamId, edit: &TeamEdit) -> proto::TeamEdit {
    proto::TeamEdit {
        id,
        name: edit.name.clone(),
        contacts: edit.has_contacts,
        ldap: edit.takes_ldap,
        ldap_filter: edit.ldap_filter.clone(),
        add: encode_jids(&edit.add),
        remove: encode_jids(&edit.remove),
        attach: edit.attach.iter().map(encode_room).collect(),
        detach: encode_jids(&edit.detach),
    }
}

pub(super) fn decode_edit(edit: proto::TeamEdit) -> TeamEdit {
    TeamEdit {
        name: edit.name,
        has_contacts: edit.contacts,
        takes_ldap: edit.ldap,
        ldap_filter: edit.ldap_filter,
        add: decode_jids(&edit.add),
        remove: decode_jids(&edit.remove),
        attach: decode_rooms(&edit.attach),
        detach: decode_jids(&edit.detach),
    }
}

pub(super) fn encode_name(account: &BareJid, record: &NameRecord) -> proto::NameRecord {
    proto::NameRecord {
        account: account.to_string(),
        full_name: record.full_name.as_ref().map(FullName::to_string),
        nick: record.nick.as_ref().map(Nick::to_string),
        revision: record.revision,
    }
}

pub(super) fn decode_name(proto::NameRecord { account, full_name, nick, revision }: proto::NameRecord) -> TeamChange {
    let full_name = full_name.map(FullName::from_stored);
    let nick = nick.as_deref().map(Nick::from_stored);
    TeamChange::Name(BareJid::from_stored(&account), Some(NameRecord { full_name, nick, revision }))
}

fn encode_renames(renames: &Renames) -> proto::Renames {
    let renames = renames
        .iter()
        .map(|(account, name)| proto::Rename { account: account.to_string(), full_name: name.as_ref().map(FullName::to_string) });
    proto::Renames { renames: renames.collect() }
}

pub(super) fn decode_renames(proto::Renames { renames }: proto::Renames) -> Renames {
    let decode = |rename: proto::Rename| (BareJid::from_stored(&rename.account), rename.full_name.map(FullName::from_stored));
    renames.into_iter().map(decode).collect()
}

pub(super) fn decode_detachment(room: &proto::TeamRoom) -> TeamRequest {
    TeamRequest::DetachRoom { room: BareJid::from_stored(&room.room), created: room.created_ms.map(Timestamp) }
}

pub(super) fn decode_settlement(room: &proto::TeamRoom, is_back: bool) -> TeamRequest {
    TeamRequest::SettleRoom { room: BareJid::from_stored(&room.room), created: room.created_ms.map(Timestamp), is_back }
}

pub(super) fn decode_trashed(proto::TrashedTeam { team, since_ms }: proto::TrashedTeam) -> Decoded<TeamChange> {
    let team = decode_team(team.ok_or_else(|| Undecodable::lacks("the group in the trash"))?);
    Ok(TeamChange::Trashed(team.id, Some(TrashedTeam { team, since: Timestamp(since_ms) })))
}

fn encode_lost(room: &BareJid, lost: &[LostRoom]) -> proto::LostRooms {
    let encode = |LostRoom { created, teams }: &LostRoom| proto::LostRoom {
        created_ms: created.map(|created| created.0),
        teams: teams.iter().copied().collect(),
    };
    proto::LostRooms { room: room.to_string(), lost: lost.iter().map(encode).collect() }
}

pub(super) fn decode_lost(proto::LostRooms { room, lost }: proto::LostRooms) -> TeamChange {
    let decode =
        |lost: proto::LostRoom| LostRoom { created: lost.created_ms.map(Timestamp), teams: BTreeSet::from_iter(lost.teams) };
    TeamChange::Lost(BareJid::from_stored(&room), lost.into_iter().map(decode).collect())
}

fn encode_room((room, created): (&BareJid, &Option<Timestamp>)) -> proto::TeamRoom {
    proto::TeamRoom { room: room.to_string(), created_ms: created.map(|created| created.0) }
}

fn decode_rooms(rooms: &[proto::TeamRoom]) -> BTreeMap<BareJid, Option<Timestamp>> {
    rooms.iter().map(|room| (BareJid::from_stored(&room.room), room.created_ms.map(Timestamp))).collect()
}

fn encode_jids(jids: &BTreeSet<BareJid>) -> Vec<String> {
    jids.iter().map(BareJid::to_string).collect()
}

fn decode_jids(jids: &[String]) -> BTreeSet<BareJid> {
    jids.iter().map(|jid| BareJid::from_stored(jid)).collect()
}
