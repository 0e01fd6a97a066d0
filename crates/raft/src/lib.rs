//! Runs many Raft groups on one node. All replicas get a group's opaque entries in one order, and no committed entry is lost.
//!
//! ```text
//! RaftNode::open(settings, ...)       verifies the data directory, and listens for peers
//!   .set_peers(..)                    lists the peers and their addresses
//!   .create(group, voters)            creates a group, on one node; .start(group) on the others and after a restart
//!        -> Group                     propose, read_barrier, leader, transfer, add_learner, promote, replace, remove, status
//!        -> Applied                   Step::State, then a Step::Entry for each entry;
//!                                     Step::Changes and Step::Freeze request the data for checkpoints and snapshots
//! ```
//!
//! Guarantees: if a proposal returns an index, its entry is on disk on a majority and appears once in every replica's stream. It
//! survives the loss of any minority, and a power loss of all nodes. A refused proposal appears in no stream. If the outcome is
//! unknown, only the stream shows whether it was committed. Corruption on disk is reported, never skipped. A failed disk write
//! ends the process.
//!
//! Limits: a proposal with an unknown outcome may still commit later, so the caller must detect duplicates. A node without peers
//! does not survive the loss of its disk. After a power loss, a corrupt last disk frame of the log looks like a torn write.
//!
//! This crate keeps these invariants of `docs/reference/guarantees.md`: an acknowledged entry is on disk on a majority (I3), a
//! minority passes no barrier (I18), a dead leader is replaced at once (I20), every replica gets the same entries (I21), and old
//! entries are purged (I23).

#![warn(missing_docs)]

mod backup;
mod consensus;
mod crypto;
mod data_dir;
pub mod directory;
mod disk;
pub mod fatal;
mod formats;
mod group;
mod ids;
mod inspection;
mod leadership;
mod log;
mod log_jump;
mod memory;
mod node;
mod offline_reader;
mod opaque;
mod open_error;
mod outcome;
pub mod planted;
mod recovery;
mod refused;
mod repair;
mod restore;
mod settings;
mod snapshot_progress;
mod stall;
mod starts;
mod state;
mod steps;
mod sync_timer;
pub mod tasks;
mod transport;

pub use backup::GroupState;
pub use consensus::{LeaderWatch, PROPOSAL_BYTES_MAX, Proposed, SnapshotShortage};
pub use crypto::crypto_provider;
pub use disk::rewrite_state;
pub use group::{Group, ReplicaStatus};
pub use ids::{GroupId, NodeId};
pub use inspection::{Inspected, InspectedEntry, inspect};
pub use leadership::{Leader, Leadership, NotALeadership};
pub use log::LogStats;
pub use log_jump::has_lost_entries;
pub use node::RaftNode;
pub use offline_reader::{Position, Stopped};
pub use open_error::{GroupStartError, OpenError};
pub use outcome::{GroupRefusal, NotCommitted};
pub use repair::{Loss, accept_loss};
pub use restore::Restoring;
pub use settings::{RaftSettings, Sizes, Timing};
pub use stall::ProgressCounter;
pub use state::{StateHash, reclaimable_bytes};
pub use steps::{AnswerSender, Applied, Frozen, KeyChange, LARGE_PREFIX, Pair, Step};
pub use sync_timer::SyncTimer;
pub use transport::{Caller, Channel, Identity, OlderPeers, PeerState, PeerStatus, Progress, TrackedChannel, Versions};

/// A boxed future. Public functions return it instead of being `async`, so that their code is compiled only in this crate. An
/// `async fn` would be compiled again in every crate that awaits it, along with all the openraft code that it calls.
pub type Later<'a, T> = std::pin::Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The generated records and calls of `proto/raft.proto`. Only the codec and the transport see them.
#[allow(missing_docs, clippy::all)]
mod wire {
    tonic::include_proto!("conclave.raft.v1");
}
