//! Two programs in one cluster: the one that founded it, and another one. Nodes change from one to the other, as in an upgrade.

use std::collections::BTreeSet;
use std::time::Duration;

use conclave_daemon::admin::cluster::{ClusterStatus, NodeRow, NodeStands};

use super::program::Program;
use super::{Arena, Node};

/// How long a node may take to end after it is told to. It hands over first, for 2 s at most, and lets its streams end.
pub(super) const END_MAX: Duration = Duration::from_secs(30);

/// A version as the status of the cluster shows it: that of the program, and the highest feature level that the program speaks.
pub type ProgramVersion = (String, u32);

impl Arena {
    /// The program that a node runs from its next start on.
    pub(super) fn program_of(&self, node: &Node) -> Result<&Program, String> {
        if !node.runs_other {
            return Ok(&self.program);
        }
        self.other.as_ref().ok_or_else(no_other)
    }

    /// Gives a node the program that it does not have now: the founder's, or the other one. A node that runs goes on with its old
    /// program until it is started again.
    pub fn exchange_program(&self, node: u32) -> Result<(), String> {
        if self.other.is_none() {
            return Err(no_other());
        }
        self.with(node, |node| {
            node.runs_other = !node.runs_other;
            Ok(())
        })
    }

    /// Lets a node end by SIGTERM, and starts it with the program that it does not have now. Does not wait until it serves.
    pub fn restart_with_other(&self, node: u32) -> Result<(), String> {
        self.tell_to_end(node)?;
        self.await_end(node, END_MAX)?;
        self.exchange_program(node)?;
        self.begin(node)
    }

    /// The members of the cluster that have another program than the founder's.
    pub fn with_other_program(&self) -> Vec<u32> {
        let members = self.nodes();
        let nodes = self.looked_at();
        members.into_iter().filter(|node| nodes.get(node).is_some_and(|node| node.runs_other)).collect()
    }
}

fn no_other() -> String {
    "the cluster has only one program".to_owned()
}

/// The versions of the nodes that serve.
pub fn versions(status: &ClusterStatus) -> BTreeSet<ProgramVersion> {
    let serve = status.nodes.iter().filter(|line| line.stands == NodeStands::Serving);
    serve.map(|line| (line.version.clone(), line.feature_level)).collect()
}

/// The versions of all nodes, for people: `node 1: 0.1.0, level 2; node 2: 0.1.0, level 3`.
pub fn told(status: &ClusterStatus) -> String {
    let line = |line: &NodeRow| format!("node {}: {}, level {}", line.node, line.version, line.feature_level);
    status.nodes.iter().map(line).collect::<Vec<_>>().join("; ")
}
