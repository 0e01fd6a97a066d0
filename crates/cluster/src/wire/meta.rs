//! Entries, requests and outcomes of the meta group as bytes (`proto/meta.proto`). The generated types never leave this module.

mod logins;

use conclave_accounts::{AccountRefusal, AccountRequest, Secret};
use conclave_xmpp::BareJid;
use prost::Message;

use crate::incarnation::Incarnation;
use crate::meta::{
    Absence, ApiRight, ApiToken, Authority, Deletion, EndReason, FEATURE_LEVEL_FIRST, Location, Meta, MetaChange, MetaDone,
    MetaRefusal, MetaRequest, Move, NewNode, NodeEntry, NodeState, Placement, ServiceSettings,
};
use crate::wire::{Decoded, Undecodable, accounts};

pub(crate) use logins::{decode_invitation_record, encode_invitation_record};

#[allow(missing_docs, clippy::all)]
mod proto {
    include!(concat!(env!("OUT_DIR"), "/conclave.meta.v1.rs"));
}

/// Encodes `changes` as one entry of meta's log.
pub fn encode_entry(changes: &[MetaChange]) -> Vec<u8> {
    let changes = changes.iter().map(|change| proto::Change { change: Some(encode_change(change)) }).collect();
    proto::Entry { changes }.encode_to_vec()
}

/// Decodes an entry of meta's log.
pub fn decode_entry(bytes: &[u8]) -> Decoded<Vec<MetaChange>> {
    let entry = proto::Entry::decode(bytes).map_err(Undecodable::garbled)?;
    entry.changes.into_iter().map(|change| decode_change(change.change.ok_or_else(|| Undecodable::lacks("a change"))?)).collect()
}

fn encode_change(change: &MetaChange) -> proto::change::Change {
    use proto::change::Change as To;
    match change {
        MetaChange::Begin { cluster, shards, wait_for, authority } => {
            To::Begin(encode_begin(cluster, *shards, *wait_for, authority))
        }
        MetaChange::Node(node, entry) => To::Node(encode_node(*node, entry)),
        MetaChange::Forget(node) => To::Forget(*node),
        MetaChange::MetaVoters(voters) => To::MetaVoters(proto::MetaVoters { voters: voters.clone() }),
        MetaChange::Place(shard, placement) => To::Place(encode_place(*shard, placement)),
        MetaChange::FeatureLevel(level) => To::FeatureLevel(*level),
        MetaChange::Account(change) => To::Account(accounts::encode_change(change)),
        MetaChange::Service(settings) => To::Service(proto::Service { settings: encode_service(settings) }),
        MetaChange::Deletion(account, deletion) => To::Departed(encode_deletion(account, deletion)),
        MetaChange::ApiToken(name, Some(token)) => To::ApiToken(encode_api_token(name, token)),
        MetaChange::ApiToken(name, None) => To::ApiTokenGone(name.clone()),
        MetaChange::BackedUp(seconds) => To::BackedUp(*seconds),
        MetaChange::Invitation(digest, Some(invitation)) => To::AccountInvitation(logins::encode_invitation(digest, invitation)),
        MetaChange::Invitation(digest, None) => To::AccountInvitationGone(digest.to_vec()),
    }
}

fn decode_change(change: proto::change::Change) -> Decoded<MetaChange> {
    use proto::change::Change as From;
    Ok(match change {
        From::Begin(begin) => {
            let (cluster, shards, wait_for, authority) = decode_begin(begin)?;
            MetaChange::Begin { cluster, shards, wait_for, authority }
        }
        From::Node(node) => MetaChange::Node(node.node, decode_node(node)?),
        From::Forget(node) => MetaChange::Forget(node),
        From::MetaVoters(meta) => MetaChange::MetaVoters(meta.voters),
        From::Place(place) => {
            let (shard, placement) = decode_place(place)?;
            MetaChange::Place(shard, placement)
        }
        From::FeatureLevel(level) => MetaChange::FeatureLevel(level),
        From::Account(change) => MetaChange::Account(accounts::decode_change(&change).map_err(Undecodable::garbled)?),
        From::Service(service) => MetaChange::Service(decode_service(service.settings)),
        From::Departed(deleted) => {
            let (account, deletion) = decode_deletion(deleted)?;
            MetaChange::Deletion(account, deletion)
        }
        From::ApiToken(token) => {
            let (name, token) = decode_api_token(token)?;
            MetaChange::ApiToken(name, Some(token))
        }
        From::ApiTokenGone(name) => MetaChange::ApiToken(name, None),
        From::BackedUp(seconds) => MetaChange::BackedUp(seconds),
        From::AccountInvitation(invitation) => {
            let (digest, invitation) = logins::decode_invitation(invitation)?;
            MetaChange::Invitation(digest, Some(invitation))
        }
        From::AccountInvitationGone(digest) => MetaChange::Invitation(decode_digest(digest)?, None),
    })
}

