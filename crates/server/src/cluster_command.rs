//! `conclave cluster`: makes a cluster, adds and removes nodes, and shows its state.

mod events;
mod figures;
mod removing;
mod rolling;
mod starting;
mod stopping;
mod table;
#[cfg(test)]
mod tests;
mod waiting;

use std::fmt;
use std::io::{self, Write};
use std::path::PathBuf;

use conclave_node::{archives, membership};

use crate::admin::asking::{AskError, connect};
use crate::admin::cluster::{Health, Upgraded};
use crate::admin::{Answer, Ask};
use crate::args::{AsJson, Cluster, ClusterCommand, ClusterInit, ClusterJoin, WhichNode};
use crate::{first_line, listing, terminal};

/// Why a command failed.
#[derive(Debug)]
pub enum ClusterError {
    /// The node cannot be asked, or refuses.
    Ask(AskError),
    /// The file of the token cannot be read.
    TokenFile(PathBuf, io::Error),
    /// The directory cannot become a node.
    Directory(String),
    /// It is not so now, or not in time. The text says why.
    NotNow(String),
    /// The status was shown, but the cluster does not serve everything.
    Unavailable,
}

/// Carries out a command, and prints the result.
pub fn run(cluster: &Cluster, out: &mut impl Write) -> Result<(), ClusterError> {
    let node = &cluster.node;
    match &cluster.command {
        ClusterCommand::Init(init) => make(init, node, out),
        ClusterCommand::Join(join) => enter(join, node, out),
        ClusterCommand::Invite { peer } => invite(peer, node, out).map_err(ClusterError::Ask),
        ClusterCommand::Status(form) => status(form, node, out),
        ClusterCommand::Drain(drain) => stopping::drain(drain, node, out),
        ClusterCommand::Undrain { node: number, force, timeout } => stopping::undrain(*number, *force, *timeout, node, out),
        ClusterCommand::CanStop { node: number } => stopping::can_stop(*number, node, out),
        ClusterCommand::Wait { node: number, timeout } => waiting::wait(*number, *timeout, node, out),
        ClusterCommand::Roll(roll) => rolling::roll(roll, node, out),
        ClusterCommand::Events(form) => events::show(form, node, out).map_err(ClusterError::Ask),
        ClusterCommand::Remove { node: number, wait, timeout } => removing::remove(*number, wait.then_some(*timeout), node, out),
        ClusterCommand::Upgrade => upgrade(node, out).map_err(ClusterError::Ask),
        ClusterCommand::RepairTime { accept_clocks } => {
            crate::upkeep_command::obey(node, &Ask::RepairTime { accept_clocks: *accept_clocks }, out).map_err(ClusterError::Ask)
        }
        ClusterCommand::AcceptLoss { archives } => accept_loss(node, *archives, out),
    }
}

fn make(init: &ClusterInit, node: &WhichNode, out: &mut impl Write) -> Result<(), ClusterError> {
    let dir = directory(node)?;
    if let Some(peer) = init.peer.as_ref().filter(|peer| !membership::is_address(peer)) {
        let text = format!("\"{peer}\" is not a valid peer address: expected HOST:PORT, such as \"10.0.0.1:7400\"");
        return Err(ClusterError::Directory(text));
    }
    let made = membership::init(&dir, init.shards, init.initial_nodes, init.peer.clone());
    made.map_err(|error| ClusterError::Directory(error.to_string()))?;
    say(out, &format!("{} is the first node of a new cluster; start it with `conclave serve`", dir.display()))
}

fn enter(join: &ClusterJoin, node: &WhichNode, out: &mut impl Write) -> Result<(), ClusterError> {
    let dir = directory(node)?;
    let token = match (&join.token, &join.token_file) {
        (Some(token), _) => token.clone(),
        (None, Some(path)) => first_line::read(path).map_err(|cause| ClusterError::TokenFile(path.clone(), cause))?,
        (None, None) => String::new(),
    };
    let token = membership::join(&dir, &token).map_err(|error| ClusterError::Directory(error.to_string()))?;
    let (node, address) = (token.node(), token.address());
    say(
        out,
        &format!(
            "{} is node {node} now; start it with `conclave serve`. The other nodes will connect to it at {address}",
            dir.display()
        ),
    )
}

