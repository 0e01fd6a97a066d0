//! `conclave cluster roll`: restarts or upgrades all nodes, one after the other.

use std::io::Write;
use std::process::Command;

use clap::Args;
use conclave_daemon::admin::call::CliError;
use conclave_daemon::admin::cluster::{ClusterStatus, NodeRow, NodeStands};
use conclave_daemon::args::WhichNode;
use conclave_meta::FEATURE_LEVEL_MIN;
use conclave_node::accounts::source_health::LoginProbe;
use conclave_node::membership::too_old;

use super::drain::{after_drain, await_drained, drain_when_safe, status};
use super::polling::Timeout;
use super::say;
use super::wait::{caught_up, until};
use crate::node_command::filled_in;

pub(super) const HELP: &str = "\
COMMAND runs in a shell on this machine, once for each node. In it, {node} is replaced with the node number, {address} with the \
node's peer address, and {host} with the host of that address. COMMAND must install the new version, if there is one, and \
restart the node. Examples:

  conclave cluster roll --run 'ssh {host} systemctl restart conclave'
  conclave cluster roll --to 0.23.0 --run 'scp conclave_0.23.0-1_amd64.deb {host}: && \
ssh {host} \"apt-get install -y ./conclave_0.23.0-1_amd64.deb && systemctl restart conclave\"'

The roll stops at the first failure. If you run it again, it starts with the node that it left drained or stopped. With \
--to, it skips nodes that already run that version. While logins by LDAP or tokens fail at one node, it restarts no node where \
they work.";

#[derive(Args, Debug)]
pub struct ClusterRoll {
    /// The command that restarts a node
    #[arg(long, value_name = "COMMAND")]
    pub run: String,
    /// The version that each node must run afterwards
    #[arg(long, value_name = "VERSION")]
    pub to: Option<String>,
    /// The timeout for each node to restart and catch up, in seconds [default: 600 without progress]
    #[arg(long, value_name = "SECONDS")]
    pub timeout: Option<u64>,
}

pub(super) fn roll(asked: &ClusterRoll, which: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let before = status(which)?;
    if before.feature_level < FEATURE_LEVEL_MIN {
        return Err(CliError::NotNow(too_old(before.feature_level)));
    }

    let mut left = in_turn(&before);
    let had_logins = !before.with_login_probe(LoginProbe::Good).is_empty();
    let needs_repair = |node: &NodeRow| had_logins && node.login_probe() == Some(LoginProbe::Failed);
    let runs_it = |node: &NodeRow| asked.to.as_ref() == Some(&node.version) && node.serves() && !needs_repair(node);
    for node in left.extract_if(.., |node| runs_it(node)) {
        say(out, &format!("node {} already runs {}", node.node, node.version))?;
    }
    for node in left.extract_if(.., |node| before.view().is_replaced(node.node)) {
        say(out, &format!("skipping node {}: it is down, and other nodes have replaced its replicas", node.node))?;
    }
    // Validate all addresses first, so that a bad one fails the command before any node is drained.
    left.iter().try_for_each(|node| filled_in(&asked.run, node).map(drop))?;
    while let Some(node) = left.first() {
        match restart(node, asked, which, out) {
            Ok(()) => {}
            Err(_) if status(which).is_ok_and(|now| has_left(node, &now)) => {
                say(out, &format!("skipping node {}: it has been removed", node.node))?;
            }
            Err(error) => {
                let left: Vec<String> = left.iter().map(|node| node.node.to_string()).collect();
                return Err(CliError::NotNow(format!("{error}. Nodes not done: {}", left.join(", "))));
            }
        }
        left.remove(0);
    }
    let after = status(which)?;
    if had_logins {
        check_logins(&after)?;
    }
    say(out, "all nodes are done")?;
    match after.next_feature_level() {
        Some(level) => say(out, &format!("all nodes support feature level {level}; enable it with `conclave cluster upgrade`")),
        None => Ok(()),
    }
}

/// All nodes of the cluster, in restart order.
///
/// An interrupted `cluster roll` may have left a node drained or stopped. That node comes first, because it blocks all other
/// drains. A node without logins follows. Meta's leader comes last, so that meta changes its leader only once.
fn in_turn(status: &ClusterStatus) -> Vec<NodeRow> {
    let leader = status.groups.iter().find(|group| group.shard.is_none()).and_then(|group| group.leader);
    let belongs = |node: &&NodeRow| node.is_member() || node.leaves_gradually && !node.is_away();
    let mut nodes: Vec<NodeRow> = status.nodes.iter().filter(belongs).cloned().collect();
    nodes.sort_by_key(|node| {
        (node.serves(), node.login_probe() != Some(LoginProbe::Failed), Some(node.node) == leader, node.node)
    });
    nodes
}

