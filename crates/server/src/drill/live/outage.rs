//! Takes one node of a real cluster down by the operator's command, and starts it again.

use std::io;
use std::process::{ExitStatus, Stdio};
use std::time::{Duration, Instant};

use conclave_daemon::admin::call::CliError;
use conclave_daemon::admin::cluster::{ClusterStatus, NodeRow};
use conclave_daemon::admin::safe_stop::CanStop;
use tokio::process::{Child, Command};
use tokio::time::{sleep, timeout};

use super::site::{AGAIN, Site};
use crate::drill::Interrupts;
use crate::drill::report::Report;
use crate::drill::talk::{Findings, Talk};
use crate::node_command::filled_in;

/// The timeout for `can-stop`, for a command, and for a node's return. It covers a reboot and the start of a large node.
const WAIT_MAX: Duration = Duration::from_secs(600);

/// How long the clients talk before the kill, and after the return. Messages must be under way at the kill.
const MARGIN: Duration = Duration::from_secs(1);

/// The shell commands, with their placeholders.
pub(crate) struct Commands<'a> {
    pub kill: &'a str,
    pub start: &'a str,
}

pub(crate) struct Outage {
    pub node: u32,
    pub kill: String,
    pub start: String,
    /// Whether the drill runs on this node.
    is_local: bool,
}

/// The state before a kill.
struct Before {
    incarnation: u32,
    /// The node of each client.
    nodes: Vec<Option<u32>>,
}

impl Outage {
    pub(super) fn of(line: &NodeRow, commands: &Commands<'_>, local: u32) -> Result<Outage, CliError> {
        let (kill, start) = (filled_in(commands.kill, line)?, filled_in(commands.start, line)?);
        if let Some(typo) = misspelt_placeholder(&kill).or_else(|| misspelt_placeholder(&start)) {
            return Err(CliError::Refused(format!("unknown placeholder {{{typo}}}; use {{node}}, {{host}} or {{address}}")));
        }

        Ok(Outage { node: line.node, kill, start, is_local: line.node == local })
    }

    /// Once the kill has begun, the start follows, also after a failure or a signal.
    pub(super) async fn play(
        &self,
        site: &Site,
        talk: &mut Talk,
        time: Duration,
        interrupts: &mut Interrupts,
        report: &mut Report,
    ) -> Result<Findings, String> {
        let before = interrupts.unless_interrupted(self.prepare(site, talk, report)).await??;

        report.say(&format!("taking node {} down: {}", self.node, self.kill));
        let mut killing = shell(&self.kill).spawn().map_err(|cause| format!("cannot run /bin/sh: {cause}"))?;
        let down = interrupts.unless_interrupted(self.keep_down(&mut killing, &before, site, talk, time)).await.flatten();

        // A kill that is still under way could overtake the start.
        let _ = timeout(talk.cast().patience, killing.wait()).await;
        let _ = killing.kill().await;

        // After a signal or a failure, the node may still be dying. Its successor would then find the ports taken.
        if down.is_err() {
            let gone = self.await_down(&before, site, talk.cast().patience / 4, Some(&mut *report));
            let _ = interrupts.unless_interrupted(gone).await;
        }

        let played = match (down, self.start(interrupts, report).await) {
            (Ok(None), Ok(())) => return interrupts.unless_interrupted(self.await_node(&before, site, talk, report)).await?,
            (Ok(Some(losses)), _) => Ok(losses),
            (Err(failure), _) | (Ok(None), Err(failure)) => Err(failure),
        };

        let what = format!("node {} is back", self.node);
        let back = until(&what, talk.cast().patience, Some(&mut *report), async || self.is_back(site).await);
        if interrupts.unless_interrupted(back).await.flatten().is_err() {
            report.note(format!("NODE {} IS NOT BACK YET; check it with `conclave cluster status`, and start it", self.node));
        }
        played
    }

    async fn prepare(&self, site: &Site, talk: &mut Talk, report: &mut Report) -> Result<Before, String> {
        talk.go_on(MARGIN).await?;
        let nodes = site.nodes_of(talk.cast()).await?;
        if !nodes.contains(&Some(self.node)) {
            report.note(format!("node {} has no client of the drill, so none has to come back", self.node));
        }

        let may_stop = async || {
            let status = site.status().await?;
            let incarnation = self.line(&status)?.incarnation;
            let objections = [status.faults(), site.ask(CanStop { node: self.node }).await?.reasons].concat();
            objections.into_iter().next().map_or(Ok(incarnation), Err)
        };
        let what = format!("node {} can be stopped", self.node);
        let incarnation = talk.during(until(&what, WAIT_MAX, Some(report), may_stop)).await??;
        site.check_alone(talk.cast()).await?;
        Ok(Before { incarnation, nodes })
    }

    /// Returns the findings if a message has not arrived without the node. One that comes only with its return counts as lost.
    async fn keep_down(
        &self,
        killing: &mut Child,
        before: &Before,
        site: &Site,
        talk: &mut Talk,
        time: Duration,
    ) -> Result<Option<Findings>, String> {
        let ended = talk.during(finish(killing)).await.map_err(|failure| self.blame(before, failure))?;

        // The command can fail although it has worked: `ssh HOST poweroff -f` does.
        let limit = if ended.is_ok() { talk.cast().patience } else { talk.cast().patience / 4 };
        let gone = talk.during(self.await_down(before, site, limit, None)).await;
        match (gone.map_err(|failure| self.blame(before, failure))?, ended) {
            (Ok(()), _) => {}
            (Err(_), Err(cause)) => return Err(format!("the command of --kill {cause}, and node {} still runs", self.node)),
            (Err(late), Ok(())) => return Err(format!("{late}; check the command of --kill")),
        }

        let clients = Vec::from_iter((0..before.nodes.len()).filter(|client| before.nodes[*client] == Some(self.node)));
        talk.await_return(&clients).await.map_err(|failure| self.blame(before, failure))?;
        talk.go_on(time).await?;
        let is_complete = talk.settle().await?;
        Ok((!is_complete).then(|| talk.take_findings()))
    }

