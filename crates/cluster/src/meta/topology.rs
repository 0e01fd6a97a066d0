//! The nodes of the cluster, its feature level, and the placement of its shards.

mod absence;
mod balance;
mod drain;
mod feature_level;
mod introductions;
mod invitations;
mod moves;
mod placement;
mod register;
mod relays;
mod removal;
mod succession;
mod targets;
mod zones;

pub use absence::{Absence, AbsenceTimers, DueAbsences};
pub use drain::StopWishes;
pub use feature_level::{FEATURE_LEVEL, FEATURE_LEVEL_FIRST};
pub use introductions::Acquaintance;
pub use invitations::OpenInvitations;
pub use moves::{DiskBytes, Move, MovePlan, MoveReason, MoveRetries, MoveStage, NodeCapacity, Obstacle, PlannedMove};
pub use placement::{REPLICAS, REPLICAS_MAX, SHARD_REPLICAS};
pub use register::{NodeEntry, NodeState};
pub use relays::{NodeRelays, OfferedRelays};
pub use zones::{Location, ZONES_MIN, Zones};
