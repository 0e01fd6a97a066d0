//! The large payloads of items. Each is a record of its own in the state store, which never changes.

use std::collections::{BTreeMap, BTreeSet};

use conclave_accounts::features::pep::{Item, Payload};
use conclave_accounts::{BoundSessions, DataChange, Serial};
use conclave_xmpp::{BareJid, Fragment};

use super::stored::{RecordChange, StoredPair};
use crate::wire::{Decoded, Undecodable};

const PREFIX: &[u8] = b"value/";

/// The values of a shard.
#[derive(Debug, Default)]
pub(crate) struct Values {
    /// The values in memory, by key.
    held: BTreeMap<Vec<u8>, Fragment>,
    /// The values since the last checkpoint. Their items may be gone already.
    unsaved: BTreeSet<Serial>,
}

/// The key of a value in the state store.
pub fn key(Serial { epoch, entry, part }: Serial) -> Vec<u8> {
    [PREFIX, &epoch.to_be_bytes(), &entry.to_be_bytes(), &part.to_be_bytes()].concat()
}

fn value_of(item: &Item) -> Option<Serial> {
    matches!(item.payload, Payload::Value { .. }).then_some(item.serial)
}

impl Values {
    pub fn add(&mut self, serial: Serial, xml: Fragment) {
        self.held.insert(key(serial), xml);
        self.unsaved.insert(serial);
    }

    /// The value, if it is in memory.
    pub fn get(&self, serial: Serial) -> Option<Fragment> {
        self.held.get(&key(serial)).cloned()
    }

    /// The records for a checkpoint that changes the accounts' data from `before` by `changes`.
    pub fn changes(&mut self, before: &BoundSessions, changes: &[(BareJid, DataChange)]) -> Vec<RecordChange> {
        let (mut records, mut unused) = (Vec::new(), std::mem::take(&mut self.unsaved));
        for (account, change) in changes {
            let DataChange::Item(id, item) = change else { continue };
            if let Some(former) = before.data(account).items.get(id).and_then(value_of) {
                records.push((key(former), None));
                unused.insert(former);
            }
            if let Some(serial) = item.as_ref().and_then(value_of) {
                records.push((key(serial), self.get(serial).map(|xml| xml.as_str().into())));
                unused.remove(&serial);
            }
        }
        unused.into_iter().for_each(|serial| drop(self.held.remove(&key(serial))));
        records
    }

    /// The records of all values that the items of `accounts` name.
    pub fn freeze(&self, accounts: &BoundSessions) -> impl Iterator<Item = StoredPair> + Send + use<> {
        let serials = accounts.all_data().flat_map(|(_, data)| data.items.entries()).filter_map(|(_, item)| value_of(item));
        let values: Vec<_> = serials.filter_map(|serial| Some((serial, self.get(serial)?))).collect();
        values.into_iter().map(|(serial, xml)| (key(serial), xml.as_str().into()))
    }

    /// Reads the values from a shard's records.
    pub fn read<'a>(records: impl Iterator<Item = (&'a [u8], &'a [u8])>) -> Decoded<Values> {
        let read = |(key, xml): (&[u8], &[u8])| {
            Ok((key.to_vec(), Fragment::from_stored(str::from_utf8(xml).map_err(Undecodable::garbled)?)))
        };
        Ok(Values {
            held: records.filter(|(key, _)| key.starts_with(PREFIX)).map(read).collect::<Decoded<_>>()?,
            ..Values::default()
        })
    }
}
