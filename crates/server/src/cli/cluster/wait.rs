//! `conclave cluster wait`, and a polling loop that other commands also use to wait for the cluster.

use std::io::Write;
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::drain::{AGAIN, status};
use super::say;
use crate::admin::call::CliError;
use crate::admin::client::ClientError;
use crate::admin::cluster::ClusterStatus;
use crate::cli::args::WhichNode;

/// The reason why a CLI command is still waiting for the cluster.
pub(super) struct Pending {
    /// The reason for waiting. The command prints it whenever it changes.
    why: String,
    /// Advice such as "remove the node". It is printed only after the wait times out. Until then, the node may just be
    /// restarting.
    advice: Vec<String>,
}

impl Pending {
    pub(super) fn new(why: String, status: &ClusterStatus) -> Pending {
        let advice = status.faults().into_iter().filter(|fault| !why.contains(fault)).collect();
        Pending { why, advice }
    }
}

/// Waits until the cluster is healthy. If `number` names a node, also waits until that node has caught up.
pub(super) fn wait(number: Option<u32>, seconds: u64, which: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let is_unknown = |number: &u32| status(which).is_ok_and(|status| status.nodes.iter().all(|line| line.node != *number));
    if let Some(number) = number.filter(is_unknown) {
        return Err(CliError::NotNow(format!("there is no node {number}")));
    }
    let status = until(seconds, which, out, |status| number.map_or(Ok(()), |number| caught_up(status, number)))?;
    let alarms = status.alarms();
    let state = if alarms.is_empty() { "healthy" } else { "healthy but for alarms" };
    say(out, &number.map_or(state.to_owned(), |number| format!("{state}; node {number} has caught up")))?;
    alarms.iter().try_for_each(|alarm| say(out, &format!("  {alarm}")))
}

fn caught_up(status: &ClusterStatus, number: u32) -> Result<(), String> {
    Err(match status.lag_of(number) {
        _ if status.has_caught_up(number) => return Ok(()),
        _ if !status.nodes.iter().any(|line| line.node == number) => format!("there is no node {number}"),
        0 => format!("node {number} is not serving yet"),
        1 => format!("node {number} is 1 entry behind"),
        lag => format!("node {number} is {lag} entries behind"),
    })
}

/// Polls the cluster's status until the condition `is_so` returns `Ok` and the cluster has no faults. The local node may restart
/// meanwhile.
pub(super) fn until(
    seconds: u64,
    which: &WhichNode,
    out: &mut impl Write,
    is_so: impl Fn(&ClusterStatus) -> Result<(), String>,
) -> Result<ClusterStatus, CliError> {
    poll(seconds, out, || settled(which, &is_so))
}

/// Fetches the cluster's status once, for [`until`]. Succeeds if the cluster has settled and `is_so` accepts the status.
pub(super) fn settled(which: &WhichNode, is_so: impl Fn(&ClusterStatus) -> Result<(), String>) -> Result<ClusterStatus, Pending> {
    let status = look(which)?;
    match is_so(&status) {
        Ok(()) if status.is_settled() => Ok(status),
        Ok(()) => Err(Pending::new(status.faults().join("; "), &status)),
        Err(why) => Err(Pending::new(why, &status)),
    }
}

/// Asks the local node for the cluster's status. Any error becomes `Pending` (try again), because the node may be restarting.
pub(super) fn look(which: &WhichNode) -> Result<ClusterStatus, Pending> {
    status(which).map_err(|error| match &error {
        CliError::Client(ClientError::NoNode(path) | ClientError::NoAnswer(path, _)) => {
            Pending { why: format!("no node answers at {} yet", path.display()), advice: vec![error.to_string()] }
        }
        _ => Pending { why: error.to_string(), advice: Vec::new() },
    })
}

/// Calls `look` until it succeeds or `seconds` have passed. Prints the reason for waiting whenever the reason changes.
pub(super) fn poll<T>(seconds: u64, out: &mut impl Write, look: impl Fn() -> Result<T, Pending>) -> Result<T, CliError> {
    let (began, mut said) = (Instant::now(), String::new());
    loop {
        let Pending { why, advice } = match look() {
            Ok(found) => return Ok(found),
            Err(pending) => pending,
        };
        if began.elapsed() >= Duration::from_secs(seconds) {
            let all: Vec<String> = [why].into_iter().chain(advice).collect();
            return Err(CliError::NotNow(format!("timed out after {seconds} s: {}", all.join("; "))));
        }
        if why != said {
            say(out, &format!("waiting: {why}"))?;
            said = why;
        }
        sleep(AGAIN);
    }
}