/// The command that error messages about damaged files name.
fn accept_loss(node: &WhichNode, only_archives: bool, out: &mut impl Write) -> Result<(), ClusterError> {
    let (dir, failed) = (directory(node)?, |error: &dyn std::fmt::Display| ClusterError::Directory(error.to_string()));
    let loss = (!only_archives).then(|| conclave_raft::accept_loss(&membership::raft_dir(&dir)));
    let loss = loss.transpose().map_err(|error| failed(&error))?;
    // While this is open, the node cannot start.
    let stopped = conclave_raft::Stopped::open(&membership::raft_dir(&dir)).map_err(|error| failed(&error))?;
    let lost = archives::accept_loss(&dir, loss.as_ref().map(|_| &stopped)).map_err(|error| failed(&error))?;
    match loss {
        Some(loss) if lost.is_empty() || !loss.lost.is_empty() => loss.to_string().lines().try_for_each(|line| say(out, line))?,
        None if lost.is_empty() => say(out, "The archives are intact; nothing was discarded.")?,
        _ => {}
    }
    lost.iter().try_for_each(|damage| say(out, &format!("Discarded from a room archive: {damage}")))
}

/// Prints nothing but the token, because the output is meant for a file or a pipe.
fn invite(peer: &str, node: &WhichNode, out: &mut impl Write) -> Result<(), AskError> {
    match connect(node)?.obtain(&Ask::Invite { peer: peer.to_owned() })? {
        Answer::Invited { token } => writeln!(out, "{token}").map_err(AskError::Output),
        _ => Err(AskError::strange()),
    }
}

fn status(form: &AsJson, node: &WhichNode, out: &mut impl Write) -> Result<(), ClusterError> {
    let (text, outcome) = match stopping::status(node) {
        Ok(status) => (
            if form.json { listing::json(&status) } else { Ok(table::of(&status)) },
            if status.health == Health::Unavailable { Err(ClusterError::Unavailable) } else { Ok(()) },
        ),
        Err(ClusterError::Ask(AskError::Starting(starting))) => (
            if form.json { listing::json(&starting::object(&starting)) } else { Ok(starting::table(&starting)) },
            Err(ClusterError::NotNow("this node does not serve yet; see the status for what it waits for".to_owned())),
        ),
        Err(error) => return Err(error),
    };
    text.and_then(|text| out.write_all(text.as_bytes()).map_err(AskError::Output)).map_err(ClusterError::Ask)?;
    outcome
}

fn upgrade(node: &WhichNode, out: &mut impl Write) -> Result<(), AskError> {
    let said = match connect(node)?.obtain(&Ask::Upgrade)? {
        Answer::Upgraded(Upgraded { from, to }) if from == to => {
            format!("the feature level is already {to}, and no node supports a higher one")
        }
        Answer::Upgraded(Upgraded { from, to }) => format!("the feature level is {to} now; it was {from}"),
        _ => return Err(AskError::strange()),
    };
    writeln!(out, "{said}").map_err(AskError::Output)
}

fn decide(node: &WhichNode, ask: &Ask, said: &str, out: &mut impl Write) -> Result<(), AskError> {
    match connect(node)?.obtain(ask)? {
        Answer::Decided => writeln!(out, "{said}").map_err(AskError::Output),
        _ => Err(AskError::strange()),
    }
}

fn directory(node: &WhichNode) -> Result<PathBuf, ClusterError> {
    node.directory().map_err(|cause| ClusterError::Ask(AskError::Settings(cause)))
}

fn say(out: &mut impl Write, text: &str) -> Result<(), ClusterError> {
    out.write_all(terminal::line(text).as_bytes()).map_err(|cause| ClusterError::Ask(AskError::Output(cause)))
}

impl fmt::Display for ClusterError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ClusterError::Ask(cause) => cause.fmt(f),
            ClusterError::TokenFile(path, cause) => write!(f, "cannot read the token from {}: {cause}", path.display()),
            ClusterError::Directory(text) => f.write_str(text),
            ClusterError::NotNow(text) => f.write_str(&terminal::escaped(text)),
            ClusterError::Unavailable => f.write_str("some rooms or accounts are unavailable; see the status for the reasons"),
        }
    }
}

impl std::error::Error for ClusterError {}
