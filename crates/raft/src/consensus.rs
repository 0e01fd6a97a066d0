//! Wraps openraft. Its types do not leave this module. In comments, the *core* is the task in which openraft runs one replica.

mod barrier;
mod calls;
mod codec;
#[cfg(test)]
mod elections;
mod expiry;
mod failover;
mod fork;
mod gate;
mod history;
#[cfg(test)]
mod idle_groups;
#[cfg(test)]
mod large_values;
mod lazy;
mod leadership;
mod leases;
mod log_store;
mod machine;
mod membership;
mod network;
mod peer_stream;
mod progress;
mod proposal;
mod pulse;
mod replica;
mod retention;
#[cfg(test)]
mod returns;
#[cfg(test)]
mod slow_line;
mod snapshot;
mod snapshot_receiver;
mod snapshot_turn;
mod start;
mod state_export;
#[cfg(test)]
mod suite;
#[cfg(test)]
mod taken_out;
mod transfer;
#[cfg(test)]
mod trial;
mod turn;
mod types;

pub use leadership::LeaderWatch;
pub use proposal::{PROPOSAL_BYTES_MAX, Proposed};
pub use snapshot_receiver::SnapshotShortage;

pub(crate) use calls::{Replicas, Service};
pub(crate) use codec::{alone_at, beginning_at, decode_history, position};
pub(crate) use expiry::run as expire;
pub(crate) use failover::on_death;
pub(crate) use history::History;
pub(crate) use lazy::{AnswerTimes, flush};
pub(crate) use log_store::{entries, has_forked};
pub(crate) use membership::{add_learner, check_voters, promote, remove, replace};
pub(crate) use network::{CHUNK_BYTES, DELIVERY_MAX, SnapshotQueues};
pub(crate) use peer_stream::Streams;
pub(crate) use proposal::submit;
pub(crate) use pulse::run as pulse;
pub(crate) use replica::{Replica, status};
pub(crate) use retention::{first_needed, run as purge};
pub(crate) use snapshot_receiver::SnapshotReceiver;
pub(crate) use start::{create, forget, start};
pub(crate) use state_export::acknowledged;
pub(crate) use transfer::{step_down, transfer};
pub(crate) use turn::{GroupGuard, Turns};
