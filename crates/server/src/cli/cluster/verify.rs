//! `conclave cluster verify`: scrubs all replicas now, and waits for their repairs.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::thread::sleep;
use std::time::{Duration, Instant};

use clap::Args;
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::cluster::NodeProgress;
use conclave_daemon::admin::cluster::units::bytes;
use conclave_daemon::admin::operations::verify::{NodeScrub, Scrubs, Verify};
use conclave_daemon::args::WhichNode;
use conclave_node::shards::inventory::ReplicaScrub;
use conclave_node::storage::scrub::Unscrubbed;

use super::polling::{Timeout, Waiting};
use super::say;

/// The shortest time between two polls. A node that still reads delays its reply for as long.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Args, Debug)]
pub struct ClusterVerify {
    /// Read at the pace of the weekly scrub, at most 10 MB/s on each node
    #[arg(long)]
    slow: bool,
    /// The timeout, in seconds [default: 600 without progress]
    #[arg(long, value_name = "SECONDS")]
    timeout: Option<u64>,
}

pub(super) fn verify(asked: &ClusterVerify, which: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let timeout = Timeout::of(asked.timeout);
    let mut waiting = Waiting::begin(timeout);
    let mut request = Verify { slow: asked.slow, tickets: Vec::new() };

    loop {
        let asked_at = Instant::now();
        let Scrubs { nodes } = obtain(which, &request)?;
        request.continue_after(&nodes);
        nodes.iter().filter_map(progress).for_each(|progress| waiting.note_progress(&progress));

        let findings = Findings::of(&nodes);
        if findings.are_final() {
            return findings.conclude(out);
        }
        if waiting.has_timed_out() {
            findings.print_problems(out)?;
            return Err(CliError::NotNow(format!("timed out after {} s: {}", timeout.seconds, findings.progress())));
        }

        waiting.say(out, &format!("verifying: {}", findings.progress()))?;
        sleep(POLL_INTERVAL.saturating_sub(asked_at.elapsed()));
    }
}

fn progress(scrub: &NodeScrub) -> Option<NodeProgress> {
    let reply = scrub.reply.as_ref().ok()?;
    Some(NodeProgress { node: scrub.node, snapshot_of: None, steps: reply.steps, fetching_since_ms: Some(reply.began_ms) })
}

/// The sum of one poll.
#[derive(Default)]
struct Findings {
    replicas: usize,
    read_replicas: usize,
    read_bytes: u64,
    /// By node: the number of damaged segments and files.
    damaged: BTreeMap<u32, u64>,
    silent: Vec<u32>,
    repairing: BTreeSet<u32>,
    /// What waiting does not mend, each with its shards.
    problems: BTreeMap<String, BTreeSet<u32>>,
}

impl Findings {
    fn of(nodes: &[NodeScrub]) -> Findings {
        let mut findings = Findings::default();
        for NodeScrub { node, reply } in nodes {
            match reply {
                Ok(reply) => reply.replicas.iter().for_each(|replica| findings.add_replica(*node, replica)),
                Err(Unscrubbed::Silent) => findings.silent.push(*node),
                Err(Unscrubbed::Down) => {
                    findings.add_problem(format!("node {node}: unchecked, because it is down; start or replace it"), None)
                }
            }
        }
        findings
    }

    fn add_replica(&mut self, node: u32, replica: &ReplicaScrub) {
        self.replicas += 1;
        self.read_bytes += replica.read_bytes;
        if !replica.done {
            return;
        }

        self.read_replicas += 1;
        if replica.damaged > 0 {
            *self.damaged.entry(node).or_default() += replica.damaged;
        }
        if replica.repairing {
            self.repairing.insert(node);
        }

        let shard = Some(replica.shard);
        replica.failures.iter().for_each(|failure| self.add_problem(format!("node {node}: {failure}"), shard));
        if replica.files_lost > 0 {
            let id = replica.lost_file.as_deref().unwrap_or("ID");
            let remedy =
                format!("restore a backup, or delete them, the first with `conclave file delete /files/{id}/lost --now`");
            self.add_problem(format!("no replica has {} of the uploaded files; {remedy}", replica.files_lost), shard);
        }
    }

