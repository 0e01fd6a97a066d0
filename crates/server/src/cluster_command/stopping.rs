//! `conclave cluster can-stop`, `drain` and `wait`.

use std::io::Write;
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::{ClusterError, say};
use crate::admin::asking::{AskError, connect};
use crate::admin::cluster::ClusterStatus;
use crate::admin::{Answer, Ask};
use crate::args::{ClusterDrain, WhichNode};

/// The pause before the node is asked again.
const AGAIN: Duration = Duration::from_secs(1);

pub(super) fn can_stop(number: Option<u32>, which: &WhichNode, out: &mut impl Write) -> Result<(), ClusterError> {
    let number = number.map_or_else(|| asked_node(which), Ok)?;
    let Answer::CanStop { reasons } = ask(which, &Ask::CanStop { node: number })? else { return Err(strange()) };
    if reasons.is_empty() {
        return say(out, &format!("node {number} can be stopped"));
    }
    Err(ClusterError::NotNow(format!("node {number} cannot be stopped now: {}", reasons.join("; "))))
}

pub(super) fn drain(asked: &ClusterDrain, which: &WhichNode, out: &mut impl Write) -> Result<(), ClusterError> {
    let number = match asked.node {
        Some(number) if asked.linger == 0 => number,
        number => {
            let itself = asked_node(which)?;
            if number.is_some_and(|number| number != itself) {
                let text = format!(
                    "--linger works only for the local node, which is node {itself}; run the command on the node to drain"
                );
                return Err(ClusterError::Ask(AskError::Refused(text)));
            }
            itself
        }
    };
    if asked.linger > 0 {
        ask(which, &Ask::Linger { seconds: asked.linger })?;
    }
    if asked.when_safe {
        drain_when_safe(number, None, which, out)?;
    } else {
        ask(which, &Ask::Drain { node: number })?;
    }
    if !asked.wait {
        let said = format!("node {number} is draining; it is done when `conclave cluster status` shows `drained`");
        return say(out, &said);
    }
    await_drained(number, which)?;
    match ask(which, &Ask::CanStop { node: number }) {
        Ok(Answer::CanStop { reasons }) if !reasons.is_empty() => {
            say(out, &format!("node {number} is drained, but stopping it is not safe: {}", reasons.join("; ")))
        }
        _ => say(out, &format!("node {number} is drained; it can be stopped")),
    }
}

/// Retries until the node can be drained safely or the optional timeout expires, and prints what it waits for.
pub(super) fn drain_when_safe(
    number: u32,
    seconds: Option<u64>,
    which: &WhichNode,
    out: &mut impl Write,
) -> Result<(), ClusterError> {
    let (began, mut said) = (Instant::now(), Vec::new());
    loop {
        let Answer::Drains { waits, .. } = ask(which, &Ask::DrainWhenSafe { node: number })? else { return Err(strange()) };
        if waits.is_empty() {
            return Ok(());
        }
        if let Some(seconds) = seconds.filter(|seconds| began.elapsed() >= Duration::from_secs(*seconds)) {
            return Err(ClusterError::NotNow(format!(
                "timed out after {seconds} s waiting to drain node {number} safely: {}",
                waits.join("; ")
            )));
        }
        if waits != said {
            say(out, &format!("waiting to drain node {number}: {}", waits.join("; ")))?;
            said = waits;
        }
        sleep(AGAIN);
    }
}

/// Waits until a node that is being drained has no clients any more.
pub(super) fn await_drained(number: u32, which: &WhichNode) -> Result<(), ClusterError> {
    loop {
        match ask(which, &Ask::DrainWhenSafe { node: number })? {
            Answer::Drains { is_done: true, .. } => return Ok(()),
            Answer::Drains { .. } => sleep(AGAIN / 5),
            _ => return Err(strange()),
        }
    }
}

/// Waits until a node that is being removed is gone, and the cluster is healthy without it.
pub(super) fn await_removed(number: u32, seconds: u64, which: &WhichNode, out: &mut impl Write) -> Result<(), ClusterError> {
    let is_there = |status: &ClusterStatus| status.nodes.iter().any(|line| line.node == number);
    until(
        seconds,
        which,
        out,
        |status| {
            if is_there(status) { Err(format!("node {number} still has replicas")) } else { Ok(()) }
        },
    )?;
    say(out, &format!("node {number} is removed; its directory can be deleted"))
}

/// Waits until the cluster is healthy, and the node, if one is named, has caught up.
pub(super) fn wait(number: Option<u32>, seconds: u64, which: &WhichNode, out: &mut impl Write) -> Result<(), ClusterError> {
    if let Some(number) =
        number.filter(|number| !status(which).is_ok_and(|status| status.nodes.iter().any(|line| line.node == *number)))
    {
        return Err(ClusterError::NotNow(format!("there is no node {number}")));
    }
    let is_ready = |status: &ClusterStatus| number.is_none_or(|number| status.has_caught_up(number));
    until(seconds, which, out, |status| if is_ready(status) { Ok(()) } else { Err(not_caught_up(status, number)) })?;
    say(out, &number.map_or("healthy".to_owned(), |number| format!("healthy; node {number} has caught up")))
}

fn not_caught_up(status: &ClusterStatus, number: Option<u32>) -> String {
    let number = number.unwrap_or_default();
    match status.lag_of(number) {
        _ if !status.nodes.iter().any(|line| line.node == number) => format!("there is no node {number}"),
        0 => format!("node {number} is not serving yet"),
        1 => format!("node {number} is 1 entry behind"),
        lag => format!("node {number} is {lag} entries behind"),
    }
}

/// Polls until the cluster is healthy and `is_so` succeeds. The local node may restart meanwhile.
pub(super) fn until(
    seconds: u64,
    which: &WhichNode,
    out: &mut impl Write,
    is_so: impl Fn(&ClusterStatus) -> Result<(), String>,
) -> Result<ClusterStatus, ClusterError> {
    let (began, mut said) = (Instant::now(), String::new());
    loop {
        let why = match status(which) {
            Ok(status) => match is_so(&status) {
                Ok(()) if status.is_settled() => return Ok(status),
                Ok(()) => status.reasons.join("; "),
                Err(why) => [why].into_iter().chain(status.reasons).collect::<Vec<_>>().join("; "),
            },
            Err(error) => error.to_string(),
        };
        if began.elapsed() >= Duration::from_secs(seconds) {
            return Err(ClusterError::NotNow(format!("timed out after {seconds} s: {why}")));
        }
        if why != said {
            say(out, &format!("waiting: {why}"))?;
            said = why;
        }
        sleep(AGAIN);
    }
}

pub(super) fn status(which: &WhichNode) -> Result<ClusterStatus, ClusterError> {
    match ask(which, &Ask::ClusterStatus)? {
        Answer::Cluster(status) => Ok(status),
        _ => Err(strange()),
    }
}

/// The number of the node that is asked.
fn asked_node(which: &WhichNode) -> Result<u32, ClusterError> {
    Ok(status(which)?.told_by)
}

/// Each request opens a new connection, because the node closes idle ones.
fn ask(which: &WhichNode, ask: &Ask) -> Result<Answer, ClusterError> {
    connect(which).and_then(|mut client| client.obtain(ask)).map_err(ClusterError::Ask)
}

fn strange() -> ClusterError {
    ClusterError::Ask(AskError::strange())
}
