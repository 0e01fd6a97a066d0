//! The disk of one replica: its records after an entry, and the archives of its rooms and accounts.

use std::collections::BTreeMap;

use conclave_cluster::Replica;
use conclave_cluster::feed::EventsInMemory;
use conclave_cluster::home::{ReadJob, ReadResult};
use conclave_cluster::replica::driver::ReplicaDriver;
use conclave_cluster::shard::values;
use conclave_meta::RecordChange;
use conclave_muc::archive::{Archived, ArchivedMessage, InMemory, LookedUp, Lookup, Query, answer, both_archives, look_up};
use conclave_muc::trimming::{HiddenQuery, PartEnds};
use conclave_xmpp::archive::{AccountMessage, Retention};
use conclave_xmpp::{Encoded, Fragment};

#[derive(Clone, Debug, Default)]
pub struct Store {
    /// The index of that entry; none if nothing was stored.
    pub index: Option<u64>,
    pub records: BTreeMap<Vec<u8>, Vec<u8>>,
    /// The messages of each room's archive.
    pub archives: BTreeMap<u64, Vec<ArchivedMessage>>,
    pub account_archives: BTreeMap<u64, Vec<AccountMessage>>,
    pub feed: EventsInMemory,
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
        Store { index: Some(replica.shard().applied()), records: replica.shard().freeze().collect(), ..Store::default() }
    }

    /// Takes what the newest entry adds to the archives, and what it removes from them.
    pub fn archive<O: Copy + PartialEq>(&mut self, driver: &mut ReplicaDriver<O>) {
        for change in driver.replica_mut().take_archived() {
            let archive = change.archive();
            self.feed.apply(&change);
            match change {
                Archived::OfAccount(message) | Archived::ImportedOfAccount(message) => {
                    self.account_archives.entry(archive).or_default().push(*message)
                }
                Archived::WipedOfAccount { tombstone, .. } => {
                    let mut messages = self.account_archives.get_mut(&archive).into_iter().flatten();
                    if let Some(message) = messages.find(|message| message.index == tombstone.index) {
                        *message = *tombstone;
                    }
                }
                Archived::Event(_) => {}
                Archived::Ended { .. } => {
                    self.archives.retain(|id, _| !both_archives(archive).contains(id));
                    self.account_archives.remove(&archive);
                }
                Archived::Retracted(_) | Archived::Trimmed { .. } => {
                    for (_, messages) in self.archives.iter_mut().filter(|(id, _)| both_archives(archive).contains(id)) {
                        change.clone().apply_to(messages);
                    }
                }
                of_room => of_room.apply_to(self.archives.entry(archive).or_default()),
            }
        }
    }

    /// Answers a question to an archive.
    pub fn read(&self, query: &Query) -> Vec<Encoded> {
        let Ok(answer) = answer(query, &self.source(query.archive));
        answer
    }

    pub fn read_account(&self, job: &ReadJob) -> ReadResult {
        match job {
            ReadJob::Archive(job) => {
                let messages = self.account_archives.get(&job.archive).map_or(&[][..], Vec::as_slice);
                let Ok(result) = job.run(&InMemory(messages), Retention::default());
                result
            }
            ReadJob::Values(serials) => {
                let value = |serial| {
                    let bytes = self.records.get(&values::key(serial))?;
                    str::from_utf8(bytes).ok().map(Fragment::from_stored)
                };
                ReadResult::Values(serials.iter().map(|serial| (*serial, value(*serial))).collect())
            }
        }
    }

    /// Finds the revisions of a message.
    pub fn look_up(&self, lookup: &Lookup) -> LookedUp {
        let Ok(revisions) = look_up(lookup, &both_archives(lookup.archive).map(|archive| self.source(archive)));
        revisions
    }

    /// Finds the last message that a room's limits hide.
    pub fn find_hidden(&self, query: &HiddenQuery) -> Option<PartEnds> {
        let Ok(last) = query.answer(&both_archives(query.archive?).map(|archive| self.source(archive)));
        last
    }

    fn source(&self, archive: u64) -> InMemory<'_, ArchivedMessage> {
        InMemory(self.archives.get(&archive).map_or(&[], Vec::as_slice))
    }

    /// The records as a replica reads them.
    pub fn pairs(&self) -> Vec<(&[u8], &[u8])> {
        self.records.iter().map(|(key, value)| (key.as_slice(), value.as_slice())).collect()
    }
}
