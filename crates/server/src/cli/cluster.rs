//! `conclave cluster`: creates a cluster, adds and removes nodes, and shows its status.

mod drain;
mod events;
mod figures;
pub(super) mod polling;
mod remove;
mod roll;
mod startup;
mod table;
#[cfg(test)]
mod tests;
mod upgrade;
mod verify;
mod wait;

use std::io::Write;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use conclave_config::Need;
use conclave_node::membership;
use conclave_node::storage::{archives, new_history};
use conclave_raft::OpenError;

pub(super) use self::drain::drain_for_restart;
pub(super) use self::wait::await_local_node;
use conclave_daemon::admin::call::{CliError, obey, obtain};
use conclave_daemon::admin::cluster::ClusterHealth;
use conclave_daemon::admin::operations::cluster::{Invite, RepairTime};
use conclave_daemon::admin::operations::undrain::Undrain;
use conclave_daemon::args::WhichNode;
use conclave_daemon::terminal;

use crate::args::{AsJson, NodeArgs};
use crate::cli::{first_line, listing};

#[derive(Subcommand, Debug)]
pub enum ClusterCommand {
    /// Initialize the first node of a new cluster; run this before the node's first start
    Init(ClusterInit),
    /// Print a single-use token with which a new node can join
    Invite(Invite),
    /// Join the local node to a cluster; run this before the node's first start
    Join(ClusterJoin),
    /// Show the nodes and their versions, the feature level, the shard leaders and any problems. Exits with 1 if some rooms or
    /// accounts are unavailable
    Status(AsJson),
    /// Move leadership and clients off a node before it is stopped, upgraded or removed
    Drain(drain::ClusterDrain),
    /// End a drain: the node restarts itself, and takes clients and leadership again
    Undrain {
        #[command(flatten)]
        request: Undrain,
        /// The timeout for the node to come back, in seconds
        #[arg(long, value_name = "SECONDS", default_value_t = 600)]
        timeout: u64,
    },
    /// Check whether a node can be stopped safely now. Exits with 0 if it can, otherwise with 1 and the reasons
    CanStop {
        /// The node number [default: the local node]
        node: Option<u32>,
    },
    /// Wait until the cluster is healthy, the needed moves of replicas have ended, and the given node has caught up. Alarms do not
    /// count. Without a node, exits with 1 if a move is blocked
    Wait(wait::ClusterWait),
    /// Do a rolling restart or upgrade: drain each node in turn, run a command, and wait until the node is back
    #[command(after_help = roll::HELP)]
    Roll(roll::ClusterRoll),
    /// Read all archives and uploaded files on all nodes, and repair damage from other replicas. Exits with 1 if any data stays
    /// unchecked or unrepaired
    Verify(verify::ClusterVerify),
    /// Show recent cluster events, such as failovers and their causes
    Events(AsJson),
    /// Permanently remove a node; its number is never reused
    Remove(remove::ClusterRemove),
    /// Raise the feature level to the highest that all nodes support; run this after upgrading all of them. Nodes of older
    /// versions can then no longer join or rejoin
    Upgrade,
    /// Take the time of the shards back to the present, after a wrong clock has put it ahead. Messages keep their dates
    RepairTime(RepairTime),
    /// Discard data that disk corruption has made unreadable; only for a stopped node that has no peers. The damaged
    /// files are kept
    AcceptLoss {
        /// Discard and delete only the unreadable messages in room archives. Works on any stopped node. After its next start,
        /// the node gets back what other nodes have
        #[arg(long)]
        archives: bool,
    },
}

#[derive(Args, Debug)]
pub struct ClusterInit {
    /// The number of shards; cannot be changed later [default: from the node's settings, else 16]
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub shards: Option<u16>,
    /// The number of nodes that must join before rooms are served [default: from the node's settings, else 1]
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub initial_nodes: Option<u32>,
    /// The address at which other nodes will connect to this one, such as 10.0.0.1:7400; not needed for a single node
    #[arg(long, value_name = "HOST:PORT")]
    pub peer: Option<String>,
}

#[derive(Args, Debug)]
pub struct ClusterJoin {
    /// The token that `cluster invite` printed
    #[arg(required_unless_present = "token_file", conflicts_with = "token_file")]
    pub token: Option<String>,
    /// Read the token from the first line of this file (- for standard input); on the command line, other local users can see it
    #[arg(long, value_name = "FILE")]
    pub token_file: Option<PathBuf>,
}

pub fn run(NodeArgs { command, node }: &NodeArgs<ClusterCommand>, out: &mut impl Write) -> Result<(), CliError> {
    match command {
        ClusterCommand::Init(init) => make(init, node, out),
        ClusterCommand::Join(join) => enter(join, node, out),
        // Print nothing but the token, because the output is meant for a file or a pipe.
        ClusterCommand::Invite(request) => writeln!(out, "{}", obtain(node, request)?.token).map_err(CliError::Output),
        ClusterCommand::Status(form) => status(form, node, out),
        ClusterCommand::Drain(drain) => drain::drain(drain, node, out),
        ClusterCommand::Undrain { request, timeout } => drain::undrain(request, *timeout, node, out),
        ClusterCommand::CanStop { node: number } => drain::can_stop(*number, node, out),
        ClusterCommand::Wait(asked) => wait::wait(asked, node, out),
        ClusterCommand::Roll(roll) => roll::roll(roll, node, out),
        ClusterCommand::Verify(asked) => verify::verify(asked, node, out),
        ClusterCommand::Events(form) => events::show(form, node, out),
        ClusterCommand::Remove(asked) => remove::remove(asked, node, out),
        ClusterCommand::Upgrade => upgrade::run(node, out),
        ClusterCommand::RepairTime(request) => obey(node, request, out),
        ClusterCommand::AcceptLoss { archives } => accept_loss(node, *archives, out),
    }
}