fn encode_begin(cluster: &str, shards: u16, wait_for: u32, authority: &Authority) -> proto::Begin {
    let Authority { certificate, key } = authority.clone();
    let authority = Some(proto::Authority { certificate, key });
    proto::Begin { cluster: cluster.to_owned(), shards: shards.into(), wait_for, authority }
}

fn decode_begin(begin: proto::Begin) -> Decoded<(String, u16, u32, Authority)> {
    let authority = begin.authority.ok_or_else(|| Undecodable::lacks("the signer"))?;
    let authority = Authority { certificate: authority.certificate, key: authority.key };
    Ok((begin.cluster, shard(begin.shards)?, begin.wait_for, authority))
}

fn shard(number: u32) -> Decoded<u16> {
    u16::try_from(number).map_err(|_| Undecodable::lacks("a valid shard count"))
}

fn encode_node(node: u32, entry: &NodeEntry) -> proto::Node {
    let state = match entry.state {
        NodeState::Invited => proto::NodeState::Invited,
        NodeState::Member => proto::NodeState::Member,
        NodeState::Leaving => proto::NodeState::Leaving,
    };
    proto::Node {
        node,
        peer: entry.peer.clone(),
        state: state.into(),
        incarnation: entry.incarnation,
        lives: entry.lives,
        drained: entry.drained,
        draining: entry.draining,
        version: entry.version.clone(),
        clients: entry.clients.clone(),
        http: entry.http.clone(),
        runs_out: entry.runs_out,
        feature_level: entry.feature_level,
        succeeds: entry.succeeds,
        zone: entry.location.zone.clone(),
        machine: entry.location.machine.clone(),
        absent: entry.absence.map(|absence| absence == Absence::Absent),
    }
}

fn encode_service(service: &ServiceSettings) -> Vec<proto::ServiceSetting> {
    service.iter().map(|(key, value)| proto::ServiceSetting { key: key.clone(), value: value.clone() }).collect()
}

fn decode_service(service: Vec<proto::ServiceSetting>) -> ServiceSettings {
    service.into_iter().map(|setting| (setting.key, setting.value)).collect()
}

fn decode_node(node: proto::Node) -> Decoded<NodeEntry> {
    let state = match proto::NodeState::try_from(node.state) {
        Ok(proto::NodeState::Invited) => NodeState::Invited,
        Ok(proto::NodeState::Member) => NodeState::Member,
        Ok(proto::NodeState::Leaving) => NodeState::Leaving,
        Ok(proto::NodeState::Unspecified) | Err(_) => return Err(Undecodable::lacks("a known node state")),
    };
    Ok(NodeEntry {
        peer: node.peer,
        state,
        incarnation: node.incarnation,
        lives: node.lives,
        drained: node.drained,
        draining: node.draining,
        version: node.version,
        clients: node.clients,
        http: node.http,
        runs_out: node.runs_out,
        feature_level: node.feature_level,
        succeeds: node.succeeds,
        location: Location { zone: node.zone, machine: node.machine },
        absence: node.absent.map(|is_absent| if is_absent { Absence::Absent } else { Absence::Returned }),
    })
}

fn encode_place(shard: u16, placement: &Placement) -> proto::Place {
    let Placement { target, voters, maker } = placement.clone();
    proto::Place { shard: shard.into(), target, voters, maker }
}

fn decode_place(place: proto::Place) -> Decoded<(u16, Placement)> {
    Ok((shard(place.shard)?, Placement { target: place.target, voters: place.voters, maker: place.maker }))
}

