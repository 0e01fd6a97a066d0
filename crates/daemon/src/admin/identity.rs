//! Reads a node's identity from its data directory, for use when the cluster cannot be asked.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::{Deserialize, Serialize};

/// The part of `identity/node.json` that operators need.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct IdentitySummary {
    pub cluster: String,
    pub node: u32,
    /// The last known addresses of the other nodes, by node number. The keys are strings because serde cannot read numeric keys
    /// inside a tagged enum.
    pub peers: BTreeMap<String, String>,
}

impl IdentitySummary {
    /// Reads `identity/node.json`. Returns `None` if the directory belongs to no cluster yet, or if the file is unreadable. The
    /// node reports an unreadable file when it starts.
    pub fn read(dir: &Path) -> Option<IdentitySummary> {
        serde_json::from_slice(&fs::read(file(dir, "node.json")).ok()?).ok()
    }
}

/// Records that the node was removed from its cluster, so that commands do not mistake its exit for a crash.
pub(crate) fn mark_removed(dir: &Path) -> io::Result<()> {
    fs::write(file(dir, "removed"), "")
}

/// The number of the node in `dir`, if that node has recorded its removal from the cluster.
pub fn removed(dir: &Path) -> Option<u32> {
    IdentitySummary::read(dir).filter(|_| file(dir, "removed").exists()).map(|identity| identity.node)
}

fn file(dir: &Path, name: &str) -> PathBuf {
    dir.join("identity").join(name)
}
