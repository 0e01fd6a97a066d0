//! The disk of one replica: its records after an entry, and the archives of its rooms.

use std::collections::BTreeMap;

use conclave_cluster::Replica;
use conclave_cluster::replica::driver::ReplicaDriver;
use conclave_cluster::shard::stored::RecordChange;
use conclave_muc::archive::{ArchivedMessage, InMemory, Lookup, Query, Revision, answer, look_up};
use conclave_xmpp::Encoded;

#[derive(Clone, Debug, Default)]
pub struct Store {
    /// The index of that entry; none if nothing was stored.
    pub index: Option<u64>,
    pub records: BTreeMap<Vec<u8>, Vec<u8>>,
    /// The messages of each archive.
    pub archives: BTreeMap<u64, Vec<ArchivedMessage>>,
}

impl Store {
    /// Writes the changes up to an entry.
    pub fn take(&mut self, changes: Vec<RecordChange>, applied: u64) {
        for (key, value) in changes {
            match value {
                Some(value) => self.records.insert(key, value),
                None => self.records.remove(&key),
            };
        }
        self.index = Some(applied);
    }

    /// The whole state of a replica, without the archives.
    pub fn frozen(replica: &Replica) -> Store {
        Store { index: Some(replica.shard().applied()), records: replica.freeze().collect(), archives: BTreeMap::new() }
    }

    /// Takes what the newest entry adds to the archives, and what it removes from them.
    pub fn archive<O: Copy + PartialEq>(&mut self, driver: &mut ReplicaDriver<O>) {
        for change in driver.take_archived() {
            let archive = self.archives.entry(change.archive()).or_default();
            change.apply_to(archive);
        }
    }

    /// Answers a question to an archive.
    pub fn read(&self, query: &Query) -> Vec<Encoded> {
        let Ok(answer) = answer(query, &self.source(query.archive));
        answer
    }

    /// Finds the revisions of a message.
    pub fn look_up(&self, lookup: &Lookup) -> Vec<Revision> {
        let Ok(revisions) = look_up(lookup, &self.source(lookup.archive));
        revisions
    }

    fn source(&self, archive: u64) -> InMemory<'_, ArchivedMessage> {
        InMemory(self.archives.get(&archive).map_or(&[], Vec::as_slice))
    }

    /// The records as a replica reads them.
    pub fn pairs(&self) -> Vec<(&[u8], &[u8])> {
        self.records.iter().map(|(key, value)| (key.as_slice(), value.as_slice())).collect()
    }
}
