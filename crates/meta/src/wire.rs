//! The log entries and stored records of the meta group as bytes (`proto/meta.proto`). The generated types never leave this module.

mod accounts;
mod acme;
mod audit;
mod ban_lists;
mod bans;
mod console;
mod logins;
mod people;
pub(crate) mod records;
mod relays;
mod requests;
mod teams;

use conclave_xmpp::BareJid;
use prost::Message;

use crate::{
    Absence, ApiRight, ApiToken, Authority, Deletion, Location, MetaChange, MetaHead, NodeEntry, NodeState, Placement,
    ServiceSettings, TeamChange, TopologyHead, Undecodable, UnixSeconds,
};

pub use requests::{decode_outcome, decode_request, encode_outcome, encode_request};

#[allow(missing_docs, clippy::all)]
mod proto {
    include!(concat!(env!("OUT_DIR"), "/conclave.meta.v1.rs"));
}

type Decoded<T> = Result<T, Undecodable>;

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
        MetaChange::Team(change) => teams::encode_change(change),
        MetaChange::Service(settings) => To::Service(proto::Service { settings: encode_service(settings) }),
        MetaChange::Deletion(account, deletion) => To::Departed(encode_deletion(account, deletion)),
        MetaChange::ApiToken(name, Some(token)) => To::ApiToken(encode_api_token(name, token)),
        MetaChange::ApiToken(name, None) => To::ApiTokenGone(name.clone()),
        MetaChange::ConsoleLogin(digest, Some(login)) => To::ConsoleLogin(console::encode_login(digest, login)),
        MetaChange::ConsoleLogin(digest, None) => To::ConsoleLoginGone(digest.to_vec()),
        MetaChange::AuditRow(number, Some(row)) => To::AuditRow(audit::encode_change(*number, row)),
        MetaChange::AuditRow(number, None) => To::AuditRowGone(*number),
        MetaChange::BanList(edit) => To::BanList(ban_lists::encode(edit)),
        MetaChange::BanListGone(list) => To::BanListGone(list.clone()),
        MetaChange::Acme(record) => To::Acme(acme::encode(record)),
        MetaChange::ClosedReports(address, until) => To::ClosedReports(bans::encode_closing(address, *until)),
        MetaChange::Ban(jid, ban) => To::Ban(bans::encode(jid, ban.as_ref())),
        MetaChange::BackedUp(seconds) => To::BackedUp(seconds.0),
        MetaChange::UsedName(name, used) => To::UsedName(people::encode_used_name(name, used.as_ref())),
        MetaChange::AccountNotes(account, notes) => To::AccountNotes(people::encode_notes(account, notes)),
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
        From::Place(place) => MetaChange::Place(shard(place.shard)?, decode_placement(place)),
        From::FeatureLevel(level) => MetaChange::FeatureLevel(level),
        From::Account(change) => MetaChange::Account(accounts::decode_change(&change).map_err(Undecodable::garbled)?),
        From::Team(team) => MetaChange::Team(TeamChange::Create(teams::decode_team(team))),
        From::TeamEdit(edit) => MetaChange::Team(TeamChange::Edit(edit.id, teams::decode_edit(edit))),
        From::TeamGone(id) => MetaChange::Team(TeamChange::Delete(id)),
        From::NameRecord(record) => MetaChange::Team(teams::decode_name(record)),
        From::NameGone(account) => MetaChange::Team(TeamChange::Name(BareJid::from_stored(&account), None)),
        From::TrashedTeam(trashed) => MetaChange::Team(teams::decode_trashed(trashed)?),
        From::TrashedTeamGone(id) => MetaChange::Team(TeamChange::Trashed(id, None)),
        From::LostRooms(lost) => MetaChange::Team(teams::decode_lost(lost)),
        From::TeamRevision(revision) => MetaChange::Team(TeamChange::Revision(revision)),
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
        From::ConsoleLogin(login) => console::decode_login(login)?,
        From::ConsoleLoginGone(digest) => MetaChange::ConsoleLogin(decode_digest(digest)?, None),
        From::AuditRow(row) => audit::decode_change(row)?,
        From::AuditRowGone(number) => MetaChange::AuditRow(number, None),
        From::BanList(edit) => MetaChange::BanList(ban_lists::decode(edit)?),
        From::BanListGone(list) => MetaChange::BanListGone(list),
        From::Acme(record) => MetaChange::Acme(acme::decode(record)),
        From::ClosedReports(record) => bans::decode_closing(&record, MetaChange::ClosedReports),
        From::Ban(ban) => bans::decode(ban, MetaChange::Ban),
        From::BackedUp(seconds) => MetaChange::BackedUp(UnixSeconds(seconds)),
        From::UsedName(used) => people::decode_used_name(used)?,
        From::AccountNotes(notes) => people::decode_notes(notes),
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
        relays: entry.relays.as_ref().map(relays::encode),
        awaits_copies: entry.awaits_copies,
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
        relays: node.relays.map(relays::decode).transpose()?,
        awaits_copies: node.awaits_copies,
    })
}

