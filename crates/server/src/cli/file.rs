//! `conclave file`: deletes uploaded files.

use clap::Subcommand;
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::operations::files::FileDelete;

use crate::args::NodeArgs;

#[derive(Subcommand, Debug)]
pub enum FileCommand {
    /// Put a file into the trash, and print who uploaded it
    Delete(FileDelete),
}

pub fn run(NodeArgs { command, node }: &NodeArgs<FileCommand>) -> Result<String, CliError> {
    let FileCommand::Delete(request) = command;
    Ok(obtain(node, request)?.text + "\n")
}
