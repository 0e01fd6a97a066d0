//! The requests that nodes send to the leader of meta, and their outcomes.

use conclave_accounts::{AccountRefusal, AccountRequest, Secret};
use conclave_xmpp::{BareJid, Timestamp};
use prost::Message;

use super::{
    acme, audit, ban_lists, bans, console, decode_api_token, decode_begin, decode_deletion, decode_service, encode_api_token,
    encode_begin, encode_deletion, encode_node, encode_service, logins, people, proto, relays, shard, teams,
};
use crate::wire::Decoded;
use crate::{
    EndReason, Incarnation, InvitationId, Location, MetaDone, MetaRefusal, MetaRequest, Move, NewNode, NodeEntry, TeamRefusal,
    TeamRequest, Undecodable, UnixSeconds,
};

/// Encodes a request, which a node sends to the leader of meta.
pub fn encode_request(request: &MetaRequest) -> Vec<u8> {
    use proto::request::Request as To;
    let encoded = match request {
        MetaRequest::Begin { cluster, shards, wait_for, secret, authority, nodes, service } => To::Begin(proto::BeginRequest {
            begin: Some(encode_begin(cluster, *shards, *wait_for, authority)),
            secret: secret.0.to_vec(),
            nodes: nodes.iter().map(|new| encode_node(new.node, &NodeEntry::invited(new.peer.clone()))).collect(),
            service: encode_service(service),
        }),
        MetaRequest::Invite { peer } => To::Invite(proto::Invite { peer: peer.clone() }),
        MetaRequest::Withdraw { node } => To::Withdraw(*node),
        MetaRequest::Register { node, peer, version, clients, http, feature_level, service, location } => {
            To::Register(proto::Register {
                node: *node,
                peer: peer.clone(),
                version: version.clone(),
                clients: clients.clone(),
                http: http.clone(),
                feature_level: *feature_level,
                service: encode_service(service),
                zone: location.zone.clone(),
                machine: location.machine.clone(),
            })
        }
        MetaRequest::Locate { node, location } => {
            To::Locate(proto::Locate { node: *node, zone: location.zone.clone(), machine: location.machine.clone() })
        }
        MetaRequest::ReportRelays { node, relays } => {
            To::ReportRelays(proto::ReportRelays { node: *node, relays: relays.as_ref().map(relays::encode) })
        }
        MetaRequest::MarkAbsent { incarnation, is_absent } => {
            To::MarkAbsent(proto::MarkAbsent { node: incarnation.node, incarnation: incarnation.number, absent: *is_absent })
        }
        MetaRequest::Move(Move { shard, from, to }) => {
            To::BeginMove(proto::Move { shard: (*shard).into(), from: from.clone(), to: to.clone() })
        }
        MetaRequest::End { incarnation, why } => {
            let (silent, drained) = (*why == EndReason::Silent, *why == EndReason::Drained);
            To::End(proto::End { node: incarnation.node, incarnation: incarnation.number, silent, drained })
        }
        MetaRequest::Drain { node } => To::Drain(*node),
        MetaRequest::DrainIfOthersServe { node } => To::DrainIfOthersServe(*node),
        MetaRequest::DrainWhenSafe { node, is_safe, leaving } => {
            To::DrainWhenSafe(proto::DrainWhenSafe { node: *node, is_safe: *is_safe, leaving: leaving.clone() })
        }
        MetaRequest::AddApiToken { name, token } => To::AddApiToken(encode_api_token(name, token)),
        MetaRequest::DeleteApiToken { name } => To::DeleteApiToken(name.clone()),
        MetaRequest::Console(request) => To::Console(console::encode_request(request)),
        MetaRequest::AddAuditRows(rows) => {
            To::AddAuditRows(proto::AuditRows { rows: rows.iter().map(audit::encode_row).collect() })
        }
        MetaRequest::EditBanList(edit) => To::EditBanList(ban_lists::encode(edit)),
        MetaRequest::Acme(record) => To::Acme(acme::encode(record)),
        MetaRequest::CloseReports(address, until) => To::CloseReports(bans::encode_closing(address, *until)),
        MetaRequest::Ban(jid, ban) => To::Ban(bans::encode(jid, ban.as_ref())),
        MetaRequest::BackedUp { seconds } => To::BackedUp(seconds.0),
        MetaRequest::Team(request) => teams::encode_request(request),
        MetaRequest::Remove { node } => To::Remove(*node),
        MetaRequest::CancelRemoval { node } => To::CancelRemoval(*node),
        MetaRequest::Made { shard, voters } => To::Made(proto::Made { shard: (*shard).into(), voters: voters.clone() }),
        MetaRequest::Account(request) => logins::encode_account(request),
        MetaRequest::AccountTrash(request) => To::AccountTrash(logins::encode_trash(request)),
        MetaRequest::AdmitAll { logins, now } => {
            To::AdmitAll(proto::AdmitAll { logins: logins.iter().map(logins::encode_first_login).collect(), now: now.0 })
        }
        MetaRequest::DeleteAccount { account, now } => {
            To::DeleteAccount(proto::DeleteAccount { account: account.to_string(), now: now.0 })
        }
        MetaRequest::AddInvitation(digest, invitation) => To::AddInvitation(logins::encode_invitation(digest, invitation)),
        MetaRequest::UseInvitation(used) => To::UseInvitation(logins::encode_use(used)),
        MetaRequest::WithdrawInvitation(id) => To::WithdrawInvitation(id.0),
        MetaRequest::ChangeOwnAccount(change) => To::ChangeOwnAccount(logins::encode_own_change(change)),
        MetaRequest::LockOut(lockout) => To::LockOut(logins::encode_lockout(lockout)),
        MetaRequest::LogOutLeaver(leaver) => To::LogOutLeaver(logins::encode_leaver(leaver)),
        MetaRequest::BindAccounts(bindings) => {
            To::BindAccounts(proto::Bindings { bindings: bindings.iter().map(people::encode_binding).collect() })
        }
        MetaRequest::NoteLogins { accounts, now } => {
            To::NoteLogins(proto::NoteLogins { accounts: accounts.iter().map(BareJid::to_string).collect(), now: now.0 })
        }
        MetaRequest::NoteSuspension(account, suspension) => To::NoteSuspension(proto::NoteSuspension {
            account: account.to_string(),
            suspension: Some(people::encode_suspension(suspension)),
        }),
        MetaRequest::Cleared { account, cleared } => To::Cleared(encode_deletion(account, cleared)),
        MetaRequest::RaiseFeatureLevel { to, .. } => To::RaiseFeatureLevel(*to),
        MetaRequest::CompareAndSet { key, old, value } => {
            To::CompareAndSet(proto::CompareAndSet { key: key.clone(), old: old.clone(), value: value.clone() })
        }
        MetaRequest::Set { key, value } => To::Set(proto::ServiceSetting { key: key.clone(), value: value.clone() }),
    };

    let mut encoded = proto::Request { request: Some(encoded), ..proto::Request::default() };
    if let MetaRequest::RaiseFeatureLevel { undo_hours, closes_rooms, .. } = request {
        encoded.undo_hours = *undo_hours;
        encoded.closes_rooms = *closes_rooms;
    }
    encoded.encode_to_vec()
}

