//! Errors of starting a node, of joining a cluster, and of requests to meta.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use conclave_config::Need;
use conclave_meta::MetaRefusal;

use super::join::SecretError;

#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error("cannot listen for other nodes on {0}: {1}. Choose another address with `peer_listen`")]
    Listen(SocketAddr, io::Error),
    #[error("cannot listen for joining nodes on {0}: {1}. Choose another address with `enter_listen`")]
    EnterListen(SocketAddr, io::Error),
    /// The cluster secret, by which new nodes authenticate, is unreadable or invalid.
    #[error(transparent)]
    Secret(#[from] SecretError),
    #[error(
        "{} is empty, and `enter` is \"never\": is its disk mounted? To join as a new node, use `conclave cluster join`, or set \
         `enter` to \"always\"",
        .0.display()
    )]
    NeverEnters(PathBuf),
    #[error(transparent)]
    Open(#[from] conclave_raft::OpenError),
    #[error(transparent)]
    Group(#[from] conclave_raft::GroupStartError),
    #[error("the cluster refused to register this node: {0}")]
    Refused(MetaRefusal),
    #[error("`peer_advertise` is missing: other nodes cannot connect to {0}; set it to a HOST:PORT that they can reach")]
    Advertise(SocketAddr),
    /// Any other reason why the node cannot start, such as a failed Raft group.
    #[error("{0}")]
    Failed(String),
}

#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    #[error("could not {0} {path}: {why}", path = .1.display(), why = Need::Own(.1.parent().unwrap_or(.1)).explain(.1, .2))]
    File(&'static str, PathBuf, io::Error),
    #[error(
        "{path}: {1}. This file holds the node's identity and cannot be regenerated: restore it. Otherwise keep this directory, \
         and let the machine join again with a new one",
        path = .0.display()
    )]
    Content(PathBuf, String),
    #[error("{} was written by a newer version of Conclave; start that version. Nothing was changed", .0.display())]
    Newer(PathBuf),
    #[error("{} already belongs to a node; a new node needs an empty directory", .0.display())]
    Taken(PathBuf),
    #[error(
        "{} contains node data, but identity/node.json is missing: restore that file, or keep this directory and use a new one",
        .0.display()
    )]
    Orphaned(PathBuf),
    #[error("cannot create a certificate: {0}")]
    Certificate(rcgen::Error),
}

#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    #[error("invalid join token ({0}); copy the whole line that `conclave cluster invite` printed")]
    Token(String),
    /// The node's identity could not be written, or its data directory already contains data.
    #[error(transparent)]
    Identity(IdentityError),
}

#[derive(Debug, thiserror::Error)]
pub enum InviteError {
    #[error("\"{0}\" is not a valid node address: expected HOST:PORT, such as \"10.0.0.2:7400\"")]
    Address(String),
    /// Meta refused the request to add the new node, or did not confirm it in time.
    #[error(transparent)]
    Meta(#[from] MetaError),
    #[error(transparent)]
    Identity(#[from] IdentityError),
}

/// Why a request to meta failed, or has an unknown outcome.
#[derive(Debug, thiserror::Error)]
pub enum MetaError {
    #[error(transparent)]
    Refused(MetaRefusal),
    /// No leader confirmed the request in time. It may still take effect.
    #[error(
        "the cluster has not confirmed the request within {} s: {why}. It may still take effect: check before you retry, and \
         make sure that a majority of the nodes is running",
        .limit.as_secs()
    )]
    Late {
        limit: Duration,
        /// Why the last attempt to send the request to meta failed.
        why: String,
    },
    #[error("this node is shutting down")]
    Stopped,
}
