//! `conclave file`: deletes uploaded files.

use std::io::Write;

use clap::{Args, Subcommand};

use crate::admin::call::{CliError, obtain};
use crate::admin::operations::files::FileDelete;
use crate::args::WhichNode;

#[derive(Args, Debug)]
pub struct FileArgs {
    #[command(subcommand)]
    pub command: FileCommand,
    #[command(flatten)]
    pub node: WhichNode,
}

#[derive(Subcommand, Debug)]
pub enum FileCommand {
    /// Delete a file on all nodes, and print who uploaded it
    Delete(FileDelete),
}

pub fn run(asked: FileArgs, out: &mut impl Write) -> Result<(), CliError> {
    let FileCommand::Delete(request) = asked.command;
    writeln!(out, "{}", obtain(&asked.node, &request)?.text).map_err(CliError::Output)
}
