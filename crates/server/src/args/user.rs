//! `conclave user`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::{AsJson, WhichNode};

/// The arguments of `conclave user`.
#[derive(Args, Debug)]
pub struct User {
    #[command(subcommand)]
    pub command: UserCommand,
    #[command(flatten)]
    pub node: WhichNode,
}

/// What can be done with accounts.
#[derive(Subcommand, Debug)]
pub enum UserCommand {
    /// Create an account
    Add(WithPassword),
    /// Change the password of an account
    Passwd(WithPassword),
    /// Delete an account and close its sessions
    Del {
        /// romeo or romeo@example.org
        name: String,
    },
    /// List all accounts, one per line
    List,
    /// Check the password of an account. Exits with 0 if it matches, otherwise with 1
    Check(WithPassword),
    /// List the rooms that an account has joined or is affiliated with
    Rooms {
        /// romeo or romeo@example.org
        name: String,
        #[command(flatten)]
        form: AsJson,
    },
}

/// An account and a password.
#[derive(Args, Debug)]
pub struct WithPassword {
    /// romeo or romeo@example.org
    pub name: String,
    /// Read the password from the first line of this file (- for standard input)
    #[arg(long, value_name = "FILE")]
    pub password_file: Option<PathBuf>,
}