/// A missing alarm proves nothing just after a start.
fn have_verdicts(status: &ClusterStatus) -> Result<(), String> {
    let pending = status.with_login_probe(LoginProbe::Pending);
    pending.first().map_or(Ok(()), |node| Err(format!("node {node} has yet to probe its sources of logins")))
}

fn check_logins(status: &ClusterStatus) -> Result<(), CliError> {
    let Some(&node) = status.with_login_probe(LoginProbe::Failed).first() else { return Ok(()) };
    Err(CliError::NotNow(format!(
        "logins fail at node {node}, and `conclave cluster status` says why. Correct its settings, and run the roll again, which \
         begins there"
    )))
}

/// Whether the removal of `node` has ended since the roll began.
fn has_left(node: &NodeRow, status: &ClusterStatus) -> bool {
    node.leaves_gradually && status.nodes.iter().all(|line| line.node != node.node)
}

fn restart(node: &NodeRow, asked: &ClusterRoll, which: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let number = node.node;
    let timeout = Timeout::of(asked.timeout);
    let command = filled_in(&asked.run, node)?;
    // Only the other nodes must be up. Node `number` may still be drained or stopped from an interrupted `cluster roll`.
    let others_serve = |status: &ClusterStatus| {
        let down = status
            .nodes
            .iter()
            .find(|line| line.node != number && line.stands == NodeStands::Down && !status.view().is_replaced(line.node));
        down.map_or(Ok(()), |line| Err(format!("node {} is down", line.node)))
    };
    let until_or_left = |is_so: &dyn Fn(&ClusterStatus) -> Result<(), String>, out: &mut _| {
        let status = until(timeout, which, out, |status| if has_left(node, status) { Ok(()) } else { is_so(status) })?;
        if has_left(node, &status) { Err(CliError::NotNow(format!("there is no node {number}"))) } else { Ok(status) }
    };

    if node.serves() {
        let status = until_or_left(&|status| others_serve(status).and_then(|()| have_verdicts(status)), out)?;
        // The new settings may be wrong on all nodes. If logins fail everywhere, a restart takes nothing away.
        if status.with_login_probe(LoginProbe::Good).contains(&number) {
            check_logins(&status)?;
        }
        drain_when_safe(number, timeout, which, out)?;
    }
    if !node.is_away() {
        await_drained(number, timeout, which)?;
        // Wait for temporary obstacles to a safe stop to clear. Permanent ones do not prevent the restart. For example, stopping
        // a node is never safe in a cluster of two.
        after_drain(number, true, timeout, which, out)?;
    }
    say(out, &format!("node {number} is drained; running: {command}"))?;
    let ended = Command::new("/bin/sh").arg("-c").arg(&command).status();
    let ended = ended.map_err(|cause| CliError::NotNow(format!("cannot run /bin/sh: {cause}")))?;
    if !ended.success() {
        return Err(CliError::NotNow(format!(
            "the command for node {number} failed ({ended}); the node accepts no clients until a restart or `conclave cluster \
             undrain {number}`"
        )));
    }
    let is_back = |status: &ClusterStatus| {
        let line = status.nodes.iter().find(|line| line.node == number).ok_or_else(|| format!("there is no node {number}"))?;
        if line.incarnation <= node.incarnation {
            return Err(format!("node {number} has not restarted yet"));
        }
        match &asked.to {
            Some(version) if *version != line.version => Err(format!("node {number} runs {}, not {version}", line.version)),
            _ => caught_up(status, number).and_then(|()| have_verdicts(status)),
        }
    };
    let status = until_or_left(&is_back, out)?;
    let version = status.nodes.iter().find(|line| line.node == number).map_or("", |line| &line.version);
    say(out, &format!("node {number} runs {version} and has caught up"))
}

#[cfg(test)]
mod tests {
    use conclave_daemon::admin::cluster::RaftGroupRow;

    use super::*;
    use crate::fixtures;

    #[test]
    fn an_interrupted_node_is_rolled_first_and_the_leader_of_meta_last() {
        use NodeStands::{Down, Drained, Invited, Serving};
        let stands = [Serving, Serving, Drained, Down, Invited];
        let nodes = (1..).zip(stands).map(|(node, stands)| fixtures::node(node, stands)).collect();
        let meta = RaftGroupRow { leader: Some(1), voters: vec![1, 2, 3], ..RaftGroupRow::default() };
        let status = ClusterStatus::new("c".to_owned(), 1, 3, nodes, vec![meta]);
        assert_eq!(in_turn(&status).iter().map(|node| node.node).collect::<Vec<_>>(), [3, 4, 2, 1]);
    }
}
