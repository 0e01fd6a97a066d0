//! The arguments that several commands share, or that the layers below `cli` read.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use conclave_daemon::args::WhichNode;

/// The arguments of `conclave dev`.
#[derive(Args, Debug)]
#[group(skip)]
pub struct DevArgs {
    /// The number of nodes, from 1 to 9
    #[arg(long, value_name = "NUMBER", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=9))]
    pub nodes: u16,
    /// The directory for the data of all nodes; kept across restarts
    #[arg(
        long,
        value_name = "DIR",
        default_value = "conclave-dev",
        default_value_if("behind", "prosody", "conclave-dev-prosody")
    )]
    pub dir: PathBuf,
    /// The client port of the first node, on 127.0.0.1; node N listens on PORT + N - 1. Add 100 for direct TLS, 200 for metrics
    /// and health, 400 for WebSocket, and 502 for the HTTP API if that port is free. With 0, the system chooses all ports
    #[arg(long, value_name = "PORT", default_value_t = 5222, value_parser = clap::value_parser!(u16).range(0..=65_000))]
    pub port: u16,
    /// Create an additional account; can be repeated
    #[arg(long = "user", value_name = "NAME:PASSWORD", value_parser = named_account)]
    pub users: Vec<(String, String)>,
    /// Enable the rate limits, which are off by default. The limit for rooms takes effect only if DIR is new
    #[arg(long)]
    pub limits: bool,
    /// Also start this installed XMPP server, with the nodes as its room service. It has the accounts, and listens on PORT. DIR
    /// is then conclave-dev-SERVER by default
    #[arg(long, value_name = "SERVER")]
    pub behind: Option<DevHost>,
}

/// The servers that `conclave dev` can start as the host of its nodes.
#[derive(clap::ValueEnum, Clone, Copy, Debug)]
pub enum DevHost {
    Prosody,
}

/// A command with subcommands, and the node that they concern.
#[derive(Args, Debug)]
pub struct NodeArgs<C: Subcommand> {
    #[command(subcommand)]
    pub command: C,
    #[command(flatten)]
    pub node: WhichNode,
}

/// A request, and the node that takes it.
#[derive(Args, Debug)]
pub struct WithNode<T: Args> {
    #[command(flatten)]
    pub request: T,
    #[command(flatten)]
    pub node: WhichNode,
}

#[derive(Args, Clone, Debug)]
pub struct AsJson {
    /// Print the output as JSON
    #[arg(long)]
    pub json: bool,
}

#[derive(Args, Clone, Debug)]
pub struct ListArgs {
    /// Only the JIDs that begin with this text, ignoring case
    #[arg(long, value_name = "TEXT")]
    pub prefix: Option<String>,
    #[command(flatten)]
    pub form: AsJson,
}

/// A request whose result can be printed as JSON.
#[derive(Args, Clone, Debug)]
pub struct WithJson<T: Args> {
    #[command(flatten)]
    pub request: T,
    #[command(flatten)]
    pub form: AsJson,
}

fn named_account(text: &str) -> Result<(String, String), String> {
    match text.split_once(':') {
        Some((name, password)) if !name.is_empty() && !password.is_empty() => Ok((name.to_owned(), password.to_owned())),
        _ => Err("expected NAME:PASSWORD".to_owned()),
    }
}
