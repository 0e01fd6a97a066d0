//! The replicas of shards on this node, and the streams between them and the edges.

pub mod backend;
pub mod delivery;
pub mod home_settings;
pub mod inventory;
pub mod letters;
pub mod probes;
pub mod shard_task;
