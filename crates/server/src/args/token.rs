//! `conclave token`.

use clap::{Args, Subcommand};

use super::{AsJson, WhichNode};

/// The arguments of `conclave token`.
#[derive(Args, Debug)]
pub struct Token {
    #[command(subcommand)]
    pub command: TokenCommand,
    #[command(flatten)]
    pub node: WhichNode,
}

/// What can be done with tokens.
#[derive(Subcommand, Debug)]
pub enum TokenCommand {
    /// Create a token and print it; it cannot be shown again
    Add {
        /// A name for the program that will use it, such as billing
        name: String,
        /// Comma-separated permissions: rooms, messages, accounts, cluster
        #[arg(long, value_name = "RIGHTS", required = true, value_delimiter = ',')]
        may: Vec<String>,
        /// The number of days until the token expires
        #[arg(long, value_name = "DAYS", default_value_t = 90, value_parser = clap::value_parser!(u32).range(1..=3650))]
        days: u32,
    },
    /// List the tokens, without their secrets
    List(AsJson),
    /// Delete a token, which revokes it on all nodes
    Del {
        /// The name of the token
        name: String,
    },
}