    async fn await_down(&self, before: &Before, site: &Site, limit: Duration, report: Option<&mut Report>) -> Result<(), String> {
        let has_gone = async || match site.status().await {
            Ok(status) => {
                let line = self.line(&status)?;
                (line.is_away() || line.incarnation > before.incarnation).then_some(()).ok_or_else(|| "it still runs".to_owned())
            }
            Err(_) if self.is_local => Ok(()),
            Err(cause) => Err(cause),
        };
        until(&format!("node {} is down", self.node), limit, report, has_gone).await
    }

    /// A signal at the terminal also ends the command, and so can a closed pipe. Neither reaches its second run.
    async fn start(&self, interrupts: &mut Interrupts, report: &mut Report) -> Result<(), String> {
        let run = async |command: &mut Command| {
            let mut command = command.spawn().map_err(|cause| format!("cannot run /bin/sh: {cause}"))?;
            finish(&mut command).await.map_err(|cause| format!("the command of --start {cause}"))
        };

        report.say(&format!("starting node {}: {}", self.node, self.start));
        let first = interrupts.unless_interrupted(run(&mut shell(&self.start))).await;
        if first == Ok(Ok(())) {
            return Ok(());
        }

        report.say(&format!("starting node {} once more", self.node));
        let mut detached = shell(&self.start);
        detached.process_group(0).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let second = run(&mut detached).await;
        first.and(second)
    }

    /// A node that was only frozen or cut off may keep its incarnation.
    async fn is_back(&self, site: &Site) -> Result<(), String> {
        let status = site.status().await?;
        match status.faults().into_iter().next() {
            Some(fault) => Err(fault),
            None if status.view().has_caught_up(self.node) => Ok(()),
            None => Err("it has not caught up".to_owned()),
        }
    }

    async fn await_node(&self, before: &Before, site: &Site, talk: &mut Talk, report: &mut Report) -> Result<Findings, String> {
        talk.speak();
        let what = format!("node {} is back", self.node);
        talk.during(until(&what, WAIT_MAX, Some(report), async || self.is_back(site).await)).await??;
        talk.go_on(MARGIN).await?;
        talk.settle().await?;

        // A service manager can restart the node so soon that its clients need no other.
        if self.has_all(&before.nodes) && self.has_all(&site.nodes_of(talk.cast()).await?) {
            return Err(self.blame(before, format!("the clients came back only to node {} itself", self.node)));
        }
        Ok(talk.take_findings())
    }

    /// Adds the likely cause to the failure of a client.
    fn blame(&self, before: &Before, failure: String) -> String {
        if !self.has_all(&before.nodes) {
            return failure;
        }
        format!("{failure}\n  all clients were at node {}: the load balancer or the DNS may know only this node", self.node)
    }

    fn has_all(&self, nodes: &[Option<u32>]) -> bool {
        nodes.iter().all(|node| *node == Some(self.node))
    }

    fn line<'a>(&self, status: &'a ClusterStatus) -> Result<&'a NodeRow, String> {
        status.nodes.iter().find(|line| line.node == self.node).ok_or_else(|| format!("there is no node {}", self.node))
    }
}

/// A typo in `--start` would show only while the node is down. Other braces belong to the shell, as in `${HOME}` or `{print}`.
fn misspelt_placeholder(command: &str) -> Option<&str> {
    let openings = command.match_indices('{').map(|(at, _)| at).filter(|at| !command[..*at].ends_with('$'));
    let mut words = openings.filter_map(|at| Some(command[at + 1..].split_once('}')?.0));
    words.find(|word| ["node", "host", "address"].iter().any(|known| strsim::osa_distance(&word.to_lowercase(), known) <= 1))
}

/// The command's output goes to standard error, because standard output may be for the JSON.
fn shell(line: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    command.arg("-c").arg(line).stdout(io::stderr()).kill_on_drop(true);
    command
}

/// The error continues a sentence about the command.
async fn finish(command: &mut Child) -> Result<(), String> {
    let ended: io::Result<ExitStatus> = timeout(WAIT_MAX, command.wait()).await.unwrap_or_else(|late| Err(late.into()));
    match ended {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(format!("has failed ({status})")),
        Err(cause) => Err(format!("has failed ({cause})")),
    }
}

async fn until<T>(
    what: &str,
    limit: Duration,
    mut report: Option<&mut Report>,
    attempt: impl AsyncFn() -> Result<T, String>,
) -> Result<T, String> {
    let began = Instant::now();
    loop {
        let why = match attempt().await {
            Ok(found) => return Ok(found),
            Err(why) => why,
        };
        if began.elapsed() > limit {
            return Err(format!("timed out after {} s waiting until {what}: {why}", limit.as_secs()));
        }

        if let Some(report) = &mut report {
            report.progress(&format!("waiting until {what}: {why}"));
        }
        sleep(AGAIN).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_near_miss_of_a_placeholder_is_a_typo() {
        let table = [("ssh {hots} x", Some("hots")), ("{a,b} {NODE}", Some("NODE")), ("${host} awk '{print}' {", None)];
        for (command, expected) in table {
            assert_eq!(misspelt_placeholder(command), expected, "{command}");
        }
    }
}
