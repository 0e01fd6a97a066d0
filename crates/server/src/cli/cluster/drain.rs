//! `conclave cluster can-stop`, `drain` and `undrain`.

use std::io::Write;
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::waiting::{Pending, look, poll};
use super::{ClusterError, say};
use crate::admin::asking::{AskError, connect};
use crate::admin::cluster::{ClusterStatus, NodeLine};
use crate::admin::drained::AfterDrain;
use crate::admin::{Answer, Ask};
use crate::args::{ClusterDrain, WhichNode};

/// The pause before the node is asked again.
pub(super) const AGAIN: Duration = Duration::from_secs(1);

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
    match after_drain(number, asked.when_safe, u64::MAX, which, out)? {
        AfterDrain::Safe => say(out, &format!("node {number} is drained; it can be stopped")),
        AfterDrain::NobodyServes => say(out, &format!("no other node serves clients, so node {number} can be stopped")),
        AfterDrain::Wait(reasons) | AfterDrain::Harm(reasons) => Err(ClusterError::NotNow(not_safe(number, &reasons))),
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

/// Says whether a drained node can be stopped. With `when_safe` it waits while that may improve, because a preStop hook that
/// returns lets Kubernetes stop the node, whatever its exit status.
pub(super) fn after_drain(
    number: u32,
    when_safe: bool,
    seconds: u64,
    which: &WhichNode,
    out: &mut impl Write,
) -> Result<AfterDrain, ClusterError> {
    poll(seconds, out, || match status(which).map(|status| (status.after_drain(number, when_safe), status)) {
        Ok((AfterDrain::Wait(reasons), status)) => Err(Pending::new(not_safe(number, &reasons), &status)),
        other => Ok(other.map(|(verdict, _)| verdict)),
    })?
}

fn not_safe(number: u32, reasons: &[String]) -> String {
    format!("node {number} is drained, but stopping it is not safe: {}", reasons.join("; "))
}

pub(super) fn undrain(
    number: u32,
    force: bool,
    seconds: u64,
    which: &WhichNode,
    out: &mut impl Write,
) -> Result<(), ClusterError> {
    let Answer::Undrains { ending } = ask(which, &Ask::Undrain { node: number, force })? else { return Err(strange()) };
    let Some(ending) = ending else { return say(out, &format!("node {number} is not drained")) };
    // A node reports its figures once it has started all its parts.
    let is_back = |line: &NodeLine| line.node == number && line.incarnation > ending && line.figures.is_some();
    poll(seconds, out, || match look(which)? {
        status if status.nodes.iter().any(is_back) => Ok(()),
        status => Err(Pending::new(format!("node {number} is restarting"), &status)),
    })?;
    say(out, &format!("node {number} serves again"))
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
