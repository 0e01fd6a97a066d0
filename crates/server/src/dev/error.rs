//! The errors of `conclave dev`.

use std::path::PathBuf;
use std::process::ExitStatus;
use std::{fmt, io};

use super::{node, ports, serving};
use crate::admin::client::ClientError;

/// Why `conclave dev` did not start, or has stopped.
#[derive(Debug)]
pub enum DevError {
    /// Another `conclave dev` has locked the directory.
    Held(PathBuf),
    /// The directory holds a cluster of another size.
    OtherSize {
        /// The value of `--dir`.
        dir: PathBuf,
        /// How many nodes the cluster has.
        has: usize,
        /// The value of `--nodes`.
        asked: usize,
    },
    /// Ports cannot be bound.
    Ports {
        /// All such ports.
        refused: Vec<ports::Refused>,
        /// Whether an earlier start has fixed the peer addresses.
        has_run: bool,
    },
    /// No port can be bound for the page.
    Page(io::Error),
    /// A file cannot be written or read.
    File(PathBuf, io::Error),
    /// The certificates cannot be created.
    Certificates(rcgen::Error),
    /// The identities of the nodes cannot be created.
    Members(String),
    /// A process cannot be spawned, signalled or reaped.
    Process(io::Error),
    /// This node timed out while starting.
    Late(usize),
    /// The nodes run, but the cluster did not become fully available. The text says what was missing.
    Incomplete(String),
    /// The process of this node exited.
    Ended(usize, ExitStatus),
    /// This node, which the user had restarted from a terminal, exited. Only its parent knows the exit status.
    Gone(usize),
    /// A node does not respond on its admin socket.
    Admin(ClientError),
    /// A node refused to create or list accounts.
    Account(String),
}

impl fmt::Display for DevError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const OTHER_DIR: &str = "choose another directory with --dir";
        match self {
            DevError::Held(dir) => write!(f, "{} is in use by another `conclave dev`; stop it, or {OTHER_DIR}", dir.display()),
            DevError::OtherSize { dir, has, asked } => {
                let dir = dir.display();
                write!(f, "{dir} holds a {has}-node cluster, but --nodes is {asked}; pass --nodes {has}, or {OTHER_DIR}")
            }
            DevError::Ports { refused, has_run } => ports::explain(refused, *has_run, f),
            DevError::Page(cause) => write!(f, "cannot listen on 127.0.0.1 for the page: {cause}"),
            DevError::File(path, cause) => write!(f, "{}: {cause}; {OTHER_DIR}", path.display()),
            DevError::Certificates(cause) => write!(f, "cannot create the certificates: {cause}"),
            DevError::Members(text) => write!(f, "cannot create the cluster: {text}"),
            DevError::Process(cause) => write!(f, "cannot start or stop a node's process: {cause}"),
            DevError::Late(number) => {
                let seconds = node::READY_MAX.as_secs();
                write!(f, "node {number} did not start within {seconds} seconds; retry with --log info to see what it waits for")
            }
            DevError::Incomplete(text) => {
                write!(f, "the cluster did not become available within {} seconds: {text}", serving::COMPLETE_MAX.as_secs())
            }
            DevError::Ended(number, status) if status.code().is_none() => write!(f, "node {number} was killed ({status})"),
            DevError::Ended(number, status) if status.success() => write!(f, "node {number} was stopped"),
            DevError::Ended(number, status) => write!(f, "node {number} failed ({status}); see its error above"),
            DevError::Gone(number) => write!(f, "node {number} has exited"),
            DevError::Admin(cause) => cause.fmt(f),
            DevError::Account(text) => write!(f, "cannot create the accounts: {text}"),
        }
    }
}

impl std::error::Error for DevError {}
