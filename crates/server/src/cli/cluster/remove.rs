//! `conclave cluster remove`.

use std::io::{self, IsTerminal, Write};

use clap::Args;
use conclave_daemon::admin::call::{CliError, obey, obtain};
use conclave_daemon::admin::cluster::ClusterStatus;
use conclave_daemon::admin::cluster::units::bytes;
use conclave_daemon::admin::identity;
use conclave_daemon::admin::operations::cluster::{PlanRemoval, RemoveAcceptingLoss, RemoveNode};
use conclave_daemon::admin::operations::removal::{CancelRemoval, RemovalPlan, tolerance_warning};
use conclave_daemon::args::WhichNode;
use conclave_meta::survival::{Fault, NodeFault};

use super::drain::status;
use super::polling::{Pending, Timeout, poll};
use super::say;
use super::wait::settled;
use crate::cli::question::confirm;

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
    /// Remove the node even if it has the only copy of archived messages or files
    #[arg(long)]
    pub accept_loss: bool,
    /// Remove the node without a question, even if the cluster then survives no failure
    #[arg(long)]
    pub yes: bool,
    /// Print the moves and change nothing; exit with 1 if the removal could not begin now
    #[arg(long, conflicts_with = "wait")]
    pub dry_run: bool,
    /// Make a node that is being removed a member again, while it still has a shard
    #[arg(long, conflicts_with_all = ["wait", "accept_loss", "yes", "dry_run"])]
    pub cancel: bool,
}

/// Removes a node from the cluster.
///
/// The command may be connected to the very node that it removes. That node exits, so the command reads the confirmation from the
/// node's data directory.
pub(super) fn remove(asked: &ClusterRemove, which: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let number = asked.node;
    if asked.cancel {
        return obey(which, &CancelRemoval(RemoveNode::unconfirmed(number)), out);
    }
    if asked.dry_run {
        return dry_run(asked, which, out);
    }
    let plan = await_clearance(asked, which, out)?;
    warn(&plan, out)?;
    let is_confirmed = plan.ends_tolerance && is_confirmed(asked)?;

    let wait = asked.wait.then(|| Timeout::of(asked.timeout));
    let dir = which.directory()?;
    let has_left = || identity::removed(&dir) == Some(number);
    let said = format!("node {number} is being removed; delete its directory when `conclave cluster status` no longer lists it");
    let request = RemoveNode { node: number, is_confirmed };
    let accepted = if asked.accept_loss { obtain(which, &RemoveAcceptingLoss(request)) } else { obtain(which, &request) };
    match (accepted.and_then(|_| say(out, &said)), wait) {
        // The removal succeeded, but the node exited before it answered. That can happen if it had no replicas to hand over.
        (Err(_), _) if has_left() => {}
        (Err(error), _) => return Err(error),
        (Ok(()), None) => return Ok(()),
        (Ok(()), Some(timeout)) => await_end(number, timeout, which, out)?,
    }
    say(out, &format!("node {number} is removed; its directory can be deleted"))
}

/// Without a terminal and the flag, the node refuses the request and names the flag.
fn is_confirmed(asked: &ClusterRemove) -> Result<bool, CliError> {
    if asked.yes || !io::stdin().is_terminal() {
        return Ok(asked.yes);
    }

    confirm(&format!("{}. Remove it?", tolerance_warning(asked.node)))?;
    Ok(true)
}

fn dry_run(asked: &ClusterRemove, which: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let number = asked.node;
    let plan = ask_plan(number, which)?;

    plan.moves.iter().try_for_each(|line| say(out, line))?;
    warn(&plan, out)?;

    if plan.has_begun {
        return say(out, &format!("node {number} is being removed: {}", progress(&plan).join("; ")));
    }
    match delays(asked, &plan)? {
        delays if delays.is_empty() => say(out, &format!("node {number} can be removed: {}", progress(&plan).join("; "))),
        delays => Err(CliError::NotNow(format!("the removal of node {number} would wait: {}", delays.join("; ")))),
    }
}

/// Waits until the removal may begin. Fails at once if waiting cannot help.
fn await_clearance(asked: &ClusterRemove, which: &WhichNode, out: &mut impl Write) -> Result<RemovalPlan, CliError> {
    let look = || -> Result<Result<RemovalPlan, Pending>, CliError> {
        let plan = ask_plan(asked.node, which)?;
        let delays = delays(asked, &plan)?;
        if delays.is_empty() {
            return Ok(Ok(plan));
        }
        let status = status(which)?;
        Ok(Err(Pending::new([delays, status.faults(), status.stuck_moves()].concat().join("; "), &status)))
    };

    poll(Timeout::of(asked.timeout), out, || match look() {
        Ok(cleared) => cleared.map(Ok),
        Err(error) => Ok(Err(error)),
    })?
}

/// What the removal must wait for before it begins, or the refusal.
fn delays(asked: &ClusterRemove, plan: &RemovalPlan) -> Result<Vec<String>, CliError> {
    let number = asked.node;
    if plan.has_begun {
        return Ok(Vec::new());
    }
    if let Some(refusal) = plan.refusal(number, asked.accept_loss) {
        return Err(CliError::NotNow(refusal));
    }

    let Some(last) = plan.last_copies.as_ref().filter(|_| !asked.accept_loss) else { return Ok(plan.delays.clone()) };
    Ok([vec![last.explained(number)], plan.delays.clone()].concat())
}

fn ask_plan(number: u32, which: &WhichNode) -> Result<RemovalPlan, CliError> {
    obtain(which, &PlanRemoval(RemoveNode::unconfirmed(number)))
}

fn warn(plan: &RemovalPlan, out: &mut impl Write) -> Result<(), CliError> {
    plan.warnings.iter().try_for_each(|warning| say(out, &format!("warning: {warning}")))
}

/// What is left of a removal, and what holds it up.
fn progress(plan: &RemovalPlan) -> Vec<String> {
    let left = format!("{} of the shards to move, {} to copy", plan.shards_left, bytes(plan.bytes_left));
    [vec![left], plan.obstacles.clone(), plan.delays.clone()].concat()
}

/// Waits until the status no longer lists the node, and the cluster has settled.
fn await_end(number: u32, timeout: Timeout, which: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let dir = which.directory()?;
    poll(timeout, out, || {
        if identity::removed(&dir) == Some(number) {
            return Ok(Ok(()));
        }

        // This fails once the node is forgotten, and while the local node restarts.
        let plan = ask_plan(number, which).ok();
        if plan.as_ref().is_some_and(|plan| !plan.has_begun) {
            return Ok(Err(CliError::NotNow(format!("the removal of node {number} was cancelled; keep its directory"))));
        }
        settled(which, |status| is_gone(status, number, plan.as_ref())).map(|_| Ok(()))
    })?
}

/// Returns an error while the status still lists the node. The error includes the faults of other nodes, because those may block
/// the removal.
fn is_gone(status: &ClusterStatus, number: u32, plan: Option<&RemovalPlan>) -> Result<(), String> {
    if status.nodes.iter().all(|line| line.node != number) {
        return Ok(());
    }

    let mut reasons = vec![format!("node {number} still has replicas")];
    let is_its_own =
        |fault: &Fault| matches!(fault, Fault::Node(node, why) if *node == number && *why != NodeFault::BehindBadLink);
    reasons.extend(status.faults_where(|fault| !fault.is_gradual_removal() && !is_its_own(fault)));
    for reason in plan.into_iter().flat_map(progress).chain(status.stuck_moves()) {
        if !reasons.contains(&reason) {
            reasons.push(reason);
        }
    }
    Err(reasons.join("; "))
}
