//! What each part of meta must declare: how it is stored, and what a restore keeps of it.

use std::collections::BTreeSet;
use std::sync::Arc;

use conclave_xmpp::{BareJid, Jid};

use super::{Acme, MetaChange, NewCluster, ServiceSettings, TeamId, TopologyHead};
use crate::shard::stored::StoredPair;
use crate::wire::meta::records;
pub(super) use crate::wire::meta::records::Table;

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
    /// Writes the record that `change` creates.
    pub fn put(&mut self, table: &Table, key: impl AsRef<[u8]>, change: &MetaChange) {
        self.pairs.push(([table.prefix, key.as_ref()].concat(), records::encode(change)));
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
