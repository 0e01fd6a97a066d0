//! Converts meta's state to and from records of the state store, and tracks which records have changed.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use conclave_accounts::AccountChange;
use conclave_xmpp::BareJid;

use super::{ApiToken, AuditRow, Ban, BanListEdit, Deletion, Meta, MetaChange, NameRecord, Team, TeamChange};
use crate::shard::stored::{RecordChange, StoredPair};
use crate::wire::{self, Undecodable, accounts};

const HEAD: &[u8] = b"head";
const SECRET: &[u8] = b"secret";
const NODE: &[u8] = b"node/";
const PLACE: &[u8] = b"place/";
const ACCOUNT: &[u8] = b"account/";
const DEPARTED: &[u8] = b"departed/";
const CONSOLE_LOGIN: &[u8] = b"console-login/";
const API_TOKEN: &[u8] = b"token/";
const INVITATION: &[u8] = b"invitation/";
const TOKEN_DELETION: &[u8] = b"token-deletion/";
const TEAM: &[u8] = b"team/";
const NAME: &[u8] = b"name/";
const BAN: &[u8] = b"ban/";
const AUDIT: &[u8] = b"audit/";
const BAN_LIST: &[u8] = b"ban-list/";

impl Meta {
    /// The whole state, as key-value pairs for a checkpoint.
    pub fn records(&self) -> Vec<StoredPair> {
        let mut records = self.records_but_accounts();
        let of_accounts = self.accounts.changes().filter(|change| !matches!(change, AccountChange::Begin(_)));
        records.extend(of_accounts.map(|change| account_record(&change)));
        records.extend(self.token_deletions.accounts().filter_map(|account| self.token_deletion_record(account)));
        records.extend(self.teams.iter().map(team_record));
        records.extend(self.teams.name_records(Bound::Unbounded).map(|(account, record)| name_record(account, record)));
        records.extend(self.bans.after(None).map(|(jid, ban)| ban_record(jid, ban)));
        records.extend(self.audit_trail.newest_first(None).map(|(number, row)| audit_record(number, row)));
        records.extend(self.ban_lists.keys().flat_map(|list| self.ban_list_records(list)));
        records
    }

    fn ban_list_records(&self, list: &str) -> Vec<StoredPair> {
        let parts = self.ban_lists.get(list).map(|copy| copy.parts(list)).unwrap_or_default();
        let record =
            |(number, part)| (key(BAN_LIST, format!("{list} {number}").as_bytes()), wire::meta::encode_ban_list_record(part));
        parts.iter().enumerate().map(record).collect()
    }

    fn token_deletion_record(&self, account: &BareJid) -> Option<StoredPair> {
        let time = self.token_deletions.get(account)?;
        Some((key(TOKEN_DELETION, account.as_str().as_bytes()), wire::meta::encode_token_deletion_record(account, time)))
    }

    fn records_but_accounts(&self) -> Vec<StoredPair> {
        let mut records = vec![(HEAD.to_vec(), wire::meta::encode_head(self))];
        records.extend(
            self.nodes.iter().map(|(node, entry)| (key(NODE, &node.to_be_bytes()), wire::meta::encode_node_record(*node, entry))),
        );
        records.extend(
            self.placements
                .iter()
                .map(|(shard, placement)| (key(PLACE, &shard.to_be_bytes()), wire::meta::encode_place_record(*shard, placement))),
        );
        let deleted = |(account, deletion): (&BareJid, &Deletion)| {
            (key(DEPARTED, account.as_str().as_bytes()), wire::meta::encode_deletion_record(account, deletion))
        };
        records.extend(self.deleted_accounts.iter().map(deleted));
        for (digest, login) in self.console_logins.iter() {
            records.push((key(CONSOLE_LOGIN, digest), wire::meta::encode_console_login_record(digest, login)));
        }
        let token = |(name, token): (&String, &ApiToken)| {
            (key(API_TOKEN, name.as_bytes()), wire::meta::encode_api_token_record(name, token))
        };
        records.extend(self.api_tokens.iter().map(token));
        let invitations = self.invitations.iter();
        records.extend(
            invitations.map(|(digest, open)| (key(INVITATION, digest), wire::meta::encode_invitation_record(digest, open))),
        );
        records.extend(self.accounts.beginning().as_ref().map(account_record));
        records
    }

    /// Rebuilds meta's state from the records of the state store.
    pub fn read(records: &[(impl AsRef<[u8]>, impl AsRef<[u8]>)]) -> Result<Meta, Undecodable> {
        let mut meta = Meta::default();
        for (key, value) in records {
            let (key, value) = (key.as_ref(), value.as_ref());
            if key == HEAD {
                wire::meta::decode_head(value, &mut meta)?;
            } else if key.starts_with(NODE) {
                let (node, entry) = wire::meta::decode_node_record(value)?;
                meta.nodes.insert(node, entry);
            } else if key.starts_with(PLACE) {
                let (shard, placement) = wire::meta::decode_place_record(value)?;
                meta.placements.insert(shard, placement);
            } else if key.starts_with(DEPARTED) {
                let (account, deletion) = wire::meta::decode_deletion_record(value)?;
                meta.deleted_accounts.set(account, deletion);
            } else if key.starts_with(CONSOLE_LOGIN) {
                meta.apply(&wire::meta::decode_console_login_record(value)?);
            } else if key.starts_with(API_TOKEN) {
                let (name, token) = wire::meta::decode_api_token_record(value)?;
                meta.api_tokens.insert(name, token);
            } else if key.starts_with(INVITATION) {
                let (digest, invitation) = wire::meta::decode_invitation_record(value)?;
                meta.apply(&MetaChange::Invitation(digest, Some(invitation)));
            } else if key.starts_with(TOKEN_DELETION) {
                meta.apply(&wire::meta::decode_token_deletion_record(value)?);
            } else if key.starts_with(BAN) {
                meta.apply(&wire::meta::decode_ban_record(value)?);
            } else if key.starts_with(BAN_LIST) {
                meta.apply(&wire::meta::decode_ban_list_record(value)?);
            } else if key.starts_with(AUDIT) {
                meta.apply(&wire::meta::decode_audit_record(value)?);
            } else if key.starts_with(TEAM) {
                meta.teams.apply(&TeamChange::Create(wire::meta::decode_team_record(value)?));
            } else if key.starts_with(NAME) {
                meta.teams.apply(&wire::meta::decode_name_record(value)?);
            } else if key == SECRET || key.starts_with(ACCOUNT) {
                meta.accounts.apply(&accounts::decode_change(value).map_err(Undecodable::garbled)?);
            } else {
                return Err(Undecodable::lacks("a known record type"));
            }
        }
        Ok(meta)
    }
}

