//! Sends one admin request from the command line to the local node, and defines the errors of commands.

use std::io::{self, Write};

use conclave_config::SettingsError;

use super::client::{AdminClient, ClientError};
use super::operations::audit::Introduce;
use super::startup::Starting;
use super::{Obeyed, Refusal, SocketRequest};
use crate::args::WhichNode;
use crate::terminal;

/// Why a command failed.
#[derive(Debug, thiserror::Error)]
pub enum CliError {
    /// The node's data directory cannot be determined from the settings file.
    #[error("{0}")]
    Settings(#[from] SettingsError),
    /// The node cannot be reached, or its response cannot be read.
    #[error("{0}")]
    Client(#[from] ClientError),
    /// The node runs, but has not registered with meta yet.
    #[error("{}", terminal::escaped(&.0.to_string()))]
    Starting(Box<Starting>),
    /// The node refused the request, or the command failed for the reason given.
    #[error("{0}")]
    Refused(String),
    /// The cluster is not in the state that the command needs: for example, a node cannot be stopped safely, or a wait timed out.
    /// The text is printed escaped, because it may quote other nodes.
    #[error("{}", terminal::escaped(.0))]
    NotNow(String),
    #[error("the request succeeded, but its result cannot be written: {0}")]
    Output(io::Error),
}

pub fn connect(node: &WhichNode) -> Result<AdminClient, CliError> {
    let directory = node.directory()?;
    let mut client = AdminClient::connect_patiently(&directory, is_in_a_nodes_container)?;
    let Some(user) = login_user() else { return Ok(client) };

    match client.ask(&Introduce { user })? {
        Ok(_) => Ok(client),
        // A node that is starting closes the connection after one response.
        Err(_) => Ok(AdminClient::connect(&directory)?),
    }
}

/// The socket admits only root and the service's user, so its peer does not tell which person runs the command.
fn login_user() -> Option<String> {
    ["SUDO_USER", "LOGNAME"].into_iter().find_map(|variable| std::env::var(variable).ok().filter(|user| !user.is_empty()))
}

/// Whether process 1 is `conclave serve`, or an init that runs it. An engine lets commands in before the node has its socket.
fn is_in_a_nodes_container() -> bool {
    std::fs::read_to_string("/proc/1/cmdline").is_ok_and(|words| words.contains("conclave\0serve\0"))
}

/// Sends one admin request. Each request gets a new connection, because the node closes idle connections.
pub fn obtain<R: SocketRequest>(node: &WhichNode, request: &R) -> Result<R::Output, CliError> {
    connect(node)?.obtain(request)
}

/// Sends a request whose response is a message for the operator, and prints that message.
pub fn obey(node: &WhichNode, request: &impl SocketRequest<Output = Obeyed>, out: &mut impl Write) -> Result<(), CliError> {
    let Obeyed { text } = obtain(node, request)?;
    writeln!(out, "{text}").map_err(CliError::Output)
}

impl AdminClient {
    /// Sends a request and returns the node's response. If the node refuses the request, returns an error.
    pub fn obtain<R: SocketRequest>(&mut self, request: &R) -> Result<R::Output, CliError> {
        Ok(self.ask(request)??)
    }
}

impl From<Refusal> for CliError {
    fn from(refusal: Refusal) -> CliError {
        match refusal {
            Refusal::Refused { text, .. } => CliError::Refused(text),
            Refusal::Starting(starting) => CliError::Starting(starting),
        }
    }
}
