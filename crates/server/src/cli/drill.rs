//! `conclave drill`.

use std::error::Error;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use conclave_config::is_host_and_port;
use conclave_daemon::args::WhichNode;
use tokio::runtime::Runtime;

use super::question::confirm;
use crate::args::AsJson;
use crate::drill::live::{Commands, LiveDrill, Outage};
use crate::drill::report::Report;
use crate::drill::scripts::ScriptDrill;

pub(super) const HELP: &str = "\
With scripts, the drill starts throwaway nodes on loopback. It plays each script, and then plays it again for each of its steps, \
with the room's home killed after that step. A script that names its own faults is played once, as written. The Debian package \
has examples in /usr/share/doc/conclave/examples/drills.

With --live, run it on a node of a real cluster. Temporary accounts talk in a hidden room of each shard. With --kill and \
--start, it takes each node down in turn, and the real clients of that node lose their connections too. COMMAND runs in a \
shell on this machine. In it, {node} is replaced with the node number, {address} with the node's peer address, and {host} \
with the host of that address. Example:

  conclave drill --live --kill 'ssh {host} systemctl kill --signal=KILL conclave' --start 'ssh {host} systemctl start conclave'

Exits with 0 only if everything has passed.";

const OF_SCRIPTS: &str = "Options for scripts";
const OF_LIVE: &str = "Options for --live";

#[derive(Args, Debug)]
pub struct DrillArgs {
    /// Scansion scripts, or folders of them. Required without --live
    #[arg(value_name = "SCRIPT", required_unless_present = "live", conflicts_with_all = OF_LIVE_ONLY)]
    scripts: Vec<PathBuf>,
    /// Drill the running cluster of this machine's node
    #[arg(long, conflicts_with_all = ["nodes", "settings", "logs"])]
    live: bool,
    /// How long a client waits for a stanza, or tries to come back, in seconds [default: 20; with --live, 60]
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..=3600))]
    timeout: Option<u64>,
    #[command(flatten)]
    form: AsJson,
    /// Also write the results to this file, as JUnit XML
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    #[command(flatten)]
    which: WhichNode,

    /// The number of throwaway nodes, from 3 to 9
    #[arg(long, value_name = "NUMBER", default_value_t = 3, help_heading = OF_SCRIPTS)]
    #[arg(value_parser = clap::value_parser!(u16).range(3..=9))]
    nodes: u16,
    /// A settings file. The nodes take only what shapes behaviour, such as limits, permissions and room defaults
    #[arg(long, value_name = "FILE", help_heading = OF_SCRIPTS)]
    settings: Option<PathBuf>,
    /// The folder for the nodes' logs [default: a temporary one, which stays after a failure]
    #[arg(long, value_name = "DIR", help_heading = OF_SCRIPTS)]
    logs: Option<PathBuf>,

    /// Where the clients connect to, with STARTTLS; can be repeated [default: what the DNS says of the domain]
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = host_and_port, help_heading = OF_LIVE)]
    at: Vec<String>,
    /// A PEM file with the CAs that the clients trust [default: those of the system]
    #[arg(long, value_name = "FILE", help_heading = OF_LIVE)]
    ca_file: Option<PathBuf>,
    /// How long the clients talk, and how long each node stays down, in seconds
    #[arg(long = "for", value_name = "SECONDS", default_value_t = 5, help_heading = OF_LIVE)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// The command that takes a node down
    #[arg(long, value_name = "COMMAND", requires = "start", help_heading = OF_LIVE)]
    kill: Option<String>,
    /// The command that starts that node again
    #[arg(long, value_name = "COMMAND", requires = "kill", help_heading = OF_LIVE)]
    start: Option<String>,
    /// Take down only this node; can be repeated
    #[arg(long, value_name = "NUMBER", requires = "kill", help_heading = OF_LIVE)]
    node: Vec<u32>,
    /// Do not ask before taking nodes down
    #[arg(long, help_heading = OF_LIVE)]
    yes: bool,
}

const OF_LIVE_ONLY: [&str; 10] = ["live", "at", "ca_file", "seconds", "kill", "start", "node", "yes", "dir", "config"];

/// A step's timeout outlasts `node_silent_ms` and an election, on a busy machine too.
const STEP_SECONDS: u64 = 20;

/// The health check of a load balancer can take 15 s to notice a silent node, and a client needs some attempts after that.
const LIVE_SECONDS: u64 = 60;

pub(super) fn run(asked: &DrillArgs) -> Result<(), Box<dyn Error>> {
    let mut report = Report::new(asked.form.json, asked.junit.as_deref())?;
    let runtime = Runtime::new()?;
    let drilled =
        if asked.live { runtime.block_on(live(asked, &mut report)) } else { runtime.block_on(scripts(asked, &mut report)) };
    // A request to a frozen node may still block a thread.
    runtime.shutdown_background();
    if let Err(refusal) = drilled {
        // The refusal matters more than a failed write.
        let _ = report.refuse(refusal.to_string());
        return Err(refusal);
    }

    let has_passed = report.has_passed();
    report.finish().map_err(|cause| format!("cannot write the results: {cause}"))?;
    if has_passed { Ok(()) } else { Err("the drill has failed".into()) }
}

async fn scripts(asked: &DrillArgs, report: &mut Report) -> Result<(), Box<dyn Error>> {
    let drill = ScriptDrill {
        paths: &asked.scripts,
        nodes: asked.nodes,
        settings: asked.settings.as_deref(),
        logs: asked.logs.as_deref(),
        timeout: Duration::from_secs(asked.timeout.unwrap_or(STEP_SECONDS)),
    };
    drill.run(report).await
}

async fn live(asked: &DrillArgs, report: &mut Report) -> Result<(), Box<dyn Error>> {
    let drill = LiveDrill {
        dir: asked.which.directory()?,
        at: &asked.at,
        ca_file: asked.ca_file.as_deref(),
        time: Duration::from_secs(asked.seconds),
        patience: Duration::from_secs(asked.timeout.unwrap_or(LIVE_SECONDS)),
        commands: asked.kill.as_deref().zip(asked.start.as_deref()).map(|(kill, start)| Commands { kill, start }),
        nodes: &asked.node,
    };
    let prepared = drill.prepare().await?;

    if !prepared.outages.is_empty() {
        report.say("The drill takes these nodes down, one after the other. Their real clients lose their connections too.");
        for Outage { node, kill, start, .. } in &prepared.outages {
            report.say(&format!("  node {node}: {kill}\n    then: {start}"));
        }
        if !asked.yes {
            confirm("Go on?").map_err(|refusal| format!("{refusal}; --yes skips the question"))?;
        }
    }
    prepared.run(report).await
}

fn host_and_port(text: &str) -> Result<String, String> {
    is_host_and_port(text).then(|| text.to_owned()).ok_or_else(|| "expected HOST:PORT, such as chat.example.org:5222".to_owned())
}