pub(crate) fn encode_node_record(node: u32, entry: &NodeEntry) -> Vec<u8> {
    encode_node(node, entry).encode_to_vec()
}

pub(crate) fn decode_node_record(bytes: &[u8]) -> Decoded<(u32, NodeEntry)> {
    let node = proto::Node::decode(bytes).map_err(Undecodable::garbled)?;
    Ok((node.node, decode_node(node)?))
}

pub(crate) fn encode_place_record(shard: u16, placement: &Placement) -> Vec<u8> {
    encode_place(shard, placement).encode_to_vec()
}

pub(crate) fn decode_place_record(bytes: &[u8]) -> Decoded<(u16, Placement)> {
    decode_place(proto::Place::decode(bytes).map_err(Undecodable::garbled)?)
}

fn encode_deletion(account: &BareJid, deletion: &Deletion) -> proto::Departed {
    let shards = deletion.shards.iter().copied().map(u32::from).collect();
    proto::Departed { account: account.to_string(), shards, number: deletion.number }
}

fn decode_deletion(deleted: proto::Departed) -> Decoded<(BareJid, Deletion)> {
    let shards = deleted.shards.into_iter().map(shard).collect::<Decoded<_>>()?;
    Ok((BareJid::from_stored(&deleted.account), Deletion { number: deleted.number, shards }))
}

pub(crate) fn encode_deletion_record(account: &BareJid, deletion: &Deletion) -> Vec<u8> {
    encode_deletion(account, deletion).encode_to_vec()
}

pub(crate) fn decode_deletion_record(bytes: &[u8]) -> Decoded<(BareJid, Deletion)> {
    decode_deletion(proto::Departed::decode(bytes).map_err(Undecodable::garbled)?)
}

fn encode_api_token(name: &str, token: &ApiToken) -> proto::ApiToken {
    let may = token.may.iter().map(|right| encode_right(*right).into()).collect();
    proto::ApiToken { name: name.to_owned(), digest: token.digest.to_vec(), may, until: token.until }
}

fn decode_api_token(token: proto::ApiToken) -> Decoded<(String, ApiToken)> {
    let digest = decode_digest(token.digest)?;
    let may = token.may.into_iter().map(decode_right).collect::<Decoded<_>>()?;
    Ok((token.name, ApiToken { digest, may, until: token.until }))
}

fn decode_digest(bytes: Vec<u8>) -> Decoded<[u8; 32]> {
    bytes.try_into().map_err(|_| Undecodable::lacks("a 32-byte digest"))
}

fn encode_right(right: ApiRight) -> proto::ApiRight {
    match right {
        ApiRight::Rooms => proto::ApiRight::Rooms,
        ApiRight::Messages => proto::ApiRight::Messages,
        ApiRight::Accounts => proto::ApiRight::Accounts,
        ApiRight::Cluster => proto::ApiRight::Cluster,
    }
}

fn decode_right(right: i32) -> Decoded<ApiRight> {
    match proto::ApiRight::try_from(right) {
        Ok(proto::ApiRight::Rooms) => Ok(ApiRight::Rooms),
        Ok(proto::ApiRight::Messages) => Ok(ApiRight::Messages),
        Ok(proto::ApiRight::Accounts) => Ok(ApiRight::Accounts),
        Ok(proto::ApiRight::Cluster) => Ok(ApiRight::Cluster),
        Ok(proto::ApiRight::Unspecified) | Err(_) => Err(Undecodable::lacks("a known right")),
    }
}

pub(crate) fn encode_api_token_record(name: &str, token: &ApiToken) -> Vec<u8> {
    encode_api_token(name, token).encode_to_vec()
}

pub(crate) fn decode_api_token_record(bytes: &[u8]) -> Decoded<(String, ApiToken)> {
    decode_api_token(proto::ApiToken::decode(bytes).map_err(Undecodable::garbled)?)
}

/// Encodes meta's header record, which has all fields that are not stored in records of their own.
pub(crate) fn encode_head(meta: &Meta) -> Vec<u8> {
    let begin = meta.authority().map(|authority| encode_begin(meta.cluster(), meta.shards(), meta.wait_for, authority));
    let meta_voters = meta.meta_voters.clone();
    let service = encode_service(&meta.service);
    let Meta { feature_level, last_node, deletions, last_backup, .. } = *meta;
    proto::Head { begin, feature_level, last_node, meta_voters, service, deletions, last_backup }.encode_to_vec()
}