fn encode_place(shard: u16, placement: &Placement) -> proto::Place {
    let Placement { target, voters, maker } = placement.clone();
    proto::Place { shard: shard.into(), target, voters, maker }
}

fn decode_placement(place: proto::Place) -> Placement {
    Placement { target: place.target, voters: place.voters, maker: place.maker }
}

fn encode_deletion(account: &BareJid, deletion: &Deletion) -> proto::Departed {
    let shards = deletion.shards.iter().copied().map(u32::from).collect();
    proto::Departed { account: account.to_string(), shards, number: deletion.number, keeps_files: deletion.keeps_files }
}

fn decode_deletion(deleted: proto::Departed) -> Decoded<(BareJid, Deletion)> {
    let shards = deleted.shards.into_iter().map(shard).collect::<Decoded<_>>()?;
    Ok((BareJid::from_stored(&deleted.account), Deletion { number: deleted.number, shards, keeps_files: deleted.keeps_files }))
}

fn encode_api_token(name: &str, token: &ApiToken) -> proto::ApiToken {
    let may = token.may.iter().map(|right| encode_right(*right).into()).collect();
    proto::ApiToken { name: name.to_owned(), digest: token.digest.to_vec(), may, until: token.until.0 }
}

fn decode_api_token(token: proto::ApiToken) -> Decoded<(String, ApiToken)> {
    let digest = decode_digest(token.digest)?;
    let may = token.may.into_iter().map(decode_right).collect::<Decoded<_>>()?;
    Ok((token.name, ApiToken { digest, may, until: UnixSeconds(token.until) }))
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
        ApiRight::Archive => proto::ApiRight::Archive,
        ApiRight::Moderate => proto::ApiRight::Moderate,
        ApiRight::Events => proto::ApiRight::Events,
        ApiRight::Groups => proto::ApiRight::Groups,
        ApiRight::Operate => proto::ApiRight::Operate,
        ApiRight::Settings => proto::ApiRight::Settings,
        ApiRight::Announce => proto::ApiRight::Announce,
        ApiRight::Names => proto::ApiRight::Names,
        ApiRight::Audit => proto::ApiRight::Audit,
        ApiRight::Bans => proto::ApiRight::Bans,
        ApiRight::Reports => proto::ApiRight::Reports,
        ApiRight::Files => proto::ApiRight::Files,
    }
}

fn decode_right(right: i32) -> Decoded<ApiRight> {
    let mut rights = ApiRight::ALL.into_iter().map(|(_, known)| known);
    rights.find(|known| i32::from(encode_right(*known)) == right).ok_or_else(|| Undecodable::lacks("a known right"))
}

pub(crate) fn encode_head(head: MetaHead) -> Vec<u8> {
    let TopologyHead { cluster, shards, wait_for, authority, feature_level, last_node, meta_voters, last_backup } = head.topology;
    let head = proto::Head {
        begin: authority.map(|authority| encode_begin(&cluster, shards, wait_for, &authority)),
        feature_level,
        last_node,
        meta_voters,
        last_backup: last_backup.0,
        service: encode_service(&head.service),
        deletions: head.deletions,
        team_revision: head.team_revision,
        acme: (head.acme.revision != 0).then(|| acme::encode(&head.acme)),
    };
    head.encode_to_vec()
}

pub(crate) fn decode_head(bytes: &[u8]) -> Decoded<MetaHead> {
    let head = proto::Head::decode(bytes).map_err(Undecodable::garbled)?;
    let (cluster, shards, wait_for, authority) = match head.begin.map(decode_begin).transpose()? {
        Some((cluster, shards, wait_for, authority)) => (cluster, shards, wait_for, Some(authority)),
        None => Default::default(),
    };

    let topology = TopologyHead {
        cluster,
        shards,
        wait_for,
        authority,
        feature_level: head.feature_level,
        last_node: head.last_node,
        meta_voters: head.meta_voters,
        last_backup: UnixSeconds(head.last_backup),
    };
    Ok(MetaHead {
        topology,
        service: decode_service(head.service),
        deletions: head.deletions,
        team_revision: head.team_revision,
        acme: head.acme.map(acme::decode).unwrap_or_default(),
    })
}
