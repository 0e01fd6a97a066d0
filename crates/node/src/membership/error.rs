//! The errors between a node and its cluster.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use conclave_cluster::meta::MetaRefusal;

use super::entering::SecretError;

/// Why a node does not start as a member of its cluster.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    /// The node has no usable identity.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The node cannot listen for other nodes.
    #[error("cannot listen for other nodes on {0}: {1}. Choose another address with `peer_listen`")]
    Listen(SocketAddr, io::Error),
    /// The node cannot listen for new nodes.
    #[error("cannot listen for joining nodes on {0}: {1}. Choose another address with `enter_listen`")]
    EnterListen(SocketAddr, io::Error),
    /// New nodes cannot prove that they belong to the cluster.
    #[error(transparent)]
    Secret(#[from] SecretError),
    /// The directory is empty, and the node must not become a new one by itself.
    #[error(
        "{} is empty, and `enter` is \"never\": is its disk mounted? To join as a new node, use `conclave cluster join`, or set \
         `enter` to \"always\"",
        .0.display()
    )]
    NeverEnters(PathBuf),
    /// The node's data cannot be opened.
    #[error(transparent)]
    Open(#[from] conclave_raft::OpenError),
    /// A Raft group does not start.
    #[error(transparent)]
    Group(#[from] conclave_raft::StartError),
    /// The cluster refuses to register the node.
    #[error("the cluster refused to register this node: {0}")]
    Refused(MetaRefusal),
    /// Other nodes cannot connect to the address on which this node listens, and it has no other to tell them.
    #[error("`peer_advertise` is missing: other nodes cannot connect to {0}; set it to a HOST:PORT that they can reach")]
    Advertise(SocketAddr),
    /// A group failed while the node started.
    #[error("{0}")]
    Failed(String),
}

/// Why a directory has no usable identity.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The system refuses to read, write or delete a file.
    #[error("could not {0} {path}: {2}", path = .1.display())]
    File(&'static str, PathBuf, io::Error),
    /// The content of a file is damaged.
    #[error(
        "{path}: {1}. This file holds the node's identity and cannot be regenerated: restore it, or let the node rejoin with an \
         empty directory",
        path = .0.display()
    )]
    Content(PathBuf, String),
    /// A newer version of the program wrote the file.
    #[error("{} was written by a newer version of Conclave; start that version. Nothing was changed", .0.display())]
    Newer(PathBuf),
    /// The directory already belongs to a node.
    #[error("{} already belongs to a node; a new node needs an empty directory", .0.display())]
    Taken(PathBuf),
    /// The directory has the data of a node, but does not say of which node.
    #[error(
        "{} contains node data, but identity/node.json is missing: restore that file, or use an empty directory",
        .0.display()
    )]
    Orphaned(PathBuf),
    /// A certificate cannot be created.
    #[error("cannot create a certificate: {0}")]
    Certificate(rcgen::Error),
}

/// Why a directory did not become the invited node.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// The text is not a token.
    #[error("invalid join token ({0}); copy the whole line that `conclave cluster invite` printed")]
    Token(String),
    /// The identity could not be written, or the directory already has data.
    #[error(transparent)]
    Identity(IdentityError),
}

/// Why a node was not invited.
#[derive(Debug, thiserror::Error)]
pub enum InviteError {
    /// The text is not an address.
    #[error("\"{0}\" is not a valid node address: expected HOST:PORT, such as \"10.0.0.2:7400\"")]
    Address(String),
    /// The cluster refused the invitation, or did not confirm it.
    #[error(transparent)]
    Meta(#[from] MetaError),
    /// The certificate cannot be created.
    #[error(transparent)]
    Identity(#[from] IdentityError),
}

/// Why a request to the cluster was not done, or is not known to be done.
#[derive(Debug, thiserror::Error)]
pub enum MetaError {
    /// The rules of the cluster refuse the request.
    #[error(transparent)]
    Refused(MetaRefusal),
    /// No leader has confirmed the request in time. It may still be done later.
    #[error(
        "the cluster has not confirmed the request within {} s: {why}. It may still take effect: check before you retry, and \
         make sure that a majority of the nodes is running",
        .limit.as_secs()
    )]
    Late {
        /// How long the node tried.
        limit: Duration,
        /// The last reason that the node heard.
        why: String,
    },
    /// This node is being stopped.
    #[error("this node is shutting down")]
    Stopped,
}