pub(crate) fn decode_head(bytes: &[u8], meta: &mut Meta) -> Decoded<()> {
    let head = proto::Head::decode(bytes).map_err(Undecodable::garbled)?;
    if let Some(begin) = head.begin {
        let (cluster, shards, wait_for, authority) = decode_begin(begin)?;
        (meta.cluster, meta.shards, meta.wait_for, meta.authority) = (cluster, shards, wait_for, Some(authority));
    }
    (meta.feature_level, meta.last_node, meta.meta_voters) = (head.feature_level, head.last_node, head.meta_voters);
    (meta.deletions, meta.last_backup) = (head.deletions, head.last_backup);
    meta.service = decode_service(head.service);
    Ok(())
}

/// Encodes a request, which a node sends to the leader of meta.
pub fn encode_request(request: &MetaRequest) -> Vec<u8> {
    use proto::request::Request as To;
    let request = match request {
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
        MetaRequest::DrainWhenSafe { node, is_safe, leaving } => {
            To::DrainWhenSafe(proto::DrainWhenSafe { node: *node, is_safe: *is_safe, leaving: leaving.clone() })
        }
        MetaRequest::AddApiToken { name, token } => To::AddApiToken(encode_api_token(name, token)),
        MetaRequest::DeleteApiToken { name } => To::DeleteApiToken(name.clone()),
        MetaRequest::BackedUp { seconds } => To::BackedUp(*seconds),
        MetaRequest::Remove { node } => To::Remove(*node),
        MetaRequest::Made { shard, voters } => To::Made(proto::Made { shard: (*shard).into(), voters: voters.clone() }),
        MetaRequest::Account(request) => logins::encode_account(request),
        MetaRequest::AddInvitation(digest, invitation) => To::AddInvitation(logins::encode_invitation(digest, invitation)),
        MetaRequest::UseInvitation(used) => To::UseInvitation(logins::encode_use(used)),
        MetaRequest::Cleared { account, cleared } => To::Cleared(encode_deletion(account, cleared)),
        MetaRequest::RaiseFeatureLevel { to } => To::RaiseFeatureLevel(*to),
        MetaRequest::Set { key, value } => To::Set(proto::ServiceSetting { key: key.clone(), value: value.clone() }),
    };
    proto::Request { request: Some(request) }.encode_to_vec()
}

