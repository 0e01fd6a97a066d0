//! openraft's type configuration, and short aliases for its types.

use std::collections::BTreeSet;
use std::fmt;

use bytes::Bytes;
use openraft::alias;

use super::machine::Machine;

openraft::declare_raft_types!(
    /// Terms and node ids are integers, proposals are bytes, and applying an entry returns no value.
    pub(crate) Types:
        D = Proposal,
        R = (),
        Node = openraft::EmptyNode,
);

/// The opaque bytes of a proposed entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Proposal(pub Bytes);

impl fmt::Display for Proposal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} bytes", self.0.len())
    }
}

pub(crate) type Raft = openraft::Raft<Types, Machine>;
pub(crate) type Entry = alias::EntryOf<Types>;
pub(crate) type LogId = alias::LogIdOf<Types>;
pub(crate) type LeaderId = alias::LeaderIdOf<Types>;
pub(crate) type Vote = alias::VoteOf<Types>;
pub(crate) type Membership = openraft::Membership<u64, openraft::EmptyNode>;
pub(crate) type StoredMembership = alias::StoredMembershipOf<Types>;
pub(crate) type SnapshotMeta = alias::SnapshotMetaOf<Types>;
pub(crate) type RaftSnapshot = alias::SnapshotOf<Types, super::snapshot::Snapshot>;
pub(crate) type Payload = openraft::EntryPayload<Proposal, Membership>;
pub(crate) type Metrics = alias::WatchReceiverOf<Types, openraft::RaftMetrics<Types>>;
pub(crate) type ServerMetrics = alias::WatchReceiverOf<Types, openraft::metrics::RaftServerMetrics<Types>>;

/// Converts a time in openraft's metrics to tokio's clock. The result may be slightly early, but is never late.
pub(crate) fn instant(at: openraft::metrics::SerdeInstant<openraft::TokioInstant>) -> tokio::time::Instant {
    let now = tokio::time::Instant::now();
    now - openraft::Instant::elapsed(&*at)
}

/// Whether `nodes` include a majority of `voters`.
pub(crate) fn is_majority<T: Ord>(nodes: &BTreeSet<T>, voters: &BTreeSet<T>) -> bool {
    voters.intersection(nodes).count() * 2 > voters.len()
}
