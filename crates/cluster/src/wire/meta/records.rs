//! Meta's records in the state store. A record has the message of the change that creates it.

use conclave_xmpp::BareJid;
use prost::Message;

use super::proto::change::Change;
use super::{audit, ban_lists, bans, console, decode_change, logins, teams};
use crate::meta::{
    AccountInvitation, ApiToken, AuditRow, Ban, BanListEdit, ConsoleLogin, Deletion, InvitationDigest, LoginDigest, MetaChange,
    NameRecord, NodeEntry, Placement, Team, UnixSeconds,
};
use crate::wire::{Decoded, Undecodable};

/// One kind of record.
pub struct Table {
    pub prefix: &'static [u8],
    /// Decodes a record as the change that creates it.
    pub decode: fn(&[u8]) -> Decoded<MetaChange>,
}

pub const NODES: Table = Table { prefix: b"node/", decode: |bytes| decode(bytes, Change::Node) };
pub const PLACEMENTS: Table = Table { prefix: b"place/", decode: |bytes| decode(bytes, Change::Place) };
pub const SECRET: Table = Table { prefix: b"secret", ..ACCOUNTS };
pub const ACCOUNTS: Table = Table { prefix: b"account/", decode: |bytes| decode_change(Change::Account(bytes.to_vec())) };
pub const DELETIONS: Table = Table { prefix: b"departed/", decode: |bytes| decode(bytes, Change::Departed) };
pub const TOKEN_DELETIONS: Table = Table { prefix: b"token-deletion/", decode: |bytes| decode(bytes, Change::TokenDeletion) };
pub const TEAMS: Table = Table { prefix: b"team/", decode: |bytes| decode(bytes, Change::Team) };
pub const NAMES: Table = Table { prefix: b"name/", decode: |bytes| decode(bytes, Change::NameRecord) };
pub const API_TOKENS: Table = Table { prefix: b"token/", decode: |bytes| decode(bytes, Change::ApiToken) };
pub const CONSOLE_LOGINS: Table = Table { prefix: b"console-login/", decode: |bytes| decode(bytes, Change::ConsoleLogin) };
pub const INVITATIONS: Table = Table { prefix: b"invitation/", decode: |bytes| decode(bytes, Change::AccountInvitation) };
pub const BANS: Table = Table { prefix: b"ban/", decode: |bytes| decode(bytes, Change::Ban) };
pub const BAN_LISTS: Table = Table { prefix: b"ban-list/", decode: |bytes| decode(bytes, Change::BanList) };
pub const AUDIT_ROWS: Table = Table { prefix: b"audit/", decode: |bytes| decode(bytes, Change::AuditRow) };

fn decode<M: Message + Default>(bytes: &[u8], change: fn(M) -> Change) -> Decoded<MetaChange> {
    decode_change(change(M::decode(bytes).map_err(Undecodable::garbled)?))
}

pub fn encode_node(node: u32, entry: &NodeEntry) -> Vec<u8> {
    super::encode_node(node, entry).encode_to_vec()
}

pub fn encode_place(shard: u16, placement: &Placement) -> Vec<u8> {
    super::encode_place(shard, placement).encode_to_vec()
}

pub fn encode_deletion(account: &BareJid, deletion: &Deletion) -> Vec<u8> {
    super::encode_deletion(account, deletion).encode_to_vec()
}

pub fn encode_token_deletion(account: &BareJid, time: UnixSeconds) -> Vec<u8> {
    logins::encode_token_deletion(account, Some(time)).encode_to_vec()
}

pub fn encode_team(team: &Team) -> Vec<u8> {
    teams::encode_team(team).encode_to_vec()
}

pub fn encode_name(account: &BareJid, record: &NameRecord) -> Vec<u8> {
    teams::encode_name(account, record).encode_to_vec()
}

pub fn encode_api_token(name: &str, token: &ApiToken) -> Vec<u8> {
    super::encode_api_token(name, token).encode_to_vec()
}

pub fn encode_console_login(digest: &LoginDigest, login: &ConsoleLogin) -> Vec<u8> {
    console::encode_login(digest, login).encode_to_vec()
}

pub fn encode_invitation(digest: &InvitationDigest, invitation: &AccountInvitation) -> Vec<u8> {
    logins::encode_invitation(digest, invitation).encode_to_vec()
}

pub fn encode_ban(jid: &BareJid, ban: &Ban) -> Vec<u8> {
    bans::encode(jid, Some(ban)).encode_to_vec()
}

pub fn encode_ban_list(part: &BanListEdit) -> Vec<u8> {
    ban_lists::encode(part).encode_to_vec()
}

pub fn encode_audit(number: u64, row: &AuditRow) -> Vec<u8> {
    audit::encode_change(number, row).encode_to_vec()
}
