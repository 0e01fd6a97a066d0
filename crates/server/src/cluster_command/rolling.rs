//! `conclave cluster roll`: restarts or upgrades all nodes, one after the other.

use std::io::Write;
use std::process::Command;

use super::stopping::{await_drained, drain_when_safe, status, until};
use super::{ClusterError, say};
use crate::admin::cluster::{ClusterStatus, NodeLine, NodeStands};
use crate::args::{ClusterRoll, WhichNode};

pub(super) fn roll(asked: &ClusterRoll, which: &WhichNode, out: &mut impl Write) -> Result<(), ClusterError> {
    let before = status(which)?;
    let mut left = in_turn(&before);
    let runs_it = |node: &NodeLine| asked.to.as_ref() == Some(&node.version) && node.stands == NodeStands::Serving;
    for node in left.extract_if(.., |node| runs_it(node)) {
        say(out, &format!("node {} already runs {}", node.node, node.version))?;
    }
    while let Some(node) = left.first() {
        if let Err(error) = restart(node, asked, which, out) {
            let left: Vec<String> = left.iter().map(|node| node.node.to_string()).collect();
            return Err(ClusterError::NotNow(format!("{error}. Nodes not done: {}", left.join(", "))));
        }
        left.remove(0);
    }
    let after = status(which)?;
    say(out, "all nodes are done")?;
    match after.next_feature_level() {
        Some(level) => say(out, &format!("all nodes support feature level {level}; enable it with `conclave cluster upgrade`")),
        None => Ok(()),
    }
}

/// All members of the cluster, in restart order. Nodes that an earlier attempt left drained or stopped come first, because the
/// others wait for them. The meta leader comes last, so that meta moves only once.
fn in_turn(status: &ClusterStatus) -> Vec<NodeLine> {
    let leader = status.groups.iter().find(|group| group.shard.is_none()).and_then(|group| group.leader);
    let belongs = |node: &&NodeLine| !matches!(node.stands, NodeStands::Invited | NodeStands::Leaving);
    let mut nodes: Vec<NodeLine> = status.nodes.iter().filter(belongs).cloned().collect();
    nodes.sort_by_key(|node| (node.stands == NodeStands::Serving, Some(node.node) == leader, node.node));
    nodes
}

fn restart(node: &NodeLine, asked: &ClusterRoll, which: &WhichNode, out: &mut impl Write) -> Result<(), ClusterError> {
    let number = node.node;
    let command = filled_in(&asked.run, node)?;
    // A node that was drained or stopped by an earlier attempt is no reason to wait.
    let others_serve =
        |status: &ClusterStatus| status.nodes.iter().all(|line| line.node == number || line.stands != NodeStands::Down);
    if node.stands == NodeStands::Serving {
        until(asked.timeout, which, out, |status| if others_serve(status) { Ok(()) } else { Err("a node is down".to_owned()) })?;
        drain_when_safe(number, Some(asked.timeout), which, out)?;
        await_drained(number, which)?;
    }
    say(out, &format!("node {number} is drained; running: {command}"))?;
    let ended = Command::new("/bin/sh").arg("-c").arg(&command).status();
    let ended = ended.map_err(|cause| ClusterError::NotNow(format!("cannot run /bin/sh: {cause}")))?;
    if !ended.success() {
        return Err(ClusterError::NotNow(format!(
            "the command for node {number} failed ({ended}); the node accepts no clients until it is restarted"
        )));
    }
    let is_back = |status: &ClusterStatus| {
        let line = status.nodes.iter().find(|line| line.node == number).ok_or_else(|| format!("there is no node {number}"))?;
        if line.incarnation <= node.incarnation {
            return Err(format!("node {number} has not restarted yet"));
        }
        match &asked.to {
            Some(version) if *version != line.version => Err(format!("node {number} runs {}, not {version}", line.version)),
            _ if status.has_caught_up(number) => Ok(()),
            _ => Err(format!("node {number} is catching up")),
        }
    };
    let status = until(asked.timeout, which, out, is_back)?;
    let version = status.nodes.iter().find(|line| line.node == number).map_or("", |line| &line.version);
    say(out, &format!("node {number} runs {version} and has caught up"))
}

/// Fills in the node's number and address. Both go through a shell, and the address comes from the settings of another machine.
fn filled_in(command: &str, node: &NodeLine) -> Result<String, ClusterError> {
    let host = node.peer.rsplit_once(':').map_or(node.peer.as_str(), |(host, _)| host);
    let host = host.trim_start_matches('[').trim_end_matches(']');
    if !host.chars().all(|letter| letter.is_alphanumeric() || ".-_:".contains(letter)) {
        return Err(ClusterError::NotNow(format!(
            "the peer address of node {} is not a valid HOST:PORT: {:?}",
            node.node, node.peer
        )));
    }
    let command = command.replace("{node}", &node.node.to_string()).replace("{host}", host);
    Ok(command.replace("{address}", &node.peer))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::cluster::GroupLine;

    #[test]
    fn what_an_earlier_attempt_left_comes_first_and_the_leader_of_meta_last() {
        use NodeStands::{Down, Drained, Invited, Serving};
        let stands = [Serving, Serving, Drained, Down, Invited];
        let nodes = (1..).zip(stands).map(|(node, stands)| NodeLine::for_tests(node, stands)).collect();
        let meta = GroupLine {
            shard: None,
            leader: Some(1),
            preferred: None,
            voters: vec![1, 2, 3],
            learners: Vec::new(),
            committed: None,
            applied: None,
            behind: Vec::new(),
        };
        let status = ClusterStatus::new("c".to_owned(), 1, 3, nodes, vec![meta]);
        assert_eq!(in_turn(&status).iter().map(|node| node.node).collect::<Vec<_>>(), [3, 4, 2, 1]);
    }

    #[test]
    fn a_command_gets_the_node_s_name_and_no_more() {
        let node = |peer: &str| NodeLine { peer: peer.to_owned(), ..NodeLine::for_tests(2, NodeStands::Serving) };
        let filled =
            |peer: &str| filled_in("ssh {host} restart {node} # {address}", &node(peer)).map_err(|error| error.to_string());
        assert_eq!(filled("db2.example.org:7400").unwrap(), "ssh db2.example.org restart 2 # db2.example.org:7400");
        assert_eq!(filled("[::1]:7400").unwrap(), "ssh ::1 restart 2 # [::1]:7400");
        assert!(filled("$(reboot):1").unwrap_err().contains("not a valid HOST:PORT"));
    }
}
