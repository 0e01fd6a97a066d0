//! Carries the requests of this node to the homes of all shards.

pub mod envelopes;
pub mod hub;
pub mod letters;
pub mod shared_feed;
