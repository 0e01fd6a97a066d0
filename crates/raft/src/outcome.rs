//! The ways in which a request to a group can fail.

use crate::NodeId;

/// Why a proposal or membership change is not known to be committed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotCommitted {
    /// The entry is not in the log and never will be, so a retry is safe.
    #[error("refused: {0}")]
    Refused(#[from] GroupRefusal),
    /// The entry may be committed, now or later. Only the stream of applied entries shows whether it was.
    #[error("unknown: {0}")]
    Unknown(String),
}

/// Why a group refused a request.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GroupRefusal {
    /// This node does not lead the group, or it leads under a different `Leadership` than the caller expected.
    #[error("{}", match .leader { Some(node) => format!("leader {node}"), None => "no leader is known".to_owned() })]
    NotLeader {
        /// The last known leader, if any.
        leader: Option<NodeId>,
    },
    /// No majority answers at the moment.
    #[error("no majority of the group is reachable: retry, or check the other nodes")]
    NoMajority,
    /// The proposal exceeds the size limit.
    #[error("the proposal has {bytes} bytes; the maximum is {max}")]
    TooLong {
        /// The proposal's size in bytes.
        bytes: usize,
        /// The maximum size of a proposal, in bytes.
        max: usize,
    },
    /// The group's membership does not allow the request; the string says why.
    #[error("{0}")]
    Membership(String),
    /// After this change of voters, the group would have no working majority, or no sound leader.
    #[error(
        "the change of voters waits for {}: check the disks and links there",
        .lagging.iter().map(|node| format!("node {node}")).collect::<Vec<_>>().join(" and ")
    )]
    VotersNotReady {
        /// The future voters that did not store a test entry in time, or whose score is too low to succeed a leaving leader.
        lagging: Vec<NodeId>,
    },
    /// The group has been stopped on this node, or has failed; the text says why.
    #[error("the group is not running on this node: {0}")]
    Stopped(String),
}

impl GroupRefusal {
    pub(crate) fn stopped() -> Self {
        Self::Stopped("the replica was stopped".to_owned())
    }
}