/// Decodes a request that a node sent to the leader of meta.
pub fn decode_request(bytes: &[u8]) -> Decoded<MetaRequest> {
    use proto::request::Request as From;
    let request = proto::Request::decode(bytes).map_err(Undecodable::garbled)?;
    let proto::Request { undo_hours, closes_rooms, .. } = request;
    Ok(match request.request.ok_or_else(|| Undecodable::lacks("a request type"))? {
        From::Begin(begin) => {
            let (cluster, shards, wait_for, authority) =
                decode_begin(begin.begin.ok_or_else(|| Undecodable::lacks("the initial cluster settings"))?)?;
            let secret = begin.secret.try_into().map_err(|_| Undecodable::lacks("a 32-byte secret"))?;
            let nodes = begin.nodes.into_iter().map(|node| NewNode { node: node.node, peer: node.peer }).collect();
            let service = decode_service(begin.service);
            MetaRequest::Begin { cluster, shards, wait_for, secret: Secret(secret), authority, nodes, service }
        }
        From::Invite(invite) => MetaRequest::Invite { peer: invite.peer },
        From::Withdraw(node) => MetaRequest::Withdraw { node },
        From::Register(register) => MetaRequest::Register {
            node: register.node,
            peer: register.peer,
            version: register.version,
            clients: register.clients,
            http: register.http,
            feature_level: register.feature_level,
            service: decode_service(register.service),
            location: Location { zone: register.zone, machine: register.machine },
        },
        From::ReportRelays(proto::ReportRelays { node, relays }) => {
            MetaRequest::ReportRelays { node, relays: relays.map(relays::decode).transpose()? }
        }
        From::Locate(proto::Locate { node, zone, machine }) => MetaRequest::Locate { node, location: Location { zone, machine } },
        From::MarkAbsent(proto::MarkAbsent { node, incarnation, absent }) => {
            MetaRequest::MarkAbsent { incarnation: Incarnation { node, number: incarnation }, is_absent: absent }
        }
        From::BeginMove(planned) => MetaRequest::Move(Move { shard: shard(planned.shard)?, from: planned.from, to: planned.to }),
        From::End(end) => MetaRequest::End {
            incarnation: Incarnation { node: end.node, number: end.incarnation },
            why: match (end.silent, end.drained) {
                (true, _) => EndReason::Silent,
                (false, true) => EndReason::Drained,
                (false, false) => EndReason::Stopped,
            },
        },
        From::Drain(node) => MetaRequest::Drain { node },
        From::DrainIfOthersServe(node) => MetaRequest::DrainIfOthersServe { node },
        From::DrainWhenSafe(drain) => {
            MetaRequest::DrainWhenSafe { node: drain.node, is_safe: drain.is_safe, leaving: drain.leaving }
        }
        From::AddApiToken(token) => {
            let (name, token) = decode_api_token(token)?;
            MetaRequest::AddApiToken { name, token }
        }
        From::DeleteApiToken(name) => MetaRequest::DeleteApiToken { name },
        From::Console(request) => console::decode_request(request)?.into(),
        From::AddAuditRows(batch) => {
            MetaRequest::AddAuditRows(batch.rows.into_iter().map(audit::decode_row).collect::<Decoded<_>>()?)
        }
        From::EditBanList(edit) => MetaRequest::EditBanList(ban_lists::decode(edit)?),
        From::Acme(record) => MetaRequest::Acme(acme::decode(record)),
        From::CloseReports(record) => bans::decode_closing(&record, MetaRequest::CloseReports),
        From::Ban(ban) => bans::decode(ban, MetaRequest::Ban),
        From::BackedUp(seconds) => MetaRequest::BackedUp { seconds: UnixSeconds(seconds) },
        From::CreateTeam(team) => MetaRequest::Team(TeamRequest::Create(teams::decode_team(team))),
        From::EditTeam(edit) => MetaRequest::Team(TeamRequest::Edit(edit.id, teams::decode_edit(edit))),
        From::DeleteTeam(id) => MetaRequest::Team(TeamRequest::Delete(id)),
        From::TrashTeam(deletion) => TeamRequest::Trash { id: deletion.id, now: Timestamp(deletion.since_ms) }.into(),
        From::RestoreTeam(id) => TeamRequest::Restore(id).into(),
        From::EraseTeam(deletion) => TeamRequest::Erase { id: deletion.id, since: Timestamp(deletion.since_ms) }.into(),
        From::ReturnTeamRoom(room) => teams::decode_settlement(&room, true).into(),
        From::ForgetTeamRoom(room) => teams::decode_settlement(&room, false).into(),
        From::Rename(renames) => MetaRequest::Team(TeamRequest::Rename(teams::decode_renames(renames))),
        From::RaiseTeamRevision(logged) => MetaRequest::Team(TeamRequest::RaiseRevision { logged }),
        From::DetachTeamRoom(room) => MetaRequest::Team(teams::decode_detachment(&room)),
        From::Remove(node) => MetaRequest::Remove { node },
        From::CancelRemoval(node) => MetaRequest::CancelRemoval { node },
        From::Made(made) => MetaRequest::Made { shard: shard(made.shard)?, voters: made.voters },
        From::Account(account) => MetaRequest::Account(logins::decode_account(&account)?),
        From::AdmitAll(proto::AdmitAll { logins, now }) => MetaRequest::AdmitAll {
            logins: logins.iter().map(logins::decode_first_login).collect::<Decoded<_>>()?,
            now: UnixSeconds(now),
        },
        From::DeleteAccount(proto::DeleteAccount { account, now }) => {
            MetaRequest::DeleteAccount { account: BareJid::from_stored(&account), now: UnixSeconds(now) }
        }
        From::AccountTrash(request) => logins::decode_trash(request)?.into(),
        From::Suspend(jid) => MetaRequest::Account(AccountRequest::SetSuspended(BareJid::from_stored(&jid), true)),
        From::Unsuspend(jid) => MetaRequest::Account(AccountRequest::SetSuspended(BareJid::from_stored(&jid), false)),
        From::ImportAccount(request) => MetaRequest::Account(logins::decode_import(&request)?),
        From::ResetPassword(put) => {
            MetaRequest::Account(logins::decode_put(&put, |jid, keys, _| AccountRequest::ResetPassword(jid, keys))?)
        }
        From::Admit(put) => MetaRequest::Account(logins::decode_put(&put, AccountRequest::Admit)?),
        From::SetSource(put) => MetaRequest::Account(logins::decode_put(&put, AccountRequest::SetSource)?),
        From::AddInvitation(invitation) => {
            let (digest, invitation) = logins::decode_invitation(invitation)?;
            MetaRequest::AddInvitation(digest, invitation)
        }
        From::UseInvitation(used) => MetaRequest::UseInvitation(logins::decode_use(used)?),
        From::ChangeOwnAccount(change) => MetaRequest::ChangeOwnAccount(logins::decode_own_change(change)?),
        From::LockOut(lockout) => MetaRequest::LockOut(Box::new(logins::decode_lockout(lockout)?)),
        From::LogOutLeaver(leaver) => MetaRequest::LogOutLeaver(Box::new(logins::decode_leaver(leaver)?)),
        From::WithdrawInvitation(id) => MetaRequest::WithdrawInvitation(InvitationId(id)),
        From::Cleared(cleared) => {
            let (account, cleared) = decode_deletion(cleared)?;
            MetaRequest::Cleared { account, cleared }
        }
        From::BindAccounts(all) => MetaRequest::BindAccounts(all.bindings.into_iter().map(people::decode_binding).collect()),
        From::NoteLogins(proto::NoteLogins { accounts, now }) => MetaRequest::NoteLogins {
            accounts: accounts.iter().map(|account| BareJid::from_stored(account)).collect(),
            now: UnixSeconds(now),
        },
        From::NoteSuspension(request) => people::decode_note_suspension(request)?,
        From::RaiseFeatureLevel(to) => MetaRequest::RaiseFeatureLevel { to, undo_hours, closes_rooms },
        From::CompareAndSet(proto::CompareAndSet { key, old, value }) => MetaRequest::CompareAndSet { key, old, value },
        From::Set(setting) => MetaRequest::Set { key: setting.key, value: setting.value },
    })
}

