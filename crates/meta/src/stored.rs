//! Converts meta's state to and from records of the state store, and tracks which records have changed.

use std::collections::BTreeMap;

use conclave_accounts::AccountChange;

use super::part::{ChangedKeys, Records, Table};
use super::{BanListEdit, Meta, MetaChange, Team, TeamChange};
use crate::Undecodable;
use crate::wire;

/// A record of the state store: its key and its value.
pub type StoredPair = (Vec<u8>, Vec<u8>);

/// A changed record: its key, and its new value or `None` if it was deleted.
pub type RecordChange = (Vec<u8>, Option<Vec<u8>>);

const HEAD: &[u8] = b"head";

impl Meta {
    /// The whole state, as key-value pairs for a checkpoint.
    pub fn records(&self) -> Vec<StoredPair> {
        self.store(None)
    }

    /// Rebuilds meta's state from the records of the state store.
    pub fn read(records: &[(impl AsRef<[u8]>, impl AsRef<[u8]>)]) -> Result<Meta, Undecodable> {
        let mut meta = Meta::default();
        let tables: Vec<&Table> = meta.parts().into_iter().flat_map(|part| part.tables()).collect();

        for (key, value) in records {
            if key.as_ref() == HEAD {
                let head = wire::decode_head(value.as_ref())?;
                meta.parts_mut().into_iter().for_each(|part| part.load(&head));
            } else {
                let table = tables.iter().find(|table| key.as_ref().starts_with(table.prefix));
                let table = table.ok_or_else(|| Undecodable::lacks("a known record type"))?;
                meta.apply(&(table.decode)(value.as_ref())?);
            }
        }
        Ok(meta)
    }

    fn store(&self, changed: Option<&ChangedKeys>) -> Vec<StoredPair> {
        let mut out = Records { changed, ..Records::default() };
        for part in self.parts() {
            let begin = out.pairs.len();
            part.store(&mut out);

            let is_declared = |(key, _): &StoredPair| part.tables().iter().any(|table| key.starts_with(table.prefix));
            debug_assert!(out.pairs[begin..].iter().all(is_declared), "`read` would refuse a record that is not in `tables`");
        }

        out.pairs.insert(0, (HEAD.to_vec(), wire::encode_head(out.head)));
        out.pairs
    }
}

/// Meta, and what has changed in it since the last checkpoint.
#[derive(Debug, Default)]
pub struct StoredMeta {
    meta: Meta,
    stored: Meta,
    changed: ChangedKeys,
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
        self.meta.apply(change);

        match change {
            MetaChange::Account(AccountChange::Put(jid, _) | AccountChange::Delete(jid))
            | MetaChange::Team(TeamChange::Name(jid, _) | TeamChange::Lost(jid, _))
            | MetaChange::Ban(jid, _)
            | MetaChange::AccountNotes(jid, _)
            | MetaChange::UsedName(jid, _) => _ = self.changed.addresses.insert(jid.clone()),
            MetaChange::Team(
                TeamChange::Create(Team { id, .. })
                | TeamChange::Edit(id, _)
                | TeamChange::Delete(id)
                | TeamChange::Trashed(id, _),
            ) => {
                self.changed.teams.insert(*id);
            }
            MetaChange::ClosedReports(address, _) => _ = self.changed.reported.insert(address.clone()),
            MetaChange::AuditRow(number, _) => _ = self.changed.audit_rows.insert(*number),
            MetaChange::BanList(BanListEdit { list, .. }) | MetaChange::BanListGone(list) => {
                self.changed.ban_lists.insert(list.as_str().into());
            }

            // Each checkpoint compares the head and the small tables in full.
            MetaChange::Begin { .. }
            | MetaChange::Node(..)
            | MetaChange::Forget(_)
            | MetaChange::MetaVoters(_)
            | MetaChange::Place(..)
            | MetaChange::FeatureLevel(_)
            | MetaChange::BackedUp(_)
            | MetaChange::Service(_)
            | MetaChange::Account(AccountChange::Begin(_))
            | MetaChange::Deletion(..)
            | MetaChange::Team(TeamChange::Revision(_))
            | MetaChange::ApiToken(..)
            | MetaChange::ConsoleLogin(..)
            | MetaChange::Invitation(..)
            | MetaChange::Acme(_) => {}
        }
    }

    /// The records of meta that have changed since the last call, for the next checkpoint.
    pub fn changes(&mut self) -> Vec<RecordChange> {
        let stored = std::mem::replace(&mut self.stored, self.meta.clone());
        let changed = std::mem::take(&mut self.changed);
        let before = BTreeMap::from_iter(stored.store(Some(&changed)));
        let after = BTreeMap::from_iter(self.meta.store(Some(&changed)));

        let gone = before.keys().filter(|key| !after.contains_key(*key)).map(|key| (key.clone(), None)).collect::<Vec<_>>();
        let new = after.into_iter().filter(|(key, value)| before.get(key) != Some(value));
        gone.into_iter().chain(new.map(|(key, value)| (key, Some(value)))).collect()
    }
}
