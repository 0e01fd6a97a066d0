//! What each part of meta must declare: how it is stored, and what a restore keeps of it.

use std::collections::BTreeSet;
use std::sync::Arc;

use conclave_xmpp::{BareJid, Jid};
use sha2::{Digest, Sha256};

use super::{Acme, MetaChange, NewCluster, ServiceSettings, TeamId, TopologyHead};
use crate::StoredPair;
use crate::wire::records;
pub(super) use crate::wire::records::Table;

/// The state store's limit. A JID can be three times as long.
const KEY_BYTES_MAX: usize = 1024;

/// `store` and `restore` name every field of their part, without `..`. So a new field does not compile until both handle it.
pub(super) trait Part {
    /// The kinds of record that `store` writes.
    fn tables(&self) -> &'static [Table];

    /// Writes the part's records, and its fields of the head.
    fn store(&self, out: &mut Records<'_>);

    /// Reads the part's fields of the head, if it has any.
    fn load(&mut self, _head: &MetaHead) {}

    /// Turns the part of a backup into that of a new cluster.
    fn restore(&mut self, new: &NewCluster);
}

/// The record with the single values of all parts.
#[derive(Default)]
pub(crate) struct MetaHead {
    pub topology: TopologyHead,
    pub service: ServiceSettings,
    pub deletions: u64,
    pub team_revision: u64,
    pub acme: Arc<Acme>,
}

/// The changed keys of the large tables, so that a checkpoint need not scan these.
#[derive(Debug, Default)]
pub(super) struct ChangedKeys {
    pub addresses: BTreeSet<BareJid>,
    pub reported: BTreeSet<Jid>,
    pub teams: BTreeSet<TeamId>,
    pub audit_rows: BTreeSet<u64>,
    pub ban_lists: BTreeSet<Arc<str>>,
}

/// The records that the parts have written.
#[derive(Default)]
pub(super) struct Records<'a> {
    pub head: MetaHead,
    pub pairs: Vec<StoredPair>,
    /// `None` asks for all records.
    pub changed: Option<&'a ChangedKeys>,
}

impl<'a> Records<'a> {
    /// Writes the record that `change` creates. A key that is too long becomes a zero byte and its hash: no name contains that byte.
    pub fn put(&mut self, table: &Table, key: impl AsRef<[u8]>, change: &MetaChange) {
        let mut stored_key = [table.prefix, key.as_ref()].concat();
        if stored_key.len() > KEY_BYTES_MAX {
            stored_key = [table.prefix, b"\0", &Sha256::digest(key)].concat();
        }

        self.pairs.push((stored_key, records::encode(change)));
    }

    /// The keys of a large table that the part must look up: `all`, or only the changed ones.
    pub fn keys<'k, K>(&self, all: impl Iterator<Item = &'k K>, changed: fn(&ChangedKeys) -> &BTreeSet<K>) -> Vec<&'k K>
    where
        'a: 'k,
    {
        match self.changed {
            Some(keys) => changed(keys).iter().collect(),
            None => all.collect(),
        }
    }
}
