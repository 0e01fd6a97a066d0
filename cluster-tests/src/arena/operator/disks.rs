//! Finds the intact items on a node's disk. It searches raw bytes, so it shares no code with the program, and the node may run.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::BufRead;
use std::path::{Path, PathBuf};

use conclave_node::storage::{archives, files};

use super::SHARDS;
use super::ledger::{ItemId, MARK};
use super::site::Site;

/// Where the text of an item begins.
pub(super) struct Location {
    pub file: PathBuf,
    pub offset: u64,
}

impl Site {
    pub fn locate(&self, node: u32, shard: u16) -> BTreeMap<ItemId, Location> {
        let dir = self.arena.node_dir(node);
        let list = |folder: &str| files_in(&dir.join(folder).join(shard.to_string()));
        let segments = list(archives::DIR).into_iter().filter(|file| file.extension().is_some_and(|ending| ending == "seg"));

        let mut found = BTreeMap::new();
        for file in segments.chain(list(files::DIR)) {
            // A running node may have deleted the file meanwhile.
            let bytes = fs::read(&file).unwrap_or_default();
            found.extend(items_in(&bytes).into_iter().map(|(id, offset)| (id, Location { file: file.clone(), offset })));
        }
        found
    }

    pub fn stored_in(&self, node: u32, shard: u16) -> BTreeSet<ItemId> {
        self.locate(node, shard).into_keys().collect()
    }

    pub fn stored(&self, node: u32) -> BTreeSet<ItemId> {
        (0..SHARDS).flat_map(|shard| self.stored_in(node, shard)).collect()
    }

    /// The members that have an intact copy of each item.
    pub fn holders(&self) -> BTreeMap<ItemId, Vec<u32>> {
        let mut holders: BTreeMap<ItemId, Vec<u32>> = BTreeMap::new();
        for node in self.nodes_with_disks() {
            for id in self.stored(node) {
                holders.entry(id).or_default().push(node);
            }
        }
        holders
    }
}

fn files_in(dir: &Path) -> Vec<PathBuf> {
    fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

/// The file itself, or all files below a directory.
pub(super) fn files_below(path: &Path) -> Vec<PathBuf> {
    if path.is_dir() { files_in(path).iter().flat_map(|below| files_below(below)).collect() } else { vec![path.to_owned()] }
}

/// The intact items in a file, or in all files below a directory.
pub(super) fn ids_below(path: &Path) -> BTreeSet<ItemId> {
    // A running node may have deleted a file meanwhile.
    files_below(path).iter().flat_map(|file| ids_in(fs::read(file).unwrap_or_default())).collect()
}

pub(super) fn ids_in(bytes: impl AsRef<[u8]>) -> BTreeSet<ItemId> {
    items_in(bytes.as_ref()).into_keys().collect()
}

/// The intact items in these bytes, with their offsets.
pub(super) fn items_in(bytes: &[u8]) -> BTreeMap<ItemId, u64> {
    let mut found = BTreeMap::new();
    let mut rest = bytes;

    // Unlike an iterator, `skip_until` is fast in an unoptimised build.
    while rest.skip_until(MARK as u8).is_ok_and(|skipped| skipped > 0) {
        let offset = bytes.len() - rest.len() - 1;
        if rest.first().is_some_and(u8::is_ascii_digit)
            && let Some(id) = ItemId::at_start_of(&bytes[offset..])
        {
            found.insert(id, offset as u64);
        }
    }
    found
}
