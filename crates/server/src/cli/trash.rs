//! `conclave trash`: lists, undoes and erases what waits for `undo_hours`.

use std::io::{IsTerminal, stdin};

use clap::{Args, Subcommand};
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::cluster::units::{bytes, span};
use conclave_daemon::admin::operations::teams::replies::TeamRow;
use conclave_daemon::admin::operations::trash::{TrashErase, TrashItems, TrashRow, TrashUndo};
use conclave_daemon::args::WhichNode;
use conclave_daemon::terminal;
use conclave_xmpp::Feature;

use crate::args::{AsJson, NodeArgs};
use crate::cli::{listing, question};
use crate::complaint::complain;

/// The nodes report no size for these.
const UNMEASURED_KINDS: [&str; 2] = ["account", "group"];

#[derive(Subcommand, Debug)]
pub enum TrashCommand {
    /// List what has ended or was deleted, and the data that limits hide
    List(ListTrash),
    /// Bring an item back with its data, or set a lowered limit back
    Undo(TrashUndo),
    /// Erase an item, or what a limit hides, now. This is final
    Erase(TrashUndo),
}

#[derive(Args, Debug)]
pub struct ListTrash {
    /// Also list the temporary rooms, which end whenever their last occupant leaves
    #[arg(long)]
    temporary: bool,
    #[command(flatten)]
    form: AsJson,
}

pub fn run(NodeArgs { command, node }: &NodeArgs<TrashCommand>) -> Result<String, CliError> {
    match command {
        TrashCommand::List(ListTrash { temporary, form }) => {
            let lines = listing::all(node, |after| TrashItems { after, temporary: *temporary, ..TrashItems::default() })?;
            listing::print(&lines, form, "the trash is empty", describe)
        }
        TrashCommand::Undo(request) => Ok(terminal::line(&obtain(node, request)?.text)),
        TrashCommand::Erase(request) => Ok(terminal::line(&obtain(node, &TrashErase(request.clone()))?.text)),
    }
}

fn rooms_at(node: &WhichNode, room: &str) -> Result<Vec<TrashRow>, CliError> {
    listing::all(node, |after| TrashItems { after, room: Some(room.to_owned()), ..TrashItems::default() })
}

fn describe(line: &TrashRow) -> String {
    let name = if line.id == line.name { line.id.clone() } else { format!("{} {}", line.id, line.name) };
    let size = if UNMEASURED_KINDS.contains(&line.kind.as_str()) { String::new() } else { format!("{}, ", size(line)) };
    format!("{name}: {}; {size}erased in {}", line.cause, span(line.seconds_left))
}

fn size(line: &TrashRow) -> String {
    let size = bytes(line.bytes);
    match line.silent_nodes.as_slice() {
        [] => size,
        [node] => format!("at least {size} (no answer from node {node})"),
        nodes => format!("at least {size} (no answer from {} nodes)", nodes.len()),
    }
}

/// The items of one kind that had this name. A node of 0.22.0 refuses the filter, and has none.
fn named(node: &WhichNode, kind: &str, name: &str) -> Result<Vec<TrashRow>, CliError> {
    let (kind, name) = (Some(kind.to_owned()), Some(name.to_owned()));
    match listing::all(node, |after| TrashItems { after, kind: kind.clone(), name: name.clone(), ..TrashItems::default() }) {
        Err(CliError::Refused(_)) => Ok(Vec::new()),
        listed => listed,
    }
}

/// At a terminal, asks before a new account erases a deleted one. Returns the output of the undo, if the operator prefers that.
pub(super) fn offer_undo_of_account(node: &WhichNode, name: &str) -> Result<Option<String>, CliError> {
    if !stdin().is_terminal() {
        return Ok(None);
    }
    let Some(TrashRow { id, name, cause, .. }) = named(node, "account", name)?.pop() else { return Ok(None) };

    if question::ask(&terminal::escaped(&format!("{name} was {cause}, and is in the trash. Bring it back instead?"))) {
        return Ok(Some(terminal::line(&obtain(node, &TrashUndo { item: id })?.text)));
    }
    question::confirm("Erase it for ever, and create a new account?").map(|()| None)
}

/// Says how to undo the deletion of a group, or that nothing can.
pub(super) fn advise_on_group(node: &WhichNode, group: &TeamRow) {
    let Ok(lines) = named(node, "group", &group.name) else { return };

    match lines.iter().find(|line| line.id == format!("group-{}", group.id)) {
        Some(line) => advise(line),
        None => {
            let level = Feature::AccountTrash.level();
            complain(&format!("the group is erased: `undo_hours` is 0, or the cluster is below feature level {level}"));
        }
    }
}

fn advise(TrashRow { id, kind, seconds_left, .. }: &TrashRow) {
    let hours = seconds_left.div_ceil(3600);
    complain(&format!("the {kind} waits in the trash for {hours} h: `conclave trash undo {id}`"));
}

/// Runs a command that may end `room`, and says how to undo that.
pub(super) fn with_advice<T>(node: &WhichNode, room: &str, command: impl FnOnce() -> Result<T, CliError>) -> Result<T, CliError> {
    let newest = || rooms_at(node, room).map(|mut lines| lines.pop());
    let before = newest().map(|line| line.map(|line| line.id));
    let output = command()?;

    if let Ok(earlier) = before
        && let Ok(Some(line)) = newest()
        && earlier.as_ref() != Some(&line.id)
    {
        advise(&line);
    }
    Ok(output)
}