/// Encodes the outcome of a request, for the node that asked.
pub fn encode_outcome(outcome: &Result<MetaDone, MetaRefusal>) -> Vec<u8> {
    use proto::outcome::Outcome as To;
    let outcome = match outcome {
        Ok(MetaDone::Done) => To::Done(proto::Nothing {}),
        Ok(MetaDone::Registered(incarnation)) => {
            To::Registered(proto::Registered { node: incarnation.node, incarnation: incarnation.number })
        }
        Ok(MetaDone::Invited(node)) => To::Invited(*node),
        Ok(MetaDone::Account(jid)) => To::Account(jid.to_string()),
        Ok(MetaDone::Set(was)) => To::Set(was.clone()),
        Err(refusal) => To::Refused(proto::Refusal { refusal: Some(encode_refusal(refusal)) }),
    };
    proto::Outcome { outcome: Some(outcome) }.encode_to_vec()
}

fn encode_refusal(refusal: &MetaRefusal) -> proto::refusal::Refusal {
    use proto::refusal::Refusal as To;
    match refusal {
        MetaRefusal::HasBegun => To::HasBegun(proto::Nothing {}),
        MetaRefusal::NotBegun => To::NotBegun(proto::Nothing {}),
        MetaRefusal::NoSuchNode(node) => To::NoSuchNode(*node),
        MetaRefusal::LastNode(node) => To::LastNode(*node),
        MetaRefusal::Making(node) => To::Making(*node),
        MetaRefusal::RemovalEnds(node) => To::RemovalEnds(*node),
        MetaRefusal::TooManyInvited { max } => To::TooManyInvited(*max),
        MetaRefusal::NoNumberLeft => To::NoNumberLeft(proto::Nothing {}),
        MetaRefusal::BadBeginning(what) => To::BadBeginning(what.clone()),
        MetaRefusal::Level { is } => To::Level(*is),
        MetaRefusal::Behind { nodes, level } => To::Behind(proto::Behind { nodes: nodes.clone(), level: *level }),
        MetaRefusal::Differs { node, key, theirs, ours } => {
            To::Differs(proto::Differs { node: *node, key: key.clone(), theirs: theirs.clone(), ours: ours.clone() })
        }
        MetaRefusal::NoSuchSetting(key) => To::NoSuchSetting(key.clone()),
        MetaRefusal::Lasting(key) => To::Lasting(key.clone()),
        MetaRefusal::SettingChanged { key, value } => {
            To::SettingChanged(proto::ServiceSetting { key: key.clone(), value: value.clone() })
        }
        MetaRefusal::BanListChanged => To::BanListChanged(proto::Nothing {}),
        MetaRefusal::AcmeChanged => To::AcmeChanged(proto::Nothing {}),
        MetaRefusal::TooManyBans { max } => To::TooManyBans(*max),
        MetaRefusal::NotServing(node) => To::NotServing(*node),
        MetaRefusal::Away { node, away } => To::Away(proto::Away { node: *node, away: away.clone() }),
        MetaRefusal::ApiTokenExists(name) => To::ApiTokenExists(name.clone()),
        MetaRefusal::NoSuchApiToken(name) => To::NoSuchApiToken(name.clone()),
        MetaRefusal::TooManyApiTokens { max } => To::TooManyApiTokens(*max),
        MetaRefusal::LevelTooLow { is, needs } => To::LevelTooLow(proto::LevelTooLow { is: *is, needs: *needs }),
        MetaRefusal::Team(TeamRefusal::Absent(id)) => To::NoSuchTeam(*id),
        MetaRefusal::Team(TeamRefusal::Exists(name)) => To::TeamExists(name.clone()),
        MetaRefusal::Team(TeamRefusal::Invalid(text)) => To::InvalidTeam(text.clone()),
        MetaRefusal::Account(AccountRefusal::Exists(jid)) => To::AccountExists(jid.to_string()),
        MetaRefusal::Account(AccountRefusal::Absent(jid)) => To::AccountAbsent(jid.to_string()),
        MetaRefusal::Account(AccountRefusal::Deleted(jid)) => To::AccountDeleted(jid.to_string()),
        MetaRefusal::Account(AccountRefusal::InTrash(jid)) => To::NameInTrash(jid.to_string()),
        MetaRefusal::Account(AccountRefusal::BeingDeleted(jid)) => To::AccountDeparting(jid.to_string()),
        MetaRefusal::Account(AccountRefusal::OtherSource(jid)) => To::OtherSource(jid.to_string()),
        MetaRefusal::Account(AccountRefusal::ConsoleAdmin(jid)) => To::ConsoleAdmin(jid.to_string()),
        MetaRefusal::Account(AccountRefusal::AdminByToken(jid)) => To::AdminByToken(jid.to_string()),
        MetaRefusal::Account(AccountRefusal::StaleLogin) => To::StaleLogin(proto::Nothing {}),
        MetaRefusal::Account(AccountRefusal::Reserved(jid)) => To::NameReserved(jid.to_string()),
        MetaRefusal::Account(AccountRefusal::SubjectTaken(jid)) => To::SubjectTaken(jid.to_string()),
        MetaRefusal::Account(AccountRefusal::Used(jid)) => To::NameUsed(jid.to_string()),
        MetaRefusal::Account(AccountRefusal::InvitedAs(jid)) => To::InvitedAs(jid.to_string()),
        MetaRefusal::Account(AccountRefusal::BadInvitation) => To::BadInvitation(proto::Nothing {}),
        MetaRefusal::Account(AccountRefusal::MayNotInvite) => To::MayNotInvite(proto::Nothing {}),
        MetaRefusal::Account(AccountRefusal::TooManyInvitations(max)) => To::TooManyInvitations(*max),
        MetaRefusal::Account(AccountRefusal::Suspended(jid)) => To::AccountSuspended(jid.to_string()),
        MetaRefusal::Account(AccountRefusal::ResetSinceLogin) => To::ResetSinceLogin(proto::Nothing {}),
    }
}

