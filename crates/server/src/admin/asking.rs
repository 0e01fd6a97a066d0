//! One request to the local node, and its errors.

use std::fmt;
use std::io;

use conclave_node::settings::SettingsError;

use super::client::{Client, ClientError};
use super::starting::Starting;
use super::{Answer, Ask};
use crate::args::WhichNode;
use crate::terminal;

/// Why a request was not carried out.
#[derive(Debug)]
pub enum AskError {
    /// The settings file does not say where the node is.
    Settings(SettingsError),
    /// The node cannot be asked.
    Client(ClientError),
    /// The node runs, but is not registered yet.
    Starting(Box<Starting>),
    /// The node refuses the request.
    Refused(String),
    /// The result cannot be written to the output.
    Output(io::Error),
}

/// Connects to the node.
pub fn connect(node: &WhichNode) -> Result<Client, AskError> {
    Client::connect(&node.directory().map_err(AskError::Settings)?).map_err(AskError::Client)
}

impl Client {
    /// Asks, and returns a refusal as an error.
    pub fn obtain(&mut self, ask: &Ask) -> Result<Answer, AskError> {
        match self.ask(ask).map_err(AskError::Client)? {
            Answer::Refused { text, .. } => Err(AskError::Refused(text)),
            Answer::Starting(starting) => Err(AskError::Starting(Box::new(starting))),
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
            AskError::Output(cause) => write!(f, "the request succeeded, but its result cannot be written: {cause}"),
        }
    }
}

impl std::error::Error for AskError {}
