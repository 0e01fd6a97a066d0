//! The leader of a group, as this node knows it.

use std::fmt;

use crate::NodeId;

/// One node's period as leader. Each proposal names a `Leadership`, and is refused if that is not the current one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Leadership {
    pub(crate) term: u64,
    pub(crate) node: NodeId,
}

impl Leadership {
    /// Raft's term. It never decreases, but openraft lets two successive leaders share a term.
    pub fn term(&self) -> u64 {
        self.term
    }

    /// The leader.
    pub fn node(&self) -> NodeId {
        self.node
    }
}

impl fmt::Display for Leadership {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.term, self.node)
    }
}

impl std::str::FromStr for Leadership {
    type Err = NotALeadership;

    /// Parses `TERM.NODE`, as [`fmt::Display`] writes it.
    fn from_str(text: &str) -> Result<Self, NotALeadership> {
        let (term, node) = text.split_once('.').ok_or(NotALeadership)?;
        let node = NodeId(node.parse().map_err(|_| NotALeadership)?);
        Ok(Self { term: term.parse().map_err(|_| NotALeadership)?, node })
    }
}

/// A string could not be parsed as a leadership, because it is not of the form `TERM.NODE`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected TERM.NODE")]
pub struct NotALeadership;

/// The leader of a group, from this node's point of view.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Leader {
    /// This node leads. A majority has confirmed its leadership recently, so no other node can have been elected yet.
    Us(Leadership),
    /// Another node is the last known leader. It may have been replaced already.
    Other(NodeId),
    /// No leader is known, or this node leads without a recent confirmation by a majority.
    Nobody,
}
