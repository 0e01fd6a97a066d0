//! Why a node does not start.

use std::io;
use std::path::{Path, PathBuf};

use crate::fatal::Cause;
use crate::{GroupId, NodeId};

/// Why a node could not be opened. No data was changed, except that a corrupt state database may have been moved aside.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process has locked the data directory.
    #[error("{}: another process uses this directory; each node needs its own data directory", .dir.display())]
    InUse {
        /// The data directory.
        dir: PathBuf,
    },
    /// The data directory belongs to another node.
    #[error(
        "{}: this directory belongs to node {node} of the cluster \"{cluster}\": use another directory, or that node's id",
        .dir.display()
    )]
    OtherNode {
        /// The data directory.
        dir: PathBuf,
        /// The cluster that the directory belongs to.
        cluster: String,
        /// The node that the directory belongs to.
        node: NodeId,
    },
    /// An earlier start found that the data directory is an old copy.
    #[error("{}: this directory stays refused: {reason}", .file.display())]
    Refused {
        /// The file that marks the directory.
        file: PathBuf,
        /// What was found, and what the operator can do.
        reason: String,
    },
    /// A file operation failed.
    #[error("could not {what} {}: {source}{}", .path.display(), full_disk_advice(.source))]
    Io {
        /// The operation, as a verb that completes "could not ...".
        what: &'static str,
        /// The file or directory on which the operation failed.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// A file is corrupt or missing.
    #[error("{}{}: {reason}. {advice}", .file.display(), .offset.map(|offset| format!(", byte {offset}")).unwrap_or_default())]
    Damaged {
        /// The corrupt or missing file.
        file: PathBuf,
        /// The offset of the first corrupt byte, if known.
        offset: Option<u64>,
        /// What is wrong with the file.
        reason: String,
        /// What the operator can do.
        advice: String,
    },
    /// A newer version of Conclave wrote a file. The file may be intact, but this version cannot read it.
    #[error(
        "{} was written by a newer version of Conclave: {what}. Nothing was changed: run that version or a later one",
        .file.display()
    )]
    Newer {
        /// The file that the newer version wrote.
        file: PathBuf,
        /// The format or record type that this version does not know.
        what: String,
    },
    /// The transport could not start, for example because of an invalid certificate.
    #[error("{0}")]
    Transport(String),
}

impl OpenError {
    pub(crate) fn io(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io { what, path: path.to_owned(), source }
    }
}

fn full_disk_advice(error: &io::Error) -> &'static str {
    if Cause::of(error) != Cause::Full {
        return "";
    }
    ". The disk is full: enlarge the volume or delete files of other programs, and try again. Delete nothing in the data \
     directory; `conclave disk` shows what uses it"
}

/// Why a group does not start on this node.
#[derive(Debug, thiserror::Error)]
pub enum GroupStartError {
    /// The group id is reserved.
    #[error("group {0}: group ids from {max} up are reserved", max = GroupId::RESERVED)]
    Reserved(GroupId),
    /// The group already runs on this node.
    #[error("group {0} is already running on this node")]
    Running(GroupId),
    /// The group was already created.
    #[error("group {0} already exists")]
    Exists(GroupId),
    /// The group's state is lost, the start of its log is purged, and no peer can supply the state.
    #[error(
        "group {group}: its state is lost, its log starts after entry {purged}, and there is no peer to fetch the state \
         from. {advice}"
    )]
    StateLost {
        /// The group whose state is lost.
        group: GroupId,
        /// The index of the last entry that was purged from the log.
        purged: u64,
        /// What the operator can do.
        advice: String,
    },
    /// The group failed to start for a reason that no other variant covers.
    #[error("group {group}: {reason}")]
    Failed {
        /// The group that failed to start.
        group: GroupId,
        /// Why the start failed.
        reason: String,
    },
}

/// What the operator can do about corrupt files. `alone` means that the node has no peers. `accept_loss` is the command that lets
/// such a node continue without the corrupt data.
pub(crate) fn advice(alone: bool, accept_loss: &str) -> String {
    let must_not = "A node must not run after losing data that it acknowledged.";
    if alone {
        format!(
            "{must_not} This node has no peers, so there is no other replica: restore a backup, or accept the loss with \
             `{accept_loss}`, which keeps a copy of the corrupt files"
        )
    } else {
        format!(
            "{must_not} Keep this directory. If the other nodes serve without this one, remove it from the cluster, and join the \
             machine again with a new directory. If they do not, stop them, and run `conclave backup salvage` on all directories"
        )
    }
}
