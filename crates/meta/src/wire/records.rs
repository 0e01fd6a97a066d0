//! Meta's records in the state store. A record has the message of the change that creates it.

use prost::Message;
use prost::encoding::{decode_key, decode_varint};

use super::proto::change::Change;
use super::{decode_change, encode_change};
use crate::wire::Decoded;
use crate::{MetaChange, Undecodable};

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
pub const USED_NAMES: Table = Table { prefix: b"token-deletion/", decode: |bytes| decode(bytes, Change::UsedName) };
pub const ACCOUNT_NOTES: Table = Table { prefix: b"notes/", decode: |bytes| decode(bytes, Change::AccountNotes) };
pub const TEAMS: Table = Table { prefix: b"team/", decode: |bytes| decode(bytes, Change::Team) };
pub const TRASHED_TEAMS: Table = Table { prefix: b"trashed-team/", decode: |bytes| decode(bytes, Change::TrashedTeam) };
pub const LOST_ROOMS: Table = Table { prefix: b"lost-rooms/", decode: |bytes| decode(bytes, Change::LostRooms) };
pub const NAMES: Table = Table { prefix: b"name/", decode: |bytes| decode(bytes, Change::NameRecord) };
pub const API_TOKENS: Table = Table { prefix: b"token/", decode: |bytes| decode(bytes, Change::ApiToken) };
pub const CONSOLE_LOGINS: Table = Table { prefix: b"console-login/", decode: |bytes| decode(bytes, Change::ConsoleLogin) };
pub const INVITATIONS: Table = Table { prefix: b"invitation/", decode: |bytes| decode(bytes, Change::AccountInvitation) };
pub const BANS: Table = Table { prefix: b"ban/", decode: |bytes| decode(bytes, Change::Ban) };
pub const CLOSED_REPORTS: Table = Table { prefix: b"closed-reports/", decode: |bytes| decode(bytes, Change::ClosedReports) };
pub const BAN_LISTS: Table = Table { prefix: b"ban-list/", decode: |bytes| decode(bytes, Change::BanList) };
pub const AUDIT_ROWS: Table = Table { prefix: b"audit/", decode: |bytes| decode(bytes, Change::AuditRow) };

fn decode<M: Message + Default>(bytes: &[u8], change: fn(M) -> Change) -> Decoded<MetaChange> {
    decode_change(change(M::decode(bytes).map_err(Undecodable::garbled)?))
}

/// Encodes the record that `change` creates: the change's field of a log entry, without its key and length.
pub fn encode(change: &MetaChange) -> Vec<u8> {
    let change = encode_change(change);
    let mut field = Vec::with_capacity(change.encoded_len());
    change.encode(&mut field);

    let mut record = field.as_slice();
    let length = decode_key(&mut record).and_then(|_| decode_varint(&mut record));
    debug_assert_eq!(length, Ok(record.len() as u64), "only a message or bytes can be a record");

    let header_bytes = field.len() - record.len();
    field.drain(..header_bytes);
    field
}