/// The data directory, for a command that writes to it.
fn usable_directory(node: &WhichNode) -> Result<PathBuf, CliError> {
    let dir = node.directory()?;
    conclave_daemon::run::data_directory::check(&dir).map_err(CliError::Refused)?;
    Ok(dir)
}

fn make(init: &ClusterInit, node: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let dir = usable_directory(node)?;
    if let Some(peer) = init.peer.as_ref().filter(|peer| !conclave_config::is_host_and_port(peer)) {
        let text = format!("\"{peer}\" is not a valid peer address: expected HOST:PORT, such as \"10.0.0.1:7400\"");
        return Err(CliError::Refused(text));
    }
    let made = membership::init(&dir, init.shards, init.initial_nodes, init.peer.clone());
    made.map_err(|error| CliError::Refused(error.to_string()))?;
    say(out, &format!("{} is the first node of a new cluster; start it with `conclave serve`", dir.display()))
}

fn enter(join: &ClusterJoin, node: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let dir = usable_directory(node)?;
    let token = match (&join.token, &join.token_file) {
        (Some(token), _) => token.clone(),
        (None, Some(path)) => first_line::read(path).map_err(|cause| {
            CliError::Refused(format!("cannot read the token from {}: {}", path.display(), Need::Read.explain(path, &cause)))
        })?,
        (None, None) => String::new(),
    };
    let token = membership::join(&dir, &token).map_err(|error| CliError::Refused(error.to_string()))?;
    let (dir, node, address) = (dir.display(), token.node(), token.address());
    say(
        out,
        &format!("{dir} is node {node} now; start it with `conclave serve`. The other nodes will connect to it at {address}"),
    )
}

/// Runs `cluster accept-loss`, which discards corrupt data. Error messages about damaged files recommend this command.
fn accept_loss(node: &WhichNode, only_archives: bool, out: &mut impl Write) -> Result<(), CliError> {
    let (dir, failed) = (usable_directory(node)?, |error: &dyn std::fmt::Display| CliError::Refused(error.to_string()));
    let loss = (!only_archives).then(|| conclave_raft::accept_loss(&membership::raft_dir(&dir)));
    let loss = loss.transpose().map_err(|error| match error {
        OpenError::Damaged { .. } => failed(&format!("{error}. If only an archive is damaged, add --archives instead")),
        other => refused_loss(other),
    })?;
    // `stopped` locks the data directory, so that the node cannot start while its archives are changed.
    let stopped = conclave_raft::Stopped::open(&membership::raft_dir(&dir)).map_err(refused_loss)?;
    let lost = archives::accept_loss(&dir, loss.as_ref().map(|_| &stopped)).map_err(|error| failed(&error))?;
    let must_jump = !only_archives && new_history::is_due(&dir);

    match loss {
        Some(loss) if must_jump && loss.lost.is_empty() => say(out, "Completing an interrupted repair.")?,
        Some(loss) if lost.is_empty() || !loss.lost.is_empty() => loss.to_string().lines().try_for_each(|line| say(out, line))?,
        None if lost.is_empty() => say(out, "The archives are intact; nothing was discarded.")?,
        _ => {}
    }
    lost.iter().try_for_each(|damage| say(out, &format!("Discarded from a room archive: {damage}")))?;

    // The report comes first, because a repeated command could not give it.
    if must_jump {
        new_history::begin_after_loss(&dir, stopped).map_err(CliError::Refused)?;
    }
    Ok(())
}

fn refused_loss(error: OpenError) -> CliError {
    CliError::Refused(match error {
        OpenError::InUse { dir } => format!("{}: another process uses this directory; stop the node first", dir.display()),
        other => other.to_string(),
    })
}

fn status(form: &AsJson, node: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let (text, failure) = match drain::status(node) {
        Ok(status) => (
            if form.json { listing::json(&status)? } else { table::of(&status) },
            (status.health == ClusterHealth::Unavailable)
                .then_some("some rooms or accounts are unavailable; see the status for the reasons"),
        ),
        Err(CliError::Starting(starting)) => (
            if form.json { listing::json(&startup::object(&starting))? } else { startup::table(&starting) },
            Some("this node does not serve yet; see the status for what it waits for"),
        ),
        Err(error) => return Err(error),
    };
    out.write_all(text.as_bytes()).map_err(CliError::Output)?;
    failure.map_or(Ok(()), |why| Err(CliError::NotNow(why.to_owned())))
}

fn say(out: &mut impl Write, text: &str) -> Result<(), CliError> {
    out.write_all(terminal::line(text).as_bytes()).map_err(CliError::Output)
}