/// Meta, and what has changed in it since the last checkpoint.
#[derive(Debug, Default)]
pub struct StoredMeta {
    meta: Meta,
    stored: Meta,
    /// The local and banned accounts changed since the last checkpoint, so that a checkpoint need not scan all.
    accounts: BTreeSet<BareJid>,
    /// Likewise the numbers of the changed rows of the audit trail.
    audit_rows: BTreeSet<u64>,
    /// Likewise the names of the changed ban lists.
    ban_lists: BTreeSet<String>,
}

impl StoredMeta {
    /// Starts tracking changes to `meta`, which must equal what the state store already holds.
    pub fn of(meta: Meta) -> StoredMeta {
        StoredMeta { stored: meta.clone(), meta, ..StoredMeta::default() }
    }

    /// Meta's current state, including the changes since the last checkpoint.
    pub fn meta(&self) -> &Meta {
        &self.meta
    }

    /// Applies a change.
    pub fn apply(&mut self, change: &MetaChange) {
        if let MetaChange::Account(AccountChange::Put(account, _) | AccountChange::Delete(account))
        | MetaChange::Team(TeamChange::Name(account, _))
        | MetaChange::Ban(account, _)
        | MetaChange::TokenDeletion(account, _) = change
        {
            self.accounts.insert(account.clone());
        }
        if let MetaChange::AuditRow(number, _) = change {
            self.audit_rows.insert(*number);
        }
        if let MetaChange::BanList(BanListEdit { list, .. }) | MetaChange::BanListGone(list) = change {
            self.ban_lists.insert(list.clone());
        }
        self.meta.apply(change);
    }

    /// The records of meta that have changed since the last call, for the next checkpoint.
    pub fn changes(&mut self) -> Vec<RecordChange> {
        let (stored, accounts) = (std::mem::replace(&mut self.stored, self.meta.clone()), std::mem::take(&mut self.accounts));
        let audit_rows = std::mem::take(&mut self.audit_rows);
        let ban_lists = std::mem::take(&mut self.ban_lists);
        let team_ids = self.meta.teams.changed_since(&stored.teams);
        let records = |meta: &Meta| -> BTreeMap<_, _> {
            let put = |jid: &BareJid| Some(AccountChange::Put(jid.clone(), meta.accounts.get(jid)?.clone()));
            let existing = accounts.iter().filter_map(put).map(|put| account_record(&put));
            let deleted = accounts.iter().filter_map(|account| meta.token_deletion_record(account));
            let audited = audit_rows.iter().filter_map(|&number| Some(audit_record(number, meta.audit_trail.get(number)?)));
            let names = accounts.iter().filter_map(|account| Some(name_record(account, meta.teams.name_record(account)?)));
            let bans = accounts.iter().filter_map(|jid| Some(ban_record(jid, meta.bans.stored(jid)?)));
            let listed = ban_lists.iter().flat_map(|list| meta.ban_list_records(list));
            let teams = team_ids.iter().filter_map(|id| meta.teams.get(*id)).map(team_record);
            existing
                .chain(deleted)
                .chain(names)
                .chain(bans)
                .chain(teams)
                .chain(audited)
                .chain(listed)
                .chain(meta.records_but_accounts())
                .collect()
        };
        let (before, after) = (records(&stored), records(&self.meta));
        let gone = before.keys().filter(|key| !after.contains_key(*key)).map(|key| (key.clone(), None)).collect::<Vec<_>>();
        let new = after.into_iter().filter(|(key, value)| before.get(key) != Some(value));
        gone.into_iter().chain(new.map(|(key, value)| (key, Some(value)))).collect()
    }
}

fn account_record(change: &AccountChange) -> StoredPair {
    let key = match change {
        AccountChange::Begin(_) => SECRET.to_vec(),
        AccountChange::Put(jid, _) | AccountChange::Delete(jid) => key(ACCOUNT, jid.as_str().as_bytes()),
    };
    (key, accounts::encode_change(change))
}

fn ban_record(jid: &BareJid, ban: &Ban) -> StoredPair {
    (key(BAN, jid.as_str().as_bytes()), wire::meta::encode_ban_record(jid, ban))
}

fn audit_record(number: u64, row: &AuditRow) -> StoredPair {
    (key(AUDIT, &number.to_be_bytes()), wire::meta::encode_audit_record(number, row))
}

fn team_record(team: &Team) -> StoredPair {
    (key(TEAM, &team.id.to_be_bytes()), wire::meta::encode_team_record(team))
}

fn name_record(account: &BareJid, record: &NameRecord) -> StoredPair {
    (key(NAME, account.as_str().as_bytes()), wire::meta::encode_name_record(account, record))
}

fn key(kind: &[u8], which: &[u8]) -> Vec<u8> {
    [kind, which].concat()
}
