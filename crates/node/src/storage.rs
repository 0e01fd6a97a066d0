//! What a node keeps on disk beside its Raft logs: archives and backups, and the space that they take.

pub mod archives;
pub mod backup;
pub mod restore;
pub mod space;
