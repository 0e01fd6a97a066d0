//! `conclave cluster can-stop`, `drain` and `undrain`.

use std::cell::Cell;
use std::io::Write;
use std::thread::sleep;

use clap::Args;
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::cluster::{ClusterStatus, NodeRow};
use conclave_daemon::admin::operations::cluster::{DrainIfSafe, DrainNode, GetClusterStatus};
use conclave_daemon::admin::operations::undrain::{Undrain, Undrains};
use conclave_daemon::admin::safe_stop::{CanStop, DrainWhenSafe, Drains, Linger, StopVerdict, StopWaits};
use conclave_daemon::args::WhichNode;
use conclave_meta::survival::AfterDrain;

use super::polling::{AGAIN, Pending, Timeout, Waiting, poll};
use super::say;
use super::wait::look;

#[derive(Args, Debug)]
pub struct ClusterDrain {
    /// The node number
    #[arg(required_unless_present = "itself", conflicts_with = "itself")]
    pub node: Option<u32>,
    /// Drain the local node
    #[arg(long = "self")]
    pub itself: bool,
    /// First wait until it is safe: the other replicas have all entries, archives and files, and no other node is unavailable
    #[arg(long)]
    pub when_safe: bool,
    /// Exit with 1 unless it is safe now, as the HTTP API does. Never drains the last node
    #[arg(long, conflicts_with = "when_safe")]
    pub if_safe: bool,
    /// Fail /readyz first, so that load balancers react, and disconnect clients this many seconds later. Local node only
    #[arg(long, value_name = "SECONDS", default_value_t = 0, value_parser = clap::value_parser!(u32).range(0..=600))]
    pub linger: u32,
    /// Wait until the node has no clients left. Exits with 1 if stopping it is not safe then; with --when-safe, waits until it
    /// is
    #[arg(long)]
    pub wait: bool,
}

pub(super) fn can_stop(number: Option<u32>, which: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let number = number.map_or_else(|| status(which).map(|status| status.told_by), Ok)?;
    let StopVerdict { reasons } = obtain(which, &CanStop { node: number })?;
    if reasons.is_empty() {
        return say(out, &format!("node {number} can be stopped"));
    }
    Err(CliError::NotNow(format!("node {number} cannot be stopped now: {}", reasons.join("; "))))
}

pub(super) fn drain(asked: &ClusterDrain, which: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let number = match asked.node {
        Some(number) if asked.linger == 0 => number,
        number => {
            let itself = status(which)?.told_by;
            if number.is_some_and(|number| number != itself) {
                let text = format!(
                    "--linger works only for the local node, which is node {itself}; run the command on the node to drain"
                );
                return Err(CliError::Refused(text));
            }
            itself
        }
    };
    if asked.linger > 0 {
        obtain(which, &Linger { seconds: asked.linger })?;
    }
    if asked.when_safe {
        drain_when_safe(number, Timeout::NONE, which, out)?;
    } else if asked.if_safe {
        obtain(which, &DrainIfSafe(DrainNode { node: number }))?;
    } else {
        obtain(which, &DrainNode { node: number })?;
    }
    if !asked.wait {
        let said = format!("node {number} is draining; it is done when `conclave cluster status` shows `drained`");
        return say(out, &said);
    }
    await_drained(number, Timeout::NONE, which)?;
    match after_drain(number, asked.when_safe, Timeout::NONE, which, out)? {
        AfterDrain::Safe => say(out, &format!("node {number} is drained; it can be stopped")),
        AfterDrain::NobodyServes => say(out, &format!("no other node serves clients, so node {number} can be stopped")),
        AfterDrain::Wait(reasons) | AfterDrain::Harm(reasons) => Err(CliError::NotNow(not_safe(number, &reasons))),
    }
}

/// Drains the local node when that is safe, unless no other node could take its clients.
pub(in crate::cli) fn drain_for_restart(which: &WhichNode, timeout: Option<u64>, out: &mut impl Write) -> Result<(), CliError> {
    // A node that still waits for its cluster has no status.
    let Ok(status) = status(which) else { return Ok(()) };
    let number = status.told_by;
    if !status.nodes.iter().any(|line| line.node != number && line.serves()) {
        return Ok(());
    }

    let timeout = Timeout::of(timeout);
    drain_when_safe(number, timeout, which, out)?;
    await_drained(number, timeout, which)?;

    let stays = |cause| CliError::NotNow(format!("{cause}; node {number} stays drained until you repeat this command"));
    after_drain(number, true, timeout, which, out).map(drop).map_err(stays)
}

