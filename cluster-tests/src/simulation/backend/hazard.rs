//! What each play with a backend must go through. Its faults go on until all of it has happened.

use crate::simulation::SimulatedFault;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Hazard {
    Denial,
    InvalidAnswer,
    NoAnswer,
    YesAfterTimeout,
    PageLost,
    ReaderDown,
    ShardUnavailable,
    GapByExpiry,
    GapByFullDisk,
    KindsChanged,
    /// A home serves while its node's replica of meta has older settings than the shard.
    HomeWithOldSettings,
    OccupantsListed,
    Fault(SimulatedFault),
}

impl Hazard {
    pub const ALL: [Hazard; 14] = [
        Hazard::Denial,
        Hazard::InvalidAnswer,
        Hazard::NoAnswer,
        Hazard::YesAfterTimeout,
        Hazard::PageLost,
        Hazard::ReaderDown,
        Hazard::ShardUnavailable,
        Hazard::GapByExpiry,
        Hazard::GapByFullDisk,
        Hazard::KindsChanged,
        Hazard::HomeWithOldSettings,
        Hazard::OccupantsListed,
        Hazard::Fault(SimulatedFault::KillHome),
        Hazard::Fault(SimulatedFault::Cut),
    ];
}
