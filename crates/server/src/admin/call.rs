//! One request to the local node, and its errors.

use std::fmt;
use std::io::{self, Write};

use conclave_config::SettingsError;

use super::client::{AdminClient, ClientError};
use super::startup::Starting;
use super::{AdminRequest, AdminResponse};
use crate::cli::args::WhichNode;
use crate::cli::terminal;

/// Why a command failed.
#[derive(Debug)]
pub enum AskError {
    /// The settings file does not say where the node is.
    Settings(SettingsError),
    /// The node cannot be reached, or its response cannot be read.
    Client(ClientError),
    /// The node runs, but is not registered yet.
    Starting(Box<Starting>),
    /// The node refused the request, or the command failed for the reason given.
    Refused(String),
    /// A condition does not hold, or a wait for it timed out. The text may quote other nodes, so it is printed escaped.
    NotNow(String),
    /// The result cannot be written to the output.
    Output(io::Error),
}

pub fn connect(node: &WhichNode) -> Result<AdminClient, AskError> {
    AdminClient::connect(&node.directory().map_err(AskError::Settings)?).map_err(AskError::Client)
}

/// Sends a request whose response is a message for the operator, and prints that message.
pub fn obey(node: &WhichNode, request: &AdminRequest, out: &mut impl Write) -> Result<(), AskError> {
    let AdminResponse::Obeyed { text } = connect(node)?.obtain(request)? else { return Err(AskError::strange()) };
    writeln!(out, "{text}").map_err(AskError::Output)
}

impl AdminClient {
    /// Like `ask`, but returns a refusal as an error.
    pub fn obtain(&mut self, ask: &AdminRequest) -> Result<AdminResponse, AskError> {
        match self.ask(ask).map_err(AskError::Client)? {
            AdminResponse::Refused { text, .. } => Err(AskError::Refused(text)),
            AdminResponse::Starting(starting) => Err(AskError::Starting(Box::new(starting))),
            answer => Ok(answer),
        }
    }
}

impl AskError {
    /// The error for a response of the wrong type.
    pub fn strange() -> AskError {
        AskError::Refused("unexpected response from the node; check that it runs the same version as this command".to_owned())
    }
}

impl fmt::Display for AskError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AskError::Settings(cause) => cause.fmt(f),
            AskError::Client(cause) => cause.fmt(f),
            AskError::Starting(starting) => f.write_str(&terminal::escaped(&starting.to_string())),
            AskError::Refused(text) => f.write_str(text),
            AskError::NotNow(text) => f.write_str(&terminal::escaped(text)),
            AskError::Output(cause) => write!(f, "the request succeeded, but its result cannot be written: {cause}"),
        }
    }
}

impl std::error::Error for AskError {}
