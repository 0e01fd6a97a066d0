//! `conclave trash`: lists, undoes and erases what waits for `undo_hours`.

use clap::Subcommand;
use conclave_xmpp::Feature;

use crate::admin::call::{CliError, obtain};
use crate::admin::cluster::units::{bytes, span};
use crate::admin::operations::trash::{TrashErase, TrashItems, TrashLine, TrashUndo};
use crate::args::{AsJson, NodeArgs, WhichNode};
use crate::cli::listing;
use crate::complaint::complain;
use crate::terminal;

#[derive(Subcommand, Debug)]
pub enum TrashCommand {
    /// List the rooms that have ended, and the data that limits hide
    List(AsJson),
    /// Bring a room back with its options, affiliations and messages, or set a lowered limit back
    Undo(TrashUndo),
    /// Erase a room, or what a limit hides, now. This is final
    Erase(TrashUndo),
}

pub fn run(NodeArgs { command, node }: &NodeArgs<TrashCommand>) -> Result<String, CliError> {
    match command {
        TrashCommand::List(form) => listing::print(&list(node, None)?, form, "the trash is empty", describe),
        TrashCommand::Undo(request) => Ok(terminal::line(&obtain(node, request)?.text)),
        TrashCommand::Erase(request) => Ok(terminal::line(&obtain(node, &TrashErase(request.clone()))?.text)),
    }
}

fn list(node: &WhichNode, room: Option<&str>) -> Result<Vec<TrashLine>, CliError> {
    listing::all(node, |after| TrashItems { after, room: room.map(str::to_owned), ..TrashItems::default() })
}

fn describe(line: &TrashLine) -> String {
    let name = if line.id == line.name { line.id.clone() } else { format!("{} {}", line.id, line.name) };
    format!("{name}: {}; {}, erased in {}", line.cause, size(line), span(line.seconds_left))
}

fn size(line: &TrashLine) -> String {
    let size = bytes(line.bytes);
    match line.silent_nodes.as_slice() {
        [] => size,
        [node] => format!("at least {size} (no answer from node {node})"),
        nodes => format!("at least {size} (no answer from {} nodes)", nodes.len()),
    }
}

/// Runs a command that destroys `room`, and says how to undo that, or that nothing can.
pub(super) fn with_warning<T>(
    node: &WhichNode,
    room: &str,
    command: impl FnOnce() -> Result<T, CliError>,
) -> Result<T, CliError> {
    let output = with_advice(node, room, command)?;

    let level = Feature::Trash.level();
    if matches!(list(node, Some(room)), Err(CliError::Refused(text)) if text.contains("feature level")) {
        complain(&format!("below feature level {level}, the cluster has no trash, so the room is erased"));
    }
    Ok(output)
}

/// Runs a command that may end `room`, and says how to undo that. An older cluster has no trash.
pub(super) fn with_advice<T>(node: &WhichNode, room: &str, command: impl FnOnce() -> Result<T, CliError>) -> Result<T, CliError> {
    let newest = || list(node, Some(room)).map(|mut lines| lines.pop());
    let before = newest().map(|line| line.map(|line| line.id));
    let output = command()?;

    if let Ok(earlier) = before
        && let Ok(Some(line)) = newest()
        && earlier.as_ref() != Some(&line.id)
    {
        let hours = line.seconds_left.div_ceil(3600);
        complain(&format!("the room waits in the trash for {hours} h: `conclave trash undo {}`", line.id));
    }
    Ok(output)
}
