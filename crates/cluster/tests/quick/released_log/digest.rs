//! Applies a recorded log. `chaos record` compiles this file in the source of a release, so it uses only the crate's public items.
//!
//! An entry is stored as its shard (2 bytes), its index (4), its length (4) and its bytes. Numbers are big-endian.

use std::collections::BTreeMap;

use conclave_cluster::Shard;
use conclave_cluster::wire::log;
use sha2::{Digest, Sha256};

/// The digest of all records that change, entry by entry.
pub fn digest(recorded: &[u8]) -> String {
    let (mut shards, mut digest) = (BTreeMap::<u64, Shard>::new(), Sha256::new());
    for (shard, index, entry) in entries(recorded) {
        let entry = log::decode(entry).unwrap();
        let shard = shards.entry(shard).or_default();
        shard.apply(index, &entry);
        let mut changes = shard.changes();
        changes.sort();
        for (key, value) in changes {
            let is_there = [u8::from(value.is_some())];
            let value = value.unwrap_or_default();
            let lengths = [key.len(), value.len()].map(|length| (length as u32).to_be_bytes());
            [&lengths[0], &key[..], &is_there, &lengths[1], &value[..]].into_iter().for_each(|part| digest.update(part));
        }
    }
    hex::encode(digest.finalize())
}

/// Each entry with its shard and its index.
pub fn entries(mut rest: &[u8]) -> impl Iterator<Item = (u64, u64, &[u8])> {
    std::iter::from_fn(move || {
        rest.first()?;
        let (shard, index, length) = (number(&mut rest, 2), number(&mut rest, 4), number(&mut rest, 4));
        Some((shard, index, take(&mut rest, length as usize)))
    })
}

fn take<'a>(bytes: &mut &'a [u8], count: usize) -> &'a [u8] {
    let (taken, rest) = bytes.split_at(count);
    *bytes = rest;
    taken
}

fn number(bytes: &mut &[u8], count: usize) -> u64 {
    take(bytes, count).iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
}
