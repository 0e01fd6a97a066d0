//! Entries of an earlier level make the same records in every version. Replicas of several versions must keep the same bytes, and a
//! node folds its log again after every start.
//!
//! Each `released/*.entries` has the log of nodes of the commit after which it is named. An entry is stored as its shard (2 bytes),
//! its index (4), its length (4) and its bytes; numbers are big-endian. The digest beside it is that of the version's own fold.
//! `chaos record` makes both: see `cluster-tests/README.md`.
//!
//! | log | level | what the nodes did |
//! |---|---|---|
//! | `017f495` | 1 | One node has all shards, while the scenarios of `spec/` play against it |
//! | `017f495-killed` | 1 | One shard of three nodes, of which one is frozen and one is killed |
//! | `6f18778` | 2 | As `017f495` |
//! | `6f18778-killed` | 2 | All shards of three nodes with every kind of traffic, while homes are killed and frozen |
//! | `1e0c760` | 3 | As `017f495` |
//! | `1e0c760-killed` | 3 | As `6f18778-killed` |
//! | `f96fe42` | 4 | As `017f495` |
//! | `f96fe42-killed` | 4 | As `6f18778-killed` |

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use conclave_cluster::Shard;
use conclave_cluster::wire::log;
use expect_test::expect_file;
use sha2::{Digest, Sha256};

fn take<'a>(bytes: &mut &'a [u8], count: usize) -> &'a [u8] {
    let (taken, rest) = bytes.split_at(count);
    *bytes = rest;
    taken
}

fn number(bytes: &mut &[u8], count: usize) -> u64 {
    take(bytes, count).iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

/// With `UPDATE_EXPECT=1` in the source of the version that wrote a log, this writes the digest.
#[test]
fn entries_of_earlier_levels_make_the_records_that_they_made_then() {
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released");
    let paths = std::fs::read_dir(released).unwrap().map(|entry| entry.unwrap().path());
    let logs: Vec<PathBuf> = paths.filter(|path| path.extension().is_some_and(|extension| extension == "entries")).collect();
    assert!(logs.len() >= 4, "{logs:?}");
    for path in logs {
        expect_file![path.with_extension("digest")].assert_eq(&format!("{}\n", digest(&std::fs::read(&path).unwrap())));
    }
}

/// The digest of all records that change, entry by entry.
fn digest(entries: &[u8]) -> String {
    let (mut rest, mut shards, mut digest) = (entries, BTreeMap::<u64, Shard>::new(), Sha256::new());
    while !rest.is_empty() {
        let (shard, index, length) = (number(&mut rest, 2), number(&mut rest, 4), number(&mut rest, 4));
        let entry = log::decode(take(&mut rest, length as usize)).unwrap();
        let shard = shards.entry(shard).or_default();
        shard.fold(index, &entry);
        let mut changes = shard.changes();
        changes.sort();
        for (key, value) in changes {
            let is_there = [u8::from(value.is_some())];
            let value = value.unwrap_or_default();
            let lengths = [key.len(), value.len()].map(|length| (length as u32).to_be_bytes());
            [&lengths[0], &key[..], &is_there, &lengths[1], &value[..]].into_iter().for_each(|part| digest.update(part));
        }
    }
    digest.finalize().iter().map(|byte| format!("{byte:02x}")).collect()
}