/// Decodes the response of meta's leader to a request.
pub fn decode_outcome(bytes: &[u8]) -> Decoded<Result<MetaDone, MetaRefusal>> {
    use proto::outcome::Outcome as From;
    let outcome = proto::Outcome::decode(bytes).map_err(Undecodable::garbled)?;
    Ok(match outcome.outcome.ok_or_else(|| Undecodable::lacks("an outcome"))? {
        From::Done(_) => Ok(MetaDone::Done),
        From::Registered(new) => Ok(MetaDone::Registered(Incarnation { node: new.node, number: new.incarnation })),
        From::Invited(node) => Ok(MetaDone::Invited(node)),
        From::Account(jid) => Ok(MetaDone::Account(BareJid::from_stored(&jid))),
        From::Set(was) => Ok(MetaDone::Set(was)),
        From::Refused(refused) => Err(decode_refusal(refused.refusal.ok_or_else(|| Undecodable::lacks("a refusal"))?)),
    })
}

fn decode_refusal(refusal: proto::refusal::Refusal) -> MetaRefusal {
    use proto::refusal::Refusal as From;
    match refusal {
        From::HasBegun(_) => MetaRefusal::HasBegun,
        From::NotBegun(_) => MetaRefusal::NotBegun,
        From::NoSuchNode(node) => MetaRefusal::NoSuchNode(node),
        From::LastNode(node) => MetaRefusal::LastNode(node),
        From::Making(node) => MetaRefusal::Making(node),
        From::RemovalEnds(node) => MetaRefusal::RemovalEnds(node),
        From::TooManyInvited(max) => MetaRefusal::TooManyInvited { max },
        From::NoNumberLeft(_) => MetaRefusal::NoNumberLeft,
        From::BadBeginning(what) => MetaRefusal::BadBeginning(what),
        From::Level(is) => MetaRefusal::Level { is },
        From::Behind(behind) => MetaRefusal::Behind { nodes: behind.nodes, level: behind.level },
        From::Differs(differs) => {
            MetaRefusal::Differs { node: differs.node, key: differs.key, theirs: differs.theirs, ours: differs.ours }
        }
        From::NoSuchSetting(key) => MetaRefusal::NoSuchSetting(key),
        From::Lasting(key) => MetaRefusal::Lasting(key),
        From::SettingChanged(proto::ServiceSetting { key, value }) => MetaRefusal::SettingChanged { key, value },
        From::BanListChanged(_) => MetaRefusal::BanListChanged,
        From::AcmeChanged(_) => MetaRefusal::AcmeChanged,
        From::TooManyBans(max) => MetaRefusal::TooManyBans { max },
        From::NotServing(node) => MetaRefusal::NotServing(node),
        From::Away(away) => MetaRefusal::Away { node: away.node, away: away.away },
        From::ApiTokenExists(name) => MetaRefusal::ApiTokenExists(name),
        From::NoSuchApiToken(name) => MetaRefusal::NoSuchApiToken(name),
        From::TooManyApiTokens(max) => MetaRefusal::TooManyApiTokens { max },
        From::LevelTooLow(level) => MetaRefusal::LevelTooLow { is: level.is, needs: level.needs },
        From::NoSuchTeam(id) => MetaRefusal::Team(TeamRefusal::Absent(id)),
        From::TeamExists(name) => MetaRefusal::Team(TeamRefusal::Exists(name)),
        From::InvalidTeam(text) => MetaRefusal::Team(TeamRefusal::Invalid(text)),
        From::AccountExists(jid) => MetaRefusal::Account(AccountRefusal::Exists(BareJid::from_stored(&jid))),
        From::AccountAbsent(jid) => MetaRefusal::Account(AccountRefusal::Absent(BareJid::from_stored(&jid))),
        From::AccountDeleted(jid) => MetaRefusal::Account(AccountRefusal::Deleted(BareJid::from_stored(&jid))),
        From::NameInTrash(jid) => MetaRefusal::Account(AccountRefusal::InTrash(BareJid::from_stored(&jid))),
        From::AccountDeparting(jid) => MetaRefusal::Account(AccountRefusal::BeingDeleted(BareJid::from_stored(&jid))),
        From::OtherSource(jid) => MetaRefusal::Account(AccountRefusal::OtherSource(BareJid::from_stored(&jid))),
        From::ConsoleAdmin(jid) => MetaRefusal::Account(AccountRefusal::ConsoleAdmin(BareJid::from_stored(&jid))),
        From::AdminByToken(jid) => MetaRefusal::Account(AccountRefusal::AdminByToken(BareJid::from_stored(&jid))),
        From::StaleLogin(_) => MetaRefusal::Account(AccountRefusal::StaleLogin),
        From::NameReserved(jid) => MetaRefusal::Account(AccountRefusal::Reserved(BareJid::from_stored(&jid))),
        From::SubjectTaken(jid) => MetaRefusal::Account(AccountRefusal::SubjectTaken(BareJid::from_stored(&jid))),
        From::NameUsed(jid) => MetaRefusal::Account(AccountRefusal::Used(BareJid::from_stored(&jid))),
        From::InvitedAs(jid) => MetaRefusal::Account(AccountRefusal::InvitedAs(BareJid::from_stored(&jid))),
        From::BadInvitation(_) => MetaRefusal::Account(AccountRefusal::BadInvitation),
        From::MayNotInvite(_) => MetaRefusal::Account(AccountRefusal::MayNotInvite),
        From::AccountSuspended(jid) => MetaRefusal::Account(AccountRefusal::Suspended(BareJid::from_stored(&jid))),
        From::ResetSinceLogin(_) => MetaRefusal::Account(AccountRefusal::ResetSinceLogin),
        From::TooManyInvitations(max) => MetaRefusal::Account(AccountRefusal::TooManyInvitations(max)),
    }
}