    fn add_problem(&mut self, problem: String, shard: Option<u32>) {
        self.problems.entry(problem).or_default().extend(shard);
    }

    /// After a problem, the command fails anyway, and a repair may wait for a node that is down.
    fn are_final(&self) -> bool {
        let awaits_repairs = !self.repairing.is_empty() && self.problems.is_empty();
        self.read_replicas == self.replicas && self.silent.is_empty() && !awaits_repairs
    }

    fn progress(&self) -> String {
        let mut parts = vec![format!("read {} of {} replicas, {}", self.read_replicas, self.replicas, bytes(self.read_bytes))];
        parts.extend(self.silent.iter().map(|node| format!("node {node} does not answer")));
        parts.extend(self.repairing.iter().map(|node| format!("node {node} has yet to fetch what it lacks")));
        parts.join("; ")
    }

    fn print_problems(&self, out: &mut impl Write) -> Result<(), CliError> {
        for (node, count) in &self.damaged {
            say(out, &format!("node {node}: found damage in {count} of its files; check its disk"))?;
        }

        for (problem, shards) in &self.problems {
            let shards: Vec<String> = shards.iter().map(u32::to_string).collect();
            match &shards[..] {
                [] => say(out, problem)?,
                [shard] => say(out, &format!("{problem} (shard {shard})"))?,
                _ => say(out, &format!("{problem} (shards {})", shards.join(", ")))?,
            }
        }
        Ok(())
    }

    fn conclude(&self, out: &mut impl Write) -> Result<(), CliError> {
        self.print_problems(out)?;
        if !self.problems.is_empty() {
            return Err(CliError::NotNow(format!("some data is unchecked or unrepaired: {}", self.progress())));
        }

        let damage = if self.damaged.is_empty() { "found no damage" } else { "repaired all damage" };
        say(out, &format!("verified: {}; {damage}", self.progress()))
    }
}

#[cfg(test)]
mod tests {
    use conclave_node::shards::inventory::ScrubReply;

    use super::*;

    fn replica(change: fn(&mut ReplicaScrub)) -> Result<ScrubReply, Unscrubbed> {
        let mut replica = ReplicaScrub { shard: 7, done: true, read_bytes: 1000, ..Default::default() };
        change(&mut replica);
        Ok(ScrubReply { replicas: vec![replica], ..Default::default() })
    }

    #[test]
    fn verify_succeeds_only_if_all_is_checked_and_repaired() {
        for (reply, succeeds, part) in [
            (replica(|_| ()), Some(true), "verified: read 2 of 2 replicas, 2 kB; found no damage"),
            (replica(|it| it.damaged = 3), Some(true), "node 2: found damage in 3 of its files"),
            (replica(|it| it.done = false), None, "read 1 of 2 replicas"),
            (replica(|it| it.repairing = true), None, "node 2 has yet to fetch"),
            (Err(Unscrubbed::Silent), None, "node 2 does not answer"),
            (Err(Unscrubbed::Down), Some(false), "node 2: unchecked, because it is down"),
            (replica(|it| it.failures = vec!["cannot read".to_owned()]), Some(false), "node 2: cannot read (shard 7)"),
            (replica(|it| it.files_lost = 2), Some(false), "no replica has 2 of the uploaded files"),
        ] {
            let findings = Findings::of(&[NodeScrub { node: 1, reply: replica(|_| ()) }, NodeScrub { node: 2, reply }]);
            let mut printed = findings.progress().into_bytes();
            let outcome = findings.are_final().then(|| findings.conclude(&mut printed).is_ok());

            let printed = String::from_utf8(printed).unwrap();
            assert!(outcome == succeeds && printed.contains(part), "{outcome:?}: {printed}");
        }
    }
}
