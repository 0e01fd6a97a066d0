//! What a node keeps on disk beside its Raft logs: archives, uploaded files and backups, and the space that they take.

pub mod archives;
pub mod backup;
pub mod checkpoints;
pub mod erasure;
pub mod files;
pub mod new_history;
pub mod refill;
pub mod restore;
pub mod scrub;
pub mod space;

/// The messages of `proto/inventory.proto`, which the scrub shares with `shards::inventory`.
#[allow(missing_docs, clippy::all)]
pub(crate) mod inventory_wire {
    tonic::include_proto!("conclave.inventory.v1");
}