/// Decodes a request that a node sent to the leader of meta.
pub fn decode_request(bytes: &[u8]) -> Decoded<MetaRequest> {
    use proto::request::Request as From;
    let request = proto::Request::decode(bytes).map_err(Undecodable::garbled)?;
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
            // A node that reports no feature level (0) supports only `FEATURE_LEVEL_FIRST`.
            feature_level: register.feature_level.max(FEATURE_LEVEL_FIRST),
            service: decode_service(register.service),
            location: Location { zone: register.zone, machine: register.machine },
        },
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
        From::DrainWhenSafe(drain) => {
            MetaRequest::DrainWhenSafe { node: drain.node, is_safe: drain.is_safe, leaving: drain.leaving }
        }
        From::AddApiToken(token) => {
            let (name, token) = decode_api_token(token)?;
            MetaRequest::AddApiToken { name, token }
        }
        From::DeleteApiToken(name) => MetaRequest::DeleteApiToken { name },
        From::BackedUp(seconds) => MetaRequest::BackedUp { seconds },
        From::Remove(node) => MetaRequest::Remove { node },
        From::Made(made) => MetaRequest::Made { shard: shard(made.shard)?, voters: made.voters },
        From::Account(account) => MetaRequest::Account(logins::decode_account(&account)?),
        From::Suspend(jid) => MetaRequest::Account(AccountRequest::SetSuspended(BareJid::from_stored(&jid), true)),
        From::Unsuspend(jid) => MetaRequest::Account(AccountRequest::SetSuspended(BareJid::from_stored(&jid), false)),
        From::ImportAccount(request) => MetaRequest::Account(logins::decode_import(&request)?),
        From::Admit(put) => MetaRequest::Account(logins::decode_put(&put, AccountRequest::Admit)?),
        From::SetSource(put) => MetaRequest::Account(logins::decode_put(&put, AccountRequest::SetSource)?),
        From::AddInvitation(invitation) => {
            let (digest, invitation) = logins::decode_invitation(invitation)?;
            MetaRequest::AddInvitation(digest, invitation)
        }
        From::UseInvitation(used) => MetaRequest::UseInvitation(logins::decode_use(used)?),
        From::Cleared(cleared) => {
            let (account, cleared) = decode_deletion(cleared)?;
            MetaRequest::Cleared { account, cleared }
        }
        From::RaiseFeatureLevel(to) => MetaRequest::RaiseFeatureLevel { to },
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
        MetaRefusal::TooFewRun { node, silent } => To::TooFewRun(proto::TooFewRun { node: *node, silent: silent.clone() }),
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
        MetaRefusal::Away { node, away } => To::Away(proto::Away { node: *node, away: away.clone() }),
        MetaRefusal::ApiTokenExists(name) => To::ApiTokenExists(name.clone()),
        MetaRefusal::NoSuchApiToken(name) => To::NoSuchApiToken(name.clone()),
        MetaRefusal::TooManyApiTokens { max } => To::TooManyApiTokens(*max),
        MetaRefusal::LevelTooLow { is, needs } => To::LevelTooLow(proto::LevelTooLow { is: *is, needs: *needs }),
        MetaRefusal::Account(AccountRefusal::Exists(jid)) => To::AccountExists(jid.to_string()),
        MetaRefusal::Account(AccountRefusal::Absent(jid)) => To::AccountAbsent(jid.to_string()),
        MetaRefusal::Account(AccountRefusal::BeingDeleted(jid)) => To::AccountDeparting(jid.to_string()),
        MetaRefusal::Account(AccountRefusal::OtherSource(jid)) => To::OtherSource(jid.to_string()),
        MetaRefusal::Account(AccountRefusal::Reserved(jid)) => To::NameReserved(jid.to_string()),
        MetaRefusal::Account(AccountRefusal::InvitedAs(jid)) => To::InvitedAs(jid.to_string()),
        MetaRefusal::Account(AccountRefusal::BadInvitation) => To::BadInvitation(proto::Nothing {}),
        MetaRefusal::Account(AccountRefusal::MayNotInvite) => To::MayNotInvite(proto::Nothing {}),
        MetaRefusal::Account(AccountRefusal::TooManyInvitations(max)) => To::TooManyInvitations(*max),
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
        From::TooFewRun(few) => MetaRefusal::TooFewRun { node: few.node, silent: few.silent },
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
        From::Away(away) => MetaRefusal::Away { node: away.node, away: away.away },
        From::ApiTokenExists(name) => MetaRefusal::ApiTokenExists(name),
        From::NoSuchApiToken(name) => MetaRefusal::NoSuchApiToken(name),
        From::TooManyApiTokens(max) => MetaRefusal::TooManyApiTokens { max },
        From::LevelTooLow(level) => MetaRefusal::LevelTooLow { is: level.is, needs: level.needs },
        From::AccountExists(jid) => MetaRefusal::Account(AccountRefusal::Exists(BareJid::from_stored(&jid))),
        From::AccountAbsent(jid) => MetaRefusal::Account(AccountRefusal::Absent(BareJid::from_stored(&jid))),
        From::AccountDeparting(jid) => MetaRefusal::Account(AccountRefusal::BeingDeleted(BareJid::from_stored(&jid))),
        From::OtherSource(jid) => MetaRefusal::Account(AccountRefusal::OtherSource(BareJid::from_stored(&jid))),
        From::NameReserved(jid) => MetaRefusal::Account(AccountRefusal::Reserved(BareJid::from_stored(&jid))),
        From::InvitedAs(jid) => MetaRefusal::Account(AccountRefusal::InvitedAs(BareJid::from_stored(&jid))),
        From::BadInvitation(_) => MetaRefusal::Account(AccountRefusal::BadInvitation),
        From::MayNotInvite(_) => MetaRefusal::Account(AccountRefusal::MayNotInvite),
        From::TooManyInvitations(max) => MetaRefusal::Account(AccountRefusal::TooManyInvitations(max)),
    }
}
