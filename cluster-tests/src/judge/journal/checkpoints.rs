//! Reads the checkpoints of stopped nodes.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use conclave_meta::Meta;
use conclave_node::membership::raft_dir;
use conclave_raft::{GroupId, Pair, Stopped};

use super::reader::shard_of;

/// The state of a shard after one entry.
pub struct Checkpoint {
    pub index: u64,
    pub pairs: Vec<Pair>,
}

/// The newest checkpoint of each shard. No log is purged beyond it.
pub fn newest(nodes: &BTreeMap<u32, PathBuf>) -> Result<BTreeMap<u16, Checkpoint>, String> {
    let mut newest: BTreeMap<u16, Checkpoint> = BTreeMap::new();
    for dir in nodes.values() {
        let stopped = open(dir)?;
        for group in stopped.replicas().into_keys() {
            let Some(shard) = shard_of(group) else { continue };
            let (Some(index), pairs) = stopped.checkpoint(group).map_err(|error| error.to_string())? else { continue };
            if newest.get(&shard).is_none_or(|known| known.index < index) {
                newest.insert(shard, Checkpoint { index, pairs });
            }
        }
    }
    Ok(newest)
}

/// Meta as of a node's last checkpoint.
pub fn meta(dir: &Path) -> Result<Meta, String> {
    let (_, pairs) = open(dir)?.checkpoint(GroupId(0)).map_err(|error| error.to_string())?;
    Meta::read(&pairs).map_err(|error| error.to_string())
}

fn open(dir: &Path) -> Result<Stopped, String> {
    Stopped::open(&raft_dir(dir)).map_err(|error| error.to_string())
}
