//! A restored cluster begins with one node, and serves at once. A marker in that node's directory lets its status tell the cluster
//! from one that is meant to be so small.

use std::fs::{self, File};
use std::io;
use std::num::NonZeroU32;
use std::path::Path;
use std::sync::Arc;

use conclave_meta::Meta;
use conclave_node::Node;
use tracing::warn;

const MARKER: &str = "restored";

/// Marks `dir` as the first node of a restored cluster.
///
/// # Errors
/// Fails if the marker cannot be written.
pub fn mark(dir: &Path) -> io::Result<()> {
    File::create(dir.join(MARKER))?;
    File::open(dir)?.sync_all()
}

/// How many nodes have yet to join since this node's restore.
pub(crate) fn nodes_to_join(node: &Node) -> Option<NonZeroU32> {
    let missing = missing_nodes(&node.cluster.meta().borrow(), node.settings.initial_nodes);
    NonZeroU32::new(missing).filter(|_| node.settings.dir.join(MARKER).exists())
}

/// Removes the marker once all nodes have joined, so that the cluster can shrink later.
pub(crate) async fn unmark_when_complete(node: Arc<Node>) {
    let marker = node.settings.dir.join(MARKER);
    if !marker.exists() {
        return;
    }

    let is_complete = node.cluster.meta().wait_for(|meta| missing_nodes(meta, node.settings.initial_nodes) == 0).await.is_ok();
    if is_complete && let Err(error) = fs::remove_file(&marker) {
        warn!("cannot remove {}: {error}", marker.display());
    }
}

fn missing_nodes(meta: &Meta, initial_nodes: u32) -> u32 {
    let joined = meta.topology().nodes().values().filter(|entry| entry.incarnation > 0).count();
    initial_nodes.saturating_sub(joined.try_into().unwrap_or(u32::MAX))
}
