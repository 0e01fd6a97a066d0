//! The database's metadata: a header for each group, markers for data that must be deleted, and a count of the database's writes.

use std::path::Path;

use bytes::Bytes;

use super::record::{ValueNumber, seal, unseal, value_number};
use super::sum::Sum;
use super::{StateError, StateHash};

/// The format version of headers and records. When you raise it, also raise the version in `saves.rs`, which is checked before
/// the database is opened.
const FORMAT: u32 = 1;

pub(super) const HEAD_TAG: &[u8] = b"h";
pub(super) const SWEEP_TAG: &[u8] = b"w";
/// The key under which the database counts its own writes.
pub(super) const SAVES_KEY: &[u8] = b"n";

/// A group's header, which describes its last checkpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Head {
    /// The number of the current copy of the group's state. Records with another number belong to an obsolete or unfinished copy.
    pub(super) generation: u32,
    pub(super) index: u64,
    pub(super) note: Bytes,
    /// The number of key-value pairs in the checkpoint.
    pub(super) count: u64,
    pub(super) hash: StateHash,
    /// The size of the records. It is not stored, and so is `None` until the group is loaded.
    pub(super) bytes: Option<u64>,
    /// The sum of the large values. If none is stored for this checkpoint, it is `None` until the group is loaded.
    pub(super) values: Option<Sum>,
    pub(super) verified: Verified,
}

/// How far the background pass has come in a group's large values. It is not stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Verified {
    /// The lowest value number that the pass has yet to read.
    pub(super) next: ValueNumber,
    /// The sum of the values with lower numbers.
    pub(super) sum: Sum,
}

impl Head {
    /// The header of a group without a checkpoint.
    pub(super) fn empty(generation: u32) -> Head {
        Head { generation, bytes: Some(0), values: Some(Sum::default()), ..Head::default() }
    }

    pub(super) fn add(&mut self, key: &[u8], pair: Sum) {
        self.update(key, |sum| sum.add(pair));
    }

    pub(super) fn subtract(&mut self, key: &[u8], pair: Sum) {
        self.update(key, |sum| sum.subtract(pair));
    }

    /// Changes each sum that covers `key`.
    fn update(&mut self, key: &[u8], change: impl Fn(&mut Sum)) {
        let mut all = Sum { count: self.count, bytes: self.bytes.unwrap_or(0), hash: self.hash };
        change(&mut all);
        self.count = all.count;
        self.bytes = self.bytes.and(Some(all.bytes));
        self.hash = all.hash;

        let Some(number) = value_number(key) else { return };
        if let Some(values) = &mut self.values {
            change(values);
        }
        if number < self.verified.next {
            change(&mut self.verified.sum);
        }
    }

    pub(super) fn key(group: u32) -> Vec<u8> {
        [HEAD_TAG, &group.to_be_bytes()].concat()
    }

    pub(super) fn encode(&self, group: u32) -> Vec<u8> {
        let bytes = [
            FORMAT.to_be_bytes().as_slice(),
            &self.generation.to_be_bytes(),
            &self.index.to_be_bytes(),
            &self.count.to_be_bytes(),
            &self.hash.to_bytes(),
            &self.note,
        ]
        .concat();
        seal(&Head::key(group), &bytes)
    }

    /// Decodes a database key and value into a group id and its header. `path` is only for error messages.
    pub(super) fn parse(path: &Path, key: &[u8], sealed: &[u8]) -> Result<(u32, Head), StateError> {
        let damaged = |reason: &str| StateError::damaged(path, format!("group header: {reason}"));
        let group = key.strip_prefix(HEAD_TAG).and_then(|group| group.try_into().ok()).map(u32::from_be_bytes);
        let group = group.ok_or_else(|| damaged("its key is not a group id"))?;
        let mut bytes = unseal(key, sealed).map_err(|reason| damaged(&reason))?;
        let bytes = &mut bytes;
        let short = || damaged("it is truncated");
        let found = u32::from_be_bytes(take(bytes).ok_or_else(short)?);
        if found > FORMAT {
            return Err(StateError::Newer { path: path.to_owned(), found, known: FORMAT });
        }
        if found < FORMAT {
            return Err(damaged("unknown format version"));
        }
        let head = Head {
            generation: u32::from_be_bytes(take(bytes).ok_or_else(short)?),
            index: u64::from_be_bytes(take(bytes).ok_or_else(short)?),
            count: u64::from_be_bytes(take(bytes).ok_or_else(short)?),
            hash: StateHash::from_bytes(take(bytes).ok_or_else(short)?),
            note: Bytes::copy_from_slice(bytes),
            bytes: None,
            values: None,
            verified: Verified::default(),
        };
        Ok((group, head))
    }
}

/// Consumes and returns the first `N` bytes; `None` if there are fewer.
pub(super) fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (taken, rest) = bytes.split_first_chunk::<N>()?;
    *bytes = rest;
    Some(*taken)
}

/// The key of a deletion marker for one copy of a group's state. `generation` is the copy's number. Unfinished and obsolete
/// copies get a marker, and startup deletes them.
pub(super) fn sweep_key(group: u32, generation: u32) -> Vec<u8> {
    [SWEEP_TAG, &group.to_be_bytes(), &generation.to_be_bytes()].concat()
}

/// Decodes a key made by `sweep_key` into its `group` and `generation`.
pub(super) fn parse_sweep(path: &Path, key: &[u8], sealed: &[u8]) -> Result<(u32, u32), StateError> {
    let parse = || {
        unseal(key, sealed)?;
        let mut rest = key.strip_prefix(SWEEP_TAG).ok_or("its key is invalid")?;
        let group = take(&mut rest).ok_or("its key is too short")?;
        let generation = take(&mut rest).ok_or("its key is too short")?;
        Ok((u32::from_be_bytes(group), u32::from_be_bytes(generation)))
    };
    parse().map_err(|reason: String| StateError::damaged(path, format!("cleanup marker: {reason}")))
}

pub(super) fn encode_saves(saves: u64) -> Vec<u8> {
    seal(SAVES_KEY, &saves.to_be_bytes())
}

/// Decodes the number of writes to the database, as [`encode_saves`] stored it. Returns 0 for a new database, where `sealed` is
/// `None`.
pub(super) fn parse_saves(path: &Path, sealed: Option<&[u8]>) -> Result<u64, StateError> {
    let Some(sealed) = sealed else { return Ok(0) };
    let bytes = unseal(SAVES_KEY, sealed).ok().and_then(|bytes| bytes.try_into().ok());
    bytes.map(u64::from_be_bytes).ok_or_else(|| StateError::damaged(path, "the save counter is invalid"))
}
