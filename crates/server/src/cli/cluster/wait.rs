//! `conclave cluster wait`, and the same wait within other commands.

use std::cell::Cell;
use std::io::Write;
use std::time::{Duration, Instant};

use clap::Args;
use conclave_daemon::admin::call::CliError;
use conclave_daemon::admin::client::ClientError;
use conclave_daemon::admin::cluster::{AwaitedMoves, ClusterStatus, LAG_OF_EMPTY_MIN};
use conclave_daemon::args::WhichNode;

use super::drain::status;
use super::polling::{Pending, Timeout, poll};
use super::say;

/// A wait fails once the moves have been blocked for this long. A node frees the space of a moved shard within seconds.
const BLOCKED_MAX: Duration = Duration::from_secs(15);

#[derive(Args, Debug)]
pub struct ClusterWait {
    /// The node number
    node: Option<u32>,
    /// The timeout, in seconds [default: 600 without progress]
    #[arg(long, value_name = "SECONDS")]
    timeout: Option<u64>,
    /// Also wait until the nodes have even shares, and each home is on its preferred node
    #[arg(long)]
    balanced: bool,
}

pub(super) fn wait(asked: &ClusterWait, which: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let number = asked.node;
    let is_unknown = |number: &u32| status(which).is_ok_and(|status| status.nodes.iter().all(|line| line.node != *number));
    if let Some(number) = number.filter(is_unknown) {
        return Err(CliError::NotNow(format!("there is no node {number}")));
    }

    let status = await_rest(asked, which, out)?;
    let alarms = status.alarms();
    let faults = status.faults();
    let state = match (faults.is_empty(), alarms.is_empty()) {
        (true, true) => "healthy",
        (true, false) => "healthy but for alarms",
        (false, _) => "at rest, but degraded",
    };

    say(out, &number.map_or(state.to_owned(), |number| format!("{state}; node {number} has caught up")))?;
    faults.iter().chain(&alarms).try_for_each(|reason| say(out, &format!("  {reason}")))
}

fn await_rest(asked: &ClusterWait, which: &WhichNode, out: &mut impl Write) -> Result<ClusterStatus, CliError> {
    let awaited = if asked.balanced { AwaitedMoves::All } else { AwaitedMoves::Needed };
    // A script that restarts one node after the other must go on, because larger volumes may be the remedy.
    let follows_restart = asked.node.is_some() && !asked.balanced;
    let blocked_since: Cell<Option<Instant>> = Cell::new(None);

    poll(Timeout::of(asked.timeout), out, || {
        let since = blocked_since.take().unwrap_or_else(Instant::now);
        let status = look(which)?;
        if let Some(number) = asked.node {
            caught_up(&status, number).map_err(|why| Pending::new(why, &status))?;
        }

        blocked_since.set(status.are_moves_blocked(awaited).then_some(since));
        let stay_blocked = blocked_since.get().is_some_and(|since| since.elapsed() >= BLOCKED_MAX);
        if stay_blocked && !follows_restart {
            return Ok(Err(CliError::NotNow(format!("replicas cannot move: {}", status.move_obstacles(awaited).join("; ")))));
        }

        let mut reasons = if status.view().is_settled() { Vec::new() } else { status.faults() };
        if !stay_blocked {
            reasons.extend(status.moves_left(awaited));
        }
        if !follows_restart {
            reasons.extend(status.joins_left());
        }
        if reasons.is_empty() { Ok(Ok(status)) } else { Err(Pending::new(reasons.join("; "), &status)) }
    })?
}

/// Waits until the local node has the replicas that the cluster needs of it, and these are whole.
pub(in crate::cli) fn await_local_node(
    which: &WhichNode,
    timeout: Option<u64>,
    out: &mut impl Write,
) -> Result<ClusterStatus, CliError> {
    until(Timeout::of(timeout), which, out, |status| {
        caught_up(status, status.told_by)?;
        let moves = status.moves_left(AwaitedMoves::Needed);
        if moves.is_empty() { Ok(()) } else { Err(moves.join("; ")) }
    })
}

pub(super) fn caught_up(status: &ClusterStatus, number: u32) -> Result<(), String> {
    let shortfalls = status.shortfalls(number);
    Err(match status.lag_of(number) {
        _ if status.view().has_caught_up(number) => return Ok(()),
        _ if !status.nodes.iter().any(|line| line.node == number) => format!("there is no node {number}"),
        _ if !shortfalls.is_empty() => shortfalls.join("; "),
        0 => format!("node {number} is not serving yet"),
        1 => format!("node {number} is 1 entry behind"),
        LAG_OF_EMPTY_MIN.. => format!("node {number} has none of the log yet"),
        lag => format!("node {number} is {lag} entries behind"),
    })
}

/// Polls the cluster's status until the condition `is_so` returns `Ok` and the cluster has no faults. The local node may restart
/// meanwhile.
pub(super) fn until(
    timeout: Timeout,
    which: &WhichNode,
    out: &mut impl Write,
    is_so: impl Fn(&ClusterStatus) -> Result<(), String>,
) -> Result<ClusterStatus, CliError> {
    poll(timeout, out, || settled(which, &is_so))
}

/// Fetches the cluster's status once, for [`until`]. Succeeds if the cluster has settled and `is_so` accepts the status.
pub(super) fn settled(which: &WhichNode, is_so: impl Fn(&ClusterStatus) -> Result<(), String>) -> Result<ClusterStatus, Pending> {
    let status = look(which)?;
    match is_so(&status) {
        Ok(()) if status.view().is_settled() => Ok(status),
        Ok(()) => Err(Pending::new(status.faults().join("; "), &status)),
        Err(why) => Err(Pending::new(why, &status)),
    }
}

/// Asks the local node for the cluster's status. Any error becomes `Pending` (try again), because the node may be restarting.
pub(super) fn look(which: &WhichNode) -> Result<ClusterStatus, Pending> {
    status(which).map_err(|error| match &error {
        CliError::Client(ClientError::NoNode(path) | ClientError::NoAnswer(path, _)) => {
            Pending { advice: vec![error.to_string()], ..Pending::because(format!("no node answers at {} yet", path.display())) }
        }
        _ => Pending::because(error),
    })
}
