//! `conclave session`.

use clap::{Args, Subcommand};

use super::{AsJson, WhichNode};

/// The arguments of `conclave session`.
#[derive(Args, Debug)]
pub struct Session {
    #[command(subcommand)]
    pub command: SessionCommand,
    #[command(flatten)]
    pub node: WhichNode,
}

/// What can be done with sessions.
#[derive(Subcommand, Debug)]
pub enum SessionCommand {
    /// List the sessions on all nodes
    List(AsJson),
    /// Close a session; its client can log in again
    End {
        /// romeo@example.org/phone, or romeo@example.org for all sessions of the account
        jid: String,
    },
}
