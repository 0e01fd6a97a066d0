//! openraft behind our own names. Its types do not leave this module.

mod barrier;
mod calls;
mod codec;
mod failover;
mod giving;
mod leadership;
mod log_store;
mod machine;
mod membership;
mod network;
mod progress;
mod promises;
mod proposal;
mod pulse;
mod replica;
#[cfg(test)]
mod resting;
mod retention;
#[cfg(test)]
mod slow_line;
mod snapshot;
mod standing;
mod start;
mod status;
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

pub(crate) use calls::{Replicas, Service};
pub(crate) use codec::{alone_at, beginning_at, position};
pub(crate) use failover::on_death;
pub(crate) use giving::acknowledged;
pub(crate) use log_store::entries;
pub(crate) use membership::{add_learner, promote, remove, replace};
pub(crate) use network::{CHUNK_BYTES, DELIVERY_MAX};
pub(crate) use proposal::submit;
pub(crate) use pulse::run as pulse;
pub(crate) use replica::Replica;
pub(crate) use standing::Streams;
pub(crate) use start::{create, forget, start};
pub(crate) use status::status;
pub(crate) use transfer::transfer;
pub(crate) use turn::{Mine, Turns};
