//! Append-only files of checksummed frames. A frame is valid only in the segment for which it was written, so a reader tells a
//! written frame from what a crash or a broken disk left.
//!
//! This crate writes, syncs and reads the files. Its user decides what the frames mean.
//!
//! Invariant of `docs/guarantees.md` that this crate keeps: a frame that was synced is read back, or its damage is named (I3).

pub mod error;
pub mod frame;
#[cfg(not(debug_assertions))]
mod planted;
#[cfg(debug_assertions)]
pub mod planted;
pub mod segment;

pub use error::SegmentError;
pub use frame::{Binding, Frame, Kind};
pub use segment::{BadHeader, Header, Segment};
