//! The faults of a run: their classes, schedules of them from a seed, and the injector that plays a schedule.

mod class;
mod clients;
mod clocks;
mod deaths;
mod disks;
mod fault;
mod gray;
mod greedy;
mod injector;
mod lives;
mod losses;
mod members;
mod rollback;
mod schedule;
mod versions;
mod victims;
mod volumes;
mod wires;

pub use class::Class;
pub(super) use deaths::failure_domain;
pub use injector::Injector;
pub use schedule::{Planned, Schedule};
