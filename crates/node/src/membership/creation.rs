//! Creates a cluster. A node whose data directory has no node identity yet becomes the cluster's first node.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::authority::Authority;
use super::error::IdentityError;
use super::identity::{self, Founding, NodeRecord};
use crate::seed;

pub(crate) const FIRST: u32 = 1;

/// Turns an empty directory into the first node of a new cluster. The cluster is initialized when this node starts.
///
/// # Errors
/// The directory already belongs to a node, or cannot be written.
pub fn init(dir: &Path, shards: Option<u16>, initial_nodes: Option<u32>, address: Option<String>) -> Result<(), IdentityError> {
    identity::check_free(dir)?;
    let cluster = cluster_name();
    let authority = Authority::new(&cluster).map_err(IdentityError::Certificate)?;
    let founding = Founding::new(shards, initial_nodes, authority.key.clone(), BTreeMap::new());
    let record = NodeRecord::new(cluster, FIRST, address, BTreeMap::new());
    let identity = authority.certify(record).map_err(IdentityError::Certificate)?;
    identity::store(dir, &identity, Some(&founding))
}

/// Turns empty directories into the nodes 1, 2, 3, ... of one new cluster. Each directory is paired with its node's peer address
/// (`host:port`). The cluster is initialized when the first node starts, and places its shards when all nodes have started. Does
/// nothing if all directories already belong to nodes.
///
/// # Errors
/// Some of the directories already belong to nodes, or one cannot be written.
pub fn prepare(dirs: &[(PathBuf, String)], shards: Option<u16>) -> Result<(), IdentityError> {
    if dirs.iter().all(|(dir, _)| identity::directory(dir).exists()) {
        return Ok(());
    }
    dirs.iter().try_for_each(|(dir, _)| identity::check_free(dir))?;
    let cluster = cluster_name();
    let authority = Authority::new(&cluster).map_err(IdentityError::Certificate)?;
    let addresses: BTreeMap<u32, String> = (FIRST..).zip(dirs).map(|(node, (_, address))| (node, address.clone())).collect();
    for ((node, address), (dir, _)) in addresses.iter().zip(dirs) {
        let others: BTreeMap<_, _> = addresses.clone().into_iter().filter(|(other, _)| other != node).collect();
        let record = NodeRecord::new(cluster.clone(), *node, Some(address.clone()), others.clone());
        let wait_for = u32::try_from(dirs.len()).ok();
        let founding = Founding::new(shards, wait_for, authority.key.clone(), others);
        let identity = authority.certify(record).map_err(IdentityError::Certificate)?;
        identity::store(dir, &identity, (*node == FIRST).then_some(&founding))?;
    }
    Ok(())
}

/// Generates a cluster name. The name is random, so that no node mistakes another cluster for its own. It has the form of a DNS
/// name, because it appears in certificates.
pub(crate) fn cluster_name() -> String {
    let random = hex::encode(&seed::fresh()[..16]);
    format!("conclave-{random}")
}
