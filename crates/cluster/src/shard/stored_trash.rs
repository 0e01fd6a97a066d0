//! The trash as records of the state store. A room there has its usual records, after a prefix with its id.

use std::collections::BTreeMap;

use conclave_meta::{RecordChange, StoredPair, Undecodable};

use super::packing::Layout;
use super::stored_room;
use super::trash::{Trash, TrashedRoom};
use crate::wire::{Decoded, trash as wire};

/// The id follows in 16 hexadecimal digits, and then a slash.
pub const PREFIX: &[u8] = b"trash/";
const ID_BYTES: usize = 17;
const END: &[u8] = b"end";

/// The records that have changed since the last call.
pub(super) fn changes(trash: &mut Trash) -> Vec<RecordChange> {
    let changed = std::mem::take(&mut trash.changed);
    changed.into_iter().flat_map(|(id, before)| difference(id, before.as_ref(), trash.get(id))).collect()
}

/// All records. The iterator encodes them lazily.
pub(super) fn records(trash: &Trash) -> impl Iterator<Item = StoredPair> + Send + use<> {
    let rooms = Vec::from_iter(trash.after(0).map(|(id, trashed)| (id, trashed.clone())));
    let records = rooms.into_iter().flat_map(|(id, trashed)| difference(id, None, Some(&trashed)));
    records.filter_map(|(key, value)| Some((key, value?)))
}

fn difference(id: u64, before: Option<&TrashedRoom>, after: Option<&TrashedRoom>) -> Vec<RecordChange> {
    let [had, has] = [before, after].map(|trashed| trashed.map(|trashed| &trashed.room));
    let mut changes = stored_room::changes(had, has, Layout::Packed);

    let [former_end, end] = [before, after].map(|trashed| trashed.map(|trashed| &trashed.end));
    if former_end != end {
        changes.push((END.to_vec(), end.map(wire::encode_end)));
    }

    let prefix = [PREFIX, format!("{id:016x}/").as_bytes()].concat();
    changes.into_iter().map(|(key, value)| ([&prefix[..], &key].concat(), value)).collect()
}

/// The key that a record of the trash would have outside it.
pub fn inner_key(key: &[u8]) -> Option<&[u8]> {
    key.strip_prefix(PREFIX)?.get(ID_BYTES..)
}

/// Decodes the trash from a shard's records. It skips those of other kinds.
pub fn read<'a>(records: impl Iterator<Item = (&'a [u8], &'a [u8])>) -> Decoded<Trash> {
    let mut by_id: BTreeMap<u64, BTreeMap<&[u8], &[u8]>> = BTreeMap::new();
    for (key, value) in records {
        let Some(rest) = key.strip_prefix(PREFIX) else { continue };
        let digits = rest.get(..ID_BYTES - 1).and_then(|digits| str::from_utf8(digits).ok());
        let parsed = digits.and_then(|digits| u64::from_str_radix(digits, 16).ok()).zip(inner_key(key));

        let (id, inner) = parsed.ok_or_else(|| Undecodable::lacks("the id in a key of the trash"))?;
        by_id.entry(id).or_default().insert(inner, value);
    }

    let mut trash = Trash::default();
    for (id, records) in by_id {
        let end = wire::decode_end(records.get(END).ok_or_else(|| Undecodable::lacks("the end of a room in the trash"))?)?;
        let room = stored_room::read(records.into_iter())?.into_values().find(|room| !room.is_absent());
        let room = room.ok_or_else(|| Undecodable::lacks("a room in the trash"))?;
        trash.set(id, Some(TrashedRoom { room, end }));
    }

    trash.changed.clear();
    Ok(trash)
}
