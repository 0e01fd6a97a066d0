//! The loop in which commands wait for the cluster.

use std::collections::BTreeMap;
use std::io::Write;
use std::thread::sleep;
use std::time::{Duration, Instant};

use conclave_daemon::admin::call::CliError;
use conclave_daemon::admin::cluster::{ClusterStatus, NodeProgress};

use super::say;

/// The interval at which a command polls the node.
pub(super) const AGAIN: Duration = Duration::from_secs(1);

/// How often a command prints a reason of which only the figures change. A fetch can take hours.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// The timeout without `--timeout`, in seconds. It covers the start of a large node.
const STALL_SECONDS_MAX: u64 = 600;

#[derive(Clone, Copy)]
pub(crate) struct Timeout {
    pub seconds: u64,
    /// Whether the time starts again when a replica has fetched more.
    follows_progress: bool,
}

impl Timeout {
    pub const NONE: Timeout = Timeout { seconds: u64::MAX, follows_progress: false };

    /// The timeout for a value of `--timeout`.
    pub fn of(flag: Option<u64>) -> Timeout {
        Timeout { seconds: flag.unwrap_or(STALL_SECONDS_MAX), follows_progress: flag.is_none() }
    }
}

/// The reason why a command is still waiting for the cluster.
#[derive(Default)]
pub(crate) struct Pending {
    /// The command prints it whenever it changes.
    pub why: String,
    /// Advice such as "remove the node". It is printed only after the wait times out. Until then, the node may just be
    /// restarting.
    pub advice: Vec<String>,
    pub progress: Vec<NodeProgress>,
}

impl Pending {
    pub fn because(why: impl ToString) -> Pending {
        Pending { why: why.to_string(), ..Pending::default() }
    }

    pub fn new(why: String, status: &ClusterStatus) -> Pending {
        let advice = status.faults().into_iter().filter(|fault| !why.contains(fault)).collect();
        Pending { why, advice, progress: status.progress() }
    }
}

/// Identifies a count of [`NodeProgress`].
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct CountKey {
    node: u32,
    snapshot_of: Option<u32>,
    fetching_since_ms: Option<u64>,
}

/// The state of one wait.
pub(super) struct Waiting {
    timeout: Timeout,
    since: Instant,
    /// The highest value of each count so far. A node that was silent for a moment makes no progress by its return.
    steps: BTreeMap<CountKey, u64>,
    /// The last printed line.
    said: String,
    said_at: Instant,
}

impl Waiting {
    pub fn begin(timeout: Timeout) -> Waiting {
        let now = Instant::now();
        Waiting { timeout, since: now, steps: BTreeMap::new(), said: String::new(), said_at: now }
    }

    pub fn has_timed_out(&self) -> bool {
        self.since.elapsed().as_secs() >= self.timeout.seconds
    }

    pub fn note_progress(&mut self, progress: &NodeProgress) {
        let NodeProgress { node, snapshot_of, fetching_since_ms, .. } = *progress;
        let highest = self.steps.entry(CountKey { node, snapshot_of, fetching_since_ms }).or_default();
        if self.timeout.follows_progress && progress.steps > *highest {
            *highest = progress.steps;
            self.since = Instant::now();
        }
    }

    /// Prints `line` if it is news.
    pub fn say(&mut self, out: &mut impl Write, line: &str) -> Result<(), CliError> {
        let words = |line: &str| line.replace(|letter: char| letter.is_ascii_digit(), "");
        let is_due = self.said_at.elapsed() >= PROGRESS_INTERVAL || words(line) != words(&self.said);
        if line == self.said || !is_due {
            return Ok(());
        }

        self.said = line.to_owned();
        self.said_at = Instant::now();
        say(out, line)
    }
}

/// Calls `look` until it succeeds or the time is up, and prints the reasons for waiting.
pub(crate) fn poll<T>(timeout: Timeout, out: &mut impl Write, look: impl Fn() -> Result<T, Pending>) -> Result<T, CliError> {
    let mut waiting = Waiting::begin(timeout);
    loop {
        let Pending { why, advice, progress } = match look() {
            Ok(found) => return Ok(found),
            Err(pending) => pending,
        };

        progress.iter().for_each(|progress| waiting.note_progress(progress));
        if waiting.has_timed_out() {
            let all: Vec<String> = [why].into_iter().chain(advice).collect();
            return Err(CliError::NotNow(format!("timed out after {} s: {}", timeout.seconds, all.join("; "))));
        }

        waiting.say(out, &format!("waiting: {why}"))?;
        sleep(AGAIN);
    }
}

#[cfg(test)]
mod tests {
    use conclave_daemon::admin::cluster::NodeStands;
    use conclave_node::shards::inventory::{NodeInventory, SnapshotProgress};

    use super::*;
    use crate::fixtures;

    #[test]
    fn an_unfinished_snapshot_restarts_the_timeout_but_its_repetition_does_not() {
        let mut status = fixtures::status(&[NodeStands::Serving; 3]);
        let mut waiting = Waiting::begin(Timeout::of(None));

        for (group, steps, restarts) in [(1, 5, true), (1, 9, true), (1, 2, false), (1, 9, false), (2, 3, true)] {
            let snapshots = vec![SnapshotProgress { group, steps }];
            status.nodes[2].inventory = Some(NodeInventory { snapshots, ..Default::default() });
            waiting.since -= AGAIN;
            let before = waiting.since;

            status.progress().iter().for_each(|progress| waiting.note_progress(progress));
            assert_eq!(waiting.since > before, restarts, "group {group}, {steps} steps");
        }
    }

    #[test]
    fn progress_restarts_only_the_default_timeout() {
        for (flag, steps, began_ms, restarts) in
            [(None, 6, 1, true), (None, 5, 1, false), (None, 1, 2, true), (Some(600), 6, 1, false)]
        {
            let mut waiting = Waiting::begin(Timeout::of(flag));
            waiting.note_progress(&NodeProgress { node: 1, snapshot_of: None, steps: 5, fetching_since_ms: Some(1) });
            waiting.since -= AGAIN;
            let before = waiting.since;

            waiting.note_progress(&NodeProgress { node: 1, snapshot_of: None, steps, fetching_since_ms: Some(began_ms) });
            assert_eq!(waiting.since > before, restarts, "{flag:?}, {steps}, {began_ms}");
        }
    }
}
