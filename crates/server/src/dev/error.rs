//! The errors of `conclave dev`.

use std::io;
use std::path::PathBuf;
use std::process::ExitStatus;

use conclave_config::Need;
use conclave_daemon::admin::client::ClientError;

use super::{node, ports, setup};

const OTHER_DIR: &str = "choose another directory with --dir";

/// Why `conclave dev` did not start, or has stopped.
#[derive(Debug, thiserror::Error)]
pub enum DevError {
    #[error("{} is in use by another `conclave dev`; stop it, or {OTHER_DIR}", .0.display())]
    Held(PathBuf),
    #[error("{} holds a {has}-node cluster, but --nodes is {asked}; pass --nodes {has}, or {OTHER_DIR}", .dir.display())]
    OtherSize { dir: PathBuf, has: usize, asked: usize },
    #[error("{} holds a cluster that runs {} --behind; {OTHER_DIR}", .dir.display(), if *.has_host { "with" } else { "without" })]
    OtherKind { dir: PathBuf, has_host: bool },
    #[error("`prosody` is not on the PATH; install Prosody, on Debian with `apt-get install prosody`")]
    NoProsody,
    #[error("Prosody has exited ({0}); see {log}", log = .1.display())]
    ProsodyEnded(ExitStatus, PathBuf),
    #[error("{}", ports::explain(.refused, *.has_run))]
    Ports {
        refused: Vec<ports::BindError>,
        /// Whether an earlier start has stored the peer addresses, so that they can no longer change.
        has_run: bool,
    },
    #[error("cannot listen on 127.0.0.1 for the page: {0}")]
    Page(io::Error),
    #[error("{path}: {why}. You can also {OTHER_DIR}", path = .0.display(), why = Need::Own(.0).explain(.0, .1))]
    File(PathBuf, io::Error),
    #[error("cannot create the certificates: {0}")]
    Certificates(rcgen::Error),
    #[error("cannot create the cluster: {0}")]
    Members(String),
    #[error("cannot start or stop a node's process: {0}")]
    Process(io::Error),
    #[error(
        "node {0} did not start within {seconds} seconds; retry with --log info to see what it waits for",
        seconds = node::READY_MAX.as_secs()
    )]
    Late(usize),
    #[error("the cluster did not become available within {seconds} seconds: {0}", seconds = setup::COMPLETE_MAX.as_secs())]
    Incomplete(String),
    #[error("node {0} {how}", how = describe_exit(.1))]
    Ended(usize, ExitStatus),
    /// A node has exited with an unknown status. The user had restarted it from a terminal, so it was not our child process.
    #[error("node {0} has exited")]
    Gone(usize),
    #[error("{0}")]
    Admin(ClientError),
    #[error("cannot create the accounts: {0}")]
    Account(String),
    #[error(
        "cannot create a temporary directory for the nodes: {why}; set TMPDIR to use another location",
        why = Need::Visit.explain(&std::env::temp_dir(), .0)
    )]
    Temporary(io::Error),
    #[error("cannot write {path}: {1}", path = .0.display())]
    Log(PathBuf, io::Error),
    /// A sentence on a throwaway cluster.
    #[error("{0}")]
    Throwaway(String),
}

fn describe_exit(status: &ExitStatus) -> String {
    match status.code() {
        None => format!("was killed ({status})"),
        Some(0) => "was stopped".to_owned(),
        Some(_) => format!("failed ({status}); see its error above"),
    }
}
