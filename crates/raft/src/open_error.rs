//! Why a node does not start.

use std::io;
use std::path::PathBuf;

use crate::{GroupId, NodeId};

/// Nothing was changed, except that a state database that could not be trusted may have been moved aside.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process has the directory.
    #[error("{}: another process uses this directory; each node needs its own data directory", .dir.display())]
    InUse {
        /// The data directory.
        dir: PathBuf,
    },
    /// The directory belongs to another node.
    #[error(
        "{}: this directory belongs to node {node} of the cluster \"{cluster}\": use another directory, or that node's id",
        .dir.display()
    )]
    OtherNode {
        /// The data directory.
        dir: PathBuf,
        /// Its cluster.
        cluster: String,
        /// Its node.
        node: NodeId,
    },
    /// The disk or the system does not let us.
    #[error("could not {what} {}: {source}", .path.display())]
    Io {
        /// What was tried.
        what: &'static str,
        /// On what.
        path: PathBuf,
        /// What the system said.
        source: io::Error,
    },
    /// What is on disk is not what was written.
    #[error("{}{}: {reason}. {advice}", .file.display(), .offset.map(|offset| format!(", byte {offset}")).unwrap_or_default())]
    Damaged {
        /// The file.
        file: PathBuf,
        /// The first byte that is wrong, where that can be said.
        offset: Option<u64>,
        /// What is wrong with it.
        reason: String,
        /// What the operator can do.
        advice: String,
    },
    /// It may be quite whole, but this version cannot read it.
    #[error(
        "{} was written by a newer version of Conclave: {what}. Nothing was changed: run that version or a later one",
        .file.display()
    )]
    Newer {
        /// The file.
        file: PathBuf,
        /// What this version does not know.
        what: String,
    },
    /// The peers' side could not be set up.
    #[error("{0}")]
    Transport(String),
}

/// Why a group does not start on this node.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The number is not for groups.
    #[error("group {0}: group ids from {max} up are reserved", max = GroupId::RESERVED)]
    Reserved(GroupId),
    /// It runs already.
    #[error("group {0} is already running on this node")]
    Running(GroupId),
    /// The group was already created.
    #[error("group {0} already exists")]
    Exists(GroupId),
    /// Its state is lost, its log does not reach back to the beginning, and there is no peer that could help.
    #[error(
        "group {group}: its state is lost, its log starts after entry {purged}, and there is no peer to fetch the state \
         from. {advice}"
    )]
    StateLost {
        /// The group.
        group: GroupId,
        /// The last entry that is no longer in the log.
        purged: u64,
        /// What the operator can do.
        advice: String,
    },
    /// It failed while it started.
    #[error("group {group}: {reason}")]
    Failed {
        /// The group.
        group: GroupId,
        /// What failed.
        reason: String,
    },
}

/// What the operator can do about corruption. `accept_loss` is the program's command for accepting the loss.
pub(crate) fn advice(alone: bool, accept_loss: &str) -> String {
    let must_not = "A node must not run after losing data that it acknowledged.";
    if alone {
        format!(
            "{must_not} This node has no peers, so there is no other replica: restore a backup, or accept the loss with \
             `{accept_loss}`, which keeps a copy of the corrupt files"
        )
    } else {
        format!(
            "{must_not} Its peers have all the data: remove this node from the cluster, then join it again with an empty \
             directory under a new id"
        )
    }
}
