//! `conclave session`: lists and closes client sessions.

use clap::Subcommand;
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::node_states::parked::remark;
use conclave_daemon::admin::operations::sessions::{SessionEnd, SessionList, SessionsEnded};

use crate::args::{AsJson, NodeArgs};
use crate::cli::listing;
use crate::plural::counted;

#[derive(Subcommand, Debug)]
pub enum SessionCommand {
    /// List the sessions on all nodes
    List {
        /// Only the sessions of this account
        #[arg(long, value_name = "NAME")]
        account: Option<String>,
        /// Also say whether each session is parked: it has lost its connection, and waits for its client
        #[arg(long)]
        parked: bool,
        #[command(flatten)]
        form: AsJson,
    },
    /// Close a session; its client can log in again
    End(SessionEnd),
}

pub fn run(NodeArgs { command, node }: &NodeArgs<SessionCommand>) -> Result<String, CliError> {
    Ok(match command {
        SessionCommand::List { account, parked, form } => {
            let request = |after| SessionList { after, account: account.clone(), parked: *parked };
            let sessions = listing::all(node, request)?;
            listing::print(&sessions, form, "there are no sessions", |line| {
                format!("{} on node {}{}", line.jid, line.node, remark(line.parked))
            })?
        }
        SessionCommand::End(request) => {
            let SessionsEnded { sessions } = obtain(node, request)?;
            format!("{} closed\n", counted(sessions, "session"))
        }
    })
}
