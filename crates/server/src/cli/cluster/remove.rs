//! `conclave cluster remove`.

use std::io::Write;

use clap::Args;

use super::drain::status;
use super::polling::{Pending, Timeout, poll};
use super::wait::settled;
use super::{decide, say};
use crate::admin::call::CliError;
use crate::admin::cluster::ClusterStatus;
use crate::admin::operations::cluster::RemoveNode;
use crate::admin::{AdminRequest, identity};
use crate::args::WhichNode;

#[derive(Args, Debug)]
pub struct ClusterRemove {
    /// The node number
    pub node: u32,
    /// Wait until its replicas have moved to other nodes and the node can be deleted
    #[arg(long)]
    pub wait: bool,
    /// The timeout for --wait, in seconds [default: 600 without progress]
    #[arg(long, value_name = "SECONDS", requires = "wait")]
    pub timeout: Option<u64>,
    /// Remove the node even if it has the only copy of archived messages or files, or if its repair waits for disk space
    #[arg(long)]
    pub accept_loss: bool,
}

/// Removes a node from the cluster.
///
/// The command may be connected to the very node that it removes. That node exits, so the command reads the confirmation from the
/// node's data directory.
pub(super) fn remove(asked: &ClusterRemove, which: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let number = asked.node;
    if !asked.accept_loss {
        await_second_copies(number, Timeout::of(asked.timeout), which, out)?;
    }

    let wait = asked.wait.then(|| Timeout::of(asked.timeout));
    let dir = which.directory()?;
    let has_left = || identity::removed(&dir) == Some(number);
    let said = format!("node {number} is being removed; delete its directory when `conclave cluster status` no longer lists it");
    match (decide(which, &AdminRequest::Remove(RemoveNode { node: number }), &said, out), wait) {
        // The removal succeeded, but the node exited before it answered. That can happen if it had no replicas to hand over.
        (Err(_), _) if has_left() => {}
        (Err(error), _) => return Err(error),
        (Ok(()), None) => return Ok(()),
        (Ok(()), Some(timeout)) => {
            poll(timeout, out, || if has_left() { Ok(()) } else { settled(which, |status| is_gone(status, number)).map(drop) })?;
        }
    }
    say(out, &format!("node {number} is removed; its directory can be deleted"))
}

/// A node that is being removed goes as soon as it is down, with whatever only it has. So another replica must have that first.
/// The other nodes also need the space for its shards.
fn await_second_copies(number: u32, timeout: Timeout, which: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    poll(timeout, out, || {
        // Without a status, the request for the removal fails too, and says why.
        let Ok(status) = status(which) else { return Ok(Ok(())) };
        if let Some(alarm) = status.repair_lacks_space(number) {
            return Ok(Err(CliError::NotNow(format!(
                "removing node {number} could fill the other nodes' disks, or evict archived messages. {alarm}. To remove it \
                 anyway, add --accept-loss"
            ))));
        }

        let Some(shards) = status.only_whole_at(number) else { return Ok(Ok(())) };

        let why = format!("node {number} may have the only copy of archived messages or files of {shards}");
        if status.nodes.iter().any(|line| line.node == number && line.is_away()) {
            return Ok(Err(CliError::NotNow(format!(
                "{why}. Start it, and repeat this command. If its disk is lost, add --accept-loss"
            ))));
        }
        let reasons = [vec![why], status.faults(), status.stuck_moves()].concat();
        Err(Pending::new(reasons.join("; "), &status))
    })?
}

/// Returns an error while the status still lists the node. The error includes the faults of other nodes, because those may block
/// the removal.
fn is_gone(status: &ClusterStatus, number: u32) -> Result<(), String> {
    if status.nodes.iter().all(|line| line.node != number) {
        return Ok(());
    }
    let of_others = status.faults().into_iter().filter(|fault| !fault.starts_with(&format!("node {number} is ")));
    Err([format!("node {number} still has replicas")]
        .into_iter()
        .chain(of_others)
        .chain(status.stuck_moves())
        .collect::<Vec<_>>()
        .join("; "))
}
