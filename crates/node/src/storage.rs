//! What a node keeps on disk beside its Raft logs: archives, uploaded files and backups, and the space that they take.

pub mod archives;
pub mod backup;
pub mod checkpoints;
pub mod files;
pub mod new_history;
pub mod refill;
pub mod restore;
pub mod scrub;
pub mod space;