/// Asks to drain node `number`, and retries until draining is safe. Prints the reasons for waiting.
pub(super) fn drain_when_safe(number: u32, timeout: Timeout, which: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let notice = WaitNotice::new(number, which);
    let mut waiting = Waiting::begin(timeout);
    loop {
        let Drains { waits, .. } = obtain(which, &DrainWhenSafe { node: number })?;
        if waits.is_empty() {
            return Ok(());
        }

        let why = waits.join("; ");
        if waiting.has_timed_out() {
            let seconds = timeout.seconds;
            return Err(CliError::NotNow(format!("timed out after {seconds} s waiting to drain node {number} safely: {why}")));
        }

        notice.send(&waits);
        waiting.say(out, &format!("waiting to drain node {number}: {why}"))?;
        sleep(AGAIN);
    }
}

/// Waits until a node that is being drained has no clients any more.
pub(super) fn await_drained(number: u32, timeout: Timeout, which: &WhichNode) -> Result<(), CliError> {
    let notice = WaitNotice::new(number, which);
    let waiting = Waiting::begin(timeout);
    loop {
        match obtain(which, &DrainWhenSafe { node: number })? {
            Drains { is_done: true, .. } => return Ok(()),
            Drains { waits, .. } => notice.send(&waits),
        }

        if waiting.has_timed_out() {
            let seconds = timeout.seconds;
            return Err(CliError::NotNow(format!("timed out after {seconds} s: node {number} is still draining; read its log")));
        }
        sleep(AGAIN / 5);
    }
}

/// Reports whether a drained node can be stopped safely. With `when_safe`, first waits for temporary obstacles to clear.
///
/// Kubernetes stops a pod as soon as its preStop hook returns, even with an error. So the hook must wait instead of failing.
pub(super) fn after_drain(
    number: u32,
    when_safe: bool,
    timeout: Timeout,
    which: &WhichNode,
    out: &mut impl Write,
) -> Result<AfterDrain<Vec<String>>, CliError> {
    let notice = WaitNotice::new(number, which);
    poll(timeout, out, || match status(which).map(|status| (status.after_drain(number, when_safe), status)) {
        Ok((AfterDrain::Wait(reasons), status)) => {
            notice.send(&reasons);
            Err(Pending::new(not_safe(number, &reasons), &status))
        }
        other => Ok(other.map(|(verdict, _)| verdict)),
    })?
}

/// Has the local node show why this command waits, until it is dropped.
struct WaitNotice<'a> {
    node: u32,
    which: &'a WhichNode,
    is_shown: Cell<bool>,
}

impl<'a> WaitNotice<'a> {
    fn new(node: u32, which: &'a WhichNode) -> Self {
        WaitNotice { node, which, is_shown: Cell::new(false) }
    }

    fn send(&self, reasons: &[String]) {
        let was_shown = self.is_shown.replace(!reasons.is_empty());
        if was_shown || !reasons.is_empty() {
            // A failed notice must not end the wait.
            let _ = obtain(self.which, &StopWaits { node: self.node, reasons: reasons.to_vec() });
        }
    }
}

impl Drop for WaitNotice<'_> {
    fn drop(&mut self) {
        self.send(&[]);
    }
}

fn not_safe(number: u32, reasons: &[String]) -> String {
    format!("node {number} is drained, but stopping it is not safe: {}", reasons.join("; "))
}

pub(super) fn undrain(request: &Undrain, seconds: u64, which: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let number = request.node;
    let Undrains { ending } = obtain(which, request)?;
    let Some(ending) = ending else { return say(out, &format!("node {number} is not drained")) };
    // A node reports its statistics (`figures`) only when it has fully started.
    let is_back = |line: &NodeRow| line.node == number && line.incarnation > ending && line.figures.is_some();
    poll(Timeout::of(Some(seconds)), out, || match look(which)? {
        status if status.nodes.iter().any(is_back) => Ok(()),
        status => Err(Pending::new(format!("node {number} is restarting"), &status)),
    })?;
    say(out, &format!("node {number} serves again"))
}

pub(super) fn status(which: &WhichNode) -> Result<ClusterStatus, CliError> {
    obtain(which, &GetClusterStatus {})
}
