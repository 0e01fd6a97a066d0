//! `conclave cluster remove`.

use std::io::Write;

use super::wait::{poll, settled};
use super::{decide, say};
use crate::admin::call::CliError;
use crate::admin::cluster::ClusterStatus;
use crate::admin::operations::cluster::RemoveNode;
use crate::admin::{AdminRequest, identity};
use crate::cli::args::WhichNode;

/// Removes a node from the cluster. `wait` is how many seconds to wait for a healthy cluster without that node.
///
/// The command may be connected to the very node that it removes. That node exits, so the command reads the confirmation from the
/// node's data directory.
pub(super) fn remove(number: u32, wait: Option<u64>, which: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let dir = which.directory()?;
    let has_left = || identity::removed(&dir) == Some(number);
    let said = format!("node {number} is being removed; delete its directory when `conclave cluster status` no longer lists it");
    match (decide(which, &AdminRequest::Remove(RemoveNode { node: number }), &said, out), wait) {
        // The removal succeeded, but the node exited before it answered. That can happen if it had no replicas to hand over.
        (Err(_), _) if has_left() => {}
        (Err(error), _) => return Err(error),
        (Ok(()), None) => return Ok(()),
        (Ok(()), Some(seconds)) => {
            poll(seconds, out, || if has_left() { Ok(()) } else { settled(which, |status| is_gone(status, number)).map(drop) })?;
        }
    }
    say(out, &format!("node {number} is removed; its directory can be deleted"))
}

/// Returns an error while the status still lists the node. The error includes the faults of other nodes, because those may block
/// the removal.
fn is_gone(status: &ClusterStatus, number: u32) -> Result<(), String> {
    if status.nodes.iter().all(|line| line.node != number) {
        return Ok(());
    }
    let of_others = status.faults().into_iter().filter(|fault| !fault.starts_with(&format!("node {number} is ")));
    Err([format!("node {number} still has replicas")].into_iter().chain(of_others).collect::<Vec<_>>().join("; "))
}
