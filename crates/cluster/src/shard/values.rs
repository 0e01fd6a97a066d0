//! The large payloads of items, and unarchived offline messages. Each is a record of its own in the state store, which never
//! changes.
//!
//! A value stays in memory until the node reports that a checkpoint has stored it. Without such reports, all values stay.

use std::collections::{BTreeMap, BTreeSet};

use conclave_accounts::features::pep::{Item, Payload};
use conclave_accounts::{AccountData, BoundSessions, DataChange, Serial};
use conclave_meta::{RecordChange, StoredPair, Undecodable};
use conclave_xmpp::{BareJid, Fragment};

use crate::wire::Decoded;

/// The key prefix of values. The state store does not load these records.
pub const PREFIX: &[u8] = b"value/";

/// The values of a shard.
#[derive(Debug, Default)]
pub(crate) struct Values {
    /// The values in memory, by key.
    held: BTreeMap<Vec<u8>, Fragment>,
    /// The values that were given to a checkpoint and are still in memory, each with the index of that checkpoint.
    saving: BTreeMap<Serial, u64>,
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

/// The values that an account names.
pub fn values_of(data: &AccountData) -> impl Iterator<Item = Serial> {
    let of_items = data.items.entries().iter().filter_map(|(_, item)| value_of(item));
    of_items.chain(data.pending.entries().iter().filter_map(|(_, pending)| pending.tracking.value()))
}

/// The values that a record names before and after a change.
#[derive(Default)]
struct Replacement {
    former: Option<Serial>,
    next: Option<Serial>,
}

impl Replacement {
    fn of(before: &BoundSessions, account: &BareJid, change: &DataChange) -> Replacement {
        match change {
            DataChange::Item(id, item) => Replacement {
                former: before.data(account).items.get(id).and_then(value_of),
                next: item.as_ref().and_then(value_of),
            },
            DataChange::Pending(index, pending) => Replacement {
                former: before.data(account).pending.get(index).and_then(|pending| pending.tracking.value()),
                next: pending.as_ref().and_then(|pending| pending.tracking.value()),
            },
            _ => Replacement::default(),
        }
    }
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

    /// The records for the checkpoint at `index`, which changes the accounts' data from `before` by `changes`.
    pub fn changes(&mut self, index: u64, before: &BoundSessions, changes: &[(BareJid, DataChange)]) -> Vec<RecordChange> {
        let (mut records, mut unused) = (Vec::new(), std::mem::take(&mut self.unsaved));
        for (account, change) in changes {
            let Replacement { former, next } = Replacement::of(before, account, change);
            if former == next {
                continue;
            }

            if let Some(former) = former {
                records.push((key(former), None));
                unused.insert(former);
                self.saving.remove(&former);
            }
            if let Some(serial) = next {
                records.push((key(serial), self.get(serial).map(|xml| xml.as_str().into())));
                unused.remove(&serial);
                self.saving.insert(serial, index);
            }
        }
        unused.into_iter().for_each(|serial| drop(self.held.remove(&key(serial))));
        records
    }

    /// Frees the values of the checkpoints up to `index`, which are on disk.
    pub fn release(&mut self, index: u64) {
        self.saving.retain(|serial, checkpoint| {
            if *checkpoint <= index {
                self.held.remove(&key(*serial));
            }
            *checkpoint > index
        });
    }

    /// The records of all values that `accounts` name. The record of a value that is only on disk is empty, and the
    /// state store fills it in.
    pub fn freeze(&self, accounts: &BoundSessions) -> impl Iterator<Item = StoredPair> + Send + use<> {
        let (accounts, held) = (accounts.clone(), self.held.clone());
        let serials = std::iter::once_with(move || Vec::from_iter(accounts.all_data().flat_map(|(_, data)| values_of(data))));
        serials.flatten().map(key).map(move |key| {
            let xml = held.get(&key).map_or("", Fragment::as_str);
            (key, xml.into())
        })
    }

    /// Reads the values that are among a shard's records. They stay in memory.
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

#[cfg(test)]
mod tests {
    use conclave_xmpp::Timestamp;

    use super::*;

    #[test]
    fn a_value_leaves_memory_only_when_its_checkpoint_is_on_disk() {
        let (mut values, serial, xml) = (Values::default(), Serial::default(), Fragment::from_stored("<a/>"));
        let item = Item { serial, time: Timestamp(0), payload: Payload::Value { bytes: 4 } };
        let change = (BareJid::from_stored("ann@example.org"), DataChange::Item(("node".into(), "id".into()), Some(item)));
        values.add(serial, xml.clone());
        values.release(u64::MAX);
        assert_eq!(values.changes(5, &BoundSessions::default(), &[change]), [(key(serial), Some(b"<a/>".to_vec()))]);
        values.release(4);
        assert_eq!(values.get(serial), Some(xml));
        values.release(5);
        assert_eq!(values.get(serial), None);
    }
}
